"""A host in a cluster's network that is none of its machines: raw frames, on a port of its own in the switch."""

from __future__ import annotations

from typing import Any

from fenceline.machines.sockets import ETH_P_ARP


class Stranger:
    """The port ``name`` in ``network`` of ``fabric``. It hears ARP. Its socket is closed with the last reference to it;
    the port goes by ``BridgeRules.unplug``."""

    def __init__(self, fabric: Any, name: str, network: str) -> None:
        # a port of its own in the switch: what came from the switch itself would be taken for the harness's
        port = f"{name}p"
        fabric.ip_batch([f"link add {name} type veth peer name {port}", f"link set {name} addrgenmode none",
                         f"link set {port} addrgenmode none", f"link set {name} up",
                         f"link set {port} master {fabric.bridge(network)} up"])
        self._socket = fabric.packet_socket(name, ETH_P_ARP)

    def send(self, frame: bytes) -> None:
        """Sends ``frame``."""
        self._socket.send(frame)

    def receive(self, within: float) -> bytes | None:
        """The next frame that it hears; None: there was none for ``within`` s."""
        self._socket.settimeout(within)
        try:
            return self._socket.recv(2048)
        except TimeoutError:
            return None
