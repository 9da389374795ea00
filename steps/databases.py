"""Then steps for replicated databases. A node counts as a primary when it acknowledges a client's write."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeGuard

from fenceline.api.service import expect_earlier_takeover_in_time, last_failure_ns
from fenceline.api.step_patterns import phrase, then
from fenceline.core.errors import CheckFailed, Undecided
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.records import recovery_point
from fenceline.model.event import Event, FaultBegin, RegisterResult, Reply, is_event
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs


def _write_through_vip(context: ScenarioContext) -> Callable[[Event], TypeGuard[RegisterResult]]:
    return is_event(RegisterResult, service=context.service, action="write", result="ok", recipient=None)


def _primary_before_fault(context: ScenarioContext) -> str:
    """Return the last node that took a write before the last fault, or before the last When steps if they had none."""
    events, is_write = context.run.log.events(), _write_through_vip(context)
    faults_ns = (event.t_ns for event in events if isinstance(event, FaultBegin))
    until_ns = max([context.moments.when_steps_start_ns, *faults_ns])
    writers = (event.node for event in reversed(events) if event.t_ns <= until_ns and is_write(event))
    return next(filter(None, writers), None) or context.node("the primary")


def _write_after_fault(context: ScenarioContext, is_wanted: Callable[[str | None], bool]) -> Callable[[Event], bool]:
    """Return a predicate for writes through the VIP that were sent after the fault, and that a wanted node took."""
    is_write = _write_through_vip(context)
    since_ns = context.moments.fault_injected_ns
    return lambda event: is_write(event) and event.sent_ns > since_ns and is_wanted(event.node)


def _expect_promotion(
    context: ScenarioContext, is_wanted: Callable[[str | None], bool], within_s: float, whom: str
) -> None:
    expect_earlier_takeover_in_time(context, context.service, is_wanted, within_s)
    context.since_fault.expect_event(_write_after_fault(context, is_wanted), within_s, f"a write to {whom}")


@then(phrase("a replica is promoted within <seconds>"))
@needs("replicas")
@detects(Harm.DOWNTIME)
def a_replica_is_promoted(context: ScenarioContext, seconds: str) -> None:
    """Assert that another node than before the fault takes writes through the VIP."""
    old = _primary_before_fault(context)
    _expect_promotion(context, lambda node: node not in (None, old), float(seconds), f"another node than {old}")


@then(phrase("<node> is promoted within <seconds>"))
@needs("replicas")
@detects(Harm.DOWNTIME)
def is_promoted(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    if name == _primary_before_fault(context):
        raise CheckFailed(f"{name} cannot be promoted: it was the primary already before the fault")
    _expect_promotion(context, lambda writer: writer == name, float(seconds), name)


@then(phrase("<node> follows as a replica within <seconds>"))
@needs("replicas")
@detects(Harm.NO_RECOVERY)
def follows(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that a client of the node reads a value that another node has taken since the last outage."""
    name, values, since_fault = context.node(node), set(), context.since_fault
    # The old primary may take writes for a while after the fault.
    since_ns = last_failure_ns(context, context.service, float(seconds), Reply)
    writes = list(filter(_write_through_vip(context), context.run.log.events()))
    since_ns = max([since_ns, *(write.t_ns for write in writes if write.node != writes[-1].node)])
    is_write = _write_after_fault(context, lambda writer: writer not in (None, name))
    is_read = is_event(RegisterResult, name, service=context.service, action="read", result="ok")

    def has_replicated(event: Event) -> bool:
        if isinstance(event, RegisterResult) and is_write(event) and event.sent_ns > since_ns:
            values.add(event.value)
        return is_read(event) and event.value in values

    since_fault.expect_event(has_replicated, float(seconds), f"{name} to return a new write of another node")


@then(phrase("the RPO of <service> was at most <seconds>"))
@needs("guarantees")
@detects(Harm.DATA_LOSS)
def rpo_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert for how long a time, at most, the acknowledged writes were lost."""
    context.settle()
    was_read = service in context.cluster.append_client.services and context.cluster.append_client.read_back(service)
    point = was_read and recovery_point(History(context.run.log.events(), context.cluster.topology), service)
    if not point:
        raise Undecided(f"the records of {service} could not be read back")
    is_within = point["seconds"] <= float(seconds) and (float(seconds) > 0 or not point["writes"])
    if not is_within:
        raise CheckFailed(f"{service} lost {point['writes']} acknowledged writes in {point['seconds']:.2f} s")
