"""Variations, and the comparison of their outcomes."""

from __future__ import annotations

import pytest

from fenceline.chaos.experiment import comparison, varied
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, topology_of
from fenceline.cli import main
from fenceline.core.trust import ALLOW_EXECUTABLE
from fenceline.model.load import TopologyError
from fenceline.model.verdict import Verdict
from fenceline.replay.saved_run import NotReplayableError, SavedRun, variation_options
from tests.judge import logs

PASSED, FAILED = Outcome(Verdict.PASS, ""), Outcome(Verdict.FAIL, "")


def topology_with(*settings: str, name: str = "web-iscsi"):
    return topology_of(varied(Schedule(topology=name, changes={"stack": {"dc_deadtime": "7s"}}), settings, ()))


def test_settings_change_only_what_they_name():
    topology = topology_with("stack.token=5s", "services.web.group.2.monitor=3s", "services.web.group.1.monitor=4s")
    _, vip, nginx = topology.services["web"].group
    assert (topology.stack.token, topology.stack.dc_deadtime) == (5, 7)
    assert (vip.monitor, nginx.monitor, nginx.deep_monitor) == (4, 3, 10)


def test_a_file_replaces_that_of_its_resource_or_else_is_written_at_the_first_boot():
    resource = "services.web.group.2={kind: resource, agent: systemd:a, port: 80, files: {/etc/a.conf: old}}"
    topology = topology_with(resource, "/etc/a.conf=new", "/etc/b.conf=added")
    assert topology.services["web"].daemon.files == {"/etc/a.conf": "new"}
    assert topology.variation.files == {"/etc/b.conf": "added"}


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("stack.token", "write PATH=VALUE"),
        ("stack.tokn=5s", "stack.tokn"),
        ("stack.token=[", "--set stack.token: "),
        ("services.web.group.7.monitor=1s", "no item of a list of 3"),
        ("guest.run=[reboot]", "runs code on the host"),
    ],
)
def test_a_bad_setting_is_refused(setting, message):
    with pytest.raises(TopologyError, match=message):
        topology_with(setting)


def test_a_bad_variation_is_refused_before_anything_runs(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.yaml").write_text("topology: web-iscsi")
    for options in (["--set", "stack.token=soon"], ["--file", "/etc/a=missing"], ["--file", "a"]):
        assert main(["chaos", "replay", "a.yaml", *options]) == 2
    assert "'soon' is not a duration" in capsys.readouterr().err and not (tmp_path / "reports").exists()


@pytest.mark.parametrize(
    ("control", "variation", "conclusion"),
    [
        ([FAILED] * 4, [PASSED] * 4, "fails less often"),
        ([PASSED] * 4, [FAILED] * 4, "fails more often"),
        ([FAILED] * 4, [FAILED] * 4, "equally often"),
        ([FAILED] * 2, [PASSED] * 2, "too few"),
        ([FAILED] * 4, [Outcome(Verdict.INVALID, "")] * 4, "too few"),
    ],
)
def test_a_comparison_claims_only_a_significant_difference(control, variation, conclusion):
    assert conclusion in comparison(control, variation)[-1]


def test_a_replay_of_a_scenario_reuses_no_earlier_run(tmp_path, monkeypatch):
    folders = []

    def run_scenario(test, options, folder):
        folders.append(folder)
        return Outcome(Verdict.PASS, "fine", folder=str(folder))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("fenceline.cli.commands.experiment.run_scenario", run_scenario)
    monkeypatch.setattr("fenceline.cli.commands.experiment.interrupt_on_termination", lambda: None)
    for _ in range(2):
        assert main(["chaos", "replay", "a.feature", "--output", "out"]) == 0
    assert len(set(folders)) == 2


def double_mount(log):
    return log.mount(3, logs.B).mount(4, logs.B, mounted=False)


def failed_wait(log, **arguments):
    window = {"mode": "eventually", "since_ns": 0, "earliest_ns": 0, "acted_ns": 0, "begun_ns": 0}
    log.add(5, "scenario", None, "expectation", id=1, predicate="any", arguments=arguments, **window)
    return log.add(5, "scenario", None, "step", status="failed", expectation=1)


@pytest.mark.parametrize(
    ("change", "verdict", "status"),
    [
        (lambda log: log, Verdict.PASS, 0),
        (double_mount, Verdict.FAIL, 1),
        (lambda log: double_mount(log.expect_break("single mount")), Verdict.PASS, 1),
        (lambda log: failed_wait(log.expect_break("single mount"), invariant="single mount"), Verdict.FAIL, 0),
        (failed_wait, Verdict.FAIL, 125),
        (lambda log: log, Verdict.INVALID, 125),
        (lambda log: log, Verdict.BROKEN, 125),
    ],
)
def test_a_bisect_step_is_one_run_and_exits_as_git_expects(tmp_path, monkeypatch, change, verdict, status):
    log, runs = change(logs.green()), []

    def run_scenario(test, options, folder):
        runs.append(options)
        return Outcome(verdict, "", folder=str(folder))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("fenceline.cli.commands.experiment.run_scenario", run_scenario)
    monkeypatch.setattr("fenceline.cli.commands.experiment.load_run", lambda _: (log.events, log.topology))
    monkeypatch.setattr("fenceline.cli.commands.experiment.interrupt_on_termination", lambda: None)
    command = ["chaos", "replay", "a.feature", "--set", "stack.token=5s", "--bisect"]
    assert main([*command, "single mount"]) == status
    assert main([*command, "misspelt"]) == main([*command, ""]) == main([*command, "single", "mount"]) == 128
    assert main([*command, "single mount", "--deb", "missing.deb"]) == 128
    assert len(runs) == 1 and "--fenceline-set=stack.token=5s" in runs[0]


def test_a_varied_scenario_is_replayed_with_its_variation_if_that_is_trusted(tmp_path, monkeypatch):
    saved = SavedRun(tmp_path, {"variation": ["stack.token=5s"]}, ())
    with pytest.raises(NotReplayableError, match="--allow-executable"):
        variation_options(saved)
    monkeypatch.setenv(ALLOW_EXECUTABLE.variable, "1")
    assert variation_options(saved) == ["--fenceline-set=stack.token=5s"]
