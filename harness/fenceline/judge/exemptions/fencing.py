"""Exemptions for a fencing that no fault justifies by itself, and for a lost node that is not fenced."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from fenceline.impacts.survivability import unfenceable_nodes
from fenceline.judge.exemptions.obstacles import FENCING_WAITS, UNMANAGED
from fenceline.judge.exemptions.registry import Exemption, exempt_times
from fenceline.judge.exemptions.slowdowns import held_fencing_commands
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import fault_records, faults_during
from fenceline.judge.timeline.fencings import cut_replies, fencing_events
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.interruption_causes import monitor_timeout_ns
from fenceline.judge.timeline.intervals import IntervalSet, Span
from fenceline.judge.timeline.membership import Loss, cluster_fs_losses, stopped_since_ns, unknown_span
from fenceline.judge.timeline.obstacles import fencing_times, unmanaged_times
from fenceline.judge.timeline.operations import fencing_attempts
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.judge.timeline.views import was_member
from fenceline.model.event import Power, View, is_self_shutdown
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.verdict import ExemptionUse

FROZEN_FILE_SYSTEM = Exemption(
    "frozen cluster file system",
    "A cluster file system freezes until a lost node is fenced. If its monitor times out meanwhile, the service is "
    "stopped, and the node is fenced when that stop times out too.",
    "The node had lost a peer that had the file system mounted, and that peer stayed unfenced for the monitor timeout.",
)
LOSSY_LINKS = Exemption(
    "unreliable links",
    "While heartbeats are lost intermittently, the membership may change repeatedly. Each loss is a new cause for a "
    "fencing, up to the number that the loss rate explains. Without fencing, a service may move.",
    "The fault was confirmed. For a move: the owner and a peer lost each other since the service came to the owner, or "
    "that peer took the service before the owner released it.",
)
FENCE_RACE = Exemption(
    "fence race",
    "Both sides of a split may be fenced, because neither had survived it yet.",
    "Each side requested the fencing before the other was off.",
)
FENCING_NOT_NEEDED = Exemption(
    "fencing not needed",
    "A lost node need not be fenced if the cluster has reason to treat it as safe.",
    "A confirmed fault stopped it cleanly, declared it fenced or disabled fencing. Or it had just been fenced and left "
    "again by itself. With Heartbeat: it held no resource.",
)
FENCING_GIVEN_UP = Exemption(
    "fencing given up",
    "After `stonith-max-attempts` failures, Pacemaker does not try again until `cluster-recheck-interval` has passed.",
    "A fault made that many attempts fail, or lasted long enough for them: 6 s per attempt, and at least a minute. At "
    "most one attempt failed after the fault.",
)
#: The seconds that count as one failed attempt, because not every log shows the attempts.
_ATTEMPT_S = 6.0


def frozen_file_system(history: History, node: str, ns: int, service: str | None = None) -> Iterator[ExemptionUse]:
    """Yield an exemption if a cluster file system on ``node``, or that of ``service``, had to fail by ``ns``."""
    timeout_ns = monitor_timeout_ns(history.topology)
    for name, loss in cluster_fs_losses(history):
        if loss.survivor == node and service in (None, name):
            frozen = unknown_span(history, loss)
            if frozen.length_ns >= timeout_ns and ns - timeout_ns in frozen:
                yield from FROZEN_FILE_SYSTEM.over(history, frozen, f"{loss.lost} was lost", service=name, nodes=[node])


def fencing_postponed(history: History, loss: Loss) -> Iterator[ExemptionUse]:
    """Yield the times after ``loss`` at which the survivor could not fence, or was not supposed to."""
    node, since = loss.lost, Span(loss.seen.t_ns, history.log_end_ns)
    for entry in impairments(history, since):
        impact, titles = entry.impact, " and ".join(record.title for record in entry.faults)
        # The fencing of another lost node may come first, and block this one.
        if (
            unfenceable_nodes(history.topology, impact) & {node, *impact.lost}
            or loss.survivor in impact.unable_to_fence
        ):
            yield from FENCING_WAITS.where_seen(history, entry.span, fencing_times(history), titles, node)
        elif loss.survivor in impact.victims | impact.left:
            yield from FENCING_WAITS.over(history, entry.span, titles, nodes=[node], is_observed=False)
        if impact.unmanaged:  # the maintenance of one node does not keep Pacemaker from fencing it
            yield from UNMANAGED.where_seen(history, entry.span, unmanaged_times(history), titles, node)
        if node in impact.assumed_fenced:
            is_observed = not history.has("unclean") or not fencing_attempts(history, node) & [entry.span]
            yield from FENCING_NOT_NEEDED.over(history, entry.span, titles, nodes=[node], is_observed=is_observed)
    for span in held_fencing_commands(history, node, loss.span):
        yield from FENCING_WAITS.over(history, span, "its fence device was slow", nodes=[node])


def fencing_waived(history: History, loss: Loss, until_ns: int) -> Iterator[ExemptionUse]:
    """Yield the exemptions by which the lost node need not have been fenced by ``until_ns``."""
    node, stack, span = loss.lost, history.topology.stack, Span(loss.seen.t_ns, until_ns)
    last_heard = Span(stopped_since_ns(history, loss), loss.seen.t_ns)
    resources = history.held_any(all_resource_keys(history.topology), node)
    declarations = (
        record.injected_ns or 0 for record in fault_records(history) if node in record.impact.assumed_fenced
    )
    for detail, applies in (
        ("it left cleanly", _left_cleanly(history, node, span)),
        ("it was declared fenced", any(ns in Span(last_heard.start_ns, until_ns) for ns in declarations)),
        ("it ran no resources", stack.spares_idle and not any(held.span.touches(last_heard) for held in resources)),
        ("it had been fenced, and left again by itself", _left_after_rejoining(history, loss)),
    ):
        if applies:
            yield from FENCING_NOT_NEEDED.over(history, loss.span, detail, nodes=[node])
    waits = (use for use in fencing_postponed(history, loss) if use.name == FENCING_WAITS.name and use.is_observed)
    failing = exempt_times(waits) & [span]
    if _has_given_up(history, node, failing, span):
        detail = f"fencing had failed for {failing.seconds:.1f} s"
        yield from FENCING_GIVEN_UP.over(history, loss.span, detail, nodes=[node])


def _left_cleanly(history: History, node: str, span: Span) -> bool:
    """Return whether a fault asked ``node`` to leave, and its cluster software or its machine was seen to stop."""
    for record in faults_during(history, span):
        since = Span(record.span.start_ns, span.end_ns)
        has_stopped = any(not view.members for view in history.of(View, node, since))
        if node in record.impact.left and (has_stopped or any(map(is_self_shutdown, history.of(Power, node, since)))):
            return True
    return False


def _has_given_up(history: History, node: str, failing: IntervalSet, span: Span) -> bool:
    """Return whether the stack used up its attempts while faults kept them ``failing``, and made no more in ``span``.

    The attempt that was under way when the last fault ended may still fail.
    """
    attempts = resource_manager(history.topology.stack).max_fencing_attempts
    is_long = failing.seconds > max(attempts, 10) * _ATTEMPT_S
    if not failing or not (is_long or _failed_attempts(history, node, failing) >= attempts):
        return False
    since_repair = Span(max(each.end_ns for each in failing), span.end_ns)
    return _failed_attempts(history, node, IntervalSet([since_repair])) <= 1


def _failed_attempts(history: History, node: str, during: IntervalSet) -> int:
    """Return how often the fencing of ``node`` failed ``during`` these times.

    A device that rejects the login receives no request. Then only the stack's log has the attempts, once for each node.
    """
    ends = (each for each in history.decisions if each.kind == "fencing.end" and each.target == node)
    failures = [(end.node, end.t_ns) for end in ends if not end.has_succeeded]
    failures += [(node, reply.t_ns) for reply in cut_replies(history, node, ok=False)]
    return max(Counter(observer for observer, ns in failures if during.holds_at(ns)).values(), default=0)


def _left_after_rejoining(history: History, loss: Loss) -> bool:
    """Return whether the lost node had been fenced and had rejoined, with no new fault since.

    Then it left by itself, as a node does when it learns that it was fenced. The recovery invariant reports that.
    """
    causes = causes_of(history)
    new_causes_ns = [*(cause.span.start_ns for cause in causes.faults), *(split.cut_ns for split in causes.splits)]
    since = (
        Span(event.t_ns, loss.seen.t_ns) for event in fencing_events(history, loss.lost, Span(end_ns=loss.seen.t_ns))
    )
    return any(
        was_member(history, loss.lost, span) and not any(ns in span.widened(-1) for ns in new_causes_ns)
        for span in since
    )
