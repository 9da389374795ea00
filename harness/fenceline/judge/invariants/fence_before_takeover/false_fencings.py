"""Fencings that a device or the cluster reports as done, but that did not stop the node."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fencings import (
    DEVICE_TOLERANCE_NS,
    cut_replies,
    cut_requests,
    fencing_events,
    fencing_within_s,
    fencings,
)
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.judge.timeline.membership import all_losses, stopped_since_ns
from fenceline.judge.timeline.node_states import PAUSED
from fenceline.judge.timeline.scsi_reservations import locked_out_nodes
from fenceline.model.event import ConsideredFenced, DeviceReply, OutletSwitched, PoweredOff, Resumed, ScsiKey
from fenceline.model.verdict import Verdict

#: The assumed age of a fencing request that was not observed.
_ASSUMED_REQUEST_AGE_NS = 5 * SECOND


def judge_fencings(history: History, tally: Tally) -> None:
    """Check that each reported fencing took effect, on the right node."""
    for reply in cut_replies(history):
        _judge_device(history, tally, reply)
    for cut in (cut for cut in history.of(PoweredOff) if cut.why == "fence"):
        _judge_wiring(history, tally, cut)
    for node in history.topology.service_nodes:
        _judge_supplies(history, tally, node)
        # Every member logs the same fencing, so one violation for each node is enough.
        claims = (claim for claim in history.of(ConsideredFenced) if claim.target == node)
        if claim := first(claim for claim in claims if _kept_running(history, claim)):
            reason = f"{claim.node} considered {node} fenced at {history.at(claim.t_ns)}, but {node} kept running"
            tally.fail(claim.t_ns, reason, claim, kind="considered-fenced", nodes=(node,))


def _was_off(history: History, node: str, span: Span) -> bool:
    return any(off.possible.touches(span.widened(after_ns=DEVICE_TOLERANCE_NS)) for off in history.off(node))


def _kept_running(history: History, claim: ConsideredFenced) -> bool:
    """Return whether the target of ``claim`` ran on, without having stopped or lost its disks since it was lost.

    An administrator's confirmation is not the cluster's mistake. Any takeover that follows is still checked.
    """
    node, topology = claim.target, history.topology
    recently = Span(claim.t_ns - to_ns(fencing_within_s(topology)), claim.t_ns)
    losses = [loss for loss in all_losses(history) if loss.lost == node and loss.span.touches(recently)]
    since_ns = max((stopped_since_ns(history, loss) for loss in losses), default=recently.start_ns)
    span, afterwards = Span(min(since_ns, claim.t_ns), claim.t_ns), Span(claim.t_ns, claim.t_ns + DEVICE_TOLERANCE_NS)
    is_locked_out = node in locked_out_nodes(history.of(ScsiKey, node, Span(end_ns=afterwards.end_ns)))
    was_stopped = bool(is_locked_out or _was_off(history, node, span) or fencing_events(history, node, span))
    is_declared = node in causes_of(history).impact_at(claim.t_ns).assumed_fenced
    # A paused node is fenced only if its watchdog resets it soon after it resumes.
    if resumed := first(
        history.of(Resumed, node, Span(claim.t_ns)) if history.power_at(node, claim.t_ns) == PAUSED else ()
    ):
        afterwards = Span(resumed.t_ns, resumed.t_ns + to_ns(fencing_within_s(topology)))
        was_stopped = was_stopped or _was_off(history, node, Span(claim.t_ns, resumed.t_ns))
    is_running = afterwards.end_ns <= history.log_end_ns and history.ran_throughout(node, afterwards)
    return is_running and not (was_stopped or is_declared or _is_late_confirmation(history, claim, recently))


def _is_late_confirmation(history: History, claim: ConsideredFenced, recently: Span) -> bool:
    """Return whether ``claim`` is the first report of a fencing that took effect. Its target may be back by then."""
    earlier = history.of(ConsideredFenced, during=recently.widened(after_ns=-DEVICE_TOLERANCE_NS))
    reported_ns = max((other.t_ns for other in earlier if other.target == claim.target), default=recently.start_ns)
    unreported = Span(reported_ns + DEVICE_TOLERANCE_NS, claim.t_ns)
    requested = (fencing for fencing in fencings(history) if fencing.was_requested)
    return any(fencing.node == claim.target and fencing.at_ns in unreported for fencing in requested)


def _judge_device(history: History, tally: Tally, reply: DeviceReply) -> None:
    requests = cut_requests(history, reply.node, Span(end_ns=reply.t_ns))
    times_ns = (request.t_ns for request in requests if request.action == reply.action)
    if not _was_off(history, reply.node, Span(max(times_ns, default=reply.t_ns - _ASSUMED_REQUEST_AGE_NS), reply.t_ns)):
        tally.add(
            Verdict.FAIL if history.log_end_ns >= reply.t_ns + DEVICE_TOLERANCE_NS else Verdict.UNKNOWN,
            reply.t_ns,
            f'the fence device of {reply.node} reported "{reply.action}" as done at {history.at(reply.t_ns)}, but '
            "the machine kept running",
            reply,
            kind="false-confirmation",
            nodes=(reply.node,),
        )


def _judge_wiring(history: History, tally: Tally, cut: PoweredOff) -> None:
    """Check that a fence device cut the power of the requested node and not that of another."""
    previous = history.last(PoweredOff, cut.node, cut.t_ns - 1)
    requests = cut_requests(history, during=Span(previous.t_ns + 1 if previous else history.start_ns, cut.t_ns))
    if any(request.node == cut.node for request in requests):
        return
    for request in requests:
        replies = history.of(DeviceReply, request.node, Span(request.t_ns, cut.t_ns - 1))
        if all(reply.action != request.action for reply in replies):
            reason = (
                f"{cut.node} was fenced at {history.at(cut.t_ns)}, though only the fence device of {request.node} "
                f'had been asked for "{request.action}" (at {history.at(request.t_ns)}): it is wired to another node'
            )
            tally.fail(cut.t_ns, reason, request, cut, kind="miswired", nodes=(request.node, cut.node))
            return


def _judge_supplies(history: History, tally: Tally, node: str) -> None:
    """Check that the power supplies of a node were all off at the same time.

    Cycling them one after the other fences nothing, although each PDU reports success.
    """
    supplies, timeout_ns = set(history.topology.fencing.outlets_of(node)), to_ns(history.topology.fencing.timeout)
    off: dict[tuple[str, int], OutletSwitched] = {}
    cycled: dict[tuple[str, int], OutletSwitched] = {}
    if len(supplies) > 1:
        for event in history.events_of("outlet", "power.off"):
            if isinstance(event, OutletSwitched) and event.node == node:
                outlet = event.device, event.outlet
                if not event.on:
                    off[outlet] = event
                elif outlet in off:
                    cycled[outlet] = off.pop(outlet)
            # A node that was already off gives no other sign that all its supplies were off at once.
            if set(off) == supplies or (isinstance(event, PoweredOff) and event.node == node):
                off, cycled = {}, {}
            if {supply for supply, cut in cycled.items() if cut.t_ns >= event.t_ns - timeout_ns} == supplies:
                cuts = ", ".join(f"{cut.device} at {history.at(cut.t_ns)}" for cut in cycled.values())
                reason = f"the power supplies of {node} were switched off and on again one after the other ({cuts})"
                tally.fail(
                    event.t_ns,
                    f"{reason}, never all at once, and the machine kept running",
                    *cycled.values(),
                    event,
                    kind="supplies-cycled-in-turn",
                    nodes=(node,),
                )
                cycled = {}
