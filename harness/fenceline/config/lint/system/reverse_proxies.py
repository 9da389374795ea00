"""Rules for reverse proxies in front of services on the same node."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.source import Location
from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.addresses import colocated_units, node_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.pacemaker.constraints.prerequisites import HELPER_AGENTS
from fenceline.config.source.agent_catalog import STORAGE_AGENTS
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig

#: A proxy directive that points to a port on the local node.
_LOCAL_BACKEND = re.compile(
    r"\s*(?:(?:proxy|fastcgi|uwsgi|grpc)_pass|server\s|ProxyPass(?:Match)?\s|BalancerMember\s|"
    r"connect\s*=).*?(?:127\.0\.0\.1|localhost|\[::1\]):(\d{2,5})\b",
    re.IGNORECASE,
)
#: A proxy directive that points to an IPv4 address.
_ADDRESS_BACKEND = re.compile(
    r"\s*(?:(?:proxy|fastcgi|uwsgi|grpc)_pass|server\s|ProxyPass(?:Match)?\s|BalancerMember\s).*?"
    r"(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?![\d.])",
    re.IGNORECASE,
)
#: A setting that gives the port on which an application listens.
_LISTEN_PORT = re.compile(
    r"(?:listen|port|bind|addr(?:ess)?)[\w.-]*[\"']?[\s=:]+[\"']?(?:[\w.*-]+:|\[\S*\]:|:)?"
    r"(\d{2,5})\b",
    re.IGNORECASE,
)
_PROXY_AGENT = re.compile(r"nginx|apache2?|httpd|haproxy|lighttpd|stunnel4?|caddy|varnish")
#: {application: its default port}
_DEFAULT_PORTS = {
    "gitea": 3000,
    "forgejo": 3000,
    "grafana-server": 3000,
    "jenkins": 8080,
    "minio": 9000,
    "prometheus": 9090,
    "mattermost": 8065,
    "tomcat": 8080,
    "tomcat8": 8080,
    "tomcat9": 8080,
    "tomcat10": 8080,
    "kibana": 5601,
}


def _backends(config: CibConfig) -> list[Primitive]:
    """Return the resources that may be backends of a proxy."""
    return [
        resource
        for resource in config.cib.resources
        if resource.type not in (*STORAGE_AGENTS, *HELPER_AGENTS)
        and not _PROXY_AGENT.fullmatch(resource.type.removesuffix(".service"))
    ]


@cib_rule(
    "proxy-backend-fixed-address", "nginx: proxy_pass, upstream; Apache HTTP Server: ProxyPass", SHOWN_BY_POWER_LOSS
)
def check_proxy_backend_address(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy points to one node's fixed address, although its backend moves with the proxy."""
    fixed_addresses, backends = node_addresses(config), _backends(config)
    proxies = [
        resource for resource in config.cib.resources if _PROXY_AGENT.fullmatch(resource.type.removesuffix(".service"))
    ]
    colocated_with_proxy = {
        top_level_id
        for resource in proxies
        if resource.clone is None
        for top_level_id in colocated_units(config.cib, resource)
    }
    targets = [
        (match[1], source.at(number))
        for source, number, line in numbered_lines(config.service_files)
        if line.lstrip()[:1] not in ("#", ";")
        and (match := _ADDRESS_BACKEND.match(line))
        and match[1] in fixed_addresses
    ]
    if (
        len({address for address, _ in targets}) == 1
        and backends
        and all(resource.top_level_id in colocated_with_proxy for resource in backends)
    ):
        yield diagnostic_at(
            *(location for _, location in targets),
            message=(
                f"{targets[0][0]} is the fixed address of one node, but {backends[0].id} moves with the proxy: after "
                "a failover nothing answers there. Use 127.0.0.1"
            ),
        )


@cib_rule("proxy-wrong-backend-port", "nginx: proxy_pass; Apache HTTP Server: ProxyPass", SHOWN_BY_KILL)
def check_proxy_backend_port(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy points to a local port on which its backend does not listen."""
    proxied_ports: dict[int, str] = {}
    listening: dict[int, tuple[str, str]] = {}  # {port: (location, file name)}
    for source, number, line in numbered_lines(config.service_files):
        text = "" if line.lstrip()[:1] in ("#", ";") else line
        if match := _LOCAL_BACKEND.match(text):
            proxied_ports.setdefault(int(match[1]), source.at(number))
            continue
        for port in _LISTEN_PORT.findall(text):
            listening.setdefault(int(port), (source.at(number), source.name))
    backends = _backends(config)
    unserved_ports = {port: location for port, location in proxied_ports.items() if port not in listening}
    if len(unserved_ports) != 1 or len(backends) != 1:
        return  # the intended backend is ambiguous
    ((port, location),) = unserved_ports.items()
    name = backends[0].type.removesuffix(".service")
    proxy_files = {Location.of(proxy_location).file for proxy_location in proxied_ports.values()}
    application = re.sub(r"[\d.]+$", "", name)  # Without its version: tomcat9 is tomcat.

    def belongs_to_backend(file_name: str) -> bool:
        paths = [file.path_on_node or "" for file in config.service_files if file.name == file_name]
        return application in file_name + "".join(paths)

    backend_ports = {
        listen_port: listen_location
        for listen_port, (listen_location, file_name) in listening.items()
        if listen_port not in proxied_ports and file_name not in proxy_files and belongs_to_backend(file_name)
    }
    default_port = _DEFAULT_PORTS.get(name, port)
    if backend_ports:
        yield diagnostic_at(
            location,
            *backend_ports.values(),
            message=f"nothing listens on port {port}: {backends[0].id} listens on {' '.join(map(str, backend_ports))}",
        )
    elif default_port != port and default_port not in proxied_ports:
        yield diagnostic_at(
            location,
            is_note=True,
            message=f"the proxy uses port {port}, but {name} listens on {default_port} by default",
        )


@rule("nginx-unknown-upstream", "nginx: upstream, proxy_pass: host not found in upstream", SHOWN_BY_POWER_LOSS)
def check_misspelled_upstream(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An nginx proxy_pass directive misspells the name of an upstream, so nginx does not start."""
    upstreams = {
        match[1]
        for _, _, line in numbered_lines(config.service_files)
        if (match := re.match(r"\s*upstream\s+([\w.-]+)", line))
    }
    for source, number, line in numbered_lines(config.service_files if upstreams else ()):
        match = re.search(r"\b(?:proxy|fastcgi|uwsgi|grpc)_pass\s+(?:\w+://)?([\w.-]+)", line.partition("#")[0])
        if match and (intended := intended_name(match[1], upstreams)):
            yield diagnostic_at(
                source.at(number),
                message=f"there is no upstream {match[1]} (did you mean {intended}?): nginx does not start",
            )
