"""Reservations of a LUN: the output of sg_persist that confirms their creation and loss."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.storage.reservation import parse_holder, parse_keys

HEAD = "  LIO-ORG   IBLOCK            4.0 \n  Peripheral device type: disk\n"
NO_KEYS = HEAD + "  PR generation=0x4, there are NO registered reservation keys\n"
TWO_KEYS = HEAD + "  PR generation=0x2, 2 registered reservation keys follow:\n    0x1\n    0x2\n"
ONE_KEY = HEAD + "  PR generation=0x1, 1 registered reservation key follows:\n    0x1\n"
FREE = HEAD + "  PR generation=0x4, there is NO reservation held\n"
HELD = HEAD + (
    "  PR generation=0x2, Reservation follows:\n    Key=0x1\n"
    "    scope: LU_SCOPE,  type: Write Exclusive, registrants only\n"
)


def test_sg_persist_output_is_parsed():
    assert parse_keys(NO_KEYS) == frozenset() and parse_keys(ONE_KEY) == {1} and parse_keys(TWO_KEYS) == {1, 2}
    assert parse_holder(FREE) is None and parse_holder(HELD) == 1
    for parse in (parse_keys, parse_holder):
        with pytest.raises(ValueError, match="not an answer of sg_persist"):
            parse("PR in: aborted command")


class Target:
    """A fake target that keeps the reservation state and answers sg_persist."""

    def __init__(self, cluster):
        self.keys, self.holder = NO_KEYS, FREE
        self.asked = []
        self.refusals = []
        for node, session in cluster.sessions.items():
            session.answer = lambda command, node=node: self.answer(node, command)
            session.wait = lambda within: 0.0

    def answer(self, node, command):
        self.asked.append(f"{node} {command}")
        if self.refusals:
            return self.refusals.pop(0)
        if "--read-keys" in command:
            return 0, self.keys
        if "--read-reservation" in command:
            return 0, self.holder
        if "--clear" in command:
            self.keys, self.holder = NO_KEYS, FREE
        if "--reserve" in command:
            self.keys, self.holder = TWO_KEYS, HELD
        return 0


@pytest.fixture
def target(cluster):
    return Target(cluster)


def test_reservation_is_made_lost_restored_and_cleared(cluster, target):
    injected = cluster.faults.inject(make_fault("lun-reserved", lun="www"))
    assert injected.evidence == {"registered": [1, 2], "holder": 1}
    lost = cluster.faults.inject(make_fault("reservation-lost", lun="www"))
    assert lost.evidence == {"registered": [], "holder": None}
    cluster.faults.heal(lost)
    assert target.holder == HELD
    cluster.faults.heal(injected)
    assert target.keys == NO_KEYS
    assert any(
        "rs-01 sg_persist --out --reserve --param-rk=0x1 --prout-type=5 /dev/fenceline/www" in line
        for line in target.asked
    )


@pytest.mark.parametrize(("keys", "holder"), [(ONE_KEY, HELD), (TWO_KEYS, FREE), (NO_KEYS, FREE)])
def test_partial_reservation_is_unconfirmed(cluster, target, keys, holder):
    target.keys, target.holder = keys, holder
    fault = make_fault("lun-reserved", lun="www")
    with pytest.raises(FaultError, match="www is not reserved for all members"):
        fault.confirm(cluster, 0)


@pytest.mark.parametrize(("keys", "holder"), [(TWO_KEYS, HELD), (ONE_KEY, FREE), (NO_KEYS, HELD)])
def test_remaining_reservation_is_an_error(cluster, target, keys, holder):
    target.keys, target.holder = keys, holder
    with pytest.raises(FaultError, match="www is still reserved"):
        make_fault("reservation-lost", lun="www").confirm(cluster, 0)
    with pytest.raises(FaultError, match="www is still reserved"):
        make_fault("lun-reserved", lun="www").confirm_healed(cluster)


def test_unreserved_lun_cannot_lose_a_reservation_and_stays_unreserved(cluster, target):
    with pytest.raises(FaultError, match="there is no reservation to lose"):
        cluster.faults.inject(make_fault("reservation-lost", lun="www"))
    assert cluster.faults.heal_all() == [] and target.keys == NO_KEYS


def test_unknown_lun_is_refused(cluster, target):
    with pytest.raises(FaultError, match="no LUN 'moon' in web-iscsi; there are www"):
        make_fault("lun-reserved", lun="moon").inject(cluster)


# answers of LIO after a change by another node, and after registering a key
ATTENTION = (
    6,
    HEAD + "Persistent reservation in:\nFixed format, current; Sense key: Unit Attention\n"
    "Additional sense: Reservations preempted\nPR in (Read reservation): Unit attention\n"
    "sg_persist failed: Unit attention\n",
)
NOT_READY = (2, HEAD + "PR out (Register): Device not ready\nsg_persist failed: Device not ready\n")


def test_command_is_retried_after_unit_attention(cluster, target):
    target.keys, target.holder, target.refusals = TWO_KEYS, HELD, [ATTENTION, ATTENTION]
    assert make_fault("lun-reserved", lun="www").confirm(cluster, 0)
    assert len(target.asked) == 4


def test_device_not_ready_is_ignored(cluster, target):
    target.refusals = [NOT_READY]
    assert cluster.faults.inject(make_fault("lun-reserved", lun="www")).evidence["registered"] == [1, 2]


@pytest.mark.parametrize("refusal", [(24, HEAD + "sg_persist failed: Reservation conflict\n"), (127, "not found")])
def test_other_errors_are_reported(cluster, target, refusal):
    target.refusals = [refusal]
    with pytest.raises(FaultError, match="rs-01: sg_persist --out --register-ignore"):
        make_fault("lun-reserved", lun="www").inject(cluster)


def test_retries_after_unit_attention_are_limited(cluster, target):
    target.refusals = [ATTENTION] * 9
    with pytest.raises(FaultError, match="Unit attention"):
        make_fault("reservation-lost", lun="www").confirm(cluster, 0)
