"""Test back ends: web servers at the addresses to which a supplied proxy or virtual server forwards its clients."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable

from fenceline.config.adopt.software.recipe import Site
from fenceline.config.adopt.supplied import Edit, renamed

PATH = "/usr/lib/fenceline/back_end.py"
#: Its arguments are ADDRESS:PORT. It reads the whole request first, which may follow a PROXY header.
PROGRAM = """\
import select, socket, sys
answer = b"HTTP/1.1 200 OK\\r\\nX-Node: %s\\r\\nContent-Length: 3\\r\\nConnection: close\\r\\n\\r\\nok\\n" % socket.gethostname().encode()
servers = [socket.create_server((host, int(port))) for host, port in (word.split(":") for word in sys.argv[1:])]
requests = {}
while True:
    for ready in select.select([*servers, *requests], [], [])[0]:
        try:
            if ready in servers:
                requests[ready.accept()[0]] = b""
                continue
            requests[ready] += (data := ready.recv(65536))
            if data and b"\\r\\n\\r\\n" not in requests[ready].partition(b" HTTP/")[2]:
                continue
            ready.sendall(answer)
        except OSError:
            pass
        if requests.pop(ready, None) is not None:
            ready.close()
"""  # noqa: E501
#: For the back ends whose own address the test cluster cannot provide (RFC 2544). Its first two link them to a member.
_SPARE = ipaddress.IPv4Network("198.18.0.0/24")
_MAX_HOSTS = 200


def start_command(sockets: Iterable[str]) -> str:
    """Return the shell command that starts a test back end for the ``sockets``, each ADDRESS:PORT."""
    return f"setsid python3 -S {PATH} {' '.join(dict.fromkeys(sockets))} </dev/null >/dev/null 2>&1 &"


class BackEnds:
    """The test back ends of one proxy. Each member has its own, in a network namespace, so that the ports are free.

    Attributes:
        edits: The changes to the proxy's file, for the addresses that the test cluster uses otherwise.
    """

    def __init__(self, site: Site) -> None:
        self._site = site
        self._addresses: dict[str, str] = {}
        self._names: dict[str, str] = {}
        self._ports: list[int] = []
        self._local_ports: list[int] = []
        self.edits: list[Edit] = []

    def add(self, host: str, ports: Iterable[int], line: int) -> None:
        """Add the server ``host``, a name or an IPv4 address, that ``line`` names."""
        ports = [port for port in ports if 0 < port < 2**16]
        if host == "localhost" or host.startswith("127."):
            self._local_ports += ports if self._site.is_only_application else []
        elif re.fullmatch(r"[A-Za-z0-9][\w.-]*", host) and len(self._addresses) < _MAX_HOSTS:
            self._ports += ports
            is_address = bool(re.fullmatch(r"[\d.]+", host))
            is_taken = self._site.layout.is_in_use(host)
            spare = str(_SPARE[10 + len(self._addresses)])
            address = self._addresses.setdefault(host, host if is_address and not is_taken else spare)
            if is_taken:
                self.edits.append(renamed(host, address, "the test back end needs an address of its own", line))
            elif not is_address:
                self._names[host] = address

    @property
    def setup(self) -> tuple[str, ...]:
        """The shell commands that start them."""
        local = [start_command(f"127.0.0.1:{port}" for port in self._local_ports)] if self._local_ports else []
        if not self._ports:
            return tuple(local)
        # Two proxies on one member have separate namespaces and links.
        number = [each.id for each in self._site.config.require_cib.resources].index(self._site.resource.id) % 4
        name, near, far = f"backends{number}", _SPARE[1 + 2 * number], _SPARE[2 + 2 * number]
        return (
            *local,
            f"ip netns add {name}; ip link add {name} type veth peer name proxy netns {name}",
            f"ip addr add {near} peer {far} dev {name}; ip link set {name} up",
            f"ip -n {name} addr add {far} peer {near} dev proxy; ip -n {name} link set proxy up",
            f"ip -n {name} link set lo up; ip -n {name} route add default via {near}",
            *(
                f"ip -n {name} addr add {address} dev lo; ip route add {address} via {far}"
                for address in self._addresses.values()
            ),
            *(
                f"grep -qwF {host} /etc/hosts || echo {address} {host} >>/etc/hosts"
                for host, address in self._names.items()
            ),
            f"ip netns exec {name} {start_command(f'0.0.0.0:{port}' for port in self._ports)}",
        )

    @property
    def not_tested(self) -> tuple[str, ...]:
        """See ``Recipe.not_tested``."""
        is_used = self._ports or self._local_ports
        return (f"the servers behind {self._site.resource.id}, which are test back ends",) if is_used else ()
