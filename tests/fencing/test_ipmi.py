"""A BMC's random numbers come from its cluster's clock."""

from __future__ import annotations

import os
import socket

from pyghmi.ipmi.private import serversession

from fenceline.fencing.ipmi import Endpoint
from fenceline.machines.virtual.clock import VirtualClock

_OPEN_SESSION = bytes.fromhex(
    "0600ff07"
    "0610"
    "00000000"
    "00000000"
    "2000"  # RMCP+, open session
    "00000000"
    "a4a3a2a0"
    "0000000801000000"
    "0100000801000000"
    "0200000801000000"
)


def answers(seed: int) -> list[bytes]:
    """Return the replies to two open-session requests, and the BMC's UUID."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
    clock, replies = VirtualClock(seed), []
    with ours, theirs:
        endpoint = Endpoint(ours, {"fenceline": "x"}, lambda *request: None, clock)
        endpoint.send = lambda packet, client: replies.append(packet)
        for number in (b"\x01", b"\x02"):
            theirs.send(_OPEN_SESSION[:16] + number + _OPEN_SESSION[17:])
            endpoint.receive()
        clock.end()
        return [*replies, endpoint.uuid.bytes]


def test_sessions_and_ids_come_from_the_seed():
    first = answers(1)
    assert len(first) == 3 and first[0] != first[1]
    assert answers(1) == first
    assert not set(answers(2)) & set(first)


def test_pyghmi_can_still_use_the_rest_of_os():
    assert serversession.os.path is os.path and len(serversession.os.urandom(5)) == 5
