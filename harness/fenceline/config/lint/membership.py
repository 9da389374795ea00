"""What Corosync, its quorum device and Pacemaker need of each other in a corosync.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.source.cib_view import natural_number, short_name
from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of
from fenceline.config.lint.quorum import total_votes


@rule("corosync-incomplete", "corosync.conf(5): crypto_cipher, provider; corosync-qdevice(8)", SHOWN_BY_POWER_LOSS)
def incomplete(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A word that another one asks for, and is not there."""
    corosync = config.corosync
    if corosync is None:
        return
    cipher, digest = corosync.last("totem", "crypto_cipher"), corosync.last("totem", "crypto_hash")
    if cipher and digest and cipher.value != "none" and digest.value == "none":
        yield diagnostic_at(digest.location, cipher.location, message=f"crypto_cipher {cipher.value} and crypto_hash none: Corosync does "
                                                  "not encrypt without a hash, and does not start")
    way, secure = corosync.last("totem", "transport"), corosync.last("totem", "secauth")
    if cipher and cipher.value != "none" and digest is None and way and way.value == "knet" and not (
            secure and secure.value == "on"):
        yield diagnostic_at(cipher.location, message=f"crypto_cipher {cipher.value} without crypto_hash, which is none since Corosync "
                                    "3: it does not start")
    lists = list(corosync.root.all("nodelist"))
    if lists and "totem {" in corosync.source.text and not any(corosync.root.all("quorum", "service")):
        yield diagnostic_at(corosync.at(lists[0]), message="there is no section quorum: nobody counts votes, and Pacemaker never has "
                                             "quorum")
    for block in corosync.root.all("quorum"):
        if block.body and "quorum {" in corosync.source.text and not any(
                one.name.rstrip(":") == "provider" for one in block.body):
            yield diagnostic_at(corosync.at(block), message="no provider (corosync_votequorum): nobody counts votes, and Pacemaker "
                                              "never has quorum")
        for device in (inner for inner in block.all("device") if inner.last("model", "model:")):
            how = next((told for net in device.all("net") for told in net.all("algorithm", "algorithm:")), None)
            if how is not None and how.value not in ("test", "ffsplit", "2nodelms", "lms"):
                yield diagnostic_at(corosync.at(how), message=f"there is no algorithm {how.value} (but ffsplit, lms): "
                                                "corosync-qdevice does not start")
            if not corosync.last("totem", "cluster_name") and device.last("model", "model:").value == "net":
                yield diagnostic_at(corosync.at(device), message="a quorum device, and the cluster has no cluster_name: "
                                                   "corosync-qdevice does not start")


@rule("link-noticed-late", "corosync.conf(5): knet_ping_timeout, token / knet_pong_count by default", SHOWN_BY_LINK_LOSS)
def noticed_late(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The token is lost on the dead link before the other one is taken."""
    corosync = config.corosync
    nodes = nodes_of(corosync) if corosync else []
    if not nodes or not all(node.last("ring1_addr", "ring1_addr:") for node in nodes):
        return
    told = corosync.last("totem", "token")
    token = natural_number(told.value) if told else 3000
    for one in (one for link in interfaces_of(corosync) for one in link.all("knet_ping_timeout",
                                                                           "knet_ping_timeout:")):
        if natural_number(one.value) >= token > 0:
            yield diagnostic_at(corosync.at(one), *([told.location] if told else []),
                     message=f"knet_ping_timeout is {one.value} ms, and the token {token} ms: a link that is cut is given "
                          "up after the node is: the second one is of no use")


@rule("quorum-device-votes", "corosync-qdevice(8), model net algorithms: votes", "any node loses its power")
def device_votes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """ffsplit has one vote, lms one less than the nodes."""
    corosync = config.corosync
    told = corosync.last("quorum", "device", "votes") if corosync else None
    how = corosync.last("quorum", "device", "net", "algorithm") if corosync else None
    if told is None and how is not None and how.value == "ffsplit" and len(nodes_of(corosync)) > 2:
        yield diagnostic_at(how.location, message=f"the quorum device has no votes: they are {total_votes(corosync) - 1} by default, and "
                                 "ffsplit wants 1: corosync-qdevice does not start")
    if told is None or not told.value.isdigit() or not nodes_of(corosync):
        return
    wanted = total_votes(corosync) - 1 if how and how.value == "lms" else 1
    if int(told.value) != wanted and corosync.last("quorum", "device", "net", "host"):
        yield diagnostic_at(told.location, *([how.location] if how else []),
                 message=f"the quorum device has {told.value} votes, and {how.value if how else 'ffsplit'} wants "
                      f"{wanted} with {len(nodes_of(corosync))} nodes: a partition has quorum that must not, or none "
                      "has it")


@rule("votes-of-one", "corosync.conf(5), nodelist: quorum_votes", SHOWN_BY_POWER_LOSS)
def of_one(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One node that has as many votes as all others."""
    source, root = config.cluster_conf or (None, None)
    found = list(root.walk()) if root else []
    told = [(natural_number(one.get("votes", "1")), one) for one in found if one.tag == "clusternode"]
    whole = sum(count for count, _ in told)
    for count, one in told if len(told) > 2 and not any(one.tag == "quorumd" for one in found) else ():
        if 2 * count >= whole:
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')} has {count} of {whole} votes: when it is lost, all "
                                               "others together have no quorum")
    corosync = config.corosync
    nodes = nodes_of(corosync) if corosync else []
    for node in nodes if len(nodes) > 2 and not config.has_quorum_device else ():
        told = node.last("quorum_votes", "quorum_votes:")
        if told is not None and told.value.isdigit() and 2 * int(told.value) >= total_votes(corosync):
            yield diagnostic_at(corosync.at(told), message=f"this node has {told.value} of {total_votes(corosync)} votes: when it is lost, "
                                             "all others together have no quorum")


@rule("node-names-differ", "Pacemaker Explained, cluster nodes: a node is called as the nodelist has it", SHOWN_BY_POWER_LOSS)
def names(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that Pacemaker knows by another name than Corosync."""
    corosync, cib = config.corosync, config.cib
    nodes = nodes_of(corosync) if corosync else []
    if config.misspelled_node:
        old, new, place = config.misspelled_node
        yield diagnostic_at(place, message=f"there is a node {old} here, and all others call it {new}: what they say of it holds for "
                             "nobody")
    if cib is None or not cib.nodes or not nodes or not corosync.root.body:
        return
    told = {one.last("name", "name:").value: one for one in nodes if one.last("name", "name:")}
    short = {short_name(name) for name in cib.nodes}
    strange = [name for name in told if short_name(name) not in short]
    missing = [name for name in cib.nodes if short_name(name) not in {short_name(one) for one in told}]
    if strange and missing and len(told) == len(nodes) and len(strange) < len(told):
        yield diagnostic_at(corosync.at(told[strange[0]].last("name", "name:")), cib.at(cib.nodes[missing[0]]),
                 message=f"{strange[0]} is no node of Pacemaker's, which has {missing[0]}: it joins as a node of its own, "
                      f"and what is said of {missing[0]} holds for nobody")
    numbers = {node.get("id"): name for name, node in cib.nodes.items() if node.get("id").isdigit()}
    crossed = [one for name, one in told.items() if (number := one.last("nodeid", "nodeid:")) and name in cib.nodes
               and numbers.get(number.value, name) != name]
    if len(crossed) > 1:
        yield diagnostic_at(*(corosync.at(one.last("nodeid", "nodeid:")) for one in crossed),
                 message="the nodes have each other's numbers in Pacemaker's configuration: what was said of one holds "
                      "for the other")
