"""The applications that Fenceline knows by their agents or units, and what their configuration promises."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, CLOUD_ADDRESS_AGENTS, KNOWN_PORTS, NFS_SERVERS
from fenceline.config.source.failover_budget import nfs_grace_s
from fenceline.config.source.guest_paths import files_matching, is_guest_path
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig

#: The input does not say how much an asynchronous replica may lag.
ASYNCHRONOUS_RPO = "5s"
POSTGRESQL_FILES = r"postgres(ql)?(?!.*(pg_\w+|recovery|start|environment)\.conf).*\.conf$"
#: PG-REX ships a variant of the agent pgsql.
_PG_REX_AGENT = "ocf:linuxhajp:pgsql"


@dataclass(frozen=True, slots=True)
class Application:
    """The software of a resource.

    Attributes:
        start_s: How long it takes to start or be promoted on Fenceline's machines.
        process: The process that serves clients at ``port``, or "" if there is none.
        stop_s: How long it takes to stop, if that is long.
        guarantees: The service's ``guarantees``, if its data fails over with it.
    """

    name: str
    start_s: float
    process: str = ""
    port: int = 0
    stop_s: float = 0.0
    guarantees: Mapping[str, Any] | None = None


VOLUME_GROUP = Application("lvm", 2.5)
#: (pattern for the name of an OCF agent, pattern for the name of a unit or an init script, the application)
_APPLICATIONS = (
    ("apache", "apache2?|httpd", Application("apache", 2.5, "apache2", 80)),
    ("nginx", "nginx", Application("nginx", 2.5, "nginx", 80)),
    ("haproxy", "haproxy", Application("haproxy", 2.5, "haproxy", 80)),
    ("pgsql", r"postgresql(@.*|-?[\d.]+)?", Application("pgsql", 5.0, "postgres", 5432)),
    ("pgsqlms", "", Application("paf", 14.0, "postgres", 5432)),
    ("mysql", "mysqld?|mariadb", Application("mysql", 8.0, "mariadbd", 3306)),
    ("galera", "", Application("galera", 20.0, "mariadbd", 3306, guarantees={"single_primary": False})),
    ("redis", "redis(-server)?", Application("redis", 5.0, "redis-server", 6379)),
    ("nfsserver", "", Application("nfs-server", 5.0)),
    ("", "|".join(NFS_SERVERS), Application("nfs-server", 3.0)),
    ("exportfs", "", Application("exportfs", 1.0)),
    ("iSCSITarget|iSCSILogicalUnit", "", Application("iscsi-target", 4.0, stop_s=3.0)),
    ("portblock", "", Application("portblock", 1.0)),
    ("", "postfix(@-)?", Application("postfix", 3.0, "master", 25)),
    ("", "dovecot", Application("dovecot", 3.0, "dovecot", 143)),
    ("", "smbd?|samba", Application("samba", 3.0, "smbd", 445)),
    ("", "vsftpd", Application("vsftpd", 3.0, "vsftpd", 21)),
    ("", "lighttpd", Application("lighttpd", 3.0, "lighttpd", 80)),
    ("", "memcached", Application("memcached", 3.0, "memcached", 11211)),
    ("", "mosquitto", Application("mosquitto", 3.0, "mosquitto", 1883)),
)
#: By database: the parameter of its agent that names the data folder, and the default.
DATA_FOLDERS = {"pgsql": ("pgdata", "/var/lib/pgsql/data"), "mysql": ("datadir", "/var/lib/mysql")}
_PORT_PARAMETERS = {"pgsql": "pgport", "paf": "pgport", "redis": "port"}
#: Agents that start no application, and need no observing.
_PASSIVE_AGENTS = (
    "ocf:heartbeat:Filesystem",
    "ocf:linbit:drbd",
    "ocf:linbit:drbd-attr",
    "ocf:pacemaker:attribute",
    "ocf:pacemaker:Dummy",
    "ocf:heartbeat:Dummy",
)
#: Agents whose resources do not listen.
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
    "drbd",
    "o2cb",
    "rpcbind",
    "nfs-idmapd",
    "chronyd",
    "iSCSITarget",
    "iSCSILogicalUnit",
    *CLOUD_ADDRESS_AGENTS,
    *ADDRESS_AGENTS,
    *("azure-lb", "gcp-ilb", "azure-events", "azure-events-az", "aws-vpc-route53", "gcp-pd-move"),
    *("clvmd", "cmirrord", "Raid1", "crypt", "sfex", "sg_persist", "mpathpersist", "storage-mon", "Delay"),
    *("IPsrcaddr", "SendArp", "ethmonitor", "iface-vlan", "iface-bridge", "ClusterMon", "SysInfo"),
    *("HealthCPU", "HealthIOWait", "HealthSMART", "NodeUtilization", "SAPStartSrv", "SAPHanaFilesystem"),
)


def is_passive(resource: Primitive) -> bool:
    """Return whether the agent starts no application, and needs no observing."""
    return resource.agent in _PASSIVE_AGENTS


def may_listen(resource: Primitive) -> bool:
    """Return whether ``resource`` may be an application."""
    return not is_passive(resource) and resource.type not in _PORTLESS_AGENTS


def application_named(name: str, is_ocf: bool = False) -> Application | None:
    """Return the application of the unit or init script ``name``, or of that OCF agent, with its defaults."""
    matches = (known for agent, unit, known in _APPLICATIONS if name and re.fullmatch(agent if is_ocf else unit, name))
    return next(matches, None)


def application_of(config: SourceConfig, resource: Primitive) -> Application | None:
    """Return the application of ``resource`` as it is configured, or None if Fenceline does not know it."""
    is_ocf, name = resource.kind == "ocf", resource.type.removesuffix(".service")
    if (group := exclusive_volume_group(resource)) and not resource.clone:
        devices = (each.value("device") for each in config.resources if each.type == "Filesystem")
        # Its file systems are observed in its place.
        return VOLUME_GROUP if any(parse_lvm_path(device)[0] == group for device in devices) else None
    is_foreign = is_ocf and resource.provider != "heartbeat" and name != "haproxy" and resource.agent != _PG_REX_AGENT
    if is_foreign or (known := application_named(name, is_ocf)) is None:
        return None
    port = resource.value(_PORT_PARAMETERS.get(known.name, ""))
    if re.fullmatch(r"\d{1,5}", port) and 0 < int(port) < 2**16:
        known = replace(known, port=int(port))
    if known.name == "exportfs" and is_true(resource.parameters, "wait_for_leasetime_on_stop", False):
        return replace(known, stop_s=nfs_grace_s(config) + 2)
    if known.name == "pgsql" and (mode := resource.value("rep_mode", "none")) != "none":
        return replace(known, start_s=10.0, guarantees={"rpo": ASYNCHRONOUS_RPO if mode == "async" else "0s"})
    return replace(known, guarantees=known.guarantees or _guarantees(config, resource, known.name))


def _guarantees(config: SourceConfig, resource: Primitive, name: str) -> dict[str, Any] | None:
    cib = config.require_cib
    if name == "paf":
        texts = (file.source.text for file in files_matching(config.service_files, POSTGRESQL_FILES))
        is_synchronous = any(re.search(r"(?m)^\s*synchronous_standby_names\s*=\s*'[^']", text) for text in texts)
        return {"write_quorum": 2} if is_synchronous else {"rpo": ASYNCHRONOUS_RPO}
    if name in ("mysql", "redis") and cib.is_promotable(resource.top_level_id):
        return {"rpo": ASYNCHRONOUS_RPO}
    if name in ("pgsql", "mysql", "redis") and mountpoint_of(cib, data_folder(cib, resource, name)):
        return {"rpo": "0s"}
    return None


def data_folder(cib: Cib, resource: Primitive, name: str) -> str:
    """Return a folder that has the data of the database ``name``, or "" if the files do not say.

    That is its agent's parameter, or else the file system that it starts after. Where the agent has its default, a
    link or a setting that is not in the input usually leads to that file system.
    """
    needed = needed_mountpoint(cib, resource)
    if resource.kind != "ocf" or name not in DATA_FOLDERS:
        return needed
    parameter, default = DATA_FOLDERS[name]
    if is_guest_path(own := resource.value(parameter).rstrip("/")):
        return own
    has_default = cib.is_promotable(resource.top_level_id) or mountpoint_of(cib, default) or not needed
    return default if has_default else needed


def mountpoint_of(cib: Cib, path: str) -> str:
    """Return the directory of the Filesystem resource that holds ``path``, or "" if it is on a member's disk."""
    return max(filter(PurePosixPath(path).is_relative_to, _directories(cib.resources)), key=len, default="")


def needed_mountpoint(cib: Cib, resource: Primitive) -> str:
    """Return the directory of the first file system that ``resource`` is grouped with or depends on, or ""."""
    unit, constraints = resource.top_level_id, cib.constraints("rsc_order", "rsc_colocation")
    needed = [first for constraint in constraints for then, first in cib.dependencies(constraint) if then == unit]
    resources = [each for other in (unit, *needed) for each in cib.primitives_in.get(other, ())]
    return next(iter(_directories(resources)), "")


def _directories(resources: Sequence[Primitive]) -> list[str]:
    paths = (resource.value("directory") for resource in resources if resource.type == "Filesystem")
    return [path.rstrip("/") for path in paths if is_guest_path(path)]


def exclusive_volume_group(resource: Primitive) -> str:
    """Return the volume group that ``resource`` activates on one node at a time, or ""."""
    is_exclusive = resource.type == "LVM" or resource.value("vg_access_mode") in ("system_id", "tagging")
    if not is_exclusive or resource.agent not in ("ocf:heartbeat:LVM", "ocf:heartbeat:LVM-activate"):
        return ""
    return resource.value("vgname") or resource.value("volgrpname")


def usual_port(type_: str) -> int:
    """Return the well-known port for a name such as ``mysqld``, ``postgresql@14-main`` or ``tomcat9``, or 0."""
    base_name = type_.lower().partition("@")[0].removesuffix("-server")
    unversioned = re.sub(r"-?[\d.]+$", "", base_name)
    return next(
        (KNOWN_PORTS[name] for name in (base_name, base_name.removesuffix("d"), unversioned) if name in KNOWN_PORTS), 0
    )


def nginx_files(files: Sequence[InputFile]) -> list[InputFile]:
    """Return those of ``files`` that configure nginx."""
    block = re.compile(r"^\s*(http|server|stream|upstream\s+\S+)\s*\{", re.MULTILINE)
    return [file for file in files if block.search(file.source.text) and not file.source.text.startswith("#!")]
