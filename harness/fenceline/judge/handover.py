"""How an address changes hands by VRRP: nobody is fenced for it, who has it hears of a better one, and lets go."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import TRUSTED_LATE_NS
from fenceline.judge.timeline.history import PAUSED, Edge, Ended, History, Interval
from fenceline.model.event import Event


def settled(history: History, before: Interval, now: Interval) -> bool:
    """Whether two had an address no longer than their stack's protocol takes: ``before`` let go of it on hearing that
    ``now`` took it, or ``now`` gave in, which had taken it at the same moment, or woke up with it."""
    return _let_go(before, now.start, _within_ns(history, now)) or gave_in(history, before, now) or _woke_for_nothing(
        history, now)


def gave_in(history: History, before: Interval, now: Interval) -> bool:
    """Whether both took an address at once, before either could hear of the other, and ``now`` let go of it then."""
    within_ns = _within_ns(history, now)
    return (now.start.latest_ns - before.start.latest_ns <= within_ns) and _let_go(now, now.start, within_ns)


def may_yet_settle(history: History, before: Interval, now: Interval) -> bool:
    """Whether the log ends, or is looked at, before the one who has to let go can have been heard to."""
    return before.end is None and now.end is None and _is_fresh(history, now.start, _within_ns(history, now))


def slept(history: History, before: Interval, now: Interval) -> bool | None:
    """Whether ``before`` hung when ``now`` took its address, as the protocol has it, and one of the two let go as soon
    as it woke up, if it ever did: itself, or the other one where that is the worse one. None where the log ends
    before that shows."""
    within_ns = _within_ns(history, now)
    if within_ns <= 0 or history.power_at(before.node, now.start.latest_ns) != PAUSED:
        return False
    woke = _woke(history, before.node, now.start.latest_ns)
    if woke is None or _let_go(before, woke, within_ns):
        return True
    if _wins_back(history, now, before.node) and _let_go(now, woke, within_ns):
        return True
    return None if before.end is None and _is_fresh(history, woke, within_ns) else False


def got_back(history: History, now: Interval, node: str, ns: int) -> bool:
    """Whether ``node``, which had hung, has the address at ``ns`` since ``now`` let go of it for its sake."""
    woke = _woke(history, node, now.start.latest_ns)
    return (woke is not None and woke.latest_ns <= ns and _wins_back(history, now, node)
            and _let_go(now, woke, _within_ns(history, now)))


def has_not_heard(history: History, claim: Event, rival: Event) -> bool:
    """Whether the node of ``claim`` is on its way to hear that it has lost the address to the node of ``rival``: that
    one took it just now, or it woke up just now."""
    within_ns = history.topology.stack.handover_s * SECOND
    return claim.t_ns - rival.t_ns <= within_ns or (within_ns > 0 and any(
        event.node == claim.node and 0 <= claim.t_ns - event.t_ns <= within_ns
        for event in history.by_kind.get("power.resumed", ())))


def _woke(history: History, node: str, since_ns: int) -> Edge | None:
    """When ``node``, which hung at ``since_ns``, went on; None where it was switched off first, or never did."""
    event = next((event for event in history.events_of("power.resumed", "power.off")
                  if event.node == node and event.t_ns >= since_ns), None)
    return Edge.of(event) if event is not None and event.kind == "power.resumed" else None


def _woke_for_nothing(history: History, now: Interval) -> bool:
    event = now.start.event
    return (event is not None and event.kind == "power.resumed"
            and _let_go(now, now.start, _within_ns(history, now)))


def _wins_back(history: History, now: Interval, node: str) -> bool:
    """Whether ``node`` is better than who has the address of ``now``: a master that hears a better one gives in, even
    where it was not to come back (RFC 5798, 6.4.3); whether it was, is told by ``moved_only_for_cause``."""
    domains = (service.domain for service in history.topology.services.values()
               if service.vip is not None and str(service.vip.address) == now.key[1])
    return any(domain.prefers(node, now.node) for domain in domains)


def _let_go(interval: Interval, since: Edge, within_ns: float) -> bool:
    return (within_ns > 0 and interval.ended is Ended.RELEASED and interval.end is not None
            and interval.end.latest_ns - since.latest_ns <= within_ns)


def _is_fresh(history: History, since: Edge, within_ns: float) -> bool:
    return within_ns > 0 and history.log_end_ns - since.latest_ns <= within_ns + TRUSTED_LATE_NS


def _within_ns(history: History, interval: Interval) -> float:
    return history.topology.stack.handover_s * SECOND if interval.key[0] == "address" else 0.0
