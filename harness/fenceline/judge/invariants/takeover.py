"""Invariant: a standby takes over. A service does not wait for its lost node to return."""

from __future__ import annotations

from itertools import chain

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.placement import BACK_BEFORE_TAKEOVER, failed_there
from fenceline.judge.exemptions.scenario import declared_outage, manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import FIRST_ACTION_S, causes_of
from fenceline.judge.timeline.eligibility import eligible_nodes
from fenceline.judge.timeline.fault_records import faults_during
from fenceline.judge.timeline.fencings import DEVICE_TOLERANCE_NS, cut_requests
from fenceline.judge.timeline.history import History, first, first_ns, times_of
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import FOREVER, Ended, Span, to_ns
from fenceline.judge.timeline.ownership import Interruption, interruptions, resource_intervals
from fenceline.judge.timeline.views import views_during
from fenceline.model.event import Event, PoweredOff, PoweredOn, Unclean, View
from fenceline.model.fencing import SBD
from fenceline.model.verdict import CheckResult, Harm, Verdict

#: After SBD's ``msgwait`` has passed, the fencing node may need this long to begin starting the services.
_TAKEOVER_START_NS = 10 * SECOND


@invariant(
    "standby takes over",
    needs_known_stack=True,
    harm=Harm.DOWNTIME,
    order=180,
    violated_when=(
        "A service whose node lost power came back only when that node did, although another node was eligible to "
        "run it all the time. This applies however short the outage was. Or its node was unable to run it for longer "
        "than the cluster needs to detect that and react, and no other node took it over."
    ),
)
def standby_takes_over(history: History) -> CheckResult:
    """Check that a service whose node went off is taken over, if another node was eligible throughout.

    This applies however short the outage was, because a real machine needs minutes to boot. The cluster may wait for a
    node that was only paused or unavailable, for as long as its reaction time.
    """
    tally, takeovers = Tally("standby takes over", manual_changes(history)), 0
    reaction_ns = causes_of(history).reaction_ns
    for interruption in chain.from_iterable(interruptions(history, name) for name in history.topology.services):
        stops = history.of(PoweredOff, interruption.old_owner, interruption.span)
        was_off, was_paused = interruption.how is Ended.OFF or bool(stops), interruption.how is Ended.PAUSED
        if not interruption.is_in_place:
            takeovers += interruption.new_owner is not None and (was_off or was_paused)
            continue
        was_unavailable = not was_off and _was_unavailable(history, interruption, reaction_ns)
        if was_off or ((was_unavailable or was_paused) and interruption.span.length_ns > reaction_ns):
            _judge_wait(history, tally, interruption, was_unavailable)
    return tally.result(
        f"a standby took over each time that it had to ({takeovers} in all)" if takeovers else "",
        otherwise="nothing had to be taken over",
    )


def _judge_wait(history: History, tally: Tally, interruption: Interruption, was_unavailable: bool) -> None:
    """Check an interruption that ended on the same node, against the first standby that could have taken over."""
    name, owner, span = interruption.service, interruption.old_owner, interruption.span
    for node in eligible_nodes(history, interruption, span):
        # An unavailable node may still be a member, and VRRP has no membership.
        must_detect = not (was_unavailable or history.topology.stack.moves_addresses_only)
        detected = _detection(history, interruption, node) if must_detect else None
        failures = failed_there(history, interruption, node) if was_unavailable else []
        if (must_detect and not detected) or tally.use(failures):
            continue
        window_ns = _takeover_window_ns(history, interruption, node, detected)
        uses = BACK_BEFORE_TAKEOVER.over(history, span, service=name, nodes=[owner]) if window_ns <= 0 else []
        doubt = _failback_race_remark(history, interruption, node) or _slowdown_remark(
            history, interruption, node, detected
        )
        if not doubt and 0 < window_ns < _TAKEOVER_START_NS:
            doubt = f"; but {owner} was a member again {window_ns / SECOND:.1f} s after a takeover became possible"
        knew = f" and had detected the loss at {history.at(detected.t_ns)}" if detected else ""
        tally.add(
            Verdict.UNKNOWN if doubt else Verdict.FAIL,
            span,
            f"{name} was lost with {owner} at {history.at(span.start_ns)} and came back only with it, at "
            f"{history.at(span.end_ns)}, though {node} was available{knew}{doubt}",
            interruption.event,
            detected,
            unless=[*uses, *declared_outage(history, name, span), *failures],
            kind="no-takeover",
            service=name,
            nodes=(owner, node),
        )
        return


def _was_unavailable(history: History, interruption: Interruption, duration_ns: int) -> bool:
    """Return whether the old owner could not run the service for longer than ``duration_ns``.

    It may have been in standby, without its cluster stack, or cut off. Return False if it still held one of the
    service's resources after ``duration_ns``, or if the service was unmanaged.
    """
    name, owner, gone_ns = interruption.service, interruption.old_owner, interruption.start_ns + duration_ns
    entries = impairments(history, interruption.span)
    return (
        any(entry.impact.bars(name, owner) and entry.span.end_ns > gone_ns for entry in entries)
        and not any(entry.impact.is_unmanaged(name, owner) for entry in entries)
        and not times_of(resource_intervals(history, name, owner)).holds_at(gone_ns)
    )


def _detection(history: History, interruption: Interruption, node: str) -> Event | None:
    """Return the event that shows that ``node`` knew of the old owner's loss, or None.

    A remote node is in no membership. The cluster tries to reconnect to it until it decides to fence it.
    """
    owner = interruption.old_owner
    if owner in history.topology.cluster_nodes:
        views = views_during(history, node, interruption.span.widened(-1, -1))
        return first(view for view in views if owner not in view.members)
    span = interruption.span.widened(DEVICE_TOLERANCE_NS)
    decisions = (event for event in history.of(Unclean, during=span) if event.target == owner)
    return min([*decisions, *cut_requests(history, owner, span)], key=lambda event: event.t_ns, default=None)


def _rejoined_ns(history: History, interruption: Interruption, node: str, after_ns: int) -> int:
    views = history.of(View, node, Span(after_ns + 1, interruption.span.end_ns))
    return first_ns(view for view in views if interruption.old_owner in view.members)


def _takeover_window_ns(history: History, interruption: Interruption, node: str, detected: Event | None) -> int:
    """Return how long after SBD's ``msgwait`` the old owner was a member again. It is very long without SBD."""
    fencing = history.topology.fencing
    if fencing.method != SBD or detected is None:
        return FOREVER
    possible_ns = detected.t_ns + to_ns(fencing.required_sbd.message_wait)
    return _rejoined_ns(history, interruption, node, detected.t_ns) - possible_ns


def _slowdown_remark(history: History, interruption: Interruption, node: str, detected: Event | None) -> str:
    """Return a clause for the message if a fault slowed ``node`` down until the old owner was a member again."""
    if detected is None:
        return ""
    window = Span(detected.t_ns, _rejoined_ns(history, interruption, node, detected.t_ns))
    slowdowns = (record for record in faults_during(history, window) if node in record.begin.targets)
    excess_s = max(0.0, window.seconds - FIRST_ACTION_S)
    slowdown = first(record for record in slowdowns if record.impact.slower_s > excess_s)
    return f"; but {slowdown.title} slowed it down, and it had only {window.seconds:.1f} s" if slowdown else ""


def _failback_race_remark(history: History, interruption: Interruption, node: str) -> str:
    """Return a clause for the message if ``node`` was starting the service when the preferred old owner rejoined.

    Either node may win that race. A start that began just then counts too, because the cluster had already ordered it.
    """
    owner, domain = interruption.old_owner, history.topology.services[interruption.service].domain
    boot = history.last(PoweredOn, owner, interruption.span.end_ns)
    if not (domain.failback and domain.prefers(owner, node) and boot and boot.t_ns > interruption.start_ns):
        return ""
    rejoined_ns = _rejoined_ns(history, interruption, node, boot.t_ns)
    spans = (held.span for held in resource_intervals(history, interruption.service, node))
    if not any(span.start_ns in interruption.span.widened(-1, -1) and span.end_ns > rejoined_ns for span in spans):
        return ""
    return (
        f"; but {node} was starting it when the preferred node {owner} was a member again at {history.at(rejoined_ns)}"
    )
