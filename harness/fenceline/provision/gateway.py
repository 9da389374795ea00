"""Lets the machines reach the hosts in ``provision.hosts`` while they are provisioned, and nothing else.

A name server gives each listed name an address of its own inside the fabric. The host relays a TCP connection to such
an address to the real host. So TLS runs from end to end, and no program in the machines needs to know of a proxy.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import re
import selectors
import socket
import struct
import threading
import urllib.request
from collections.abc import Callable, Collection
from concurrent.futures import Executor
from ipaddress import IPv4Network
from urllib.parse import unquote, urlsplit

from scapy.layers.dns import DNS, DNSRR

from fenceline.bring_up.on_demand import ProvisionError

#: The addresses of the listed hosts. The range is reserved for tests (RFC 2544). The fabric must treat it as local.
ADDRESSES = IPv4Network("198.18.0.0/22")
_DEFAULT_PORTS, _DNS_PORT = (80, 443), 53
_TYPE_A, _NO_SUCH_NAME = 1, 3  # RFC 1035
_HOST_NAME = re.compile(r"[a-z0-9][a-z0-9-]*(\.[a-z0-9][a-z0-9-]*)*")
_LOOKUP_ERROR = re.compile(r"(?i)resolv|name or service not known|no such host|unknown host")
_CONNECT_TIMEOUT_S, _IDLE_TIMEOUT_S = 30, 600
_MAX_CONNECTIONS, _MAX_REFUSALS = 256, 1000


class Gateway:
    """Serves the machines until ``close``.

    Args:
        make_socket: Creates a socket of the given type in the fabric.
        executor: Has a thread in the host's network, whose own threads are there too.

    Attributes:
        refused: The names that a machine has looked up in vain, as keys in their order.
        unreachable: For each listed HOST:PORT to which the host could not connect, the reason.
    """

    def __init__(self, make_socket: Callable[[int], socket.socket], executor: Executor) -> None:
        self._make_socket = make_socket
        self._hosts: Collection[str] = ()
        self._names: list[str] = []  # by the number of their address
        self._listeners: dict[int, socket.socket] = {}
        self._sockets: list[socket.socket] = []
        self._slots = threading.Semaphore(_MAX_CONNECTIONS)
        self._executor = executor
        self.refused: dict[str, None] = {}
        self.unreachable: dict[str, str] = {}

    def serve_names(self, address: str) -> None:
        """Answer queries for names at ``address``."""
        server = self._make_socket(socket.SOCK_DGRAM)
        self._sockets.append(server)
        server.bind((address, _DNS_PORT))
        threading.Thread(target=self._answer_queries, args=(server,), daemon=True).start()

    def allow(self, hosts: Collection[str]) -> None:
        """Replace the list of hosts. Raise ProvisionError if one has a port that Fenceline uses itself."""
        self._hosts = hosts
        self.refused.clear()
        self.unreachable.clear()
        for port in sorted({port for host in hosts for port in _ports(host)} - set(self._listeners)):
            listener = self._listeners[port] = self._make_socket(socket.SOCK_STREAM)
            self._sockets.append(listener)
            try:
                listener.bind(("", port))
            except OSError as error:
                raise ProvisionError(f"provision.hosts: the port {port} cannot be used: {error.strerror}") from error
            listener.listen()
            self._executor.submit(_in_thread, self._accept, listener).result()

    def close(self) -> None:
        """Stop serving."""
        self._hosts = ()
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)  # it wakes the thread that waits
            each.close()

    def _allowed_ports(self, name: str) -> set[int]:
        def matches(pattern: str) -> bool:
            return name.endswith(pattern[1:]) if pattern.startswith("*.") else name == pattern

        return {port for host in self._hosts if matches(host.partition(":")[0]) for port in _ports(host)}

    def _answer_queries(self, server: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while (received := server.recvfrom(512))[1]:
                with contextlib.suppress(Exception):  # a guest may send anything
                    server.sendto(self._answer(DNS(received[0])), received[1])

    def _answer(self, query: DNS) -> bytes:
        question = query.qd[0]
        name = question.qname.decode().lower().removesuffix(".")
        reply = DNS(id=query.id, qr=1, rd=query.rd, ra=1, qd=[question])
        is_valid = _HOST_NAME.fullmatch(name) and (
            name in self._names or len(self._names) < ADDRESSES.num_addresses - 2
        )
        if not (is_valid and self._allowed_ports(name)):
            if is_valid and len(self.refused) < _MAX_REFUSALS:
                self.refused[name] = None
            reply.rcode = _NO_SUCH_NAME
        elif question.qtype == _TYPE_A:
            self._names += [] if name in self._names else [name]
            reply.an = [DNSRR(rrname=question.qname, ttl=0, rdata=str(ADDRESSES[1 + self._names.index(name)]))]
        return bytes(reply)

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while self._slots.acquire():
                _in_thread(self._relay, listener.accept()[0])

    def _relay(self, guest: socket.socket) -> None:
        try:
            address, port = guest.getsockname()
            name = next((name for number, name in enumerate(self._names, 1) if str(ADDRESSES[number]) == address), "")
            if not name or port not in self._allowed_ports(name):
                self.refused |= {f"{name}:{port}": None} if name else {}
                return
            try:
                server = _connect(name, port)
            except (OSError, http.client.HTTPException) as error:
                self.unreachable[f"{name}:{port}"] = str(getattr(error, "strerror", None) or error)
                return
            with server:
                _connect_streams(guest, server)
        finally:
            guest.close()
            self._slots.release()

    def hints(self, output: str) -> list[str]:
        """Return what a playbook that failed with ``output`` may have lacked, each with its remedy."""
        # Machines also look up names that the playbook does not need, such as those of time servers.
        names = [name for name in self.refused if "." in name and not name.endswith(".arpa")]
        missing = [name for name in names if name.partition(":")[0] in output]
        missing = missing or (names if _LOOKUP_ERROR.search(output) else [])
        for name in self._names:  # nothing listens on a port that no host has, so only the output shows it
            ports = re.findall(rf"{re.escape(name)}(?::| port )(\d{{1,5}})\b", output)
            missing += [f"{name}:{port}" for port in ports if int(port) not in self._allowed_ports(name)]
        missing = list(dict.fromkeys(missing))
        hints = [f"This host cannot reach {host}: {reason}" for host, reason in self.unreachable.items()]
        if missing:
            hints.append(
                f"The machines may not reach {', '.join(missing[:10])}. To allow that, write under provision:\n"
                f"  hosts: {[*self._hosts, *missing[:10]]}"
            )
        return hints


def _ports(host: str) -> tuple[int, ...]:
    return (int(port),) if (port := host.partition(":")[2]) else _DEFAULT_PORTS


def _in_thread(work: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def _connect(name: str, port: int) -> socket.socket:
    """Connect to the host ``name``, through the proxy in the variable https_proxy if that applies to it."""
    url = urllib.request.getproxies().get("https")
    if not url or urllib.request.proxy_bypass(name):
        return socket.create_connection((name, port), _CONNECT_TIMEOUT_S)
    proxy = urlsplit(url if "//" in url else f"//{url}")
    login = base64.b64encode(unquote(proxy.netloc.rpartition("@")[0]).encode()).decode()
    tunnel = http.client.HTTPConnection(str(proxy.hostname), proxy.port, timeout=_CONNECT_TIMEOUT_S)
    tunnel.set_tunnel(name, port, {"Proxy-Authorization": f"Basic {login}"} if login else {})
    tunnel.connect()
    return tunnel.sock


def _connect_streams(guest: socket.socket, server: socket.socket) -> None:
    """Copy in both directions. An error resets both connections, so that no truncated download looks complete."""
    with selectors.DefaultSelector() as selector:
        for source, target in ((guest, server), (server, guest)):
            source.settimeout(_IDLE_TIMEOUT_S)
            selector.register(source, selectors.EVENT_READ, (source, target))
        with contextlib.suppress(OSError):
            while selector.get_map() and (ready := selector.select(_IDLE_TIMEOUT_S)):
                for source, target in (key.data for key, _ in ready):
                    if chunk := source.recv(65536):
                        target.sendall(chunk)
                    else:
                        target.shutdown(socket.SHUT_WR)
                        selector.unregister(source)
        if selector.get_map():
            for each in (guest, server):
                each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
