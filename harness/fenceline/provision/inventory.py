"""What a playbook or script learns about the machines: an Ansible inventory, or environment variables."""

from __future__ import annotations

import json
import re
from typing import Any

from fenceline.bring_up.cached_disks import provided_devices
from fenceline.guest.cloud_init import login_user
from fenceline.model.addressing import address, bmc_address, device, free_addresses
from fenceline.model.fencing import BMC_USER
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology

_FREE_ADDRESSES = 16


def free_service_addresses(topology: Topology) -> list[str]:
    """Return addresses of the service network that nothing uses."""
    span = free_addresses(topology, topology.networks_with("service")[0])
    return [str(span[0] + number) for number in range(_FREE_ADDRESSES) if span[0] + number <= span[1]] if span else []


def _host_variables(topology: Topology, node: str) -> dict[str, Any]:
    networks = topology.networks_of(node)
    addresses = {network: str(address(topology, node, network)) for network in networks}
    # Playbooks also configure services with ansible_host, so it is not in the network that only Fenceline uses.
    reachable = (*topology.networks_with("service"), *topology.networks_with("management"))
    return {
        "ansible_host": next(addresses[network] for network in reachable if network in addresses),
        "ansible_python_interpreter": "auto_silent" if topology.has_cloud_image(node) else "/usr/bin/python3",
        "fenceline_user": login_user(topology, node),
        "fenceline_addresses": addresses,
        "fenceline_interfaces": {network: device(topology, node, network) for network in networks},
    } | ({"fenceline_bmc_address": str(bmc_address(topology, node))} if node in topology.service_nodes else {})


def _storage_variables(topology: Topology) -> dict[str, Any]:
    return {
        name: value for kind in storage_kinds_in(topology) for name, value in kind.playbook_variables(topology).items()
    }


def inventory(topology: Topology, bmc_password: str) -> dict[str, Any]:
    """Return the inventory, in the form of Ansible's YAML plug-in."""
    assert topology.provision is not None
    groups = topology.provision.groups
    return {
        "all": {
            "hosts": {node: _host_variables(topology, node) for node in topology.provisioned_nodes},
            "children": {name: {"hosts": dict.fromkeys(nodes)} for name, nodes in groups.items()},
            "vars": {
                **{f"fenceline_{name}": value for name, value in _storage_variables(topology).items()},
                "fenceline_bmc_user": BMC_USER,
                "fenceline_bmc_password": bmc_password,
                "fenceline_disks": provided_devices(topology),
                "fenceline_free_addresses": free_service_addresses(topology),
            },
        }
    }


def script_environment(topology: Topology, bmc_password: str) -> dict[str, str]:
    """Return the environment variables of a script."""
    assert topology.provision is not None
    values = {
        "nodes": " ".join(topology.cluster_nodes),
        "bmc user": BMC_USER,
        "bmc password": bmc_password,
        "free addresses": " ".join(free_service_addresses(topology)),
    }
    for name, value in _storage_variables(topology).items():
        values[name] = value if isinstance(value, str) else " ".join(value)
    values |= {f"group {name}": " ".join(nodes) for name, nodes in topology.provision.groups.items()}
    values |= {f"disk {name}": path for name, path in provided_devices(topology).items()}
    values |= {f"bmc address {node}": str(bmc_address(topology, node)) for node in topology.service_nodes}
    for node in topology.provisioned_nodes:
        for network in topology.networks_of(node):
            values[f"address {node} {network}"] = str(address(topology, node, network))
            values[f"interface {node} {network}"] = device(topology, node, network)
    return {"FENCELINE_" + re.sub(r"\W", "_", name).upper(): value for name, value in values.items()} | {
        name: value if isinstance(value, str) else json.dumps(value)
        for name, value in topology.provision.variables.items()
    }
