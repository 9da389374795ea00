"""Rules for the configuration files of replicated databases: Galera, PostgreSQL and Redis."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.formats.names import is_address
from fenceline.config.lint.addresses import floating_addresses, ipv4_network, node_addresses
from fenceline.config.lint.databases.replication import promotable_postgresql
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.line_files import read_ini
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model import booleans

#: {option: (the value that Galera requires, the consequence of another value)}
_GALERA_REQUIREMENTS = {
    "binlog_format": ("row", "the other nodes end up with different rows than the node that was written to"),
    "default_storage_engine": ("innodb", "tables of other engines are not replicated"),
    "innodb_autoinc_lock_mode": ("2", "writes on two nodes deadlock"),
    "wsrep_on": ("on", "nothing is replicated"),
}


@rule("galera-required-option", "MariaDB, Galera Cluster: mandatory options", SHOWN_BY_POWER_LOSS)
def check_galera_options(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A MySQL or MariaDB option makes Galera nodes, or statement-based replicas, diverge."""
    has_replicas = config.cib is not None and any(
        resource.type in ("mysql", "mariadb")
        and resource.clone is not None
        and config.cib.is_promotable(resource.clone.get("id"))
        for resource in config.cib.resources
    )
    for file in config.service_files:
        options = {option.replace("-", "_"): pair for (_, option), pair in read_ini(file).options.items()}
        is_galera = any(option.startswith("wsrep_") for option in options)
        for option, (required, consequence) in _GALERA_REQUIREMENTS.items() if is_galera or has_replicas else ():
            value, location = options.get(option, ("", ""))
            if not value or booleans.MYSQL.normalize(value.lower()) == required:
                continue
            if is_galera or (option == "binlog_format" and value.lower() == "statement"):
                yield diagnostic_at(
                    location,
                    message=f"{option} is {value}, but must be {required.upper()} for replication: {consequence}",
                )


@rule("galera-loopback-only", "MariaDB: bind-address", SHOWN_BY_REAL_SERVER_LOSS)
def check_galera_bind_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy connects to database nodes that listen only on loopback."""
    is_proxied = any(
        re.search(r"^\s*server\s+\S+\s+(?!127\.|localhost)\S+:3306\b", proxy_file.source.text, re.MULTILINE)
        for proxy_file in config.service_files
    )
    for file in config.service_files if is_proxied and config.cib is None else ():
        for (_, option), (value, location) in read_ini(file).options.items():
            if option.replace("_", "-") == "bind-address" and value in ("127.0.0.1", "localhost", "::1"):
                yield diagnostic_at(
                    location,
                    message=(
                        f"bind-address is {value}, but the proxy connects to the nodes' addresses: no database answers"
                    ),
                )


@cib_rule(
    "postgresql-replica-rejected",
    "PostgreSQL: pg_hba.conf, replication; max_wal_senders, synchronous_standby_names",
    SHOWN_BY_POWER_LOSS,
)
def check_postgresql_replication(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """PostgreSQL refuses its replicas, or waits for a synchronous standby that never connects."""
    databases = promotable_postgresql(config)
    addresses = {
        address
        for address in node_addresses(config) | floating_addresses(config)
        if is_address(address) and ":" not in address
    }
    for file in config.service_files:
        entries = [
            (source.at(number), line.partition("#")[0].split()) for source, number, line in numbered_lines([file])
        ]
        # pg_hba.conf: TYPE DATABASE USER ADDRESS METHOD. A local entry has no address.
        hba_entries = [
            (location, fields)
            for location, fields in entries
            if (len(fields) > 4 and re.match("host", fields[0])) or fields[:1] == ["local"]
        ]
        replication_entries = [
            (location, fields)
            for location, fields in hba_entries
            if fields[0] != "local" and "replication" in fields[1].split(",")
        ]
        if databases and len(hba_entries) > 1 and not replication_entries:
            yield diagnostic_at(
                hba_entries[-1][0],
                message=(
                    "no host may connect for replication (the database name all does not include it): no replica of "
                    f"{databases[0].id} can connect"
                ),
            )
        networks = [net for _, fields in replication_entries if (net := ipv4_network(fields[3]))]
        allows_only_networks = replication_entries and len(networks) == len(replication_entries)
        excludes_all_nodes = addresses and not any(
            ipaddress.IPv4Address(address) in net for address in addresses for net in networks
        )
        if databases and allows_only_networks and excludes_all_nodes:
            yield diagnostic_at(
                *(location for location, _ in replication_entries),
                message=(
                    f"replication is allowed from {', '.join(map(str, networks))}, but no node has an address there: "
                    f"no replica of {databases[0].id} can connect"
                ),
            )
        for (_, option), (value, location) in read_ini(file).options.items():
            has_too_few_senders = (
                option == "max_wal_senders" and value.isdecimal() and 0 < int(value) < len(config.members) - 1
            )
            if databases and has_too_few_senders:
                yield diagnostic_at(
                    location,
                    message=(
                        f"max_wal_senders is {value}, but there are {len(config.members) - 1} replicas: one of them "
                        "cannot connect"
                    ),
                )
            if option == "synchronous_standby_names" and value:
                names = set(re.findall(r"[A-Za-z_][\w.-]*", re.sub(r"\b(FIRST|ANY)\b", "", value)))
                names_a_node = bool(names & set(config.members))
                # A promotable clone's replicas connect under their nodes' names. Without one, no node runs a replica.
                never_connects = not names_a_node if databases else names_a_node
                runs_postgresql = any(
                    resource.type.startswith(("pgsql", "postgresql")) for resource in config.cib.resources
                )
                if names and never_connects and runs_postgresql:
                    yield diagnostic_at(
                        location,
                        message=(
                            f"each write waits for {', '.join(sorted(names))}, but no such replica connects: writes "
                            "hang forever"
                        ),
                    )


@cib_rule("redis-harmful-setting", "redis.conf: bind, port; ocf_heartbeat_redis(7): port", SHOWN_BY_POWER_LOSS)
def check_redis_settings(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """redis.conf breaks replication, persistence, client access or the agent's monitor."""
    resource = next((candidate for candidate in config.cib.resources if candidate.type == "redis"), None)
    if resource is None:
        return
    files = [file for file in config.service_files if "redis" in (file.path_on_node or file.name)]
    for source, number, line in numbered_lines(files):
        match = re.match(
            r"\s*(bind|port|requirepass|replicaof|slaveof|min-(?:replicas|slaves)-to-write|save)\s+"
            r"(.+?)\s*$",
            line,
        )
        if match is None:
            continue
        setting, keyword, value = match[0].strip(), match[1], match[2]
        if keyword == "requirepass" and not re.search(r"^\s*masterauth\s", source.text, re.MULTILINE):
            yield diagnostic_at(
                source.at(number),
                message=(
                    "requirepass is set without masterauth: the primary rejects its replicas, which get none of its "
                    "data"
                ),
            )
        elif keyword.endswith("to-write") and value.isdecimal() and int(value) > len(config.members) - 2:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{setting}, but fewer replicas remain when one of the {len(config.members)} nodes is "
                    "lost: clients cannot write after a failover"
                ),
            )
        elif setting == 'save ""' and not re.search(r"^\s*appendonly\s+yes", source.text, re.M):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{resource.id} persists nothing to disk: after a restart on the same node it is empty, and so "
                    "are its replicas"
                ),
            )
        elif keyword in ("replicaof", "slaveof"):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{setting}: {resource.id} must choose the primary; after a failover this line may name a lost node"
                ),
            )
        elif keyword == "bind" and not re.sub(r"-?(127\.[\d.]+|::1|localhost)", "", value).strip():
            yield diagnostic_at(
                source.at(number), message=f"bind {value}: neither replicas nor clients reach {resource.id}"
            )
        elif keyword == "port" and value != resource.value("port", "6379"):
            yield diagnostic_at(
                source.at(number),
                resource.location,
                message=(
                    f"port is {value}, but {resource.id} connects to port {resource.value('port', '6379')}: its "
                    "monitor fails"
                ),
            )
