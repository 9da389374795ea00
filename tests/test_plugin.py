"""Black-box tests of the plugin: a separate pytest runs features on fake clusters.

Its conftest records what each scenario raised, and in which phase. A tag sets the verdict of the stubbed judge.
"""

from __future__ import annotations

import json
import re
import signal
import textwrap

import pytest

from fenceline.scenario.result_output import reraise_interrupt
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.plugin_helpers import CONFTEST, session, started

pytestmark = pytest.mark.integration

SCENARIOS = """
    Feature: Verdicts

      @verdict-PASS
      Scenario: Passes
        Given the topology "web-iscsi" is up and "web" is answering
        When the active node is put into standby

      @verdict-FAIL
      Scenario: Fails
        Given the topology "web-iscsi" is up and "web" is answering

      @verdict-FAIL @bare
      Scenario: Not to be shown
        Given the topology "web-iscsi" is up and "web" is answering

      @verdict-UNKNOWN
      Scenario: Unknown
        Given the topology "web-iscsi" is up and "web" is answering

      @verdict-INVALID
      Scenario: Invalid
        Given the topology "web-iscsi" is up and "web" is answering

      @verdict-BROKEN
      Scenario: Broken
        Given the topology "web-iscsi" is up and "web" is answering

      @verdict-FAIL
      Scenario: Step fails
        Given the topology "web-iscsi" is up and "web" is answering
        When a step raises AssertionError

      @verdict-INVALID
      Scenario: Fault fails
        Given the topology "web-iscsi" is up and "web" is answering
        When a step raises FaultError

      Scenario: Harness fails
        Given the topology "web-iscsi" is up and "web" is answering
        When a step raises ZeroDivisionError

      @verdict-PASS
      Scenario: Step fails in a run that kept its promises
        Given the topology "web-iscsi" is up and "web" is answering
        When a step raises AssertionError

      Scenario: Never formed
        Given a cluster that does not come up

      Scenario: Fixture fails
        Given a fixture that fails

      @verdict-own
      Scenario: Nothing was observed
        Given the topology "web-iscsi" is up and "web" is answering

      Scenario: Not judged
        Given the topology "web-iscsi" is up and "web" is answering
        When the log can't be judged

      Scenario: Neither passed nor judged
        Given the topology "web-iscsi" is up and "web" is answering
        When the log can't be judged
        And a step raises AssertionError

      Scenario: Can not be healed
        Given the topology "web-iscsi" is up and "web" is answering
        When the active node is put into standby
        And it can't be healed

      @libvirt
      Scenario: Elsewhere
        Given the topology "web-iscsi" is up and "web" is answering
"""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return session(tmp_path_factory.mktemp("plugin"), SCENARIOS, options=("--fenceline-seed=7",))


def test_a_scenario_that_passes(run):
    report = run.phase("passes")
    assert (report["outcome"], report["kind"]) == ("passed", None), run.output
    assert "verdict PASS" in report["sections"][0] and "run folder: " in report["sections"][0]
    # when the output is a file, as in CI, pytest's output stays on its own lines
    assert re.search(r"^\S.*\[ +\d+\.\d s\]", run.output, re.M) is None


def test_a_violated_invariant_is_a_failed_assertion(run):
    report = run.phase("fails")
    assert (report["outcome"], report["kind"], report["assertion"]) == ("failed", "InvariantViolated", True)
    assert "verdict FAIL: single mount: as the tag says" in report["text"]
    assert "judge it again: fenceline runs judge " in report["text"]


def test_a_reporting_error_does_not_change_the_verdict(run):
    """The history fails, because it gets no measurements."""
    assert run.phase("not_to_be_shown")["kind"] == "InvariantViolated"
    assert "the run could not be recorded in the history" in run.output


def test_an_interrupt_that_broke_a_lock_ends_the_session_all_the_same():
    """Python raises this error when Ctrl-C interrupts a lock operation."""
    error = RuntimeError("release unlocked lock")
    reraise_interrupt(error)
    error.__context__ = ValueError()
    error.__context__.__context__ = KeyboardInterrupt()
    with pytest.raises(KeyboardInterrupt):
        reraise_interrupt(error)


@pytest.mark.parametrize("verdict", ["unknown", "invalid", "broken"])
def test_an_inconclusive_verdict_is_an_error_and_not_a_failed_assertion(run, verdict):
    report = run.phase(verdict)
    assert (report["outcome"], report["kind"], report["assertion"]) == ("failed", "NotJudged", False)
    assert f"verdict {verdict.upper()}: single mount: as the tag says" in report["text"]


@pytest.mark.parametrize(
    ("test", "kind", "assertion"),
    [
        ("step_fails", "AssertionError", True),
        ("fault_fails", "FaultError", False),
        ("harness_fails", "ZeroDivisionError", False),
        ("step_fails_in_a_run_that_kept_its_promises", "AssertionError", True),
    ],
)
def test_a_steps_own_error_is_kept(run, test, kind, assertion):
    report = run.phase(test)
    assert (report["outcome"], report["kind"], report["assertion"]) == ("failed", kind, assertion)
    assert report["text"] == "as raised"
    assert report["sections"]  # its verdict is shown all the same


def test_only_a_failure_of_the_harness_makes_the_run_broken(run):
    def broken(slug):
        return [event["data"]["reason"] for event in run.events(slug) if event["kind"] == "broken"]

    assert broken("harness-fails") == ["ZeroDivisionError: as raised"]
    assert broken("never-formed") == ["it never formed"]
    assert broken("step-fails") == broken("fault-fails") == broken("passes") == []


def test_steps_are_logged_with_their_status(run):
    steps = [
        (event["data"]["text"], event["data"]["status"])
        for event in run.events("step-fails")
        if event["kind"] == "step"
    ]
    assert steps[-2:] == [("When a step raises AssertionError", status) for status in ("begin", "failed")]
    # the log begins within the Given step, when its topology is known
    assert steps[0] == ('Given the topology "web-iscsi" is up and "web" is answering', "passed")
    status = [event["data"]["status"] for event in run.events("fault-fails") if event["kind"] == "step"][-1]
    assert status == "error"


@pytest.mark.parametrize(
    ("test", "kind", "text"),
    [("never_formed", "ClusterError", "it never formed"), ("fixture_fails", "HostError", "the fixture has no disk")],
)
def test_a_set_up_that_failed_stays_reported(run, test, kind, text):
    report = run.phase(test)
    assert (report["outcome"], report["kind"], report["assertion"]) == ("failed", kind, False)
    assert text in report["text"]


def test_a_run_that_observed_nothing_is_no_pass(run):
    """By the real judge."""
    report = run.phase("nothing_was_observed")
    assert (report["outcome"], report["kind"]) == ("failed", "NotJudged")


def test_a_bug_in_the_judge_is_no_pass(run):
    report = run.phase("not_judged")
    assert (report["outcome"], report["kind"]) == ("failed", "RuntimeError")


def test_a_bug_in_the_judge_does_not_hide_the_steps_own_error(run):
    report = run.phase("neither_passed_nor_judged")
    assert (report["kind"], report["assertion"], report["text"]) == ("AssertionError", True, "as raised")
    assert "and the run could not be judged: RuntimeError('the judge has a bug')" in run.output


def test_active_faults_are_healed_after_the_scenario(run):
    healed = [event["kind"] for event in run.events("passes") if event["kind"].startswith("fault.")]
    assert healed == ["fault.begin", "fault.injected", "fault.confirmed", "fault.healed"]
    assert [event["kind"] for event in run.events("passes")][-6:] == [
        "fault.healed",
        "state",
        "health",
        "recovery",
        "settled",
        "scenario.end",
    ]
    assert run.phase("passes", "teardown")["outcome"] == "passed"
    assert run.phase("fails")["clusters"][0].count("down") == 0  # and the cluster was used again


def test_an_unhealable_cluster_is_taken_down_and_reported(run):
    assert run.phase("can_not_be_healed")["outcome"] == "passed"
    assert run.phase("can_not_be_healed", "teardown")["outcome"] == "passed"
    assert "the cluster was taken down, because it could not be healed: standby: " in run.output


def test_a_scenario_for_another_driver_is_skipped_saying_so(run):
    assert run.phase("elsewhere", "setup")["outcome"] == "skipped"
    assert "needs machines of the libvirt driver: --fenceline-driver=libvirt (now: uml)" in run.output


def test_every_scenario_was_run(run):
    assert len({report["test"] for report in run.reports}) == SCENARIOS.count("Scenario:")
    assert "driver uml, seed 7" in run.output
    assert run.code == 1


def test_logs_of_a_run_that_went_wrong_are_saved(run):
    folders = {folder.name.partition("-")[2]: folder for folder in (run.folder / "runs").iterdir()}
    assert (folders["fails"] / "logs").is_dir() and not (folders["passes"] / "logs").exists()
    for name in ("passes", "fails", "never-formed"):
        assert {"run.json", "topology.yaml", "events.jsonl", "verdict.json"} <= {
            path.name for path in folders[name].iterdir()
        }
    assert json.loads((folders["passes"] / "run.json").read_text())["seed"] == 7


def test_no_cluster_outlives_the_session_and_rebuild_means_it(tmp_path):
    feature = """
        Feature: Two
          @verdict-PASS
          Scenario: One
            Given the topology "web-iscsi" is up and "web" is answering
          @verdict-PASS
          Scenario: Another
            Given the topology "web-iscsi" is up and "web" is answering
    """
    done = session(tmp_path, feature, options=("--rebuild",))
    assert done.code == 0, done.output
    clusters = done.phase("another", "teardown")["clusters"]
    assert len(clusters) == 2
    assert clusters[0] == ["up", "down"]
    assert not list((tmp_path / "runs").glob("*/*.jsonl.lock"))


def test_a_runs_folder_that_can_not_be_made_is_reported(tmp_path):
    (tmp_path / "runs").touch()
    done = session(
        tmp_path,
        """
        Feature: F
          Scenario: One
            Given the topology "web-iscsi" is up and "web" is answering
    """,
    )
    assert done.code == 1
    assert done.phase("one")["kind"] in ("NotADirectoryError", "FileExistsError"), done.output


REPEATED = """
    Feature: Repeated

      @repeat(3)
      Scenario: Three times
        Given the topology "web-iscsi" is up and "web" is answering

      Scenario: Once
        Given the topology "web-iscsi" is up and "web" is answering
"""


@pytest.mark.parametrize(("options", "runs"), [((), (3, 1)), (("--repeat", "2"), (2, 2)), (("--repeat", "1"), (1, 1))])
def test_a_scenario_is_repeated_as_its_tag_or_the_option_says(tmp_path, options, runs):
    done = session(tmp_path, REPEATED, options=options)
    assert tuple(len(list(tmp_path.glob(f"runs/*-{slug}"))) for slug in ("three-times", "once")) == runs, done.output
    assert "PytestUnknownMarkWarning" not in done.output


AWAY = """
    Feature: Away
      @away
      Scenario Outline: Away
        Given the topology "<topology>" is up and "<service>" is answering
        Examples:
          | topology    | service    |
          | web-iscsi   | web        |
          | web-iscsi-3 | webservice |
      @away
      Scenario: Once
        Given the topology "web-iscsi" is up and "web" is answering
"""


@pytest.mark.parametrize("workers", [(), ("-n", "2")], ids=["alone", "workers"])
def test_the_summary_keeps_the_rows_of_an_outline_apart(tmp_path, workers):
    """The table has a row for each scenario and topology of this session, and none for an earlier one."""
    history = f"--fenceline-history={tmp_path}/history.sqlite"
    output = session(tmp_path, AWAY, options=(*workers, history, "-q", "--disable-warnings", "--repeat=2")).output
    progress, _, summary = output.partition("failover times")
    assert "3 scenarios passed" in summary
    assert re.search(r"PASS +3.00 s .* Away.*web-iscsi, longest of 2 runs", summary)
    assert re.search(r"PASS +4.00 s .* Away.*web-iscsi-3, longest of 2 runs", summary)
    lines = [line for line in progress.splitlines() if line.strip("= ") and not re.search(r"bringing up|%]", line)]
    assert len(lines) == 6 and all(re.search(r"PASS \w+ .*was down for [34].00 s", line) for line in lines), progress
    assert "PASS Once (web-iscsi): web was down for 3.00 s ± 0.10 s, budget 30 s\n" in progress
    summary = session(tmp_path, AWAY, options=(history, "-k", "Once")).output.partition("failover times")[2]
    assert "1 scenario passed" in summary and " 0 %" in summary and "Away" not in summary


def test_two_features_may_have_a_scenario_of_the_same_name(tmp_path):
    summary = session(tmp_path, AWAY, AWAY, options=("-k", "Once")).output.partition("failover times")[2]
    assert "2 scenarios passed" in summary


def test_the_table_agrees_with_pytest_about_a_step_that_skips(tmp_path):
    conftest = CONFTEST + '@when("it skips")\ndef skips(): pytest.skip("not here")\n'
    feature = (
        'Feature: F\n Scenario: S\n  Given the topology "web-iscsi" is up and "web" is answering\n  When it skips\n'
    )
    result = session(tmp_path, feature, conftest=conftest)
    assert (result.code == 0) == ("did not pass" not in result.output), result.output


def test_the_summary_counts_what_its_table_lacks(run):
    summary = run.output.partition("short test summary")[2].partition("failover times")[2]
    assert "and so from this table: 1." in summary and "Failures that this table does not show: 5." in summary


@pytest.mark.parametrize("options", [(), ("-q", "-n", "1")], ids=["normal", "quiet worker"])
def test_a_failure_is_explained_once_and_a_caveat_is_never_left_out(tmp_path, monkeypatch, options):
    monkeypatch.setenv("CI", "true")  # pytest then does not shorten its list of failures
    conftest = CONFTEST.replace('"as the tag says"', '"as the tag says", caveat="only just"')
    output = session(
        tmp_path, SCENARIOS, options=(*options, "-k", "test_fails or test_passes"), conftest=conftest
    ).output
    assert output.count("the tag says") == 1, output
    assert re.search(r"PASS.*only just", output) and "1 of 2 scenarios did not pass" in output


def test_the_picture_is_saved_beside_the_page(tmp_path):
    session(tmp_path, REPEATED, options=("-k", "once"), conftest=CONFTEST.replace("_can_write_text", "_changed"))
    (folder,) = tmp_path.glob("runs/*-once")
    assert (folder / "timeline.svg").read_text().startswith("<svg")
    assert (folder / "timeline.png").read_bytes().startswith(b"\x89PNG") and (folder / "report.html").is_file()


LONG = """
    Feature: Long
      Scenario: Long
        Given the topology "web-iscsi" is up and "web" is answering
        When it takes long
"""


@pytest.mark.parametrize("options", [(), ("-n", "1")], ids=["alone", "worker"])
def test_sigterm_takes_the_cluster_down_like_ctrl_c(tmp_path, options):
    """This must also work if the teardown outlasts xdist's worker timeout, which is 10 s and here 0.1 s."""
    hasty = "from xdist.workermanage import NodeManager\nNodeManager.EXIT_TIMEOUT = 0.1\n"
    (tmp_path / "conftest.py").write_text(CONFTEST + hasty)
    (tmp_path / "f.feature").write_text(textwrap.dedent(LONG))
    child = started(tmp_path, options)
    eventually(lambda: (tmp_path / "waiting").exists() or child.poll() is not None, "it to take long")
    child.send_signal(signal.SIGTERM)
    output, _ = child.communicate(timeout=WAIT_TIMEOUT_S)
    eventually((tmp_path / "down").exists, output)  # a worker ends a moment after the process that has it
    assert child.returncode == pytest.ExitCode.INTERRUPTED, output


def test_a_session_without_features_keeps_its_signals(tmp_path):
    """The plugin is loaded wherever it is installed."""
    (tmp_path / "test_own.py").write_text(
        "import signal\ndef test_own(): assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL\n"
    )
    assert session(tmp_path).code == 0


def test_workers_prefix_their_output_and_their_measurements_are_merged(tmp_path):
    features = [textwrap.dedent(REPEATED).replace("Three times", f"Three times {name}") for name in ("here", "there")]
    done = session(tmp_path, *features, options=("-n", "2", "--dist", "loadfile"))
    assert done.code == 0, done.output
    workers = re.findall(r"  (gw\d): \[.*Given the topology", done.output)
    assert sorted(set(workers)) == ["gw0", "gw1"] and len(workers) == 8
    assert len(list(tmp_path.glob("runs/*"))) == 8
    (printed,) = re.findall(r"fenceline: driver uml, seed (\d+)", done.output)
    facts = [json.loads(path.read_text()) for path in tmp_path.glob("runs/*/run.json")]
    assert {each["seed"] for each in facts if each["repetition"] == 1} == {int(printed)}


def test_a_fault_that_the_host_can_not_inject_is_refused_before_a_cluster_is_built(tmp_path):
    feature = """
        Feature: F
          @verdict-PASS
          Scenario: Put off
            Given the topology "web-iscsi" is up and "web" is answering
            And 0 ms after fencing starts: the active node panics
          @verdict-PASS
          Scenario: Without it
            Given the topology "web-iscsi" is up and "web" is answering
    """
    plain = (
        CONFTEST
        + """
from fenceline.machines.doctor.host_info import HostInfo
HostInfo.which = lambda self, program: None
"""
    )
    done = session(tmp_path, feature, conftest=plain)
    refused = done.phase("put_off")
    assert refused["kind"] == "NotJudged" and not refused["assertion"]
    assert "the fault panic can't be injected: this host has no uml_mconsole" in refused["text"]
    assert refused["clusters"] == [] and done.phase("without_it")["outcome"] == "passed"
