"""Observe which nodes claim a floating address on the service network.

An ARP reply identifies its sender, whatever the cluster software believes, so it reveals two owners of one VIP.
An owner is silent unless asked, so the observer sends ARP requests.

Claims are seen in two places. ``arp`` is what passes the bridge, as other machines hear it. ``arp.sent`` is an
announcement on the owner's own cable, before any rule of the switch could drop it.

For an IPv6 address, neighbour solicitations and advertisements take the place of ARP, and give the same events. A
node's duplicate address detection gives ``dad``.

A VirtualDomain resource keeps its MAC address when it moves. The cable that its replies come from identifies its node.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from fenceline.machines.network import frame_layout as layout
from fenceline.machines.network import neighbour_discovery
from fenceline.machines.network.frame_layout import address_family
from fenceline.machines.network.measurement import BROADCAST
from fenceline.machines.network.protocols import Networks
from fenceline.machines.network.sockets import ArpFrames, FrameFilter, Icmp6Frames
from fenceline.model.addressing import harness_address, node_of_mac, with_ipv6
from fenceline.model.event import AddressProbe, ArpSeen, ArpSent, WireWatch
from fenceline.model.topology import Topology
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.timed import TimedObserver

REQUEST_INTERVAL_S = 0.200  # between two who-has requests
RELOG_INTERVAL_S = 1.0  # an unchanged claim is logged again after this long
_LATE_NS = 1_000_000  # longest delay from the guest's interface to the bridge, where the kernel timestamps the frame
_ETH_P_ARP = 0x0806
_REQUEST, _REPLY = 1, 2


def frame_late_ns(log: EventLog) -> int:
    """Return the error bound of a frame's timestamp in nanoseconds. It is 0 in virtual time."""
    return 0 if log.clock.is_repeatable else _LATE_NS


@dataclass(frozen=True, slots=True)
class ArpClaim:
    """An ARP frame in which ``mac`` claims ``ip``."""

    ip: str
    mac: str
    how: str  # gratuitous, reply, or dad for a node that only asks whether an IPv6 address is free


def dissect(frame: bytes) -> ArpClaim | None:
    """Return the claim in an Ethernet ``frame``, or None.

    ARP requests for another address claim nothing, and neither do address probes from 0.0.0.0.
    """
    if message := neighbour_discovery.parse(frame):
        if message.kind == neighbour_discovery.ADVERTISEMENT:
            # An unsolicited advertisement may also be the owner's answer to another node's duplicate address detection.
            return ArpClaim(message.target, message.mac.hex(":"), "reply" if message.is_solicited else "gratuitous")
        return ArpClaim(message.target, message.mac.hex(":"), "dad") if message.detects_duplicates else None
    if len(frame) < layout.ARP_FRAME_BYTES or frame[layout.ETHERTYPE] != layout.ARP:
        return None
    hardware, protocol, hlen, plen, operation = struct.unpack("!HHBBH", frame[14:22])
    is_ipv4_over_ethernet = (hardware, protocol, hlen, plen) == (1, 0x0800, 6, 4)
    if not is_ipv4_over_ethernet or operation not in (_REQUEST, _REPLY):
        return None
    sender_mac, sender, target = frame[layout.ARP_SENDER_MAC], frame[layout.ARP_SENDER_IP], frame[layout.ARP_TARGET_IP]
    if sender == bytes(4):
        return None
    if sender == target or (operation == _REPLY and frame[layout.DESTINATION_MAC] == BROADCAST):
        how = "gratuitous"
    elif operation == _REPLY:
        how = "reply"
    else:
        return None
    return ArpClaim(socket.inet_ntoa(sender), sender_mac.hex(":"), how)


def who_has(ip: str, own_ip: str, own_mac: bytes) -> bytes:
    """Return the broadcast ARP request or the neighbour solicitation for ``ip``."""
    if address_family(ip) == socket.AF_INET6:
        return neighbour_discovery.solicitation(own_mac, own_ip, ip)
    header = struct.pack("!HHHBBH", _ETH_P_ARP, 1, 0x0800, 6, 4, _REQUEST)
    return b"".join((BROADCAST, own_mac, header, own_mac, socket.inet_aton(own_ip), bytes(6), socket.inet_aton(ip)))


class Throttle:
    """Selects the claims to log: those of a new owner, or not logged for ``RELOG_INTERVAL_S``. Does no I/O."""

    def __init__(self) -> None:
        self._owner: dict[str, str] = {}
        self._logged: dict[ArpClaim, int] = {}

    def should_log(self, claim: ArpClaim, t_ns: int) -> bool:
        """Return whether to log ``claim``, which was seen at ``t_ns``."""
        changed = self._owner.get(claim.ip) != claim.mac
        self._owner[claim.ip] = claim.mac
        last = self._logged.get(claim)
        if not changed and last is not None and t_ns - last < RELOG_INTERVAL_S * 1e9:
            return False
        self._logged[claim] = t_ns
        return True


class WireObserver(TimedObserver):
    """Watches the service bridges and the nodes' cables for claims to VIPs, and records ``arp`` and ``arp.sent``.

    The timestamps are the kernel's. When the log starts a new segment (for the next scenario), the observer records a
    ``wire.watch`` event with the watched addresses, and logs every owner again.

    Raises:
        OSError: From ``start``, without the right to open packet sockets in the cluster's networks (``fabric``).
    """

    interval = REQUEST_INTERVAL_S
    idle_intervals = ((60.0, 1.0),)  # in virtual time: one request per second after 60 s without activity

    def __init__(self, fabric: Networks, topology: Topology, log: EventLog, loop: ObserverLoop) -> None:
        super().__init__(log, loop)
        self._fabric, self._topology = fabric, topology
        self._vips = [str(vip.address) for service in topology.services.values() for vip in service.vips]
        self._virtual_machine_ips = {
            str(service.required_vip.address) for service in topology.services.values() if is_virtual_machine(service)
        }
        # for the claims of VirtualDomain resources
        self._throttle_by_node = {node: Throttle() for node in topology.service_nodes}
        self._throttle, self._announcement_throttle, self._segment = Throttle(), Throttle(), -1
        self._bridges: list[tuple[Any, str]] = []  # (frame socket, the harness's address in that network)
        self._cables: list[Any] = []  # frame sockets

    def _open(self) -> bool:
        if not self._vips:
            return False
        for network in self._topology.networks_with("service"):
            for own_ip in with_ipv6(self._topology, network, harness_address(self._topology, network)):
                frame_filter = Icmp6Frames() if own_ip.version == 6 else ArpFrames()
                source = self._fabric.frames(network, frame_filter)
                self._bridges.append((source, str(own_ip)))
                self._loop.add(source, partial(self._read, source, self._on_bridge_claim))
                for node in self._topology.service_nodes:
                    if network in self._topology.networks_of(node):
                        self._watch_cable(node, network, frame_filter)
        return True

    def _watch_cable(self, node: str, network: str, frame_filter: FrameFilter) -> None:
        source = self._fabric.frames(network, frame_filter, node)
        self._cables.append(source)
        self._loop.add(source, lambda: self._read(source, lambda claim, t_ns: self._on_cable_claim(node, claim, t_ns)))

    def _close(self) -> None:
        for source in (*(source for source, _ in self._bridges), *self._cables):
            self._loop.remove(source)
            source.close()
        self._bridges.clear()
        self._cables.clear()

    def _tick(self) -> None:
        self._follow_segment()
        for source, own_ip in self._bridges:
            own_mac = source.mac
            for vip in (vip for vip in self._vips if address_family(vip) == address_family(own_ip)):
                source.send(who_has(vip, own_ip, own_mac))

    def _follow_segment(self) -> None:
        if self._segment != self._log.segment:
            self._throttle, self._announcement_throttle, self._segment = Throttle(), Throttle(), self._log.segment
            self._throttle_by_node = {node: Throttle() for node in self._throttle_by_node}
            self._log.add(WireWatch(addresses=self._vips))

    def _read(self, source: Any, handle: Callable[[ArpClaim, int], None]) -> None:
        while (received := source.read()) is not None:
            frame, t_ns = received
            claim = dissect(frame)
            if claim is None or claim.ip not in self._vips:
                continue
            self._follow_segment()
            handle(claim, t_ns)

    def _on_bridge_claim(self, claim: ArpClaim, t_ns: int) -> None:
        if claim.how == "dad":
            node = node_of_mac(self._topology, claim.mac)
            self._log.add(
                AddressProbe(node=node, ip=claim.ip, mac=claim.mac, t_ns=t_ns, late_ns=frame_late_ns(self._log))
            )
        elif claim.ip not in self._virtual_machine_ips and self._throttle.should_log(claim, t_ns):
            self._log.add(
                ArpSeen(
                    node=node_of_mac(self._topology, claim.mac),
                    ip=claim.ip,
                    mac=claim.mac,
                    how=claim.how,
                    t_ns=t_ns,
                    late_ns=frame_late_ns(self._log),
                )
            )

    def _on_cable_claim(self, node: str, claim: ArpClaim, t_ns: int) -> None:
        if claim.ip in self._virtual_machine_ips and self._throttle_by_node[node].should_log(claim, t_ns):
            self._log.add(
                ArpSeen(
                    node=node, ip=claim.ip, mac=claim.mac, how=claim.how, t_ns=t_ns, late_ns=frame_late_ns(self._log)
                )
            )
        if claim.how == "gratuitous" and self._announcement_throttle.should_log(claim, t_ns):
            self._log.add(ArpSent(node=node, ip=claim.ip, mac=claim.mac, t_ns=t_ns, late_ns=frame_late_ns(self._log)))
