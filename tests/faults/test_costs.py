"""What every fault excuses, on every topology that it fits: the table, which is read line by line, and that an outage
under a fault which excuses nothing is a FAIL."""

from __future__ import annotations

import ast
import dataclasses
import functools
from pathlib import Path

import pytest

from fenceline.faults import FAULTS
from fenceline.judge import build_history, check
from fenceline.judge.exemptions.survivability import exemption_reason
from fenceline.judge.timeline.fault_records import serves_clients
from fenceline.model.impact import Impact
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.reference.impacts import page, shipped_faults, shipped_topologies, table_lines

TABLE = Path(__file__).with_name("impacts.txt")
CASTS = {name: RoleMap(topology) for name, topology in shipped_topologies().items()}
SECOND = 10**9


@functools.cache
def table() -> tuple[str, ...]:
    return tuple(table_lines())


@functools.cache
def cases(*, owed: bool | None = None) -> tuple:
    """Every fault of the table on every topology that it fits: (cast, fault, in words); where the service is (not)
    owed, if that is said."""
    if owed is not None:
        return tuple((cast, fault, title) for cast, fault, title in cases()
                     if (exemption_reason(cast.topology, cast.service, fault.impact(cast.topology)) is None) is owed)
    return tuple((cast, fault, f"{where}: {name} {sample}") for name in shipped_faults() for sample in samples(FAULTS[name])
                 for where, cast in CASTS.items() if (fault := fault_from_sample(cast, name, sample)) is not None)


def outage(cast: RoleMap, fault, seconds: int, fenced: str | None = None) -> list[Event]:
    """``fault`` begins after 4 s, and after 5 s the service does not answer for so many ``seconds``; the fencing device
    of ``fenced`` is asked to act."""
    events, owner = [], cast.nodes["active"]

    def add(t, source, node, kind, **data):
        events.append(Event(round((1000 + t) * SECOND), source, node, kind, data, 0))
    add(0, "scenario", None, "scenario.begin", name="x", feature="x", tags=[], seed=1)
    add(1, "scenario", None, "ready", service=cast.service)
    add(4, "fault", None, "fault.begin", id=1, fault=fault.name, targets=list(fault.targets),
        params=dataclasses.asdict(fault), cost=fault.impact(cast.topology).as_dict())
    if fenced:
        add(4.5, "bmc", fenced, "bmc.request", action="off")
    back = 5 + seconds + 1
    for step in (*range(1, 5), *range(5, back - 1, 10), back - 1, *range(back, back + 3)):
        ok = step < 5 or step >= back
        for kind, more in (("reply", {}), ("append", {"id": step})):
            add(step + .01, "client", owner if ok else None, kind, service=cast.service, ok=ok, error=None,
                sent_ns=(1000 + step) * SECOND, **more, **{"from": owner if ok else None})
    add(back + 3, "scenario", None, "scenario.end")
    return events


def liveness(cast: RoleMap, events: list[Event]):
    return check("liveness at the end", build_history(events, cast.topology))


def test_the_table_is_as_it_was_read():
    assert list(table()) == TABLE.read_text().splitlines(), (
        "read what changed, and take it: python -m fenceline.reference.impacts table > tests/faults/impacts.txt")


def test_the_page_is_up_to_date():
    page_of_it = Path(__file__).parents[2] / "docs" / "reference" / "impacts.md"
    assert page_of_it.read_text() == page(table()), (
        "again: python -m fenceline.reference.impacts > docs/reference/impacts.md")


def test_every_fault_is_in_the_table():
    seen = {fault.name for _, fault, _ in cases()}
    assert set(shipped_faults()) == seen


def test_300_s_without_service_under_a_fault_that_does_not_take_it_away_are_a_fail():
    passed = [title for cast, fault, title in cases(owed=True) if serves_clients(cast.topology.services[cast.service])
              and liveness(cast, outage(cast, fault, 300)).verdict is not Verdict.FAIL]
    assert not passed


def test_what_takes_it_away_excuses_them():
    failed = [title for cast, fault, title in cases(owed=False) if serves_clients(cast.topology.services[cast.service])
              and liveness(cast, outage(cast, fault, 300)).verdict is Verdict.FAIL]
    assert not failed


@pytest.mark.parametrize(("seconds", "verdict"), [(35, Verdict.PASS), (45, Verdict.FAIL)])
def test_a_slow_device_adds_its_seconds_and_no_more(seconds, verdict):
    cast = CASTS["web-iscsi"]  # budget 30 s, and a fencing is five commands
    fault = fault_from_sample(cast, "fence-device-slow", "node={active} seconds=2")
    assert liveness(cast, outage(cast, fault, seconds, fenced=fault.node)).verdict is verdict


def test_a_cost_survives_the_log():
    for cast, fault, title in cases():
        cost = fault.impact(cast.topology)
        assert Impact.from_dict(cost.as_dict()) == cost, title


def test_costs_are_lenient_to_names_that_there_are_not():
    topology = CASTS["web-iscsi"].topology
    nowhere = CASTS["services-3"]  # other nodes, other networks, no disk
    for name in shipped_faults():
        for sample in samples(FAULTS[name]):
            fault = fault_from_sample(nowhere, name, sample)
            if fault is not None:
                fault.impact(topology)


def test_the_judge_knows_no_fault_by_its_name():
    """A few fault names are also power-off reasons, fence device actions or member states."""
    acts = {"panic", "reboot", "reset", "standby", "maintenance"}
    judge = Path(__file__).parents[2] / "harness" / "fenceline" / "judge"
    known = [f"{path.name}:{node.lineno}: {node.value}" for path in sorted(judge.rglob("*.py"))
             for node in ast.walk(ast.parse(path.read_text()))
             if isinstance(node, ast.Constant) and node.value in FAULTS.keys() - acts]
    assert not known
