"""Steps about DRBD: roles, replicas, split brains, and the records that a replication protocol may lose.

A record is a numbered test write that a client sends to a service, which appends it to a file and acknowledges it.
"""

from __future__ import annotations

from typing import cast

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import given, optional_seconds, phrase, then, then_now_or_within, when
from fenceline.faults.storage.drbd import DrbdSplitBrain, repair_split_brain
from fenceline.model.event import DrbdHandler
from fenceline.scenario.anchors import replica_behind
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs

_DRBD = r'"(?P<drbd>[^"]+)"'


@when(phrase(rf"the split brain of {_DRBD} is repaired, and what <node> wrote is thrown away"))
@needs("DRBD resource {drbd}")
def split_brain_repaired(context: ScenarioContext, drbd: str, node: str) -> None:
    victim = context.node(node)
    forced = [
        active
        for active in context.cluster.faults.active_by_name("drbd-split-brain")
        if (split := cast(DrbdSplitBrain, active.fault)).resource == drbd and split.node == victim
    ]
    if forced:
        context.faults.heal("drbd-split-brain", node=victim, resource=drbd)
    else:
        repair_split_brain(context.cluster, drbd, victim)


@when(phrase(r"the replica is (?P<count>\d+) blocks behind within <seconds>"))
@needs("DRBD")
def is_behind(context: ScenarioContext, count: str, seconds: str) -> None:
    # A block is 4 KiB.
    context.await_event(replica_behind(int(count)), float(seconds), f"a replica to be {count} blocks behind")


#: Exit codes of crm-fence-peer.sh after which the peer cannot be promoted: 4 (outdated), 5 (unreachable), 7 (fenced).
_PEER_FENCED = (4, 5, 7)


@when(phrase(rf"DRBD has fenced the peer of {_DRBD} within <seconds>"))
@needs("DRBD resource {drbd}", "DRBD fencing")
def peer_fenced(context: ScenarioContext, drbd: str, seconds: str) -> None:
    """Wait until DRBD's fence-peer handler has made sure that Pacemaker does not promote the peer."""
    context.await_event(
        lambda event: (
            isinstance(event, DrbdHandler)
            and event.resource == drbd
            and event.helper == "fence-peer"
            and event.status in _PEER_FENCED
        ),
        float(seconds),
        f"the fence-peer handler of {drbd} to succeed",
    )


@when(phrase(rf"<node> is secondary of {_DRBD} within <seconds>"))
@needs("DRBD resource {drbd}")
def is_secondary(context: ScenarioContext, node: str, drbd: str, seconds: str) -> None:
    name = context.node(node)
    context.cluster.poll(
        lambda: context.cluster.agents.drbd_of(name, drbd).get("role") == "Secondary",
        float(seconds),
        f"{name} to be secondary of {drbd}",
    )


@then_now_or_within(rf"<node> is (?P<role>primary|secondary) of {_DRBD}")
@needs("DRBD resource {drbd}")
def has_role(context: ScenarioContext, node: str, role: str, drbd: str, seconds: str | None = None) -> None:
    Scenario(context).expect("DRBD role", node=node, drbd=drbd, role=role, within_s=optional_seconds(seconds))


@given(phrase(rf"both replicas of {_DRBD} are up to date"))
@then(phrase(rf"both replicas of {_DRBD} are up to date within <seconds>"))
@needs("DRBD resource {drbd}")
def in_sync(context: ScenarioContext, drbd: str, seconds: str | None = None) -> None:
    """Assert that DRBD reports both replicas as connected and up to date. Their blocks are not compared."""
    Scenario(context).expect("replicas in sync", drbd=drbd, within_s=optional_seconds(seconds))


@then(phrase(rf"DRBD reports a split brain of {_DRBD} within <seconds>"))
@needs("DRBD resource {drbd}")
def split_brain_reported(context: ScenarioContext, drbd: str, seconds: str) -> None:
    Scenario(context).expect("split brain reported", drbd=drbd, within_s=float(seconds))


@then(phrase(rf"<node> becomes primary of {_DRBD} within <seconds>"))
@needs("DRBD resource {drbd}")
def becomes_primary(context: ScenarioContext, node: str, drbd: str, seconds: str) -> None:
    Scenario(context).expect("becomes primary", node=node, drbd=drbd, within_s=float(seconds))


@then(phrase(rf"<node> does not become primary of {_DRBD} for <seconds>"))
@needs("DRBD resource {drbd}")
def not_primary(context: ScenarioContext, node: str, drbd: str, seconds: str) -> None:
    Scenario(context).expect("does not become primary", node=node, drbd=drbd, for_s=float(seconds))


@then(phrase(rf"the replica of {_DRBD} on <node> is outdated within <seconds>"))
@needs("DRBD resource {drbd}")
def is_outdated(context: ScenarioContext, drbd: str, node: str, seconds: str) -> None:
    Scenario(context).expect("outdated", node=node, drbd=drbd, within_s=float(seconds))


@then(phrase(r"at most (?P<count>\d+) acknowledged records of <service> are lost, as its protocol allows"))
@needs("DRBD")
def lost_at_most(context: ScenarioContext, count: str, service: str) -> None:
    Scenario(context).expect("loses at most", service=service, count=int(count))


@then(phrase(r"every acknowledged record of <service> that is lost was written by <node>"))
def lost_by(context: ScenarioContext, service: str, node: str) -> None:
    Scenario(context).expect("loses records", service=service, node=node)
