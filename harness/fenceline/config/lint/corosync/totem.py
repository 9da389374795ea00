"""Rules for settings that Corosync rejects or disables, and for its links, quorum device and token timeout."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.corosync import network_of, ring_addresses, shared_link_network
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.corosync.quorum import total_votes
from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.failover_budget import detection_time_s
from fenceline.config.source.line_files import LocatedValue
from fenceline.config.source.source_config import BlockFile, SourceConfig, nodes_of

#: Keys whose values are integers. Times are in milliseconds.
_INTEGER_KEYS = frozenset(
    {
        "version",
        "nodeid",
        "quorum_votes",
        "token",
        "token_retransmit",
        "hold",
        "join",
        "consensus",
        "token_retransmits_before_loss_const",
        "token_coefficient",
        "max_messages",
        "window_size",
        "expected_votes",
        "two_node",
        "wait_for_all",
        "last_man_standing",
        "last_man_standing_window",
        "auto_tie_breaker",
        "allow_downscale",
    }
)
_MIN_TOKEN_MS = 1000  # The default token timeout before Corosync 3.1.
_USUAL_MAX_TOKEN_S = 30  # The guides of Azure and AWS use this.
_MAX_TOKEN_S = 120  # No cloud or database vendor recommends this much.


def _node_settings(node: Directive) -> dict[str, str]:
    return {directive.name.rstrip(":"): directive.value for directive in node.body or () if directive.body is None}


def _enabled_option(corosync: BlockFile, key: str) -> LocatedValue | None:
    """Return the quorum option ``key`` if it is set to 1."""
    setting = corosync.last("quorum", key)
    return setting if setting is not None and setting.value == "1" else None


#: The limit of the knet transport.
_KNET_MAX_HOSTS = 65536


@rule("corosync-invalid-config", "votequorum(5), corosync.conf(5); Corosync's own checks", SHOWN_BY_POWER_LOSS)
def check_rejected_settings(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """corosync.conf has invalid numbers, duplicate ids or addresses, or options that conflict."""
    corosync = config.corosync
    if corosync is None:
        return
    nodes = nodes_of(corosync)
    for directive in (
        directive for block in (*corosync.root.all("totem", "quorum"), *nodes) for directive in block.body or ()
    ):
        if directive.name.rstrip(":") in _INTEGER_KEYS and not re.fullmatch(r"\d{1,10}", directive.value):
            yield diagnostic_at(
                corosync.at(directive),
                message=(
                    f"{directive.name.rstrip(':')} {directive.value or 'without a value'}: the value must be an "
                    "integer: Corosync does not start"
                ),
            )
    yield from _node_id_problems(corosync, nodes)
    yield from _link_problems(corosync, nodes)
    yield from _quorum_option_conflicts(corosync, nodes, config.has_quorum_device)


def _node_id_problems(corosync: BlockFile, nodes: list[Directive]) -> Iterator[Diagnostic]:
    """Report node ids that are duplicate, out of range or missing, and a tie breaker that is not a node."""
    seen: dict[str, Directive] = {}
    is_knet = (transport := corosync.last("totem", "transport")) is not None and transport.value == "knet"
    for node in nodes:
        node_id = _node_settings(node).get("nodeid", "")
        if node_id and node_id in seen:
            yield diagnostic_at(
                corosync.at_key(node, "nodeid"),
                corosync.at(seen[node_id]),
                message=f"two nodes have the nodeid {node_id}: Corosync does not start",
            )
        if node_id == "0" or (is_knet and node_id.isdecimal() and int(node_id) >= _KNET_MAX_HOSTS):
            yield diagnostic_at(
                corosync.at_key(node, "nodeid"),
                message=f"nodeid {node_id}: knet accepts 1 to {_KNET_MAX_HOSTS - 1}: Corosync does not start",
            )
        seen.setdefault(node_id, node)
    unnumbered = [node for node in nodes if not _node_settings(node).get("nodeid")]
    if unnumbered and is_knet:
        yield diagnostic_at(
            *(corosync.at(node) for node in unnumbered),
            message="a node has no nodeid, which knet requires: Corosync does not start",
        )
    known = {node_id for node_id in seen if node_id}
    for tie_breaker in (
        corosync.last("quorum", "device", "net", "tie_breaker"),
        corosync.last("quorum", "auto_tie_breaker_node"),
    ):
        if not tie_breaker or tie_breaker.value in ("lowest", "highest"):
            continue
        if known and not set(tie_breaker.value.split()) <= known:
            yield diagnostic_at(
                tie_breaker.location,
                message=(
                    f"the tie breaker is node {tie_breaker.value}, which does not exist (node ids: "
                    f"{', '.join(sorted(known))}): half of the cluster never has quorum"
                ),
            )


def _link_problems(corosync: BlockFile, nodes: list[Directive]) -> Iterator[Diagnostic]:
    """Yield a diagnostic for each problem with the number of links or with their addresses."""
    counts = {len(ring_addresses(node)) for node in nodes} - {0}
    if len(counts) > 1:
        short = [node for node in nodes if len(ring_addresses(node)) < max(counts)]
        yield diagnostic_at(
            *(corosync.at(node) for node in short),
            message="not all nodes have the same number of links: Corosync does not start",
        )
    owners: dict[str, Directive] = {}
    for node in nodes:
        for name, address in ring_addresses(node).items():
            # If the nodelist was derived from Heartbeat's ha.cf, a node's name is its address on all links.
            is_node_name = address == _node_settings(node).get("name") and "nodelist" not in corosync.source.text
            if address in owners and not (is_node_name and owners[address] is node):
                yield diagnostic_at(
                    corosync.at_key(node, name),
                    corosync.at(owners[address]),
                    message=(
                        f"{address} is listed twice: one node finds no address of its own, and Corosync does not "
                        "start on it"
                    ),
                )
            owners.setdefault(address, node)
    family = corosync.last("totem", "ip_version")
    if family and family.value == "ipv6" and any(network_of(text) for text in owners):
        yield diagnostic_at(
            family.location, message="ip_version is ipv6, but the nodes have IPv4 addresses: Corosync does not start"
        )
    transport_setting, rrp_mode = corosync.last("totem", "transport"), corosync.last("totem", "rrp_mode")
    lacks_rrp_mode = max(counts, default=0) > 1 and (rrp_mode is None or rrp_mode.value not in ("active", "passive"))
    if transport_setting is not None and transport_setting.value in ("udp", "udpu") and lacks_rrp_mode:
        yield diagnostic_at(
            *([rrp_mode.location] if rrp_mode else []),
            transport_setting.location,
            message=(
                f"transport {transport_setting.value} supports one link, but the nodes have {max(counts)}: Corosync "
                "does not start (Corosync 2 supports two with rrp_mode)"
            ),
        )


def _quorum_option_conflicts(
    corosync: BlockFile, nodes: list[Directive], has_quorum_device: bool
) -> Iterator[Diagnostic]:
    """Yield a diagnostic for each combination of quorum options that Corosync rejects."""
    auto_tie_breaker = _enabled_option(corosync, "auto_tie_breaker")
    if auto_tie_breaker and len(nodes) == 2 and (two_node := _enabled_option(corosync, "two_node")):
        yield diagnostic_at(
            auto_tie_breaker.location,
            two_node.location,
            message=(
                "auto_tie_breaker and two_node are both set: Corosync accepts only one of them, and switches "
                "two_node off"
            ),
        )
    for key in ("auto_tie_breaker", "last_man_standing", "allow_downscale"):
        if has_quorum_device and (option := _enabled_option(corosync, key)):
            yield diagnostic_at(option.location, message=f"{key} with a quorum device: Corosync does not start")
    has_odd_votes = not has_quorum_device and total_votes(corosync) % 2
    if auto_tie_breaker and has_odd_votes and not _enabled_option(corosync, "wait_for_all"):
        outcome = "does not start" if _enabled_option(corosync, "last_man_standing") else "switches it off"
        yield diagnostic_at(
            auto_tie_breaker.location,
            message=f"auto_tie_breaker with {total_votes(corosync)} votes and without wait_for_all: Corosync {outcome}",
        )
    expected = corosync.last("quorum", "expected_votes")
    if has_quorum_device and corosync.last("quorum", "device", "votes") is None:
        weighted_node = next((node for node in nodes if _node_settings(node).get("quorum_votes", "1") != "1"), None)
        location = expected.location if expected else corosync.at(weighted_node) if weighted_node else None
        if location is not None:
            yield diagnostic_at(
                location,
                message=f"{'expected_votes' if expected else 'a node with more or fewer votes than one'} with a "
                "quorum device whose votes are not set: Corosync does not start",
            )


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
    links = {
        name: [network_of(ring_addresses(node).get(name, "")) for node in nodes]
        for name in (ring_addresses(nodes[0]) if len(nodes) > 1 else ())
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
