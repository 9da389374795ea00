"""The words of the commands for what runs left behind, and for topology files."""

from __future__ import annotations

from fenceline.cli.arguments.base import Commands, add_run_folder, add_runs_dir, lazy

_JUDGE_EPILOG = """\
exit status, by the verdict:
  0  PASS     every promise was kept
  1  FAIL     a promise was broken
  2  BROKEN   the harness or its host failed; also: wrong usage, or RUN is no run folder
  3  INVALID  the precondition did not hold, or a fault never took effect
  4  UNKNOWN  the evidence does not decide
"""


def add_judge(commands: Commands) -> None:
    judge = commands.add(
        "judge",
        lazy("runs", "judge"),
        "judge a saved run again; needs no root and no cluster",
        _JUDGE_EPILOG,
        answers=True,
    )
    add_run_folder(judge)
    judge.add_argument("--json", action="store_true", help="the whole judgement as JSON")
    add_runs_dir(judge)


def add_replay(commands: Commands) -> None:
    replay = commands.add(
        "replay",
        lazy("replay", "replay"),
        "play a saved run in virtual time again, up to a moment, and stop its world there",
        "At the moment there is a prompt (`help` lists its commands): every node's shell and files, gdb on its\n"
        "kernel, on by time or by event. Its event log is compared with the saved one.\n"
        "exit status: 0 the same course; 1 another one (where it departs is said), or the run ends before the moment;\n"
        "2 RUN can't be had again: it was not in virtual time, or with other code, another kernel or image.",
        answers=True,
    )
    add_run_folder(replay)
    replay.add_argument(
        "--until", required=True, metavar="MOMENT", help="12.3456s of the world's time, or 'event 120' of the event log"
    )
    replay.add_argument(
        "--exec",
        nargs=2,
        action="append",
        metavar=("NODE", "COMMAND"),
        help="have NODE do COMMAND then, and end; more than once for more",
    )
    replay.add_argument("--anyway", action="store_true", help="also with other code, another kernel or image")
    add_runs_dir(replay)


def add_history(commands: Commands) -> None:
    report = commands.add(
        "report",
        lazy("history", "report"),
        "write a page of all runs: failover times over time, distributions, phases, verdicts",
        "One HTML file that needs nothing but itself; its links lead into the run folders. Runs that the history\n"
        "does not know yet are added to it first.",
    )
    report.add_argument("--history", metavar="FILE", help="the SQLite file (default: reports/history.sqlite)")
    report.add_argument("-o", "--output", metavar="FILE", help="the page (default: reports/history.html)")
    report.add_argument(
        "--allure",
        metavar="DIR",
        help="results of pytest --alluredir DIR, for allure.html beside the "
        "page (default: allure-results, where Node is present)",
    )
    add_runs_dir(report)
    compare = commands.add(
        "compare",
        lazy("history", "compare"),
        "tell whether failover became slower from one set of runs to another",
        "BEFORE and AFTER are histories (SQLite) or folders of run folders. Slower is what is unlikely by chance\n"
        "(rank test, p < 0.05), true of most pairs (Cliff's delta of 0.33 or more), and more than the error bound.\n"
        "Only runs of one host are compared, and of each set those with its newest kernel and packages.\n"
        "exit status: 0 not slower; 1 slower; 2 they can't be read; 3 too few runs, or none in\n"
        "common, to tell.",
        answers=True,
    )
    compare.add_argument("before", metavar="BEFORE")
    compare.add_argument("after", metavar="AFTER")
    compare.add_argument("--any-host", action="store_true", help="compare runs of different hosts, too")
    matrix = commands.add(
        "matrix",
        lazy("history", "matrix"),
        "print which check caught which planted defect, and every false alarm",
        "Judges the saved runs again, without what their scenarios expected: those tagged @known_bad must turn a\n"
        "check red, all others must not. Make them with:\n"
        "  pytest features -m 'known_bad or twin' --runs-dir DIR\n"
        "exit status: 0 every defect caught and no false alarm; 1 not; 2 there are no runs.",
        answers=True,
    )
    matrix.add_argument("--markdown", action="store_true", help="a table for the docs")
    add_runs_dir(matrix)


def add_topology(commands: Commands) -> None:
    topology = Commands(commands.add("topology", None, "list and check topology files"), "topology_command")
    check = topology.add("check", lazy("runs", "topology_check"), "say everything that is wrong with topologies")
    check.add_argument("file", metavar="FILE", nargs="+", help="a YAML file, or the name of a topology")
    topology.add("schema", lazy("runs", "topology_schema"), "print the JSON Schema of topology files, for editors")
    topology.add(
        "list", lazy("runs", "topology_list"), "list the topologies of this project and those that come with Fenceline"
    )
