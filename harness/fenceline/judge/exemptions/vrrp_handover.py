"""The overlap that VRRP allows while an address changes hands.

VRRP does not fence. The owner releases the address when it hears an advertisement from a better node. In this module,
``earlier`` and ``later`` are the intervals in which two nodes held the same address, in order of their start.
"""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import TRUSTED_LATE_NS
from fenceline.judge.timeline.history import PAUSED, Edge, Ended, History, Interval
from fenceline.model.event import Event


def is_handover(history: History, earlier: Interval, later: Interval) -> bool:
    """Return whether two nodes held the address together for no longer than the protocol takes.

    Either the earlier owner released it on hearing of the later one, or the later owner yielded after taking it at the
    same moment or resuming with it.
    """
    return (
        _released_within(earlier, later.start, _handover_ns(history, later))
        or later_owner_yielded(history, earlier, later)
        or _released_on_resume(history, later)
    )


def later_owner_yielded(history: History, earlier: Interval, later: Interval) -> bool:
    """Return whether both nodes took the address before either could hear the other, and the later one released it."""
    within_ns = _handover_ns(history, later)
    return (later.start.latest_ns - earlier.start.latest_ns <= within_ns) and _released_within(
        later, later.start, within_ns
    )


def is_handover_pending(history: History, earlier: Interval, later: Interval) -> bool:
    """Return whether the log ends before the release of either owner could have been observed."""
    return (
        earlier.end is None
        and later.end is None
        and _log_ends_too_soon(history, later.start, _handover_ns(history, later))
    )


def is_takeover_from_paused(history: History, earlier: Interval, later: Interval) -> bool | None:
    """Return whether the earlier owner was paused during the takeover, and the overlap was resolved when it resumed.

    The paused node must release the address at once, or the later owner must if it is the less preferred node. A node
    that never resumes is fine. Return None if the log ends too early to tell.
    """
    within_ns = _handover_ns(history, later)
    if within_ns <= 0 or history.power_at(earlier.node, later.start.latest_ns) != PAUSED:
        return False
    resumed = _resumed_edge(history, earlier.node, later.start.latest_ns)
    if resumed is None or _released_within(earlier, resumed, within_ns):
        return True
    if _is_preferred(history, later, earlier.node) and _released_within(later, resumed, within_ns):
        return True
    return None if earlier.end is None and _log_ends_too_soon(history, resumed, within_ns) else False


def regained_after_pause(history: History, later: Interval, node: str, ns: int) -> bool:
    """Return whether ``node``, which had been paused, owns the address at ``ns`` because the later owner yielded."""
    resumed = _resumed_edge(history, node, later.start.latest_ns)
    if resumed is None or resumed.latest_ns > ns:
        return False
    return _is_preferred(history, later, node) and _released_within(later, resumed, _handover_ns(history, later))


def has_not_heard(history: History, claim: Event, rival: Event) -> bool:
    """Return whether the node of ``claim`` cannot know yet that it lost the address to the node of ``rival``.

    Both are ARP events for the address. The node cannot know if the rival has only just taken the address, or if it
    has only just resumed itself.
    """
    within_ns = history.topology.stack.handover_s * SECOND
    return claim.t_ns - rival.t_ns <= within_ns or (
        within_ns > 0
        and any(
            event.node == claim.node and 0 <= claim.t_ns - event.t_ns <= within_ns
            for event in history.by_kind.get("power.resumed", ())
        )
    )


def _resumed_edge(history: History, node: str, since_ns: int) -> Edge | None:
    """Return when ``node``, paused at ``since_ns``, resumed. Return None if it lost power first or never resumed."""
    event = next(
        (
            event
            for event in history.events_of("power.resumed", "power.off")
            if event.node == node and event.t_ns >= since_ns
        ),
        None,
    )
    return Edge.of(event) if event is not None and event.kind == "power.resumed" else None


def _released_on_resume(history: History, later: Interval) -> bool:
    event = later.start.event
    return (
        event is not None
        and event.kind == "power.resumed"
        and _released_within(later, later.start, _handover_ns(history, later))
    )


def _is_preferred(history: History, later: Interval, node: str) -> bool:
    """Return whether the failover domain prefers ``node`` to the later owner.

    A master yields when it hears a better one, even without preemption (RFC 5798, 6.4.3). The invariant "moved only
    for cause" checks whether that failback was allowed.
    """
    domains = (
        service.domain
        for service in history.topology.services.values()
        if service.vip is not None and str(service.vip.address) == later.key[1]
    )
    return any(domain.prefers(node, later.node) for domain in domains)


def _released_within(interval: Interval, since: Edge, within_ns: float) -> bool:
    if interval.ended is not Ended.RELEASED or interval.end is None:
        return False
    return within_ns > 0 and interval.end.latest_ns - since.latest_ns <= within_ns


def _log_ends_too_soon(history: History, since: Edge, within_ns: float) -> bool:
    return within_ns > 0 and history.log_end_ns - since.latest_ns <= within_ns + TRUSTED_LATE_NS


def _handover_ns(history: History, interval: Interval) -> float:
    return history.topology.stack.handover_s * SECOND if interval.key[0] == "address" else 0.0
