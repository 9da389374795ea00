"""Recipes for MariaDB: under the agent mysql with or without replication, under galera, and as a systemd unit."""

from __future__ import annotations

import re
from dataclasses import replace

from fenceline.config.adopt.software.recipe import (
    LOCAL_DATA,
    SITE_SETTING,
    Recipe,
    Site,
    removed,
    set_aside,
)
from fenceline.config.adopt.supplied import Edit, Supplied, disabled
from fenceline.config.describe.applications import ASYNCHRONOUS_RPO
from fenceline.config.formats.names import identifier
from fenceline.model.declared_daemons import DAEMONS, fill_markers

_CONFIG, _SOCKET = "/etc/mysql/my.cnf", "/run/mysqld/mysqld.sock"
#: The settings that cannot apply to the test cluster, or that only Oracle's MySQL has. Both _ and - separate words.
_SITE_SETTINGS = (
    r"(base|data|tmp|plugin.|lc.messages.)dir|socket|pid.file|user|password|log.error|\S*log.file|(log.bin|relay.log)(.index)?|"
    r"(log.bin|relay.log)\S*(?=\s*=\s*/)|innodb\S*(dir|path|buffer.pool\S*|log.(file|buffer).size|files.in.group)|"
    r"key.buffer\S*|query.cache.size|max.connections|ssl\S*|init.file|plugin.load\S*|secure.file.priv|"
    r"gtid.mode|enforce.gtid.consistency|mysqlx\S*|default.authentication.plugin|\S+.info.repository|"
    r"wsrep.(provider|cluster.address|node.\S+|sst.(auth|method|receive.address)|notify.cmd)"
).replace(r"\S", r"[\w-]")
#: Parameters that describe the installation, or name the real site's accounts and certificates.
_SITE_PARAMETERS = (
    *("user", "group", "additional_parameters", "enable_creation", "test_user", "test_passwd", "test_table"),
    *("replication_require_ssl", "replication_master_ssl_ca", "replication_master_ssl_cert"),
    *("replication_master_ssl_key", "replication_port", "check_passwd", "cluster_host_map"),
)
#: The networks are isolated, so this account protects nothing.
_REPLICATION_USER = "replication"


def galera(site: Site) -> Recipe:
    """Return the recipe for Galera, with the settings of the shipped topology."""
    declared = DAEMONS.find("galera")
    values = {
        "mountpoint": f"{LOCAL_DATA}/mysql",
        "address": site.primary_address or "127.0.0.1",
        "port": "3306",
        "nodes": ",".join(site.layout.members.machines),
        "service": "adopted",
    }
    parameters = {name: fill_markers(text, values) for name, text in declared["parameters"].items()}
    if "wsrep_cluster_address" in site.resource.parameters and "cluster_host_map" not in site.resource.parameters:
        del parameters["wsrep_cluster_address"]  # a member that it lacks is a mistake that the scenarios must show
    supplied = _supplied(site)
    files = {path: fill_markers(text, values) for path, text in declared["files"].items()}
    return Recipe(
        {key: declared[key] for key in ("port", "process", "probe", "probe_interval")},
        parameters=removed(*_SITE_PARAMETERS) | parameters,
        files=files | {_CONFIG: files[_CONFIG] + _includes(supplied)},
        setup=(f"mkdir -p {values['mountpoint']}", *(fill_markers(line, values) for line in declared["setup"])),
        supplied=supplied,
        not_tested=_not_tested(site, supplied),
    )


def mysql(site: Site) -> Recipe:
    """Return the recipe for the agent mysql or for a unit."""
    declared, is_ocf = DAEMONS.find("galera"), site.resource.kind == "ocf"
    data = site.data_folder("mysql")
    template, move_template = set_aside("/var/lib/mysql", "mysql")
    # mysqld_safe, the default, restarts a server that has crashed.
    is_supervised = "safe" in site.resource.value("binary", "mysqld_safe")
    parameters = removed(*_SITE_PARAMETERS) | {
        **{name: declared["parameters"][name] for name in ("client_binary", "config", "pid", "socket", "log")},
        "binary": "/usr/bin/mysqld_safe" if is_supervised else "/usr/sbin/mariadbd",
        "datadir": data,
    }
    if site.is_promotable:
        parameters |= dict.fromkeys(("replication_user", "replication_passwd"), _REPLICATION_USER)
    generate = site.generated_data(template, data, "mysql")
    supplied = _supplied(site, disabled(r"wsrep[\w-]*", "this resource is not Galera"))
    return Recipe(
        {key: declared[key] for key in ("port", "process", "probe", "probe_interval")},
        parameters=parameters if is_ocf else {},
        files=_settings(site, data, supplied) | ({} if is_ocf else site.unit("/usr/sbin/mariadbd", "mysql")),
        setup=(
            "install -d -o mysql -g mysql /run/mysqld /var/log/mysql",
            "printf '[mysqld]\\nserver_id=%s\\n' $(cksum </etc/hostname | cut -c1-9) >/etc/mysql/node.cnf",
            move_template,
            # The agent looks for a local database when it probes.
            *([] if site.mountpoint_of(data) else [generate]),
        ),
        before_start=generate,
        supplied=supplied,
        not_tested=_not_tested(site, supplied),
        assumption=("How much may a failover lose?", f"an RPO of {ASYNCHRONOUS_RPO}") if site.is_promotable else None,
    )


def _settings(site: Site, data: str, supplied: tuple[Supplied, ...]) -> dict[str, str]:
    """Return the configuration files: those of the shipped Galera topology, without Galera."""
    files = DAEMONS.find("galera")["files"]
    config = re.sub(r"(?m)^(wsrep|#|!include).*\n", "", fill_markers(files[_CONFIG], {"port": "3306"}))
    config += f"datadir={data}\nsocket={_SOCKET}\nignore_db_dirs=lost+found\n"
    statements = files["/etc/mysql/fenceline.sql"].replace("wsrep_on=OFF", "sql_log_bin=0")
    if site.is_promotable:
        has_binlog = not supplied or any(re.search(r"(?m)^\s*log.bin\s*(=|$)", each.source.text) for each in supplied)
        config += "log_bin=binlog\n" if has_binlog else ""
        config += "sync_binlog=1\nrelay_log=relay\nread_only=1\n"
        statements += "".join(
            f"GRANT ALL ON *.* TO {_REPLICATION_USER}@'{host}' IDENTIFIED BY '{_REPLICATION_USER}';\n"
            for host in ("%", "localhost")
        )
    config += f"!include /etc/mysql/node.cnf\n{_includes(supplied)}"
    return {_CONFIG: config, "/etc/mysql/fenceline.sql": statements}


def _supplied(site: Site, *more: Edit) -> tuple[Supplied, ...]:
    edits = disabled(_SITE_SETTINGS, SITE_SETTING), site.listening_edit("bind.address"), *more
    files = [
        file for file in site.files(r"\.cnf$") if re.search(r"(?m)^\[(mysqld|server|maria|galera)", file.source.text)
    ]
    nodes_with_id = {file.node for file in files if re.search(r"(?m)^\s*server.id\b", file.source.text)} - {None}
    if len(nodes_with_id) < len(site.config.members):
        edits += (disabled("server.id", "the file is for several members, and each needs an id of its own"),)
    files.sort(key=lambda file: "\n!include" not in file.source.text)  # what it includes overrides it
    return tuple(
        Supplied(
            replace(file.source, text=re.sub("(?m)^!include", "#include", file.source.text)),
            f"/etc/mysql/supplied/{identifier(file.basename, 'file')}.cnf",
            edits,
            file.node,
        )
        for file in files
    )


def _includes(supplied: tuple[Supplied, ...]) -> str:
    return "".join(f"!include {path}\n" for path in dict.fromkeys(file.path for file in supplied))


def _not_tested(site: Site, supplied: tuple[Supplied, ...]) -> tuple[str, ...]:
    omitted = f"the accounts of {site.resource.id}, and the settings that its files omit"
    order = f"which option files {site.resource.id} reads, and in which order: it reads all"
    return site.default_settings(supplied) or (omitted, *[order] * (len({file.path for file in supplied}) > 1))
