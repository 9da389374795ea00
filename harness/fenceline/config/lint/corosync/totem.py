"""What Corosync refuses or switches off in a corosync.conf, and links and devices that fail with what they guard."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import BlockFile, SourceConfig, nodes_of
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.corosynclinks import addresses_of, in_one_network, network
from fenceline.config.lint.addresses import floating_anywhere
from fenceline.config.lint.quorum import votes

#: Words whose values are whole numbers, times in milliseconds.
_NUMBERS = frozenset({"version", "nodeid", "quorum_votes", "token", "token_retransmit", "hold", "join", "consensus",
                      "token_retransmits_before_loss_const", "token_coefficient", "max_messages", "window_size",
                      "expected_votes", "two_node", "wait_for_all", "last_man_standing", "last_man_standing_window",
                      "auto_tie_breaker", "allow_downscale"})
_SHORTEST = 1000  # ms: the token that Corosync had until 3.1
_LONGEST = 120  # s: no manual of a cloud or a database asks for as much


def _told(node: Directive) -> dict[str, str]:
    return {one.name.rstrip(":"): one.value for one in node.body or () if one.body is None}


def _is_on(corosync: BlockFile, word: str) -> bool:
    told = corosync.last("quorum", word)
    return told is not None and told.value == "1"


#: knet's own.
_MOST_HOSTS = 65536


@rule("corosync-refuses", "votequorum(5), corosync.conf(5); Corosync's own checks", SHOWN_BY_POWER_LOSS)
def refused(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Words that Corosync does not take together, and numbers that are there twice."""
    corosync = config.corosync
    if corosync is None:
        return
    nodes = nodes_of(corosync)
    for one in (one for block in (*corosync.root.all("totem", "quorum"), *nodes) for one in block.body or ()):
        if one.name.rstrip(":") in _NUMBERS and not re.fullmatch(r"\d{1,10}", one.value):
            yield diagnostic_at(corosync.at(one), message=f"{one.name.rstrip(':')} {one.value or 'without a value'}: it is a whole "
                                            "number: Corosync does not start")
    seen: dict[str, Directive] = {}
    is_knet = (way := corosync.last("totem", "transport")) is not None and way.value == "knet"
    for node in nodes:
        number = _told(node).get("nodeid", "")
        if number and number in seen:
            yield diagnostic_at(corosync.at(node.last("nodeid", "nodeid:")), corosync.at(seen[number]),
                     message=f"two nodes have the nodeid {number}: Corosync does not start")
        if number == "0" or (is_knet and number.isdigit() and int(number) >= _MOST_HOSTS):
            yield diagnostic_at(corosync.at(node.last("nodeid", "nodeid:")),
                     message=f"nodeid {number}: knet takes 1 to {_MOST_HOSTS - 1}: Corosync does not start")
        seen.setdefault(number, node)
    transport = corosync.last("totem", "transport")
    unnumbered = [node for node in nodes if not _told(node).get("nodeid")]
    if unnumbered and transport and transport.value == "knet":
        yield diagnostic_at(*(corosync.at(node) for node in unnumbered), message="a node without a nodeid: knet needs one, and "
                                                                   "Corosync does not start")
    known = {number for node in nodes if (number := _told(node).get("nodeid"))}
    for told in (corosync.last("quorum", "device", "net", "tie_breaker"),
                 corosync.last("quorum", "auto_tie_breaker_node")):
        if told and known and not {"lowest", "highest"} & {told.value} and not set(told.value.split()) <= known:
            yield diagnostic_at(told.location, message=f"the tie is broken by the node {told.value}, which there is not (but "
                                      f"{', '.join(sorted(known))}): half of the cluster never has quorum")
    counts = {len(addresses_of(node)) for node in nodes} - {0}
    if len(counts) > 1:
        short = [node for node in nodes if len(addresses_of(node)) < max(counts)]
        yield diagnostic_at(*(corosync.at(node) for node in short), message="not all nodes have the same number of links: Corosync "
                                                              "does not start")
    owners: dict[str, Directive] = {}
    for node in nodes:
        for name, address in addresses_of(node).items():
            # ha.cf names a node once, for all links
            is_once = address == _told(node).get("name") and "nodelist" not in corosync.source.text
            if address in owners and not (is_once and owners[address] is node):
                yield diagnostic_at(corosync.at(node.last(name, f"{name}:")), corosync.at(owners[address]),
                         message=f"{address} is there twice: a node finds no address of its own, and Corosync does not "
                              "start on it")
            owners.setdefault(address, node)
    family = corosync.last("totem", "ip_version")
    if family and family.value == "ipv6" and any(network(text) for text in owners):
        yield diagnostic_at(family.location, message="ip_version ipv6, and the nodes have IPv4 addresses: Corosync does not start")
    way, rings = corosync.last("totem", "transport"), corosync.last("totem", "rrp_mode")
    if way is not None and way.value in ("udp", "udpu") and max(counts, default=0) > 1 and (
            rings is None or rings.value not in ("active", "passive")):
        yield diagnostic_at(*([rings.location] if rings else []), way.location,
                 message=f"transport {way.value} has one link, and the nodes have {max(counts)}: Corosync does not start "
                      "(Corosync 2 takes two with rrp_mode)")
    ties = corosync.last("quorum", "auto_tie_breaker") if _is_on(corosync, "auto_tie_breaker") else None
    if ties and len(nodes) == 2 and _is_on(corosync, "two_node"):
        yield diagnostic_at(ties.location, corosync.last("quorum", "two_node").location,
                 message="auto_tie_breaker and two_node: Corosync takes one of them only, and switches two_node off")
    for word in ("auto_tie_breaker", "last_man_standing", "allow_downscale"):
        if config.has_quorum_device and _is_on(corosync, word):
            yield diagnostic_at(corosync.last("quorum", word).location, message=f"{word} with a quorum device: Corosync does not start")
    if ties and not config.has_quorum_device and votes(corosync) % 2 and not _is_on(corosync, "wait_for_all"):
        does = "does not start" if _is_on(corosync, "last_man_standing") else "switches it off"
        yield diagnostic_at(ties.location, message=f"auto_tie_breaker with {votes(corosync)} votes and without wait_for_all: Corosync "
                                  f"{does}")
    expected = corosync.last("quorum", "expected_votes")
    if config.has_quorum_device and corosync.last("quorum", "device", "votes") is None:
        uneven = next((node for node in nodes if _told(node).get("quorum_votes", "1") != "1"), None)
        if expected is not None or uneven is not None:
            yield diagnostic_at(expected.location if expected else corosync.at(uneven),
                     message=f"{'expected_votes' if expected else 'a node with more or fewer votes than one'} with a "
                          "quorum device that has no votes: Corosync does not start")


@rule("links-together", "corosync.conf(5), ringX_addr: links are independent networks", SHOWN_BY_LINK_LOSS)
def together(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two links that one cable or switch takes along, or that cross."""
    corosync = config.corosync
    nodes = [node for node in (nodes_of(corosync) if corosync else []) if len(addresses_of(node)) > 1]
    one_network, is_sure = in_one_network(nodes)
    if one_network:
        yield diagnostic_at(*(corosync.at(node) for node in nodes), is_note=not is_sure,
                 message=f"{one_network}: one switch, or one card, takes all of them")
    for node in nodes[1:]:
        mine, first = addresses_of(node), addresses_of(nodes[0])
        if any(network(text) == network(first.get(other, "")) is not None
               and network(first.get(name, "")) != network(text)
               for name, text in mine.items() for other in first if other != name):
            yield diagnostic_at(corosync.at(node), corosync.at(nodes[0]),
                     message=f"{_told(node).get('name', 'a node')} has its links the other way round: what is one link "
                          "for it is the other one for the first node")


@rule("link-elsewhere", "corosync.conf(5), ringX_addr: the same link is one network", SHOWN_BY_LINK_LOSS)
def elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One node has an address of another network on one of its links, and no site of its own: the other links of all
    nodes are together."""
    nodes = nodes_of(config.corosync) if config.corosync else []
    links = {name: [network(addresses_of(node).get(name, "")) for node in nodes]
             for name in (addresses_of(nodes[0]) if len(nodes) > 1 else ())}
    together = {name for name, told in links.items() if None not in told and len(set(told)) == 1}
    for name, told in links.items() if together else ():
        rare = [index for index, one in enumerate(told) if told.count(one) == 1]
        if None not in told and len(set(told)) == 2 and rare and not set(told) & {links[one][0] for one in together}:
            node = nodes[rare[-1]]
            yield diagnostic_at(config.corosync.at(node.last(name, f"{name}:")),
                     message=f"{addresses_of(node)[name]} is in another network than {name} of the other nodes: the link "
                          "is dead, unless it is routed")


@rule("quorum-device-inside", "corosync-qdevice(8): it must run on a machine that is no node", SHOWN_BY_POWER_LOSS)
def inside(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The one who decides is lost with the node that it is on."""
    corosync = config.corosync
    told = corosync.last("quorum", "device", "net", "host") if corosync else None
    if told and told.value in floating_anywhere(config):
        yield diagnostic_at(told.location, message=f"the quorum device {told.value} is at an address that the cluster moves: who has "
                                  "the service decides, and nobody does while it moves")
    for node in nodes_of(corosync) if told else ():
        if told.value in (*addresses_of(node).values(), _told(node).get("name")):
            yield diagnostic_at(told.location, corosync.at(node), message=f"the quorum device {told.value} is on a node: when that is "
                                                         "lost, so is its vote, and the other one has no quorum")


@rule("token-long", "corosync.conf(5), token: in milliseconds", SHOWN_BY_POWER_LOSS)
def long(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A lost node that nobody misses before its services must be back."""
    told = config.corosync.last("totem", "token") if config.corosync else None
    if told is not None and re.fullmatch(r"\d{1,10}", told.value) and int(told.value) / 1000 > min(_LONGEST, budget):
        yield diagnostic_at(told.location, message=f"token {told.value} ms: a lost node is missed after {int(told.value) / 1000:g} s: "
                                  f"its services can't be back within {min(_LONGEST, budget):g} s")


@rule("token-short", "corosync.conf(5), token", "the active node stands still for a moment, or is overloaded")
def token(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that is busy for a moment is taken for dead."""
    source, root = config.cluster_conf or (None, None)
    told = [(one.get("token"), source.at(one.line)) for one in (root.all("totem") if root else ())]
    if config.corosync and (own := config.corosync.last("totem", "token")):
        told.append((own.value, own.location))
    for value, place in told:
        # 0.65 s for each node beyond two come to it, by default to any
        if value.isdigit() and 0 < int(value) < _SHORTEST:
            yield diagnostic_at(place, message=f"token {value} ms: a node that is busy for as long is shot; Corosync never had less "
                                 f"than {_SHORTEST} ms by default")
