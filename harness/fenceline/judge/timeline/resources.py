"""The resources that the judge can observe on a node: mounts, addresses, listening ports and promoted disks."""

from __future__ import annotations

from collections import Counter
from typing import cast

from fenceline.judge.timeline.intervals import Key
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Resource, Service, Topology

#: A member holds this while the stack's ``leader_command`` succeeds there.
LEADER: Key = ("leader", "")
_START_PHRASES = {
    "mount": "mounted {}",
    "address": "took {}",
    "listen": "opened port {}",
    "primary": "promoted {}",
    "leader": "became the leader",
}
_NOUNS = {
    "mount": "the mount of {}",
    "address": "the address {}",
    "listen": "the daemon on port {}",
    "leader": "the lead",
}


def resource_key(resource: Resource) -> Key | None:
    """Return the key that a node holds while it runs ``resource``, or None if the resource is not observable."""
    if resource.kind == "filesystem":
        return ("mount", resource.mountpoint)
    if resource.kind == "vip":
        return ("address", str(resource.address))
    if resource.kind in ("daemon", "resource") and resource.port is not None:
        return ("listen", resource.port)
    return None


def resource_keys(service: Service) -> list[Key]:
    """Return the keys of the resources of ``service``, in group order."""
    return [key for resource in service.group if (key := resource_key(resource)) is not None]


def service_of(topology: Topology, key: Key) -> str | None:
    """Return the name of the service that has the resource ``key``, or None unless exactly one has it."""
    names = [name for name, service in topology.services.items() if key in (LEADER, *resource_keys(service))]
    return names[0] if len(names) == 1 else None


def all_resource_keys(topology: Topology) -> list[Key]:
    """Return the keys of all service resources, and of the underlying disks that nodes must promote."""
    keys = {key for service in topology.services.values() for key in resource_keys(service)}
    keys |= {LEADER} if topology.stack.leader_command else set()
    promoted = (disk for kind in storage_kinds_in(topology) if kind.promotes for disk in kind.disks(topology))
    return sorted(keys | {("primary", disk.name) for disk in promoted}, key=str)


def ownership_keys(topology: Topology, service: str) -> list[Key]:
    """Return the keys that a node must hold to own ``service``, in group order.

    A key that two services share, such as a port, is left out. So is an application that runs on every member.
    """
    if topology.stack.leader_command:
        return [LEADER]
    uses = Counter(key for other in topology.services.values() for key in set(resource_keys(other)))
    keys = [key for key in resource_keys(topology.services[service]) if uses[key] == 1]
    return [key for key in keys if key not in keys_on_every_member(topology)]


def keys_on_every_member(topology: Topology) -> set[Key]:
    """Return the keys of the applications that run on every member, whichever node owns their service."""
    return {("listen", port) for port in resource_manager(topology.stack).ports_on_every_member} | {
        ("listen", daemon.port)
        for service in topology.services.values()
        for daemon in service.daemons
        if daemon.port is not None and (topology.stack.runs_everywhere or daemon is service.promotable)
    }


def resource_groups(topology: Topology) -> dict[str, list[Key]]:
    """Return the keys of each service that has several resources, which the cluster starts in order on one node."""
    groups = {name: ownership_keys(topology, name) for name in topology.services}
    return {name: keys for name, keys in groups.items() if len(keys) > 1 and not topology.stack.runs_everywhere}


def exclusive_mounts(topology: Topology) -> list[Key]:
    """Return the mounts that only one node may hold at a time: all except cluster file systems."""
    mounts = (key for key in all_resource_keys(topology) if key[0] == "mount")
    return [key for key in mounts if key[1] not in topology.cluster_mountpoints]


def exclusive_ports(topology: Topology) -> dict[Key, str]:
    """Return the ports that may be open on only one node, each with a label such as "nginx of web"."""
    return {
        ("listen", cast(int, daemon.port)): f"{daemon.name} of {name}"
        for name, service in topology.services.items()
        for daemon in service.daemons
        if service.active == "one" and ("listen", daemon.port) not in keys_on_every_member(topology)
    }


def addresses(topology: Topology) -> list[Key]:
    """Return the keys of all VIPs."""
    return [key for key in all_resource_keys(topology) if key[0] == "address"]


def vip_key(service: Service) -> Key:
    """Return the key of the VIP of ``service``. Without a VIP, it is a key that no node ever holds."""
    return ("address", str(service.vip.address) if service.vip else "")


def owner_key(topology: Topology, service: str) -> Key:
    """Return the key whose holder serves the clients of ``service``: the leader's, or else that of its VIP."""
    return LEADER if topology.stack.leader_command else vip_key(topology.services[service])


def serves_clients(service: Service) -> bool:
    """Return whether the client observer can probe ``service``: it has a port and an address."""
    if service.is_probed is not None:
        return service.is_probed
    return service.has_address and service.port is not None


def describe_resource(key: Key) -> str:
    """Name the resource ``key`` for a message, such as "the mount of /srv/www"."""
    return _NOUNS[key[0]].format(key[1])


def describe_start(key: Key) -> str:
    """Describe the acquisition of ``key`` for a message, such as "mounted /srv/www"."""
    return _START_PHRASES[key[0]].format(key[1])
