"""A fake network interface: a thread holds a tap device, answers ARP and sends frames like a guest."""

from __future__ import annotations

import os
import select
import threading
import time

from fenceline.machines.network.fabric import Fabric
from fenceline.model.addressing import address
from tests.clocks import WAIT_TIMEOUT_S
from tests.fabrics import arp_answer, open_tap


class TapGuest:
    """One interface.

    It answers ARP and, if ``talks`` is set, sends a frame to every other interface 200 times a second. It catches up on
    frames that a busy host delayed.
    """

    def __init__(self, fabric: Fabric, node: str, network: str, talks: bool) -> None:
        self.mac = bytes.fromhex(fabric.mac(node, network).replace(":", ""))
        self.ip = address(fabric.topology, node, network).packed
        self.others = [
            bytes.fromhex(fabric.mac(other, network).replace(":", ""))
            for other in fabric.topology.nodes
            if other != node and network in fabric.topology.networks_of(other)
        ]
        self.talks = talks
        self._stop = threading.Event()
        self._fd = open_tap(fabric, node, network)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        due = time.monotonic()
        while not self._stop.is_set():
            if select.select([self._fd], [], [], max(0.0, due - time.monotonic()))[0]:
                answer = arp_answer(os.read(self._fd, 2048), self.mac, self.ip)
                if answer:
                    os.write(self._fd, answer)
            while time.monotonic() >= due:
                due += 0.005
                self.talk()

    def talk(self) -> None:
        """Send a frame to every other interface, if ``talks`` is set."""
        if self.talks:
            for other in self.others:
                os.write(self._fd, other + self.mac + b"\x88\xb6" + bytes(60))

    def ask(self) -> None:
        """Broadcast one ARP request for an unused address."""
        os.write(self._fd, b"\xff" * 6 + self.mac + b"\x08\x06" + bytes(46))

    def close(self) -> None:
        self._stop.set()
        self._thread.join(WAIT_TIMEOUT_S)
        os.close(self._fd)
