"""The command line: arguments, errors and exit statuses."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
from types import SimpleNamespace

import pytest
import yaml

from fenceline import cli
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import parse_schedule, topology_of
from fenceline.cli import _explain, main, make_parser
from fenceline.cli.commands import chaos
from fenceline.cli.commands import faults as fault_commands
from fenceline.cli.commands.cluster import saved_runs_dir
from fenceline.core.errors import CommandFailed, FaultError, HostError
from fenceline.faults import FAULTS
from fenceline.faults.parameters import help_of, types_of
from fenceline.lab import control
from fenceline.model.load import find_topology
from fenceline.model.verdict import Verdict
from fenceline.report import history
from tests.fakecluster import ROOT


@pytest.fixture(autouse=True)
def private_folders(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("FENCELINE_DEBUG", raising=False)


def subcommands(parser, prefix=()):
    """Yield each command and subcommand as a tuple of names."""
    for action in parser._actions:
        if getattr(action, "choices", None) and not action.option_strings and isinstance(action.choices, dict):
            for name, sub in action.choices.items():
                yield (*prefix, name)
                yield from subcommands(sub, (*prefix, name))


ALL_COMMANDS = sorted(subcommands(make_parser()))


# -- arguments -----------------------------------------------------------------------------------------------


def test_the_set_of_commands():
    assert set(ALL_COMMANDS) == {
        ("doctor",),
        ("lint",),
        ("adopt",),
        ("acceptance",),
        ("compare",),
        ("attach",),
        ("cluster", "abort"),
        ("provision",),
        ("runs", "replay"),
        ("chaos", "sweep"),
        ("report",),
        ("runs", "trend"),
        ("fleet", "worker"),
        ("fleet", "scheduler"),
        ("fleet", "certificates"),
        ("chaos",),
        ("chaos", "run"),
        ("chaos", "replay"),
        ("chaos", "coverage"),
        ("chaos", "nightly"),
        ("chaos", "accept"),
        ("chaos", "shrink"),
        ("chaos", "triage"),
        ("image",),
        ("image", "build"),
        ("image", "prune"),
        ("image", "path"),
        ("image", "key"),
        ("kernel",),
        ("kernel", "build"),
        ("kernel", "check"),
        ("kernel", "path"),
        ("kernel", "key"),
        ("cluster",),
        ("runs",),
        ("fleet",),
        ("image", "export"),
        ("image", "import"),
        ("init",),
        ("cluster", "up"),
        ("cluster", "status"),
        ("cluster", "ssh"),
        ("cluster", "advance"),
        ("cluster", "exec"),
        ("cluster", "cp"),
        ("cluster", "ssh-config"),
        ("cluster", "inventory"),
        ("cluster", "note"),
        ("cluster", "console"),
        ("cluster", "fault"),
        ("cluster", "fault", "list"),
        ("cluster", "fault", "inject"),
        ("cluster", "fault", "heal"),
        ("cluster", "down"),
        ("runs", "judge"),
        ("runs", "jepsen"),
        ("reap",),
        ("tune",),
        ("open",),
        ("logs",),
        ("steps",),
        ("topology",),
        ("topology", "check"),
        ("topology", "schema"),
        ("topology", "list"),
    }


@pytest.mark.parametrize(
    "arguments",
    [
        "cluster fault inject {} network-cut node=a networks=b",
        "cluster fault inject network-cut {} node=a networks=b",
        "cluster fault inject network-cut node=a {} networks=b",
        "cluster fault inject network-cut node=a networks=b {}",
    ],
)
@pytest.mark.parametrize("option", ["-c web", "--cluster web", "--cluster=web", "-c web --json", "--json -c web"])
def test_options_go_anywhere(arguments, option):
    args = make_parser().parse_args(arguments.format(option).split())
    assert (args.name, args.parameters, args.cluster) == ("network-cut", ["node=a", "networks=b"], "web")
    assert args.json is ("--json" in option)


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("cluster fault inject maintenance -c web", {"name": "maintenance", "parameters": [], "cluster": "web"}),
        ("cluster fault heal -c web 3", {"fault": "3", "cluster": "web"}),
        ("cluster fault heal 3 -c web", {"fault": "3", "cluster": "web"}),
        ("cluster fault heal -c web", {"fault": "all", "cluster": "web"}),
        ("cluster console rs-01 -n 3 -c web", {"node": "rs-01", "lines": 3}),
        ("cluster status --json web", {"cluster": "web", "json": True}),
        ("cluster down --all", {"all": True, "cluster": None}),
        ("cluster ssh -c web rs-01 ls -c x", {"cluster": "web", "node": "rs-01", "command": ["ls", "-c", "x"]}),
    ],
)
def test_positional_arguments_between_options(arguments, expected):
    args = vars(make_parser().parse_args(arguments.split()))
    assert {key: args[key] for key in expected} == expected


@pytest.mark.parametrize(
    "arguments",
    [
        "cluster fault inject",
        "cluster fault inject -c web",
        "cluster fault inject a=b -x",
        "cluster fault heal 1 2",
        "cluster console",
    ],
)
def test_an_incomplete_command_is_refused(arguments, capsys):
    with pytest.raises(SystemExit) as exit_info:
        make_parser().parse_args(arguments.split())
    assert exit_info.value.code == 2 and "KEY=VALUE" not in capsys.readouterr().err.split("error:")[1]


@pytest.mark.parametrize("arguments", [(), *ALL_COMMANDS], ids=" ".join)
def test_every_command_has_help(arguments, capsys):
    with pytest.raises(SystemExit) as exit_info:
        main([*arguments, "--help"])
    assert exit_info.value.code == 0
    output = capsys.readouterr().out
    assert output.startswith(f"usage: {' '.join(['fenceline', *arguments])}")
    assert "None" not in output


@pytest.mark.parametrize(
    "arguments",
    [
        [],
        ["nonsense"],
        ["cluster", "up"],
        ["cluster", "fault"],
        ["runs", "judge"],
        ["cluster", "up", "x", "--driver", "vmware"],
        ["cluster", "console", "n", "-n", "many"],
        ["topology", "check"],
    ],
    ids=" ".join,
)
def test_wrong_arguments_are_a_usage_error(arguments, capsys):
    with pytest.raises(SystemExit) as exit_info:
        main(arguments)
    assert exit_info.value.code == 2
    assert "usage: fenceline" in capsys.readouterr().err


@pytest.mark.parametrize("arguments", ["reap now", "cluster fault heal 1 2", "chaos run web --nonsense"])
def test_extra_arguments_show_the_usage_of_the_subcommand(arguments, capsys):
    with pytest.raises(SystemExit) as exit_info:
        main(arguments.split())
    command = " ".join(arguments.split()[:-1]).removesuffix(" web").removesuffix(" 1")
    assert exit_info.value.code == 2 and capsys.readouterr().err.startswith(f"usage: fenceline {command} [")


@pytest.mark.parametrize(
    "arguments",
    [
        arguments
        for arguments in ALL_COMMANDS
        if arguments
        not in [
            ("image",),
            ("kernel",),
            ("cluster",),
            ("runs",),
            ("fleet",),
            ("cluster", "fault"),
            ("topology",),
            ("chaos",),
        ]
    ],
    ids=" ".join,
)
def test_every_command_leads_to_a_function(arguments):
    rest = {
        "up": ["t"],
        "provision": ["t"],
        "tune": ["t", "--rto", "9s"],
        "ssh": ["n"],
        "console": ["n"],
        "judge": ["r"],
        "inject": ["f"],
        "check": ["f"],
        "image import": ["f"],
        "image export": ["f"],
        "run": ["t"],
        "chaos replay": ["s"],
        "replay": ["r", "--until", "1s"],
        "sweep": ["s", "--fault", "hang"],
        "shrink": ["s"],
        "triage": ["s"],
        "nightly": ["p"],
        "chaos accept": ["f", "--reason", "r"],
        "worker": ["tcp://x:1"],
        "adopt": ["f"],
        "attach": ["root@node"],
        "lint": ["f"],
        "scheduler": ["tls://x:1"],
        "certificates": ["d"],
        "cp": ["n:/a", "b"],
        "advance": ["1s"],
        "note": ["begin", "n"],
    }
    args = make_parser().parse_args([*arguments, *rest.get(" ".join(arguments), rest.get(arguments[-1], []))])
    cell = dict(zip(args.run.__code__.co_freevars, args.run.__closure__, strict=True))
    module = __import__(f"fenceline.cli.commands.{cell['module'].cell_contents}", fromlist=["x"])
    assert callable(getattr(module, cell["function"].cell_contents))


def test_options_after_the_node_belong_to_the_remote_command():
    args = make_parser().parse_args(["cluster", "ssh", "-c", "web", "rs-01", "ls", "-l", "--cluster"])
    assert (args.cluster, args.node, args.command) == ("web", "rs-01", ["ls", "-l", "--cluster"])


# -- errors --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("arguments", "status", "error"),
    [
        (["cluster", "status"], 1, "no cluster is up; bring one up: fenceline cluster up TOPOLOGY"),
        (["cluster", "status", "web"], 1, "no cluster 'web' is up"),
        (["cluster", "down"], 1, "no cluster is up"),
        (["cluster", "down", "web", "--all"], 1, "not both"),
        (["cluster", "ssh", "rs-01"], 1, "no cluster is up"),
        (["cluster", "console", "rs-01", "-f"], 1, "no cluster is up"),
        (["cluster", "fault", "heal"], 1, "no cluster is up"),
        (["cluster", "fault", "inject", "power-off", "node=rs-01"], 1, "no cluster is up"),
        (["cluster", "fault", "inject", "nonsense"], 1, "no fault 'nonsense'; there are"),
        (["cluster", "fault", "inject", "power-off"], 1, "power-off needs node; write: power-off node=NODE"),
        (["cluster", "fault", "inject", "power-off", "nod=rs-01"], 1, "not key=value with a parameter of power-off"),
        (["cluster", "fault", "inject", "power-off", "node"], 1, "not key=value"),
        (["cluster", "fault", "inject", "power-off", "node=a", "node=b"], 1, "given twice"),
        (["cluster", "fault", "inject", "packet-drop", "network=service", "percent=101"], 1, "at most 100"),
        (["cluster", "fault", "inject", "packet-drop", "network=service", "percent=many"], 1, "many"),
        (["cluster", "fault", "inject", "cpu-overload", "node=a", "seconds=11min"], 1, "660 s is not from 1 to 600"),
        (["image", "path"], 1, "fenceline image build"),
        (["kernel", "path"], 1, "fenceline kernel build"),
        (["runs", "judge", "/nonexistent"], 2, "no run '/nonexistent'"),
        (["cluster", "up", "nonsense"], 2, "no topology 'nonsense'"),
        (["cluster", "up", "web-iscsi", "--name", "a b"], 1, "'a b' is not a valid cluster name"),
        (["topology", "check", "nonsense"], 2, "no topology 'nonsense'"),
        (["topology", "check", __file__], 2, "test_main.py: the name of a topology file must end in .yaml or .yml"),
        # For these commands 1 is a result, so an error must exit with 2.
        (["chaos", "replay", str(ROOT / "docs")], 2, "docs: contains neither a schedule nor a run: name a"),
        (["chaos", "shrink", "cut.feature"], 2, "cut.feature: run the scenario first"),
        (["init", __file__], 1, "test_main.py/features: Not a directory"),
        (
            ["chaos", "run", "web-iscsi", "--dry-run", "--service", "db"],
            2,
            "service: the topology 'web-iscsi' has no 'db'; there are web",
        ),
        (["chaos", "run", "web-iscsi", "--dry-run", "--length", "1s"], 2, "fits into 1 s: give an episode more time"),
        (["fleet", "worker", "scheduler.invalid"], 2, "write tls://HOST:PORT"),
        (["fleet", "worker", "tcp://scheduler.invalid:8786"], 2, "tcp://scheduler.invalid:8786 has no TLS"),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, list) else None,
)
def test_an_error_is_one_line_that_says_what_to_do(arguments, status, error, capsys):
    assert main(arguments) == status
    output = capsys.readouterr()
    assert output.out == ""
    assert output.err.startswith("fenceline: ") and output.err.count("\n") == 1
    assert error in output.err


def test_a_generated_schedule_finds_its_topology_file(tmp_path, capsys):
    """Regression: a soak test on a topology outside the project failed with "no topology 'web-site'"."""
    path = tmp_path / "site.yaml"
    path.write_text(find_topology("web-iscsi").read_text())
    assert main(["chaos", "run", str(path), "--seed", "1", "--dry-run"]) == 0
    assert topology_of(parse_schedule(yaml.safe_load(capsys.readouterr().out), "it")).name == "web-iscsi"


def test_the_runs_of_the_latest_acceptance_are_read_if_pytest_has_saved_none(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("acceptance-1/runs", "acceptance-2/runs", "runs"):
        (run := tmp_path / "reports" / name / "a").mkdir(parents=True)
        (run / "events.jsonl").touch()
        assert saved_runs_dir(None) == run.parent
        assert saved_runs_dir("other") == tmp_path / "other"


def test_without_runs_no_report_is_written(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["report"]) == 1
    assert capsys.readouterr().err == (
        f"fenceline: no finished runs in {tmp_path}/reports/runs: run "
        "pytest first, or name their folder with --runs-dir\n"
    )
    assert not (tmp_path / "reports").exists()


def test_a_history_without_episodes_has_no_coverage(tmp_path, capsys):
    with history.opened(tmp_path / "history.sqlite"):
        pass
    assert main(["chaos", "coverage", "--history", str(tmp_path / "history.sqlite")]) == 2
    assert "it has no episodes yet: fenceline chaos run adds some" in capsys.readouterr().err


def test_a_driver_that_cannot_be_imported_is_an_ordinary_error(monkeypatch, capsys):
    """The drivers are listed before the arguments are parsed."""

    def make():
        raise HostError("the driver plug-in 'odd' can't be imported")

    monkeypatch.setattr(cli, "make_parser", make)
    assert main(["cluster", "status"]) == 1
    assert capsys.readouterr().err == "fenceline: the driver plug-in 'odd' can't be imported\n"


def test_an_interrupted_chaos_run_exits_with_130(tmp_path, monkeypatch, capsys):
    """The finished episodes passed, but a script must not take that for a complete run."""
    answers = iter([Outcome(Verdict.PASS, "all invariants hold", folder="x")])

    def run_episode(schedule, origin):
        for outcome in answers:
            return outcome
        raise KeyboardInterrupt

    @contextlib.contextmanager
    def fake_runner(*_, **__):
        yield SimpleNamespace(run=run_episode)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(chaos, "console_runner", fake_runner)
    assert main(["chaos", "run", "web-iscsi", "--for", "1h"]) == 130
    assert "1 episode: 1 PASS" in capsys.readouterr().out


def test_an_internal_error_shows_a_traceback_only_on_request(monkeypatch, capsys):
    monkeypatch.setattr(control, "find", lambda *_: 1 / 0)
    assert main(["cluster", "status"]) == 1
    output = capsys.readouterr().err
    assert "internal error: ZeroDivisionError" in output and "Traceback" not in output
    monkeypatch.setenv("FENCELINE_DEBUG", "1")
    with pytest.raises(ZeroDivisionError):
        main(["cluster", "status"])


def test_ctrl_c_is_130(monkeypatch, capsys):
    def interrupted(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(control, "find", interrupted)
    assert main(["cluster", "status"]) == 130
    assert capsys.readouterr().err == "fenceline: interrupted\n"


def test_a_closed_stdout_is_not_an_error(monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdout", None)
    assert main(["topology", "list"]) == 0
    assert capsys.readouterr().err == ""


@pytest.mark.integration
def test_a_broken_pipe_is_not_an_error():
    done = subprocess.run(
        f"{sys.executable} -m fenceline.cli topology schema | head -n 1",
        shell=True,
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.stdout, done.stderr) == ("{\n", "")


def test_an_unwritable_runs_folder_is_reported(tmp_path, capsys):
    (tmp_path / "file").write_text("")
    assert main(["cluster", "up", "web-iscsi", "--runs-dir", str(tmp_path / "file")]) == 1
    assert "--runs-dir" in capsys.readouterr().err


# -- faults and topologies -----------------------------------------------------------------------------------


def test_every_fault_is_listed_and_each_of_its_parameters_explained(capsys):
    assert main(["cluster", "fault", "list"]) == 0
    output = capsys.readouterr().out
    listed = {line.split()[0] for line in output.splitlines() if line and not line[0].isspace()}
    for name, cls in FAULTS.items():
        assert name in listed
        for parameter in types_of(cls):
            assert f"      {parameter}: {help_of(cls, parameter)}\n" in output


def test_faults_are_described_in_full_sentences_and_can_be_filtered(capsys):
    assert main(["cluster", "fault", "list", "cut-one"]) == 0
    output = capsys.readouterr().out
    assert output.splitlines()[1].endswith("one node every INTERVAL.") and "power-off" not in output
    for cls in FAULTS.values():
        lines = [line for line in fault_commands.describe(cls)[1:] if not line.startswith("      ")]
        assert lines[-1].endswith("."), lines
    assert main(["cluster", "fault", "list", "sectors"]) == 0
    assert "first: the first bad sector: a whole number, at least 1\n" in capsys.readouterr().out
    assert main(["cluster", "fault", "list", "nonsense"]) == 1
    assert "no fault has 'nonsense' in its name" in capsys.readouterr().err


def test_arguments_become_parameters_of_the_declared_types():
    cut = FAULTS["cut-one-by-one"]
    assert fault_commands.parameters_of(cut, ["nodes=a,b", "networks=x", "interval=500ms"]) == {
        "nodes": ("a", "b"),
        "networks": ("x",),
        "interval": 0.5,
    }
    for arguments, message in (
        (["nodes=a,b", "networks="], "'networks=' is not key=value"),
        (["nodes=a,b"], "needs networks"),
        (["nodes=a,b", "networks=x", "interval=soon"], "interval: 'soon' is not a duration"),
        (["nodes=a", "nodes=b"], "nodes is given twice"),
        (["node=a"], "'node=a' is not key=value with a parameter of cut-one-by-one; write: cut-one-by-one nodes=NODES"),
    ):
        with pytest.raises(FaultError, match=message):
            fault_commands.parameters_of(cut, arguments)


def test_topologies_are_checked_listed_and_described(tmp_path, capsys):
    assert main(["topology", "check", "web-iscsi"]) == 0
    assert "2 cluster nodes" in capsys.readouterr().out
    assert main(["topology", "list"]) == 0
    assert "web-iscsi" in capsys.readouterr().out
    assert main(["topology", "schema"]) == 0
    assert "properties" in json.loads(capsys.readouterr().out)
    bad = tmp_path / "bad.yaml"
    bad.write_text("name: bad\nnodes: {a: {memory: lots}}\nnetworks: {n: {role: x, subnet: 10.0.0.0/24}}\n")
    assert main(["topology", "check", str(bad)]) == 2
    output = capsys.readouterr().err
    assert "nodes.a.memory" in output and "networks.n.role" in output
    assert main(["topology", "check", str(bad), "web-iscsi"]) == 2
    both = capsys.readouterr()
    assert "2 cluster nodes" in both.out and both.err == output


# -- reap ----------------------------------------------------------------------------------------------------


def test_reap_removes_and_lists_the_leftovers_of_dead_runs(tmp_path, capsys):
    assert main(["reap"]) == 0
    assert capsys.readouterr().out == "nothing to remove\n"
    journals = tmp_path / "state" / "journal"
    journals.mkdir(parents=True)
    folder = tmp_path / "fl-0badcafe"
    folder.mkdir()
    line = {"op": "do", "id": 1, "kind": "folder", "undo": {"path": str(folder)}}
    (journals / "0badcafe.jsonl").write_text(json.dumps(line) + "\n")
    (tmp_path / "state" / "clusters").mkdir()
    (tmp_path / "state" / "clusters" / "web.lock").touch()
    (tmp_path / "state" / "clusters" / "web.sock").touch()
    assert main(["reap"]) == 0
    output = capsys.readouterr().out
    assert f"removed 0badcafe: folder {folder}" in output and "removed cluster web" in output
    assert not folder.exists() and not list((tmp_path / "state" / "clusters").iterdir())


def test_reap_fails_when_something_is_left(tmp_path, capsys):
    journals = tmp_path / "state" / "journal"
    journals.mkdir(parents=True)
    line = {"op": "do", "id": 1, "kind": "moon", "undo": {}}
    (journals / "0badcafe.jsonl").write_text(json.dumps(line) + "\n")
    assert main(["reap"]) == 1
    assert "not removed:" in capsys.readouterr().err


def test_the_entry_point_is_this_main():
    assert 'fenceline = "fenceline.cli:main"' in (ROOT / "pyproject.toml").read_text()
    assert cli.main is main


def test_the_exit_status_of_a_guest_command_is_not_that_of_fenceline():
    assert _explain(CommandFailed("rs-01: `sleep 9` gave 130", "", 130))[1] == 1


def test_a_command_without_its_group_gets_its_full_name(capsys):
    with pytest.raises(SystemExit):
        main(["trend"])
    assert "no command 'trend'; use `fenceline runs trend`" in capsys.readouterr().err
