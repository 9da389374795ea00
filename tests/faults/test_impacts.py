"""The impact of every fault on every compatible topology: the reviewed table, and the verdicts that follow from it."""

from __future__ import annotations

import ast
import dataclasses
import functools
import re
from pathlib import Path

import pytest

from fenceline.faults import FAULTS
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.impacts.survivability import exemption_reason
from fenceline.judge import History, check
from fenceline.judge.timeline.resources import serves_clients
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tools.reference.impacts import shipped_faults, shipped_topologies, table_lines

TABLE = Path(__file__).with_name("impacts.txt")
ROLE_MAPS = {name: RoleMap(topology) for name, topology in shipped_topologies().items()}
SECOND = 10**9


@functools.cache
def table() -> tuple[str, ...]:
    return tuple(table_lines())


@functools.cache
def cases(*, required: bool | None = None) -> tuple:
    """Return (role map, fault, title) for every sample on every compatible topology.

    If ``required`` is given, return only the cases in which the service is, or is not, required.
    """
    if required is not None:
        return tuple(
            (roles, fault, title)
            for roles, fault, title in cases()
            if (exemption_reason(roles.topology, roles.service, fault.impact(roles.topology)) is None) is required
        )
    return tuple(
        (roles, fault, f"{where}: {name} {sample}")
        for name in shipped_faults()
        for sample in samples(FAULTS[name])
        for where, roles in ROLE_MAPS.items()
        if (fault := fault_from_sample(roles, name, sample)) is not None
    )


def outage(roles: RoleMap, fault, seconds: int, fenced: str | None = None) -> list[Event]:
    """Return a log in which the fault begins at 4 s and the service is down for ``seconds`` from 5 s.

    The node ``fenced``, if any, runs the service of web-iscsi and is fenced.
    """
    events, owner = [], roles.nodes["active"]

    def add(t, source, node, kind, /, **data):
        events.append(Event(round((1000 + t) * SECOND), source, node, kind, data, 0))

    add(0, "scenario", None, "scenario.begin", version=1, name="x", origin="x", tags=[], seed=1)
    add(1, "scenario", None, "ready", service=roles.service)
    add(
        4,
        "fault",
        None,
        "fault.begin",
        id=1,
        fault=fault.name,
        targets=list(fault.targets),
        params=dataclasses.asdict(fault),
        impact=fault.impact(roles.topology).as_dict(),
    )
    if fenced:
        add(0, "machine", fenced, "power.on")
        add(0.5, "guest", fenced, "mount", source="/dev/sda", mountpoint="/srv/www", fstype="ext4", mounted=True)
        add(0.5, "guest", fenced, "address", ip="192.168.98.244", device="eth1", present=True)
        add(0.5, "guest", fenced, "listen", port=80, present=True)
        add(4.5, "bmc", fenced, "bmc.request", action="off")
        add(4.6, "machine", fenced, "power.off", why="fence")
    back = 5 + seconds + 1
    for step in (*range(1, 5), *range(5, back - 1, 10), back - 1, *range(back, back + 3)):
        ok = step < 5 or step >= back
        for kind, more in (("reply", {}), ("append", {"id": step})):
            add(
                step + 0.01,
                "client",
                owner if ok else None,
                kind,
                service=roles.service,
                ok=ok,
                error=None,
                sent_ns=(1000 + step) * SECOND,
                **more,
                sender=owner if ok else None,
            )
    add(back + 3, "scenario", None, "scenario.end")
    return events


def liveness(roles: RoleMap, events: list[Event]):
    return check("failover budget", History(events, roles.topology))


@pytest.mark.integration
def test_table_matches_the_reviewed_copy():
    assert list(table()) == TABLE.read_text().splitlines(), (
        "review the differences, then run: python -m tools.reference.impacts > tests/faults/impacts.txt"
    )


def test_the_page_has_exactly_the_fields_of_an_impact():
    page = Path(__file__).parents[2] / "docs" / "reference" / "impacts.md"
    documented = re.findall(r"^\| `(\w+)` \|", page.read_text(), re.MULTILINE)
    assert sorted(documented) == sorted(field.name for field in dataclasses.fields(Impact))


@pytest.mark.integration
def test_every_fault_is_in_the_table():
    seen = {fault.name for _, fault, _ in cases()}
    assert set(shipped_faults()) == seen


@pytest.mark.integration
def test_long_outage_fails_if_the_service_is_required():
    passed = [
        title
        for roles, fault, title in cases(required=True)
        if serves_clients(roles.topology.services[roles.service])
        and liveness(roles, outage(roles, fault, 300)).verdict is not Verdict.FAIL
    ]
    assert not passed


@pytest.mark.integration
def test_no_declaration_excuses_a_long_outage():
    """In a written scenario it fails. In a generated schedule, the log shows no obstacle, so it never passes."""
    for roles, fault, title in cases(required=False):
        if not serves_clients(roles.topology.services[roles.service]):
            continue
        events = outage(roles, fault, 300)
        assert liveness(roles, events).verdict is Verdict.FAIL, title
        assert liveness(roles, generated(events)).verdict is Verdict.UNKNOWN, title


def generated(events: list[Event]) -> list[Event]:
    episode = Event(1002 * SECOND, "scenario", None, "chaos", {})
    return [episode, *(dataclasses.replace(event, data=event.data | {"is_generated": True}) for event in events)]


@pytest.mark.parametrize(("seconds", "verdict"), [(35, Verdict.PASS), (45, Verdict.FAIL)])
def test_a_slow_fence_device_excuses_exactly_its_delay_in_a_generated_schedule(seconds, verdict):
    roles = ROLE_MAPS["web-iscsi"]  # the budget is 30 s, and a fencing takes five commands
    fault = fault_from_sample(roles, "fence-device-slow", "node={active} seconds=2")
    events = outage(roles, fault, seconds, fenced=fault.node)
    events += [Event(1004 * SECOND, "guest", "rs-02", "unclean", {"target": fault.node})]
    assert liveness(roles, events).verdict is Verdict.FAIL
    assert liveness(roles, generated(events)).verdict is verdict


def test_impact_round_trips_through_the_log():
    for roles, fault, title in cases():
        impact = fault.impact(roles.topology)
        assert Impact.from_dict(impact.as_dict()) == impact, title


def test_impact_tolerates_unknown_names():
    topology = ROLE_MAPS["web-iscsi"].topology
    nowhere = ROLE_MAPS["services-3"]  # other nodes, other networks, no disk
    for name in shipped_faults():
        for sample in samples(FAULTS[name]):
            fault = fault_from_sample(nowhere, name, sample)
            if fault is not None:
                fault.impact(topology)


def test_judge_refers_to_no_fault_by_name():
    """A few fault names are also power-off reasons, fence device actions or member states."""
    acts = {"panic", "reboot", "reset", "standby", "maintenance"}
    judge = Path(__file__).parents[2] / "harness" / "fenceline" / "judge"
    known = [
        f"{path.name}:{node.lineno}: {node.value}"
        for path in sorted(judge.rglob("*.py"))
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Constant) and node.value in FAULTS.keys() - acts
    ]
    assert not known
