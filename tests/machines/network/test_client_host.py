"""The router whose ARP cache never expires, in a real fabric. The test simulates the machines on their taps."""

from __future__ import annotations

import contextlib
import os
import select
import socket
import time
from pathlib import Path

import pytest
from scapy.layers.l2 import ARP, Ether

from fenceline.machines.network.client_host import ClientHost
from fenceline.model.load import load_topology
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.fabrics import arp_answer, plugged, real_fabric, skip_unless

TOPOLOGY = Path(__file__).parents[3] / "topologies" / "web-iscsi.yaml"
VIP, ROUTER, ALL = "192.168.98.244", "192.168.98.8", "ff:ff:ff:ff:ff:ff"
A, B = "rs-01", "rs-02"


class Card:
    """A machine's card in the service network. It counts what it receives, and answers for the VIP if it ``owns``
    it."""

    def __init__(self, fabric, node: str, fd: int) -> None:
        self.fd, self.mac = fd, fabric.mac(node, "service")
        self.owns = False
        self.arp_requests = 0  # the router's ARP requests for the VIP
        self.datagrams = 0

    def announce(self) -> None:
        os.write(self.fd, bytes(Ether(src=self.mac, dst=ALL) / ARP(op=1, hwsrc=self.mac, psrc=VIP, pdst=VIP)))

    def take(self) -> None:
        frame = os.read(self.fd, 2048)
        if frame[12:14] == b"\x08\x06" and frame[38:42] == socket.inet_aton(VIP):
            self.arp_requests += frame[28:32] == socket.inet_aton(ROUTER)
            answer = arp_answer(frame, bytes.fromhex(self.mac.replace(":", "")), socket.inet_aton(VIP))
            if self.owns and answer:
                os.write(self.fd, answer)
        elif frame[12:14] == b"\x08\x00" and frame[:6].hex(":") == self.mac:
            self.datagrams += 1


@pytest.fixture
def rig():
    """(router, its sender, the two cards by name)."""
    skip_unless("ip")
    with real_fabric(load_topology(TOPOLOGY)) as fabric, contextlib.ExitStack() as stack:
        cards = {node: Card(fabric, node, stack.enter_context(plugged(fabric, node, "service"))) for node in (A, B)}
        router = ClientHost(fabric)
        stack.callback(router.close)
        router.create()
        with router.entered():
            sender = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        yield router, sender, cards


def send_until(sender, cards, done, interval_s=0.02) -> bool:
    """Send to the VIP until ``done()``, and return whether that happened."""
    deadline, due = time.monotonic() + WAIT_TIMEOUT_S, 0.0
    while time.monotonic() < deadline:
        if time.monotonic() >= due:
            sender.sendto(b"x", (VIP, 9))
            due = time.monotonic() + interval_s
        for fd in select.select([card.fd for card in cards.values()], [], [], interval_s)[0]:
            next(card for card in cards.values() if card.fd == fd).take()
        if done():
            return True
    return False


@pytest.mark.integration
def test_the_entry_changes_only_with_an_announcement(rig):
    router, sender, cards = rig
    cards[A].owns = True
    assert send_until(sender, cards, lambda: cards[A].datagrams >= 5)
    # The address moves silently. An ARP request would find the new owner, but none is sent.
    cards[A].owns, cards[B].owns = False, True
    requests_before = cards[B].arp_requests
    before = cards[A].datagrams
    assert send_until(sender, cards, lambda: cards[A].datagrams >= before + 150)
    assert cards[B].datagrams == 0 and cards[B].arp_requests == requests_before
    cards[B].announce()
    assert send_until(sender, cards, lambda: cards[B].datagrams >= 5)
    # It does not verify an announced entry either.
    before = cards[B].datagrams
    assert send_until(sender, cards, lambda: cards[B].datagrams >= before + 50)
    assert cards[B].arp_requests == requests_before
    # The latest announcement takes effect at once.
    cards[A].announce()
    before = cards[A].datagrams
    assert send_until(sender, cards, lambda: cards[A].datagrams >= before + 5)


def test_a_flush_causes_one_new_request(rig):
    router, sender, cards = rig
    cards[A].owns = True
    assert send_until(sender, cards, lambda: cards[A].datagrams >= 2)
    cards[A].owns, cards[B].owns = False, True
    router.flush_neighbours()
    assert send_until(sender, cards, lambda: cards[B].datagrams >= 2)


def test_nothing_is_left():
    skip_unless("ip")
    with real_fabric(load_topology(TOPOLOGY)) as fabric:
        router = ClientHost(fabric)
        router.create()
        assert "uplink" in fabric.run(["ip", "-o", "link"])
        router.close()
        router.close()
        # the kernel cleans up in the background
        eventually(lambda: "uplink" not in fabric.run(["ip", "-o", "link"]))
    assert "uplink" not in os.listdir("/sys/class/net")
    assert not (Path("/var/run/netns") / fabric.namespace).exists()
