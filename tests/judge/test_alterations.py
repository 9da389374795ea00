"""A run that depends on a change of the user's configuration does not pass."""

import pytest

from fenceline.judge import judge
from fenceline.model.alteration import Alteration
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, green


def judged(log, *matters, faults=(), **fields):
    alteration = Alteration(change="lun.res:2: quorum is left out", matters=matters, faults=faults)
    return judge(log.events, log.topology.model_copy(update={"alterations": (alteration,), **fields}))


def result(log, *matters, **options):
    return next(each.verdict for each in judged(log, *matters, **options).results if each.check == "alterations")


def quiet():
    return Log().baseline().ready(2.0).end(25)


def test_a_pass_that_depends_on_an_alteration_is_unknown_and_names_it():
    assert judge(green().events, green().topology).verdict is Verdict.PASS
    judgement = judged(green(), "fencing")
    assert judgement.verdict is Verdict.UNKNOWN
    assert judgement.reason.endswith("lun.res:2: quorum is left out")


def test_a_run_that_does_not_depend_on_it_passes():
    assert judged(green(), "replica-loss", "storage-loss", faults=("service-kill",)).verdict is Verdict.PASS


def test_a_failure_stays_a_failure():
    assert judged(green().mount(6.0, B), "always").verdict is Verdict.FAIL


def test_the_alterations_of_the_copy_do_not_concern_the_attached_cluster():
    assert "alterations" not in [each.check for each in judged(green(), "always", attached=True).results]


@pytest.mark.parametrize(
    ("circumstance", "happen"),
    [
        ("member-loss", lambda log: log.off(5, A, "power_off")),
        ("member-loss", lambda log: log.power(5, A, "paused")),
        ("member-loss", lambda log: log.quorum(5, B, True, B)),
        ("fencing", lambda log: log.unclean(5, A)),
        ("fencing", lambda log: log.off(5, A, "sysrq")),
        ("replica-loss", lambda log: log.add(5, "guest", A, "drbd.connection", resource="r", connection="Timeout")),
        ("replica-loss", lambda log: log.add(5, "guest", A, "drbd.disk", resource="r", disk="Diskless")),
        ("storage-loss", lambda log: log.fault(5, "target-stop", impact=Impact(io_timeout_s=130))),
        ("rejoin", lambda log: log.fault(5, "power-off", A, healed=9, node=A).add(20, "scenario", None, "healing")),
    ],
)
def test_each_circumstance_is_seen_in_the_log(circumstance, happen):
    assert result(quiet(), circumstance) is Verdict.PASS
    assert result(happen(quiet()), circumstance) is Verdict.UNKNOWN


def test_some_alterations_matter_without_any_fault():
    assert result(quiet(), "always") is Verdict.UNKNOWN


def test_a_named_fault_makes_the_run_depend_on_it():
    assert result(green(), faults=("network-cut",)) is Verdict.UNKNOWN


def test_the_start_of_the_cluster_and_the_final_healing_do_not_count():
    log = quiet()
    log.add(1, "guest", A, "drbd.connection", resource="r", connection="Connecting")
    log.fault(5, "power-off", A, healed=21, node=A)
    log.add(20, "scenario", None, "healing")
    assert result(log, "replica-loss", "rejoin") is Verdict.PASS
