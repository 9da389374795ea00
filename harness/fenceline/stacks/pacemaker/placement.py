"""Translation of recovery policies and of dependencies between services to Pacemaker settings.

The recovery policies (restart, relocate, restart-disable, disable) are those of Red Hat's older rgmanager.
"""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree as ET

from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.elements import resource_of
from fenceline.stacks.pacemaker.settings import RELOCATE_FAILURE_TIMEOUT


def recovery_meta(recovery: str) -> dict[str, str]:
    """Return the meta attributes of a group with this recovery policy. "relocate" is a migration-threshold of 1."""
    if recovery in ("restart-disable", "disable"):
        return {"failure-timeout": "0"}  # a default from rsc_defaults would start the disabled service again
    return {"migration-threshold": "1", "failure-timeout": RELOCATE_FAILURE_TIMEOUT} if recovery == "relocate" else {}


def on_fail(recovery: str, operation: str) -> dict[str, str]:
    """Return the on-fail attribute of ``operation`` under this recovery policy. ``stop`` means no restart anywhere."""
    stopping_operations = {"restart-disable": ("start",), "disable": ("start", "monitor")}.get(recovery, ())
    return {"on-fail": "stop"} if operation in stopping_operations else {}


def service_constraints(topology: Topology, name: str) -> Iterator[ET.Element]:
    """Yield the order and colocation constraints between the service ``name`` and other services."""
    service, resource_id = topology.services[name], resource_of(topology, name)
    for first in service.after:
        yield ET.Element(
            "rsc_order",
            {
                "id": f"{name}-after-{first}",
                "first": resource_of(topology, first),
                "then": resource_id,
                "kind": "Mandatory",
            },
        )
    for other, score, relation in (
        *((other, "INFINITY", "with") for other in service.colocated_with),
        *((other, "-INFINITY", "apart-from") for other in service.apart_from),
    ):
        yield ET.Element(
            "rsc_colocation",
            {
                "id": f"{name}-{relation}-{other}",
                "rsc": resource_id,
                "with-rsc": resource_of(topology, other),
                "score": score,
            },
        )


def migration_orders(topology: Topology, name: str, machine: str) -> Iterator[ET.Element]:
    """Yield the order constraints of the service ``name`` again, this time for its virtual machine resource.

    An order on a group does not apply to the live migration of a member. Without these, ``machine`` could migrate to a
    node that has just joined and has not yet mounted its file system.
    """
    for first in topology.services[name].after:
        yield ET.Element(
            "rsc_order",
            {
                "id": f"{machine}-after-{first}",
                "first": resource_of(topology, first),
                "then": machine,
                "kind": "Mandatory",
            },
        )
