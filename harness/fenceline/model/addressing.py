"""Who has which address in a topology: pure functions, so that the guest's configuration, the fabric, the
BMCs and the observers agree without telling each other.

The host part of an address is the same in every network: cluster nodes .11 to .26, remote nodes .31, storage hosts .41,
quorum devices .51, real servers .61, client machines .71; the BMC of cluster node .11 is .111 in the management
network, power distribution units are .101 to .110 there; Fenceline itself has .1 there and, as the client, .9 in the
service network, and .8 as the router in front of other clients. Floating addresses are .128 and above. In
larger subnets further cluster nodes have .1.11 to .1.94, and further remote nodes .2.11 to .2.100.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fenceline.model.shape import Shape

#: So many of a role have room among the first 256 addresses; the numbers of those that are no members are ten apart.
_ROOM = {"cluster": 16}
MAX_HELPERS = 10
#: {role: in which further 256 addresses, from ``_MORE_FIRST`` on, there is room for more of it}.
_MORE = {"cluster": 1, "remote": 2}
_MORE_FIRST = 11
#: As many as are supported.
MAX_OF_ROLE = {"cluster": 100, "remote": 100, "storage": MAX_HELPERS, "quorum-device": MAX_HELPERS,
               "real-server": MAX_HELPERS, "client": MAX_HELPERS}
VIP_FIRST = 128
_FREE_LAST = 239  # those above may be Fenceline's own: see ``_free``
_FIRST = {"cluster": 11, "remote": 31, "storage": 41, "quorum-device": 51, "real-server": 61, "client": 71}
_BMC_OFFSET = 100
_PDU_FIRST = 101
_HARNESS = 1
CLIENT_NAME = "client"  # in place of a machine's name: Fenceline itself, among the clients
_CLIENT = 9
_ROUTER = 8


def host_number(topology: Shape, node: str) -> int:
    """What every address of ``node`` is above its network's."""
    role = topology.nodes[node].role
    number = topology.nodes_with(role).index(node)
    further = number - _ROOM.get(role, MAX_HELPERS)
    return _FIRST[role] + number if further < 0 or role not in _MORE else 256 * _MORE[role] + _MORE_FIRST + further


def longest_prefix(roles: Iterable[str]) -> int:
    """Of a subnet in which machines of these ``roles``, one for each, have room."""
    count = Counter(roles)
    return min([24] + [24 - further for role, further in _MORE.items() if count[role] > _ROOM.get(role, MAX_HELPERS)])


def address(topology: Shape, node: str, network: str) -> IPv4Address:
    """``node``'s own address in ``network``."""
    told = topology.nodes[node].addresses.get(network)
    return told if told is not None else topology.networks[network].subnet.network_address + host_number(topology, node)


def management_address(topology: Shape, node: str) -> IPv4Address:
    """Where SSH reaches ``node``."""
    return address(topology, node, topology.networks_with("management")[0])


def service_subnet(topology: Shape) -> IPv4Network:
    """The network of the floating addresses."""
    return topology.networks[topology.networks_with("service")[0]].subnet


def bmc_address(topology: Shape, node: str) -> IPv4Address:
    """Where ``node``'s BMC listens (UDP 623), in the management network."""
    return topology.nodes[node].bmc or management_address(topology, node) + _BMC_OFFSET


def pdu_address(topology: Shape, pdu: str) -> IPv4Address:
    """Where the power distribution unit ``pdu`` listens (UDP 161), in the management network."""
    network = topology.networks_with("management")[0]
    return _free(topology, network, _PDU_FIRST + list(topology.fencing.pdus).index(pdu))


def harness_address(topology: Shape, network: str) -> IPv4Address:
    """Fenceline's own address in ``network``: .9 where the clients are, else .1."""
    is_service = topology.networks[network].role == "service"
    return _free(topology, network, _CLIENT if is_service else _HARNESS)


def router_address(topology: Shape, network: str) -> IPv4Address:
    """In a service ``network``: the address of the router by way of which other clients come."""
    return _free(topology, network, _ROUTER)


def _free(topology: Shape, network: str, number: int) -> IPv4Address:
    """The address of ``number`` in ``network``; where a machine was given that one, the next number below 250 that none
    has, counted down: 249 for 1, 241 for 9."""
    first = topology.networks[network].subnet.network_address
    taken = taken_addresses(topology, network)
    numbers = (number, *range(250 - number, number, -10))
    return first + next((one for one in numbers if first + one not in taken), number)


def taken_addresses(topology: Shape, network: str) -> dict[IPv4Address, str]:
    """{address: who has it}, of what a topology itself gives away in ``network``: machines that were told theirs, their
    BMCs, and floating addresses."""
    found = {told: name for name, node in topology.nodes.items() for where, told in node.addresses.items()
             if where == network}
    found |= {node.bmc: f"the BMC of {name}" for name, node in topology.nodes.items() if node.bmc is not None}
    found |= {part.address: name for name, service in topology.services.items() for part in service.group
              if part.kind == "vip"}
    return found


def free_addresses(topology: Shape, network: str) -> tuple[IPv4Address, IPv4Address] | None:
    """The first and the last of the longest row of addresses in ``network`` that nobody has or will get; None where
    there is none. It is where tools of others may put their own."""
    subnet = topology.networks[network].subnet
    first = subnet.network_address
    taken = set(taken_addresses(topology, network)) | {address(topology, node, network) for node in topology.nodes
                                                       if network in topology.networks_of(node)}
    best: list[int] = []
    row: list[int] = []
    for number in range(VIP_FIRST, _FREE_LAST + 1):
        row = [*row, number] if first + number in subnet and first + number not in taken else []
        best = max(best, row, key=len)
    return (first + best[0], first + best[-1]) if best else None


def ping_address(topology: Shape, name: str) -> IPv4Address | None:
    """Where cluster nodes ping ``name``, a machine or ``CLIENT_NAME``: in a network that all of them are in, that of
    the clients first; None if there is none."""
    members = [set(topology.networks_of(node)) for node in topology.cluster_nodes]
    common = set.intersection(*members) if members else set()
    own = set(topology.networks_with("service")) if name == CLIENT_NAME else set(topology.networks_of(name))
    for role in ("service", "storage", "heartbeat", "management"):
        for network in topology.networks_with(role):
            if network in common & own:
                return harness_address(topology, network) if name == CLIENT_NAME else address(topology, name, network)
    return None


def mac(topology: Shape, node: str, network: str) -> str:
    """The MAC address of ``node``'s card in ``network``: locally administered, 52:54:00 as QEMU's."""
    number = list(topology.networks).index(network)
    further, last = divmod(host_number(topology, node), 256)
    return f"52:54:00:{0xfe - further:02x}:{number:02x}:{last:02x}"


def node_of_mac(topology: Shape, address: str) -> str | None:
    """The node whose card has this MAC ``address``, or None."""
    for node in topology.nodes:
        for network in topology.networks_of(node):
            if mac(topology, node, network) == address.lower():
                return node
    return None


def device(topology: Shape, node: str, network: str) -> str:
    """The name that ``node``'s card in ``network`` gets inside the guest: the network's own, for those that run
    services, or eth0, eth1, ... in the file's order."""
    own = topology.networks[network].device
    if own is not None and topology.nodes[node].role in ("cluster", "remote"):
        return own
    return f"eth{topology.networks_of(node).index(network)}"
