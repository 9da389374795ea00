"""Rules for the replication of PostgreSQL, Galera and other promotable databases."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_COLD_START,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig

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
    if len(config.members) != 2 or has_tie_breaker:
        return
    for resource in config.cib.resources:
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
    if uses_agent:
        return
    for location, text in cluster_addresses:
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
