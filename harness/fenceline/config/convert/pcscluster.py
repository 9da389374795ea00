"""What pcs says of the cluster itself: its making, as a corosync.conf has it, its nodes, quorum and properties."""

from __future__ import annotations

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import add_element, split_pairs, set_pairs
from fenceline.config.formats.cib.values import node_attribute_note
from fenceline.config.convert.pcswork import Work

_TRANSPORTS = ("knet", "udp", "udpu")
#: {what pcs calls an option of a link: what corosync.conf does}
_LINK = {"linknumber": "linknumber", "link_priority": "knet_link_priority", "transport": "knet_transport",
         "mcastport": "mcastport", "ping_interval": "knet_ping_interval", "ping_timeout": "knet_ping_timeout",
         "ping_precision": "knet_ping_precision", "pong_count": "knet_pong_count", "bindnetaddr": "bindnetaddr",
         "mcastaddr": "mcastaddr", "ttl": "ttl", "broadcast": "broadcast"}


def set_up(work: Work, words: list[str]) -> None:
    """``NAME node [addr=..]... [transport ..] [totem ..] [quorum ..]``, or pcs 0.9's ``--name NAME node...``."""
    before = work.setup if work.setup and _listed(work.setup) else None
    if before:
        work.setup = None  # another setup (--force) takes the first one's place
    work.built.section("nodes").children.clear()
    words = [part for word in words for part in (word.split("=", 1) if word.startswith("--") else (word,))]
    options = {word: words[index + 1] for index, word in enumerate(words[:-1]) if word.startswith("--")
               and not words[index + 1].startswith("--")}
    old = "--name" in options
    names: list[list[str]] = []
    part = ""
    rest = [word for index, word in enumerate(words) if not word.startswith("--")
            and not (index and words[index - 1] in options and words[index - 1] not in ("--start", "--enable"))]
    for word in rest if old else rest[1:]:
        if word in ("transport", "totem", "quorum", "link", "compression", "crypto"):
            part = word
            if word == "link":
                work.section("totem").body.append(Directive(("interface",), work.line, []))
        elif part == "link" and word.partition("=")[0] in _LINK:
            name, _, value = word.partition("=")
            work.section("totem").body[-1].body.append(Directive((_LINK[name], value), work.line))
        elif not part and "=" not in word:
            names.append(word.split(","))
        elif not part and names:
            if word.startswith("addr="):
                names[-1].append(word.removeprefix("addr="))
        elif part == "transport" and word in _TRANSPORTS:
            work.say(work.section("totem"), "transport", word)
        elif not _say(work, part, word):
            work.tell(f"pcs cluster setup {part} {word}: not expressed")
    work.need([name for told in names for name in told], 1, "nodes")
    if name := options["--name"] if old else rest[0]:
        work.say(work.section("totem"), "cluster_name", name)
    for option, value in options.items():
        if option in ("--token", "--token_coefficient", "--consensus", "--transport"):
            work.say(work.section("totem"), option[2:], value)
        elif option in ("--wait_for_all", "--auto_tie_breaker", "--last_man_standing"):
            work.say(work.section("quorum"), option[2:], value)
        elif option in ("--addr0", "--addr1"):
            work.section("totem").body.append(Directive(("interface",), work.line, [
                Directive(("ringnumber", option[-1]), work.line), Directive(("bindnetaddr", value), work.line)]))
        elif option not in ("--name", "--rrpmode", "--start", "--enable", "--wait", "--force"):
            work.tell(f"pcs cluster setup {option} {value}: not expressed")
    if old and ("--addr1" in options or any(len(told) > 1 for told in names)):
        work.say(work.section("totem"), "rrp_mode", options.get("--rrpmode", "passive"))
    _defaults(work, old)
    _nodes(work, names, old)
    if before and _listed(before) != _listed(work.setup):
        work.tell("pcs cluster setup: one before it has other nodes: the last one is here, the first is left out")
    _count(work)
    work.say(work.section("quorum"), "provider", "corosync_votequorum")


def _defaults(work: Work, old: bool) -> None:
    """What pcs writes into corosync.conf unasked."""
    totem = work.section("totem")
    told = {one.name: one.value for one in totem.body or ()}
    if old:
        usual = {"secauth": "off"}
    elif told.get("transport", "knet") == "knet":
        usual = {"transport": "knet", "crypto_cipher": "aes256", "crypto_hash": "sha256"}
    else:
        usual = {}
    for name, value in usual.items():
        if name not in told:
            work.say(totem, name, value)


def _say(work: Work, part: str, word: str) -> bool:
    """Whether ``NAME=VALUE`` of a ``part`` of the setup is something that corosync.conf has."""
    name, sign, value = word.partition("=")
    if sign and part in ("totem", "quorum", "transport", "crypto"):
        section = work.section("quorum" if part == "quorum" else "totem")
        work.say(section, f"crypto_{name}" if part == "crypto" else name, value)
    return bool(sign) and part in ("totem", "quorum", "transport", "crypto")


def _listed(setup: Directive) -> list[tuple[str, ...]]:
    return [part.words for block in setup.all("nodelist") for node in block.all("node") for part in node.body]


def change_setup(work: Work, words: list[str]) -> None:
    """``update [totem NAME=VALUE...] [transport ...] [crypto ...]``."""
    part = ""
    if words[:1] != ["update"] or work.setup is None:
        work.note("" if work.setup else "the cluster was set up elsewhere")
        return
    for word in words[1:]:
        if "=" not in word:
            part = word
        elif not _say(work, part, word):
            work.tell(f"pcs cluster config update {part} {word}: not expressed")


def change_links(work: Work, words: list[str]) -> None:
    """``add NODE=ADDRESS... [options ...]`` or ``remove NUMBER...``."""
    verb, *rest = [*words, ""]
    nodes = list(work.section("nodelist").all("node")) if work.setup else []
    if verb not in ("add", "remove", "delete") or not nodes:
        work.note("" if work.setup else "the cluster was set up elsewhere")
        return
    cut = rest.index("options") if "options" in rest else len(rest)
    for word in filter(None, rest[cut + 1:]):
        work.tell(f"pcs cluster link {verb} {word}: not expressed")
    taken = {one.name for node in nodes for one in node.body or ()}
    free = next(number for number in range(len(taken)) if f"ring{number}_addr" not in taken)
    for node in nodes:
        if verb == "add":
            name = next((one.value for one in node.body or () if one.name == "name"), "")
            address = next((word.partition("=")[2] for word in rest if word.startswith(f"{name}=")), name)
            work.say(node, f"ring{free}_addr", address)
        else:
            gone = {f"ring{number}_addr" for number in rest[:cut]}
            node.body = [one for one in node.body or () if one.name not in gone]


def _nodes(work: Work, names: list[list[str]], old: bool) -> None:
    """The nodelist; in pcs 0.9 a node's second name is that on its second ring."""
    nodelist = work.section("nodelist")
    nodes = work.built.section("nodes")
    taken = max((int(one.get("id")) for one in nodes.children), default=0)
    for index, told in enumerate(names, taken + 1):
        body = [Directive(("name", told[0]), work.line), Directive(("nodeid", str(index)), work.line)]
        addresses = told if old or len(told) == 1 else told[1:]
        body += [Directive((f"ring{ring}_addr", address), work.line) for ring, address in enumerate(addresses)]
        nodelist.body.append(Directive(("node",), work.line, body))
        add_element(nodes, "node", work.line, id=str(index), uname=told[0])


def _count(work: Work) -> None:
    """Two nodes are a cluster of ``two_node``, as pcs has it, unless something else decides between them."""
    quorum = work.section("quorum")
    quorum.body = [one for one in quorum.body if one.name != "two_node"]
    ties = any(one.value != "0" for one in quorum.all("auto_tie_breaker"))
    if len(work.built.section("nodes").children) == 2 and not ties and not any(quorum.all("device")):
        work.say(quorum, "two_node", "1")


def change_nodes(work: Work, words: list[str]) -> None:
    """``add NODE [addr=..]...``, or ``remove NODE...``."""
    verb, *names = [*(word for word in words if not word.startswith("--")), ""]
    plain = [word for word in names if word and "=" not in word]
    if verb not in ("add", "remove", "delete") or not plain or work.setup is None:
        work.note("" if work.setup else "the cluster was set up elsewhere")
        return
    if verb == "add":
        _nodes(work, [[*plain[0].split(","), *(word[5:] for word in names if word.startswith("addr="))]], False)
    else:
        nodes = work.built.section("nodes")
        nodes.children = [one for one in nodes.children if one.get("uname") not in plain]
        nodelist = work.section("nodelist")
        nodelist.body = [one for one in nodelist.body if not any(
            part.name == "name" and part.value in plain for part in one.body or ())]
    _count(work)


def set_quorum(work: Work, words: list[str]) -> None:
    """``NAME=VALUE...``."""
    for name, value in split_pairs(word for word in words if "=" in word):
        work.say(work.section("quorum"), name, value)


def add_quorum_device(work: Work, words: list[str]) -> None:
    """``add [votes=.. timeout=..] model net host=.. algorithm=.. [heuristics mode=..]``."""
    if words[:1] in (["remove"], ["delete"]):
        quorum = work.section("quorum")
        quorum.body = [one for one in quorum.body if one.name != "device"]
        _count(work)
        return
    if words[:1] != ["add"] or "model" not in words[:-1]:
        work.note("")
        return
    at = words.index("model")
    heuristics = words.index("heuristics") if "heuristics" in words else len(words)
    model = words[at + 1]
    body = [Directive(("model", model), work.line)]
    body += [Directive(pair, work.line) for pair in split_pairs(words[1:at])]
    body.append(Directive((model,), work.line,
                          [Directive(pair, work.line) for pair in split_pairs(words[at + 2:heuristics])]))
    if words[heuristics + 1:]:
        body.append(Directive(("heuristics",), work.line,
                              [Directive(pair, work.line) for pair in split_pairs(words[heuristics + 1:])]))
    quorum = work.section("quorum")
    quorum.body = [one for one in quorum.body if one.name not in ("device", "two_node")]
    quorum.body.append(Directive(("device",), work.line, body))


def set_node(work: Work, words: list[str]) -> None:
    """``standby``, ``maintenance`` or ``attribute`` of nodes."""
    nodes = work.built.section("nodes")
    if "--all" in words:
        words = [one.get("uname") for one in nodes.all("node")]
    words = [word for word in words if not word.startswith("--")]
    if not words:
        work.note("which nodes is not said")
        return
    told = split_pairs(words[1:]) if work.verb == "attribute" else [(work.verb, "on")]
    for name in words[:1] if work.verb == "attribute" else words:
        node = next((one for one in nodes.all("node") if one.get("uname") == name), None)
        if node is None and work.setup is None:  # another file lists them
            for word, value in told:
                if said := node_attribute_note(name, word, value):
                    work.tell(said)
        elif node is None:
            work.note(f"{name} is no node that was set up before")
        else:
            set_pairs(node, "instance_attributes", told, work.line)


def set_property(work: Work, words: list[str]) -> None:
    """``NAME=VALUE...``."""
    set_pairs(work.built.section("crm_config"), "cluster_property_set",
              split_pairs(word for word in words if "=" in word and not word.startswith("--")), work.line)
