"""What test_simulation.py shares with other tests."""

from __future__ import annotations

import pytest

from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.fabric import VirtualFabric
from fenceline.machines.virtual.network.frames import Frame
from fenceline.machines.virtual.network.sockets import VirtualPoller
from fenceline.machines.virtual.network.switch import Port
from fenceline.model.addressing import address
from fenceline.model.load import load_topology


@pytest.fixture
def clock():
    virtual_clock = VirtualClock(seed=5, make_poller=VirtualPoller)
    yield virtual_clock
    virtual_clock.end()


class Card(Port):
    """A fake network card that answers ARP like a machine."""

    def __init__(self, fabric, node, network, answers=True):
        super().__init__(f"{node}.{network}")
        self.mac = bytes.fromhex(fabric.mac(node, network).replace(":", ""))
        self.switch, self.answers, self.received = fabric.switches[network], answers, []
        self.ip = address(fabric.topology, node, network).packed
        self.switch.plug_in(self)
        fabric.cards[node, network] = self

    def send(self, target=b"\xff" * 6, body=b"\x88\xb5hello"):
        self.switch.send(self, Frame((target + self.mac + body).ljust(60, b"\0")))

    def deliver(self, frame):
        self.received.append(frame.data)
        if self.answers and self.is_up and frame.ethertype == 0x0806 and frame.data[38:42] == self.ip:
            self.send(frame.data[6:12], bytes.fromhex("08060001080006040002") + self.mac + self.ip + frame.data[22:32])


@pytest.fixture
def fabric(clock):
    return VirtualFabric(clock, load_topology("web-iscsi"), seed=5)
