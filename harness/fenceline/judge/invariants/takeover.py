"""Invariant: a standby takes over. A service does not wait for its lost node to return."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Causes, manual_change_spans
from fenceline.judge.exemptions.eligibility import eligible_nodes, had_failed
from fenceline.judge.exemptions.expected_outages import expected_outages, is_expected
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import OFF, POWER_CUT_ACTIONS, History
from fenceline.judge.timeline.impairment import Impairment, impairment_spans, impairment_timeline
from fenceline.judge.timeline.node_losses import CONFIRMATION_TOLERANCE_NS
from fenceline.judge.timeline.ownership import Interruption, LostBy, interruptions, ownership_keys
from fenceline.model.event import Event
from fenceline.model.fencing import SBD
from fenceline.model.verdict import CheckResult, Verdict

#: After SBD's ``msgwait`` has passed, the fencing node may need this long to begin starting the services.
_TAKEOVER_START_NS = 10 * SECOND


@invariant(
    "standby takes over",
    order=180,
    violated_when=(
        "A service whose node lost power came back only when that node did, although another node was eligible to "
        "run it all the time. This applies however short the outage was. Or its node was unable to run it for longer "
        "than the cluster needs to detect that and react, and no other node took it over."
    ),
)
def standby_takes_over(history: History) -> CheckResult:
    """Check that a service whose node went off is taken over, if another node was eligible throughout.

    This applies however short the outage was, because a real machine needs minutes to boot. The result is UNKNOWN if
    the standby was already starting the service when failback took it back: either node may win that race.

    An eligible node is in the failover domain, running, quorate and not affected by a fault, and has detected the loss.
    The cluster may wait for a node that was only paused or unavailable, for as long as its reaction time.
    """
    tally = Tally("standby takes over", manual_change_spans(history))
    timeline, causes = impairment_timeline(history), Causes(history)
    expected = expected_outages(history)
    takeovers, notes = 0, []
    for name in history.topology.services:
        if name in expected:
            notes.append(f"the outage of {name} is expected")
        service_interruptions = list(interruptions(history, name))
        for interruption in service_interruptions:
            if is_expected(history, name, interruption.begin_ns):
                continue
            was_off = interruption.how is LostBy.OFF or _was_off(history, interruption)
            was_unavailable = (
                not was_off
                and interruption.new_owner == interruption.old_owner
                and _was_unavailable(history, timeline, interruption, causes.reaction_ns)
            )
            if not (was_off or was_unavailable or interruption.how is LostBy.PAUSED):
                continue
            if interruption.new_owner != interruption.old_owner:
                takeovers += interruption.new_owner is not None
                continue
            if not was_off and interruption.required_end_ns - interruption.begin_ns <= causes.reaction_ns:
                continue
            standby = next(
                (
                    candidate
                    for candidate in _aware_standbys(history, timeline, interruption, was_unavailable)
                    if not (
                        was_unavailable
                        and had_failed(history, causes, service_interruptions, candidate[0], interruption)
                    )
                ),
                None,
            )
            if standby is None:
                continue
            node, detected = standby
            window_ns = _rejoined_after_msgwait_ns(history, interruption, node, detected)
            if window_ns is not None and window_ns <= 0:
                notes.append(f"{interruption.old_owner} was back before any node could have taken {name} over")
                continue
            doubt = _failback_race_remark(history, interruption, node)
            if not doubt and window_ns is not None and window_ns < _TAKEOVER_START_NS:
                doubt = (
                    f"; but {interruption.old_owner} was a member again {window_ns / SECOND:.1f} s after a takeover "
                    "became possible"
                )
            detail = f" and had detected the loss at {history.at(detected.t_ns)}" if detected else ""
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                interruption.begin_ns,
                f"{name} was lost with {interruption.old_owner} at {history.at(interruption.begin_ns)} and came back "
                f"only with it, at {history.at(interruption.required_end_ns)}, though {node} was eligible all the "
                f"time{detail}{doubt}",
                *interruption.events,
                detected,
            )
    notes.append(f"{takeovers} takeovers" if takeovers else "nothing had to be taken over")
    return tally.result("; ".join(notes))


def _was_off(history: History, interruption: Interruption) -> bool:
    return any(
        interval.value == OFF
        and interruption.begin_ns <= interval.start.latest_ns <= (interruption.end_ns or history.log_end_ns)
        for interval in history.power.get(interruption.old_owner, ())
    )


def _was_unavailable(
    history: History, timeline: list[tuple[int, Impairment]], interruption: Interruption, duration_ns: int
) -> bool:
    """Return whether the old owner could not run the service for longer than ``duration_ns``.

    It may have been in standby, without its cluster stack, or cut off. Return False if it still held one of the
    service's resources after ``duration_ns``, or if the service was unmanaged.
    """
    spans = list(impairment_spans(timeline, interruption.begin_ns, interruption.required_end_ns))
    if any(
        interruption.service in impairment.impact.unmanaged
        or (interruption.service, interruption.old_owner) in impairment.impact.unmanaged_on
        for _, _, impairment in spans
    ):
        return False
    last_ns = max(
        (
            until_ns
            for _, until_ns, impairment in spans
            if interruption.old_owner in impairment.impact.lost | impairment.impact.left | impairment.impact.ineligible
            or (interruption.service, interruption.old_owner) in impairment.impact.ineligible_for
        ),
        default=interruption.begin_ns,
    )
    gone_ns = interruption.begin_ns + duration_ns
    return last_ns > gone_ns and not any(
        held.node == interruption.old_owner and held.covers(gone_ns)
        for key in ownership_keys(history, interruption.service)
        for held in history.facts.get(key, ())
    )


def _rejoined_after_msgwait_ns(
    history: History, interruption: Interruption, node: str, detected: Event | None
) -> int | None:
    """Return how long after SBD's ``msgwait`` the old owner was a member for ``node`` again, or None if not applicable.

    No takeover is allowed before ``msgwait`` has passed.
    """
    fencing = history.topology.fencing
    if fencing.method != SBD or detected is None:
        return None
    back_ns = next(
        (
            event.t_ns
            for event in history.by_kind.get("quorum", ())
            if event.node == node
            and detected.t_ns < event.t_ns <= interruption.required_end_ns
            and interruption.old_owner in (event.data.get("members") or ())
        ),
        None,
    )
    return None if back_ns is None else back_ns - detected.t_ns - round(fencing.required_sbd.message_wait * SECOND)


def _failback_race_remark(history: History, interruption: Interruption, node: str) -> str:
    """Return a clause for the message if ``node`` was starting the service when the preferred old owner rejoined.

    A start that began just then counts too, because the cluster had already ordered it. One that had failed by then
    does not.
    """
    domain = history.topology.services[interruption.service].domain
    if not (domain.failback and domain.prefers(interruption.old_owner, node)):
        return ""
    boots = [
        event.t_ns
        for event in history.by_kind.get("power.on", ())
        if event.node == interruption.old_owner and interruption.begin_ns < event.t_ns <= interruption.required_end_ns
    ]
    if not boots:
        return ""
    rejoined = next(
        (
            event
            for event in history.by_kind.get("quorum", ())
            if event.node == node
            and max(boots) < event.t_ns <= interruption.required_end_ns
            and interruption.old_owner in (event.data.get("members") or ())
        ),
        None,
    )
    if rejoined is None or not any(
        held.node == node
        and interruption.begin_ns < held.start.latest_ns < interruption.required_end_ns
        and (held.end is None or held.end.latest_ns > rejoined.t_ns)
        for key in ownership_keys(history, interruption.service)
        for held in history.facts.get(key, ())
    ):
        return ""
    return (
        f"; but {node} was starting it when the preferred node {interruption.old_owner} was a member again at "
        f"{history.at(rejoined.t_ns)}"
    )


def _aware_standbys(
    history: History, timeline: list[tuple[int, Impairment]], interruption: Interruption, was_unavailable: bool
) -> Iterator[tuple[str, Event | None]]:
    """Yield each node that could have taken over, with the event that shows that it had detected the loss."""
    for node in eligible_nodes(history, timeline, interruption):
        if was_unavailable or history.topology.stack.moves_addresses_only:
            yield node, None  # an unavailable node may still be a member, and VRRP has no membership
            continue
        if interruption.old_owner not in history.topology.cluster_nodes:
            yield from ((node, detected) for detected in _remote_loss_events(history, interruption)[:1])
            continue
        views = [
            event
            for event in history.by_kind.get("quorum", ())
            if event.node == node and event.t_ns < interruption.required_end_ns
        ]
        known = [event for event in views if event.t_ns <= interruption.begin_ns][-1:]
        detected = next(
            (
                event
                for event in (*known, *(event for event in views if event.t_ns > interruption.begin_ns))
                if interruption.old_owner not in (event.data.get("members") or ())
            ),
            None,
        )
        if detected is not None:
            yield node, detected


def _remote_loss_events(history: History, interruption: Interruption) -> list[Event]:
    """Return the events that show that the cluster gave up on a remote node: it was unclean, or fencing was requested.

    A remote node is in no membership. Until these events, the cluster tries to reconnect, and a node that is back
    continues.
    """

    def gives_up(event: Event) -> bool:
        if event.kind == "unclean":
            return event.data.get("target") == interruption.old_owner
        is_fencing_request = event.kind == "bmc.request" and event.data.get("action") in POWER_CUT_ACTIONS
        return is_fencing_request and event.node == interruption.old_owner

    events = history.between(interruption.begin_ns - CONFIRMATION_TOLERANCE_NS, interruption.required_end_ns)
    return [event for event in events if gives_up(event)]
