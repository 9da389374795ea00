"""Invariant: at most one node writes to a shared disk, as observed on the storage network.

Mount tables show what a node believes, but write commands on the wire show what the disk receives. The timestamps come
from the kernel and are accurate to a millisecond. One event stands for up to 100 ms of writes, from
``t_ns - late_ns`` to ``t_ns``. Mounts are reported by Fenceline's agent in each guest, the "agent" in this module.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.invariants.drbd_replicas import judge_primaries
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import OFF, POWER_CUT_ACTIONS, Edge, Ended, History, Interval, node_of
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline
from fenceline.judge.timeline.scsi_reservations import is_refused
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: Packets that a machine queued just before it stopped may pass the switch for this long.
DRAIN_NS = SECOND // 10
#: Checking and mounting a file system may write for this long before the mount appears.
MOUNTING_NS = 10 * SECOND
#: Unmounting may flush for this long after the mount is gone. A slow-down fault extends both limits (measured: 8 s with
#: a disk delay of 1 s).
UNMOUNTING_NS = 5 * SECOND
#: If an agent was silent for longer than this around a write, the absence of a mount report proves nothing.
MAX_SILENCE_NS = SECOND
#: A write event that spans more than this stands for several writes, which another node's write may fall between.
_SINGLE_WRITE_NS = SECOND // 500


@invariant(
    "single writer",
    order=20,
    safety=True,
    step_text="the shared disk never had two writers",
    violated_when=(
        "Two nodes wrote alternately to the same LUN or NFS export without a handover, or a node wrote after it was "
        "fenced or without having the file system mounted, as observed on the storage network. Or a DRBD resource "
        "without `dual_primary` had two primaries at the same time."
    ),
)
def single_writer(history: History) -> CheckResult:
    """Check that nodes do not write to a disk alternately without a handover, after fencing, or without a mount.

    At most one node is primary for a DRBD resource, because only a primary can write to it.

    If one node writes, then another, and then the first again, the first must have mounted the file system again in
    between. That rule does not apply to cluster file systems or to disks without a file system.
    """
    tally = Tally("single writer")
    writes: dict[str, list[Event]] = defaultdict(list)
    for event in history.events_of("write"):
        if event.node is not None and not is_refused(history, event):
            writes[str(event.data.get("lun"))].append(event)
    for lun, events in writes.items():
        _judge_fenced(history, tally, lun, events)
        mounts = _mounts(history, lun)
        if mounts is not None:
            _judge_alternation(history, tally, lun, events, mounts)
            _judge_mounted(history, tally, lun, events, mounts)
    primaries = judge_primaries(history, tally)
    if not writes:
        return tally.result(
            f"one primary at a time ({primaries})"
            if primaries
            else "not judged: no write was seen on the storage network"
        )
    writers = "; ".join(
        [
            *(f"{lun}: {', '.join(sorted({node_of(event) for event in events}))}" for lun, events in writes.items()),
            *([primaries] if primaries else []),
        ]
    )
    count = sum(int(event.data.get("count", 1)) for events in writes.values() for event in events)
    shared = [lun for lun in writes if _is_shared(history, lun)]
    how = "by one node at a time" if len(shared) < len(writes) else "none of them by a node that was off or fenced"
    return tally.result(f"{count} writes, {how} ({writers})")


def _is_shared(history: History, lun: str) -> bool:
    """Return whether the topology has a cluster file system on ``lun``."""
    return any(
        lun in filesystem.disks.values() and filesystem.mountpoint in history.topology.cluster_mountpoints
        for service in history.topology.services.values()
        for filesystem in service.filesystems
    )


def _mounts(history: History, lun: str) -> dict[str, list[Interval]] | None:
    """Return each node's mount intervals for ``lun``, or None if it holds no single-node file system."""
    for filesystem in (
        filesystem for service in history.topology.services.values() for filesystem in service.filesystems
    ):
        if lun not in filesystem.disks.values():
            continue
        if _is_shared(history, lun):
            return None
        by_node: dict[str, list[Interval]] = defaultdict(list)
        for interval in history.facts.get(("mount", filesystem.mountpoint), ()):
            by_node[interval.node].append(interval)
        return by_node
    return None


def _judge_fenced(history: History, tally: Tally, lun: str, events: list[Event]) -> None:
    """Check that a node does not write while it is off, or after its fence device reported it off."""
    for event in events:
        first_ns = event.t_ns - event.late_ns
        for interval in history.power.get(node_of(event), ()):
            if interval.value != OFF or interval.start.event is None:
                continue
            until_ns = interval.end.earliest_ns if interval.end is not None else history.log_end_ns + 1
            if interval.start.latest_ns + DRAIN_NS < event.t_ns < until_ns:
                tally.add(
                    Verdict.FAIL,
                    event.t_ns,
                    f"{event.node} wrote to {lun} at {history.at(event.t_ns)}, though "
                    f"it was off since {history.at(interval.start.latest_ns)}",
                    interval.start.event,
                    event,
                )
        done = _last_fencing(history, node_of(event), first_ns - DRAIN_NS)
        if done is not None and not _restarted(history, node_of(event), done, first_ns):
            tally.add(
                Verdict.FAIL,
                event.t_ns,
                f"{event.node} wrote to {lun} at {history.at(event.t_ns)}, though its fence device had reported "
                f'"{done.data.get("action")}" as done at {history.at(done.t_ns)}',
                done,
                event,
            )


def _last_fencing(history: History, node: str, before_ns: int) -> Event | None:
    confirmations = (
        event
        for event in history.by_kind.get("bmc.done", ())
        if event.data.get("ok") and event.data.get("action") in POWER_CUT_ACTIONS
    )
    done = [event for event in confirmations if event.node == node and event.t_ns <= before_ns]
    return done[-1] if done else None


def _restarted(history: History, node: str, done: Event, until_ns: int) -> bool:
    """Return whether ``node`` was powered on between the fencing confirmation ``done`` and ``until_ns``.

    A power-on up to 10 s before ``done`` counts too, because the two are timestamped by different threads.
    """
    # A "baseline" event only repeats the current state at the start of a log.
    return any(
        event.node == node and done.t_ns - 10 * SECOND <= event.t_ns <= until_ns
        for event in history.by_kind.get("power.on", ())
        if not event.data.get("baseline")
    )


def _judge_alternation(
    history: History, tally: Tally, lun: str, events: list[Event], mounts: dict[str, list[Interval]]
) -> None:
    """Check each change of writer: the new writer must have mounted the file system after the old one's last write."""
    writes_by_node: dict[str, list[Event]] = defaultdict(list)
    for event in events:
        for other, other_writes in writes_by_node.items():
            if other == event.node:
                continue
            other_write = other_writes[-1]
            mounted_ns = _mounted_since(mounts.get(node_of(event), []), event)
            own_writes = writes_by_node.get(node_of(event))
            is_simultaneous = (
                event.late_ns > _SINGLE_WRITE_NS
                and other_write.t_ns > event.t_ns - event.late_ns
                and other_write.t_ns - other_write.late_ns < event.t_ns
            )
            other_wrote_since_mount = mounted_ns is not None and other_write.t_ns > mounted_ns
            is_alternating = own_writes and other_write.t_ns > own_writes[-1].t_ns
            if is_simultaneous:
                _report_two_writers(history, tally, lun, own_writes[-1] if own_writes else event, other_write, event)
            elif other_wrote_since_mount and (is_alternating or _holds(mounts, other, event.t_ns)):
                _report_two_writers(history, tally, lun, own_writes[-1] if own_writes else None, other_write, event)
        writes_by_node[node_of(event)].append(event)


def _report_two_writers(
    history: History, tally: Tally, lun: str, previous: Event | None, other_write: Event, event: Event
) -> None:
    before = (
        f"had written at {history.at(previous.t_ns)}, then " if previous is not None and previous is not event else ""
    )
    tally.add(
        Verdict.FAIL,
        event.t_ns,
        f"{lun} had two writers: {event.node} {before}{other_write.node} wrote at {history.at(other_write.t_ns)} and "
        f"{event.node} at {history.at(event.t_ns)}, without a handover",
        previous,
        other_write,
        event,
    )


def _mounted_since(intervals: list[Interval], event: Event) -> int | None:
    """Return the start of the mount under which ``event`` was written: the current, imminent or most recent one.

    Return None if that mount ended with the node's power. A later write belongs to a mount that is not reported yet.
    """
    current = [interval for interval in intervals if interval.start.earliest_ns - MOUNTING_NS <= event.t_ns]
    if not current or _ended_with_power(current[-1], event):
        return None
    return current[-1].start.latest_ns


def _ended_with_power(interval: Interval, event: Event) -> bool:
    """Return whether the node had lost its power, and with it the mount ``interval``, before it wrote ``event``."""
    return (
        interval.end is not None
        and interval.ended is Ended.OFF
        and event.t_ns - event.late_ns > interval.end.latest_ns + DRAIN_NS
    )


def _holds(mounts: dict[str, list[Interval]], node: str, ns: int) -> bool:
    """Return whether ``node`` certainly had the file system mounted at ``ns``."""
    return any(
        interval.start.latest_ns <= ns and (interval.end is None or ns < interval.end.earliest_ns)
        for interval in mounts.get(node, ())
    )


def _judge_mounted(
    history: History, tally: Tally, lun: str, events: list[Event], mounts: dict[str, list[Interval]]
) -> None:
    """Report writes without a mount. Writes while mounting or unmounting are fine unless another node has the mount.

    If the agent was silent around a write, the mount may have existed. The result is then UNKNOWN, unless no other node
    may have had the file system, in which case there was a single writer either way.
    """
    report_times_ns: dict[str, list[int]] = defaultdict(list)
    for event in history.events:
        if event.source == "guest" and event.node is not None:
            report_times_ns[event.node].append(event.t_ns)
    for event in events:
        holder = next(
            (
                node
                for node in mounts
                if node != event.node
                and _holds(mounts, node, event.t_ns)
                and _was_heard(report_times_ns[node], event.t_ns)
            ),
            None,
        )
        if holder is not None and not any(_may_hold(interval, event) for interval in mounts.get(node_of(event), ())):
            tally.add(
                Verdict.FAIL,
                event.t_ns,
                f"{event.node} wrote to {lun} at {history.at(event.t_ns)}, while "
                f"{holder} had it mounted, and {event.node} had not",
                event,
            )
    timeline = impairment_timeline(history)
    unmounted_writes = [
        event
        for event in events
        if not any(
            _is_near(interval, event, timeline) and not _ended_with_power(interval, event)
            for interval in mounts.get(node_of(event), ())
        )
    ]
    for event in unmounted_writes:
        is_certain = _was_heard(report_times_ns[node_of(event)], event.t_ns)
        if not is_certain and not _others_may_write(mounts, unmounted_writes, event, timeline):
            continue
        doubt = "" if is_certain else "; its agent was silent around then, and may not have reported the mount"
        tally.add(
            Verdict.FAIL if is_certain else Verdict.UNKNOWN,
            event.t_ns,
            f"{event.node} wrote to {lun} at {history.at(event.t_ns)} without having it mounted{doubt}",
            event,
        )


def _was_heard(times: list[int], ns: int) -> bool:
    """Return whether an agent that reported at ``times`` did so both just before and just after ``ns``."""
    index = bisect_right(times, ns)
    return 0 < index < len(times) and max(ns - times[index - 1], times[index] - ns) <= MAX_SILENCE_NS


def _others_may_write(
    mounts: dict[str, list[Interval]],
    unmounted_writes: list[Event],
    event: Event,
    timeline: list[tuple[int, Impairment]],
) -> bool:
    """Return whether another node may have been using the file system when ``event`` was written.

    That node had it mounted, was mounting or unmounting it, or also wrote without a reported mount.
    """
    if any(
        _is_near(interval, event, timeline) and not _ended_with_power(interval, event)
        for node, intervals in mounts.items()
        if node != event.node
        for interval in intervals
    ):
        return True
    return any(other.node != event.node and abs(other.t_ns - event.t_ns) <= MOUNTING_NS for other in unmounted_writes)


def _may_hold(interval: Interval, event: Event) -> bool:
    """Return whether ``event`` may have been written during the mount ``interval``."""
    return interval.start.earliest_ns <= event.t_ns and (
        interval.end is None or event.t_ns - event.late_ns <= interval.end.latest_ns + DRAIN_NS
    )


def _is_near(interval: Interval, event: Event, timeline: list[tuple[int, Impairment]]) -> bool:
    """Return whether ``event`` may have been written during the mount ``interval``, or by mounting or unmounting it."""
    end: Edge | None = interval.end
    impairment = timeline[max(0, bisect_right(timeline, event.t_ns, key=lambda entry: entry[0]) - 1)][1]
    slower_ns = round(impairment.impact.slower_s * SECOND)
    return interval.start.earliest_ns - MOUNTING_NS - slower_ns <= event.t_ns and (
        end is None or event.t_ns - event.late_ns <= end.latest_ns + UNMOUNTING_NS + slower_ns
    )
