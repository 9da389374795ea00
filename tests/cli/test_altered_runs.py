"""A saved run whose log or topology was changed is BROKEN, whichever command reads it."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fenceline.chaos.disk_limit import trim
from fenceline.cli import main
from fenceline.core.clock import HostClock
from fenceline.judge import judge
from fenceline.observe.log import EventLog
from fenceline.report import history
from fenceline.scenario.run import Run, RunInfo
from fenceline.signoff.evidence import read_evidence
from fenceline.signoff.saved_runs import runs_in
from tests.corpus import runs as corpus
from tests.judge.logs import green, ns
from tools.reference.seeded_defects import matrix


@pytest.fixture
def run(tmp_path, monkeypatch) -> Run:
    """A run in real time that has not ended yet. One of its steps has failed."""
    monkeypatch.chdir(tmp_path)
    log = green().add(16, "scenario", None, "step", text="Then it works", status="failed", error="too late")
    run = Run(Run.new_folder(tmp_path / "runs", "a"), RunInfo("a", "a.feature::test_a", (), 1, "uml"), EventLog())
    run.log.clock = HostClock()
    run.log.clock.now_ns = lambda: ns(0)
    run.begin(log.topology, {})
    for event in log.events:
        if event.kind == "scenario.end":
            run.log.clock.now_ns = lambda end_ns=event.t_ns: end_ns
        else:
            run.log.emit(event)
    return run


@pytest.fixture
def folder(run) -> Path:
    assert run.end().verdict == "FAIL"
    return run.folder


def remove_line(folder: Path, text: str = "too late") -> None:
    lines = (folder / "events.jsonl").read_text().splitlines(keepends=True)
    (folder / "events.jsonl").write_text("".join(line for line in lines if text not in line))


def remove_power_off(folder: Path) -> None:
    remove_line(folder, '"power.off"')  # the rest looks like a double mount


def change_topology(folder: Path) -> None:
    path = folder / "topology.yaml"
    path.write_text(path.read_text().replace("failover_budget: ", "failover_budget: 9"))


def remove_line_and_hashes(folder: Path) -> None:
    remove_line(folder)
    facts = json.loads((folder / "run.json").read_text())
    (folder / "run.json").write_text(json.dumps({key: facts[key] for key in facts.keys() - {"sha256"}}))


@pytest.mark.parametrize("alter", [remove_line, remove_power_off, change_topology, remove_line_and_hashes])
def test_an_altered_run_has_the_verdict_broken(folder, capsys, alter):
    alter(folder)
    assert main(["runs", "judge", str(folder), "--json"]) == 2
    assert json.loads(capsys.readouterr().out)["verdict"] == "BROKEN"
    assert [figures.verdict for figures in history.load(folder.parent)] == ["BROKEN"]
    assert read_evidence(folder).verdict == "BROKEN"


def test_removing_the_file_with_the_hashes_does_not_help(folder):
    remove_line(folder)
    (folder / "run.json").unlink()
    assert main(["runs", "judge", str(folder)]) == 2


@pytest.mark.parametrize(
    "command", ["logs", "open --no-browser", "runs jepsen", "runs replay --until 5s", "chaos replay", "chaos shrink"]
)
def test_other_commands_refuse_an_altered_run(folder, capsys, command):
    remove_line(folder)
    (folder / "schedule.yaml").write_text("")
    assert main([*command.split(), str(folder)]) == 2
    assert f"BROKEN: {folder / 'events.jsonl'} was changed" in capsys.readouterr().err


def test_a_moved_run_keeps_its_verdict(folder):
    assert main(["runs", "judge", str(folder.rename(folder.with_name("moved")))]) == 1


def test_a_trimmed_episode_keeps_its_verdict_in_the_history(folder):
    trim(folder)
    assert [figures.verdict for figures in history.load(folder.parent)] == ["FAIL"]


def test_an_interrupted_run_has_hashes_too(run):
    run.abandon(KeyboardInterrupt())
    assert main(["logs", str(run.folder)]) == 0
    remove_power_off(run.folder)
    assert main(["runs", "judge", str(run.folder)]) == 2


def test_the_log_of_a_killed_run_can_be_read_and_never_passes(run):
    run.log.close()
    run.close_node_logs()
    remove_line(run.folder)
    assert main(["logs", str(run.folder)]) == 0
    assert main(["runs", "judge", str(run.folder)]) == 2


def test_a_run_keeps_its_verdict_in_the_corpus(run, tmp_path, monkeypatch):
    monkeypatch.setattr(corpus, "RUNS", tmp_path / "corpus")
    run.log.record("scenario", "rs-01", "command", {"command": f"ls {run.folder}", "status": 0})  # packing shortens it
    run.end()
    assert judge(*corpus.load(corpus.pack(run.folder, "tour"))).verdict == "FAIL"


def test_the_matrix_does_not_leave_out_an_altered_run_in_silence(folder):
    remove_line(folder)
    with pytest.raises(ValueError, match="BROKEN: "):
        matrix([folder])


def test_an_edited_verdict_does_not_reach_the_history(folder):
    path = folder / "verdict.json"
    path.write_text(path.read_text().replace("FAIL", "PASS"))
    assert [figures.verdict for figures in history.load(folder.parent)] == ["BROKEN"]
    assert main(["runs", "judge", str(folder)]) == 1  # the evidence is intact


@pytest.mark.parametrize("name", ["run.json", "events.jsonl", "topology.yaml"])
@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_text("{")], ids=["removed", "cut"])
def test_acceptance_does_not_leave_out_a_damaged_run(folder, name, damage):
    """An earlier run of the scenario, which may have passed, would count instead."""
    damage(folder / name)
    assert [read_evidence(run.folder).verdict for run in runs_in(folder.parent)] == ["BROKEN"]
