"""Rules for Corosync links that ``interface`` sections define by network and multicast group, without a nodelist."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.view import natural_number
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_LINK_LOSS,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of

_DEFAULT_MCASTPORT = "5405"


def _links(config: SourceConfig) -> list[Directive]:
    return interfaces_of(config.corosync) if config.corosync else []


def _value(link: Directive, name: str) -> str:
    directive = link.last(name, f"{name}:")
    return directive.value if directive is not None else ""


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
