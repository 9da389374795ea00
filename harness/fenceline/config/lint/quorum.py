"""Votes, timing and links of Corosync and of cman."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import BlockFile, SourceConfig, nodes_of
from fenceline.config.source.line_files import LocatedValue
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.pcs.script import parse_pcs
from fenceline.config.lint.spelling import VALUES, misspelt


def _number(told: LocatedValue | None) -> int | None:
    return int(told.value) if told is not None and told.value.strip().isdigit() else None


def votes(corosync: BlockFile) -> int:
    """How many votes its nodes have."""
    found = 0
    for node in nodes_of(corosync):
        told = node.last("quorum_votes", "quorum_votes:")
        found += int(told.value) if told is not None and told.value.isdigit() else 1
    return found


@rule("wait-for-all", "votequorum(5), wait_for_all", SHOWN_BY_PARTITION)
def wait_for_all(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that boots alone has quorum, and shoots the other."""
    corosync = config.corosync
    told = corosync.last("quorum", "wait_for_all") if corosync else None
    # cman has no such word: there it is so by nature
    if told is not None and "wait_for_all" in corosync.source.text and told.value == "0" and _number(
            corosync.last("quorum", "two_node")) == 1:
        yield diagnostic_at(told.location, message="wait_for_all is off with two_node: a node that boots and does not see the other has "
                                  "quorum at once and shoots it; with dead heartbeat links the two shoot each other at "
                                  "every boot")


@rule("two-node", "votequorum(5), two_node", SHOWN_BY_POWER_LOSS)
def two_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """two_node where it does not belong, or missing."""
    corosync = config.corosync
    nodes = nodes_of(corosync) if corosync else []
    policy_ = config.option("no-quorum-policy")
    if corosync and not nodes and config.cib and len(config.members) == 2 and not any(corosync.root.all("quorum")) \
            and any(corosync.root.all("service")) and (policy_ is None or policy_.value == "stop"):
        yield diagnostic_at(policy_.location if policy_ else config.cib.source.at(1),
                 message="two nodes of Corosync 1, whose votes Pacemaker counts itself, and no-quorum-policy is stop: "
                      "when one is lost, the other has no quorum, and stops its services")
    if not nodes:
        return
    told = corosync.last("quorum", "two_node")
    if _number(told) == 1 and (len(nodes) != 2 or config.has_quorum_device):
        why = "a quorum device" if config.has_quorum_device else f"{len(nodes)} nodes"
        yield diagnostic_at(told.location, message=f"two_node with {why}: it is for two nodes that nobody decides between")
    elif _number(told) == 1 and policy_ is not None and policy_.value.lower() == "ignore":
        yield diagnostic_at(policy_.location, told.location, is_note=True,
                 message="no-quorum-policy=ignore with two_node: one of two nodes has quorum as it is, but for one that "
                      "boots and has not seen the other yet: that one shoots it now, and starts the services")
    elif _number(told) != 1 and len(nodes) == 2 and not config.has_quorum_device and votes(
            corosync) == 2 and corosync.last("quorum", "provider"):
        block = next(corosync.root.all("quorum"))
        ignored = policy_ if policy_ is not None and policy_.value.lower() == "ignore" else None
        ties, who = (corosync.last("quorum", word) for word in ("auto_tie_breaker", "auto_tie_breaker_node"))
        if _number(ties) == 1:
            which = who.value.split()[0] if who is not None and who.value else "lowest"
            if not ignored:
                yield diagnostic_at(ties.location, message=f"auto_tie_breaker with two nodes: the one with the nodeid {which} always "
                                          "has quorum, and the other one never alone: when that node is lost, nobody "
                                          "takes over")
        elif ignored:
            yield diagnostic_at(corosync.at(block), ignored.location, is_note=True,
                     message="no-quorum-policy=ignore in the place of two_node: a node that boots and does not see the "
                          "other does not wait for it, and starts the services too")
        else:
            yield diagnostic_at(corosync.at(block), message="two nodes without two_node and without a quorum device: when one is "
                                              "lost, the other has no quorum, and stops its services")


@rule("last-man-standing", "Red Hat, Configuring and managing high availability clusters: last_man_standing needs "
      "wait_for_all", SHOWN_BY_PARTITION)
def last_man(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The votes become fewer with the nodes, and a part that starts alone begins with few."""
    corosync = config.corosync
    told = {word: corosync.last("quorum", word) if corosync else None
            for word in ("last_man_standing", "wait_for_all", "auto_tie_breaker", "two_node")}
    if _number(told["last_man_standing"]) == 1 and not config.has_quorum_device and not any(
            _number(told[word]) == 1 for word in ("wait_for_all", "auto_tie_breaker", "two_node")):
        yield diagnostic_at(told["last_man_standing"].location,
                 message="last_man_standing without wait_for_all: nodes that were left out, and start again without the "
                      "others, may have quorum beside those that went on")


@rule("expected-votes", "votequorum(5), cman(5): expected_votes", "any node loses its power")
def expected_votes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """More votes are waited for than there are."""
    corosync = config.corosync
    nodes = nodes_of(corosync) if corosync else []
    told = corosync.last("quorum", "expected_votes") if corosync else None
    expected = _number(told)
    device = corosync.last("quorum", "device", "votes") if corosync else None
    there = votes(corosync) + (_number(device) or 0) if nodes else 0
    if device is not None and expected is not None and expected - (_number(device) or 0) < 2:
        yield diagnostic_at(told.location, device.location,
                 message=f"expected_votes is {expected}, the quorum device's {device.value} among them: fewer than two "
                      "are left for the nodes, and Corosync does not start")
    elif expected is not None and nodes and (device or not config.has_quorum_device) and expected != there:
        yield diagnostic_at(told.location, message=_expected(expected, there))
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        members = [one for one in root.walk() if one.tag == "clusternode"]
        there = sum(int(one.get("votes", "1")) if one.get("votes", "1").isdigit() else 1 for one in members)
        disk = next((one for one in root.walk() if one.tag == "quorumd"), None)
        if disk is not None:  # without votes it has one less than there are nodes
            told = disk.get("votes")
            there += int(told) if told.isdigit() else max(1, len(members) - 1)
        for one in root.all("cman"):
            text = one.get("expected_votes")
            if text.isdigit() and int(text) != there and one.get("two_node") != "1":
                more = [source.at(node.line) for node in members if node.get("votes", "1") != "1"]
                yield diagnostic_at(source.at(one.line), *more, message=_expected(int(text), there))


def _expected(expected: int, votes: int) -> str:
    quorum = expected // 2 + 1
    left = votes - quorum
    what = f"quorum is {quorum}: " + (
        "no partition ever has it" if left < 0 else "the loss of one node stops all services" if left == 0 else
        f"{left} of {votes} may be lost" if expected > votes else "two partitions may both have it"
        if 2 * quorum <= votes else "no harm, until a node is added")
    return f"expected_votes is {expected}, and there are {votes} votes: {what}"


@rule("cman-two-node", "cman(5), two_node", SHOWN_BY_POWER_LOSS)
def cman_two_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """two_node of cman where it does not belong, or missing."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    members = [one for one in root.walk() if one.tag == "clusternode"]
    cman = next(root.all("cman"), None)
    has = cman is not None and cman.get("two_node") == "1"
    if len(members) == 2 and not has and not any(one.tag == "quorumd" for one in root.walk()):
        yield diagnostic_at(source.at((cman or root).line), message="two nodes without two_node=\"1\" and without a quorum disk: "
                                                      "when one is lost, the other has no quorum")
    elif has and (len(members) > 2 or any(one.tag == "quorumd" for one in root.walk())):
        why = f"{len(members)} nodes" if len(members) > 2 else "a quorum disk"
        yield diagnostic_at(source.at(cman.line), message=f"two_node with {why}: any one node alone has quorum")
    elif has and cman.get("expected_votes", "1") != "1":
        yield diagnostic_at(source.at(cman.line), message=f"two_node with expected_votes={cman.get('expected_votes')}: cman wants 1 "
                                            "there, and does not start otherwise")


@rule("quorum-disk-never-votes", "qdisk(5): min_score, heuristic", SHOWN_BY_PARTITION)
def never_votes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heuristics that can't reach the score that a node needs."""
    source, root = config.cluster_conf or (None, None)
    for one in root.all("quorumd") if root else ():
        scores = [part.get("score", "1") for part in one.all("heuristic")]
        least = one.get("min_score")
        if least.isdigit() and all(map(str.isdigit, scores)) and scores and int(least) > sum(map(int, scores)):
            yield diagnostic_at(source.at(one.line), message=f"min_score is {least}, and all heuristics together have "
                                               f"{sum(map(int, scores))}: no node ever has the quorum disk's votes")


@rule("quorum-disk-slower", "qdisk(5), Quorum Disk Timings", SHOWN_BY_PARTITION)
def quorum_disk(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """cman gives a node up before its quorum disk has decided."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    totem = next(root.all("totem"), None)
    token = totem.get("token") if totem else ""
    whole = (int(token) if token.isdigit() else 10_000) / 1000
    for one in root.all("quorumd"):
        told = [one.get(word, otherwise) for word, otherwise in (("interval", ""), ("tko", ""), ("master_wait", "2"),
                                                                 ("upgrade_wait", "2"))]
        if not all(text.isdigit() for text in told):
            continue  # it sets itself by the token
        interval, tko, *waits = map(int, told)
        needs = interval * (tko + sum(waits))
        if whole <= needs:
            yield diagnostic_at(source.at(one.line), source.at(totem.line if totem else one.line),
                     message=f"the quorum disk needs {interval} x ({tko} + {' + '.join(map(str, waits))}) = {needs} s to "
                          f"decide, and the token is {whole:g} s: cman loses its vote just when it is needed; twice as "
                          "long is good")


@cib_rule("no-quorum-policy", "Pacemaker Explained, cluster options: no-quorum-policy",
          f"{SHOWN_BY_PARTITION}, or most nodes lose their power")
def policy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """``ignore`` where there is a majority; ``stop`` where locks can't be let go."""
    told = config.option("no-quorum-policy")
    value = told.value.lower() if told else "stop"
    if value == "ignore" and (len(config.members) > 2 or config.has_quorum_device):
        yield diagnostic_at(told.location, message=f"no-quorum-policy=ignore with {len(config.members)} nodes: a node that is cut off "
                                  "goes on as if it had quorum, shoots the others and starts their services")
    locks = [one for one in config.cib.resources if one.type in ("controld", "o2cb")]
    if told is None and "no-quorum-policy" in misspelt(config) or told and value not in VALUES["no-quorum-policy"]:
        return  # that it is misspelt is said
    if value in ("stop", "suicide", "fence") and locks:
        place = told.location if told else locks[0].location
        yield diagnostic_at(place, message=f"no-quorum-policy={value} with a cluster file system: a node without quorum can't "
                             "unmount what its locks wait for, its stops time out, and it is shot as soon as there is "
                             "quorum; freeze is what dlm needs")


@rule("one-link", "corosync.conf(5), nodelist: ring1_addr", SHOWN_BY_LINK_LOSS)
def one_link(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One cable or switch is a split."""
    corosync = config.corosync
    nodes = nodes_of(corosync) if corosync else []
    if len(nodes) > 1 and not any(one.name.startswith("ring1_addr") for node in nodes for one in node.body or ()):
        yield diagnostic_at(*(corosync.at(one) for one in nodes), is_note=True,
                 message="one link only: unless it is a bond, one cable or switch is a split")


@rule("corosync-differs", "corosync.conf(5): the same on all nodes", SHOWN_BY_NOTHING)
def differs(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Nodes with different configurations."""
    for other in config.other_corosync:
        if _said(other) == _said(config.corosync):
            continue
        first = config.corosync.source.text.splitlines()
        lines = other.source.text.splitlines()
        number = next((index for index, (one, two) in enumerate(zip(first, lines, strict=False), 1)
                       if one != two and "bindnetaddr" not in one), min(len(first), len(lines)) + 1)
        yield diagnostic_at(other.source.at(min(number, max(1, len(lines)))), config.corosync.source.at(min(number, len(first))),
                 message=f"{other.source.name} and {config.corosync.source.name} differ")


@rule("setup-differs", "pcs(8), cluster setup: it writes corosync.conf", SHOWN_BY_NOTHING)
def setup_differs(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A script whose nodes are at other addresses than those of the corosync.conf beside it."""
    scripts = [one for one in config.files if one.kind == "pcs" and config.corosync is not None
               and one.source is not config.corosync.source]
    for one in scripts:
        _, setup = parse_pcs(Draft("x", "x"), one.source)
        mine, its = (_by_name(root) for root in (config.corosync.root, setup)) if setup else ({}, {})
        for name in mine.keys() & its.keys():
            here, there = (_told_addresses(told[name]) for told in (mine, its))
            if here and there and here != there:
                strange = next((inner for inner in mine[name].body if inner.value in here - there), mine[name])
                yield diagnostic_at(config.corosync.at(strange), one.source.at(its[name].line),
                         message=f"{name} is at {', '.join(sorted(here - there)) or 'fewer addresses'} here, and at "
                              f"{', '.join(sorted(there - here)) or 'fewer'} where the cluster is set up")


def _by_name(root: Directive) -> dict[str, Directive]:
    return {told.value: node for block in root.all("nodelist") for node in block.all("node")
            if (told := node.last("name", "name:"))}


def _told_addresses(node: Directive) -> set[str]:
    return {one.value for one in node.body or () if one.name.startswith("ring")}


def _said(file: BlockFile) -> list[object]:
    """What it says, but for what is each node's own: its network's address, and its number."""
    def inside(block: Directive) -> list[object]:
        return [(one.name.rstrip(":"), one.value if one.body is None else inside(one)) for one in block.body or ()
                if one.name.rstrip(":") != "bindnetaddr" and not (
                    block.words[:1] == ("totem",) and one.name.rstrip(":") == "nodeid")]
    return inside(file.root)


@rule("consensus", "corosync.conf(5): token, consensus", SHOWN_BY_PARTITION)
def consensus(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """consensus shorter than 1.2 x token."""
    corosync = config.corosync
    told = corosync.last("totem", "consensus") if corosync else None
    token = _number(corosync.last("totem", "token")) if corosync else None
    value = _number(told)
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        for one in root.all("totem"):
            mine, its = one.get("consensus"), one.get("token", "10000")
            if mine.isdigit() and its.isdigit() and int(mine) < 1.2 * int(its):
                yield diagnostic_at(source.at(one.line), message=f"consensus {mine} ms is less than 1.2 x token ({its} ms): "
                                                   "memberships may never settle")
        return
    if value is not None and value < 1.2 * (token or 3000):
        yield diagnostic_at(told.location, message=f"consensus {value} ms is less than 1.2 x token ({token or 3000} ms): memberships "
                                  "may never settle")
