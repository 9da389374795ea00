"""What is wrong with a cluster by its own word: whoever asks whether one is whole, while it runs or in its log, asks
this."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fenceline.model.topology import Topology

#: How a problem begins that is a failure which the cluster remembers.
FAILED_ACTION = "failed action: "
#: What a member may be that is there, and does not do its work.
_IDLE = ("standby", "pending", "unclean", "maintenance")


def told_problems(topology: Topology, told: Mapping[str, Any]) -> list[str]:
    """What the state of a cluster, as an event ``state`` carries it, says is wrong; empty if all is well."""
    down = topology.stack.kept_down
    members, resources = told["members"], told["resources"]
    online = {member["name"] for member in members if member["online"]}
    found = []
    if not told["quorate"]:
        found.append("the partition of the DC has no quorum")
    if told["coordinator"] is None and topology.stack.has_coordinator:
        found.append("no DC has been elected")
    found += [f"{node} is not online" for node in topology.service_nodes if node not in online]
    found += [f"{member['name']} is {word}" for member in members for word in _IDLE
              if member[word] and not (member["name"] in down and word in ("standby", "maintenance"))]
    found += [f"{one['name']} is {one['role']}{' (failed)' if one['failed'] else ''}" for one in resources
              if (not one["active"] or one["failed"]) and one["name"] not in down]
    found += [f"{one['name']} is active on {len(one['nodes'])} nodes" for one in resources if len(one["nodes"]) > 1]
    found += [f"the fencing of {one['target']} is pending" for one in told.get("fencing", ())
              if one["status"] == "pending"]
    return found + [f"{FAILED_ACTION}{failure}" for failure in told["failures"]]


def left_alone(topology: Topology, told: Mapping[str, Any]) -> list[str]:
    """What the cluster is told to leave as it is: all of it, or single resources."""
    if told["maintenance"]:
        return ["the cluster is in maintenance mode"]
    if any(member["maintenance"] for member in told["members"]):
        return []  # a problem of its own, by which its resources are not managed
    return [f"{one['name']} is not managed" for one in told["resources"]
            if not one["managed"] and one["name"] not in topology.stack.kept_down]
