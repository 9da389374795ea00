"""VIP conflicts and dropped gratuitous ARP, in a real fabric with the real observer."""

from __future__ import annotations

import os
from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.network import vip as address
from fenceline.faults.network.vip import FOREIGN_MAC
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.wire import WireObserver
from tests.clocks import now_ns


@pytest.fixture
def watched(net):
    cluster = net.cluster
    loop = ObserverLoop(cluster.log, cluster.fabric)
    observer = WireObserver(cluster.fabric, cluster.topology, cluster.log, loop)
    observer.start()
    yield cluster
    observer.stop()
    loop.stop()


@pytest.mark.integration
def test_foreign_host_claims_the_vip_until_healed(watched, monkeypatch):
    fault = make_fault("vip-stranger", service="webservice")
    with monkeypatch.context() as patch, pytest.raises(FaultError, match="not confirmed"):
        patch.setattr(watched.log, "pace", 0.1)
        fault.confirm(watched, now_ns())
    started_at = now_ns()
    fault.inject(watched)
    try:
        assert fault.confirm(watched, started_at)["mac"] == FOREIGN_MAC
        with pytest.raises(FaultError, match="still connected"):
            fault.confirm_healed(watched)
    finally:
        fault.heal(watched)
    fault.heal(watched)
    assert fault.confirm_healed(watched) == {"stranger": "gone"}


class Announcer:
    """The owner's session.

    Any command announces the VIP three times, like arping -A, and also sends an unrelated ARP request.
    """

    def __init__(self, guest, vip):
        self.guest, self.vip = guest, bytes(int(part) for part in vip.split("."))

    def run(self, command, within=30.0):
        assert "arping" in command
        body = b"\x00\x01\x08\x00\x06\x04\x00\x02" + self.guest.mac + self.vip + b"\xff" * 6 + self.vip + bytes(18)
        for _ in range(3):
            os.write(self.guest._fd, b"\xff" * 6 + self.guest.mac + b"\x08\x06" + body)
        arp_request = (
            b"\x00\x01\x08\x00\x06\x04\x00\x01" + self.guest.mac + self.vip + bytes(6) + self.vip[:3] + b"\xfe"
        )
        os.write(self.guest._fd, b"\xff" * 6 + self.guest.mac + b"\x08\x06" + arp_request + bytes(18))


@pytest.fixture
def announced(net, monkeypatch):
    cluster = net.cluster
    vip = str(cluster.topology.services["webservice"].vip.address)
    owner = cluster.topology.cluster_nodes[0]
    network = cluster.topology.networks_with("service")[0]
    monkeypatch.setattr(cluster, "session", lambda node: Announcer(net.guests[owner, network], vip))
    monkeypatch.setattr(cluster, "services", SimpleNamespace(owner=lambda service: owner), raising=False)
    monkeypatch.setattr(address, "_GARP_WINDOW_S", 0.1)  # the fake sends all three at once
    return cluster


def test_dropped_announcements_confirm_the_fault(announced):
    fault = make_fault("garp-drop", service="webservice")
    fault.inject(announced)
    try:
        seen = fault.confirm(announced, now_ns())
        assert seen["dropped"] >= 3 and seen["heard"] == 0
        with pytest.raises(FaultError, match="still there"):
            fault.confirm_healed(announced)
    finally:
        fault.heal(announced)
    fault.heal(announced)
    assert fault.confirm_healed(announced) == {"rule": "gone"}


def test_delivered_announcements_do_not_confirm_it(announced):
    """A rule for another address drops nothing."""
    fault = make_fault("garp-drop", service="webservice")
    announced.fabric.run(
        ["nft", "-f", "-"], f"table bridge {fault._table} {{\n counter seen {{ }}\n counter dropped {{ }}\n}}\n"
    )
    try:
        with pytest.raises(FaultError, match=r"not confirmed: 0 announcements of \S+ dropped, [1-9]\d* heard"):
            fault.confirm(announced, now_ns())
    finally:
        fault.heal(announced)
