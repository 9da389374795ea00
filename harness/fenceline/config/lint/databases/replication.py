"""Rules for database replication: PostgreSQL, MySQL, MariaDB, Galera and other promotable databases."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.addresses import address_resources, network_24, node_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_COLD_START,
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.mounts import mount_points
from fenceline.config.lint.paths import is_under
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model import booleans

#: Agents that need clone notifications to learn which instance is promoted.
_NEEDS_NOTIFY = ("pgsql", "pgsqlms", "mysql", "mariadb", "redis", "rabbitmq-cluster", "rabbitmq-server-ha", "db2")
#: Agents of databases that have exactly one writable instance.
_SINGLE_PRIMARY = ("pgsql", "pgsqlms", "mysql", "mariadb", "redis", "db2", "SAPHana", "SAPHanaController")


@cib_rule("promotable-database-settings", "the agent's metadata: notify=true, node_list", SHOWN_BY_POWER_LOSS)
def check_promotable_database_settings(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A promotable database lacks notify=true, a replication mode, or a correct node_list."""
    cib = config.cib
    for resource in cib.resources:
        if (
            resource.clone is None
            or not cib.is_promotable(resource.clone.get("id"))
            or resource.type not in _NEEDS_NOTIFY
        ):
            continue
        if not is_true(resource.meta | cib.meta_of(resource.clone), "notify", False):
            yield diagnostic_at(
                cib.at(resource.clone),
                message=(
                    f"{resource.clone.get('id')} has no notify=true: {resource.id} does not learn which instance is "
                    "promoted, so its replicas follow no primary"
                ),
            )
        if resource.type == "pgsql" and resource.value("rep_mode", "none") == "none":
            yield diagnostic_at(
                resource.parameters.get("rep_mode", ("", resource.location))[1],
                message=(
                    f"{resource.id}: rep_mode is none, which is the default: each node has a separate database, and "
                    "none is promoted"
                ),
            )
        listed = [name for name in re.split(r"[\s,]+", resource.value("node_list")) if name]
        unknown = [name for name in listed if name not in config.members]
        missing = [name for name in config.members if name not in listed]
        if unknown or (listed and missing):
            yield diagnostic_at(
                resource.parameters["node_list"][1],
                message=(
                    f"{resource.id}: node_list is {' '.join(listed)}, but the nodes are {' '.join(config.members)}: "
                    "a node that is not listed never becomes a replica"
                ),
            )


@cib_rule(
    "database-multiple-primaries",
    "the agent's metadata: one instance is promoted, the others follow it",
    SHOWN_BY_POWER_LOSS,
)
def check_single_primary(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database that supports only one primary is promoted on several nodes."""
    cib = config.cib
    for resource in cib.resources:
        if resource.clone is None or resource.type not in _SINGLE_PRIMARY:
            continue
        meta = cib.meta_of(resource.clone)
        promoted_max, location = meta.get("promoted-max") or meta.get("master-max") or ("1", "")
        if promoted_max.isdecimal() and int(promoted_max) > 1:
            yield diagnostic_at(
                location,
                message=(
                    f"{resource.clone.get('id')} is promoted on {promoted_max} nodes, but {resource.id} supports "
                    "only one primary: the second primary diverges from the first"
                ),
            )


@cib_rule(
    "galera-missing-members",
    "ocf_heartbeat_galera(7): wsrep_cluster_address; all instances are promoted",
    SHOWN_BY_POWER_LOSS,
)
def check_galera_membership(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Galera is not promoted on enough nodes, or wsrep_cluster_address does not list the cluster's nodes."""
    cib = config.cib
    for resource in cib.resources:
        if resource.type != "galera" or resource.clone is None:
            continue
        meta = cib.meta_of(resource.clone)
        promoted_max, location = meta.get("promoted-max") or meta.get("master-max") or ("1", cib.at(resource.clone))
        if promoted_max.isdecimal() and int(promoted_max) < min(3, len(config.members)):
            yield diagnostic_at(
                location,
                message=(
                    f"{resource.clone.get('id')} is promoted on {promoted_max} of {len(config.members)} nodes: only "
                    "promoted instances are Galera members, so the other nodes have no copy"
                ),
            )
        cluster_addresses = [
            (resource.value("wsrep_cluster_address"), resource.parameters.get("wsrep_cluster_address", ("", ""))[1])
        ]
        cluster_addresses += [
            (match[1], source.at(number))
            for source, number, line in numbered_lines(config.service_files)
            if (match := re.match(r"""\s*wsrep_cluster_address\s*=\s*["']?([^"'\s]+)""", line))
        ]
        for text, location in cluster_addresses:
            listed = [name.partition(":")[0] for name in re.split(r"[,\s]+", re.sub(r"^gcomm://", "", text)) if name]
            unknown = [name for name in listed if name not in config.members]
            missing = [name for name in config.members if name not in listed]
            if unknown and len(unknown) < len(listed):
                yield diagnostic_at(
                    location,
                    message=(
                        f"{resource.id}: {', '.join(unknown)} is not a cluster node ({', '.join(config.members)}): "
                        "an instance that waits for it never starts"
                    ),
                )
            elif missing and listed and not unknown:
                yield diagnostic_at(
                    location,
                    message=(
                        f"{resource.id}: {', '.join(missing)} is not in wsrep_cluster_address: the agent cannot "
                        "choose the bootstrap node after all nodes were down"
                    ),
                )


@cib_rule(
    "galera-two-node-no-arbitrator",
    "ocf_heartbeat_galera(7): two_node_mode; Galera: pc.weight, garbd",
    SHOWN_BY_POWER_LOSS,
)
def check_two_node_galera(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A two-node Galera cluster has no arbitrator, so the surviving node has no majority."""
    has_tie_breaker = any(re.search(r"\bpc\.(weight|ignore_)|\bgarbd?\b", file.source.text) for file in config.files)
    for resource in config.cib.resources if len(config.members) == 2 and not has_tie_breaker else ():
        if (
            resource.type == "galera"
            and resource.clone is not None
            and not is_true(resource.parameters, "two_node_mode", False)
        ):
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id}: the survivor of two nodes has no majority, so Galera refuses writes. Set "
                    "two_node_mode or add an arbitrator (garbd)"
                ),
            )


def promotable_postgresql(config: CibConfig) -> list[Primitive]:
    """Return the PostgreSQL resources that are in promotable clones."""
    return [
        resource
        for resource in config.cib.resources
        if resource.type in ("pgsql", "pgsqlms")
        and resource.clone is not None
        and config.cib.is_promotable(resource.clone.get("id"))
    ]


def _primary_conninfo(line: str) -> dict[str, str]:
    """Return the parameters of a primary_conninfo line, or {} for any other line."""
    match = re.match(r"\s*primary_conninfo\s*=\s*'(.*)'", line)
    return dict(re.findall(r"(\w+)\s*=\s*'*([^\s']+)", match[1])) if match else {}


@cib_rule(
    "postgresql-replication-source",
    "PostgreSQL, Replication: primary_conninfo, wal_level, hot_standby; PAF",
    SHOWN_BY_POWER_LOSS,
)
def check_replication_source(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A PostgreSQL replica follows a fixed address or the wrong port, or replication is disabled."""
    databases, vips = promotable_postgresql(config), address_resources(config.cib)
    fixed_addresses = node_addresses(config)
    disabling_values = {"wal_level": ("minimal",), "hot_standby": booleans.POSTGRESQL.false, "max_wal_senders": ("0",)}
    for file in config.service_files if databases else ():
        text = file.source.text
        port = re.search(r"^\s*port\s*=\s*(\d+)", text, re.MULTILINE)
        for number, line in enumerate(text.splitlines(), 1):
            conninfo, location = _primary_conninfo(line), file.source.at(number)
            host = conninfo.get("host", "")
            is_cluster_address = host in fixed_addresses or network_24(host) in map(network_24, vips)
            if host and vips and is_cluster_address and host not in vips:
                description = (
                    "the fixed address of one node"
                    if host in fixed_addresses
                    else "an address that no resource provides"
                )
                yield diagnostic_at(
                    location,
                    message=(
                        f"the replica follows {host}, {description}: it loses its primary when another node is "
                        f"promoted. Use the VIP {' or '.join(vips)}"
                    ),
                )
            if port and conninfo.get("port", port[1]) != port[1]:
                yield diagnostic_at(
                    location,
                    message=(
                        f"the replica connects to port {conninfo['port']}, but the database listens on {port[1]}: it "
                        "cannot replicate"
                    ),
                )
            match = re.match(r"\s*(\w+)\s*=?\s*'?(\w+)'?\s*(?:#.*)?$", line)
            if match and match[2].lower() in disabling_values.get(match[1].lower(), ()):
                yield diagnostic_at(
                    location,
                    message=(
                        f"{match[1]} is {match[2]}: a replica cannot follow the primary or cannot be monitored, so "
                        f"{databases[0].id} never has a second instance"
                    ),
                )


@cib_rule(
    "postgresql-application-name",
    "PAF (PostgreSQL Automatic Failover), Quick start: application_name is the node's name",
    SHOWN_BY_POWER_LOSS,
)
def check_replica_application_name(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica's application_name is not its node name, so the pgsqlms agent gives it no promotion score."""
    if not any(resource.type == "pgsqlms" for resource in promotable_postgresql(config)):
        return
    seen: dict[str, str] = {}
    for source, number, line in numbered_lines(config.service_files):
        conninfo = _primary_conninfo(line)
        name, location = conninfo.get("application_name", ""), source.at(number)
        if conninfo and not name:
            yield diagnostic_at(
                location,
                message=(
                    "primary_conninfo has no application_name: PAF requires the node name there and does not start "
                    "the database without it"
                ),
            )
        if name and (name not in config.members or name in seen):
            problem = (
                "which another replica also uses" if name in seen else f"but the nodes are {' '.join(config.members)}"
            )
            yield diagnostic_at(
                location,
                *([seen[name]] if name in seen else []),
                message=(
                    f"application_name is {name}, {problem}: PAF finds replicas by node name and never promotes a "
                    "node that it does not find"
                ),
            )
        elif name:
            seen[name] = location


@cib_rule("postgresql-limits-differ", "PostgreSQL, Hot Standby, Administrator's Overview", SHOWN_BY_POWER_LOSS)
def check_replica_limits(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A PostgreSQL limit such as max_connections differs between nodes, so one node cannot start as a replica."""
    limits: dict[str, dict[int, str]] = {}
    for source, number, line in numbered_lines(
        file for file in config.service_files if file.node and promotable_postgresql(config)
    ):
        match = re.match(
            r"\s*(max_(?:connections|worker_processes|wal_senders|prepared_transactions|"
            r"locks_per_transaction))\s*=?\s*(\d+)",
            line,
        )
        if match:
            limits.setdefault(match[1], {}).setdefault(int(match[2]), source.at(number))
    for key, locations in limits.items():
        if len(locations) > 1:
            yield diagnostic_at(
                locations[min(locations)],
                locations[max(locations)],
                message=(
                    f"{key} is {min(locations)} here but {max(locations)} on another node: the node with the lower "
                    "value does not start as a replica"
                ),
            )


@rule("galera-cluster-name-differs", "MariaDB, Galera Cluster: wsrep_cluster_name", SHOWN_BY_REAL_SERVER_LOSS)
def check_galera_cluster_name(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The nodes have different values of wsrep_cluster_name."""
    cluster_names = {
        match[1]: source.at(number)
        for source, number, line in numbered_lines(config.service_files)
        if (match := re.match(r"""\s*wsrep[-_]cluster[-_]name\s*=\s*["']?([^"'\s#]+)""", line))
    }
    if len(cluster_names) > 1:
        yield diagnostic_at(
            *cluster_names.values(),
            message=f"wsrep_cluster_name is {' and '.join(cluster_names)}: the nodes do not join each other",
        )


@rule(
    "galera-cluster-address",
    "MariaDB, Galera Cluster: wsrep_cluster_address",
    SHOWN_BY_COLD_START,
)
def check_galera_cluster_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """wsrep_cluster_address is empty or lists the wrong server, so a starting node may not join the others."""
    uses_agent = config.cib is not None and any(resource.type == "galera" for resource in config.cib.resources)
    proxied_servers = {
        match[1]
        for file in config.service_files
        for match in re.finditer(r"^\s+server\s+\S+\s+([\w.-]+):3306\b", file.source.text, re.MULTILINE)
    }
    cluster_addresses = [
        (source.at(number), match[1].strip("'\" "))
        for source, number, line in numbered_lines(config.service_files)
        if (match := re.match(r"\s*wsrep[_-]cluster[_-]address\s*=\s*([^#]*)", line))
    ]
    for location, text in cluster_addresses if not uses_agent else ():
        names = {name.partition(":")[0] for name in text.removeprefix("gcomm://").partition("?")[0].split(",") if name}
        if not names:
            yield diagnostic_at(
                location,
                message=(
                    f"wsrep_cluster_address is {text}: a starting node does not join the others, but bootstraps a "
                    "separate cluster"
                ),
            )
        # Exactly one name differs from the proxy's list of three or more servers.
        elif len(names ^ proxied_servers) == 2 and len(names) == len(proxied_servers) > 2:
            yield diagnostic_at(
                location,
                message=(
                    f"{' '.join(names - proxied_servers)} is not a server of the proxy, and "
                    f"{' '.join(proxied_servers - names)} is not listed: a starting node may find no member to join"
                ),
            )


def _has_shared_datadir(config: SourceConfig) -> bool:
    """Return whether the MySQL data directory is on a shared disk, so that all nodes run the same database."""
    directories = [
        match[1]
        for _, _, line in numbered_lines(config.service_files)
        if (match := re.match(r"""\s*datadir\s*=\s*["']?(/[^\s"'#]+)""", line))
    ]
    return any(
        is_under(directory, mount) for directory in ("/var/lib/mysql", *directories) for mount in mount_points(config)
    )


@rule("mysql-replica-identity", "MySQL, Replication: server_id, auto_increment_offset", SHOWN_BY_POWER_LOSS)
def check_mysql_replica_identity(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two replicating MySQL servers have the same server_id or auto_increment_offset, or one lacks log_bin."""
    seen: dict[tuple[str, str], tuple[str, str]] = {}
    if _has_shared_datadir(config):
        return
    for node, file in config.node_files:
        for number, line in enumerate(file.source.text.splitlines(), 1):
            match = re.match(r"\s*(server[-_]id|auto[-_]increment[-_]offset)\s*=\s*(\d+)", line)
            if match is None:
                continue
            key, value = match[1].replace("-", "_"), match[2]
            name, first_location = seen.setdefault((key, value), (node, file.source.at(number)))
            if name != node:
                consequence = (
                    "neither applies the other's changes"
                    if key == "server_id"
                    else "both generate the same auto-increment values"
                )
                yield diagnostic_at(
                    file.source.at(number),
                    first_location,
                    message=f"{key} is {value} on {node} and on {name}: {consequence}",
                )
    server_files = {
        file.node: file
        for file in config.service_files
        if file.node and re.search(r"^\s*server[-_]id\s*=", file.source.text, re.MULTILINE)
    }
    has_log_by_node = {
        name: re.search(r"^\s*log[-_]bin\b", file.source.text, re.MULTILINE) is not None
        for name, file in server_files.items()
    }
    is_cloned = config.cib is not None and any(
        resource.type in ("mysql", "mariadb") and resource.clone is not None for resource in config.cib.resources
    )
    has_offset = any("auto_increment_offset" in file.source.text.replace("-", "_") for file in server_files.values())
    any_may_be_primary = is_cloned or has_offset
    for name, has_log in has_log_by_node.items():
        if not has_log and any(has_log_by_node.values()) and any_may_be_primary:
            number = next(
                number
                for number, line in enumerate(server_files[name].source.text.splitlines(), 1)
                if re.match(r"\s*server[-_]id", line)
            )
            yield diagnostic_at(
                server_files[name].source.at(number),
                message=f"{name} has no log_bin: its writes never reach the other servers",
            )


def _mysql_settings(config: SourceConfig) -> dict[str, dict[str, tuple[str, str]]]:
    """Return {node: {my.cnf option: (value, location)}} for the nodes that set server_id."""
    settings_by_node: dict[str, dict[str, tuple[str, str]]] = {}
    for node, file in config.node_files:
        for source, number, line in numbered_lines([file]):
            if match := re.match(r"""\s*([a-z][\w-]*)\s*(?:=\s*["']?([^\s"'#]*).*)?$""", line, re.IGNORECASE):
                settings_by_node.setdefault(node, {})[match[1].lower().replace("-", "_")] = (
                    match[2] or "",
                    source.at(number),
                )
    return {node: settings for node, settings in settings_by_node.items() if "server_id" in settings}


@rule(
    "mysql-auto-increment-collision",
    "MySQL, Replication: auto_increment_increment, auto_increment_offset",
    SHOWN_BY_POWER_LOSS,
)
def check_auto_increment_collision(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Several MySQL servers accept writes and generate the same auto-increment values."""
    servers = _mysql_settings(config)
    keys = {key for settings in servers.values() for key in settings}
    # A read-only server generates no values. Galera, group replication and agents avoid collisions themselves.
    is_coordinated = any(re.match("(super_)?read_only|wsrep_|group_replication", key) for key in keys)
    server_ids = {settings["server_id"][0] for settings in servers.values()}
    all_replicate_alike = len({"log_bin" in settings for settings in servers.values()}) == 1
    has_several_writers = len(server_ids) > 1 and all_replicate_alike and not _has_shared_datadir(config)
    if not has_several_writers or is_coordinated or config.cib is not None:
        return
    increments = {
        node: settings.get("auto_increment_increment", ("1", settings["server_id"][1]))
        for node, settings in servers.items()
    }
    offsets = {
        node: settings.get("auto_increment_offset", ("1", settings["server_id"][1]))
        for node, settings in servers.items()
    }
    too_small = {
        node: location
        for node, (value, location) in increments.items()
        if value.isdecimal() and int(value) < len(servers)
    }
    if too_small:
        yield diagnostic_at(
            *too_small.values(),
            message=(
                f"{' and '.join(too_small)}: auto_increment_increment is less than {len(servers)}, but "
                f"{len(servers)} servers accept writes: after a failover they generate the same values, and "
                "replication stops"
            ),
        )
    elif len({value for value, _ in offsets.values()}) == 1 and any(
        "auto_increment_offset" not in settings for settings in servers.values()
    ):
        yield diagnostic_at(
            *(location for _, location in offsets.values()),
            message=(
                "auto_increment_offset defaults to 1 and is the same on all servers: they generate the same "
                "auto-increment values"
            ),
        )
