"""What becomes of a resource's agent on our machines: the agent itself, where its software is there or can be installed
and knows all that it needs, or a stand-in of the same id."""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from fenceline.config.source.cib_view import Primitive
from fenceline.config.source.source_config import SourceConfig


@dataclass(frozen=True, slots=True)
class Software:
    """A daemon that runs itself: where it is asked, how ``pgrep -x`` knows it, what Debian calls its ``packages``."""

    port: int
    process: str
    packages: tuple[str, ...] = ()
    ask: dict[str, str] = field(default_factory=lambda: {"http": "/"})


#: Daemons that need no more than their configuration files and a folder of pages.
REAL: dict[str, Software] = {
    **dict.fromkeys(("ocf:heartbeat:apache", "systemd:apache2", "lsb:apache2"), Software(80, "apache2", ("apache2",))),
    **dict.fromkeys(("systemd:nginx", "lsb:nginx", "ocf:heartbeat:nginx"), Software(80, "nginx")),
}
#: Agents that run as they are and are no daemon.
PLAIN = ("ocf:heartbeat:IPaddr2", "ocf:heartbeat:IPaddr", "ocf:heartbeat:Filesystem", "ocf:linbit:drbd",
         "ocf:linbit:drbd-attr", "ocf:pacemaker:attribute",
         "ocf:pacemaker:Dummy", "ocf:heartbeat:Dummy", "ocf:pacemaker:ping", "ocf:heartbeat:IPsrcaddr")
#: What listens where, of which only the name is known: a stand-in listens there.
KNOWN_PORTS = {"mysql": 3306, "mariadb": 3306, "mysqld": 3306, "pgsql": 5432, "postgresql": 5432, "nfsserver": 2049,
               "redis": 6379, "tomcat": 8080, "haproxy": 80, "vsftpd": 21, "named": 53, "oracle": 1521, "db2": 50000,
               "apache": 80, "apache2": 80, "httpd": 80, "nginx": 80, "lighttpd": 80, "postfix": 25, "dovecot": 143,
               "smb": 445, "smbd": 445, "samba": 445}
#: What is no daemon, and is not there: it starts and stops, and listens nowhere.
_SILENT = ("LVM", "LVM-activate", "iscsi", "exportfs", "nfsnotify", "MailTo", "portblock", "SAPHanaTopology", "mdraid",
           "ZFS", "controld", "lvmlockd", "IPv6addr", "Route", "ocf_heartbeat_symlink", "symlink",
           "booth-site", "booth",
           "boothd", "libvirtd", "clvm", "o2cb", "rpcbind", "nfs-idmapd", "chronyd", "iSCSITarget", "iSCSILogicalUnit")
_FIRST_PORT = 7001


def _told_port(config: SourceConfig, word: str, otherwise: int) -> int:
    """The port that a daemon's own file says it listens on."""
    for one in config.service_files:
        if word in (one.path_on_node or one.name):
            match = re.search(r"^\s*listen\s+(?:[\d.*]+:)?(\d{2,5})\b", one.source.text, re.MULTILINE | re.IGNORECASE)
            if match:
                return int(match[1])
    return otherwise


def is_plain(one: Primitive) -> bool:
    """Whether the agent runs as it is, with a disk or an address of ours."""
    return one.agent in PLAIN


def themselves(config: SourceConfig, stood_in: frozenset[str]) -> dict[str, Software]:
    """{id: the daemon} of the resources that are themselves, each on the port that its own files say. Those in
    ``stood_in`` are not, by the user's wish; nor are several of one daemon, which would need a configuration each, nor
    one whose port another one has."""
    resources = config.cib.resources if config.cib else []
    told = {one.id: replace(known, port=_told_port(config, known.process.rstrip("2"), known.port))
            for one in resources if (known := REAL.get(one.agent)) is not None}
    processes = [one.process for one in told.values()]
    found: dict[str, Software] = {}
    for name, known in told.items():
        if name not in stood_in and processes.count(known.process) == 1 and known.port not in {
                one.port for one in found.values()}:
            found[name] = known
    return found


def _known_port(type_: str) -> int:
    """Where a daemon of this name listens: ``mysqld``, ``postgresql@14-main``, ``postgresql-8.4``, ``redis-server``,
    ``tomcat9``; 0 where nobody knows."""
    word = type_.lower().partition("@")[0].removesuffix("-server")
    short = re.sub(r"-?[\d.]+$", "", word)
    return next((KNOWN_PORTS[name] for name in (word, word.removesuffix("d"), short) if name in KNOWN_PORTS), 0)


def ports(config: SourceConfig, real: dict[str, Software]) -> dict[str, int]:
    """Where each resource listens: those that are ``real`` where they do, a stand-in on the port that its files or its
    name tell, or one of our own. 0 for what listens nowhere."""
    behind = [int(port) for one in config.service_files
              for port in re.findall(r"proxy_pass\s+https?://(?:127\.0\.0\.1|localhost):(\d{1,5})", one.source.text)]
    found = {name: one.port for name, one in real.items()}
    own = _FIRST_PORT
    for one in config.cib.resources if config.cib else ():
        if one.id in real:
            continue
        if is_plain(one) or one.type in _SILENT:
            found[one.id] = 0
            continue
        port = REAL[one.agent].port if one.agent in REAL else _known_port(one.type)
        if one.type == "azure-lb" and one.value("port").isdigit():  # what the balancer asks
            port = int(one.value("port"))
        instance = one.value("InstanceNumber")
        if not port and one.type.startswith("SAP") and re.fullmatch(r"\d{2}", instance):
            port = int(f"3{instance}15")
        if not port and behind:
            port = behind.pop(0)
        if not port or port in found.values():
            while own in found.values():
                own += 1
            port = own
        found[one.id] = port
    return found
