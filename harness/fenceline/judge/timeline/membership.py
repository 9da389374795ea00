"""Lost members and remote nodes: which survivor lost which node, when, and when that node was known to be stopped."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.fencings import DEVICE_TOLERANCE_NS, fencing_events
from fenceline.judge.timeline.history import History, first_ns, once_per_run
from fenceline.judge.timeline.impairment import impaired_times
from fenceline.judge.timeline.intervals import FOREVER, Edge, Ended, Span
from fenceline.judge.timeline.remote_nodes import is_fenced_and_not_back
from fenceline.judge.timeline.views import was_member
from fenceline.model.event import DeviceReply, Event, ScsiKey, View


@dataclass(frozen=True, slots=True)
class Loss:
    """The loss of one node, as one survivor saw it.

    Attributes:
        survivor: The member that stayed.
        lost: The node that left its membership.
        seen: The event by which the loss was observed at the latest.
        back_ns: When the survivor had the node in its membership again, or FOREVER.
    """

    survivor: str
    lost: str
    seen: Event
    back_ns: int

    @property
    def span(self) -> Span:
        """The time for which the node was missing."""
        return Span(self.seen.t_ns, self.back_ns)


@once_per_run
def member_losses(history: History) -> list[Loss]:
    """Return every loss of a member, once for each survivor that saw it, in time order."""
    losses: list[tuple[View, str]] = []
    members: dict[str, frozenset[str]] = {}
    back_ns: dict[int, int] = {}  # by the index of the loss
    missing: dict[tuple[str, str], int] = {}  # that index, by (survivor, member that it still lacks)
    for view in history.of(View):
        for node in view.members:
            if (view.node, node) in missing:
                back_ns[missing.pop((view.node, node))] = view.t_ns
        # A node that has itself left is reported by the others.
        if view.node in view.members:
            for lost in sorted(members.get(view.node, frozenset()) - view.members):
                missing[view.node, lost] = len(losses)
                losses.append((view, lost))
        members[view.node] = view.members
    return [Loss(view.node, lost, view, back_ns.get(index, FOREVER)) for index, (view, lost) in enumerate(losses)]


@once_per_run
def all_losses(history: History) -> list[Loss]:
    """Return the losses of members, and those of remote nodes once for each member.

    A remote node is in no membership. It is lost while the active faults stop it or cut it off from all members.
    """
    losses = list(member_losses(history))
    for remote in history.topology.nodes_with("remote"):
        unreachable = impaired_times(
            history, lambda impact, node=remote: node in impact.lost | (impact.victims & impact.ineligible)
        )
        for span in (span for span in unreachable if not is_fenced_and_not_back(history, remote, span.start_ns)):
            seen = next(event for event in history.events if event.t_ns >= span.start_ns)
            losses += [Loss(member, remote, seen, span.end_ns) for member in history.topology.cluster_nodes]
    return losses


def stopped_since_ns(history: History, loss: Loss) -> int:
    """Return the earliest time at which a confirmation that the lost node had stopped counts for ``loss``.

    A node that is fenced while it is a member is seen to leave only afterwards.
    """
    stops = (off.start for off in history.off(loss.lost) if off.start.earliest_ns <= loss.seen.t_ns)
    final = (stop for stop in stops if not was_member(history, loss.lost, Span(stop.latest_ns, loss.seen.t_ns)))
    return min([Edge.of(loss.seen).earliest_ns, *(stop.earliest_ns - DEVICE_TOLERANCE_NS for stop in final)])


def known_stopped_ns(history: History, loss: Loss) -> int:
    """Return when the lost node was first known to be stopped, or FOREVER.

    Its fence device or an administrator truthfully said so, it was locked out of its disks, or it was powered on
    again and has thus forgotten all its locks.
    """
    node, since = loss.lost, Span(stopped_since_ns(history, loss))
    replies = (reply for reply in history.of(DeviceReply, node, since) if reply.ok)
    replies = (reply for reply in replies if reply.cuts_power or reply.action == "status")
    declarations = (record.injected_ns for record in fault_records(history) if node in record.impact.assumed_fenced)
    claims_ns = [*(reply.t_ns for reply in replies), *(ns for ns in declarations if ns is not None and ns in since)]
    off_ns = min((off.start.earliest_ns for off in history.off(node) if off.possible.touches(since)), default=FOREVER)
    return min(
        first_ns(history.boots(node, since)),
        first_ns(event for event in fencing_events(history, node, since) if isinstance(event, ScsiKey)),
        *(ns for ns in claims_ns if off_ns <= ns + DEVICE_TOLERANCE_NS),
    )


def unknown_span(history: History, loss: Loss) -> Span:
    """Return the time in which the survivor could not know what the lost node was doing."""
    return Span(loss.seen.t_ns, min(known_stopped_ns(history, loss), loss.back_ns))


@once_per_run
def cluster_fs_losses(history: History) -> list[tuple[str, Loss]]:
    """Return (service, loss) for each loss of a member that may still have had a cluster file system mounted."""
    mountpoints = {
        name: service.filesystem.mountpoint
        for name, service in history.topology.services.items()
        if service.filesystem and service.filesystem.mountpoint in history.topology.cluster_mountpoints
    }
    losses = member_losses(history)
    return [(name, loss) for loss in losses for name, path in mountpoints.items() if _had_mounted(history, path, loss)]


def _had_mounted(history: History, mountpoint: str, loss: Loss) -> bool:
    lost_ns = Edge.of(loss.seen).earliest_ns
    mounts = (held for held in history.held(("mount", mountpoint), loss.lost) if held.start.earliest_ns <= lost_ns)
    # A mount that ended with the power was never released, unless the node has been a member again since.
    return any(
        lost_ns in held.possible
        or (held.ended is not Ended.RELEASED and not was_member(history, held.node, Span(held.end.latest_ns, lost_ns)))
        for held in mounts
    )
