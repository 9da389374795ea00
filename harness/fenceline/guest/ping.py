"""Runs ping inside a guest: the command line, and a parser for its output."""

from __future__ import annotations

import re
from dataclasses import dataclass
from itertools import pairwise

_SEQUENCE = re.compile(r"icmp_seq=(\d+)")
_TOTALS = re.compile(r"(\d+) packets transmitted, (\d+) received")
_TIMES = re.compile(r"= [\d.]+/([\d.]+)/[\d.]+/([\d.]+) ms")  # avg and mdev of "rtt min/avg/max/mdev = ..."
#: The interval that sends each ping as soon as the last is answered, or 10 ms after a lost one. With any other interval
#: up to 10 ms, iputils spins between a reply and the next ping, which loads the node and is slow to simulate.
BACK_TO_BACK = 0.0


@dataclass(frozen=True, slots=True)
class Ping:
    """The result of one ping run.

    Attributes:
        duplicates: Duplicate replies, which ``received`` does not count.
        reordered: Replies that arrived after a later one.
        mean_ms: The mean round-trip time, or None if there was no reply.
        deviation_ms: Its deviation, or None if there was no reply.
        gaps: The number of runs of consecutive lost packets.
    """

    sent: int
    received: int
    duplicates: int
    reordered: int
    mean_ms: float | None
    deviation_ms: float | None
    gaps: int = 0

    @property
    def lost_percent(self) -> float:
        """The share of packets without a reply, in percent."""
        return 100 * (1 - self.received / self.sent) if self.sent else 0.0


def ping_command(address: str, count: int, interval: float) -> list[str]:
    """Return the command that pings ``address`` ``count`` times, every ``interval`` seconds.

    The command waits 1 s for the last reply.
    """
    return ["ping", "-n", "-c", str(count), "-i", f"{interval:g}", "-W", "1", address]


def parse_ping(text: str) -> Ping:
    """Parse the output of iputils' ping.

    Raises:
        ValueError: If it has no summary.
    """
    totals = _TOTALS.search(text)
    if not totals:
        raise ValueError(f"not an output of ping: {text[-200:]!r}")
    times = _TIMES.search(text)
    sequences = [
        int(match[1])
        for line in text.splitlines()
        if "bytes from" in line and "DUP!" not in line and (match := _SEQUENCE.search(line))
    ]
    return Ping(
        sent=int(totals[1]),
        received=int(totals[2]),
        duplicates=text.count("(DUP!)"),
        reordered=sum(later < earlier for earlier, later in pairwise(sequences)),
        mean_ms=float(times[1]) if times else None,
        deviation_ms=float(times[2]) if times else None,
        gaps=_gaps(int(totals[1]), set(sequences)),
    )


def _gaps(sent: int, received: set[int]) -> int:
    """Return the number of runs of lost packets among the sequence numbers 1 to ``sent``."""
    return sum(number not in received and (number == 1 or number - 1 in received) for number in range(1, sent + 1))
