"""The contract test of the live faults: its recorded results, and that its comparison sees what a fault leaves."""

from __future__ import annotations

import pytest

from benchmarks.attach.contract.results import has_passed
from benchmarks.attach.contract.rounds import ROUNDS
from benchmarks.attach.contract.state import differences, parse_facts
from fenceline.attach.offered_faults import LIVE_FAULTS

STATE = """\
== firewall
== qdiscs
qdisc fq_codel 0: dev eth0 root
== addresses
2: eth1 inet 192.168.30.230/24
== processes
S corosync.service corosync
== cib
<cib><configuration><constraints/></configuration><status><node_state uname="a" join="member"/></status></cib>
"""


def test_the_contract_covers_exactly_the_offered_faults():
    assert {name for each in ROUNDS for name in each.names} == set(LIVE_FAULTS)


def test_every_offered_fault_has_passed_the_contract():
    """If this fails, run `python -m benchmarks.attach.contract --record --resume`, or withdraw the fault."""
    assert [fault for each in ROUNDS for fault in each.faults if not has_passed(each.cluster, fault)] == []


@pytest.mark.parametrize(
    ("old", "new", "section"),
    [
        ("== firewall\n", "== firewall\ntable inet fenceline_1 {\n", "firewall"),
        ("fq_codel 0:", "netem fe:", "qdiscs"),
        ("S corosync", "T corosync", "processes"),
        ("<constraints/>", '<constraints><rsc_location id="ban"/></constraints>', "cib"),
        ('join="member"', 'join="down"', "cib"),
    ],
)
def test_a_leftover_is_a_difference(old, new, section):
    changes = differences(parse_facts("a", STATE), parse_facts("a", STATE.replace(old, new)))
    assert {fact.section for fact in changes} == {section}


def test_an_address_may_move_but_not_vanish_or_double():
    without = "== addresses\n"
    holder = without + "2: eth1 inet 192.168.30.230/24\n"

    def changes(on_a, on_b):
        before = parse_facts("a", holder) + parse_facts("b", without)
        return len(differences(before, parse_facts("a", on_a) + parse_facts("b", on_b), ["192.168.30.230"]))

    assert (changes(without, holder), changes(without, without), changes(holder, holder)) == (0, 1, 1)
