"""Invariant: at most one node writes to a shared disk, as observed on the storage network.

Mount tables show what a node believes, but write commands on the wire show what the disk receives. The timestamps come
from the kernel and are accurate to a millisecond. One event stands for up to 100 ms of writes.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fencings import cut_replies
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import FOREVER, Edge, Ended, Interval, Key, Span, overlaps, to_ns
from fenceline.judge.timeline.operations import logged_operations
from fenceline.judge.timeline.requests import WRITES, requests_of
from fenceline.judge.timeline.resource_actions import resource_actions, resource_names
from fenceline.judge.timeline.resources import exclusive_mounts
from fenceline.judge.timeline.scsi_reservations import is_refused
from fenceline.model.event import DiskWrite
from fenceline.model.evidence import Evidence
from fenceline.model.storage import storage_kinds_in
from fenceline.model.verdict import CheckResult, Harm, Verdict

#: Packets that a machine queued just before it stopped may pass the switch for this long.
DRAIN_NS = SECOND // 10
#: Checking and mounting a file system may write for this long before the mount appears.
MOUNTING_NS = 10 * SECOND
#: Unmounting may flush for this long after the mount is gone. A slow disk extends both limits (measured: 8 s with a
#: delay of 1 s).
UNMOUNTING_NS = 5 * SECOND
#: If a guest agent was silent for longer than this around a write, the absence of a mount report proves nothing.
MAX_SILENCE_NS = SECOND
#: A write event that spans more than this stands for several writes, which another node's write may fall between.
_SINGLE_WRITE_NS = SECOND // 500
#: A power-on may be recorded this long before the fence device's reply, because different threads record the two.
_EARLY_BOOT_NS = 10 * SECOND


@invariant(
    "single writer",
    harm=Harm.TWO_OWNERS,
    order=20,
    safety=True,
    step_text="the shared disk never had two writers",
    evidence=(Evidence.DISK_WRITERS,),
    applies_widely=True,
    violated_when=(
        "Two nodes wrote alternately to the same LUN or NFS export without a handover, or a node wrote after it was "
        "fenced or without having the file system mounted, as observed on the storage network. Or a DRBD resource "
        "without `dual_primary` had two primaries at the same time."
    ),
)
def single_writer(history: History) -> CheckResult:
    """Check that nodes do not write to a disk alternately without a handover, after fencing, or without a mount.

    If one node writes, then another, and then the first again, the first must have mounted the file system again in
    between. That rule does not apply to cluster file systems or to disks without a file system.
    """
    tally, topology, notes = Tally("single writer"), history.topology, []
    writes: dict[str, list[DiskWrite]] = defaultdict(list)
    for write in (write for write in history.of(DiskWrite) if write.node and not is_refused(history, write)):
        writes[write.lun].append(write)
        _judge_fenced(history, tally, write)
    mounts = {
        disk: ("mount", filesystem.mountpoint)
        for service in topology.services.values()
        for filesystem in service.filesystems
        for disk in filesystem.disks.values()
    }
    for lun, events in writes.items():
        is_exclusive = mounts.get(lun) in exclusive_mounts(topology)
        if is_exclusive:
            _Disk(history, tally, mounts[lun]).judge(events)
        how = "by one node at a time" if is_exclusive else "none of them by a node that was off or fenced"
        nodes = ", ".join(sorted({str(write.node) for write in events}))
        notes.append(f"{sum(write.count for write in events)} writes, {how} ({lun}: {nodes})")
    notes += _judge_primaries(history, tally)
    is_observable = any(kind.wire_protocol(topology) for kind in storage_kinds_in(topology))
    if is_observable and history.has("wire.watch") and not writes and _has_written(history):
        tally.add(Verdict.UNKNOWN, history.end_ns, "writes were acknowledged, but none was seen on the storage network")
    return tally.result("; ".join(notes), otherwise="no write to a shared disk was seen")


def _has_written(history: History) -> bool:
    on_storage_host = (name for name in history.topology.services if history.topology.storage_host(name))
    return any(write.ok for name in on_storage_host for write in requests_of(history, name, WRITES))


def _judge_primaries(history: History, tally: Tally) -> Iterator[str]:
    """Check that each single-primary DRBD resource has one primary at a time, even a paused one. Yield summaries."""
    for name in (drbd.name for drbd in history.topology.storage.drbd if not drbd.dual_primary):
        intervals = history.held(("primary", name))
        for verdict, overlap, earlier, later in overlaps(intervals):
            verb = "was" if verdict is Verdict.FAIL else "may have been"
            reason = (
                f"{name} {verb} primary on {earlier.node} and {later.node} at once, at {history.at(overlap.start_ns)}"
            )
            tally.add(
                verdict,
                history.logged(overlap),
                reason,
                *earlier.events,
                *later.events,
                kind="two-primaries",
                nodes=(earlier.node, later.node),
            )
        if tally.require_observed(history, [("primary", name)]):
            yield f"one primary at a time ({name}: {', '.join(sorted({held.node for held in intervals}))})"


def _describe(history: History, write: DiskWrite) -> str:
    return f"{write.node} wrote to {write.lun} at {history.at(write.t_ns)}"


def _judge_fenced(history: History, tally: Tally, write: DiskWrite) -> None:
    """Check that a node does not write while it is off, or after its fence device reported it off."""
    node, first_write_ns = str(write.node), Edge.of(write).earliest_ns
    for off in history.off(node):
        if off.start.event and write.t_ns in off.certain.widened(-DRAIN_NS - 1, -1):
            reason = f"{_describe(history, write)}, though it was off since {history.at(off.start.latest_ns)}"
            tally.fail(write.t_ns, reason, off.start.event, write, kind="wrote-while-off", nodes=(node,))
    for reply in cut_replies(history, node, Span(end_ns=first_write_ns - DRAIN_NS))[-1:]:
        if not history.boots(node, Span(reply.t_ns - _EARLY_BOOT_NS, first_write_ns)):
            reported = f'its fence device had reported "{reply.action}" as done at {history.at(reply.t_ns)}'
            tally.fail(
                write.t_ns,
                f"{_describe(history, write)}, though {reported}",
                reply,
                write,
                kind="wrote-after-fencing",
                nodes=(node,),
            )


@dataclass
class _Disk:
    """Compares the writes to one disk with the mounts of its single-node file system, whose key is ``key``."""

    history: History
    tally: Tally
    key: Key

    @property
    def mounts(self) -> tuple[Interval, ...]:
        return self.history.held(self.key)

    def judge(self, writes: list[DiskWrite]) -> None:
        """Check each change of writer, and that each writer had the file system mounted."""
        last: dict[str | None, DiskWrite] = {}
        for write in writes:
            for other in (other for other in last.values() if other.node != write.node):
                self._judge_handover(last.get(write.node), other, write)
            last[write.node] = write
            self._judge_foreign_mount(write)
        unmounted = [
            write for write in writes if write.node not in self._possible_users(write) and not self._is_mounting(write)
        ]
        for write in unmounted:
            # If its agent was silent, the node may have had the mount. That matters only if another node did too.
            nearby = {other.node for other in unmounted if abs(other.t_ns - write.t_ns) <= MOUNTING_NS}
            reason = f"{_describe(self.history, write)} without having it mounted"
            delay_ns = to_ns(impact_at(self.history, write.t_ns).longest_delay_s)
            if write.node in self._possible_users(write, delay_ns):
                if not self._is_operating(write):
                    doubt = "a slow disk may have delayed its mount or unmount, but the log does not show that"
                    self.tally.add(Verdict.UNKNOWN, write.t_ns, f"{reason}; {doubt}", write)
            elif self._was_heard(str(write.node), write.t_ns):
                self.tally.fail(write.t_ns, reason, write, kind="wrote-unmounted", nodes=(str(write.node),))
            elif self._possible_users(write) or len(nearby) > 1:
                doubt = "its agent was silent around then, and may not have reported the mount"
                self.tally.add(Verdict.UNKNOWN, write.t_ns, f"{reason}; {doubt}", write)

    def _judge_handover(self, previous: DiskWrite | None, other: DiskWrite, write: DiskWrite) -> None:
        """Check that the node of ``write`` mounted the file system after the ``other`` node's last write."""
        is_simultaneous = write.late_ns > _SINGLE_WRITE_NS and Edge.of(other).span.overlaps(Edge.of(write).span)
        own = [
            held
            for held in self.mounts
            if held.node == write.node and held.start.earliest_ns - MOUNTING_NS <= write.t_ns
        ]
        # A write after a mount that ended with the power belongs to a mount that is not reported yet.
        other_wrote_since_mount = own and not _ended_with_power(own[-1], write) and other.t_ns > own[-1].span.start_ns
        is_alternating = previous is not None and other.t_ns > previous.t_ns
        if is_simultaneous or (other_wrote_since_mount and (is_alternating or other.node in self._holders(write))):
            at = self.history.at
            before = f"had written at {at(previous.t_ns)}, then " if previous else ""
            order = f"{write.node} {before}{other.node} wrote at {at(other.t_ns)} and {write.node} at {at(write.t_ns)}"
            reason = f"{write.lun} had two writers: {order}, without a handover"
            self.tally.fail(
                write.t_ns, reason, previous, other, write, kind="two-writers", nodes=(str(other.node), str(write.node))
            )

    def _judge_foreign_mount(self, write: DiskWrite) -> None:
        """Check that a node does not write, not even to mount or unmount, while only another has the file system."""
        holder = first(
            node for node in self._holders(write) if node != write.node and self._was_heard(node, write.t_ns)
        )
        own = (held.possible.widened(after_ns=DRAIN_NS) for held in self.mounts if held.node == write.node)
        if holder and not any(span.touches(Edge.of(write).span) for span in own):
            reason = f"{_describe(self.history, write)}, while {holder} had it mounted, and {write.node} had not"
            self.tally.fail(write.t_ns, reason, write, kind="wrote-to-foreign-mount", nodes=(holder, str(write.node)))

    def _holders(self, write: DiskWrite) -> list[str]:
        return [held.node for held in self.mounts if held.certain.holds_at(write.t_ns)]

    def _possible_users(self, write: DiskWrite, delay_ns: int = 0) -> set[str]:
        """Return the nodes that had the mount at the time of ``write``, or may have been mounting or unmounting."""
        return {
            held.node
            for held in self.mounts
            if held.possible.widened(MOUNTING_NS + delay_ns, UNMOUNTING_NS + delay_ns).touches(Edge.of(write).span)
            and not _ended_with_power(held, write)
        }

    def _is_operating(self, write: DiskWrite) -> bool:
        """Return whether the stack was starting or stopping a resource on the node of ``write``."""
        spans = (
            Span(begin.t_ns, end.t_ns if end else FOREVER)
            for begin, end in logged_operations(self.history)
            if begin.on == write.node
        )
        return any(map(Edge.of(write).span.touches, spans))

    def _is_mounting(self, write: DiskWrite) -> bool:
        """Return whether ``write`` comes from the latest attempt to mount the file system.

        A mount writes even if it fails. That is excused only if no other node may have the mount, as a hung one may.
        """
        if any(held.node != write.node and held.possible.holds_at(write.t_ns) for held in self.mounts):
            return False
        topology, recently = self.history.topology, Edge.of(write).span.widened(MOUNTING_NS)
        names = resource_names(topology, topology.services, self.key)
        starts = [] if None in names else resource_actions(self.history, "start.begin", None, names, recently)
        nodes = [start.node for start in starts if start.node == write.node or start.t_ns < write.t_ns]
        return nodes[-1:] == [write.node]

    def _was_heard(self, node: str, ns: int) -> bool:
        """Return whether the guest agent of ``node`` reported both just before and just after ``ns``."""
        reports = self.history.reports_of(node)
        index = bisect_right(reports, ns, key=lambda report: report.t_ns)
        around = reports[max(index - 1, 0) : index + 1]
        return len(around) == 2 and all(abs(report.t_ns - ns) <= MAX_SILENCE_NS for report in around)


def _ended_with_power(mount: Interval, write: DiskWrite) -> bool:
    return mount.ended is Ended.OFF and Edge.of(write).earliest_ns > mount.end.latest_ns + DRAIN_NS
