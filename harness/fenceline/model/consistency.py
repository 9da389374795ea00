"""What must hold between the fields of a topology. Each problem starts with the path to its field."""

from __future__ import annotations

from itertools import combinations
from typing import TYPE_CHECKING

from fenceline.model.addressing import (
    CLIENT_NAME,
    MAX_OF_ROLE,
    VIP_FIRST,
    address,
    bmc_address,
    longest_prefix,
)
from fenceline.model.cluster_rules import cluster_problems
from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.declared_rules import declared_problems
from fenceline.model.fencing_rules import fencing_problems
from fenceline.model.machines import machine_problems
from fenceline.model.placement import placement_problems
from fenceline.model.stack import stacks_with
from fenceline.model.stack_rules import stack_problems
from fenceline.model.storage import StorageKind, storage_kinds_in, storage_kinds

if TYPE_CHECKING:
    from fenceline.model.service import Filesystem
    from fenceline.model.shape import Shape


def problems(topology: Shape) -> list[str]:
    """Everything that is inconsistent in ``topology``, one line each; empty if nothing is."""
    return [*_networks(topology), *_nodes(topology), *_addresses(topology), *_storage(topology),
            *fencing_problems(topology),
            *_services(topology), *_daemons(topology), *declared_problems(topology), *placement_problems(topology),
            *cluster_problems(topology), *machine_problems(topology), *stack_problems(topology)]


def _networks(topology: Shape) -> list[str]:
    found = []
    for role, use in (("heartbeat", "the members hear each other there"),
                      ("management", "Fenceline reaches the machines there, with fencing devices and without")):
        if not topology.networks_with(role):
            found.append(f"networks: no network has the role {role}: {use}")
    if topology.services and not topology.networks_with("service"):
        found.append("networks: services need a network with the role service")
    for role in ("management", "storage", "service"):
        if len(topology.networks_with(role)) > 1:
            found.append(f"networks: more than one network has the role {role}")
    prefix = longest_prefix(node.role for node in topology.nodes.values())
    for name, network in topology.networks.items():
        if network.subnet.prefixlen > prefix:
            found.append(f"networks.{name}.subnet: {network.subnet} is too small, take a /{prefix}")
        if not network.subnet.is_private:
            found.append(f"networks.{name}.subnet: {network.subnet} is not a private range")
        if network.subnet.is_loopback:
            found.append(f"networks.{name}.subnet: {network.subnet} is the loopback range")
    for (one, a), (other, b) in combinations(topology.networks.items(), 2):
        if a.subnet.overlaps(b.subnet):
            found.append(f"networks.{other}.subnet: {b.subnet} overlaps with networks.{one}.subnet {a.subnet}")
    return found


def _own_addresses(topology: Shape, network: str) -> dict[object, str]:
    """{address: the machine that has it of its own}."""
    return {address(topology, node, network): node for node in topology.nodes_in(network)}


def _addresses(topology: Shape) -> list[str]:
    found = []
    for name, node in topology.nodes.items():
        for network, told in node.addresses.items():
            path = f"nodes.{name}.addresses.{network}"
            if network not in topology.networks_of(name):
                found.append(f"{path}: {name} is not plugged into {network!r}")
            elif told not in topology.networks[network].subnet:
                found.append(f"{path}: {told} is not in {topology.networks[network].subnet}")
        for network in topology.networks_with("management"):
            if node.bmc is not None and node.bmc not in topology.networks[network].subnet:
                found.append(f"nodes.{name}.bmc: {node.bmc} is not in {topology.networks[network].subnet}")
    if found:
        return found
    for network in topology.networks:
        seen: dict[object, str] = {}
        for node in topology.nodes:
            if network in topology.networks_of(node):
                own = address(topology, node, network)
                if seen.setdefault(own, node) != node:
                    found.append(f"nodes.{node}.addresses.{network}: {own} is {seen[own]}'s already")
        for node in topology.service_nodes if topology.networks[network].role == "management" else ():
            own = bmc_address(topology, node)
            if seen.setdefault(own, f"the BMC of {node}") != f"the BMC of {node}":
                found.append(f"nodes.{node}.bmc: {own} is {seen[own]}'s already")
    return found


def _nodes(topology: Shape) -> list[str]:
    found = []
    if not topology.cluster_nodes:
        found.append("nodes: no node has the role cluster")
    for role, most in MAX_OF_ROLE.items():
        count = len(topology.nodes_with(role))
        if count > most:
            found.append(f"nodes: {count} machines with the role {role}, at most {most} are supported")
    if CLIENT_NAME in topology.nodes:
        found.append(f"nodes.{CLIENT_NAME}: this name means Fenceline's own address among the clients")
    for name, node in topology.nodes.items():
        for network in node.networks or ():
            if network not in topology.networks:
                found.append(f"nodes.{name}.networks: there is no network {network!r}; "
                             f"there are {', '.join(topology.networks)}")
        if node.networks is not None:
            for management in topology.networks_with("management"):
                if management not in node.networks:
                    found.append(f"nodes.{name}.networks: {management!r} (management) is missing; "
                                 "the harness reaches the node through it")
        if node.memory < 192 * 2**20:
            found.append(f"nodes.{name}.memory: {node.memory // 2**20}M is too little to boot, take at least 256M")
    return found


def _storage(topology: Shape) -> list[str]:
    found = [problem for kind in storage_kinds_in(topology) for problem in kind.problems(topology)]
    served: dict[str, StorageKind] = {}
    for kind in storage_kinds_in(topology):
        host = kind.host(topology)
        if host in served:
            found.append(f"storage.{kind.name}.{kind.host_field}: {host!r} is {served[host].host_title} already; its "
                         "disks are numbered once")
        elif host is not None:
            served[host] = kind
    return found


def _real_servers(topology: Shape, path: str, names: tuple[str, ...]) -> list[str]:
    if not names:
        return [f"{path}.real_servers: needs at least one machine with the role real-server"]
    return [f"{path}.real_servers: there is no machine {name!r} with the role real-server; there are "
            f"{', '.join(topology.nodes_with('real-server')) or 'none'}"
            for name in names if name not in topology.nodes_with("real-server")]


def _daemons(topology: Shape) -> list[str]:
    return [problem for kind in DAEMON_KINDS.values() for problem in kind.problems(topology)]


def _disk(topology: Shape, path: str, part: Filesystem) -> list[str]:
    words = [kind.disk_field for kind in storage_kinds()]
    if len(part.disks) != 1:
        return [f"{path}: say one of {', '.join(words[:-1])} and {words[-1]}"]
    (word, name), = part.disks.items()
    kind = next(kind for kind in storage_kinds() if kind.disk_field == word)
    found = topology.disk_of(part)
    if found is None:
        return [f"{path}.{word}: there is no {kind.disk_noun} {name!r} in {kind.disks_path}"]
    return [f"{path}.{word}: the {kind.disk_noun} {name!r} has no file system"] if found[1].filesystem is None else []


def _services(topology: Shape) -> list[str]:
    found = []
    services = topology.networks_with("service")
    seen_vips: dict[object, str] = {}
    seen_mounts: dict[str, str] = {}
    seen_disks: dict[tuple[str, str], str] = {}
    for name, service in topology.services.items():
        for index, part in enumerate(service.group):
            path = f"services.{name}.group.{index}"
            if part.kind == "vip" and services:
                subnet = topology.networks[services[0]].subnet
                if part.address not in subnet:
                    found.append(f"{path}.address: {part.address} is not in the service network {subnet}")
                elif part.address in (own := _own_addresses(topology, services[0])):
                    found.append(f"{path}.address: {part.address} is {own[part.address]}'s own; those of .{VIP_FIRST} "
                                 "and above are free")
                elif part.address == subnet.broadcast_address:
                    found.append(f"{path}.address: {part.address} is the broadcast address of the service network")
                if part.address in seen_vips:
                    found.append(f"{path}.address: {part.address} is {seen_vips[part.address]}'s already")
                seen_vips[part.address] = name
            if part.kind == "filesystem":
                # mounts are told apart by where they are
                if part.mountpoint in seen_mounts:
                    found.append(f"{path}.mountpoint: {part.mountpoint} is {seen_mounts[part.mountpoint]}'s already")
                seen_mounts[part.mountpoint] = name
                for disk in part.disks.items():
                    if seen_disks.setdefault(disk, name) != name:
                        found.append(f"{path}.{disk[0]}: {disk[1]!r} is {seen_disks[disk]}'s already")
                found += _disk(topology, path, part)
            if part.kind == "virtual-server" and not topology.stack.moves_addresses_only:
                found.append(f"{path}: a virtual-server is for the stack {stacks_with('moves_addresses_only')}")
            if part.kind == "virtual-server" or (part.kind == "daemon" and part.about.is_proxy):
                found += _real_servers(topology, path, part.real_servers)
            elif part.kind == "daemon" and part.real_servers:
                found.append(f"{path}.real_servers: {part.name} answers itself")
            elif part.kind == "daemon" and part.about.stored_data and service.filesystem is None:
                found.append(f"{path}: {part.name} keeps {part.about.stored_data} on the group's file system, and there is "
                             "none")
            elif part.kind == "daemon" and part.document_root is None and service.filesystem is None:
                found.append(f"{path}.document_root: needed, as the group has no file system")
        if service.daemon and service.virtual_server:
            found.append(f"services.{name}.group: either a daemon or a virtual-server")
        for node in service.domain.nodes:
            if node not in topology.service_nodes:
                found.append(f"services.{name}.domain.nodes: there is no cluster node {node!r}")
        if service.domain.restricted and not service.domain.nodes:
            found.append(f"services.{name}.domain.restricted: needs nodes")
    return found
