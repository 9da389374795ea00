"""The ping clone, and the location rules that keep services off poorly connected nodes."""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree as ET

from fenceline.model.addressing import ping_address
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration
from fenceline.stacks.pacemaker.elements import add_attributes, add_clone, add_operation, resource_of
from fenceline.stacks.pacemaker.scores import NO_FAILBACK_STICKINESS
from fenceline.stacks.pacemaker.settings import Ping, settings_of

NAME = "ping"
_ATTRIBUTE = "pingd"  # the agent's default


def add_ping(resources: ET.Element, constraints: ET.Element, topology: Topology) -> None:
    """Add the ping clone and a rule for each service that uses it, if the topology has ``stack.ping``."""
    ping = settings_of(topology).ping
    if ping is None:
        return
    primitive = ET.SubElement(
        add_clone(resources, NAME), "primitive", {"id": NAME, "class": "ocf", "provider": "pacemaker", "type": "ping"}
    )
    add_attributes(primitive, "instance_attributes", f"{NAME}-parameters", parameters(topology, ping))
    operations = ET.SubElement(primitive, "operations")
    add_operation(operations, NAME, "monitor", ping.monitor, timeout_s(ping))
    add_operation(operations, NAME, "start", 0, timeout_s(ping))
    for service in ping.services or topology.services:
        members = resources.findall(f".//group[@id='{service}']/primitive")
        for suffix, score, conditions in rules(ping, len(members) * NO_FAILBACK_STICKINESS):
            identity = f"{service}-by-{NAME}{suffix}"
            constraint = ET.SubElement(constraints, "rsc_location", id=identity, rsc=resource_of(topology, service))
            rule = ET.SubElement(constraint, "rule", {"id": f"{identity}-rule", **score, "boolean-op": "or"})
            for name, condition in conditions.items():
                ET.SubElement(rule, "expression", {"id": f"{identity}-{name}", "attribute": _ATTRIBUTE, **condition})


def parameters(topology: Topology, ping: Ping) -> dict[str, str]:
    """Return the parameters of the agent."""
    return {
        "host_list": " ".join(str(ping_address(topology, host)) for host in ping.hosts),
        "dampen": format_duration(ping.dampen),
        "multiplier": str(ping.multiplier),
        "attempts": str(ping.attempts),
        "timeout": f"{ping.timeout:.0f}",
        "use_fping": "0",
    }


def timeout_s(ping: Ping) -> float:
    """Return the timeout of the agent's operations."""
    return ping.timeout * ping.attempts * len(ping.hosts) + 20


def rule_words(score: dict[str, str], conditions: dict[str, dict[str, str]]) -> list[str]:
    """Return one of the ``rules`` as pcs takes it."""
    words = [f"{name}={value}" for name, value in score.items()]
    for number, condition in enumerate(conditions.values()):
        if number:
            words.append("or")
        operation = condition["operation"]
        words += [_ATTRIBUTE, operation, condition["value"]] if "value" in condition else [operation, _ATTRIBUTE]
    return words


def rules(ping: Ping, stickiness: int) -> Iterator[tuple[str, dict[str, str], dict[str, dict[str, str]]]]:
    """Yield (suffix of the id, score, alternative conditions by name) for a service that does not fail back.

    ``stickiness`` is the sum over its resources.
    """
    # A node has no attribute until ``dampen`` after it has joined, or after its remote connection has moved.
    unknown = {"unknown": {"operation": "not_defined"}}
    limit = {"value": str(ping.min_reachable * ping.multiplier), "type": "number"}
    match ping.rule:
        case "prefer":
            yield "", {"score-attribute": _ATTRIBUTE}, {"known": {"operation": "defined"}}
        case "must":
            yield "", {"score": "-INFINITY"}, unknown | {"few": {"operation": "lt", **limit}}
        case "relocate":
            # The whole score outweighs the stickiness, and half of it does not. So the service moves only from a node
            # that is known to be cut off, and only to one that is known to be connected.
            score = stickiness * 3 // 2
            yield "", {"score": str(score)}, {"enough": {"operation": "gte", **limit}}
            yield "-pending", {"score": str(score // 2)}, unknown
