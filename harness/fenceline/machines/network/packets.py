"""Driver-independent descriptions of packet faults: which packets to drop, and how to shape traffic.

They are implemented by nftables and tc on host bridges (``fenceline.machines.network.bridge_rules``), or by the
simulated switch.
"""

from __future__ import annotations

import functools
import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Address, IPv4Network

from fenceline.machines.network import frame_layout as layout

#: Protocol numbers of IPv4 (IANA).
_PROTOCOLS = {"icmp": 1, "tcp": 6, "udp": 17, "vrrp": 112}
_ECHO_REQUEST = 8

#: A network card: (node, network).
Card = tuple[str, str]


@dataclass(frozen=True, slots=True)
class Packets:
    """A packet filter. A packet must match every field that is set, so the default matches all packets.

    Attributes:
        protocol: One of arp, tcp, udp, vrrp and ping.
        ports: Ranges (first, last) of destination ports, or of source ports if ``by_source_port`` is true.
        to: The destination IPv4 address.
        announces: The IPv4 address that a gratuitous ARP packet announces.
        longer_than: A length in bytes, including the IP header, that the packet must exceed.
        from_subnet: The IPv4 subnet of the sender's address.
        is_multicast: Whether it must go to a multicast or broadcast address.
    """

    protocol: str = ""
    ports: tuple[tuple[int, int], ...] = ()
    by_source_port: bool = False
    to: str = ""
    announces: str = ""
    longer_than: int = 0
    from_subnet: str = ""
    is_multicast: bool = False

    @property
    def nft(self) -> str:
        """The filter as a match expression of nft's bridge family."""
        terms = []
        if self.protocol == "arp":
            terms.append("ether type arp")
        if self.protocol == "vrrp":
            terms.append(f"ip protocol {_PROTOCOLS['vrrp']}")
        if self.announces:
            terms.append(f"arp saddr ip {self.announces} arp daddr ip {self.announces}")
        if self.to:
            terms.append(f"ip daddr {self.to}")
        if self.protocol == "ping":
            terms.append("icmp type echo-request")
        if self.ports:
            ports = [str(first) if first == last else f"{first}-{last}" for first, last in self.ports]
            port_set = ports[0] if len(ports) == 1 else "{ " + ", ".join(ports) + " }"
            terms.append(f"{self.protocol} {'sport' if self.by_source_port else 'dport'} {port_set}")
        if self.longer_than:
            terms.append(f"meta length > {self.longer_than}")
        if self.from_subnet:
            terms.append(f"{'arp saddr ip' if self.protocol == 'arp' else 'ip saddr'} {self.from_subnet}")
        if self.is_multicast:
            terms.append("ether daddr & 01:00:00:00:00:00 == 01:00:00:00:00:00")
        return " ".join(terms)

    def matches(self, frame: bytes, length: int) -> bool:
        """Return whether the Ethernet ``frame`` matches.

        ``length`` is the length of its packet, or with segmentation offload that of the longest segment.
        """
        if self.longer_than and length <= self.longer_than:
            return False
        if (self.is_multicast and not frame[0] & 1) or (self.from_subnet and not self._is_from_subnet(frame)):
            return False
        if self.protocol == "arp":
            if frame[layout.ETHERTYPE] != layout.ARP:
                return False
            sender_ip, target_ip = frame[layout.ARP_SENDER_IP], frame[layout.ARP_TARGET_IP]
            return not self.announces or sender_ip == target_ip == _ip_bytes(self.announces)
        if not self.protocol and not self.to:
            return True
        if frame[layout.ETHERTYPE] != layout.IPV4 or len(frame) < layout.MIN_BYTES_WITH_PORTS:
            return False
        if self.to and frame[layout.IP_DESTINATION] != _ip_bytes(self.to):
            return False
        ip_protocol, payload_offset = frame[layout.IP_PROTOCOL], layout.ip_payload_offset(frame)
        is_first_fragment = layout.is_first_fragment(frame)
        if self.protocol == "ping":
            return ip_protocol == _PROTOCOLS["icmp"] and is_first_fragment and frame[payload_offset] == _ECHO_REQUEST
        if self.protocol and ip_protocol != _PROTOCOLS[self.protocol]:
            return False
        if not self.ports:
            return True
        start = payload_offset if self.by_source_port else payload_offset + 2
        port = int.from_bytes(frame[start : start + 2], "big")
        return is_first_fragment and any(first <= port <= last for first, last in self.ports)

    def _is_from_subnet(self, frame: bytes) -> bool:
        is_arp = self.protocol == "arp"
        sender = frame[layout.ARP_SENDER_IP if is_arp else layout.IP_SOURCE]
        has_address = frame[layout.ETHERTYPE] == (layout.ARP if is_arp else layout.IPV4) and len(sender) == 4
        return has_address and IPv4Address(sender) in _subnet(self.from_subnet)


_subnet = functools.cache(IPv4Network)


@functools.cache  # called for each frame that passes a simulated switch
def _ip_bytes(text: str) -> bytes:
    return bytes(int(part) for part in text.split("."))


@dataclass(frozen=True, slots=True)
class Drop:
    """The ``packets`` to drop if one of the network cards ``senders`` sends them.

    If ``senders`` is None, any sender counts, including the harness. With ``includes_harness``, so do the packets that
    the harness sends in the networks of ``senders``.
    """

    packets: Packets
    senders: Sequence[Card] | None = None
    includes_harness: bool = False


@dataclass(frozen=True, slots=True)
class PathShaping:
    """What happens to the ``packets`` on a path between two sites.

    Attributes:
        loss: The percentage that is dropped.
        delay: Seconds by which each is late.
        rate: A limit in bit/s for the whole path, or 0. A packet that would wait longer than 0.1 s is dropped.
    """

    loss: float = 0.0
    delay: float = 0.0
    rate: int = 0
    packets: Packets = Packets()


@dataclass(frozen=True, slots=True)
class Shaping:
    """Traffic shaping for the packets that a card receives. Times are in seconds, shares in percent.

    Attributes:
        delay: The delay of each packet, plus or minus ``jitter``.
        reordered: The share of packets that skip the delay.
        bursts: Loss in bursts: the probabilities per packet that a burst of lost packets begins, and that it ends.
        period: The interval at which queued packets are delivered together.
        rate: A limit in kbit/s, which excludes all other settings. A packet that would wait longer than 0.1 s is
            dropped.
    """

    delay: float = 0.0
    jitter: float = 0.0
    reordered: float = 0.0
    duplicated: float = 0.0
    corrupted: float = 0.0
    bursts: tuple[float, float] | None = None
    period: float = 0.0
    rate: float = 0.0

    BURST = 6000  # bytes that pass the rate limit at once
    QUEUE = 0.1  # seconds that a packet may wait for the rate limit

    def slowed(self, time_scale: float) -> Shaping:
        """Return the shaping in the host's time, for machines whose seconds last ``time_scale`` seconds."""
        return replace(
            self,
            delay=self.delay * time_scale,
            jitter=self.jitter * time_scale,
            period=self.period * time_scale,
            rate=self.rate / time_scale,
        )

    @property
    def discipline(self) -> str:
        """The name of tc's queueing discipline."""
        return "tbf" if self.rate else "netem"

    @property
    def tc(self) -> list[str]:
        """The shaping as arguments of ``tc qdisc add``."""
        if self.rate:
            return [
                "tbf",
                "rate",
                f"{self.rate:g}kbit",
                "burst",
                f"{self.BURST}",
                "latency",
                f"{self.QUEUE * 1000:g}ms",
            ]
        arguments = ["netem"]
        if self.delay or self.period:
            arguments += ["limit", "10000"]
        if self.delay:
            arguments += ["delay", f"{self.delay * 1e6:.0f}us"]
        if self.jitter:
            arguments += [f"{self.jitter * 1e6:.0f}us", "distribution", "normal"]
        for option, percent in (
            ("reorder", self.reordered),
            ("duplicate", self.duplicated),
            ("corrupt", self.corrupted),
        ):
            if percent:
                arguments += [option, f"{percent:g}%"]
        if self.bursts:
            arguments += ["loss", "gemodel", *(f"{percent:.3f}%" for percent in self.bursts)]
        if self.period:
            arguments += ["slot", f"{self.period * 1e6:.0f}us"]
        return arguments


def parse_nft_counters(listing: str) -> dict[str, int]:
    """Return {counter name: packets} from nft's JSON ``listing``."""
    return {
        item["counter"]["name"]: item["counter"]["packets"]
        for item in json.loads(listing)["nftables"]
        if "counter" in item
    }
