"""Lost members and remote nodes: which survivor lost which node, when, and when that node was known to be stopped."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from weakref import WeakKeyDictionary

from fenceline.judge.invariants.exclusive_access import BMC_TOLERANCE_NS
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import OFF, POWER_CUT_ACTIONS, History, node_of
from fenceline.judge.timeline.impairment import Impairment, impairment_spans, impairment_timeline
from fenceline.judge.timeline.remote_nodes import is_fenced_and_not_back
from fenceline.model.event import Event
from fenceline.model.impact import Impact

#: The power may be seen to go off this long before or after a fence device reports it: different threads
#: record the two.
CONFIRMATION_TOLERANCE_NS = BMC_TOLERANCE_NS


@dataclass(frozen=True, slots=True)
class Loss:
    """The loss of one node, as one survivor saw it.

    Attributes:
        survivor: The member that stayed.
        lost: The node that left its membership.
        seen: The event by which the loss was observed at the latest.
        fenced_ns: When the lost node was known to be stopped, or None if it never was.
        back_ns: When the survivor had it in its membership again, or None.
    """

    survivor: str
    lost: str
    seen: Event
    fenced_ns: int | None
    back_ns: int | None

    def until_ns(self, history: History) -> int:
        """Return until when the lost node's state was unknown. If it stays unknown, that is after the log's end."""
        return min(ns for ns in (self.fenced_ns, self.back_ns, history.log_end_ns + 1) if ns is not None)


#: Cached for as long as the history exists, because the losses are needed to judge each fencing.
_CACHE: WeakKeyDictionary[History, tuple[Loss, ...]] = WeakKeyDictionary()


def member_losses(history: History) -> tuple[Loss, ...]:
    """Return every loss of a member, once for each survivor that saw it, in time order.

    A fence device's confirmation counts only if the node really was off. This includes a reply that it was already off.
    A power-on counts too, because the node has then forgotten all its locks.
    """
    if history not in _CACHE:
        _CACHE[history] = _find_losses(history)
    return _CACHE[history]


def _find_losses(history: History) -> tuple[Loss, ...]:
    losses: list[tuple[Event, str]] = []
    members: dict[str, frozenset[str]] = {}
    back: dict[int, int] = {}  # when each lost member was back, by the index of its loss in ``losses``
    open_losses: dict[tuple[str, str], int] = {}  # that index, by (survivor, member that it still lacks)
    for event in history.events_of("quorum"):
        current = frozenset(event.data.get("members") or ())
        for node in sorted(current):
            if (index := open_losses.pop((node_of(event), node), None)) is not None:
                back[index] = event.t_ns
        # A node that has itself left is reported by the others.
        for lost in sorted(members.get(node_of(event), frozenset()) - current if event.node in current else ()):
            open_losses[node_of(event), lost] = len(losses)
            losses.append((event, lost))
        members[node_of(event)] = current
    confirmations = {lost: _stop_confirmations(history, lost) for lost in {lost for _, lost in losses}}
    return tuple(
        Loss(node_of(event), lost, event, _known_stopped_ns(history, lost, event, confirmations[lost]), back.get(index))
        for index, (event, lost) in enumerate(losses)
    )


def remote_losses(history: History) -> Iterator[Loss]:
    """Yield every loss of a remote node, once for each member.

    One member holds the connection and informs the others. A remote node is in no membership, so its loss is derived
    from the active faults.
    """
    topology = history.topology
    for remote in topology.nodes_with("remote"):
        spans = impairment_spans(impairment_timeline(history), history.start_ns, history.log_end_ns)
        for is_lost, lost_spans in groupby(spans, partial(_is_unreachable_during, remote)):
            if not is_lost:
                continue
            (since_ns, until_ns, _), *more = lost_spans
            if is_fenced_and_not_back(history, remote, since_ns):
                continue
            until_ns = more[-1][1] if more else until_ns
            seen = history.between(since_ns, since_ns)[0]
            fenced_ns = _known_stopped_ns(history, remote, seen, _stop_confirmations(history, remote))
            back_ns = until_ns if until_ns < history.log_end_ns else None
            yield from (Loss(member, remote, seen, fenced_ns, back_ns) for member in topology.cluster_nodes)


def _is_unreachable_during(remote: str, span: tuple[int, int, Impairment]) -> bool:
    return _is_unreachable(remote, span[2].impact)


def _is_unreachable(remote: str, impact: Impact) -> bool:
    """Return whether ``remote`` is lost or cut off from all members.

    A node that is cut off cannot run services (``ineligible``) and may be fenced (``victims``).
    """
    return remote in impact.lost | (impact.victims & impact.ineligible)


def fencing_outcome(history: History, node: str, begin_ns: int, until_ns: int) -> tuple[bool, str]:
    """Return whether the cluster can consider ``node`` fenced within the span, and a remark on any last refusal.

    A fence agent first queries the status, and accepts a node that is already off. But a device may refuse to
    power-cycle such a node.
    """
    answers = [
        event
        for event in history.by_kind.get("bmc.done", ())
        if event.node == node and begin_ns <= event.t_ns <= until_ns
    ]
    cutting = [event for event in answers if event.data.get("action") in POWER_CUT_ACTIONS]
    refused = [str(event.data.get("error")) for event in cutting if not event.data.get("ok")]
    was_cut_off = any(event.node == node and begin_ns <= event.t_ns <= until_ns for event in history.fencing_events())
    was_confirmed = len(refused) < len(cutting)
    was_found_off = not refused and any(
        event.data.get("ok") and history.power_at(node, event.t_ns) == OFF for event in answers
    )
    is_fenced = was_cut_off or was_confirmed or was_found_off
    return is_fenced, "" if is_fenced or not refused else f': its fence device replied "{refused[-1]}"'


def was_member(history: History, node: str, from_ns: int, to_ns: int) -> bool:
    """Return whether ``node`` saw itself in a membership within the span. For a remote node: whether it booted."""
    node_events = [event for event in history.between(from_ns + 1, to_ns) if event.node == node]
    if node not in history.topology.cluster_nodes:
        return any(event.kind == "agent.start" for event in node_events)
    return any(event.kind == "quorum" and node in (event.data.get("members") or ()) for event in node_events)


def _known_stopped_ns(history: History, node: str, loss: Event, confirmations: Iterable[Event]) -> int | None:
    """Return when ``node`` was first known to be stopped, or None.

    Its fence device or an administrator truthfully said so, it was powered on again, or it was locked out of its disk
    (in which case it may still be running).
    """
    begin_ns = earliest_confirmation_ns(history, node, loss)
    return next(
        (
            event.t_ns
            for event in confirmations
            if event.t_ns >= begin_ns
            and (event.kind in ("power.on", "scsi.key") or _was_off(history, node, begin_ns, event))
        ),
        None,
    )


def earliest_confirmation_ns(history: History, node: str, loss: Event) -> int:
    """Return the earliest time at which a confirmation that ``node`` had stopped counts for ``loss``.

    A node that is fenced while it is a member is seen to leave only afterwards.
    """
    begin_ns = loss.t_ns - loss.late_ns
    for interval in reversed(history.power.get(node, ())):
        if (
            interval.value == OFF
            and interval.start.earliest_ns <= loss.t_ns
            and not was_member(history, node, interval.start.latest_ns, loss.t_ns)
        ):
            begin_ns = min(begin_ns, interval.start.earliest_ns - CONFIRMATION_TOLERANCE_NS)
    return begin_ns


def _stop_confirmations(history: History, node: str) -> list[Event]:
    """Return the events that may confirm that ``node`` has stopped or lost its disk, in time order."""
    declaring_fault_ids = {record.id for record in fault_records(history) if node in record.impact.assumed_fenced}
    events = [event for event in history.fencing_events() if event.kind == "scsi.key" and event.node == node]
    for event in history.events_of("bmc.done", "power.on", "fault.injected"):
        if event.kind == "fault.injected":
            counts = str(event.data.get("id")) in declaring_fault_ids
        elif event.kind == "power.on":
            # A "baseline" event only repeats the current state at the start of a log.
            counts = event.node == node and not event.data.get("baseline")
        else:
            counts = (
                event.node == node
                and bool(event.data.get("ok"))
                and event.data.get("action") in {"status", *POWER_CUT_ACTIONS}
            )
        if counts:
            events.append(event)
    return sorted(events, key=lambda event: event.t_ns)


def _was_off(history: History, node: str, begin_ns: int, confirmation: Event) -> bool:
    """Return whether ``node`` was off at some time between ``begin_ns`` and ``confirmation``, within a second."""
    return any(
        interval.value == OFF
        and interval.start.earliest_ns <= confirmation.t_ns + CONFIRMATION_TOLERANCE_NS
        and (interval.end is None or interval.end.latest_ns >= begin_ns)
        for interval in history.power.get(node, ())
    )
