"""Rules for HAProxy's HTTP health checks of database servers."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.haproxy.proxies import NON_HTTP_PORTS, Section, sections
from fenceline.config.source.source_config import SourceConfig

#: Patroni endpoints that return 200 only on the primary. ``/`` is one of them.
_PRIMARY_PATH = re.compile(r"^/(?:primary|master|leader|read-write)?(?:\?|$)")
_PATRONI_API_PORT = "8008"
#: Options that replace an httpchk inherited from the defaults section.
_OTHER_CHECK_OPTIONS = (
    "tcp-check",
    "mysql-check",
    "pgsql-check",
    "redis-check",
    "ldap-check",
    "smtpchk",
    "ssl-hello-chk",
)
#: Patroni endpoints that select replicas.
_REPLICA_PATH = re.compile(r"^/(?:replica|read-only|a?sync|quorum|standby)")


def _check_paths(section: Section) -> list[tuple[str, str]]:
    """Return (location, path) of each HTTP check of a section."""
    checks = [*section.all_or_defaults("option", "httpchk"), *section.all("http-check", "send")]
    return [
        (location, next((argument for argument in arguments if argument.startswith("/")), "/"))
        for location, arguments in checks
    ]


@rule(
    "haproxy-httpchk-on-database-port",
    "HAProxy, Configuration Manual: option httpchk; server, port",
    SHOWN_BY_REAL_SERVER_LOSS,
)
def check_http_check_on_database_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy sends an HTTP check to a database port, so it marks all servers as down."""
    for section in (section for file in sections(config) for section in file):
        server_defaults = {token for _, arguments in section.all_or_defaults("default-server") for token in arguments}
        uses_http_check = section.all_or_defaults("option", "httpchk") and not any(
            section.all("option", token) for token in _OTHER_CHECK_OPTIONS
        )
        has_check_port = "port" in server_defaults or any(
            "port" in arguments for _, arguments in section.all("http-check", "connect")
        )
        if section.mode != "tcp" or not uses_http_check or has_check_port:
            continue
        database_ports = [
            (location, port)
            for location, arguments in section.all("server")
            if "check" in {*arguments, *server_defaults}
            and "port" not in arguments
            and (port := "".join(arguments[2:3]).rpartition(":")[2]) in NON_HTTP_PORTS
        ]
        if database_ports:
            yield diagnostic_at(
                *(location for location, _ in database_ports),
                message=(
                    f"{section.name}: the HTTP check goes to port {database_ports[0][1]}, which is "
                    f"{NON_HTTP_PORTS[database_ports[0][1]]}: the server is always marked as down. Set port to the "
                    "port of its health checker"
                ),
            )


@rule("haproxy-writes-to-replicas", "Patroni, REST API: GET /primary", SHOWN_BY_REAL_SERVER_LOSS)
def proxy_writes_to_replicas(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy checks only that Patroni members are alive, not which one is the primary."""
    for file in sections(config):
        checks = [
            (section, location, path)
            for section in file
            if any(
                _PATRONI_API_PORT in arguments
                for keyword in ("server", "default-server")
                for _, arguments in section.all_or_defaults(keyword)
            )
            for location, path in _check_paths(section)
        ]
        liveness_checks = [
            (section, location, path) for section, location, path in checks if not _REPLICA_PATH.match(path)
        ]
        if liveness_checks and not any(_PRIMARY_PATH.match(path) for _, _, path in checks):
            section, location, path = liveness_checks[0]
            yield diagnostic_at(
                location,
                message=(
                    f"{section.name}: replicas also answer {path}, and no check uses /primary: writes are sent to "
                    "servers that refuse them"
                ),
            )
