"""The services of a provisioned cluster: what the user declares, over what discovery proposes."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Any

from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.installation.provision_cache import ProvisionResult, RunningUnit
from fenceline.model.stack import STACKS
from fenceline.model.topology import Topology

#: The probe of a database with a login. Clients need the primary, so PostgreSQL's fails on a replica.
DATABASE_PROBES = {"pgsql": "select 1 / (not pg_is_in_recovery())::int", "mysql": "SELECT @@hostname"}
#: The units that listen on every server.
_SYSTEM_UNITS = ("ssh", "sshd", "rpcbind", "rpc-statd")


def describe_cluster(blank: Topology, result: ProvisionResult, own_stack: object) -> dict[str, Any]:
    """Return the sections of the topology for the cluster on the disks of ``result``.

    Args:
        blank: The machines, with the user's ``provision.applications``.
        result: What discovery has found.
        own_stack: The user's unvalidated section ``stack``.

    Raises:
        ValueError: If nothing was discovered or declared, or the declaration does not fit the machines. The message
            has the field and the remedy.
    """
    assert blank.provision is not None
    stack, applications = own_stack if isinstance(own_stack, dict) else {}, blank.provision.applications
    if (model := STACKS.get(str(stack.get("kind")))) and not model.is_known:
        description = _declared(blank, result.units, stack, applications)
    elif result.problem:
        raise ValueError(f"{result.problem}\n{_proposal(result.units)}")
    else:
        description = copy.deepcopy(result.description)
    services, replicates = description["services"], STACKS[description["stack"]["kind"]].replicates
    for name, fields in applications.items():
        if name not in services:
            raise ValueError(f"no service {name!r} was discovered; there are {', '.join(services)}")
        _apply(name, services[name], dict(fields), replicates)
    for name, guarantees in result.guarantees.items():
        resources = [
            entry for entry in services.get(name, {}).get("group", ()) if _protocol(entry) in DATABASE_PROTOCOLS
        ]
        if resources and "records" not in resources[0]:
            services[name]["guarantees"] = guarantees
    return description


def _protocol(resource: Mapping[str, Any]) -> object:
    return next(iter(resource["probe"]), None) if isinstance(resource.get("probe"), dict) else None


def _declared(
    blank: Topology, running: Mapping[str, RunningUnit], stack: dict[str, Any], applications: Mapping[str, Any]
) -> dict[str, Any]:
    units = stack["units"] if isinstance(stack.get("units"), list) else []
    if not units or len(applications) != 1 or not all("port" in fields for fields in applications.values()):
        raise ValueError(
            f"stack.units, and one of provision.applications with its port, are required\n{_proposal(running)}"
        )
    for unit in (unit for unit in units if str(unit) not in running):
        raise ValueError(
            f"stack.units: {unit} did not run on {blank.cluster_nodes[0]}; there were {', '.join(running)}"
        )
    ((name, fields),) = applications.items()
    sockets = [(unit, port) for unit in reversed(units) for port in running[unit].ports]
    if not sockets:
        raise ValueError(f"stack.units: none listened on a TCP port that clients can reach\n{_proposal(running)}")
    unit, port = min(sockets, key=lambda socket: socket[1] != fields["port"])
    resource = {"kind": "resource", "agent": f"systemd:{unit}", "process": running[unit].process, "port": port}
    processes = {unit: running[unit].process for unit in units}
    return {
        "stack": {"kind": stack["kind"], "provisioned": True, "processes": processes},
        "fencing": {"method": "none"},
        "storage": blank.storage.model_dump(mode="json"),
        "services": {name: {"group": [resource], "endpoints": list(blank.cluster_nodes), "domain": {"ordered": False}}},
    }


def _proposal(running: Mapping[str, RunningUnit]) -> str:
    """Return the beginning of a declaration, from the units that listen."""
    listening = {name: unit for name, unit in running.items() if unit.ports and name not in _SYSTEM_UNITS}
    name, port = next(((name, min(unit.ports)) for name, unit in listening.items()), ("NAME", "PORT"))
    return (
        "Correct the playbook or script, or declare the service (how-to/any-service.md), which keeps the disks:\n"
        f"  stack: {{kind: declared, units: [{', '.join(listening) or 'UNIT'}], leader: COMMAND}}\n"
        f"  provision: {{applications: {{{name}: {{port: {port}, probe: ..., records: ...}}}}}}"
    )


def _apply(name: str, service: dict[str, Any], fields: dict[str, Any], replicates: bool) -> None:
    """Change ``service`` by the ``fields`` of its entry in ``provision.applications``."""
    group = service["group"]
    if "address" in fields and "endpoints" in fields:
        raise ValueError(f"provision.applications.{name}: set either address or endpoints")
    if "address" in fields or "endpoints" in fields:
        group[:] = [entry for entry in group if entry["kind"] != "vip"]
        group += [{"kind": "vip", "address": fields.pop("address")}] if "address" in fields else []
        service["endpoints"] = fields.pop("endpoints", [])
    resources = sorted((entry for entry in group if entry["kind"] == "resource"), key=lambda each: "probe" not in each)
    if not resources:
        resources = [{"kind": "resource", "agent": f"systemd:{fields.get('process', name)}"}]
        group += resources
    resource = resources[0]
    if replicates and "port" in fields and "client_port" not in fields:  # another port than its own is a proxy's
        port = fields.pop("port")
        fields["client_port"] = None if port == resource["port"] else port
    if isinstance(fields.get("login"), dict):
        fields["login"] = {"tls": resource.get("login", {}).get("tls", False)} | fields["login"]
        if (protocol := resource.get("probe", {}).get("ready")) in DATABASE_PROBES:
            resource["probe"] = {protocol: DATABASE_PROBES[protocol]}
        resource["writable"] = "records" not in fields
    resource |= ({"writable": False} if "records" in fields else {}) | fields
    for entry in group:
        entry.pop("probe_port", None)
