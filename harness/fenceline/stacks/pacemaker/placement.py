"""Recovery policies and what binds services, in Pacemaker's words; see Pacemaker Explained."""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree as ET

from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.elements import resource_of

#: How long a node that failed a service with the policy relocate is not considered again: rgmanager forgets at once,
#: Pacemaker would not before somebody cleans up.
FORGET = "60s"


def recovery_meta(recovery: str) -> dict[str, str]:
    """Meta attributes of a group with this policy: relocate is a threshold of one failure."""
    return {"migration-threshold": "1", "failure-timeout": FORGET} if recovery == "relocate" else {}


def on_fail(recovery: str, operation: str) -> dict[str, str]:
    """Attributes of an ``operation`` of a resource with this policy. ``stop``: stopped, and not started elsewhere."""
    stops = {"restart-disable": ("start",), "disable": ("start", "monitor")}.get(recovery, ())
    return {"on-fail": "stop"} if operation in stops else {}


def bonds(topology: Topology, name: str) -> Iterator[ET.Element]:
    """The constraints between the service ``name`` and others."""
    service, own = topology.services[name], resource_of(topology, name)
    for first in service.after:
        yield ET.Element("rsc_order", {"id": f"{name}-after-{first}", "first": resource_of(topology, first),
                                       "then": own, "kind": "Mandatory"})
    for other, score, word in (*((other, "INFINITY", "with") for other in service.colocated_with),
                               *((other, "-INFINITY", "apart-from") for other in service.apart_from)):
        yield ET.Element("rsc_colocation", {"id": f"{name}-{word}-{other}", "rsc": own,
                                            "with-rsc": resource_of(topology, other), "score": score})


def before_migration(topology: Topology, name: str, machine: str) -> Iterator[ET.Element]:
    """What the service ``name`` comes after, once more for its resource ``machine``. An order of a group does not hold
    for the live migration of a member: it would go to a node that has just joined before its file system is there."""
    for first in topology.services[name].after:
        yield ET.Element("rsc_order", {"id": f"{machine}-after-{first}", "first": resource_of(topology, first),
                                       "then": machine, "kind": "Mandatory"})
