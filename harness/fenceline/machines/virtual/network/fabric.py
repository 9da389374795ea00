"""A cluster's simulated networks (its fabric). They need no root.

Each network has a switch and a ``Host``: the simulated IP stack through which the harness itself uses that network.
"""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Collection
from ipaddress import ip_address
from pathlib import Path

from fenceline.core.clock import SECOND
from fenceline.core.errors import HostError
from fenceline.machines.network import frame_layout as layout
from fenceline.machines.network.packets import PathShaping
from fenceline.machines.network.sockets import FrameFilter
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.capture import PcapFile
from fenceline.machines.virtual.network.frames import Frame
from fenceline.machines.virtual.network.host import Host
from fenceline.machines.virtual.network.nic import NetworkCard
from fenceline.machines.virtual.network.rules import SwitchRules
from fenceline.machines.virtual.network.site_paths import path_rules
from fenceline.machines.virtual.network.sockets import FrameSocket, TcpSocket, UdpSocket
from fenceline.machines.virtual.network.switch import Port, Switch
from fenceline.model.addressing import (
    address,
    bmc_address,
    client_address,
    harness_address,
    mac,
    pdu_address,
    router_address,
    with_ipv6,
)
from fenceline.model.topology import Topology
from fenceline.model.topology_fields import LinkQuality

_ARP_RETRY_S = 0.1
_MIN_NODES_FOR_PARALLEL = 12  # fewer machines are seldom busy at the same time
_ARP_REQUEST_HEADER = bytes.fromhex("0001 0800 06 04 0001")  # Ethernet, IPv4, their address lengths, request


class VirtualFabric(SwitchRules):
    """The networks of ``topology``. ``fenceline.machines.network.protocols.Networks`` documents the methods."""

    is_on_host = False
    namespace = ""  # it has none

    def __init__(self, clock: VirtualClock, topology: Topology, seed: int = 0) -> None:
        self.clock, self.topology = clock, topology
        self.external_hosts = {}
        calendar = clock.calendar
        self.switches: dict[str, Switch] = {}
        self.cards: dict[tuple[str, str], NetworkCard] = {}  # by node and network
        self.hosts: dict[str, Host] = {}
        self.routers: dict[str, Host] = {}
        self.site_clients: dict[str, dict[str, Host]] = {site: {} for site in topology.sites}  # then by network
        for number, (network, settings) in enumerate(topology.networks.items()):
            quality = settings.link_quality or LinkQuality()
            self.switches[network] = Switch(
                calendar,
                network,
                seed,
                jitter=round(quality.jitter * SECOND),
                latency=round(quality.latency * SECOND),
                ns_per_byte=8 * SECOND / quality.bandwidth,
            )
            addresses: list[str] = []
            if settings.role in ("management", "service"):
                addresses += map(str, with_ipv6(topology, network, harness_address(topology, network)))
            if settings.role == "management":
                addresses += [str(bmc_address(topology, node)) for node in topology.service_nodes]
                addresses += [str(pdu_address(topology, pdu)) for pdu in topology.fencing.pdus]
            self.hosts[network] = Host(calendar, self.switches[network], f"52:54:00:fe:00:{number:02x}", addresses)
            if settings.role == "service":
                self.routers[network] = Host(
                    calendar,
                    self.switches[network],
                    f"52:54:00:fe:01:{number:02x}",
                    [*map(str, with_ipv6(topology, network, router_address(topology, network)))],
                    sticky=True,
                )
                for index, site in enumerate(topology.sites):
                    own = [*map(str, with_ipv6(topology, network, client_address(topology, network, site)))]
                    host = Host(calendar, self.switches[network], f"52:54:00:00:02:{index:02x}", own)
                    self.site_clients[site][network] = host

    def create(self) -> None:
        """Begin the simulation."""
        in_parallel = self.topology.parallel_machines
        if in_parallel is None:
            in_parallel = len(self.topology.nodes) >= _MIN_NODES_FOR_PARALLEL
        self.clock.pin_cpus(in_parallel)

    def close(self) -> None:
        """End the simulation. This is the last step of a cluster's teardown. Idempotent."""
        self.clock.end()

    def mac(self, node: str, network: str) -> str:
        return mac(self.topology, node, network)

    # Sockets

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """Do nothing: simulated sockets work from any thread."""
        return contextlib.nullcontext()

    def bridge(self, network: str) -> str:
        return network

    def tap(self, node: str, network: str) -> str:
        return f"{node}.{network}"

    def _host_of(self, hosts: dict[str, Host], ip: str) -> Host:
        for network, settings in self.topology.networks.items():
            if network in hosts and hosts[network].addresses and settings.contains(ip_address(ip)):
                return hosts[network]
        raise KeyError(ip)

    def tcp_socket(self, family: int = socket.AF_INET) -> TcpSocket:
        return TcpSocket(self.clock, lambda ip: self._host_of(self.hosts, ip))

    def udp_socket(self, local_address: str, port: int) -> UdpSocket:
        try:
            host = self._host_of(self.hosts, local_address)
        except KeyError:
            raise HostError(f"no simulated network has the address {local_address}") from None
        return UdpSocket(self.clock, host, local_address, port or host.new_port())

    def frames(self, network: str, frame_filter: FrameFilter, node: str | None = None) -> FrameSocket:
        return FrameSocket(
            self.clock,
            self.switches[network],
            self.hosts[network],
            frame_filter.matches,
            None if node is None else lambda port: port is self.cards.get((node, network)),
        )

    def capture(self, network: str, path: Path, snap_length: int, size: int) -> PcapFile:
        return PcapFile(self.clock.calendar, self.switches[network], path, snap_length, size)

    def router(self, site: str = "") -> VirtualRouter:
        return VirtualRouter(self, self.site_clients[site] if site else self.routers)

    def shape_paths(self, name: str, paths: Collection[tuple[str, str]], shaping: PathShaping) -> None:
        for path in sorted(paths):
            for rule in path_rules(self, f"{name} {path}", path, shaping):
                for switch in self.switches.values():
                    switch.add(rule)

    # Cables

    def set_link(self, node: str, network: str, up: bool) -> None:
        self.cards[node, network].set_link(up)

    def link_is_up(self, node: str, network: str) -> bool:
        return self.cards[node, network].is_up

    def answers_arp(self, node: str, network: str, within: float) -> bool:
        node_address = address(self.topology, node, network)
        replies: list[bool] = []
        changed = threading.Condition()  # never notified: waiting on it only lets virtual time pass

        def on_arrival(port: Port, frame: Frame) -> None:
            data = frame.data
            is_arp_reply = port is host and data[layout.ETHERTYPE] == layout.ARP and data[21] == 2
            if is_arp_reply and data[layout.ARP_SENDER_IP] == node_address.packed:
                replies.append(True)

        switch, host = self.switches[network], self.hosts[network]
        # An ARP probe (RFC 5227): the sender's IP address and the target's MAC address are zero.
        ethernet_header = b"\xff" * 6 + host.mac + layout.ARP
        probe = ethernet_header + _ARP_REQUEST_HEADER + host.mac + bytes(4 + 6) + node_address.packed
        switch.arrivals.append(on_arrival)
        end = self.clock.now() + within
        try:
            while not replies and (remaining_s := end - self.clock.now()) > 0:
                switch.send(host, Frame(probe.ljust(layout.MIN_FRAME_BYTES, b"\0")))
                with changed:
                    self.clock.wait(changed, min(_ARP_RETRY_S, remaining_s))
        finally:
            switch.arrivals.remove(on_arrival)
        return bool(replies)


class VirtualRouter:
    """The simulated counterpart of ``ClientHost``, with one of ``hosts`` in each service network."""

    def __init__(self, fabric: VirtualFabric, hosts: dict[str, Host]) -> None:
        self._fabric, self._hosts = fabric, hosts

    def create(self) -> None:
        """Do nothing: the fabric has already created the router's hosts."""

    def tcp_socket(self, family: int = socket.AF_INET) -> TcpSocket:
        fabric = self._fabric
        return TcpSocket(fabric.clock, lambda ip: fabric._host_of(self._hosts, ip))

    def flush_neighbours(self) -> None:
        for host in self._hosts.values():
            host.flush_neighbours()

    def close(self) -> None:
        """Do nothing: the router holds no resources."""
