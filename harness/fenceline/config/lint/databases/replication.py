"""Rules for the replication of PostgreSQL, Galera and other promotable databases."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
)
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig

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
