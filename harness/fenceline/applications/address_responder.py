"""A web server on every node that names its node, so that clients can probe a VIP that has no application."""

from __future__ import annotations

from fenceline.guest.seed import SeedDisk
from fenceline.model.topology import Topology

#: The port at which clients probe an address that has no application.
ADDRESS_PROBE_PORT = 7000
_PATH = "/usr/lib/fenceline/address_responder.py"
#: http.server would take seconds to import in a slow guest.
_PROGRAM = """\
import socket, sys
answer = b"HTTP/1.1 200 OK\\r\\nX-Node: %s\\r\\nContent-Length: 0\\r\\n\\r\\n" % socket.gethostname().encode()
server = socket.socket(socket.AF_INET6)
server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
server.bind(("", int(sys.argv[1])))
server.listen()
while True:
    with server.accept()[0] as client:
        client.settimeout(1.0)
        try:
            if client.recv(4096):
                client.sendall(answer)
        except OSError:
            pass
"""


def seed_address_responders(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Start a responder on ``node`` for each ``probe_port`` of a VIP, if the node can run services."""
    ports = {vip.probe_port for service in topology.services.values() for vip in service.vips if vip.probe_port}
    if node in topology.service_nodes:
        for port in sorted(ports):
            seed.add(_PATH, _PROGRAM)
            seed.late.append(f"setsid python3 -S {_PATH} {port} </dev/null >/dev/null 2>&1 &")
