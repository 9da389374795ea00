"""Health problems in the status that the cluster reports. Both live health checks and the judge use this module."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fenceline.model.stack_protocols import resource_manager
from fenceline.model.topology import Topology

#: The states of a member that is present but not doing its work.
_IDLE_STATES = ("standby", "pending", "unclean", "maintenance")


class FailedAction(str):
    """The message of a problem that a cleanup removes: the failed ``action`` in the cluster's history."""

    action: str

    @classmethod
    def of(cls, action: str) -> FailedAction:
        """Return the problem for one entry of the status's ``failures``."""
        problem = cls(f"failed action: {action}")
        problem.action = action
        return problem


def idle_states(member: Mapping[str, Any]) -> list[str]:
    """Return the states that are known to keep ``member`` from its work.

    Pacemaker sets the standby flag of a pending node by itself, so that flag is left out until the node has joined.
    """
    return [state for state in _IDLE_STATES if member[state] and not (state == "standby" and member["pending"])]


def status_problems(topology: Topology, status: Mapping[str, Any]) -> list[str]:
    """Return the problems in ``status``, the data of a ``state`` event. The list is empty if the cluster is healthy."""
    return [message for _, message in classified_problems(topology, status)]


def classified_problems(topology: Topology, status: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return (kind, message) for each of the ``status_problems``."""
    kept_down = resource_manager(topology.stack).kept_stopped
    members, resources = status["members"], status["resources"]
    online = {member["name"] for member in members if member["online"]}
    problems = []
    if not status["quorate"]:
        problems.append(("no-quorum", "the partition of the DC has no quorum"))
    if status["coordinator"] is None and topology.stack.has_leader:
        problems.append(("no-leader", "no DC has been elected"))
    problems += [("node-offline", f"{node} is not online") for node in topology.service_nodes if node not in online]
    problems += [
        (f"node-{state}", f"{member['name']} is {state}")
        for member in members
        for state in idle_states(member)
        if not (member["name"] in kept_down and state in ("standby", "maintenance"))
    ]
    problems += [
        ("resource-down", f"{resource['name']} is {resource['role']}{' (failed)' if resource['failed'] else ''}")
        for resource in resources
        if (not resource["active"] or resource["failed"]) and resource["name"] not in kept_down
    ]
    problems += [
        ("multiple-active", f"{resource['name']} is active on {len(resource['nodes'])} nodes")
        for resource in resources
        if len(resource["nodes"]) > 1
    ]
    problems += [
        ("fencing-pending", f"the fencing of {fencing['target']} is pending")
        for fencing in status.get("fencing", ())
        if fencing["status"] == "pending"
    ]
    return problems + [("failed-action", FailedAction.of(failure)) for failure in status["failures"]]


def unmanaged_problems(topology: Topology, status: Mapping[str, Any]) -> list[str]:
    """Return a message for the cluster if it is in maintenance mode, or else one for each unmanaged resource."""
    if status["maintenance"]:
        return ["the cluster is in maintenance mode"]
    if any(member["maintenance"] for member in status["members"]):
        return []  # ``status_problems`` reports the member, which explains its unmanaged resources
    return [
        f"{resource['name']} is not managed"
        for resource in status["resources"]
        if not resource["managed"] and resource["name"] not in resource_manager(topology.stack).kept_stopped
    ]
