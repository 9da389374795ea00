"""Checks of a service as its clients see it: who answers, and after how long."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import cast

from fenceline.core.clock import SECOND
from fenceline.core.errors import CheckFailed, Timeout, Undecided
from fenceline.judge.timeline.downtime import STEADY_NS
from fenceline.judge.timeline.requests import LONG_GAP_NS, SLOW_NS
from fenceline.model.event import (
    Address,
    Event,
    FaultBegin,
    PoweredOff,
    PoweredOn,
    Request,
    events_of,
    good_reply,
    is_event,
)
from fenceline.model.verdict import Incident
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.timed_assertions import DeadlineMissed, TimedAssertions
from fenceline.scenario.vip_tracker import responders


def failed_reply(service: str, since_ns: int, kinds: Collection[str] = ("reply",)):
    """Return a predicate for failed requests that were sent after ``since_ns``. ``kinds`` are the event kinds to
    consider.
    """
    return lambda event: (
        isinstance(event, Request)
        and event.kind in kinds
        and event.service == service
        and not event.ok
        and event.sent_ns > since_ns
    )


def _quick_reboot_hint(context: ScenarioContext, service: str) -> str:
    """Return a hint if the service is back on a node that rebooted before it could fail over; otherwise ""."""
    events, since_ns = context.cluster.log.events(), context.moments.fault_injected_ns
    last_reply = next(filter(good_reply(service, since_ns), reversed(events)), None)
    boots = [
        event
        for event in events
        if last_reply
        and isinstance(event, PoweredOn)
        and event.node == last_reply.sender
        and since_ns < event.t_ns < last_reply.t_ns
    ]
    if last_reply is None or not boots or context.cluster.topology.boot_time:
        return ""
    return (
        f"; it runs on {last_reply.sender}, which started again {(boots[0].t_ns - since_ns) / 1e9:.1f} s after "
        "the fault. These machines boot in seconds, whereas servers take minutes: set boot_time: 30s in the "
        "topology to delay them"
    )


def relocates(context: ScenarioContext, service: str, node: str, within_s: float) -> None:
    """Assert that ``node`` takes the service over. If it was serving before the fault, the service must leave first."""
    name, since_ns = context.node(node), context.moments.fault_injected_ns
    since_fault = context.since_fault
    if _was_serving(context, service, name):
        start_ns = context.moments.round_start_ns
        is_good, responder = good_reply(service, start_ns), _responders(context, service)
        left = since_fault.expect_event(
            lambda event: is_good(event) and responder(event) not in (None, name),
            within_s,
            f"{service} leaving {name}, where it ran already before the fault",
            start_ns,
        )
        since_ns = max(since_ns, cast(Request, left).sent_ns)
    else:
        expect_earlier_takeover_in_time(context, service, lambda owner: owner == name, within_s)
    how = "by way of" if context.cluster.topology.services[service].real_servers else "by"
    try:
        is_served = served_by(context, service, since_ns, name)
        expect_return(context, service, is_served, within_s, f"{service} answered {how} {name}", since_fault)
    except DeadlineMissed as error:
        raise DeadlineMissed(f"{error}{_quick_reboot_hint(context, service)}") from None


def expect_earlier_takeover_in_time(
    context: ScenarioContext, service: str, is_new_owner: Callable[[str | None], bool], within_s: float
) -> None:
    """If the service moved before the last action, count from the action before the move."""
    start_ns, events, owner = (
        context.moments.round_start_ns,
        context.run.log.events(),
        _responders(context, service),
    )
    moved = next((reply for reply in filter(good_reply(service, start_ns), events) if is_new_owner(owner(reply))), None)
    if moved and moved.t_ns < (action_ns := context.moments.last_fault_ns):
        what = f"{service} answered by {owner(moved)}"
        context.expect_earlier_event_in_time(moved.t_ns, start_ns, within_s, what)
        if end_ns := context.judge.steady_since_ns(service, moved.t_ns, action_ns):
            context.expect_earlier_event_in_time(end_ns, start_ns, within_s, f"{what}, with steady reads and writes")


def _was_serving(context: ScenarioContext, service: str, node: str) -> bool:
    """Return whether ``node`` gave the last good reply before the last fault, and before the last When steps."""
    events, is_served = context.run.log.events()[::-1], served_by(context, service, -1, node)
    fault_ns = next(
        (event.t_ns for event in events if isinstance(event, FaultBegin)), context.moments.fault_injected_ns
    )
    replies = list(filter(good_reply(service, -1), events))
    return all(
        next((is_served(reply) for reply in replies if reply.t_ns <= ns), False)
        for ns in (fault_ns, context.moments.round_start_ns)
    )


def expect_return(
    context: ScenarioContext,
    service: str,
    is_served: Callable[[Event], bool],
    within: float,
    what: str,
    since_fault: TimedAssertions | None = None,
) -> Event:
    """Return the first reply that matches ``is_served``. Its outage must be over ``within`` seconds after the fault."""
    since_fault = since_fault or context.since_fault
    reply = since_fault.expect_event(is_served, within, what)
    latest, what = reply, f"{what}, with steady reads and writes"
    while True:
        end_ns = since_fault.expect_in_time(partial(context.judge.steady_since_ns, service, latest.t_ns), within, what)
        if end_ns == latest.t_ns:
            break
        # The outage may have ended only because the service went on to another node.
        latest = since_fault.expect_event(is_served, within, what, end_ns)
        if latest.t_ns < end_ns + STEADY_NS:
            break
    context.moments.arrivals_ns[service] = reply.t_ns
    return reply


def served_by(context: ScenarioContext, service: str, since_ns: int, node: str) -> Callable[[Event], bool]:
    """Return a predicate for good replies that ``node`` served, to requests that were sent after ``since_ns``."""
    is_good, responder = good_reply(service, since_ns), _responders(context, service)
    return lambda event: is_good(event) and responder(event) == node


def _responders(context: ScenarioContext, service: str) -> Callable[[Event], str | None]:
    return responders(context.cluster.log, context.cluster.topology.services[service])


def answers(context: ScenarioContext, service: str, within_s: float) -> None:
    """Assert that a node which the fault did not take out answers, and that any outage is over by the deadline.

    The fault need not cause an outage, and may cause one only after some good replies.
    """
    is_good_reply, responder = good_reply(service, context.moments.fault_injected_ns), _responders(context, service)
    since_fault = context.since_fault
    reply = since_fault.expect_event(
        lambda event: is_good_reply(event) and not context.faults.is_lost(event.sender or responder(event)),
        within_s,
        f"{service} answering",
    )
    context.wait_for_interruptions(within_s)
    since_fault.expect_in_time(
        lambda due_ns: context.judge.last_return_ns(service, reply.t_ns, due_ns),
        within_s,
        f"{service} answering, with steady reads and writes",
    )


def expect_lasting_reply(
    context: ScenarioContext, service: str, within_s: float, what: str, cls: type[Request], node: str | None = None
) -> None:
    """Assert a good reply of the class ``cls``, from ``node`` if given, after any outage that the faults cause."""
    since_fault = context.since_fault
    since_fault.expect_event(good_reply(service, context.moments.fault_injected_ns, node, cls), within_s, what)
    since_ns = last_failure_ns(context, service, within_s, cls)
    since_fault.expect_event(good_reply(service, since_ns, node, cls), within_s, what)


def last_failure_ns(context: ScenarioContext, service: str, within_s: float, cls: type[Request]) -> int:
    """Wait for the faults to show, and return when the last failed request was sent, or else the last fault's time."""
    context.wait_for_interruptions(within_s)
    failures = (each for each in events_of(cls, context.run.log.events()) if each.service == service and not each.ok)
    return max([context.moments.fault_injected_ns, *(failure.sent_ns for failure in failures)])


def expect_outage(context: ScenarioContext, service: str, within_s: float) -> None:
    """Assert that an outage begins in time: a probe fails, and no probe sent in the next 0.25 s is answered."""
    log, what = context.run.log, f"{service} not answering"

    def first_event(predicate: Callable[[Event], bool], since_ns: int, until_ns: int) -> Request | None:
        with contextlib.suppress(Timeout):
            seconds = max(0, until_ns - log.clock.now_ns()) / SECOND
            return cast(Request, log.wait_for(predicate, seconds, what, since_ns)[0])
        return None

    def outage_ns(due_ns: int) -> int | None:
        since_ns, last_ns = context.moments.fault_step_start_ns, due_ns + LONG_GAP_NS  # so that a miss is certain
        while since_ns <= due_ns and (failed := first_event(failed_reply(service, since_ns), since_ns, last_ns)):
            is_good, end_ns = good_reply(service, failed.sent_ns), failed.sent_ns + LONG_GAP_NS
            good = first_event(is_good, failed.sent_ns, end_ns + SLOW_NS)
            if good is None or good.sent_ns > end_ns:
                return failed.t_ns
            since_ns = good.sent_ns
        return None

    context.since_fault.expect_in_time(outage_ns, within_s, what)


def outage_at_most(context: ScenarioContext, service: str, limit_s: float) -> None:
    """Assert the failover time of every incident so far, after the faults have had their effects."""

    def check(incidents: Iterable[Incident | None]) -> None:
        for incident in incidents:
            if incident and incident.seconds > limit_s:
                downtime = f"{'at least ' if incident.end_ns is None else ''}{incident.seconds:.2f} s"
                raise CheckFailed(f"{service} was down for {downtime}, at most {limit_s:g} s were allowed")

    check([context.judge.worst_incident(service, limit_s)])
    # A late failback adds to the same incident, whose downtime the verdict shows.
    context.check_downtime_at_end(lambda: check(context.judge.incidents(service)))


def expect_not_left(context: ScenarioContext, service: str, node: str) -> None:
    """If ``node`` served at the last action or the last expected move, assert that no other node has answered since."""
    since_ns = max(context.moments.fault_step_start_ns, context.moments.arrivals_ns.get(service, 0))
    is_good, responder = good_reply(service, since_ns), _responders(context, service)
    earlier = (event for event in reversed(context.run.log.events()) if event.t_ns <= since_ns)
    last = next(filter(good_reply(service, -1), earlier), None)
    if last and responder(last) == node and context.cluster.topology.services[service].active == "one":
        context.assertions_from(context.moments.fault_step_start_ns).expect_no_event(
            lambda event: is_good(event) and responder(event) not in (None, node), 0.0, f"{service} had left {node}"
        )


def only_answered_by(context: ScenarioContext, service: str, name: str, seconds: float, noun: str) -> None:
    """Assert that only the machine ``name`` answers for a service from now on. ``noun`` is used in the message.

    A director answers through its real servers, while it has the VIP.
    """
    settings, responder = context.cluster.topology.services[service], _responders(context, service)
    must_hold_vips = settings.active == "one" and name not in settings.real_servers
    vips = {str(vip.address) for vip in settings.vips if must_hold_vips}

    def is_from_machine(reply: Event) -> bool:
        return isinstance(reply, Request) and name in (reply.sender, responder(reply))

    def is_from_another(event: Event, since_ns: int) -> bool:
        if isinstance(event, Address):
            return event.present and event.ip in vips and event.node != name
        return good_reply(service, since_ns)(event) and not is_from_machine(event)

    since_start = context.from_now
    since_start.expect_no_next_event(
        lambda since_ns: partial(is_from_another, since_ns=since_ns),
        seconds,
        f"{service} was answered by a {noun} other than {name}",
    )
    since_start.expect_no_event(is_event(PoweredOff, name), 0.0, f"{name} went off")
    # The absence of other replies proves nothing unless this machine still answers.
    is_good = good_reply(service, context.clock.now_ns())
    context.from_now.expect_next_event(
        lambda event: is_good(event) and is_from_machine(event), 2.0, f"{service} answered by {name}"
    )


def fails_over(context: ScenarioContext, service: str, node: str | None, within_s: float) -> None:
    """Assert that another node than before the fault, ``node`` if given, answers in time."""
    settings, since_ns = context.cluster.topology.services[service], context.moments.round_start_ns
    if settings.active == "all":
        raise Undecided(f'{service} runs on all nodes, so it does not fail over; write: "{service}" answers within')
    owner = responders(context.run.log, settings)
    earlier = (event for event in reversed(context.run.log.events()) if event.t_ns <= since_ns)
    before = next(filter(good_reply(service, -1), earlier), None)
    if before is None:
        raise Undecided(f"no node had answered for {service} before the fault")
    old_owner, is_good = owner(before), good_reply(service, context.moments.fault_injected_ns)
    new_owner = context.node(node) if node else None
    if new_owner == old_owner:
        raise CheckFailed(f"{service} cannot fail over to {new_owner}, where it ran already")

    def is_new_owner(name: str | None) -> bool:
        return name not in (None, old_owner) and new_owner in (None, name)

    expect_earlier_takeover_in_time(context, service, is_new_owner, within_s)
    expect_return(
        context,
        service,
        lambda event: is_good(event) and is_new_owner(owner(event)),
        within_s,
        f"{service} answered by {new_owner or f'another node than {old_owner}'}",
    )
