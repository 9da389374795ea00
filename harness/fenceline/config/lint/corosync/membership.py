"""Rules for corosync.conf settings on which Corosync, its quorum device and Pacemaker must agree."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.view import natural_number, short_name
from fenceline.config.lint.corosync.quorum import DEFAULT_TOKEN_MS, total_votes
from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of


@rule("corosync-incomplete", "corosync.conf(5): crypto_cipher, provider; corosync-qdevice(8)", SHOWN_BY_POWER_LOSS)
def check_required_settings(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """corosync.conf lacks a setting that another setting, the quorum device or Pacemaker requires."""
    corosync = config.corosync
    if corosync is None:
        return
    cipher, digest = corosync.last("totem", "crypto_cipher"), corosync.last("totem", "crypto_hash")
    if cipher and digest and cipher.value != "none" and digest.value == "none":
        yield diagnostic_at(
            digest.location,
            cipher.location,
            message=f"crypto_cipher {cipher.value} and crypto_hash none: Corosync does "
            "not encrypt without a hash, and does not start",
        )
    transport, secauth = corosync.last("totem", "transport"), corosync.last("totem", "secauth")
    is_knet = transport and transport.value == "knet"
    has_hash = digest is not None or (secauth and secauth.value == "on")
    is_hash_missing = is_knet and not has_hash
    if cipher and cipher.value != "none" and is_hash_missing:
        yield diagnostic_at(
            cipher.location,
            message=(
                f"crypto_cipher {cipher.value} is set without crypto_hash, which defaults to none since Corosync 3: "
                "Corosync does not start"
            ),
        )
    nodelists = list(corosync.root.all("nodelist"))
    # The settings may also come from pcs commands or another format. Searching the text limits the next two checks
    # to a real corosync.conf.
    if nodelists and "totem {" in corosync.source.text and not any(corosync.root.all("quorum", "service")):
        yield diagnostic_at(
            corosync.at(nodelists[0]),
            message="there is no quorum section: votes are not counted, and Pacemaker never has quorum",
        )
    for block in corosync.root.all("quorum"):
        if (
            block.body
            and "quorum {" in corosync.source.text
            and not any(directive.name.rstrip(":") == "provider" for directive in block.body)
        ):
            yield diagnostic_at(
                corosync.at(block),
                message=(
                    "the quorum section has no provider (corosync_votequorum): votes are not counted, and Pacemaker "
                    "never has quorum"
                ),
            )
        for device in block.all("device"):
            model = device.last("model", "model:")
            if model is None:
                continue
            algorithm = next(
                (directive for net in device.all("net") for directive in net.all("algorithm", "algorithm:")), None
            )
            if algorithm is not None and algorithm.value not in ("test", "ffsplit", "2nodelms", "lms"):
                yield diagnostic_at(
                    corosync.at(algorithm),
                    message=(
                        f"{algorithm.value} is not a valid algorithm (use ffsplit or lms): corosync-qdevice does not "
                        "start"
                    ),
                )
            if not corosync.last("totem", "cluster_name") and model.value == "net":
                yield diagnostic_at(
                    corosync.at(device),
                    message=(
                        "there is a quorum device, but the cluster has no cluster_name: corosync-qdevice does not start"
                    ),
                )


@rule(
    "knet-ping-timeout-too-long",
    "corosync.conf(5): knet_ping_timeout, token / knet_pong_count by default",
    SHOWN_BY_LINK_LOSS,
)
def check_knet_ping_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """knet_ping_timeout is not below the token timeout, so the token is lost before knet switches links."""
    corosync = config.corosync
    if corosync is None:
        return
    nodes = nodes_of(corosync)
    if not nodes or not all(node.last("ring1_addr", "ring1_addr:") for node in nodes):
        return
    token_setting = corosync.last("totem", "token")
    token_ms = natural_number(token_setting.value) if token_setting else DEFAULT_TOKEN_MS
    for ping_timeout in (
        ping_timeout
        for link in interfaces_of(corosync)
        for ping_timeout in link.all("knet_ping_timeout", "knet_ping_timeout:")
    ):
        if natural_number(ping_timeout.value) >= token_ms > 0:
            yield diagnostic_at(
                corosync.at(ping_timeout),
                *([token_setting.location] if token_setting else []),
                message=(
                    f"knet_ping_timeout is {ping_timeout.value} ms, but the token timeout is {token_ms} ms: the node "
                    "is declared lost before the failed link is, so the second link does not help"
                ),
            )


@rule("quorum-device-votes", "corosync-qdevice(8), model net algorithms: votes", "any node loses its power")
def check_quorum_device_votes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The quorum device has the wrong number of votes: ffsplit needs 1, and lms one fewer than the nodes have."""
    corosync = config.corosync
    if corosync is None:
        return
    setting = corosync.last("quorum", "device", "votes")
    algorithm = corosync.last("quorum", "device", "net", "algorithm")
    needs_explicit_votes = setting is None and len(nodes_of(corosync)) > 2
    if needs_explicit_votes and algorithm is not None and algorithm.value == "ffsplit":
        yield diagnostic_at(
            algorithm.location,
            message=(
                f"the quorum device does not set votes: the default is {total_votes(corosync) - 1}, but ffsplit "
                "requires 1: corosync-qdevice does not start"
            ),
        )
    if setting is None or not setting.value.isdecimal() or not nodes_of(corosync):
        return
    required = total_votes(corosync) - 1 if algorithm and algorithm.value == "lms" else 1
    if int(setting.value) != required and corosync.last("quorum", "device", "net", "host"):
        yield diagnostic_at(
            setting.location,
            *([algorithm.location] if algorithm else []),
            message=(
                f"the quorum device has {setting.value} votes, but {algorithm.value if algorithm else 'ffsplit'} "
                f"requires {required} with {len(nodes_of(corosync))} nodes: the wrong partition has quorum, or none "
                "has"
            ),
        )


@rule("node-has-half-of-votes", "corosync.conf(5), nodelist: quorum_votes", SHOWN_BY_POWER_LOSS)
def check_vote_distribution(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One node has at least half of all votes."""
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        elements = list(root.walk())
        cman_votes = [
            (natural_number(element.get("votes", "1")), element) for element in elements if element.tag == "clusternode"
        ]
        total = sum(count for count, _ in cman_votes)
        has_quorum_disk = any(element.tag == "quorumd" for element in elements)
        for count, element in cman_votes:
            if len(cman_votes) > 2 and not has_quorum_disk and 2 * count >= total:
                yield diagnostic_at(
                    source.at(element.line),
                    message=f"{element.get('name')} has {count} of {total} votes: when it is lost, all "
                    "others together have no quorum",
                )
    corosync = config.corosync
    if corosync is None:
        return
    nodes = nodes_of(corosync)
    if len(nodes) <= 2 or config.has_quorum_device:
        return
    for node in nodes:
        node_votes = node.last("quorum_votes", "quorum_votes:")
        if (
            node_votes is not None
            and node_votes.value.isdecimal()
            and 2 * int(node_votes.value) >= total_votes(corosync)
        ):
            yield diagnostic_at(
                corosync.at(node_votes),
                message=f"this node has {node_votes.value} of {total_votes(corosync)} votes: when it is lost, "
                "all others together have no quorum",
            )


@rule(
    "node-names-differ",
    "Pacemaker Explained, cluster nodes: a node's name comes from the nodelist",
    SHOWN_BY_POWER_LOSS,
)
def check_node_names(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Pacemaker and Corosync have different names or ids for a node."""
    corosync, cib = config.corosync, config.cib
    nodes = nodes_of(corosync) if corosync else []
    if config.misspelled_node:
        typo, intended, location = config.misspelled_node
        yield diagnostic_at(
            location,
            message=(
                f"this node is named {typo} here, but all other files call it {intended}: their settings for it "
                "apply to no node"
            ),
        )
    if cib is None or corosync is None:
        return
    if not cib.nodes or not nodes or not corosync.root.body:
        return
    by_name = {directive.value: entry for entry in nodes if (directive := entry.last("name", "name:"))}
    short_names = {short_name(name) for name in cib.nodes}
    unknown = [name for name in by_name if short_name(name) not in short_names]
    missing = [name for name in cib.nodes if short_name(name) not in {short_name(listed) for listed in by_name}]
    are_lists_comparable = len(by_name) == len(nodes) and len(unknown) < len(by_name)
    if unknown and missing and are_lists_comparable:
        yield diagnostic_at(
            corosync.at_key(by_name[unknown[0]], "name"),
            cib.at(cib.nodes[missing[0]]),
            message=(
                f"Pacemaker has no node {unknown[0]}, but has {missing[0]}: the node joins as a new one, and the "
                f"settings for {missing[0]} apply to no node"
            ),
        )
    names_by_id = {node.get("id"): name for name, node in cib.nodes.items() if node.get("id").isdecimal()}
    swapped = [
        entry
        for name, entry in by_name.items()
        if (node_id := entry.last("nodeid", "nodeid:"))
        and name in cib.nodes
        and names_by_id.get(node_id.value, name) != name
    ]
    if len(swapped) > 1:
        yield diagnostic_at(
            *(corosync.at_key(entry, "nodeid") for entry in swapped),
            message=(
                "the node ids are swapped in Pacemaker's configuration: the settings for one node apply to the other"
            ),
        )
