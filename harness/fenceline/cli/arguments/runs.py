"""The options of the commands that work on saved runs and topology files."""

from __future__ import annotations

from fenceline.cli.arguments.base import Commands, add_json, add_run_folder, add_runs_dir, lazy, pattern, seconds
from fenceline.model.log_format import LEVELS

_JUDGE_EPILOG = """\
exit status, by the verdict:
  0  PASS     all invariants held
  1  FAIL     an invariant was violated, or a step failed
  2  BROKEN   the harness or its host failed; also wrong usage, or RUN is not a run folder
  3  INVALID  the precondition did not hold, or a fault never took effect
  4  UNKNOWN  the evidence does not decide
"""


def add_viewing(commands: Commands) -> None:
    viewer = commands.add("open", lazy("logs", "open_run"), "open a run's viewer in the browser")
    add_run_folder(viewer, is_optional=True)
    viewer.add_argument("--no-browser", action="store_true", help="only write the page, and print its path")
    add_runs_dir(viewer)
    logs = commands.add(
        "logs",
        lazy("logs", "logs"),
        "print the logs of all nodes of a run, merged in time order",
        "Times are seconds since the start of the run's log, as in verdicts and in the viewer. Lines with the source\n"
        "`fenceline` describe steps, faults and observations.\n"
        "example: fenceline logs latest --node rs-02 --around 10.9s --grep 'fenc|lost'\n"
        "exit status: 0 some lines match; 1 none does; 2 wrong usage, or RUN is not a run folder.",
        is_check=True,
    )
    add_run_folder(logs, is_optional=True)
    logs.add_argument("--node", action="append", default=[], help="only the lines of this node; may be repeated")
    logs.add_argument("--around", type=seconds, metavar="TIME", help="only the lines near this time, such as 10.9s")
    logs.add_argument("--within", type=seconds, default=3.0, metavar="TIME", help="how near (default: 3s)")
    logs.add_argument("--grep", type=pattern, metavar="PATTERN", help="only lines that match this regular expression")
    logs.add_argument("--level", choices=LEVELS, default="info", help="the lowest level to show (default: info)")
    add_json(logs)
    add_runs_dir(logs)


def add_runs(parent: Commands) -> None:
    runs = parent.group("runs", "judge and replay saved runs, and follow their trend")
    for add in (_add_judge, _add_replay, _add_trend, _add_jepsen):
        add(runs)


def _add_jepsen(commands: Commands) -> None:
    jepsen = commands.add(
        "jepsen",
        lazy("runs", "jepsen"),
        "print what a database's concurrent clients saw, as a Jepsen history",
        "The output is EDN, with one invocation or completion on each line.\n"
        "example: fenceline runs jepsen latest > history.edn",
    )
    add_run_folder(jepsen, is_optional=True)
    jepsen.add_argument("--service", metavar="NAME", help="the database (default: the first with guarantees)")
    add_runs_dir(jepsen)


def add_steps(commands: Commands) -> None:
    steps = commands.add("steps", lazy("steps", "steps"), "list the steps that scenarios can use")
    steps.add_argument(
        "words",
        metavar="WORD",
        nargs="*",
        default=[],
        help="list only the steps that contain these words, or are about this term",
    )
    add_json(steps)


def _add_judge(commands: Commands) -> None:
    judge = commands.add(
        "judge",
        lazy("runs", "judge"),
        "judge a saved run again; needs no root and no cluster",
        _JUDGE_EPILOG,
        is_check=True,
    )
    add_run_folder(judge)
    add_json(judge)
    add_runs_dir(judge)


def _add_replay(commands: Commands) -> None:
    replay = commands.add(
        "replay",
        lazy("replay", "replay"),
        "replay a run in virtual time, and pause it at a moment for inspection",
        "At that moment a prompt offers each node's shell and files, gdb and single steps; `help` lists the commands.\n"
        "exit status: 0 the replay equals the saved run; 1 it differs, or ends before the moment;\n"
        "2 RUN cannot be replayed: it did not use virtual time, or used other code, another kernel or image.",
        is_check=True,
    )
    replay.set_defaults(needs_supported_host=True)
    add_run_folder(replay)
    replay.add_argument(
        "--until",
        required=True,
        metavar="MOMENT",
        help="a virtual time such as 12.3456s, or a line of the event log such as 'event 120'",
    )
    replay.add_argument(
        "--exec",
        nargs=2,
        action="append",
        metavar=("NODE", "COMMAND"),
        help="run COMMAND on NODE at that moment, and exit; may be repeated",
    )
    replay.add_argument("--force", action="store_true", help="replay even if the code, the kernel or the image differs")
    add_runs_dir(replay)


def add_report(commands: Commands) -> None:
    report = commands.add(
        "report",
        lazy("history", "report"),
        "write a page with the failover times and verdicts of all runs",
        "The page is one self-contained HTML file, with links to the run folders. New runs are added to the\n"
        "history first.",
    )
    report.add_argument("--history", metavar="FILE", help="the SQLite file (default: reports/history.sqlite)")
    report.add_argument("-o", "--output", metavar="FILE", help="the page (default: reports/history.html)")
    report.add_argument(
        "--allure",
        metavar="DIR",
        help=(
            "also write allure.html from these results of pytest --alluredir (default: allure-results, if Node.js is "
            "installed)"
        ),
    )
    add_runs_dir(report)


def _add_trend(commands: Commands) -> None:
    trend = commands.add(
        "trend",
        lazy("history", "trend"),
        "print each scenario's latest downtime, and flag regressions",
        "This is the table of the page that report writes. A regression stays until it is fixed or accepted.\n"
        "exit status: 0 printed; 1 a regression, with --fail-on-regression; 2 no runs, or unreadable input.",
        is_check=True,
    )
    trend.add_argument("--history", metavar="FILE", help="the SQLite file (default: reports/history.sqlite)")
    trend.add_argument("--markdown", action="store_true", help="print Markdown, for a CI job's summary")
    trend.add_argument(
        "--fail-on-regression", action="store_true", help="fail if a scenario of the latest build has one"
    )
    trend.add_argument("--accept", action="store_true", help="make the flagged downtimes the new baseline")
    add_runs_dir(trend)


def add_topology(commands: Commands) -> None:
    topology = commands.group("topology", "list and check topology files")
    check = topology.add("check", lazy("runs", "topology_check"), "validate topology files, and report all errors")
    check.add_argument("file", metavar="FILE", nargs="+", help="a YAML file, or the name of a topology")
    add_json(check)
    topology.add("schema", lazy("runs", "topology_schema"), "print the JSON Schema of topology files, for editors")
    add_json(topology.add("list", lazy("runs", "topology_list"), "list the project's topologies and the shipped ones"))
