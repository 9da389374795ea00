"""Generation of ha.cf, authkeys and haresources for a topology.

See ha.cf(5), authkeys(5) and the comments in Heartbeat's ResourceManager script.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import permutations

from fenceline.model.addressing import address, bmc_address, device, ping_address, service_subnet
from fenceline.model.declared_daemons import AgentResource
from fenceline.model.fencing import BMC_USER, IPMI
from fenceline.model.topology import Daemon, Filesystem, Resource, Service, Topology, Vip
from fenceline.stacks.heartbeat.settings import settings_of
from fenceline.storage.mounting import mount_of

LOG, DEBUG_LOG = "/var/log/ha-log", "/var/log/ha-debug"
OCF_CONF = "/etc/ha.d/conf/OCF/{agent}/{instance}"
IPFAIL = "/usr/libexec/heartbeat/ipfail"
#: The directives of ha.cf that are times. The topology has the same names for them.
TIMEOUTS = ("keepalive", "warntime", "deadtime", "initdead", "deadping")


def ha_cf(topology: Topology, node: str, bmc_password: str) -> str:
    """Return the text of ha.cf for ``node``. Interface names may differ between nodes."""
    stack = settings_of(topology)
    lines = [
        f"logfile {LOG}",
        f"debugfile {DEBUG_LOG}",
        "logfacility none",
    ]
    for name in TIMEOUTS:
        if (seconds := getattr(stack, name)) is not None:
            lines.append(f"{name} {format_time(seconds)}")
    lines.append(f"udpport {stack.udpport}")
    for network in topology.networks_with("heartbeat"):
        interface = device(topology, node, network)
        if stack.media == "bcast":
            lines.append(f"bcast {interface}")
        elif stack.media == "mcast":
            lines.append(f"mcast {interface} {stack.mcast_group} {stack.udpport} 1 0")  # TTL 1, no loopback
        else:
            lines += [
                f"ucast {interface} {address(topology, peer, network)}"
                for peer in topology.cluster_nodes
                if peer != node
            ]
    lines.append(f"auto_failback {'on' if auto_failback(topology) else 'off'}")
    lines += [f"node {member}" for member in topology.cluster_nodes]
    lines += [f"ping {ping_address(topology, name)}" for name in stack.ping]
    lines += [
        f"ping_group {group} {' '.join(str(ping_address(topology, name)) for name in names)}"
        for group, names in stack.ping_group.items()
    ]
    if stack.ipfail:
        lines += [f"respawn hacluster {IPFAIL}", "apiauth ipfail gid=haclient uid=hacluster"]
    if IPMI in topology.fencing.devices:
        # Give each node only its peer's BMC. Of several devices Heartbeat uses the last, even if it is the wrong BMC.
        lines += [
            f"stonith_host {fencing_node} external/ipmi {target} {bmc_address(topology, target)} {BMC_USER} "
            f"{bmc_password} lanplus"
            for fencing_node, target in permutations(topology.cluster_nodes, 2)
        ]
    lines += [
        f"{directive} {value}"
        for directive, values in stack.extra.items()
        for value in ([values] if isinstance(values, str) else values)
    ]
    lines.append("crm no")
    return "\n".join(lines) + "\n"


def auto_failback(topology: Topology) -> bool:
    """Return whether services move back to their preferred node when it returns."""
    return any(service.domain.failback for service in topology.services.values())


def authkeys(method: str, secret: str) -> str:
    """Return the text of authkeys, which needs mode 600. The method crc has no secret."""
    return f"auth 1\n1 {method}{'' if method == 'crc' else ' ' + secret}\n"


def haresources(topology: Topology) -> str:
    """Return the text of haresources, which is the same on both nodes: one line per service."""
    return "".join(
        f"{preferred_node(topology, name)} {' '.join(resource_specs(topology, name, service))}\n"
        for name, service in topology.services.items()
    )


def preferred_node(topology: Topology, service: str) -> str:
    """Return the node that starts the haresources line of ``service``."""
    return topology.preferred_nodes(service)[0]


def resource_specs(topology: Topology, name: str, service: Service) -> list[str]:
    """Return the haresources entries of the resources of ``service``, in start order."""
    return [_resource_spec(topology, name, resource) for resource in service.group]


def _resource_spec(topology: Topology, name: str, resource: Resource) -> str:
    """Return the haresources entry of ``resource``. A file system on DRBD has a drbddisk entry before it."""
    if isinstance(resource, Vip):
        # Without the interface, a stop leaves the address on one that is down.
        interface = device(topology, topology.cluster_nodes[0], topology.networks_with("service")[0])
        return f"IPaddr2::{resource.address}/{service_subnet(topology).prefixlen}/{interface}"
    if isinstance(resource, Filesystem):
        mount = mount_of(topology, resource)
        promoted = f"drbddisk::{resource.drbd} " if resource.drbd is not None else ""
        return f"{promoted}Filesystem::{mount.device}::{resource.mountpoint}::{mount.fstype}::{mount.options}"
    if not isinstance(resource, (Daemon, AgentResource)):
        raise TypeError(f"heartbeat has no {resource.kind}")
    kind, _, agent = resource.agent.rpartition(":")
    return f"OCF::{agent}::{ocf_instance(name, resource)}" if kind.startswith("ocf") else agent


def ocf_instance(service: str, resource: Daemon | AgentResource) -> str:
    """Return the name of the parameter file of an OCF resource."""
    return f"{service}-{resource.kind}"


def ocf_conf(resource: Daemon | AgentResource, parameters: Mapping[str, str]) -> tuple[str, str]:
    """Return (agent name, text of the parameter file) for Heartbeat's OCF wrapper."""
    lines = ["OCF_ROOT=/usr/lib/ocf", *(f"OCF_RESKEY_{name}={value}" for name, value in parameters.items())]
    return resource.agent.rpartition(":")[2], "\n".join(lines) + "\n"


def format_time(seconds: float) -> str:
    """Format a time for ha.cf: whole seconds, or milliseconds with the unit."""
    return f"{seconds:.0f}" if seconds == int(seconds) else f"{seconds * 1000:.0f}ms"
