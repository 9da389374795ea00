"""A host outside the cluster that sends raw frames through its own switch port."""

from __future__ import annotations

from typing import Any

from fenceline.machines.network.sockets import ETH_P_ARP


class ExternalHost:
    """The host on the switch port ``name`` in ``network``. It receives only ARP frames.

    ``fabric`` manages the Linux bridges that serve as the cluster's switches.
    The socket is closed when the object is garbage-collected. ``BridgeRules.unplug`` removes the port.
    """

    def __init__(self, fabric: Any, name: str, network: str) -> None:
        # It needs its own port: frames sent from the bridge device would be mistaken for the harness's.
        port = f"{name}p"
        fabric.ip_batch(
            [
                f"link add {name} type veth peer name {port}",
                f"link set {name} addrgenmode none",
                f"link set {port} addrgenmode none",
                f"link set {name} up",
                f"link set {port} master {fabric.bridge(network)} up",
            ]
        )
        self._time_scale = fabric.clock.time_scale
        self._socket = fabric.packet_socket(name, ETH_P_ARP)

    def send(self, frame: bytes) -> None:
        """Send ``frame``."""
        self._socket.send(frame)

    def receive(self, within: float) -> bytes | None:
        """Return the next frame, or None if none arrives in ``within`` seconds."""
        self._socket.settimeout(within * self._time_scale)
        try:
            return self._socket.recv(2048)
        except TimeoutError:
            return None
