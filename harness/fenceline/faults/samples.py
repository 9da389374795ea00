"""Samples: example parameters of faults, from which chaos campaigns start.

A sample such as ``node={active} networks={heartbeat-nets}`` names roles in braces, so it fits any topology. It may end
with a requirement on the topology, such as ``?ping``. A ``RoleMap`` replaces the roles with names.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any

from fenceline.faults.base import make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import (
    DRBD_RESOURCE,
    LUN,
    NETWORK,
    NODE,
    SERVICE,
    Groups,
    NameList,
    ParameterType,
    default_of,
    types_of,
)
from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.model.topology_fields import NodeRole
from fenceline.stacks.capabilities import missing_capabilities_reason

#: The roles of the nodes that can run the service, in order of preference.
_MEMBER_ROLES = ("active", "standby", "third", "fourth")


@dataclass(frozen=True)
class RoleMap:
    """The names that the roles in a sample have in one topology.

    Attributes:
        node_order: The nodes that can run the service, the active one first. The default is the service's order of
            preference.
        chosen_service: The service. The default is the first one in the topology.
    """

    topology: Topology
    node_order: tuple[str, ...] = ()
    chosen_service: str = ""

    @property
    def nodes(self) -> dict[str, str]:
        """The name of each machine, by role."""
        nodes = dict(zip(_MEMBER_ROLES, self.node_order or self.topology.preferred_nodes(self.service), strict=False))
        sample_roles: dict[NodeRole, str] = {
            "storage": "storage-host",
            "quorum-device": "quorum-device",
            "real-server": "real-server",
            "client": "client",
        }
        for role, sample_role in sample_roles.items():
            for number, node in enumerate(self.topology.nodes_with(role), 1):
                nodes[sample_role if number == 1 else f"{sample_role}-{number}"] = node
        return nodes

    @property
    def service(self) -> str:
        """The service that ``{service}`` stands for."""
        return self.chosen_service or next(iter(self.topology.services))

    def names(self) -> dict[str, str]:
        """Return the name for each role: nodes, networks, the service and disks."""
        topology, names_by_role = self.topology, dict(self.nodes)
        names_by_role["service"] = self.service
        for role in ("heartbeat", "service", "storage", "management"):
            names = topology.networks_with(role) or topology.networks_used_as(role)
            if names:
                names_by_role[f"{role}-net"] = names[0]
                names_by_role[f"{role}-nets"] = ",".join(names)
        names_by_role |= {kind.disk_field: kind.disks(topology)[0].name for kind in storage_kinds_in(topology)}
        sites = dict.fromkeys((*(topology.nodes[node].site for node in self.nodes.values()), *topology.sites))
        names_by_role |= zip(("site", "other-site"), filter(None, sites), strict=False)
        sbd = topology.fencing.sbd
        if sbd and sbd.luns:
            names_by_role["sbd-disk"] = sbd.luns[0]
        return names_by_role

    def with_names(self, text: str) -> str:
        """Replace roles such as "{active}" with the topology's names.

        Raises:
            KeyError: If the topology has no such role.
        """
        names = self.names()
        return re.sub(r"\{([a-z0-9-]+)\}", lambda match: names[match[1]], text)


def _default_sample_value(parameter_type: ParameterType) -> str:
    """Return the default sample value for a required parameter that is not a single node."""
    roles: dict[ParameterType, str] = {
        NETWORK: "{heartbeat-net}",
        SERVICE: "{service}",
        LUN: "{lun}",
        DRBD_RESOURCE: "{drbd}",
    }
    if isinstance(parameter_type, Groups):
        return "{active}|{standby}"
    if isinstance(parameter_type, NameList):
        return {NODE: "{active},{standby}", NETWORK: "{heartbeat-nets}"}[parameter_type.entity]
    return roles[parameter_type]


def samples(cls: type) -> tuple[str, ...]:
    """Return the samples of a fault class.

    If the class declares no ``samples``, return one sample with the required parameters. Its first node is the active
    node and its second is the standby.
    """
    if "samples" in vars(cls):
        return vars(cls)["samples"]
    nodes = iter(("{active}", "{standby}"))
    required = {name: kind for name, kind in types_of(cls).items() if default_of(cls, name) is None}
    assignments = [
        f"{name}={next(nodes) if kind is NODE else _default_sample_value(kind)}" for name, kind in required.items()
    ]
    return (" ".join(assignments),)


def _is_offered(role_map: RoleMap, need: str) -> bool:
    """Return whether the topology meets ``need``, the requirement after the ``?`` of a sample."""
    topology, service = role_map.topology, role_map.topology.services[role_map.service]
    daemon, quorum, members = service.daemon, topology.stack.quorum, len(topology.cluster_nodes)
    sample_conditions = {
        **{name: daemon is not None and daemon.name == name for name in DAEMON_KINDS},
        "process": daemon is not None,
        "filesystem": service.filesystem is not None,
        "address": service.vip is not None,
        "three votes": members > 2 and quorum.without_quorum != "ignore",
        "ping": bool(getattr(topology.stack, "pinged", ())),
    }
    return (
        sample_conditions[need] if need in sample_conditions else missing_capabilities_reason(topology, [need]) is None
    )


def fault_from_sample(role_map: RoleMap, name: str, sample: str) -> Any | None:
    """Create the named fault from a sample, or return None if the topology does not support it."""
    fault = unchecked_fault(role_map, name, sample)
    return fault if fault and incompatibility(fault, role_map.topology) is None else None


def unchecked_fault(role_map: RoleMap, name: str, sample: str) -> Any | None:
    """Create the named fault from a sample, or return None if the topology lacks its roles or its requirement."""
    text, _, need = sample.partition("?")
    if need and not _is_offered(role_map, need):
        return None
    try:
        assignments = role_map.with_names(text).split()
    except KeyError:
        return None
    parameters = dict(assignment.split("=", 1) for assignment in assignments)
    if "networks" in parameters:  # one network may carry both the heartbeats and the service
        parameters["networks"] = ",".join(dict.fromkeys(parameters["networks"].split(",")))
    return make_fault(name, **parameters)
