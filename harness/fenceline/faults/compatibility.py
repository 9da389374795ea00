"""Checks that a fault is compatible with a topology, before anything is injected or logged.

Every name in the fault's parameters must exist in the topology, and the topology must offer what the fault needs.

A fault class lists its requirements in ``needs``. Each is either a capability of the topology (see
``fenceline.stacks.capabilities``), in which ``{name}`` stands for a parameter, or a requirement on the host or the
guests (see ``fenceline.faults.requirements``). The class can make further checks in ``incompatibility(topology)``.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator
from typing import Any

from fenceline.faults.parameters import DAEMON, NETWORK, NODE, Entity, types_of
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import missing_capabilities_reason, nodes_running

#: Requirements on the host and the guests. All others are requirements on the topology.
_ENVIRONMENT_NEED = re.compile(r"program .+|guest module .+|netem|panic|virtual time")


def environment_needs(fault: Any) -> list[str]:
    """Return the requirements of a fault or fault class on the host and the guests."""
    return [need for need in getattr(fault, "needs", ()) if _ENVIRONMENT_NEED.fullmatch(need)]


def need_templates(fault: Any) -> list[str]:
    """Return the requirements of a fault or fault class on the topology, with {parameter} placeholders unfilled."""
    return [need for need in getattr(fault, "needs", ()) if need not in environment_needs(fault)]


def _flatten(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, tuple | list):
        for item in value:
            yield from _flatten(item)


def names_in_parameters(fault: Any) -> dict[Entity, list[str]]:
    """Return the distinct names in a fault's parameters, by kind of topology object. The wildcard "*" is left out."""
    names_by_entity: dict[Entity, list[str]] = {}
    for parameter, parameter_type in types_of(type(fault)).items():
        if parameter_type.entity is not None:
            names = names_by_entity.setdefault(parameter_type.entity, [])
            names += [name for name in _flatten(getattr(fault, parameter)) if name not in (*names, "*")]
    return names_by_entity


def incompatibility(fault: Any, topology: Topology) -> str | None:
    """Return why a fault cannot be injected into a cluster of this topology, or None if it can."""
    named = names_in_parameters(fault)
    for entity, names in named.items():
        known = list(entity.names_in(topology))
        for name in names:
            if name not in known:
                return f"no {entity.noun} {name!r} in {topology.name}; there are {', '.join(known) or 'none'}"
    for node in named.get(NODE, ()):
        for network in named.get(NETWORK, ()):
            connected = topology.networks_of(node)
            if network not in connected:
                return f"{node} is not connected to {network!r}; its networks are {', '.join(connected)}"
        for daemon in named.get(DAEMON, ()):
            if node not in nodes_running(topology, daemon):
                return f"{daemon} does not run on {node}; it runs on {', '.join(nodes_running(topology, daemon))}"
    reason = missing_capabilities_reason(topology, topology_needs(fault)) or (
        fault.incompatibility(topology) if hasattr(fault, "incompatibility") else None
    )
    return f"the fault {fault.name} can't be injected: {reason}" if reason else None


def topology_needs(fault: Any) -> list[str]:
    """Return the requirements of a fault on the topology, with its parameters filled in.

    For a fault class, return only those that do not depend on parameters.
    """
    needs = need_templates(fault)
    if isinstance(fault, type):
        return [need for need in needs if "{" not in need]
    return [need.format(**dataclasses.asdict(fault)) for need in needs]
