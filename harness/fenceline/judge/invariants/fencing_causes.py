"""Invariant: from the first fault on, only legitimate victims of a fault are fenced."""

from __future__ import annotations

from functools import reduce
from operator import or_

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.fencing import frozen_file_system
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import DECISION_S, causes_of, describe_causes
from fenceline.judge.timeline.fencings import (
    Fencing,
    cut_requests,
    describe_fencing,
    describe_request,
    describe_shutdown,
    fencings,
)
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.views import was_loss_detected
from fenceline.model.event import PoweredOff, is_self_shutdown
from fenceline.model.impact import Impact
from fenceline.model.verdict import CheckResult, Harm


@invariant(
    "fenced only for cause",
    harm=Harm.INTERRUPTION,
    order=150,
    violated_when=(
        "After the first fault, a node was fenced (or its fence device was asked to fence it), or it rebooted or "
        "shut down by itself, although no active fault made it a legitimate victim."
    ),
)
def fenced_only_for_cause(history: History) -> CheckResult:
    """Check that only legitimate victims of an active or just healed fault are fenced, or reboot by themselves.

    A node is a legitimate victim in these cases:

    - The fault's ``Impact`` lists it as lost or as a victim.
    - It may be on the losing side of a network partition. In a symmetric one, either side may be fenced.
    - Packet loss or delay may get it or a peer declared dead.
    - Faults left it without quorum, and it must then reset itself (diskless SBD, or the policy ``suicide``).
    - It lost power for one of these reasons, and is not yet a quorate member again.
    - It left in maintenance mode with a cluster file system mounted, or was still down when maintenance ended.
    - It left cleanly, but the members do not know that: it was cut off, or they have all restarted since.
    - It is a remote node, a member was just lost, and faults keep all others from taking over the connection.
    - A fault made it unclean while all its peers were down, and none has been back long enough to fence it.
    - Its fencing was decided for one of these reasons while its fence device was out of reach, and has not timed out.
    """
    tally, causes, after_fault = Tally("fenced only for cause"), causes_of(history), Span(history.first_fault_ns)

    def no_cause(ns: int) -> str:
        titles = describe_causes(causes.active_at(ns))
        return f", which {titles} does not justify" if titles else ", with no fault active"

    judged = [fencing for fencing in fencings(history) if fencing.requested_ns in after_fault]
    for fencing in judged:
        recovered = _recovered_remark(history, fencing)
        if recovered or not causes.explains_fencing(fencing.node, fencing.requested_ns):
            reason = describe_fencing(history, fencing) + (recovered or no_cause(fencing.requested_ns))
            due_ns = fencing.requested_ns, *causes.unclean_alone(fencing.node, fencing.requested_ns)
            frozen = (use for ns in due_ns for use in frozen_file_system(history, fencing.node, ns))
            tally.fail_unless_starved(
                history,
                fencing.span,
                reason,
                *fencing.events,
                unless=frozen,
                kind="fenced-after-recovery" if recovered else "fenced",
                nodes=(fencing.node,),
            )
    for request in cut_requests(history, during=after_fault):
        took_effect = any(
            fencing.node == request.node and request.t_ns in fencing.span for fencing in fencings(history)
        )
        if not took_effect and not causes.explains_fencing(request.node, request.t_ns):
            reason = describe_request(history, request) + no_cause(request.t_ns)
            tally.fail_unless_starved(
                history,
                Span(request.t_ns, request.t_ns),
                reason,
                request,
                kind="fencing-requested",
                nodes=(request.node,),
            )
    for stop in filter(is_self_shutdown, history.of(PoweredOff, during=after_fault & Span(end_ns=history.end_ns))):
        if stop.node in history.topology.service_nodes and not causes.explains_stop(stop.node, stop.t_ns):
            tally.fail(
                stop.t_ns,
                describe_shutdown(history, stop) + no_cause(stop.t_ns),
                stop,
                kind="shut-down",
                nodes=(stop.node,),
            )
    nodes = ", ".join(fencing.node for fencing in judged)
    reason = f"each had a cause: {nodes}" if judged else "no running node was fenced after a fault"
    return tally.result(reason if causes.faults else "", otherwise="there was no fault")


def _recovered_remark(history: History, fencing: Fencing) -> str:
    """Return a clause for the violation's message if ``fencing`` hit a node that had long recovered, or else "".

    The node had been off or lost for a fault that has ended, and had been a member again for longer than an earlier
    fencing request could be pending. "one fault, one fencing" covers nodes that were already fenced for that fault.
    """
    node, causes = fencing.node, causes_of(history)
    losses = [loss.span for loss in member_losses(history) if loss.lost == node]
    absences = (span for span in (*causes.downtime.get(node, ()), *losses) if span.end_ns < fencing.requested_ns)
    absence = max(absences, key=lambda span: span.end_ns, default=None)
    if absence is None:
        return ""
    settled_ns = absence.end_ns + causes.reaction_ns - to_ns(DECISION_S)
    nearby = causes.during(Span(absence.start_ns, fencing.requested_ns))
    impact = reduce(or_, (cause.impact for cause in nearby), Impact())
    # A node that was never off may still have a stop that fails, or be fenced by a peer that could not do it before.
    was_hindered = impact.unable_to_fence or impact.unfenceable or impact.dead_devices
    may_still_be_due = (
        absence in losses and (node in impact.victims or was_hindered),
        fencing.requested_ns <= max(absence.start_ns + causes.reaction_ns, settled_ns),
        any(cause.record.span.end_ns > settled_ns or cause.impact.affects_only_fencing for cause in nearby),
        any(causes.held_up_since(node, fencing.requested_ns)),
        impact.longest_delay_s or impact.fencing_slower,
        any(other.node == node and absence.start_ns <= other.at_ns < fencing.at_ns for other in fencings(history)),
        was_loss_detected(history, node, Span(settled_ns, fencing.requested_ns)),
    )
    if any(may_still_be_due):
        return ""
    return f", though it had been back since {history.at(absence.end_ns)}, and no fault had affected it since"
