"""Rules for Corosync links that ``interface`` sections define by network and multicast group, without a nodelist."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from itertools import combinations

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.view import natural_number
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_LINK_LOSS,
    SHOWN_BY_PARTITION,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.source_config import CibConfig, SourceConfig, interfaces_of, nodes_of

#: Name prefixes of cloud agents, such as awsvip and fence_gce.
_CLOUD_AGENT = re.compile(r"(fence_)?(aws|azure|gce|gcp|aliyun|ec2)")
_DEFAULT_MCASTPORT = "5405"


def _links(config: SourceConfig) -> list[Directive]:
    return interfaces_of(config.corosync) if config.corosync else []


def _value(link: Directive, name: str) -> str:
    directive = link.last(name, f"{name}:")
    return directive.value if directive is not None else ""


@rule("corosync-multicast-invalid", "corosync.conf(5), interface: mcastaddr, ttl", SHOWN_BY_PARTITION)
def check_multicast_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The multicast address is not a multicast group, or the TTL keeps messages on the node."""
    if config.corosync is None:
        return
    for link in _links(config):
        group = _value(link, "mcastaddr")
        try:
            is_group = not group or ipaddress.ip_address(group).is_multicast
        except ValueError:
            continue  # another rule reports invalid addresses
        if not is_group:
            yield diagnostic_at(
                config.corosync.at_key(link, "mcastaddr"),
                message=(
                    f"{group} is not a multicast address (224.0.0.0 to 239.255.255.255): the nodes cannot hear each "
                    "other"
                ),
            )
        if _value(link, "ttl") == "0":
            yield diagnostic_at(
                config.corosync.at_key(link, "ttl"),
                message="ttl is 0: messages never leave the node, so the nodes cannot hear each other",
            )


@cib_rule(
    "multicast-in-a-cloud",
    "Azure, AWS, Google Cloud: virtual networks carry no multicast; corosync.conf(5), transport",
    SHOWN_BY_PARTITION,
)
def check_multicast_in_cloud(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Corosync uses multicast in a cloud, whose networks carry only unicast."""
    transport = config.corosync.last("totem", "transport") if config.corosync else None
    if (
        transport is not None
        and transport.value.lower() == "udp"
        and any(_CLOUD_AGENT.match(primitive.type) for primitive in config.cib.primitives)
    ):
        yield diagnostic_at(
            transport.location,
            message=(
                "transport udp uses multicast, which cloud networks do not carry: the nodes cannot hear each other. "
                "Use udpu or knet"
            ),
        )


@rule(
    "corosync-rings-not-redundant",
    "corosync.conf(5), interface: bindnetaddr, mcastaddr, mcastport; rrp_mode",
    SHOWN_BY_LINK_LOSS,
)
def check_independent_rings(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two rings share a network or a multicast group, or rrp_mode is missing."""
    corosync, links = config.corosync, _links(config)
    if corosync is None or nodes_of(corosync):  # other rules check the addresses of a nodelist
        return
    for first, second in combinations(links, 2):
        network, other_network = (_value(link, "bindnetaddr") for link in (first, second))
        group, other_group = (_value(link, "mcastaddr") for link in (first, second))
        port, other_port = (natural_number(_value(link, "mcastport") or _DEFAULT_MCASTPORT) for link in (first, second))
        locations = corosync.at(second), corosync.at(first)
        if network and network == other_network:
            yield diagnostic_at(
                *locations,
                message=f"both rings use the network {network}: the failure of one switch or one NIC breaks both",
            )
        elif group and group == other_group and abs(port - other_port) < 2:
            yield diagnostic_at(
                *locations,
                message=(
                    f"both rings use {group}, with the ports {port} and {other_port}: each ring "
                    "also uses the port below its mcastport, so the rings receive each other's messages"
                ),
            )
    rrp_mode = corosync.last("totem", "rrp_mode")
    if len(links) > 1 and (rrp_mode is None or rrp_mode.value not in ("active", "passive")):
        yield diagnostic_at(
            *([rrp_mode.location] if rrp_mode else []),
            corosync.at(links[1]),
            message=f"{len(links)} rings are defined without rrp_mode (active or passive): Corosync does not start",
        )


@rule("expected-votes-missing", "votequorum(5): expected_votes, or a nodelist", SHOWN_BY_POWER_LOSS)
def check_missing_vote_count(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """corosync.conf has neither a nodelist nor expected_votes."""
    corosync = config.corosync
    if not corosync or not _links(config):
        return
    if not nodes_of(corosync) and not corosync.last("quorum", "expected_votes"):
        provider = corosync.last("quorum", "provider")
        if provider is not None and provider.value == "corosync_votequorum":
            yield diagnostic_at(
                provider.location,
                message=(
                    "there is neither a nodelist nor expected_votes: Corosync cannot count the votes and does not start"
                ),
            )
