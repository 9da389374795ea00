"""The fabric of a virtual world: its switches, and the harness's own hosts at them. No namespace, no root."""

from __future__ import annotations

import contextlib
import threading
from ipaddress import IPv4Address
from pathlib import Path

from fenceline.core.clock import SECOND
from fenceline.core.errors import HostError
from fenceline.machines.network.sockets import FrameFilter
from fenceline.machines.virtual.capture import PcapFile
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.frames import Frame
from fenceline.machines.virtual.host import Host
from fenceline.machines.virtual.nic import NetworkCard
from fenceline.machines.virtual.rules import SwitchRules
from fenceline.machines.virtual.sockets import FrameSocket, TcpSocket, UdpSocket
from fenceline.machines.virtual.switch import Port, Switch
from fenceline.model.addressing import address, bmc_address, harness_address, mac, pdu_address, router_address
from fenceline.model.topology_fields import LinkQuality
from fenceline.model.topology import Topology

_ASK_AGAIN = 0.1  # s between two ARP probes
_MANY = 12  # fewer machines seldom have work at the same time


class VirtualFabric(SwitchRules):
    """The networks of ``topology``; see ``fenceline.machines.network.protocols.Networks`` for what each method means."""

    is_of_host = False
    namespace = ""  # none is made

    def __init__(self, clock: VirtualClock, topology: Topology, seed: int = 0) -> None:
        self.clock, self.topology = clock, topology
        self.strangers = {}
        calendar = clock.calendar
        self.switches: dict[str, Switch] = {}
        self.cards: dict[tuple[str, str], NetworkCard] = {}  # by node and network
        self.hosts: dict[str, Host] = {}
        self.routers: dict[str, Host] = {}
        for number, (network, settings) in enumerate(topology.networks.items()):
            line = settings.line or LinkQuality()
            self.switches[network] = Switch(calendar, network, seed, round(line.jitter * SECOND),
                                            round(line.latency * SECOND), 8 * SECOND / line.bandwidth)
            addresses = []
            if settings.role in ("management", "service"):
                addresses.append(str(harness_address(topology, network)))
            if settings.role == "management":
                addresses += [str(bmc_address(topology, node)) for node in topology.service_nodes]
                addresses += [str(pdu_address(topology, pdu)) for pdu in topology.fencing.pdus]
            self.hosts[network] = Host(calendar, self.switches[network], f"52:54:00:fe:00:{number:02x}", addresses)
            if settings.role == "service":
                self.routers[network] = Host(calendar, self.switches[network], f"52:54:00:fe:01:{number:02x}",
                                             [str(router_address(topology, network))], sticky=True)

    def create(self) -> None:
        """The world begins."""
        said = self.topology.side_by_side
        self.clock.stay(len(self.topology.nodes) >= _MANY if said is None else said)

    def close(self) -> None:
        """The world ends: it is the last of a cluster that is taken down. May be repeated."""
        self.clock.end()

    def mac(self, node: str, network: str) -> str:
        return mac(self.topology, node, network)

    # sockets

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """No thread needs to be anywhere to be in it."""
        return contextlib.nullcontext()

    def bridge(self, network: str) -> str:
        return network

    def tap(self, node: str, network: str) -> str:
        return f"{node}.{network}"

    def _host_of(self, hosts: dict[str, Host], wanted: str) -> Host:
        for network, settings in self.topology.networks.items():
            if network in hosts and hosts[network].addresses and IPv4Address(wanted) in settings.subnet:
                return hosts[network]
        raise KeyError(wanted)

    def tcp_socket(self) -> TcpSocket:
        return TcpSocket(self.clock, lambda wanted: self._host_of(self.hosts, wanted))

    def udp_socket(self, own: str, port: int) -> UdpSocket:
        try:
            host = self._host_of(self.hosts, own)
        except KeyError:
            raise HostError(f"no network of the virtual world has the address {own}") from None
        return UdpSocket(self.clock, host, own, port or host.new_port())

    def frames(self, network: str, wanted: FrameFilter, node: str | None = None) -> FrameSocket:
        return FrameSocket(self.clock, self.switches[network], self.hosts[network], wanted.matches,
                           None if node is None else lambda port: port is self.cards.get((node, network)))

    def capture(self, network: str, path: Path, snap: int, size: int) -> PcapFile:
        return PcapFile(self.clock.calendar, self.switches[network], path, snap, size)

    def router(self) -> VirtualRouter:
        return VirtualRouter(self)

    # cables

    def set_link(self, node: str, network: str, up: bool) -> None:
        self.cards[node, network].set_link(up)

    def link_is_up(self, node: str, network: str) -> bool:
        return self.cards[node, network].is_up

    def answers_arp(self, node: str, network: str, within: float) -> bool:
        own = address(self.topology, node, network)
        heard: list[bool] = []
        changed = threading.Condition()

        def answer(port: Port, frame: Frame) -> None:
            data = frame.data
            if port is host and frame.ethertype == 0x0806 and data[21] == 2 and data[28:32] == own.packed:
                heard.append(True)
        switch, host = self.switches[network], self.hosts[network]
        # RFC 5227: a probe, from nobody
        probe = (b"\xff" * 6 + host.mac + bytes.fromhex("0806000108000604" "0001") + host.mac + bytes(10) + own.packed)
        switch.arrivals.append(answer)
        end = self.clock.now() + within
        try:
            while not heard and (left := end - self.clock.now()) > 0:
                switch.send(host, Frame(probe.ljust(60, b"\0")))
                with changed:
                    self.clock.wait(changed, min(_ASK_AGAIN, left))
        finally:
            switch.arrivals.remove(answer)
        return bool(heard)


class VirtualRouter:
    """A host in the service networks that asks for a neighbour once; see ``fenceline.machines.network.sticky_router.StickyRouter``."""

    def __init__(self, fabric: VirtualFabric) -> None:
        self._fabric = fabric

    def create(self) -> None:
        """It is there."""

    def tcp_socket(self) -> TcpSocket:
        fabric = self._fabric
        return TcpSocket(fabric.clock, lambda wanted: fabric._host_of(fabric.routers, wanted))

    def forget(self) -> None:
        for host in self._fabric.routers.values():
            host.forget()

    def close(self) -> None:
        """Nothing is left of it."""
