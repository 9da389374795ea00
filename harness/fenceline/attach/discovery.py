"""Reads the configuration and the state of an existing cluster's members. No command here changes anything."""

from __future__ import annotations

import contextlib
import ipaddress
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from fenceline.attach.audit import AuditLog
from fenceline.attach.identity import require_one_cluster
from fenceline.attach.keepalived_conf import read_keepalived_conf
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import HOST_NAME_PATTERN, AttachError, Interface
from fenceline.core.progress import Progress
from fenceline.core.terminal import one_line
from fenceline.model.guarantees import DATABASE_PROTOCOLS

CIB, KEEPALIVED_CONF, DRBD_CONF, COROSYNC_CONF = "cib.xml", "keepalived.conf", "drbd.conf", "corosync.conf"
_SBD_SETTINGS = "cat /etc/sysconfig/sbd /etc/default/sbd 2>/dev/null"
#: {file name: the command that prints it} for what a Pacemaker cluster may have besides its CIB.
_PACEMAKER_FILES = {
    COROSYNC_CONF: "cat /etc/corosync/corosync.conf",
    DRBD_CONF: "drbdadm dump | grep -q '^resource' && drbdadm dump",
    "sbd": f"pgrep -x sbd >/dev/null && {{ {_SBD_SETTINGS}; true; }}",
    "sbd.service.d/local.conf": "pgrep -x sbd >/dev/null && cat /etc/systemd/system/sbd.service.d/*.conf",
    "sbd-dump.txt": (
        f"pgrep -x sbd >/dev/null && for disk in $({_SBD_SETTINGS} | sed -n 's/^SBD_DEVICE=//p' | tr ';\"' '  '); "
        "do sbd -d $disk dump; done"
    ),
}
#: Only what the next boot would set counts.
_KERNEL_SETTINGS = {
    "sysctl.conf": "grep -hsE '^ *net.ipv4.ip_(forward|nonlocal_bind) *=' /etc/sysctl.d/*.conf /etc/sysctl.conf; true"
}
#: These get no HTTP request. MySQL would count it against this member, and Redis would log an attack.
_DATABASE_PROCESSES = ("mysqld", "mariadbd", "postgres", "postmaster", "redis-server", "valkey-server")
#: MySQL greets first. PostgreSQL answers an SSLRequest with one letter.
_DATABASE_PROTOCOL = r"""
import re, socket, sys
for name, request, reply in (
    ("mysql", b"", b"(?s)..\0\0[\x0a\xff].+"),
    ("pgsql", b"\0\0\0\x08\x04\xd2\x16\x2f", b"[SN]"),
    ("redis", b"PING\r\n", b"[+]PONG\r\n"),
):
    try:
        with socket.create_connection((sys.argv[1], int(sys.argv[2])), 2) as server:
            server.sendall(request)
            if re.fullmatch(reply, server.recv(512)):
                print(name)
                break
    except OSError:
        pass
"""
_HTTP_STATUS = (
    "import http.client as h, ssl, sys; t = ssl.SSLContext(); "
    "c = getattr(h, sys.argv[1].upper() + 'Connection')(sys.argv[2], int(sys.argv[3]), timeout=2, "
    "**({'context': t} if sys.argv[1] == 'https' else {})); "
    "c.request('GET', '/'); print(c.getresponse().status)"
)


@dataclass(frozen=True, slots=True)
class Listener:
    """A listening TCP socket. ``process`` is "" and ``pid`` is 0 if it belongs to the kernel."""

    address: str
    port: int
    process: str
    pid: int


class Member:
    """A node that is being examined through ``session``. Methods raise the session's errors."""

    def __init__(self, session: RelaySession) -> None:
        self.session = session

    def output(self, command: str) -> str:
        """Return the output of a shell ``command``, or "" if it fails."""
        result = self.session.run(command, check=False)
        return result.out if result.ok else ""

    @cached_property
    def pacemaker_name(self) -> str:
        """Its name in Pacemaker, or "" if that does not run."""
        return self.output("timeout 20 crm_node --name").strip()

    @cached_property
    def name(self) -> str:
        """Its name in Pacemaker, or else its host name."""
        name = self.pacemaker_name or self.output("uname -n").strip()
        if not re.fullmatch(HOST_NAME_PATTERN, name):
            raise AttachError(f"{self.session.destination} calls itself {one_line(name[:80])!r}, which is no host name")
        return name

    @cached_property
    def addresses(self) -> list[tuple[str, ipaddress.IPv4Interface | ipaddress.IPv6Interface]]:
        """(interface, address with its prefix) for each global address, including floating ones."""
        addresses = []
        for device, address in re.findall(
            r"^\d+: (\S+)\s+inet6? (\S+)", self.output("ip -o addr show scope global"), re.M
        ):
            with contextlib.suppress(ValueError):
                addresses.append((device, ipaddress.ip_interface(address)))
        return addresses

    def has_address(self, address: str) -> bool:
        """Return whether ``address`` is on one of its interfaces."""
        return any(str(own.ip) == address for _, own in self.addresses)

    def interface(self, device: str) -> Interface | None:
        """Return the interface ``device`` with its first address, or None if it has none."""
        return next((Interface(device=name, address=own.ip) for name, own in self.addresses if name == device), None)

    def interface_with(self, address: str) -> Interface | None:
        """Return the interface that has ``address``, with that address."""
        return next(
            (Interface(device=name, address=own.ip) for name, own in self.addresses if str(own.ip) == address), None
        )

    def interface_towards(self, address: str) -> Interface | None:
        """Return the interface that has ``address`` or through which it is reached, with its first address."""
        if own := self.interface_with(address):
            return self.interface(own.device)
        route = re.search(r" dev (\S+)", self.output(shlex.join(["ip", "route", "get", address])))
        return route and self.interface(route[1])

    @cached_property
    def listeners(self) -> list[Listener]:
        """The TCP sockets that other machines can connect to."""
        pattern = r'^LISTEN\s+\d+\s+\d+\s+\[?(\S*?)\]?(?:%\S+)?:(\d{1,5})\s+\S+(?: +users:\(\("([^"]+)",pid=(\d{1,9}))?'
        return [
            Listener(address, int(port), process, int(pid or 0))
            for address, port, process, pid in re.findall(pattern, self.output("ss -ltnp"), re.M)
            if not address.startswith(("127.", "::1"))
        ]

    def peers_on(self, port: int) -> list[str]:
        """Return the addresses at whose ``port`` it has a TCP connection."""
        return re.findall(rf"\s\[?([0-9a-f.:]+)\]?:{port}\s*$", self.output("ss -tn state established"), re.M)

    def probe_scheme(self, address: str, port: int, process: str = "") -> str | None:
        """Return "http" or "https" if ``address`` answers GET / with the status 200 at ``port``.

        Return None for another status, since only the user knows a page that works. For another protocol, return
        "mysql", "pgsql", "redis" if it answers without a password, or else "tcp". ``process`` listens there.
        """
        if process in _DATABASE_PROCESSES:
            return self._database_scheme(address, port)
        statuses = {
            scheme: self.output(shlex.join(["python3", "-S", "-c", _HTTP_STATUS, scheme, address, str(port)])).strip()
            for scheme in ("http", "https")
        }
        working = (scheme for scheme, status in statuses.items() if status == "200")
        if any(statuses.values()):
            return next(working, None)
        return self._database_scheme(address, port)

    def _database_scheme(self, address: str, port: int) -> str:
        protocol = self.output(shlex.join(["python3", "-S", "-c", _DATABASE_PROTOCOL, address, str(port)])).strip()
        return protocol if protocol in DATABASE_PROTOCOLS else "tcp"

    def is_started_by(self, listener: Listener, resource_id: str, unit: str) -> bool:
        """Return whether the process of ``listener`` is in the systemd ``unit``, or stems from the resource's agent."""
        process, unit = f"/proc/{listener.pid}", unit.removesuffix(".service")
        if re.search(rf"/{re.escape(unit)}\.service(/|$)", self.output(f"cat {process}/cgroup"), re.M):
            return True
        variable = self.output(f"grep -z ^OCF_RESOURCE_INSTANCE= {process}/environ")
        return bool(re.fullmatch(rf"OCF_RESOURCE_INSTANCE={re.escape(resource_id)}(:\d+)?\x00", variable))

    def runs_program(self, listener: Listener, path: str) -> bool:
        """Return whether the process of ``listener`` is the program ``path``, and was started by Pacemaker.

        The agent ``anything`` starts its program through su(1), which clears the variable that ``is_started_by`` reads.
        """
        process = f"/proc/{listener.pid}"
        command = f"test {process}/exe -ef {shlex.quote(path)} && grep /pacemaker.service {process}/cgroup"
        return bool(path and self.output(command))

    def unit_of(self, listener: Listener) -> str | None:
        """Return the systemd unit that is named after the process of ``listener`` and contains it, or None."""
        units = re.findall(r"/([\w@.-]+\.service)$", self.output(f"cat /proc/{listener.pid}/cgroup"), re.M)
        return next((unit for unit in units if listener.process in unit), None)


@contextlib.contextmanager
def connected_members(destinations: Sequence[str], audit: AuditLog, progress: Progress) -> Iterator[list[Member]]:
    """Yield the machines at ``destinations``, which have proved to be all members of one cluster.

    It logs in nowhere else: on the controller, a name from the cluster's configuration may lead to any machine.

    Raises:
        AttachError: If one cannot be reached or belongs to another cluster, a member is missing, or the machines run
            neither Pacemaker nor keepalived.
    """
    with contextlib.ExitStack() as sessions:

        def connect(destination: str) -> Member:
            progress(f"connecting to {destination}")
            session = RelaySession(destination, destination, None, audit)
            session.connect()
            sessions.callback(session.close)
            return Member(session)

        members = list(map(connect, destinations))
        first = members[0]
        if first.pacemaker_name:
            names = _member_names(first.output("cibadmin --query --scope nodes"))
            if sorted(member.name for member in members) != sorted(names):
                raise AttachError(
                    f"the cluster has the members {', '.join(names)}, but these machines are "
                    f"{', '.join(member.name for member in members)}: name each member once, as USER@HOST"
                )
        elif not first.output("pgrep -x keepalived"):
            raise AttachError(f"neither Pacemaker nor keepalived runs on {destinations[0]}: start the cluster first")
        elif len(members) < 2:
            raise AttachError("keepalived has no list of its directors: name all of them, as USER@HOST")
        require_one_cluster([member.session for member in members], on_corosync=bool(first.pacemaker_name))
        yield members


def _member_names(nodes: str) -> list[str]:
    """Return the members in the CIB's section ``nodes``, which also has the remote and guest nodes with attributes."""
    members = [tag for tag in re.findall(r"<node\s[^>]*>", nodes) if ' type="remote"' not in tag]
    return re.findall(rf'uname="({HOST_NAME_PATTERN})"', "".join(members))


def configuration_files(members: Sequence[Member]) -> dict[str, str]:
    """Return {name: text} for the cluster's configuration. With keepalived, the files are in the order of ``members``.

    Raises:
        FencelineError: If the CIB or a keepalived.conf cannot be read.
    """
    first = members[0]
    if first.pacemaker_name:
        files, commands = {CIB: first.session.run("cibadmin --query").out}, _PACEMAKER_FILES | _KERNEL_SETTINGS
    else:
        files = {f"{member.name}/{KEEPALIVED_CONF}": read_keepalived_conf(member.session) for member in members}
        commands = _KERNEL_SETTINGS
    optional = {name: first.output(command) for name, command in commands.items()}
    return files | {name: text for name, text in optional.items() if text.strip()}
