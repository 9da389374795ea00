"""Each fault of the catalogue, as events that can be added to a log in which it changed nothing."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product
from typing import Any

from fenceline.faults import FAULTS
from fenceline.faults.base import ending_fields
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.impacts.survivability import exemption_reason
from fenceline.judge import History
from fenceline.judge.timeline.fencings import fencing_events
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology


@dataclass(frozen=True)
class AddedFault:
    """What ``fault.begin`` says about a real fault."""

    name: str
    targets: tuple[str, ...]
    impact: Impact
    ending: dict[str, Any]

    def __str__(self) -> str:
        return f"{self.name} on {', '.join(self.targets) or 'the cluster'}"

    def events(self, begin_ns: int, healed_ns: int | None, is_generated: bool) -> list[Event]:
        """Return the events of its injection, and of its healing unless ``healed_ns`` is None."""
        begin = {"fault": self.name, "targets": list(self.targets), "impact": self.impact.as_dict(), **self.ending}
        stages = [("begin", begin_ns, begin | {"is_generated": is_generated})]
        stages += [("injected", begin_ns + 1, {}), ("confirmed", begin_ns + 2, {})]
        if healed_ns is not None:
            stages.append(("healed", healed_ns, {}))
        return [Event(ns, "fault", None, f"fault.{stage}", data | {"id": "added"}) for stage, ns, data in stages]


def catalogue(topology: Topology, service: str) -> list[AddedFault]:
    """Return each sample of each fault on each node. Of faults that the judge cannot tell apart, one is enough."""
    distinct: dict[tuple, AddedFault] = {}
    for fault in _faults(topology, service):
        added = AddedFault(fault.name, tuple(fault.targets), fault.impact(topology), ending_fields(fault, topology))
        distinct.setdefault((added.targets, added.impact, repr(added.ending)), added)
    return list(distinct.values())


def is_survivable_addition(history: History, service: str, fault: AddedFault) -> bool:
    """Return whether ``fault`` leaves ``service`` managed, and able to run wherever the log's own faults do.

    If it may get a node fenced, and the log shows that fencing, it may have cost that node.
    """
    if fault.impact.unmanaged or fault.impact.unmanaged_on:
        return False
    fenced = fault.impact.victims & {event.node for event in fencing_events(history)}
    added = fault.impact | Impact(lost=fenced)
    for impact in {entry.impact for entry in impairments(history, Span())}:
        before, after = (exemption_reason(history.topology, service, each) for each in (impact, impact | added))
        if after and not before:
            return False
    return True


def _faults(topology: Topology, service: str) -> Iterator[Any]:
    nodes = tuple(topology.preferred_nodes(service))
    for name, first in product(sorted(FAULTS), range(len(nodes))):
        roles = RoleMap(topology, nodes[first:] + nodes[:first], service)
        for sample in samples(FAULTS[name]):
            if fault := fault_from_sample(roles, name, sample):
                yield fault
