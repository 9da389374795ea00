"""The faults in a log, each with its timing and impact. Times are nanoseconds on the run's clock.

The judge knows no fault by name. Each fault declares what it takes from the cluster (its ``Impact``), and the
``fault.begin`` event carries that under the key ``cost``. The event may also have these keys:

- ``borne_s``: the cluster tolerates the fault for this many seconds.
- ``lasts_s``: the fault ends by itself after this many seconds.
- ``once``: the fault is a one-off action.
- ``gone_with``: the fault ends when these machines have rebooted.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, cast
from weakref import WeakKeyDictionary

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.failure_detection import without_undetected_pauses
from fenceline.judge.timeline.history import POWER_CUT_ACTIONS, History
from fenceline.judge.timeline.remote_nodes import without_connected_remotes
from fenceline.model.common_impacts import sbd_disks_lost
from fenceline.model.event import Event, is_fencing
from fenceline.model.impact import Impact
from fenceline.model.topology import Service


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """One fault as the log records it. A timestamp is None if the fault never reached that stage.

    ``unconfirmed`` and ``unhealed`` hold the reason why the confirmation or the healing failed.
    """

    id: str
    name: str
    targets: tuple[str, ...]
    params: dict[str, Any]
    begin: Event
    impact: Impact = Impact()
    injected_ns: int | None = None
    confirmed_ns: int | None = None
    healed_ns: int | None = None
    unconfirmed: str | None = None
    #: For a fault that is an administrative command: when the harness gave up waiting for the cluster to carry it out.
    given_up_ns: int | None = None
    unhealed: str | None = None
    #: When the fault was healed or ended by itself. None if it was active until the end of the log.
    ended_ns: int | None = None

    @property
    def title(self) -> str:
        """The fault's name and targets, such as "hang on rs-01"."""
        return f"{self.name} on {', '.join(self.targets)}" if self.targets else self.name

    def is_active(self, ns: int) -> bool:
        """Return whether the fault had begun and not yet ended at ``ns``."""
        return self.begin.t_ns <= ns and (self.ended_ns is None or self.ended_ns > ns)


#: The cluster may learn of a healing this long before the log records it.
_HEALING_NS = 2 * SECOND
#: Cached for as long as the history exists, because nearly every invariant needs the records.
_CACHE: WeakKeyDictionary[History, tuple[FaultRecord, ...]] = WeakKeyDictionary()


def fault_records(history: History) -> tuple[FaultRecord, ...]:
    """Return all faults in the log, in the order in which they began."""
    if history not in _CACHE:
        _CACHE[history] = _build_records(history)
    return _CACHE[history]


def _build_records(history: History) -> tuple[FaultRecord, ...]:
    by_id: dict[str, FaultRecord] = {}
    for event in history.events_of("fault.begin"):
        fault_id = str(event.data.get("id"))
        by_id[fault_id] = FaultRecord(
            fault_id,
            str(event.data.get("fault")),
            tuple(event.data.get("targets") or ()),
            dict(event.data.get("params") or {}),
            event,
            Impact.from_dict(event.data.get("cost", {})),
        )
    for event in history.events_of(
        "fault.injected", "fault.confirmed", "fault.unconfirmed", "fault.healed", "fault.unhealed"
    ):
        record = by_id.get(str(event.data.get("id")))
        if record is None:
            continue
        changes: dict[str, dict[str, Any]] = {
            "fault.injected": {"injected_ns": event.t_ns},
            "fault.confirmed": {"confirmed_ns": event.t_ns},
            "fault.unconfirmed": {
                "unconfirmed": str(event.data.get("reason", "")),
                # "undone": the cluster did not carry out the command.
                "given_up_ns": event.t_ns if event.data.get("undone") else None,
            },
            "fault.healed": {"healed_ns": event.t_ns},
            "fault.unhealed": {"unhealed": str(event.data.get("reason", ""))},
        }
        by_id[record.id] = replace(record, **changes[event.kind])
    records = [_with_end(history, record) for record in by_id.values()]
    return tuple(
        replace(
            record,
            impact=record.impact
            | _sbd_majority_impact(history, record, records)
            | _unmanaged_departure_impact(history, record, records),
        )
        for record in records
    )


def _sbd_majority_impact(history: History, record: FaultRecord, records: list[FaultRecord]) -> Impact:
    """Return the impact of losing too many SBD devices (``lost_sbd_disks``), if ``record`` leaves too few of them."""
    if not record.impact.lost_sbd_disks:
        return Impact()
    lost_devices = record.impact.lost_sbd_disks.union(
        *(other.impact.lost_sbd_disks for other in records if other.is_active(record.begin.t_ns))
    )
    return sbd_disks_lost(history.topology, lost_devices)


def _unmanaged_departure_impact(history: History, record: FaultRecord, records: list[FaultRecord]) -> Impact:
    """Return the fencing victims when ``record`` makes a member leave while its services are unmanaged.

    Such a member leaves its resources running. With a cluster file system, the lock manager on the other nodes fences
    it at once. Otherwise the cluster fences it if the services become managed again before the member is back
    (Pacemaker logs "is thought to be active there").
    """
    topology, begin_ns = history.topology, record.begin.t_ns
    victims = set()
    for node in record.impact.left.intersection(topology.cluster_nodes):
        for active in (other for other in records if other.is_active(begin_ns)):
            unmanaged = [
                topology.services[name]
                for name in topology.services
                if name in active.impact.unmanaged or (name, node) in active.impact.unmanaged_on
            ]
            has_locks = any(
                service.filesystem and service.filesystem.mountpoint in topology.cluster_mountpoints
                for service in unmanaged
            )
            if has_locks:
                victims.add(node)
                continue
            if not unmanaged or active.ended_ns is None or not record.is_active(active.ended_ns):
                continue
            if not _is_fenced(history, node, begin_ns, active.ended_ns - _HEALING_NS):
                victims.add(node)
    return Impact(victims=frozenset(victims))


def _with_end(history: History, record: FaultRecord) -> FaultRecord:
    """Return ``record`` with its end and its effective impact. A fault short enough to be tolerated has no impact."""
    ended_ns = _find_end_ns(history, record)
    tolerated_ns = float(record.begin.data.get("borne_s", 0.0)) * SECOND
    is_tolerated = (ended_ns or history.log_end_ns) - record.begin.t_ns < tolerated_ns
    impact = (
        Impact()
        if is_tolerated
        else without_connected_remotes(history, record.impact, record.begin.t_ns, ended_ns or history.log_end_ns)
    )
    impact = without_undetected_pauses(history, impact, record.begin.t_ns, record.injected_ns, ended_ns)
    return replace(record, ended_ns=ended_ns, impact=_with_fencing_delay(history, impact, record.begin.t_ns, ended_ns))


def _with_fencing_delay(history: History, impact: Impact, begin_ns: int, ended_ns: int | None) -> Impact:
    """Add the delay of slow fence devices to ``impact``, if one of them was used while the fault was active."""
    seconds = max(
        (
            seconds
            for node, seconds in impact.fencing_slower
            if _is_fenced(
                history, node, begin_ns, history.log_end_ns if ended_ns is None else ended_ns + round(seconds * SECOND)
            )
        ),
        default=0.0,
    )
    return replace(impact, slower_s=impact.slower_s + seconds) if seconds else impact


def _is_fenced(history: History, node: str, begin_ns: int, until_ns: int) -> bool:
    """Return whether ``node`` was fenced within the span, or its fence device was asked to cut the power."""
    return any(
        is_fencing(event) or (event.kind == "bmc.request" and event.data.get("action") in POWER_CUT_ACTIONS)
        for event in history.events_of("bmc.request", "power.off", "scsi.key")
        if event.node == node and begin_ns <= event.t_ns <= until_ns
    )


def _find_end_ns(history: History, record: FaultRecord) -> int | None:
    """Return when the fault ended, or None if it lasted to the end of the log.

    A fault also ends without being healed: its duration expires, it is a one-off action, or the affected machines have
    rebooted and are back.
    """
    ends = [record.healed_ns, scheduled_end_ns(record)]
    if record.begin.data.get("once") and record.impact.is_transient:
        ends.append(record.injected_ns)
    machines = record.begin.data.get("gone_with")
    if machines:
        return_times = [returned_ns(history, node, record.begin.t_ns) for node in machines]
        ends.append(None if None in return_times else max(cast(list[int], return_times)))
    ended_ns = min((ns for ns in ends if ns is not None), default=None)
    return ended_ns if ended_ns is not None and ended_ns <= history.log_end_ns else None


def returned_ns(history: History, node: str, since_ns: int) -> int | None:
    """Return when ``node`` was working again after a power-on at or after ``since_ns``, or None.

    A member is working when it is quorate. Any other machine is working when Fenceline's agent in it has started.
    """
    # A "baseline" event only repeats the current state at the start of a log.
    on_ns = next(
        (
            event.t_ns
            for event in history.by_kind.get("power.on", ())
            if event.node == node and event.t_ns >= since_ns and not event.data.get("baseline")
        ),
        None,
    )
    if on_ns is None:
        return None
    is_member = node in history.topology.cluster_nodes
    return next(
        (
            event.t_ns
            for event in history.by_kind.get("quorum" if is_member else "agent.start", ())
            if event.node == node and event.t_ns > on_ns and (not is_member or event.data["quorate"])
        ),
        None,
    )


def serves_clients(service: Service) -> bool:
    """Return whether the client observer can probe ``service``: it has a port, and a VIP or runs on all nodes."""
    return (service.vip is not None or service.active == "all") and service.port is not None


def scheduled_end_ns(record: FaultRecord) -> int | None:
    """Return when a fault with a fixed duration is due to end. Return None for any other fault."""
    lasts_s = record.begin.data.get("lasts_s")
    if lasts_s is None or record.injected_ns is None:
        return None
    return record.injected_ns + round(float(lasts_s) * SECOND)


def targets_were_powered_off(history: History, record: FaultRecord) -> bool:
    """Return whether all targets of the fault have lost power since it began, which clears the fault."""
    off = {event.node for event in history.by_kind.get("power.off", ()) if event.t_ns >= record.begin.t_ns}
    return bool(record.targets) and set(record.targets) <= off
