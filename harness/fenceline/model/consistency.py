"""Validation across the fields of a topology. Each problem starts with the path to its field."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations
from typing import TYPE_CHECKING

from fenceline.model.addressing import (
    CLIENT_NAME,
    IPV6_PREFIX_LENGTH,
    MAX_OF_ROLE,
    VIP_FIRST,
    address,
    bmc_address,
    longest_prefix,
)
from fenceline.model.balancer_rules import balancer_problems
from fenceline.model.cluster_rules import cluster_problems
from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.declared_daemon_rules import declared_problems
from fenceline.model.fencing_rules import fencing_problems
from fenceline.model.placement_rules import placement_problems
from fenceline.model.site_rules import site_problems
from fenceline.model.stack import stacks_with
from fenceline.model.stack_rules import stack_problems
from fenceline.model.storage import StorageKind, storage_kinds, storage_kinds_in
from fenceline.model.virtual_machines import virtual_machine_problems
from fenceline.model.workload_placement import workload_problems

if TYPE_CHECKING:
    from fenceline.model.service import Filesystem, Resource, Service, Vip
    from fenceline.model.topology_fields import NetworkRole, TopologyFields

#: The network roles that every topology needs, each with the reason.
_REQUIRED_NETWORKS: dict[NetworkRole, str] = {
    "heartbeat": "it carries the members' heartbeats",
    "management": "Fenceline needs it to reach the machines, even without fence devices",
}
#: The memory below which a guest does not boot.
_MIN_MEMORY_BYTES = 192 * 2**20
#: The first host number in an IPv6 subnet that no machine has.
_FIRST_FREE_IPV6 = 0x1000
#: The roles that at most one network may have.
_SINGLE_NETWORKS: tuple[NetworkRole, ...] = ("management", "storage", "service")


def topology_problems(topology: TopologyFields) -> list[str]:
    """Return all inconsistencies in ``topology``, one line each."""
    return [
        *_network_problems(topology),
        *_node_problems(topology),
        *site_problems(topology),
        *balancer_problems(topology),
        *_address_problems(topology),
        *_storage_problems(topology),
        *fencing_problems(topology),
        *_service_problems(topology),
        *_daemon_problems(topology),
        *declared_problems(topology),
        *placement_problems(topology),
        *cluster_problems(topology),
        *virtual_machine_problems(topology),
        *stack_problems(topology),
        *workload_problems(topology),
        *_data_problems(topology),
        *topology.installer.problems(),
        *_variation_problems(topology),
        *_upgrade_problems(topology),
    ]


def _data_problems(topology: TopologyFields) -> Iterator[str]:
    """Yield a line for each service whose ``data`` cannot be written or cached."""
    for name, service in topology.services.items():
        if service.data is None:
            continue
        if not (service.filesystem or service.local_disk):
            yield f"services.{name}.data: needs a file system or a local_disk; with provision, let the playbook load it"
        elif service.port is None or not service.has_address:
            yield f"services.{name}.data: needs a service that clients can reach: give it an address and a port"


def _variation_problems(topology: TopologyFields) -> Iterator[str]:
    variation = topology.variation
    of_upgrade = {"upgrade.variation": topology.upgrade.variation} if topology.upgrade else {}
    for section, each in ({"variation": variation} | of_upgrade).items():
        for place in each.files:
            node = place[: place.index("/")].removesuffix(":")
            if node and node not in topology.nodes:
                yield f"{section}.files: there is no node {node!r}; there are {', '.join(topology.nodes)}"
    for service, node in variation.start_on.items():
        if service not in topology.services or node not in topology.service_nodes:
            yield f"variation.start_on.{service}: name a service, and a node that can run it"


def _upgrade_problems(topology: TopologyFields) -> Iterator[str]:
    if topology.upgrade is None:
        return
    if topology.upgrade.variation.start_on:
        yield "upgrade.variation.start_on: an upgrade moves no service: remove it"


def _network_problems(topology: TopologyFields) -> list[str]:
    problems = []
    for role, reason in _REQUIRED_NETWORKS.items():
        # Some stacks send their heartbeats over the service network.
        is_optional = role == "heartbeat" and (topology.stack.replicates or not topology.installer.sets_up_software)
        if not (topology.networks_with(role) or is_optional):
            problems.append(f"networks: no network has the role {role}: {reason}")
    if topology.services and not topology.networks_with("service"):
        problems.append("networks: services need a network with the role service")
    for role in _SINGLE_NETWORKS:
        has_paths = role == "storage" and any(kind.is_multipath(topology) for kind in storage_kinds_in(topology))
        if len(topology.networks_with(role)) > 1 and not has_paths:
            remedy = ": for a subnet in each site, give one network site_subnets" if role == "service" else ""
            problems.append(f"networks: more than one network has the role {role}{remedy if topology.sites else ''}")
    prefix = longest_prefix(node.role for node in topology.nodes.values())
    for name, network in topology.networks.items():
        if network.subnet.prefixlen > prefix:
            problems.append(f"networks.{name}.subnet: {network.subnet} is too small, use a /{prefix}")
        if not network.subnet.is_private:
            problems.append(f"networks.{name}.subnet: {network.subnet} is not a private range")
        if network.subnet.is_loopback:
            problems.append(f"networks.{name}.subnet: {network.subnet} is the loopback range")
        problems += _subnet6_and_bond_problems(topology, name)
    for (first_name, first), (second_name, second) in combinations(topology.networks.items(), 2):
        if first.subnet.overlaps(second.subnet):
            problems.append(
                f"networks.{second_name}.subnet: {second.subnet} overlaps with networks.{first_name}.subnet "
                f"{first.subnet}"
            )
    return problems


def _subnet6_and_bond_problems(topology: TopologyFields, name: str) -> Iterator[str]:
    network, path = topology.networks[name], f"networks.{name}"
    if network.subnet6 is not None and network.role != "service":
        yield f"{path}.subnet6: only the service network can have IPv6"
    if network.subnet6 is not None and (
        network.subnet6.prefixlen != IPV6_PREFIX_LENGTH or not network.subnet6.is_private
    ):
        yield f"{path}.subnet6: {network.subnet6} is not a private /64, such as fd00:1::/64"
    if network.bond is not None and network.role == "management":
        yield f"{path}.bond: the management network cannot have one, because Fenceline repairs a bond through it"
    if network.bond is not None and network.bond.monitor == "arp" and len(topology.cluster_nodes) < 2:
        yield f"{path}.bond.monitor: arp needs a second member to answer"


def _fixed_addresses(topology: TopologyFields, network: str) -> dict[object, str]:
    """Return {address: machine} for the fixed addresses in ``network``."""
    return {address(topology, node, network): node for node in topology.nodes_in(network)}


def _address_problems(topology: TopologyFields) -> list[str]:
    problems = []
    for name, node in topology.nodes.items():
        for network, configured in node.addresses.items():
            path = f"nodes.{name}.addresses.{network}"
            if network not in topology.networks_of(name):
                problems.append(f"{path}: {name} is not plugged into {network!r}")
            elif configured not in (subnet := topology.networks[network].subnet_in(node.site)):
                problems.append(f"{path}: {configured} is not in {subnet}")
        for network in topology.networks_with("management"):
            if node.bmc is not None and node.bmc not in topology.networks[network].subnet:
                problems.append(f"nodes.{name}.bmc: {node.bmc} is not in {topology.networks[network].subnet}")
    if problems:
        return problems
    for network in topology.networks:
        owners: dict[object, str] = {}
        for name in topology.nodes:
            if network in topology.networks_of(name):
                node_address = address(topology, name, network)
                if owners.setdefault(node_address, name) != name:
                    problems.append(
                        f"nodes.{name}.addresses.{network}: {node_address} is already used by {owners[node_address]}"
                    )
        if topology.networks[network].role != "management":
            continue
        for name in topology.service_nodes:
            node_address = bmc_address(topology, name)
            if owners.setdefault(node_address, f"the BMC of {name}") != f"the BMC of {name}":
                problems.append(f"nodes.{name}.bmc: {node_address} is already used by {owners[node_address]}")
    return problems


def _node_problems(topology: TopologyFields) -> list[str]:
    problems = []
    if not topology.cluster_nodes:
        problems.append("nodes: no node has the role cluster")
    for role, limit in MAX_OF_ROLE.items():
        count = len(topology.nodes_with(role))
        if count > limit:
            problems.append(f"nodes: {count} machines with the role {role}, at most {limit} are supported")
    if topology.names == "dns" and any(map(topology.has_cloud_image, topology.nodes)):
        problems.append("names: dns is not supported with guest.image")
    if CLIENT_NAME in topology.nodes:
        problems.append(f"nodes.{CLIENT_NAME}: this name is reserved for Fenceline's own client address")
    for name, node in topology.nodes.items():
        for network in node.networks or ():
            if network not in topology.networks:
                problems.append(
                    f"nodes.{name}.networks: there is no network {network!r}; there are {', '.join(topology.networks)}"
                )
        if node.networks is not None:
            for management in topology.networks_with("management"):
                if management not in node.networks:
                    problems.append(
                        f"nodes.{name}.networks: {management!r} (management) is missing; "
                        "the harness reaches the node through it"
                    )
        if node.memory < _MIN_MEMORY_BYTES:
            problems.append(f"nodes.{name}.memory: {node.memory // 2**20}M is too little to boot, use at least 256M")
    return problems


def _storage_problems(topology: TopologyFields) -> list[str]:
    problems = [problem for kind in storage_kinds_in(topology) for problem in kind.problems(topology)]
    served: dict[str, StorageKind] = {}
    for kind in storage_kinds_in(topology):
        host = kind.host(topology)
        if host in served:
            problems.append(
                f"storage.{kind.name}.{kind.host_field}: {host!r} is already {served[host].host_title}; a host can "
                "serve only one kind of storage"
            )
        elif host is not None:
            served[host] = kind
    return problems


def _real_server_problems(topology: TopologyFields, path: str, names: tuple[str, ...]) -> list[str]:
    if not names:
        return [f"{path}.real_servers: needs at least one machine with the role real-server"]
    return [
        f"{path}.real_servers: there is no machine {name!r} with the role real-server; there are "
        f"{', '.join(topology.nodes_with('real-server')) or 'none'}"
        for name in names
        if name not in topology.nodes_with("real-server")
    ]


def _daemon_problems(topology: TopologyFields) -> list[str]:
    return [problem for kind in DAEMON_KINDS.values() for problem in kind.problems(topology)]


def _disk_problems(topology: TopologyFields, path: str, filesystem: Filesystem) -> list[str]:
    disk_fields = [kind.disk_field for kind in storage_kinds()]
    if len(filesystem.disks) != 1:
        return [f"{path}: set exactly one of {', '.join(disk_fields[:-1])} and {disk_fields[-1]}"]
    ((field, name),) = filesystem.disks.items()
    kind = next(kind for kind in storage_kinds() if kind.disk_field == field)
    kind_and_disk = topology.disk_of(filesystem)
    if kind_and_disk is None:
        return [f"{path}.{field}: there is no {kind.disk_noun} {name!r} in {kind.disks_path}"]
    return (
        [f"{path}.{field}: the {kind.disk_noun} {name!r} has no file system"]
        if kind_and_disk[1].filesystem is None and topology.installer.sets_up_software
        else []
    )


def _vip_problems(topology: TopologyFields, path: str, vip: Vip, network: str) -> list[str]:
    problems = []
    subnets = topology.networks[network].subnets
    subnet = next((each for each in subnets if vip.address in each), subnets[0])
    if vip.address.version == 6:
        return list(_ipv6_vip_problems(topology, path, vip, network))
    if vip.address not in subnet:
        problems.append(f"{path}.address: {vip.address} is not in the service network {subnet}")
    elif vip.address in (fixed := _fixed_addresses(topology, network)):
        problems.append(
            f"{path}.address: {vip.address} is the fixed address of {fixed[vip.address]}; addresses from "
            f".{VIP_FIRST} up are free"
        )
    elif vip.address == subnet.broadcast_address:
        problems.append(f"{path}.address: {vip.address} is the broadcast address of the service network")
    return problems


def _ipv6_vip_problems(topology: TopologyFields, path: str, vip: Vip, network: str) -> Iterator[str]:
    subnet = topology.networks[network].subnet6
    if subnet is None or vip.address not in subnet:
        yield f"{path}.address: {vip.address} is not in networks.{network}.subnet6; set that to its /64"
    elif int(vip.address) - int(subnet.network_address) < _FIRST_FREE_IPV6:
        yield f"{path}.address: {vip.address} may be a fixed address; those from ::{_FIRST_FREE_IPV6:x} up are free"
    if not topology.stack.supports_ipv6:
        yield f"{path}.address: an IPv6 address is for the stack {stacks_with('supports_ipv6')}"
    service = next(service for service in topology.services.values() if any(vip is own for own in service.vips))
    for resource in service.group:
        is_ipv4_only = resource.kind == "daemon" and not resource.daemon_kind.supports_ipv6
        if is_ipv4_only or resource.kind == "virtual-server":
            yield f"{path}.address: Fenceline sets up {getattr(resource, 'name', resource.kind)} only for IPv4"


def _application_problems(topology: TopologyFields, path: str, service: Service, resource: Resource) -> list[str]:
    problems = []
    if resource.kind == "virtual-server" and not topology.stack.moves_addresses_only:
        problems.append(f"{path}: a virtual-server is for the stack {stacks_with('moves_addresses_only')}")
    if resource.kind == "virtual-server" or (resource.kind == "daemon" and resource.daemon_kind.is_proxy):
        problems += _real_server_problems(topology, path, resource.real_servers)
    elif resource.kind == "daemon" and resource.real_servers:
        problems.append(f"{path}.real_servers: {resource.name} is not a proxy and has no real servers")
    elif resource.kind == "daemon" and resource.daemon_kind.stored_data and service.filesystem is None:
        problems.append(
            f"{path}: {resource.name} keeps {resource.daemon_kind.stored_data} on the group's file system, and there "
            "is none"
        )
    elif resource.kind == "daemon" and resource.document_root is None and service.filesystem is None:
        problems.append(f"{path}.document_root: required, because the group has no file system; name a local folder")
    has_space = service.filesystem is not None and " " in service.filesystem.mountpoint
    if has_space and resource.kind == "daemon" and resource.document_root is None:
        problems.append(f"{path}: {resource.name} cannot use a mountpoint with a space: choose another path")
    return problems


def _service_problems(topology: TopologyFields) -> list[str]:
    problems = []
    service_networks = topology.networks_with("service")
    seen_vips: dict[object, str] = {}
    seen_mounts: dict[str, str] = {}
    seen_disks: dict[tuple[str, str], str] = {}
    for name, service in topology.services.items():
        for index, resource in enumerate(service.group):
            path = f"services.{name}.group.{index}"
            if resource.kind == "vip" and service_networks:
                problems += _vip_problems(topology, path, resource, service_networks[0])
                if resource.address in seen_vips:
                    problems.append(
                        f"{path}.address: {resource.address} is already used by {seen_vips[resource.address]}"
                    )
                seen_vips[resource.address] = name
            if resource.kind == "filesystem":
                # observers identify a mount by its mountpoint
                if resource.mountpoint in seen_mounts:
                    problems.append(
                        f"{path}.mountpoint: {resource.mountpoint} is already used by "
                        f"{seen_mounts[resource.mountpoint]}"
                    )
                seen_mounts[resource.mountpoint] = name
                for disk in resource.disks.items():
                    if seen_disks.setdefault(disk, name) != name:
                        problems.append(f"{path}.{disk[0]}: {disk[1]!r} is already used by {seen_disks[disk]}")
                problems += _disk_problems(topology, path, resource)
            if resource.kind == "resource" and resource.local_disk:
                mountpoint = resource.local_disk.mountpoint
                if mountpoint in seen_mounts or resource.local_disk is not service.local_disk:
                    problems.append(f"{path}.local_disk: each service can have one, with a mountpoint of its own")
                seen_mounts[mountpoint] = name
            problems += _application_problems(topology, path, service, resource)
        if service.daemon and service.virtual_server:
            problems.append(f"services.{name}.group: use either a daemon or a virtual-server, not both")
        for node in service.domain.nodes:
            if node not in topology.service_nodes:
                problems.append(f"services.{name}.domain.nodes: there is no cluster node {node!r}")
        if service.domain.restricted and not service.domain.nodes:
            problems.append(f"services.{name}.domain.restricted: needs nodes")
    return problems
