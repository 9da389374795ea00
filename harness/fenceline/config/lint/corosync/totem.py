"""Rules for settings that Corosync rejects or disables, and for its links, quorum device and token timeout."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.corosync import network_of, ring_addresses, shared_link_network
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.failover_budget import detection_time_s
from fenceline.config.source.source_config import SourceConfig, nodes_of

_MIN_TOKEN_MS = 1000  # The default token timeout before Corosync 3.1.
_USUAL_MAX_TOKEN_S = 30  # The guides of Azure and AWS use this.
_MAX_TOKEN_S = 120  # No cloud or database vendor recommends this much.


def _node_settings(node: Directive) -> dict[str, str]:
    return {directive.name.rstrip(":"): directive.value for directive in node.body or () if directive.body is None}


@rule(
    "corosync-links-not-independent", "corosync.conf(5), ringX_addr: links are independent networks", SHOWN_BY_LINK_LOSS
)
def check_links_independent(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two Corosync links share a network, or one node has its links swapped."""
    corosync = config.corosync
    if corosync is None:
        return
    nodes = [node for node in nodes_of(corosync) if len(ring_addresses(node)) > 1]
    shared_network_problem, is_certain = shared_link_network(nodes)
    if shared_network_problem:
        yield diagnostic_at(
            *(corosync.at(node) for node in nodes),
            is_note=not is_certain,
            message=f"{shared_network_problem}: the failure of one switch or network card cuts all of them",
        )
    for node in nodes[1:]:
        addresses, first = ring_addresses(node), ring_addresses(nodes[0])
        # An address is in the network of another link of the first node, and not in that of the same link.
        if any(
            network_of(text) == network_of(first.get(other, "")) is not None
            and network_of(first.get(name, "")) != network_of(text)
            for name, text in addresses.items()
            for other in first
            if other != name
        ):
            yield diagnostic_at(
                corosync.at(node),
                corosync.at(nodes[0]),
                message=(
                    f"{_node_settings(node).get('name', 'a node')} has its links swapped: its link numbers do not "
                    "match those of the first node"
                ),
            )


@rule(
    "corosync-link-network-mismatch",
    "corosync.conf(5), ringX_addr: all addresses of a link are in one network",
    SHOWN_BY_LINK_LOSS,
)
def check_link_network(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One node's address on a link is in a different network than the other nodes' addresses.

    The rule applies only if another link has all nodes in one network, which shows that the node is not at a separate
    site.
    """
    if config.corosync is None:
        return
    nodes = nodes_of(config.corosync)
    if len(nodes) < 2:
        return
    links = {
        name: [network_of(ring_addresses(node).get(name, "")) for node in nodes] for name in ring_addresses(nodes[0])
    }
    uniform_links = {name for name, networks in links.items() if None not in networks and len(set(networks)) == 1}
    if not uniform_links:
        return
    for name, networks in links.items():
        outliers = [index for index, subnet in enumerate(networks) if networks.count(subnet) == 1]
        has_two_networks = None not in networks and len(set(networks)) == 2
        overlaps_other_link = set(networks) & {links[link][0] for link in uniform_links}
        if has_two_networks and outliers and not overlaps_other_link:
            node = nodes[outliers[-1]]
            yield diagnostic_at(
                config.corosync.at_key(node, name),
                message=f"{ring_addresses(node)[name]} is in a different network from {name} of the other nodes: the "
                "link is dead, unless it is routed",
            )


@rule(
    "quorum-device-inside-cluster",
    "corosync-qdevice(8): the quorum device must run outside the cluster",
    SHOWN_BY_POWER_LOSS,
)
def check_quorum_device_host(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The quorum device runs on a cluster node or at a floating address."""
    corosync = config.corosync
    if corosync is None:
        return
    host = corosync.last("quorum", "device", "net", "host")
    if host is None:
        return
    if host.value in floating_addresses(config):
        yield diagnostic_at(
            host.location,
            message=(
                f"the quorum device {host.value} is at a floating address: the active node decides the vote, and "
                "there is no vote during a failover"
            ),
        )
    for node in nodes_of(corosync):
        if host.value in (*ring_addresses(node).values(), _node_settings(node).get("name")):
            yield diagnostic_at(
                host.location,
                corosync.at(node),
                message=(
                    f"the quorum device {host.value} is on a cluster node: its vote is lost with that node, and the "
                    "survivor has no quorum"
                ),
            )


@rule("token-long", "corosync.conf(5), token: in milliseconds", SHOWN_BY_POWER_LOSS)
def check_token_too_long(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """The token timeout is so long that a failover cannot meet the budget."""
    timeout = config.corosync.last("totem", "token") if config.corosync else None
    if timeout is None or not re.fullmatch(r"\d{1,10}", timeout.value):
        return
    token_s = int(timeout.value) / 1000
    if _USUAL_MAX_TOKEN_S < token_s <= min(_MAX_TOKEN_S, budget):
        yield diagnostic_at(
            timeout.location,
            is_note=True,
            message=(
                f"token {timeout.value} ms: a failover starts only {detection_time_s(config):g} s after a node is "
                f"lost. No vendor advises more than {_USUAL_MAX_TOKEN_S} s"
            ),
        )
    elif token_s > min(_MAX_TOKEN_S, budget):
        yield diagnostic_at(
            timeout.location,
            message=(
                f"token {timeout.value} ms: a lost node is detected after {int(timeout.value) / 1000:g} s: its "
                f"services cannot recover within {min(_MAX_TOKEN_S, budget):g} s"
            ),
        )


@rule("token-short", "corosync.conf(5), token", "the active node is paused briefly, or is overloaded")
def check_token_too_short(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The token timeout is so short that a briefly busy node is fenced."""
    timeouts: list[tuple[str, str]] = []
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        timeouts += [(totem.get("token"), source.at(totem.line)) for totem in root.all("totem")]
    if config.corosync and (setting := config.corosync.last("totem", "token")):
        timeouts.append((setting.value, setting.location))
    for value, location in timeouts:
        # This ignores the 0.65 s that Corosync adds by default for each node beyond two.
        if value.isdecimal() and 0 < int(value) < _MIN_TOKEN_MS:
            yield diagnostic_at(
                location,
                message=(
                    f"token {value} ms: a node that is busy for that long is fenced; Corosync's default has never "
                    f"been below {_MIN_TOKEN_MS} ms"
                ),
            )
