"""The name server of a cluster whose topology has ``names: dns``. It knows the machines, and no other name."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Mapping
from ipaddress import IPv4Address

from fenceline.guest.common_setup import host_addresses
from fenceline.machines.network.protocols import Networks
from fenceline.model.addressing import name_server_address
from fenceline.model.topology import Topology
from fenceline.observe.loop import ObserverLoop

_PORT, _MAX_QUERY_BYTES = 53, 1232
_A, _PTR, _NO_SUCH_NAME = 1, 12, 3  # RFC 1035, 3.2.2 and 4.1.1


def reply_to(packet: bytes, addresses: Mapping[str, IPv4Address]) -> bytes | None:
    """Return the reply to a guest's ``packet``, or None if that is no query. No reply may be cached."""
    from scapy.layers.dns import DNS, DNSRR  # imported lazily: it takes 0.4 s

    try:
        query = DNS(packet)
        (question,) = query.qd
        name = question.qname.decode().lower().removesuffix(".")
    except Exception:  # noqa: BLE001 - scapy raises whatever a malformed packet causes
        return None
    records = {node.lower(): (_A, str(address)) for node, address in addresses.items()}
    records |= {address.reverse_pointer: (_PTR, node) for node, address in addresses.items()}
    reply = DNS(id=query.id, qr=1, aa=1, rd=query.rd, ra=1, qd=[question], rcode=_NO_SUCH_NAME * (name not in records))
    if name in records and records[name][0] == question.qtype:
        reply.an = [DNSRR(rrname=question.qname, type=question.qtype, ttl=0, rdata=records[name][1])]
    return bytes(reply)


def serve_names(fabric: Networks, topology: Topology, loop: ObserverLoop) -> socket.socket:
    """Answer queries in the thread of ``loop``, and return the socket. Raise HostError if it cannot be bound."""
    server, addresses = fabric.udp_socket(str(name_server_address(topology)), _PORT), host_addresses(topology)
    reply_to(b"", addresses)  # this imports scapy, which would stall the loop

    def answer() -> None:
        with contextlib.suppress(OSError):  # such as an ICMP error for an earlier reply
            packet, client = server.recvfrom(_MAX_QUERY_BYTES, socket.MSG_DONTWAIT)
            if reply := reply_to(packet, addresses):
                server.sendto(reply, client)

    loop.add(server, answer)
    return server
