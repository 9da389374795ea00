"""The faults of a log, and what each of them cost. Times in ns of the host's CLOCK_MONOTONIC.

No fault is known by its name here: each says itself what it costs, and the log carries that.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any
from weakref import WeakKeyDictionary

from fenceline.core.clock import SECOND
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.history import History
from fenceline.judge.noticed import unmissed
from fenceline.judge.oldlogs import old_cost, once_unsaid
from fenceline.judge.remotes import spared
from fenceline.model.cost import Impact
from fenceline.model.damage import pills_lost
from fenceline.model.event import Event, is_fencing
from fenceline.model.topology import Service, Topology


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """One fault as the log tells it; stamps are None where it did not come to that."""

    id: str
    name: str
    targets: tuple[str, ...]
    params: dict[str, Any]
    begin: Event
    cost: Impact = Impact()
    injected_ns: int | None = None
    confirmed_ns: int | None = None
    healed_ns: int | None = None
    unconfirmed: str | None = None
    #: When (ns) it was given up that the cluster would do what it was told by it.
    undone_ns: int | None = None
    unhealed: str | None = None
    #: When (ns) it was over: healed, or before that by itself; None where it was in force to the end of the log.
    over_ns: int | None = None

    @property
    def title(self) -> str:
        """The fault in words: "hang on rs-01"."""
        return f"{self.name} on {', '.join(self.targets)}" if self.targets else self.name

    def is_in_force(self, ns: int) -> bool:
        """Whether it had begun at ``ns``, and was not over."""
        return self.begin.t_ns <= ns and (self.over_ns is None or self.over_ns > ns)


#: So long (ns) before the log says that a fault is healed the cluster may have been told.
_HEALING_NS = 2 * SECOND
#: Those of histories that are still looked at: nearly every promise asks for them.
_KNOWN: WeakKeyDictionary[History, tuple[FaultRecord, ...]] = WeakKeyDictionary()


def fault_records(history: History) -> tuple[FaultRecord, ...]:
    """Every fault of the log, in the order in which they began."""
    if history not in _KNOWN:
        _KNOWN[history] = _records(history)
    return _KNOWN[history]


def _records(history: History) -> tuple[FaultRecord, ...]:
    found: dict[str, FaultRecord] = {}
    for event in history.kinds("fault.begin"):
        name = str(event.data.get("id"))
        found[name] = FaultRecord(name, str(event.data.get("fault")), tuple(event.data.get("targets") or ()),
                                  dict(event.data.get("params") or {}), event, _cost(event, history.topology))
    for event in history.kinds("fault.injected", "fault.confirmed", "fault.unconfirmed", "fault.healed",
                               "fault.unhealed"):
        record = found.get(str(event.data.get("id")))
        if record is None:
            continue
        change: dict[str, Any] = {
            "fault.injected": {"injected_ns": event.t_ns},
            "fault.confirmed": {"confirmed_ns": event.t_ns},
            "fault.unconfirmed": {"unconfirmed": str(event.data.get("reason", "")),
                                  "undone_ns": event.t_ns if event.data.get("undone") else None},
            "fault.healed": {"healed_ns": event.t_ns},
            "fault.unhealed": {"unhealed": str(event.data.get("reason", ""))},
        }[event.kind]
        found[record.id] = replace(record, **change)
    records = [_ended(history, record) for record in found.values()]
    return tuple(replace(record, cost=record.cost | _last_pill(history, record, records)
                         | _left_unmanaged(history, record, records)) for record in records)


def _last_pill(history: History, record: FaultRecord, records: list[FaultRecord]) -> Impact:
    """Of the disks with SBD's pills one after the other may be lost: the one that leaves too few costs that."""
    if not record.cost.pills:
        return Impact()
    gone = record.cost.pills.union(*(one.cost.pills for one in records if one.is_in_force(record.begin.t_ns)))
    return pills_lost(history.topology, gone)


def _left_unmanaged(history: History, record: FaultRecord, records: list[FaultRecord]) -> Impact:
    """A member that leaves by ``record`` while the cluster may stop nothing on it leaves running what it has. For a
    cluster file system the others' lock manager fences it at once; for all else the cluster does, if that is managed
    again before the member is back ("is thought to be active there")."""
    topology, begin_ns = history.topology, record.begin.t_ns
    victims = set()
    for node in record.cost.left.intersection(topology.cluster_nodes):
        for told in (one for one in records if one.is_in_force(begin_ns)):
            kept = [topology.services[name] for name in topology.services
                    if name in told.cost.unmanaged or (name, node) in told.cost.unmanaged_on]
            has_locks = any(one.filesystem and one.filesystem.mountpoint in topology.cluster_mountpoints
                            for one in kept)
            if has_locks or (kept and told.over_ns is not None and record.is_in_force(told.over_ns)
                             and not _is_fenced(history, node, begin_ns, told.over_ns - _HEALING_NS)):
                victims.add(node)
    return Impact(victims=frozenset(victims))


def _ended(history: History, record: FaultRecord) -> FaultRecord:
    """``record`` with its end; one that was over before anybody had to act on it has cost nothing."""
    over_ns = _over(history, record)
    borne_ns = float(record.begin.data.get("borne_s", 0.0)) * SECOND
    is_borne = (over_ns or history.log_end_ns) - record.begin.t_ns < borne_ns
    cost = Impact() if is_borne else spared(history, record.cost, record.begin.t_ns, over_ns or history.log_end_ns)
    cost = unmissed(history, cost, record.begin.t_ns, record.injected_ns, over_ns)
    return replace(record, over_ns=over_ns, cost=_slowed(history, cost, record.begin.t_ns, over_ns))


def _slowed(history: History, cost: Impact, begin_ns: int, over_ns: int | None) -> Impact:
    """``cost`` with the time that slow fencing devices took, if one of them had anything to do meanwhile."""
    seconds = max((seconds for node, seconds in cost.fencing_slower
                   if _is_fenced(history, node, begin_ns, history.log_end_ns if over_ns is None else
                                 over_ns + round(seconds * SECOND))), default=0.0)
    return replace(cost, slower_s=cost.slower_s + seconds) if seconds else cost


def _is_fenced(history: History, node: str, begin_ns: int, until_ns: int) -> bool:
    """Whether the fencing device of ``node`` cut its power within the time, or was asked to."""
    return any(event.node == node and begin_ns <= event.t_ns <= until_ns
               and (event.kind == "bmc.request" and event.data.get("action") in CUTTING or is_fencing(event))
               for event in history.kinds("bmc.request", "power.off", "scsi.key"))


def _over(history: History, record: FaultRecord) -> int | None:
    """When (ns) ``record`` was over. One that nobody has healed yet may have ended all the same: its seconds are up, it
    did what it does at once, or the machines that it was in have started anew, and are back."""
    ends = [record.healed_ns, ends_ns(record)]
    if record.begin.data.get("once") and record.cost.is_passing:
        ends.append(record.injected_ns)
    machines = record.begin.data.get("gone_with")
    if machines:
        back = [returned_ns(history, node, record.begin.t_ns) for node in machines]
        ends.append(None if None in back else max(back))
    over_ns = min((ns for ns in ends if ns is not None), default=None)
    return over_ns if over_ns is not None and over_ns <= history.log_end_ns else None


def returned_ns(history: History, node: str, since_ns: int) -> int | None:
    """When (ns) ``node``, which was switched on after ``since_ns``, did its work again: a member is quorate, of another
    machine the agent speaks. None where it did not come to that."""
    on_ns = next((event.t_ns for event in history.by_kind.get("power.on", ())
                  if event.node == node and event.t_ns >= since_ns and not event.data.get("baseline")), None)
    if on_ns is None:
        return None
    is_member = node in history.topology.cluster_nodes
    return next((event.t_ns for event in history.by_kind.get("quorum" if is_member else "agent.start", ())
                 if event.node == node and event.t_ns > on_ns and (not is_member or event.data["quorate"])), None)


def _cost(begin: Event, topology: Topology) -> Impact:
    name, targets = str(begin.data.get("fault")), begin.data.get("targets") or ()
    if "cost" in begin.data:
        return Impact.of(begin.data["cost"]) | once_unsaid(name, targets)
    return old_cost(topology, name, targets, begin.data.get("params") or {})


def serves_clients(service: Service) -> bool:
    """Whether the client observer can ask ``service``: it has an address and something that answers."""
    return (service.vip is not None or service.active == "all") and service.port is not None


def ends_ns(record: FaultRecord) -> int | None:
    """When (ns) a fault that ends by itself does; None of any other."""
    lasts_s = record.begin.data.get("lasts_s")
    if lasts_s is None or record.injected_ns is None:
        return None
    return record.injected_ns + round(float(lasts_s) * SECOND)


def was_off(history: History, record: FaultRecord) -> bool:
    """Whether every machine that the fault ``record`` hit has lost its power since, and the fault with it."""
    off = {event.node for event in history.by_kind.get("power.off", ()) if event.t_ns >= record.begin.t_ns}
    return bool(record.targets) and set(record.targets) <= off
