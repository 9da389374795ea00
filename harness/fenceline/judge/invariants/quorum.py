"""Invariant: a node without quorum starts no resources, and stops those that it has."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import product

from fenceline.impacts.common_impacts import services_on
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.obstacles import UNMANAGED
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Interval, IntervalSet, Span, is_after, to_ns
from fenceline.judge.timeline.obstacles import unmanaged_times
from fenceline.judge.timeline.quorum import inquorate_intervals
from fenceline.judge.timeline.resource_actions import action_begun, resource_names
from fenceline.judge.timeline.resources import (
    LEADER,
    all_resource_keys,
    describe_start,
    keys_on_every_member,
    resource_keys,
    service_of,
)
from fenceline.model.verdict import CheckResult, ExemptionUse, Harm, Verdict

#: The time that keepalived needs to notice that a database has stopped: two checks, and one in progress.
_CHECKS_S = 3.0


@invariant(
    "no service without quorum",
    needs_known_stack=True,
    harm=Harm.NO_QUORUM,
    order=70,
    safety=True,
    step_text="no service ran without quorum",
    may_be_vacuous=True,
    needs=("quorum", "stop without quorum"),
    violated_when=(
        "A node without quorum started a resource, or still ran one after `stop_within` seconds. A node that wrongly "
        "considers itself quorate counts as without quorum: it is in a minority, it ignored `wait_for_all`, or both "
        "halves used the quorum device's vote. So does a Pacemaker Remote node, if the member that holds its "
        "connection has lost quorum and no other member is quorate. With `without_quorum: freeze` only starts are "
        "checked, and with `ignore` nothing is. The step is refused for both."
    ),
)
def no_service_without_quorum(history: History) -> CheckResult:
    """Check that a node without quorum starts no resource, and stops its resources within ``stack.quorum.stop_within``.

    Only running time counts towards the limit, because a paused node cannot stop anything. A start counts from its
    beginning if the stack reports that. With ``without_quorum: freeze`` only starts are checked.
    """
    tally, topology = Tally("no service without quorum"), history.topology
    settings = topology.stack.quorum
    if settings.without_quorum == "ignore":
        return tally.result("", otherwise="the topology's without_quorum is ignore")
    if history.is_ready and not history.has("quorum"):
        tally.add(Verdict.UNKNOWN, history.ready_ns, "no node reported its quorum")
    # If the application runs on every member, only the address counts.
    keys = [key for key in all_resource_keys(topology) if key not in keys_on_every_member(topology)]
    keys = [LEADER] if topology.stack.leader_command else keys  # a proxy's address needs no quorum
    intervals = inquorate_intervals(history)
    for inquorate in intervals:
        # In the time to stop, it does not matter whether quorum had already returned within the error bound.
        time_to_stop = Span(inquorate.span.start_ns, inquorate.span.start_ns + to_ns(settings.stop_within))
        for taken in history.held_any(keys, inquorate.node):
            if _is_address_alone(history, taken):
                continue
            may_be_restored = taken.span.start_ns in inquorate.certain or taken.span.start_ns in time_to_stop
            held = _since_first_taken(history, taken) if may_be_restored else taken
            if not _start_began_before(history, inquorate, held):
                _judge_start(history, tally, inquorate, held)
            elif settings.without_quorum != "freeze":
                _judge_stop(history, tally, inquorate, held)
    names = ", ".join(sorted({interval.node for interval in intervals}))
    stopping = "; the policy freeze requires no stop" if settings.without_quorum == "freeze" else ""
    stopping = stopping or f" and had stopped within {settings.stop_within:g} s"
    reason = names and f"{names} started nothing while without quorum{stopping}"
    return tally.result(reason, otherwise="no node was without quorum")


def _is_address_alone(history: History, held: Interval) -> bool:
    """Return whether ``held`` is the address of a database that had just stopped on that node, and was soon dropped.

    keepalived learns of the stop only with its next checks. Until then the address serves nobody.
    """
    if not history.topology.stack.replicates or held.key[0] != "address":
        return False
    servers = history.held_any(keys_on_every_member(history.topology), held.node)
    stops_ns = [server.possible.end_ns for server in servers if server.possible.start_ns <= held.possible.end_ns]
    return bool(stops_ns) and held.possible.end_ns - to_ns(_CHECKS_S) <= max(stops_ns) < held.possible.start_ns


def _since_first_taken(history: History, held: Interval) -> Interval:
    """Return ``held`` as if its node had never released it, if it is an address that follows a database's primary.

    keepalived drops that address with the link, and restores it while the primary is still within its time to step
    down. That is no new start, unless the node has stopped or another has had the address in between.
    """
    holders = history.held(held.key) if history.topology.stack.replicates else ()
    for earlier in reversed([other for other in holders if other.span.start_ns < held.span.start_ns]):
        gap = Span(earlier.span.end_ns, held.span.start_ns)
        if earlier.node != held.node or not history.ran_throughout(held.node, gap):
            break
        held = replace(held, start=earlier.start)
    return held


def _start_began_before(history: History, inquorate: Interval, held: Interval) -> bool:
    """Return whether the start of ``held`` may have begun before quorum was lost. It cannot be cancelled."""
    earlier = (other.span for other in history.held(held.key, held.node) if other.span.start_ns < held.span.start_ns)
    since_release = Span(max((span.end_ns for span in earlier), default=history.start_ns), held.span.start_ns)
    names = resource_names(history.topology, history.topology.services, held.key)
    begun = action_begun(history, "start.begin", held.node, names, since_release) or held.start
    return min(begun.earliest_ns, held.start.earliest_ns) < inquorate.span.start_ns


def _judge_start(history: History, tally: Tally, inquorate: Interval, held: Interval) -> None:
    regained, at = is_after(inquorate.end, held.start), history.at
    if regained is None and held.key == LEADER:
        return  # an election follows the quorum at once, and both are polled
    reason = f"{held.node} {describe_start(held.key)} at {at(held.span.start_ns)}, though it had no quorum since "
    reason += at(inquorate.span.start_ns)
    if regained is None:
        reason += f"; within the error bounds it may have regained it at {at(inquorate.span.end_ns)} before that"
    verdict = {True: Verdict.PASS, False: Verdict.FAIL, None: Verdict.UNKNOWN}[regained]
    tally.add(
        verdict,
        held.span.start_ns,
        reason,
        *inquorate.events,
        *held.events,
        kind="started",
        service=service_of(history.topology, held.key),
        nodes=(held.node,),
    )


def _judge_stop(history: History, tally: Tally, inquorate: Interval, held: Interval) -> None:
    limit_s = history.topology.stack.quorum.stop_within
    running = IntervalSet(interval.certain for interval in history.running(held.node))
    kept_until_ns = min(held.end.earliest_ns, inquorate.end.earliest_ns, history.log_end_ns + 1)
    # A resource that is still starting cannot be stopped.
    lost_ns = max(inquorate.span.start_ns, held.start.earliest_ns)
    if running.elapsed_ns(lost_ns, to_ns(limit_s)) >= kept_until_ns:
        return
    for use in _unmanaged(history, held):
        if Span(use.start_ns, use.end_ns).touches(Span(lost_ns + 1, lost_ns + to_ns(limit_s))) and tally.use([use]):
            lost_ns = use.end_ns
    if (due_ns := running.elapsed_ns(lost_ns, to_ns(limit_s))) < kept_until_ns:
        reason = (
            f"{held.node} lost quorum at {history.at(lost_ns)} and kept a resource until "
            f"{history.at(held.span.end_ns)} (it {describe_start(held.key)} at {history.at(held.span.start_ns)}): "
            f"more than {limit_s:g} s of running time"
        )
        tally.fail(
            Span(due_ns, kept_until_ns),
            reason,
            *inquorate.events,
            *held.events,
            kind="kept-running",
            service=service_of(history.topology, held.key),
            nodes=(held.node,),
        )


def _unmanaged(history: History, held: Interval) -> Iterator[ExemptionUse]:
    """Yield the times at which a fault kept the service of the resource ``held`` unmanaged."""
    services = {
        name for name, service in history.topology.services.items() if held.key in (LEADER, *resource_keys(service))
    }
    if held.key[0] == "primary":
        services |= services_on(history.topology, str(held.key[1]))
    for record, name in product(fault_records(history), sorted(services)):
        if record.impact.is_unmanaged(name, held.node) and not record.unconfirmed:
            for span in unmanaged_times(history, name) & [record.span]:
                yield from UNMANAGED.over(history, span, record.title, service=name, nodes=[held.node])
