"""The address plan of a topology.

These are pure functions, so that the guests' configuration, the virtual networks, the BMCs and the observers agree
without coordination. A machine has the same host number in every network:

- .1 Fenceline (.9 in the service network, where it acts as the client)
- .8 the router of the routed client, a test client that reaches the services from another subnet
- .11 to .26 cluster nodes, continued at .1.11 to .1.94 in larger subnets
- .31 remote nodes, continued at .2.11 to .2.100
- .41 storage hosts, .51 quorum devices, .61 real servers, .71 client machines
- .81 to .90 the test client in each site, in the service network
- .101 to .110 power distribution units, in the management network
- .111 the BMC of node .11, and so on, in the management network
- .128 and above floating addresses
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, IPv6Address
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fenceline.model.topology_fields import NodeRole, TopologyFields

#: How many machines of a role fit in the first 256 addresses. Each other role has ``MAX_HELPERS`` addresses.
_CAPACITY = {"cluster": 16}
MAX_HELPERS = 10
#: For each role, the block of 256 addresses that holds further machines, starting at ``_OVERFLOW_FIRST``.
_OVERFLOW_BLOCK = {"cluster": 1, "remote": 2}
_OVERFLOW_FIRST = 11
#: The largest supported number of machines of each role.
MAX_OF_ROLE: dict[NodeRole, int] = {
    "cluster": 100,
    "remote": 100,
    "storage": MAX_HELPERS,
    "quorum-device": MAX_HELPERS,
    "real-server": MAX_HELPERS,
    "client": MAX_HELPERS,
    "balancer": MAX_HELPERS,
}
VIP_FIRST = 128
IPV6_PREFIX_LENGTH = 64
_FREE_LAST = 239  # higher addresses may be Fenceline's: see ``_free_address``
#: The host number of the first machine of each role.
_FIRST = {
    "cluster": 11,
    "remote": 31,
    "storage": 41,
    "quorum-device": 51,
    "real-server": 61,
    "client": 71,
    "balancer": 91,
}
_BMC_OFFSET = 100
_PDU_FIRST = 101
_HARNESS = 1
CLIENT_NAME = "client"  # used in place of a machine's name for Fenceline's own client address
_CLIENT = 9
_ROUTER = 8
_SITE_CLIENT_FIRST, MAX_SITES = 81, 10


def host_number(topology: TopologyFields, node: str) -> int:
    """Return the offset of ``node``'s default address from the network address."""
    role = topology.nodes[node].role
    number = topology.nodes_with(role).index(node)
    overflow = number - _CAPACITY.get(role, MAX_HELPERS)
    if overflow < 0 or role not in _OVERFLOW_BLOCK:
        return _FIRST[role] + number
    return 256 * _OVERFLOW_BLOCK[role] + _OVERFLOW_FIRST + overflow


def longest_prefix(roles: Iterable[str]) -> int:
    """Return the longest subnet prefix that fits all machines. ``roles`` has one entry per machine."""
    count = Counter(roles)
    return min(
        [24] + [24 - block for role, block in _OVERFLOW_BLOCK.items() if count[role] > _CAPACITY.get(role, MAX_HELPERS)]
    )


def address(topology: TopologyFields, node: str, network: str) -> IPv4Address:
    """Return the fixed address of ``node`` in ``network``."""
    configured = topology.nodes[node].addresses.get(network)
    if configured is not None:
        return configured
    return topology.networks[network].subnet_in(topology.nodes[node].site).network_address + host_number(topology, node)


def management_address(topology: TopologyFields, node: str) -> IPv4Address:
    """Return the address at which SSH reaches ``node``."""
    return address(topology, node, topology.networks_with("management")[0])


def service_subnet(topology: TopologyFields) -> IPv4Network:
    """Return the subnet of the floating addresses."""
    return topology.networks[topology.networks_with("service")[0]].subnet


def vip_with_prefix(topology: TopologyFields, vip: IPv4Address | IPv6Address) -> str:
    """Return ``vip`` with the prefix length of its network, such as "192.168.98.244/24"."""
    return f"{vip}/{service_subnet(topology).prefixlen if vip.version == 4 else IPV6_PREFIX_LENGTH}"


def ipv6_address(topology: TopologyFields, network: str, ipv4: IPv4Address) -> IPv6Address | None:
    """Return the IPv6 address of the host that has ``ipv4`` in ``network``, or None if that has no IPv6 subnet."""
    settings = topology.networks[network]
    if settings.subnet6 is None:
        return None
    return settings.subnet6.network_address + (int(ipv4) - int(settings.subnet.network_address))


def with_ipv6(topology: TopologyFields, network: str, ipv4: IPv4Address) -> list[IPv4Address | IPv6Address]:
    """Return ``ipv4``, and the same host's IPv6 address if ``network`` has an IPv6 subnet."""
    return [ipv4, *filter(None, [ipv6_address(topology, network, ipv4)])]


def ipv6_commands(topology: TopologyFields, network: str, ipv4: IPv4Address, interface: str) -> list[str]:
    """Return the arguments of ``ip`` that give a host its IPv6 addresses in ``network``, if there are any."""
    ipv6 = ipv6_address(topology, network, ipv4)
    # Linux refreshes its neighbour cache only from a link-local address.
    addresses = [ipv6, IPv6Address("fe80::") + int(ipv4)] if ipv6 else []
    return [f"addr replace {each}/{IPV6_PREFIX_LENGTH} dev {interface} nodad" for each in addresses]


def interface_commands(topology: TopologyFields, network: str, ipv4: IPv4Address, interface: str) -> list[str]:
    """Return ``ipv6_commands``, and the arguments of ``ip`` for the routes to the subnets of the other sites."""
    others = (subnet for subnet in topology.networks[network].subnets if ipv4 not in subnet)
    routes = [f"route replace {subnet} dev {interface}" for subnet in others]
    return routes + ipv6_commands(topology, network, ipv4, interface)


def bmc_address(topology: TopologyFields, node: str) -> IPv4Address:
    """Return the address of ``node``'s BMC (UDP 623) in the management network."""
    return topology.nodes[node].bmc or management_address(topology, node) + _BMC_OFFSET


def pdu_address(topology: TopologyFields, pdu: str) -> IPv4Address:
    """Return the address of the power distribution unit ``pdu`` (UDP 161) in the management network."""
    network = topology.networks_with("management")[0]
    return _free_address(topology, network, _PDU_FIRST + list(topology.fencing.pdus).index(pdu))


def harness_address(topology: TopologyFields, network: str) -> IPv4Address:
    """Return Fenceline's own address in ``network``: .9 in the service network, otherwise .1."""
    is_service = topology.networks[network].role == "service"
    return _free_address(topology, network, _CLIENT if is_service else _HARNESS)


def hypervisor_address(topology: TopologyFields) -> IPv4Address:
    """Return the address at which ``fence_virsh`` logs in: that of the harness in the management network."""
    return harness_address(topology, topology.networks_with("management")[0])


def name_server_address(topology: TopologyFields) -> IPv4Address:
    """Return the address of the name server: that of the harness in the management network."""
    return hypervisor_address(topology)


def router_address(topology: TopologyFields, network: str) -> IPv4Address:
    """Return the address of the routed client's router in the service ``network``."""
    return _free_address(topology, network, _ROUTER)


def client_address(topology: TopologyFields, network: str, site: str) -> IPv4Address:
    """Return the address of the test client in ``site`` in the service ``network``. For "", return the router's."""
    if not site:
        return router_address(topology, network)
    return _free_address(topology, network, _SITE_CLIENT_FIRST + topology.sites.index(site), site)


def _free_address(topology: TopologyFields, network: str, number: int, site: str | None = None) -> IPv4Address:
    """Return the address with host ``number`` in ``network``, or a free substitute if the topology has taken it.

    Substitutes start at 250 - ``number`` (249 for 1, 241 for 9) and go down in steps of ten.
    """
    first = topology.networks[network].subnet_in(site).network_address
    taken = taken_addresses(topology, network)
    numbers = (number, *range(250 - number, number, -10))
    return first + next((candidate for candidate in numbers if first + candidate not in taken), number)


def taken_addresses(topology: TopologyFields, network: str) -> dict[IPv4Address, str]:
    """Return {address: owner} for the addresses that the topology sets explicitly: of machines, BMCs and VIPs."""
    owners = {
        configured: name
        for name, node in topology.nodes.items()
        for network_name, configured in node.addresses.items()
        if network_name == network
    }
    owners |= {node.bmc: f"the BMC of {name}" for name, node in topology.nodes.items() if node.bmc is not None}
    owners |= {
        resource.address: name
        for name, service in topology.services.items()
        for resource in service.group
        if resource.kind == "vip" and isinstance(resource.address, IPv4Address)
    }
    return owners


def free_addresses(topology: TopologyFields, network: str) -> tuple[IPv4Address, IPv4Address] | None:
    """Return the first and last address of the longest unused range in ``network``, or None if there is none.

    Other tools may assign their own addresses from this range.
    """
    subnet = topology.networks[network].subnet
    first = subnet.network_address
    taken = set(taken_addresses(topology, network)) | {
        address(topology, node, network) for node in topology.nodes if network in topology.networks_of(node)
    }
    taken.add(harness_address(topology, network))
    if topology.networks[network].role == "service":
        taken |= {client_address(topology, network, site) for site in ("", *topology.sites)}
    taken |= {bmc_address(topology, node) for node in topology.service_nodes}
    taken |= {pdu_address(topology, pdu) for pdu in topology.fencing.pdus}
    longest: list[int] = []
    current: list[int] = []
    for number in range(VIP_FIRST, _FREE_LAST + 1):
        current = [*current, number] if first + number in subnet and first + number not in taken else []
        longest = max(longest, current, key=len)
    return (first + longest[0], first + longest[-1]) if longest else None


def ping_address(topology: TopologyFields, name: str) -> IPv4Address | None:
    """Return the address at which cluster nodes ping ``name``, which is a machine or ``CLIENT_NAME``.

    The address is in a network that all of them share, preferably the service network. None if they share no network.
    """
    members = [set(topology.networks_of(node)) for node in topology.cluster_nodes]
    common = set.intersection(*members) if members else set()
    target_networks = set(topology.networks_with("service")) if name == CLIENT_NAME else set(topology.networks_of(name))
    for role in ("service", "storage", "heartbeat", "management"):
        for network in topology.networks_with(role):
            if network in common & target_networks:
                return harness_address(topology, network) if name == CLIENT_NAME else address(topology, name, network)
    return None


def mac(topology: TopologyFields, node: str, network: str) -> str:
    """Return the MAC address of ``node`` in ``network``. It is locally administered, with QEMU's prefix 52:54:00."""
    number = list(topology.networks).index(network)
    block, last = divmod(host_number(topology, node), 256)
    return f"52:54:00:{0xFE - block:02x}:{number:02x}:{last:02x}"


def node_of_mac(topology: TopologyFields, address: str) -> str | None:
    """Return the node that has the MAC ``address``, or None."""
    for node in topology.nodes:
        for network in topology.networks_of(node):
            if mac(topology, node, network) == address.lower():
                return node
    return None


def device(topology: TopologyFields, node: str, network: str) -> str:
    """Return the name of ``node``'s interface in ``network`` inside the guest.

    Cluster and remote nodes use the network's ``device`` if it is set. Otherwise interfaces are eth0, eth1, ... in the
    order of the topology file, or netN if another network has that name.
    """
    index = topology.networks_of(node).index(network)
    if topology.nodes[node].role not in ("cluster", "remote"):
        return f"eth{index}"
    is_taken = any(other.device == f"eth{index}" for other in topology.networks.values())
    return topology.networks[network].device or f"{'net' if is_taken else 'eth'}{index}"
