"""Invariant: services respect their ordering, colocation and failover domain constraints."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, check_overlap, is_after
from fenceline.judge.exemptions.causes import Causes, manual_change_spans
from fenceline.judge.exemptions.eligibility import is_placed_by_domain, judge_preference
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import BASELINE_NS, Ended, History, Interval, describe_start, resource_keys
from fenceline.judge.timeline.impairment import impairment_timeline
from fenceline.judge.timeline.ownership import ownership_keys
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict

#: If colocated services are on two nodes for this long, they are not merely moving at different moments.
MAX_SPLIT_NS = 5 * SECOND


@invariant(
    "placement",
    order=110,
    step_text="every service was where it belongs",
    violated_when=(
        "A service broke a constraint of the topology. It started while a service that it comes `after` was not "
        "running, or that service stopped first. Two services that are `apart_from` each other shared a node. Two "
        "services that are `colocated_with` each other, or in one VRRP sync group, were on different nodes for 5 s. "
        "A service ran outside its `restricted` failover domain, or did not move to the most preferred eligible node."
    ),
)
def placement(history: History) -> CheckResult:
    """Check the topology's constraints on services.

    - ``after``: the service starts only while the other runs, and the other stops only after it.
    - ``apart_from``: no node ever has both services.
    - ``colocated_with``, and VRRP sync groups: the services are not on different nodes for 5 s.
    - The failover domain: a service stays inside a ``restricted`` one, and moves to the most preferred eligible node.

    Only mounts, addresses and listening ports can be observed. A service is located where the first of these in its
    group is, and counts as started once the last one is there.
    """
    tally = Tally("placement", manual_change_spans(history))
    judged, timeline, causes = [], impairment_timeline(history), Causes(history)
    for name, service in history.topology.services.items():
        for constraint, judge in (
            ("after", _judge_order),
            ("apart_from", _judge_apart),
            ("colocated_with", _judge_colocation),
        ):
            for other in getattr(service, constraint):
                judged.append(f"{name} {constraint.replace('_', ' ')} {other}")
                judge(history, tally, name, other)
        for other in _sync_group_peers(history.topology, name):
            judged.append(f"{name} in a sync group with {other}")
            _judge_colocation(history, tally, name, other)
        if service.domain.restricted and service.domain.nodes:
            judged.append(f"{name} on {', '.join(service.domain.nodes)} only")
            _judge_domain(history, tally, name)
        if is_placed_by_domain(history, name):
            judged.append(f"{name} where its failover domain prefers it")
            judge_preference(history, tally, name, timeline, causes)
    return tally.result("; ".join(judged) if judged else "not judged: no service depends on another")


def _sync_group_peers(topology: Topology, name: str) -> Iterator[str]:
    """Yield the services in the same VRRP sync group as ``name``. Each pair is yielded for only one of the two."""
    if topology.stack.moves_addresses_only:
        yield from (other for other in topology.stack.moved_with(topology, name) if other > name)


def _service_intervals(history: History, name: str, last: bool = False) -> tuple[Interval, ...]:
    """Return the intervals of the service's first observable resource, or of its ``last`` one."""
    keys = resource_keys(history.topology.services[name])
    return history.facts.get(keys[-1 if last else 0], ()) if keys else ()


def _is_new(history: History, interval: Interval) -> bool:
    """Return whether the start of ``interval`` was observed, and was not just in the guest agent's initial report."""
    return interval.start.event is not None and interval.start.latest_ns > history.start_ns + BASELINE_NS


def _judge_order(history: History, tally: Tally, name: str, other: str) -> None:
    started = _service_intervals(history, other, last=True)
    for held in (interval for interval in _service_intervals(history, name) if _is_new(history, interval)):
        was_running = [_began_during(interval, held) for interval in started]
        if True in was_running:
            continue
        verdict = Verdict.UNKNOWN if None in was_running else Verdict.FAIL
        tally.add(
            verdict,
            held.start.latest_ns,
            f"{name} started on {held.node} at {history.at(held.start.latest_ns)}, while {other} did not run",
            held.start.event,
        )
    for other_held in _service_intervals(history, other):
        if other_held.end is None or other_held.ended is not Ended.RELEASED:
            continue
        for held in _service_intervals(history, name):
            if other_held.node != held.node and history.topology.services[other].active == "all":
                continue  # the node still has its own instance of the other service
            had_started = is_after(held.start, other_held.end)
            had_stopped = held.end is not None and (
                held.ended is Ended.OFF or is_after(held.end, other_held.end) is not False
            )
            if had_started and not had_stopped:
                tally.add(
                    Verdict.FAIL,
                    other_held.end.latest_ns,
                    f"{other} stopped on {other_held.node} at "
                    f"{history.at(other_held.end.latest_ns)}, before {name}, which still ran on {held.node}",
                    other_held.end.event,
                    *held.events,
                )


def _began_during(interval: Interval, held: Interval) -> bool | None:
    """Return whether ``held`` began during ``interval``, or None if the error bounds leave that open."""
    begun = is_after(interval.start, held.start)
    ended = False if interval.end is None else is_after(interval.end, held.start)
    if begun and ended is False:
        return True
    return False if begun is False or ended else None


def _judge_domain(history: History, tally: Tally, name: str) -> None:
    """Check that the service stays in its restricted domain. Ports are ignored: another program may use them."""
    outside = set(history.topology.service_nodes) - set(history.topology.preferred_nodes(name))
    for key in (key for key in ownership_keys(history, name) if key[0] != "listen"):
        for held in (interval for interval in history.facts.get(key, ()) if interval.node in outside):
            tally.add(
                Verdict.FAIL,
                held.start.latest_ns,
                f"{held.node}, which may never run {name}, {describe_start(key)} at {history.at(held.start.latest_ns)}",
                *held.events,
            )


def _judge_apart(history: History, tally: Tally, name: str, other: str) -> None:
    for held in _service_intervals(history, name):
        for other_held in _service_intervals(history, other):
            if held.node != other_held.node:
                continue
            verdict, at_ns = check_overlap(held, other_held)
            if verdict is not Verdict.PASS:
                tally.add(
                    verdict,
                    at_ns,
                    f"{name} and {other} were both on {held.node} at {history.at(at_ns)}",
                    *held.events,
                    *other_held.events,
                )


def _judge_colocation(history: History, tally: Tally, name: str, other: str) -> None:
    other_intervals = _service_intervals(history, other)
    for held in _service_intervals(history, name):
        for other_held in other_intervals:
            if other_held.node == held.node:
                continue
            for begin_ns, end_ns in _separated_spans(
                history, held, other_held, [interval for interval in other_intervals if interval.node == held.node]
            ):
                if end_ns - begin_ns >= MAX_SPLIT_NS:
                    tally.add(
                        Verdict.FAIL,
                        begin_ns,
                        f"from {history.at(begin_ns)} to {history.at(end_ns)} {name} was "
                        f"on {held.node} and {other} on {other_held.node}",
                        *held.events,
                        *other_held.events,
                    )


def _separated_spans(
    history: History, held: Interval, other_held: Interval, colocated: list[Interval]
) -> Iterator[tuple[int, int]]:
    """Yield the spans in which both intervals certainly lasted, outside the intervals ``colocated``."""
    begin_ns = max(held.start.latest_ns, other_held.start.latest_ns)
    end_ns = min(
        (edge.earliest_ns for edge in (held.end, other_held.end) if edge is not None), default=history.log_end_ns
    )
    for gap in sorted(colocated, key=lambda interval: interval.start.earliest_ns):
        if gap.start.earliest_ns > begin_ns:
            yield begin_ns, min(gap.start.earliest_ns, end_ns)
        begin_ns = max(begin_ns, gap.end.latest_ns if gap.end is not None else end_ns)
    yield begin_ns, end_ns
