"""Rules for Corosync's votes, timeouts and links. The rules for votes and consensus also cover cman."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import (
    SHOWN_BY_LINK_LOSS,
    SHOWN_BY_PARTITION,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.line_files import LocatedValue
from fenceline.config.source.source_config import BlockFile, SourceConfig, multicast_rings, nodes_of

#: The default token timeout since Corosync 3.1.
DEFAULT_TOKEN_MS = 3000


def _integer(setting: LocatedValue | None) -> int | None:
    return int(setting.value) if setting is not None and setting.value.strip().isdecimal() else None


def total_votes(corosync: BlockFile) -> int:
    """Return the sum of the votes of all nodes in the nodelist."""
    total = 0
    for node in nodes_of(corosync):
        node_votes = node.last("quorum_votes", "quorum_votes:")
        total += int(node_votes.value) if node_votes is not None and node_votes.value.isdecimal() else 1
    return total


@rule("wait-for-all", "votequorum(5), wait_for_all", SHOWN_BY_PARTITION)
def check_wait_for_all(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """wait_for_all is off in a two-node cluster, so a node that boots alone has quorum and fences its peer."""
    corosync = config.corosync
    if corosync is None:
        return
    setting = corosync.last("quorum", "wait_for_all")
    # Settings that were derived from cman's cluster.conf may have this option, although the user never wrote it.
    is_explicit = "wait_for_all" in corosync.source.text
    is_two_node = _integer(corosync.last("quorum", "two_node")) == 1
    if not is_explicit or not is_two_node:
        return
    if setting is not None and setting.value == "0":
        yield diagnostic_at(
            setting.location,
            message=(
                "wait_for_all is off with two_node: a node that boots without seeing its peer has quorum at once and "
                "fences it. If the heartbeat links are down, the nodes fence each other at every boot"
            ),
        )


@rule("two-node", "votequorum(5), two_node", SHOWN_BY_POWER_LOSS)
def check_two_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """two_node is missing from a two-node cluster, or is set where it does not belong."""
    corosync = config.corosync
    if corosync is None:
        return
    nodes = nodes_of(corosync)
    quorum_policy = config.option("no-quorum-policy")
    is_corosync_1 = not nodes and not any(corosync.root.all("quorum")) and any(corosync.root.all("service"))
    stops_without_quorum = quorum_policy is None or quorum_policy.value == "stop"
    needs_both_nodes = len(config.members) == 2 and stops_without_quorum
    if config.cib and is_corosync_1 and needs_both_nodes:
        yield diagnostic_at(
            quorum_policy.location if quorum_policy else config.cib.source.at(1),
            message=(
                "no-quorum-policy is stop in a two-node cluster on Corosync 1, where Pacemaker counts the votes: "
                "when one node is lost, the other has no quorum and stops its services"
            ),
        )
    if not nodes:
        return
    setting = corosync.last("quorum", "two_node")
    is_on = _integer(setting) == 1
    is_plain_pair = len(nodes) == 2 and not config.has_quorum_device
    ignore_policy = quorum_policy if quorum_policy is not None and quorum_policy.value.lower() == "ignore" else None
    needs_two_node = is_plain_pair and total_votes(corosync) == 2 and corosync.last("quorum", "provider")
    if setting and is_on and not is_plain_pair:
        conflict = "a quorum device" if config.has_quorum_device else f"{len(nodes)} nodes"
        yield diagnostic_at(
            setting.location, message=f"two_node is set with {conflict}: it is only for two nodes without a tie-breaker"
        )
    elif setting and is_on and ignore_policy is not None:
        yield diagnostic_at(
            ignore_policy.location,
            setting.location,
            is_note=True,
            message=(
                "no-quorum-policy=ignore with two_node: a single node already has quorum, except at boot before it "
                "has seen its peer. With ignore, that node fences the peer and starts the services"
            ),
        )
    elif not is_on and needs_two_node:
        block = next(corosync.root.all("quorum"))
        tie_breaker, tie_breaker_node = (
            corosync.last("quorum", key) for key in ("auto_tie_breaker", "auto_tie_breaker_node")
        )
        if tie_breaker and _integer(tie_breaker) == 1:
            node_id = (
                tie_breaker_node.value.split()[0]
                if tie_breaker_node is not None and tie_breaker_node.value
                else "lowest"
            )
            if not ignore_policy:
                yield diagnostic_at(
                    tie_breaker.location,
                    message=(
                        f"auto_tie_breaker with two nodes: the node with the nodeid {node_id} always has quorum, and "
                        "the other never has it alone. When the first node is lost, there is no failover"
                    ),
                )
        elif ignore_policy:
            yield diagnostic_at(
                corosync.at(block),
                ignore_policy.location,
                is_note=True,
                message=(
                    "no-quorum-policy=ignore is used instead of two_node: a node that boots without seeing its peer "
                    "does not wait for it, and also starts the services"
                ),
            )
        else:
            yield diagnostic_at(
                corosync.at(block),
                message=(
                    "the cluster has two nodes, but neither two_node nor a quorum device: when one node is lost, the "
                    "other has no quorum and stops its services"
                ),
            )


@rule(
    "last-man-standing",
    "Red Hat, Configuring and managing high availability clusters: last_man_standing needs wait_for_all",
    SHOWN_BY_PARTITION,
)
def check_last_man_standing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """last_man_standing is on without wait_for_all, so two partitions can both have quorum."""
    corosync = config.corosync
    if corosync is None:
        return
    setting = corosync.last("quorum", "last_man_standing")
    has_safeguard = config.has_quorum_device or any(
        _integer(corosync.last("quorum", key)) == 1 for key in ("wait_for_all", "auto_tie_breaker", "two_node")
    )
    if setting and _integer(setting) == 1 and not has_safeguard:
        yield diagnostic_at(
            setting.location,
            message=(
                "last_man_standing is on without wait_for_all: nodes that left the cluster and restart on their own "
                "may gain quorum while the remaining nodes also have it"
            ),
        )


@rule("expected-votes", "votequorum(5), cman(5): expected_votes", "any node loses its power")
def check_expected_votes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """expected_votes differs from the sum of the votes."""
    corosync = config.corosync
    nodes = nodes_of(corosync) if corosync else []
    setting = corosync.last("quorum", "expected_votes") if corosync else None
    expected = _integer(setting)
    device_votes = corosync.last("quorum", "device", "votes") if corosync else None
    actual = total_votes(corosync) + (_integer(device_votes) or 0) if corosync and nodes else 0
    if setting is not None and expected is not None:
        if device_votes is not None and expected - (_integer(device_votes) or 0) < 2:
            yield diagnostic_at(
                setting.location,
                device_votes.location,
                message=(
                    f"expected_votes is {expected}, including {device_votes.value} for the quorum device: fewer "
                    "than two votes are left for the nodes, so Corosync does not start"
                ),
            )
        elif nodes and (device_votes or not config.has_quorum_device) and expected != actual:
            yield diagnostic_at(setting.location, message=_expected_votes_message(expected, actual))
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        members = [element for element in root.walk() if element.tag == "clusternode"]
        actual = sum(int(member.get("votes", "1")) if member.get("votes", "1").isdecimal() else 1 for member in members)
        disk = next((element for element in root.walk() if element.tag == "quorumd"), None)
        if disk is not None:  # by default the disk has one vote less than there are nodes
            disk_votes = disk.get("votes")
            actual += int(disk_votes) if disk_votes.isdecimal() else max(1, len(members) - 1)
        for cman in root.all("cman"):
            text = cman.get("expected_votes")
            if text.isdecimal() and int(text) != actual and cman.get("two_node") != "1":
                weighted_nodes = [source.at(node.line) for node in members if node.get("votes", "1") != "1"]
                yield diagnostic_at(
                    source.at(cman.line), *weighted_nodes, message=_expected_votes_message(int(text), actual)
                )


def _expected_votes_message(expected: int, votes: int) -> str:
    quorum = expected // 2 + 1
    spare = votes - quorum
    if spare < 0:
        consequence = "no partition ever has it"
    elif spare == 0:
        consequence = "the loss of one node stops all services"
    elif expected > votes:
        consequence = f"only {spare} of {votes} votes may be lost"
    elif 2 * quorum <= votes:
        consequence = "two partitions may both have it"
    else:
        consequence = "this is harmless until a node is added"
    return f"expected_votes is {expected}, but there are {votes} votes: quorum is {quorum}: {consequence}"


@rule("corosync-single-link", "corosync.conf(5), nodelist: ring1_addr", SHOWN_BY_LINK_LOSS, severity="note")
def check_single_link(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Corosync has only one link, so a single cable or switch failure partitions the cluster."""
    corosync = config.corosync
    if corosync is None or multicast_rings(corosync) > 1:
        return
    nodes = nodes_of(corosync)
    if len(nodes) > 1 and not any(
        directive.name.startswith("ring1_addr") for node in nodes for directive in node.body or ()
    ):
        yield diagnostic_at(
            *(corosync.at(node) for node in nodes),
            message=(
                "Corosync has only one link: unless it is a bond, the failure of one cable or switch partitions the "
                "cluster"
            ),
        )


@rule("consensus", "corosync.conf(5): token, consensus", SHOWN_BY_PARTITION)
def check_consensus(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The consensus timeout is shorter than 1.2 times the token timeout."""
    corosync = config.corosync
    setting = corosync.last("totem", "consensus") if corosync else None
    token = _integer(corosync.last("totem", "token")) if corosync else None
    value = _integer(setting)
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        for totem in root.all("totem"):
            consensus_ms, token_ms = totem.get("consensus"), totem.get("token", "10000")
            if consensus_ms.isdecimal() and token_ms.isdecimal() and int(consensus_ms) < 1.2 * int(token_ms):
                yield diagnostic_at(
                    source.at(totem.line),
                    message=(
                        f"consensus {consensus_ms} ms is less than 1.2 x token ({token_ms} ms): the membership may "
                        "never settle"
                    ),
                )
        return
    token_or_default = token or DEFAULT_TOKEN_MS
    if setting and value is not None and value < 1.2 * token_or_default:
        yield diagnostic_at(
            setting.location,
            message=(
                f"consensus {value} ms is less than 1.2 x token ({token_or_default} ms): the membership may never "
                "settle"
            ),
        )
