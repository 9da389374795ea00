"""What the name server replies."""

from ipaddress import IPv4Address

import pytest
from scapy.layers.dns import DNS, DNSQR

from fenceline.bring_up.name_server import reply_to

ADDRESSES = {"Db1.example": IPv4Address("10.1.2.11")}


@pytest.mark.parametrize(
    ("name", "kind", "code", "records"),
    [
        ("db1.EXAMPLE", "A", 0, ["10.1.2.11"]),
        ("db1.example", "AAAA", 0, []),
        ("11.2.1.10.in-addr.arpa", "PTR", 0, [b"Db1.example."]),
        ("db2.example", "A", 3, []),
    ],
)
def test_it_knows_the_machines_and_nothing_else(name, kind, code, records):
    reply = DNS(reply_to(bytes(DNS(id=7, qd=[DNSQR(qname=name, qtype=kind)])), ADDRESSES))
    assert (reply.id, reply.rcode, [each.rdata for each in reply.an]) == (7, code, records)


@pytest.mark.parametrize("packet", [b"\0", b"\xff" * 40, bytes(12)])
def test_garbage_gets_no_reply(packet):
    assert reply_to(packet, ADDRESSES) is None
