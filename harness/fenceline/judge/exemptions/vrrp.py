"""The overlap that a stack without fencing, such as VRRP, allows while an address changes hands.

The owner releases the address when it hears an advertisement from a better node. In this module, ``earlier`` and
``later`` are the intervals in which two nodes held the same address, in order of their start.
"""

from __future__ import annotations

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.intervals import FOREVER, TRUSTED_LATE_NS, Ended, Interval, Span, to_ns
from fenceline.judge.timeline.node_states import PAUSED
from fenceline.judge.timeline.resources import vip_key
from fenceline.model.event import Event, PoweredOff, Resumed
from fenceline.model.verdict import ExemptionUse

VRRP_HANDOVER = Exemption(
    "VRRP handover",
    "Two nodes may both have an address until one hears the other's advertisement.",
    "One of them released the address within one `advert_interval` of the takeover, or of resuming from a pause.",
)
PAUSED_MASTER = Exemption(
    "paused VRRP master",
    "VRRP has no fencing, so a backup takes the address over from a master that hangs.",
    "The master was paused. If it resumed, one of the two released the address within one `advert_interval`.",
)


def handover(history: History, earlier: Interval, later: Interval) -> list[ExemptionUse]:
    """Return an exemption if two nodes held the address together for no longer than the protocol takes."""
    has_resumed = isinstance(later.start.event, Resumed) and _released_soon(history, later, later.span.start_ns)
    if not (has_resumed or _released_soon(history, earlier, later.span.start_ns) or _yielded(history, earlier, later)):
        return []
    return VRRP_HANDOVER.over(history, earlier.span & later.span, str(later.key[1]), nodes=[earlier.node, later.node])


def paused_master(history: History, earlier: Interval, later: Interval) -> list[ExemptionUse]:
    """Return an exemption if the earlier owner was paused during the takeover, and no lasting overlap followed."""
    if not _was_paused(history, earlier, later):
        return []
    resumed_ns = _resumed_ns(history, earlier.node, later)
    is_resolved = _released_soon(history, earlier, resumed_ns) or _gave_back(history, later, earlier.node)
    if resumed_ns < FOREVER and not is_resolved:
        return []
    return PAUSED_MASTER.over(history, earlier.span & later.span, str(later.key[1]), nodes=[earlier.node, later.node])


def is_handover_pending(history: History, earlier: Interval, later: Interval) -> bool:
    """Return whether the log ends before the release of either owner could have been observed."""
    within_ns, was_paused = _handover_ns(history, later), _was_paused(history, earlier, later)
    since_ns = _resumed_ns(history, earlier.node, later) if was_paused else later.span.start_ns
    is_open = earlier.ended is Ended.OPEN and (was_paused or later.ended is Ended.OPEN)
    return within_ns > 0 and is_open and 0 <= history.log_end_ns - since_ns <= within_ns + TRUSTED_LATE_NS


def not_heard_yet(history: History, claim: Event, rival: Event) -> list[ExemptionUse]:
    """Return an exemption if the node of the ARP ``claim`` cannot know yet that it lost the address to ``rival``."""
    within_ns = to_ns(history.topology.stack.handover_s)
    is_recent = within_ns > 0 and rival.t_ns in Span(claim.t_ns - within_ns, claim.t_ns)
    return _claim_exemption(history, claim, rival) if is_recent else just_resumed(history, claim, rival)


def just_resumed(history: History, claim: Event, rival: Event) -> list[ExemptionUse]:
    """Return an exemption if the node of ``claim``, an ARP packet or a reply, has only just resumed from a pause."""
    within_ns = to_ns(history.topology.stack.handover_s)
    applies = within_ns > 0 and history.of(Resumed, claim.node, Span(claim.t_ns - within_ns, claim.t_ns))
    return _claim_exemption(history, claim, rival) if applies else []


def rival_yielded(history: History, intervals: tuple[Interval, ...], claim: Event, rival: Event) -> list[ExemptionUse]:
    """Return an exemption if the rival gave the address up to the claiming node, after a double takeover or a pause."""
    for later in (interval for interval in intervals if interval.node == rival.node):
        if _resumed_ns(history, str(claim.node), later) <= claim.t_ns and _gave_back(history, later, str(claim.node)):
            return _claim_exemption(history, claim, rival)
        kept = (held for held in intervals if held.node == claim.node and held.span.end_ns >= claim.t_ns)
        first_held = (held for held in kept if held.span.start_ns <= later.span.start_ns)
        if rival.t_ns in later.possible.widened(to_ns(1)) and any(
            _yielded(history, held, later) for held in first_held
        ):
            return _claim_exemption(history, claim, rival)
    return []


def _claim_exemption(history: History, claim: Event, rival: Event) -> list[ExemptionUse]:
    return VRRP_HANDOVER.over(
        history, Span(claim.t_ns, claim.t_ns), "a late claim", nodes=[str(claim.node), str(rival.node)]
    )


def _was_paused(history: History, earlier: Interval, later: Interval) -> bool:
    return _handover_ns(history, later) > 0 and history.power_at(earlier.node, later.span.start_ns) == PAUSED


def _yielded(history: History, earlier: Interval, later: Interval) -> bool:
    """Return whether both nodes took the address before either could hear the other, and the later one released it."""
    is_simultaneous = later.span.start_ns - earlier.span.start_ns <= _handover_ns(history, later)
    return is_simultaneous and _released_soon(history, later, later.span.start_ns)


def _gave_back(history: History, later: Interval, node: str) -> bool:
    """Return whether the later owner released the address when the preferred ``node`` resumed.

    A master yields when it hears a better one, even without preemption (RFC 5798, 6.4.3). The invariant "moved only
    for cause" checks whether that failback was allowed.
    """
    services = (service for service in history.topology.services.values() if vip_key(service) == later.key)
    is_preferred = any(service.domain.prefers(node, later.node) for service in services)
    return is_preferred and _released_soon(history, later, _resumed_ns(history, node, later))


def _resumed_ns(history: History, node: str, later: Interval) -> int:
    """Return when ``node`` resumed after the start of ``later``. FOREVER if it lost power first or never resumed."""
    since = Span(later.span.start_ns)
    resumed_ns = first_ns(history.of(Resumed, node, since))
    return resumed_ns if resumed_ns <= first_ns(history.of(PoweredOff, node, since)) else FOREVER


def _released_soon(history: History, interval: Interval, since_ns: int) -> bool:
    within_ns = _handover_ns(history, interval)
    return interval.ended is Ended.RELEASED and within_ns > 0 and interval.span.end_ns - since_ns <= within_ns


def _handover_ns(history: History, interval: Interval) -> int:
    return to_ns(history.topology.stack.handover_s) if interval.key[0] == "address" else 0
