"""The moment from which a failure was inevitable, with fake runs that fail if a fault lasts long enough."""

import pytest

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.experiment import Trials
from fenceline.chaos.findings.turning_point import turning_point
from fenceline.chaos.outcome import Outcome, Reaction
from fenceline.chaos.schedule import dump_schedule, parse_schedule
from fenceline.model.verdict import Verdict

STUN = {"fault": "hang", "with": {"node": "rs-02"}, "at": 2, "for": 3}
HANG = {"fault": "hang", "with": {"node": "rs-01"}, "at": 10}
PASSED = Outcome(Verdict.PASS, "", trace=("steady", "detecting", "steady"))
FAILED = Outcome(Verdict.FAIL, "", trace=("steady", "detecting", "fencing"), settled_s=40.0)


def studied(actions, needed_s, failed=FAILED, passed=PASSED):
    """Return the result, and the schedules that were run."""
    schedule, trials, runs = parse_schedule({"topology": "web-iscsi", "actions": actions}, "a test"), Trials(), []

    def study(trials):
        return turning_point(schedule, lambda outcome: outcome.failed and outcome.reason != "other", trials)

    for _ in range(10):
        for wanted in trials.wanted_by(study):
            runs.append(wanted)
            outcome = failed if (wanted.actions[-1].lasts or 99) >= needed_s else passed
            trials.add([Episode(0, dump_schedule(wanted), "", outcome, 1.0)])
    return study(trials), runs


@pytest.mark.parametrize("last", [HANG, HANG | {"for": 25}])
def test_the_moment_is_found_to_the_second(last):
    text, runs = studied([STUN, last], 12.5)
    assert text == (
        "it occurs if all faults are healed 13 s after the last began, and the run passes with 12 s; "
        'the failing run then has the state "fencing", and the other "steady"'
    )
    assert len(runs) <= 7 and {run.actions[0].lasts for run in runs} == {3}


def test_a_reaction_that_only_the_failing_run_has_is_named():
    failed = Outcome(Verdict.FAIL, "", reaction=Reaction(0, "rs-01 was fenced"), settled_s=9.0)
    assert studied([HANG], 4, failed)[0].endswith("reacts differently: rs-01 was fenced")
    passed = Outcome(Verdict.PASS, "", reaction=Reaction(1, "rs-01 was fenced"))
    assert "fenced" not in studied([HANG], 4, failed, passed)[0]


def test_another_failure_is_not_called_a_pass():
    text, _ = studied([HANG], 4, passed=Outcome(Verdict.FAIL, "other"))
    assert "healed 4 s after the last began, and the run fails differently with 3 s" in text


def test_a_failure_may_be_inevitable_at_once():
    assert studied([HANG], 0)[0] == "it occurs even if all faults are healed 1 s after the last began"


def test_nothing_is_claimed_without_evidence():
    assert studied([HANG], 12, passed=Outcome(Verdict.UNKNOWN, ""))[0] == ""
    assert studied([HANG], 100)[0] == ""
    assert studied([{"fault": "hang", "with": {"node": "rs-01"}, "after": "fencing starts"}], 1) == ("", [])
