"""Choice between a resource's real software and a stub, a dummy that only starts, stops and perhaps listens."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping

from fenceline.config.adopt.software import iscsi, mariadb, nfs, packaged, postgresql, redis, web
from fenceline.config.adopt.software.own_programs import own_program
from fenceline.config.adopt.software.recipe import Recipe, Site
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, CLOUD_ADDRESS_AGENTS, KNOWN_PORTS, NFS_SERVERS
from fenceline.config.source.source_config import SourceConfig

#: (pattern for the name of an OCF agent, pattern for the name of a unit or an init script, the recipe's builder)
_RECIPES: tuple[tuple[str, str, Callable[[Site], Recipe | None]], ...] = (
    ("apache", "apache2?|httpd", web.apache),
    ("nginx", "nginx", web.nginx),
    ("haproxy", "haproxy", web.haproxy),
    ("pgsql", r"postgresql(@.*|-?[\d.]+)?", postgresql.pgsql),
    ("pgsqlms", "", postgresql.paf),
    ("mysql", "mysqld?|mariadb", mariadb.mysql),
    ("galera", "", mariadb.galera),
    ("redis", "redis(-server)?", redis.redis),
    ("nfsserver", "|".join(NFS_SERVERS), nfs.server),
    ("exportfs", "", nfs.export),
    ("iSCSITarget|iSCSILogicalUnit", "", iscsi.target),
    ("portblock", "", iscsi.portblock),
    ("", packaged.UNIT_NAMES, packaged.server),
)
#: Agents that run unchanged and start no application.
_UNCHANGED_AGENTS = (
    "ocf:heartbeat:Filesystem",
    "ocf:linbit:drbd",
    "ocf:linbit:drbd-attr",
    "ocf:pacemaker:attribute",
    "ocf:pacemaker:Dummy",
    "ocf:heartbeat:Dummy",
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
_FIRST_PORT = 7001


def runs_unchanged(resource: Primitive) -> bool:
    """Return whether the agent runs unchanged, and starts no application."""
    return resource.agent in _UNCHANGED_AGENTS


def may_listen(resource: Primitive) -> bool:
    """Return whether ``resource`` may be an application."""
    return not runs_unchanged(resource) and resource.type not in _PORTLESS_AGENTS


def is_known_unit(name: str) -> bool:
    """Return whether there is a recipe for the unit or init script ``name``."""
    return bool(name) and any(re.fullmatch(unit, name) for _, unit, _ in _RECIPES)


def real_software(sites: Iterable[Site], forced_stubs: Collection[str]) -> dict[str, Recipe]:
    """Return the recipe of each resource that runs for real, by resource id.

    A resource is excluded if it is in ``forced_stubs``, if its port is taken, or if another resource runs the same
    application, since each would need its own configuration.
    """
    candidates = {site.resource.id: recipe for site in sites if (recipe := _recipe(site)) is not None}
    processes = Counter(recipe.entry.get("process") for recipe in candidates.values())
    real: dict[str, Recipe] = {}
    for name, recipe in candidates.items():
        taken_ports = {other.entry.get("port") for other in real.values()}
        is_unique = not recipe.entry or (
            processes[recipe.entry["process"]] == 1 and recipe.entry["port"] not in taken_ports
        )
        if is_unique and name not in forced_stubs:
            real[name] = recipe
    return real


def _recipe(site: Site) -> Recipe | None:
    resource = site.resource
    is_ocf, name = resource.kind == "ocf", resource.type.removesuffix(".service")
    if is_ocf and resource.provider != "heartbeat" and name != "haproxy" and resource.agent != postgresql.PG_REX_AGENT:
        return own_program(site)
    builders = (build for agent, unit, build in _RECIPES if name and re.fullmatch(agent if is_ocf else unit, name))
    return next((build(site) for build in builders), None) or own_program(site)


def _known_port(type_: str) -> int:
    """Return the well-known port for a name such as ``mysqld``, ``postgresql@14-main`` or ``tomcat9``, or 0."""
    base_name = type_.lower().partition("@")[0].removesuffix("-server")
    unversioned = re.sub(r"-?[\d.]+$", "", base_name)
    return next(
        (KNOWN_PORTS[name] for name in (base_name, base_name.removesuffix("d"), unversioned) if name in KNOWN_PORTS), 0
    )


def assign_ports(config: SourceConfig, real: Mapping[str, Recipe]) -> dict[str, int]:
    """Return the port of each resource, or 0 if it does not listen.

    A stub gets the port that its files or its name suggest, or else a free one.
    """
    backend_ports = [
        int(port)
        for file in config.service_files
        for port in re.findall(r"proxy_pass\s+https?://(?:127\.0\.0\.1|localhost):(\d{1,5})", file.source.text)
    ]
    ports = {name: recipe.entry.get("port", 0) for name, recipe in real.items()}
    free_port = _FIRST_PORT
    if config.cib:
        for resource in config.cib.resources:
            if resource.id in real:
                continue
            if not may_listen(resource):
                ports[resource.id] = 0
                continue
            port = _known_port(resource.type)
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
