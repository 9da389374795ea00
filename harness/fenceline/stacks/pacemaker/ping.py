"""The ping clone, and the location rules that keep services off poorly connected nodes."""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.model.addressing import ping_address
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration
from fenceline.stacks.pacemaker.elements import add_attributes, add_clone, add_operation, resource_of
from fenceline.stacks.pacemaker.scores import outweighing_score
from fenceline.stacks.pacemaker.settings import settings_of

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
    add_attributes(
        primitive,
        "instance_attributes",
        f"{NAME}-parameters",
        {
            "host_list": " ".join(str(ping_address(topology, host)) for host in ping.hosts),
            "dampen": format_duration(ping.dampen),
            "multiplier": str(ping.multiplier),
            "attempts": str(ping.attempts),
            "timeout": f"{ping.timeout:.0f}",
            "use_fping": "0",
        },
    )
    operations = ET.SubElement(primitive, "operations")
    timeout_s = ping.timeout * ping.attempts * len(ping.hosts) + 20
    add_operation(operations, NAME, "monitor", ping.monitor, timeout_s)
    add_operation(operations, NAME, "start", 0, timeout_s)
    for service in ping.services or topology.services:
        _add_rule(constraints, service, resource_of(topology, service), topology)


def _add_rule(constraints: ET.Element, service: str, resource: str, topology: Topology) -> None:
    ping, identity = settings_of(topology).ping, f"{service}-by-{NAME}"
    assert ping is not None
    constraint = ET.SubElement(constraints, "rsc_location", {"id": identity, "rsc": resource})
    if ping.rule == "prefer":
        rule = ET.SubElement(constraint, "rule", {"id": f"{identity}-rule", "score-attribute": _ATTRIBUTE})
        ET.SubElement(rule, "expression", {"id": f"{identity}-known", "attribute": _ATTRIBUTE, "operation": "defined"})
        return
    connected_score = str(outweighing_score(topology.services[service]))
    score, comparison = ("-INFINITY", "lt") if ping.rule == "must" else (connected_score, "gte")
    rule = ET.SubElement(constraint, "rule", {"id": f"{identity}-rule", "score": score, "boolean-op": "or"})
    # A node that has just joined has no attribute until ``dampen`` has passed. It does not count as connected.
    unknown = {"id": f"{identity}-unknown", "attribute": _ATTRIBUTE, "operation": "not_defined"}
    if ping.rule == "must":
        ET.SubElement(rule, "expression", unknown)
    ET.SubElement(
        rule,
        "expression",
        {
            "id": f"{identity}-few" if ping.rule == "must" else f"{identity}-enough",
            "attribute": _ATTRIBUTE,
            "operation": comparison,
            "value": str(ping.min_reachable * ping.multiplier),
            "type": "number",
        },
    )
    if ping.rule == "relocate" and topology.nodes_with("remote"):
        # A remote node loses its attributes whenever its connection moves to another member, and its services go on.
        remote = ET.SubElement(rule, "rule", {"id": f"{identity}-remote", "score": "0", "boolean-op": "and"})
        kind = {"id": f"{identity}-kind", "attribute": "#kind", "operation": "eq", "value": "remote"}
        ET.SubElement(remote, "expression", kind)
        ET.SubElement(remote, "expression", unknown)
