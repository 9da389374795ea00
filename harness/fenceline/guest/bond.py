"""Active-backup bonds of the guest's own bonding driver (Linux, Documentation/networking/bonding.rst).

A machine has one cable to each network. So the two switch ports of a bond's legs are inside the guest, in a network
namespace of their own, on a bridge with that cable. A fault of the whole cable thus affects both legs.
"""

from __future__ import annotations

from fenceline.model.addressing import address, device, mac
from fenceline.model.topology import Topology
from fenceline.model.topology_fields import Bond

LEGS = (1, 2)
#: Runs ``ip`` in the namespace of the switch ports.
SWITCH_IP = "ip -n switch"
#: Each boot runs the shell scripts in this folder, so that a broken leg stays broken.
FAULTS_FOLDER = "/var/lib/fenceline/bond-faults"
#: Loads the driver without its default interface bond0. A kernel with the driver built in has already created it.
LOAD_DRIVER = "modprobe bonding max_bonds=0; ip link del bond0 2>/dev/null"
_MAX_ARP_TARGETS = 16


def bond_of(topology: Topology, node: str, network: str) -> Bond | None:
    """Return the settings of the bond of ``node`` in ``network``, or None. Only members have bonds."""
    return topology.networks[network].bond if node in topology.cluster_nodes else None


def interface_name(topology: Topology, network: str, kind: str, leg: int | str = "") -> str:
    """Return the name of an interface of the bond in ``network``. ``kind`` is "leg", "port", "bridge" or "cable"."""
    return f"{kind}{list(topology.networks).index(network)}{leg and f'-{leg}'}"


def bond_commands(topology: Topology, node: str, network: str, bond: Bond) -> list[str]:
    """Return the shell lines that replace the interface of ``node`` in ``network`` with a bond of the same name."""
    name, own_mac = device(topology, node, network), mac(topology, node, network)
    bridge, cable = interface_name(topology, network, "bridge"), interface_name(topology, network, "cable")
    monitor = f"miimon {bond.interval * 1000:.0f}"
    if bond.monitor == "arp":
        peers = [peer for peer in topology.nodes_in(network) if peer != node][:_MAX_ARP_TARGETS]
        targets = ",".join(str(address(topology, peer, network)) for peer in peers)
        monitor = f"arp_interval {bond.interval * 1000:.0f} arp_ip_target {targets}"
    lines = [
        "modprobe -a bridge veth",
        "[ -e /run/netns/switch ] || ip netns add switch",
        # The bond takes over the MAC address, by which observers and faults recognise the node.
        f"ip link set {name} down address 56{own_mac[2:]} name {cable} netns switch",
        f"{SWITCH_IP} link add {bridge} type bridge forward_delay 0 mcast_snooping 0",
        f"{SWITCH_IP} link set {bridge} addrgenmode none up",
        f"{SWITCH_IP} link set {cable} addrgenmode none master {bridge} up",
        f"ip link add {name} address {own_mac} type bond mode active-backup {monitor}",
    ]
    for number in LEGS:
        leg, port = interface_name(topology, network, "leg", number), interface_name(topology, network, "port", number)
        lines += [
            f"ip link add {leg} type veth peer name {port} netns switch",
            f"{SWITCH_IP} link set {port} addrgenmode none master {bridge} up",
            f"ip link set {leg} master {name}",
        ]
    return [
        *lines,
        f"ip link set {name} type bond primary {interface_name(topology, network, 'leg', LEGS[0])}",
        f"[ ! -e {FAULTS_FOLDER}/{network} ] || sh {FAULTS_FOLDER}/{network}",
    ]
