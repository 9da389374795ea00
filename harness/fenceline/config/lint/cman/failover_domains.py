"""Rules for rgmanager's failover domains."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig


@rule(
    "cman-single-node-domain",
    "Red Hat, Cluster Administration (RHEL 6), failover domains: restricted",
    SHOWN_BY_POWER_LOSS,
)
def check_restricted_domains(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A restricted failover domain allows a service on only one node.

    The rule accepts a layout in which each node has its own service of the same kind.
    """
    if config.cluster_conf is None or len(config.members) < 2:
        return
    source, root = config.cluster_conf
    domain_nodes = {
        element.get("name"): {node.get("name") for node in element.all("failoverdomainnode")} & set(config.members)
        for element in root.walk()
        if element.tag == "failoverdomain" and element.get("restricted") == "1"
    }
    single_node_domains = {name for name, nodes in domain_nodes.items() if len(nodes) < 2}
    pinned = [
        service
        for service in root.walk()
        if service.tag in ("service", "vm") and service.get("domain") in single_node_domains
    ]
    kinds = {id(service): sorted(resource.tag for resource in service.walk()) for service in pinned}
    for service in pinned:
        nodes = domain_nodes[service.get("domain")]
        if not any(
            kinds[id(service)] == kinds[id(other)] and domain_nodes[other.get("domain")] != nodes for other in pinned
        ):
            unknown_nodes = [
                node
                for domain in root.walk()
                if domain.get("name") == service.get("domain")
                for node in domain.all("failoverdomainnode")
                if node.get("name") not in config.members
            ]
            domain = [
                block
                for block in root.walk()
                if block.tag == "failoverdomain" and block.get("name") == service.get("domain")
            ]
            yield diagnostic_at(
                *(source.at(node.line) for node in (*unknown_nodes, service, *domain)),
                message=(
                    f"{service.get('name')} may run only on {' '.join(nodes) or 'no node'}, because the domain "
                    f"{service.get('domain')} is restricted: the service cannot fail over"
                ),
            )
