"""Rules for reverse proxies in front of services on the same node."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.addresses import colocated_units, node_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
)
from fenceline.config.lint.pacemaker.constraints.prerequisites import HELPER_AGENTS
from fenceline.config.source.agent_catalog import STORAGE_AGENTS
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig

#: A proxy directive that points to an IPv4 address.
_ADDRESS_BACKEND = re.compile(
    r"\s*(?:(?:proxy|fastcgi|uwsgi|grpc)_pass|server\s|ProxyPass(?:Match)?\s|BalancerMember\s).*?"
    r"(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?![\d.])",
    re.IGNORECASE,
)
_PROXY_AGENT = re.compile(r"nginx|apache2?|httpd|haproxy|lighttpd|stunnel4?|caddy|varnish")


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
