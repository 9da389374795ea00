"""What faults ask of a cluster's switch: which packets are dropped, and what becomes of those that a card receives.

Said once, and done by whoever has the switch: nftables and tc on the host's bridges (``fenceline.machines.rules``), or
a switch of a world's own.
"""

from __future__ import annotations

import functools
import json
from collections.abc import Sequence
from dataclasses import dataclass

_ARP, _IPV4 = b"\x08\x06", b"\x08\x00"
#: Protocol numbers of IPv4 (IANA).
_PROTOCOLS = {"icmp": 1, "tcp": 6, "udp": 17, "vrrp": 112}
_ECHO_REQUEST = 8

#: A card: (node, network).
Card = tuple[str, str]


@dataclass(frozen=True, slots=True)
class Packets:
    """Packets of which all holds that is said; nothing said: all.

    ``protocol`` is arp, tcp, udp, vrrp or ping; ``ports`` are (first, last), of the receiver, or else
    of the ``sender``; ``to`` an IPv4 address that they go to; ``announces`` one that an ARP packet claims for its
    sender; ``above`` a length with the IP header (bytes) that they exceed.
    """

    protocol: str = ""
    ports: tuple[tuple[int, int], ...] = ()
    sender: bool = False
    to: str = ""
    announces: str = ""
    above: int = 0

    @property
    def nft(self) -> str:
        """The same in the words of nft's bridge family."""
        words = []
        if self.protocol == "arp":
            words.append("ether type arp")
        if self.protocol == "vrrp":
            words.append(f"ip protocol {_PROTOCOLS['vrrp']}")
        if self.announces:
            words.append(f"arp saddr ip {self.announces} arp daddr ip {self.announces}")
        if self.to:
            words.append(f"ip daddr {self.to}")
        if self.protocol == "ping":
            words.append("icmp type echo-request")
        if self.ports:
            ports = [str(first) if first == last else f"{first}-{last}" for first, last in self.ports]
            words.append(f"{self.protocol} {'sport' if self.sender else 'dport'} "
                         f"{ports[0] if len(ports) == 1 else '{ ' + ', '.join(ports) + ' }'}")
        if self.above:
            words.append(f"meta length > {self.above}")
        return " ".join(words)

    def matches(self, frame: bytes, length: int) -> bool:
        """Whether the Ethernet ``frame`` is one; ``length`` is that of its packet, or, where a card is to cut it up, of
        the longest part."""
        if self.above and length <= self.above:
            return False
        if self.protocol == "arp":
            return frame[12:14] == _ARP and (not self.announces or (
                frame[28:32] == frame[38:42] == _address(self.announces)))
        if not self.protocol and not self.to:
            return True
        if frame[12:14] != _IPV4 or len(frame) < 38 or (self.to and frame[30:34] != _address(self.to)):
            return False
        at = 14 + (frame[14] & 15) * 4
        is_first = not int.from_bytes(frame[20:22], "big") & 0x1FFF  # a later fragment has no ports, and no type
        if self.protocol == "ping":
            return frame[23] == _PROTOCOLS["icmp"] and is_first and frame[at] == _ECHO_REQUEST
        if self.protocol and frame[23] != _PROTOCOLS[self.protocol]:
            return False
        if not self.ports:
            return True
        start = at if self.sender else at + 2
        port = int.from_bytes(frame[start:start + 2], "big")
        return is_first and any(first <= port <= last for first, last in self.ports)


@functools.cache  # asked for each frame that passes a switch in virtual time
def _address(text: str) -> bytes:
    return bytes(int(part) for part in text.split("."))


@dataclass(frozen=True, slots=True)
class Drop:
    """``packets`` that one of the cards ``senders`` sends; None: whoever sends them, we ourselves too."""

    packets: Packets
    senders: Sequence[Card] | None = None


@dataclass(frozen=True, slots=True)
class Shaping:
    """What becomes of the packets that a card receives. Times in s, shares in %.

    ``delay``, give or take ``jitter``; ``reordered`` take no delay; ``bursts``: the chances (%) for each packet that a
    line goes bad, and that a bad one is good again; ``period``: what comes is delivered together so often. ``rate`` is
    in kbit/s, alone; what would wait for it for longer than 0.1 s is dropped.
    """

    delay: float = 0.0
    jitter: float = 0.0
    reordered: float = 0.0
    duplicated: float = 0.0
    corrupted: float = 0.0
    bursts: tuple[float, float] | None = None
    period: float = 0.0
    rate: float = 0.0

    BURST = 6000  # bytes that pass at once
    QUEUE = 0.1  # s

    @property
    def discipline(self) -> str:
        """The name of tc's queueing discipline."""
        return "tbf" if self.rate else "netem"

    @property
    def tc(self) -> list[str]:
        """The same in tc's words."""
        if self.rate:
            return ["tbf", "rate", f"{self.rate:g}kbit", "burst", f"{self.BURST}", "latency",
                    f"{self.QUEUE * 1000:g}ms"]
        words = ["netem"]
        if self.delay or self.period:
            words += ["limit", "10000"]
        if self.delay:
            words += ["delay", f"{self.delay * 1e6:.0f}us"]
        if self.jitter:
            words += [f"{self.jitter * 1e6:.0f}us", "distribution", "normal"]
        for word, percent in (("reorder", self.reordered), ("duplicate", self.duplicated), ("corrupt", self.corrupted)):
            if percent:
                words += [word, f"{percent:g}%"]
        if self.bursts:
            words += ["loss", "gemodel", *(f"{percent:.3f}%" for percent in self.bursts)]
        if self.period:
            words += ["slot", f"{self.period * 1e6:.0f}us"]
        return words


def counted(listing: str) -> dict[str, int]:
    """{name: packets} of the counters in ``listing``, nft's JSON."""
    return {item["counter"]["name"]: item["counter"]["packets"]
            for item in json.loads(listing)["nftables"] if "counter" in item}
