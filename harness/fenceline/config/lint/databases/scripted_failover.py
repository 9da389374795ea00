"""Rules for databases that keepalived's scripts promote and check."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile, numbered_lines
from fenceline.config.source.source_config import SourceConfig

#: A command or setting that names the primary of a replica.
_PRIMARY_ADDRESS = re.compile(
    r"\b(?:replicaof|slaveof|(?:master|source)_host\s*=|primary_conninfo\b.*\bhost=)"
    r"\s*['\"]?(\d+\.\d+\.\d+\.\d+)",
    re.IGNORECASE,
)
_PROMOTE_COMMAND = re.compile(r"\b(?:no one|reset (?:slave|replica)|stop (?:slave|replica)|promote)\b", re.IGNORECASE)
#: Ports of programs that speak a database's protocol: pgbouncer, ProxySQL, MaxScale, Sentinel and pgpool.
_PROXY_PORTS = ("6432", "6033", "4006", "26379", "9999")
#: (client command, its port option, the server's file name, its port setting, default port). All but the last are
#: patterns.
_CLIENTS = (
    (r"(?:redis|valkey)-cli\b", r"\s-p\s*(\d+)", r"(?:redis|valkey).*\.conf", r"^port\s+(\d+)", "6379"),
    (
        r"(?:mysql|mariadb)(?:admin|-admin|check)?\b",
        r"\s(?:-P\s*|--port[= ])(\d+)",
        r".*\.cnf",
        r"^port\s*=\s*(\d+)",
        "3306",
    ),
    (r"(?:psql|pg_isready)\b", r"\s(?:-p\s*|--port[= ])(\d+)", r"postgresql.*\.conf", r"^port\s*=\s*(\d+)", "5432"),
)


@rule(
    "replica-follows-itself",
    "redis.conf: replicaof; MySQL: CHANGE MASTER TO, MASTER_HOST",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def replica_follows_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """All nodes replicate from the same address, which belongs to one of them."""
    # If scripts promote the nodes, the primary must be one of them.
    has_promotion = any(_PROMOTE_COMMAND.search(file.source.text) for file in config.service_files)
    vips, fixed_addresses = floating_addresses(config), node_addresses(config)
    followers: dict[str, dict[str, str]] = {}
    for node, file in config.node_files:
        for source, number, line in numbered_lines([file]):
            if match := _PRIMARY_ADDRESS.search(line):
                followers.setdefault(match[1], {})[node] = source.at(number)
    for address, locations in followers.items():
        if (
            len(locations) == len(config.members) > 1
            and address not in vips
            and (has_promotion or address in fixed_addresses)
        ):
            yield diagnostic_at(
                *locations.values(),
                message=(
                    f"{' and '.join(locations)} replicate from {address}, which is one of them: that node follows "
                    "itself and receives nothing from the other"
                ),
            )


@rule("redis-missing-masterauth", "redis.conf: requirepass, masterauth", SHOWN_BY_POWER_LOSS)
def replica_without_password(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Redis has requirepass without masterauth, so the primary rejects its replicas."""
    if config.cib is None and any(
        re.search(r"\b(replicaof|slaveof)\s", file.source.text, re.IGNORECASE) for file in config.service_files
    ):
        for source, number, line in numbered_lines(config.service_files):
            if re.match(r"requirepass\s", line) and not re.search(r"^masterauth\s", source.text, re.MULTILINE):
                yield diagnostic_at(
                    source.at(number),
                    message=(
                        "requirepass is set without masterauth: the primary rejects the replicas, so they have none "
                        "of its data"
                    ),
                )


def _server_ports(
    config: SourceConfig, file_name: str, port_setting: str, default_port: str
) -> tuple[list[InputFile], set[str]]:
    """Return the server's configuration files and the ports that they set, or the default port."""
    server_files = [file for file in config.service_files if re.fullmatch(file_name, file.basename)]
    return server_files, {
        port for file in server_files for port in re.findall(port_setting, file.source.text, re.MULTILINE)
    } or {default_port}


@rule(
    "database-check-wrong-port",
    "the client's manual: the port; the daemon's own file",
    SHOWN_BY_KILL,
    severity="warning",
)
def check_health_check_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A health check connects to a port on which the database does not listen."""
    for client, port_option, file_name, port_setting, default_port in _CLIENTS if config.cib is None else ():
        server_files, ports = _server_ports(config, file_name, port_setting, default_port)
        for source, number, line in numbered_lines(config.files if server_files else ()):
            # A client without -h connects to the local server.
            is_local = line.lstrip()[:1] != "#" and re.search(r"127\.0\.0\.1|localhost|^(?!.*\s-h)", line)
            match = re.search(rf"{client}[^;&|]*?{port_option}", line) if is_local else None
            if match and match[1] not in (*ports, *_PROXY_PORTS):
                yield diagnostic_at(
                    source.at(number),
                    message=(
                        f"the check connects to port {match[1]}, but the database listens on "
                        f"{' '.join(sorted(ports))}: the check always fails"
                    ),
                )
