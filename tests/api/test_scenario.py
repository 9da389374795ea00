"""Tests in Python, in a separate pytest on fake clusters. The real judge gives the result of the steps."""

from __future__ import annotations

import json
import re
import textwrap

import pytest

from fenceline import then
from tests.plugin_helpers import CONFTEST, session

pytestmark = pytest.mark.integration

#: A fake cluster has no clients, so the other checks would make every run BROKEN.
ONLY_STEPS = f"""{CONFTEST}
def judge_steps(events, topology):
    events = list(events)
    (steps,) = (result for result in real_judge(events, topology).results if result.check == "steps")
    kinds = {{event.kind for event in events}}
    verdict = Verdict.INVALID if "fault.unconfirmed" in kinds else steps.verdict
    verdict = Verdict.BROKEN if "broken" in kinds else verdict
    return Judgement(verdict, (CheckResult("steps", verdict, steps.reason),), (), real_judge(events, topology).figures)

fenceline.scenario.run.judge = fenceline.scenario.ending.judge = judge_steps
"""
#: {name: (the test's body, the verdict)}
CASES = {
    "passes": ("assert fenceline.node('the standby') in fenceline.members", "PASS"),
    "asserts": ("assert fenceline.service == 'other'", "FAIL"),
    "asserts_in_a_helper": ("check(False)", "FAIL"),
    "fails": ("pytest.fail('no')", "FAIL"),
    "asserts_in_a_library": ("unittest.TestCase().assertEqual(1, 2)", "FAIL"),
    "asserts_in_a_callback": ("fenceline.expect_condition(lambda: check(False), 'x', within_s=1)", "FAIL"),
    "misses_a_deadline": ("fenceline.expect_fenced('rs-01', within_s=1)", "FAIL"),
    "catches_a_failure": ("with pytest.raises(AssertionError): fenceline.expect_fenced(within_s=1)", "FAIL"),
    "fails_a_step_by_its_text": ("fenceline.step('Then somebody is fenced within 1 second')", "FAIL"),
    "waits_for_an_event": ("fenceline.expect_event(events.Paused, within_s=1)", "FAIL"),
    "fails_and_skips": (
        "with contextlib.suppress(AssertionError): fenceline.expect_fenced(within_s=1)\n    pytest.skip()",
        "FAIL",
    ),
    "fails_and_skips_like_unittest": (
        "with contextlib.suppress(AssertionError): fenceline.expect_fenced(within_s=1)\n    raise unittest.SkipTest",
        "FAIL",
    ),
    "trips_fenceline": (
        "fenceline._context.run.log.node_logs = None; fenceline.step('Then a log contains \"x\"')",
        "BROKEN",
    ),
    "has_a_bug": ("{}['x']", "BROKEN"),
    "names_no_fault": ("fenceline.inject('power-of', node='rs-01')", "INVALID"),
    "names_no_step": ("fenceline.step('Then all is well')", "INVALID"),
    "names_no_service": ("fenceline.expect_answers(service='wbe')", "INVALID"),
    "catches_a_mistake": ("with contextlib.suppress(Exception): fenceline.inject('power-of')", "INVALID"),
    "catches_a_bug": (
        "with contextlib.suppress(KeyError): fenceline.expect_condition(lambda: {}[1], 'x', within_s=1)",
        "BROKEN",
    ),
    "catches_in_a_step": ("fenceline.step('Then it is lenient')", "FAIL"),
    "catches_in_a_callback": (
        "fenceline.expect_condition(lambda: lenient(fenceline) or True, 'x', within_s=9)",
        "FAIL",
    ),
    "polls_no_node": (
        "fenceline.expect_condition(lambda: fenceline.query('x', 'true').ok, 'x', within_s=1)",
        "INVALID",
    ),
    "heals_by_parameters_only": ("fenceline.heal(node='rs-01')", "INVALID"),
    "heals_an_inactive_fault": ("fenceline.heal('hang', node='rs-01')", "INVALID"),
    "has_no_limit": ("fenceline.expect_downtime(float('nan'))", "INVALID"),
    "raises_a_group": ("raise ExceptionGroup('soft', [AssertionError('x')])", "FAIL"),
    "brings_up_again": ("""fenceline.step('Given the topology "web-iscsi" is up and "web" is answering')""", "INVALID"),
    "asserts_a_failed_command": ("assert Result('false', 1, '', '', 0.0)", "FAIL"),
    "fails_softly": ("soft_failure(request)", "FAIL"),
    "reads_events": ("assert len(fenceline.events(events.Ready)) == 1", "PASS"),
    "runs_a_command": ("assert fenceline.run('the standby', 'true')", "PASS"),
    "awaits_recovery": ("fenceline.expect_recovery(within_s=9)", "PASS"),
    "uses_own_steps": ("fenceline.step('Given it is ready'); fenceline.step('When it is kicked')", "PASS"),
    "skips": ("pytest.skip('later')", "UNKNOWN"),
}
HEAD = """\
import contextlib, sys, types, unittest, pytest
from fenceline import Result, events, given, then, when

pytestmark = pytest.mark.fenceline("web-iscsi")

@then("it is lenient")
def lenient(scenario):
    with contextlib.suppress(AssertionError):
        scenario.expect_fenced(within_s=1)

@given("it is ready")
@when("it is kicked")
def nothing(scenario):
    scenario.sleep(0)

def check(value):
    assert value

def soft_failure(request):
    sys.modules["pytest_check"] = types.SimpleNamespace(any_failures=lambda: True)
    request.addfinalizer(lambda: sys.modules.pop("pytest_check"))

@pytest.mark.fenceline("web-iscsi", changes={"boot_time": "7s", "stack": {"token": "2s"}})
@pytest.mark.parametrize("_", [pytest.param(0, marks=pytest.mark.fenceline(changes={"stack": {"token": "4s"}}))])
def test_changes_add_up(fenceline, _):
    assert fenceline._context.given[1] == {"boot_time": "7s", "stack": {"token": "4s"}}

@pytest.fixture
def prepared(fenceline):
    assert fenceline.service == "other"

def test_fixture_asserts(prepared):
    pass

def test_subtest_asserts(fenceline, subtests):
    with subtests.test():
        assert False

@pytest.mark.xfail(raises=AssertionError)
def test_subtest_is_expected_to_fail(fenceline, subtests):
    with subtests.test():
        assert False
"""
VERDICTS = {name: verdict for name, (_, verdict) in CASES.items()} | {
    "fixture_asserts": "FAIL",
    "subtest_asserts": "FAIL",
    "subtest_is_expected_to_fail": "FAIL",
    "changes_add_up[0]": "PASS",
}


def run(folder, code, *options):
    (folder / "test_own.py").write_text(textwrap.dedent(code))
    return session(folder, options=options, conftest=ONLY_STEPS)


def verdicts(folder):
    return {
        json.loads(path.with_name("run.json").read_text())["origin"].partition("::test_")[2]: json.loads(
            path.read_text()
        )["verdict"]
        for path in folder.glob("runs/2*/verdict.json")
    }


@pytest.fixture(scope="module")
def cases(tmp_path_factory):
    tests = "".join(f"\ndef test_{name}(fenceline, request):\n    {body}\n" for name, (body, _) in CASES.items())
    folder = tmp_path_factory.mktemp("api")
    return run(folder, HEAD + tests, f"--alluredir={folder / 'allure'}")


def test_the_saved_verdict_says_whose_failure_it_was(cases):
    assert verdicts(cases.folder) == VERDICTS, cases.output


def test_pytest_fails_all_but_the_passes_and_the_skip(cases):
    for name in CASES:  # also a test that has caught its error
        outcome = {"PASS": "passed", "UNKNOWN": "skipped"}.get(VERDICTS[name], "failed")
        assert cases.phase(name)["outcome"] == outcome, name
    assert re.search(r'"test_own.py:\d+" failed at .*\'web\' == \'other\'', cases.output)


def test_a_failure_in_a_helper_names_its_caller(cases):
    """Retention would otherwise take all failures of that helper for one."""
    assert re.search(r'"test_own.py:\d+ > test_own.py:\d+" failed', cases.output)


def test_the_traceback_of_an_expected_failure_is_masked(tmp_path):
    code = """
        import pytest

        def check(value):
            raise AssertionError

        @pytest.mark.fenceline("web-iscsi")
        @pytest.mark.xfail
        def test_x(fenceline):
            fenceline._context.run.log.mask = lambda text: text.replace("marker".upper(), "...")
            check("marker".upper())
    """
    run(tmp_path, code, f"--alluredir={tmp_path / 'allure'}")
    (result,) = (path.read_text() for path in tmp_path.glob("allure/*-result.json"))
    assert "value = '...'" in result and "MARKER" not in result


def test_allure_shows_the_calls_as_steps(cases):
    results = {
        re.search(r"test_\w+(?=[ \[]|$)", each["name"])[0]: each
        for each in map(json.loads, map(type(cases.folder).read_text, cases.folder.glob("allure/*-result.json")))
    }
    assert results["test_trips_fenceline"]["status"] == "broken"
    assert results["test_misses_a_deadline"]["status"] == "failed"
    assert "expect_fenced('rs-01', within_s=1)" in json.dumps(results["test_misses_a_deadline"])


def test_topologies_and_repetitions_multiply_also_under_xdist(tmp_path):
    code = """
        import pytest

        @pytest.mark.fenceline("web-iscsi", "web-iscsi-3", repeat=2, changes={"boot_time": "7s"})
        def test_size(fenceline):
            assert len(fenceline.members) == 2
    """
    done = run(tmp_path, code, "-n1")
    assert verdicts(tmp_path) == {
        f"size[{name}-{number}]": verdict
        for name, verdict in (("web-iscsi", "PASS"), ("web-iscsi-3", "FAIL"))
        for number in (1, 2)
    }
    assert "failover times" in done.output and "Failures that this table does not show" not in done.output


@pytest.mark.parametrize(
    ("marker", "parameter", "message"),
    [
        ("", "fenceline", "needs a topology"),
        ("@pytest.mark.fenceline('a')\n@pytest.mark.fenceline('b')", "fenceline", "has several markers"),
        (
            "pytestmark = pytest.mark.fenceline('a', 'b')\n"
            "@pytest.mark.parametrize('_', [pytest.param(0, marks=pytest.mark.fenceline('c'))])",
            "fenceline, _",
            "has several markers",
        ),
        (
            "pytestmark = pytest.mark.fenceline(changes={'fencing': {'delay': {}}})\n"
            "@pytest.mark.fenceline('web-iscsi', changes={'fencing': {'delay': {'rs-02': '1s'}}})",
            "fenceline",
            "clear a mapping",
        ),
        ("@pytest.mark.fenceline('web-iscsi')", "", "would not use its topology"),
        ("@pytest.mark.fenceline('web-iscsi', change={})", "fenceline", "the marker has no option 'change'"),
    ],
)
def test_a_wrong_use_of_the_marker_names_the_test(tmp_path, marker, parameter, message):
    done = run(tmp_path, f"import pytest\n{marker}\ndef test_x({parameter}): pass")
    assert done.code == pytest.ExitCode.USAGE_ERROR and re.search(rf"test_own.py:\d: test_x.* {message}", done.output)


def test_an_attached_cluster_runs_no_python_test(tmp_path):
    done = run(
        tmp_path,
        "import pytest\n@pytest.mark.fenceline('web-iscsi')\ndef test_x(fenceline): 1 / 0",
        "--driver=attach",
        "--live",
    )
    assert done.code == 0 and "a real cluster runs only Gherkin" in done.output


def test_namesakes_have_their_own_rows_and_a_teardown_cannot_expect(tmp_path):
    code = """
        import pytest

        pytestmark = pytest.mark.fenceline("web-iscsi")

        @pytest.fixture
        def late(fenceline):
            yield
            fenceline.expect_not_fenced()

        class TestA:
            def test_same(self, fenceline): assert False

        class TestB:
            def test_same(self, late): pass
    """
    output = run(tmp_path, code).output
    assert re.search(r"FAIL .*TestA::test_same", output) and re.search(r"PASS .*TestB::test_same", output)
    assert "the run was judged when the test returned" in output and "this table does not show: 1" in output


def test_a_step_that_would_never_run_is_refused():
    async def awaited(scenario): ...

    def yielding(scenario):
        yield

    for function in (awaited, yielding):
        with pytest.raises(TypeError, match="would never run"):
            then("it is checked")(function)


def test_a_run_gets_no_verdict_if_its_test_swallows_ctrl_c(tmp_path):
    code = """
        import contextlib, signal, pytest

        @pytest.mark.fenceline("web-iscsi")
        def test_swallows(fenceline):
            with contextlib.suppress(KeyboardInterrupt):
                fenceline.expect_condition(lambda: signal.raise_signal(signal.SIGTERM), "x", within_s=1)
    """
    run(tmp_path, code)
    assert list(tmp_path.glob("runs/2*/events.jsonl")) and not verdicts(tmp_path)
