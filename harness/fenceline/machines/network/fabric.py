"""The fabric: the network namespace of one cluster, with its bridges, taps and addresses.

The only change to the host's own namespace is the creation of this one. No traffic can leave the fabric: it has no
uplink, no default route and no forwarding.
"""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import HostError
from fenceline.core.wait import Deadline
from fenceline.host import rootless
from fenceline.host.namespace import NETNS_DIR, entered_namespace, remove_namespace, run_command
from fenceline.host.sandbox import sandbox_user_id
from fenceline.journal.journal import Journal
from fenceline.machines.network.client_host import QUICK_ARP, ClientHost, set_arp_cache
from fenceline.machines.network.devices import HostDevices
from fenceline.machines.network.site_paths import SitePaths
from fenceline.machines.network.sockets import ETH_P_ARP, HostSockets
from fenceline.machines.network.tcpdump import Tcpdump
from fenceline.model.addressing import address, bmc_address, harness_address, interface_commands, mac, pdu_address
from fenceline.model.topology import Topology

# A cut cable is a port whose frames the switch drops in both directions. The tap itself stays up, because UML's network
# driver never recovers from a tap that is down at boot.
_LINKS_TABLE = "fl_links"
_LINKS_RULES = f"""
table bridge {_LINKS_TABLE} {{
    set cut {{ type ifname; }}
    chain in {{ type filter hook prerouting priority -300; iifname @cut drop; }}
    chain out {{ type filter hook postrouting priority -300; oifname @cut drop; }}
}}
"""


class Fabric(HostSockets, HostDevices, SitePaths):
    """The namespace ``fl-<id>`` for ``topology``. Call ``create`` first.

    Raises:
        HostError: From any method, if the host refuses an operation.
    """

    is_on_host = True

    def __init__(self, identity: str, topology: Topology, journal: Journal, clock: Clock = HOST_CLOCK) -> None:
        SitePaths.__init__(self)
        self.clock = clock
        self.namespace = f"fl-{identity}"
        self.topology = topology
        self._journal = journal
        self._entry: int | None = None  # the namespace's entry in the undo journal
        self._fd = -1

    def create(self) -> None:
        """Create the namespace, one bridge per network, and one tap per network card."""
        if not rootless.is_root():
            raise HostError(
                "creating the network namespace needs root: run as root (sudo), or through `fenceline` or pytest, "
                "which create a user namespace if the host allows it (fenceline doctor)"
            )
        self._entry = self._journal.begin("netns", name=self.namespace)
        run_command(["ip", "netns", "add", self.namespace], pass_fds=[self._journal.lock_fd])
        self._fd = os.open(NETNS_DIR / self.namespace, os.O_RDONLY | os.O_CLOEXEC)
        lines = ["link set lo up"]
        topology = self.topology
        for number, (network, settings) in enumerate(topology.networks.items()):
            bridge = self.bridge(network)
            # Without STP and forward delay a port forwards at once. Without snooping, totem's multicast passes.
            lines += [
                f"link add {bridge} type bridge forward_delay 0 stp_state 0 mcast_snooping 0",
                # Restored machines have the harness's address in their ARP caches, so it must not be random.
                f"link set {bridge} address 52:54:00:00:00:{number:02x}",
                f"link set {bridge} addrgenmode none",
                f"link set {bridge} up",
            ]
            if settings.role in ("management", "service"):
                prefix = settings.subnet.prefixlen
                lines.append(f"addr add {harness_address(topology, network)}/{prefix} dev {bridge}")
                lines += interface_commands(topology, network, harness_address(topology, network), bridge)
                if settings.role == "management":
                    lines += [
                        f"addr add {bmc_address(topology, node)}/{prefix} dev {bridge}"
                        for node in topology.service_nodes
                    ]
                    lines += [
                        f"addr add {pdu_address(topology, pdu)}/{prefix} dev {bridge}" for pdu in topology.fencing.pdus
                    ]
        for node in topology.nodes:
            for network in topology.networks_of(node):
                tap = self.tap(node, network)
                lines += [
                    f"tuntap add dev {tap} mode tap user {sandbox_user_id()}",
                    f"link set {tap} addrgenmode none",
                    f"link set {tap} master {self.bridge(network)} up",
                ]
        self.ip_batch(lines)
        self.run(["nft", "-f", "-"], _LINKS_RULES)
        self._speed_up_arp()

    def _speed_up_arp(self) -> None:
        """Retry ARP every 100 ms instead of every second, so that clients notice a moved VIP quickly.

        Clients probe every 10 ms. With the default settings the measured outage would include the harness's own delay.
        """
        with self.entered():
            for network in (*self.topology.networks_with("service"), *self.topology.networks_with("management")):
                set_arp_cache(self.topology.networks[network], self.bridge(network), QUICK_ARP, self.clock.time_scale)

    def bridge(self, network: str) -> str:
        """Return the name of the bridge of ``network``."""
        return f"br{list(self.topology.networks).index(network)}"

    def tap(self, node: str, network: str) -> str:
        """Return the name of the tap of ``node`` in ``network``. It uses numbers to stay within 15 characters."""
        return f"t{list(self.topology.nodes).index(node)}n{list(self.topology.networks).index(network)}"

    def ip_batch(self, lines: Sequence[str]) -> None:
        """Run ``lines`` as one ``ip -batch`` inside the fabric."""
        run_command(["ip", "-n", self.namespace, "-batch", "-"], "\n".join(lines) + "\n")

    def command(self, arguments: Sequence[str]) -> list[str]:
        """Return the command line that runs ``arguments`` inside the fabric. The program keeps the command's pid."""
        return ["ip", "netns", "exec", self.namespace, *arguments]

    def run(self, arguments: Sequence[str], text: str | None = None) -> str:
        """Run a command inside the fabric with the input ``text``, and return its output."""
        return run_command(self.command(arguments), text)

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Move the calling *thread* into the fabric during the block. Sockets created there stay in the fabric."""
        with entered_namespace(self._fd):
            yield

    def router(self, site: str = "") -> ClientHost:
        """Return a router whose ARP cache never expires, or the host of the client in ``site``."""
        return ClientHost(self, site)

    def capture(self, network: str, path: Path, snap_length: int, size: int) -> Tcpdump | None:
        """Start capturing ``network`` as described for ``Tcpdump``. Return None if the host lacks the tools."""
        if not Tcpdump.is_available():
            return None
        return Tcpdump(self.command, self.bridge(network), path, snap_length, size)

    def set_link(self, node: str, network: str, up: bool) -> None:
        """Connect or disconnect the cable of ``node`` in ``network`` on the switch's side. Idempotent."""
        if up != self.link_is_up(node, network):
            verb = "delete" if up else "add"
            self.run(["nft", verb, "element", "bridge", _LINKS_TABLE, "cut", "{", self.tap(node, network), "}"])

    def link_is_up(self, node: str, network: str) -> bool:
        """Return whether the cable of ``node`` in ``network`` is connected on the switch's side."""
        listing = json.loads(self.run(["nft", "-j", "list", "set", "bridge", _LINKS_TABLE, "cut"]))
        cut = next(item["set"].get("elem", []) for item in listing["nftables"] if "set" in item)
        return self.tap(node, network) not in cut

    def answers_arp(self, node: str, network: str, within: float) -> bool:
        """Return whether ``node`` answers an ARP probe (RFC 5227, sender 0.0.0.0) on ``network`` in ``within`` seconds.

        This observes a cable independently of the mechanisms that cut cables.
        """
        from scapy.layers.l2 import ARP, Ether  # imported lazily: it takes 0.4 s

        node_address = str(address(self.topology, node, network))
        with self.packet_socket(self.bridge(network), ETH_P_ARP) as sock:
            bridge_mac = ":".join(f"{byte:02x}" for byte in sock.getsockname()[4])
            probe = bytes(
                Ether(dst="ff:ff:ff:ff:ff:ff", src=bridge_mac)
                / ARP(op="who-has", hwsrc=bridge_mac, psrc="0.0.0.0", pdst=node_address)
            )
            deadline = Deadline(self.clock, within)
            while (remaining_s := deadline.remaining_s) > 0:
                sock.send(probe)
                retry = Deadline(self.clock, min(0.1, remaining_s))
                while (wait_s := retry.remaining_s) > 0:
                    sock.settimeout(wait_s * self.clock.time_scale)
                    try:
                        packet = Ether(sock.recv(2048))
                    except TimeoutError:
                        break
                    is_reply = ARP in packet and packet[ARP].op == 2  # "is-at"
                    if is_reply and packet[ARP].psrc == node_address:
                        return True
        return False

    def mac(self, node: str, network: str) -> str:
        """Return the MAC address of ``node`` in ``network``."""
        return mac(self.topology, node, network)

    def close(self) -> None:
        """Remove the namespace and everything in it. Idempotent."""
        self.stop_delay_lines()
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
        if self._entry is not None:
            remove_namespace(self.namespace)
            self._journal.done(self._entry)
            self._entry = None
