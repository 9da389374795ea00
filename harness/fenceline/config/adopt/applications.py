"""Choice between a resource's real agent and a stub, a dummy that only starts, stops and perhaps listens on a port.

The real agent runs if its software is in the guest or can be installed, and needs nothing that the input lacks.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.source.agent_catalog import KNOWN_PORTS
from fenceline.config.source.source_config import SourceConfig


@dataclass(frozen=True, slots=True)
class Software:
    """An application that runs for real.

    Attributes:
        port: The port that clients probe.
        process: Its name for ``pgrep -x``.
        packages: The Debian packages to install.
        ask: The probe, as in a topology.
    """

    port: int
    process: str
    packages: tuple[str, ...] = ()
    ask: dict[str, str] = field(default_factory=lambda: {"http": "/"})


#: Applications that need only their configuration files and a document root.
REAL_APPLICATIONS: dict[str, Software] = {
    **dict.fromkeys(("ocf:heartbeat:apache", "systemd:apache2", "lsb:apache2"), Software(80, "apache2", ("apache2",))),
    **dict.fromkeys(("systemd:nginx", "lsb:nginx", "ocf:heartbeat:nginx"), Software(80, "nginx")),
}
#: Agents that run unchanged and start no application.
UNCHANGED_AGENTS = (
    "ocf:heartbeat:IPaddr2",
    "ocf:heartbeat:IPaddr",
    "ocf:heartbeat:Filesystem",
    "ocf:linbit:drbd",
    "ocf:linbit:drbd-attr",
    "ocf:pacemaker:attribute",
    "ocf:pacemaker:Dummy",
    "ocf:heartbeat:Dummy",
    "ocf:pacemaker:ping",
    "ocf:heartbeat:IPsrcaddr",
)
#: Agents that are replaced by a stub that starts and stops, but does not listen.
_PORTLESS_AGENTS = (
    "LVM",
    "LVM-activate",
    "iscsi",
    "exportfs",
    "nfsnotify",
    "MailTo",
    "portblock",
    "SAPHanaTopology",
    "mdraid",
    "ZFS",
    "controld",
    "lvmlockd",
    "IPv6addr",
    "Route",
    "ocf_heartbeat_symlink",
    "symlink",
    "booth-site",
    "booth",
    "boothd",
    "libvirtd",
    "clvm",
    "o2cb",
    "rpcbind",
    "nfs-idmapd",
    "chronyd",
    "iSCSITarget",
    "iSCSILogicalUnit",
)
_FIRST_PORT = 7001


def _configured_port(config: SourceConfig, keyword: str, default: int) -> int:
    """Return the port in the application's configuration file, whose path contains ``keyword``."""
    for file in config.service_files:
        if keyword in (file.path_on_node or file.name):
            match = re.search(r"^\s*listen\s+(?:[\d.*]+:)?(\d{2,5})\b", file.source.text, re.MULTILINE | re.IGNORECASE)
            if match:
                return int(match[1])
    return default


def runs_unchanged(resource: Primitive) -> bool:
    """Return whether the agent runs unchanged, on a disk or an address of the test cluster."""
    return resource.agent in UNCHANGED_AGENTS


def real_applications(config: SourceConfig, forced_stubs: frozenset[str]) -> dict[str, Software]:
    """Return the applications that run for real, by resource id, each with the port from its configuration file.

    A resource is excluded if it is in ``forced_stubs``, if its port is taken, or if another resource runs the same
    application, since each would need its own configuration.
    """
    resources = config.cib.resources if config.cib else []
    candidates = {
        resource.id: replace(software, port=_configured_port(config, software.process.rstrip("2"), software.port))
        for resource in resources
        if (software := REAL_APPLICATIONS.get(resource.agent)) is not None
    }
    processes = [other.process for other in candidates.values()]
    real: dict[str, Software] = {}
    for name, software in candidates.items():
        if (
            name not in forced_stubs
            and processes.count(software.process) == 1
            and software.port not in {other.port for other in real.values()}
        ):
            real[name] = software
    return real


def _known_port(type_: str) -> int:
    """Return the well-known port for a name such as ``mysqld``, ``postgresql@14-main`` or ``tomcat9``, or 0."""
    base_name = type_.lower().partition("@")[0].removesuffix("-server")
    unversioned = re.sub(r"-?[\d.]+$", "", base_name)
    return next(
        (KNOWN_PORTS[name] for name in (base_name, base_name.removesuffix("d"), unversioned) if name in KNOWN_PORTS), 0
    )


def assign_ports(config: SourceConfig, real: dict[str, Software]) -> dict[str, int]:
    """Return the port of each resource, or 0 if it does not listen.

    A stub gets the port that its files or its name suggest, or else a free one.
    """
    backend_ports = [
        int(port)
        for file in config.service_files
        for port in re.findall(r"proxy_pass\s+https?://(?:127\.0\.0\.1|localhost):(\d{1,5})", file.source.text)
    ]
    ports = {name: software.port for name, software in real.items()}
    free_port = _FIRST_PORT
    for resource in config.cib.resources if config.cib else ():
        if resource.id in real:
            continue
        if runs_unchanged(resource) or resource.type in _PORTLESS_AGENTS:
            ports[resource.id] = 0
            continue
        port = (
            REAL_APPLICATIONS[resource.agent].port
            if resource.agent in REAL_APPLICATIONS
            else _known_port(resource.type)
        )
        if resource.type == "azure-lb" and resource.value("port").isdigit():  # The load balancer's health probe.
            port = int(resource.value("port"))
        instance = resource.value("InstanceNumber")
        if not port and resource.type.startswith("SAP") and re.fullmatch(r"\d{2}", instance):
            port = int(f"3{instance}15")  # SAP HANA's SQL port
        if not port and backend_ports:
            port = backend_ports.pop(0)
        if not port or port in ports.values():
            while free_port in ports.values():
                free_port += 1
            port = free_port
        ports[resource.id] = port
    return ports
