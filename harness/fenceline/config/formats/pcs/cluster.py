"""The pcs commands for cluster setup, nodes, links, quorum and properties.

Each handler applies one command to the CIB and the corosync.conf being built. ``words`` are the command's arguments.
A note that says "not expressed" tells the user that a setting was dropped.
"""

from __future__ import annotations

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import add_element, set_pairs, split_pairs
from fenceline.config.formats.cib.values import node_attribute_note
from fenceline.config.formats.pcs.state import PcsState

_TRANSPORTS = ("knet", "udp", "udpu")
#: {link option in pcs: its name in corosync.conf}
_LINK_OPTIONS = {
    "linknumber": "linknumber",
    "link_priority": "knet_link_priority",
    "transport": "knet_transport",
    "mcastport": "mcastport",
    "ping_interval": "knet_ping_interval",
    "ping_timeout": "knet_ping_timeout",
    "ping_precision": "knet_ping_precision",
    "pong_count": "knet_pong_count",
    "bindnetaddr": "bindnetaddr",
    "mcastaddr": "mcastaddr",
    "ttl": "ttl",
    "broadcast": "broadcast",
}


def set_up_cluster(state: PcsState, words: list[str]) -> None:
    """Handle ``NAME node [addr=..]... [transport ..] [totem ..] [quorum ..]``, or pcs 0.9's ``--name NAME node...``."""
    previous = state.setup if state.setup and _nodelist_entries(state.setup) else None
    if previous:
        state.setup = None  # a second setup (--force) replaces the first
    state.builder.section("nodes").children.clear()
    words = [piece for word in words for piece in (word.split("=", 1) if word.startswith("--") else (word,))]
    options = {
        word: words[index + 1]
        for index, word in enumerate(words[:-1])
        if word.startswith("--") and not words[index + 1].startswith("--")
    }
    is_old_syntax = "--name" in options
    names: list[list[str]] = []
    keyword = ""
    value_options = options.keys() - {"--start", "--enable"}
    rest = [
        word
        for index, word in enumerate(words)
        if not word.startswith("--") and not (index and words[index - 1] in value_options)
    ]
    for word in rest if is_old_syntax else rest[1:]:
        if word in ("transport", "totem", "quorum", "link", "compression", "crypto"):
            keyword = word
            if word == "link":
                state.section("totem").children.append(Directive(("interface",), state.line, []))
        elif keyword == "link" and word.partition("=")[0] in _LINK_OPTIONS:
            name, _, value = word.partition("=")
            state.section("totem").children[-1].children.append(Directive((_LINK_OPTIONS[name], value), state.line))
        elif not keyword and "=" not in word:
            names.append(word.split(","))
        elif not keyword and names:
            if word.startswith("addr="):
                names[-1].append(word.removeprefix("addr="))
        elif keyword == "transport" and word in _TRANSPORTS:
            state.set_option(state.section("totem"), "transport", word)
        elif not _apply_setup_option(state, keyword, word):
            state.note_here(f"pcs cluster setup {keyword} {word}: not expressed")
    state.require([name for node_names in names for name in node_names], 1, "nodes")
    if name := options["--name"] if is_old_syntax else rest[0]:
        state.set_option(state.section("totem"), "cluster_name", name)
    _apply_long_options(state, options)
    if is_old_syntax and ("--addr1" in options or any(len(node_names) > 1 for node_names in names)):
        state.set_option(state.section("totem"), "rrp_mode", options.get("--rrpmode", "passive"))
    _add_defaults(state, is_old_syntax)
    _add_nodes(state, names, is_old_syntax)
    if previous and state.setup and _nodelist_entries(previous) != _nodelist_entries(state.setup):
        state.note_here(
            "pcs cluster setup: an earlier setup has other nodes: the last one is used, the first is left out"
        )
    _update_two_node(state)
    state.set_option(state.section("quorum"), "provider", "corosync_votequorum")


def _apply_long_options(state: PcsState, options: dict[str, str]) -> None:
    """Apply the ``--option value`` pairs of ``pcs cluster setup``."""
    for option, value in options.items():
        if option in ("--token", "--token_coefficient", "--consensus", "--transport"):
            state.set_option(state.section("totem"), option[2:], value)
        elif option in ("--wait_for_all", "--auto_tie_breaker", "--last_man_standing"):
            state.set_option(state.section("quorum"), option[2:], value)
        elif option in ("--addr0", "--addr1"):
            state.section("totem").children.append(
                Directive(
                    ("interface",),
                    state.line,
                    [Directive(("ringnumber", option[-1]), state.line), Directive(("bindnetaddr", value), state.line)],
                )
            )
        elif option not in ("--name", "--rrpmode", "--start", "--enable", "--wait", "--force"):
            state.note_here(f"pcs cluster setup {option} {value}: not expressed")


def _add_defaults(state: PcsState, is_old_syntax: bool) -> None:
    """Add the defaults that pcs writes to corosync.conf."""
    totem = state.section("totem")
    settings = {directive.name: directive.value for directive in totem.body or ()}
    if is_old_syntax:
        defaults = {"secauth": "off"}
    elif settings.get("transport", "knet") == "knet":
        defaults = {"transport": "knet", "crypto_cipher": "aes256", "crypto_hash": "sha256"}
    else:
        defaults = {}
    for name, value in {"version": "2", **defaults}.items():
        if name not in settings:
            state.set_option(totem, name, value)


def _apply_setup_option(state: PcsState, keyword: str, word: str) -> bool:
    """Apply a ``NAME=VALUE`` of the setup clause ``keyword``. Return False if the clause or word is unsupported."""
    name, sign, value = word.partition("=")
    if sign and keyword in ("totem", "quorum", "transport", "crypto"):
        section = state.section("quorum" if keyword == "quorum" else "totem")
        state.set_option(section, f"crypto_{name}" if keyword == "crypto" else name, value)
    return bool(sign) and keyword in ("totem", "quorum", "transport", "crypto")


def _nodelist_entries(setup: Directive) -> list[tuple[str, ...]]:
    return [setting.words for block in setup.all("nodelist") for node in block.all("node") for setting in node.children]


def change_setup(state: PcsState, words: list[str]) -> None:
    """Handle ``update [totem NAME=VALUE...] [transport ...] [crypto ...]``."""
    keyword = ""
    if words[:1] != ["update"] or state.setup is None:
        state.note_unsupported("" if state.setup else "the cluster was set up elsewhere")
        return
    for word in words[1:]:
        if "=" not in word:
            keyword = word
        elif not _apply_setup_option(state, keyword, word):
            state.note_here(f"pcs cluster config update {keyword} {word}: not expressed")


def change_links(state: PcsState, words: list[str]) -> None:
    """Handle ``add NODE=ADDRESS... [options ...]`` or ``remove NUMBER...``."""
    verb, *rest = [*words, ""]
    nodes = list(state.section("nodelist").all("node")) if state.setup else []
    if verb not in ("add", "remove", "delete") or not nodes:
        state.note_unsupported("" if state.setup else "the cluster was set up elsewhere")
        return
    cut = rest.index("options") if "options" in rest else len(rest)
    for word in filter(None, rest[cut + 1 :]):
        state.note_here(f"pcs cluster link {verb} {word}: not expressed")
    taken = {directive.name for node in nodes for directive in node.body or ()}
    free = next(number for number in range(len(taken)) if f"ring{number}_addr" not in taken)
    for node in nodes:
        if verb == "add":
            name = next((directive.value for directive in node.body or () if directive.name == "name"), "")
            address = next((word.partition("=")[2] for word in rest if word.startswith(f"{name}=")), name)
            state.set_option(node, f"ring{free}_addr", address)
        else:
            removed = {f"ring{number}_addr" for number in rest[:cut]}
            node.body = [directive for directive in node.body or () if directive.name not in removed]


def _add_nodes(state: PcsState, names: list[list[str]], is_old_syntax: bool) -> None:
    """Add nodes to the nodelist and the CIB. In pcs 0.9, a node's second name is its address on the second ring."""
    nodelist = state.section("nodelist")
    nodes = state.builder.section("nodes")
    highest_id = max((int(node.get("id")) for node in nodes.children), default=0)
    for index, node_names in enumerate(names, highest_id + 1):
        body = [Directive(("name", node_names[0]), state.line), Directive(("nodeid", str(index)), state.line)]
        addresses = node_names if is_old_syntax or len(node_names) == 1 else node_names[1:]
        body += [Directive((f"ring{ring}_addr", address), state.line) for ring, address in enumerate(addresses)]
        nodelist.children.append(Directive(("node",), state.line, body))
        add_element(nodes, "node", state.line, id=str(index), uname=node_names[0])


def _update_two_node(state: PcsState) -> None:
    """Set ``two_node`` for two nodes without a tie breaker or quorum device, as pcs does."""
    quorum = state.section("quorum")
    quorum.body = [directive for directive in quorum.children if directive.name != "two_node"]
    has_tie_breaker = any(directive.value != "0" for directive in quorum.all("auto_tie_breaker"))
    if len(state.builder.section("nodes").children) == 2 and not has_tie_breaker and not any(quorum.all("device")):
        state.set_option(quorum, "two_node", "1")


def change_nodes(state: PcsState, words: list[str]) -> None:
    """Handle ``add NODE [addr=..]...`` or ``remove NODE...``."""
    verb, *names = [*(word for word in words if not word.startswith("--")), ""]
    positional = [word for word in names if word and "=" not in word]
    if verb not in ("add", "remove", "delete") or not positional or state.setup is None:
        state.note_unsupported("" if state.setup else "the cluster was set up elsewhere")
        return
    if verb == "add":
        addresses = [word.removeprefix("addr=") for word in names if word.startswith("addr=")]
        _add_nodes(state, [[*positional[0].split(","), *addresses]], is_old_syntax=False)
    else:
        nodes = state.builder.section("nodes")
        nodes.children = [node for node in nodes.children if node.get("uname") not in positional]
        nodelist = state.section("nodelist")
        nodelist.body = [
            node
            for node in nodelist.children
            if not any(setting.name == "name" and setting.value in positional for setting in node.body or ())
        ]
    _update_two_node(state)


def set_quorum(state: PcsState, words: list[str]) -> None:
    """Handle ``NAME=VALUE...``."""
    for name, value in split_pairs(word for word in words if "=" in word):
        state.set_option(state.section("quorum"), name, value)


def add_quorum_device(state: PcsState, words: list[str]) -> None:
    """Handle ``add [votes=.. timeout=..] model net host=.. algorithm=.. [heuristics mode=..]``, or ``remove``."""
    if words[:1] in (["remove"], ["delete"]):
        quorum = state.section("quorum")
        quorum.body = [directive for directive in quorum.children if directive.name != "device"]
        _update_two_node(state)
        return
    if words[:1] != ["add"] or "model" not in words[:-1]:
        state.note_unsupported("")
        return
    model_index = words.index("model")
    heuristics = words.index("heuristics") if "heuristics" in words else len(words)
    model = words[model_index + 1]
    body = [Directive(("model", model), state.line)]
    body += [Directive(pair, state.line) for pair in split_pairs(words[1:model_index])]
    if "algorithm=ffsplit" in words:  # as pcs does, because corosync-qdevice requires it
        body = [*(directive for directive in body if directive.name != "votes"), Directive(("votes", "1"), state.line)]
    body.append(
        Directive(
            (model,),
            state.line,
            [Directive(pair, state.line) for pair in split_pairs(words[model_index + 2 : heuristics])],
        )
    )
    if words[heuristics + 1 :]:
        body.append(
            Directive(
                ("heuristics",),
                state.line,
                [Directive(pair, state.line) for pair in split_pairs(words[heuristics + 1 :])],
            )
        )
    quorum = state.section("quorum")
    quorum.body = [directive for directive in quorum.children if directive.name not in ("device", "two_node")]
    quorum.body.append(Directive(("device",), state.line, body))


def set_node(state: PcsState, words: list[str]) -> None:
    """Handle ``standby``, ``maintenance`` or ``attribute`` for nodes."""
    nodes = state.builder.section("nodes")
    if "--all" in words:
        words = [candidate.get("uname") for candidate in nodes.all("node")]
    words = [key for key in words if not key.startswith("--")]
    if not words:
        state.note_unsupported("it names no node")
        return
    attributes = split_pairs(words[1:]) if state.verb == "attribute" else [(state.verb, "on")]
    for name in words[:1] if state.verb == "attribute" else words:
        node = next((candidate for candidate in nodes.all("node") if candidate.get("uname") == name), None)
        if node is None and state.setup is None:  # another file lists the nodes
            for key, value in attributes:
                if note := node_attribute_note(name, key, value):
                    state.note_here(note)
        elif node is None:
            state.note_unsupported(f"{name} is not a node that was set up earlier")
        else:
            set_pairs(node, "instance_attributes", attributes, state.line)


def set_property(state: PcsState, words: list[str]) -> None:
    """Handle ``NAME=VALUE...``."""
    set_pairs(
        state.builder.section("crm_config"),
        "cluster_property_set",
        split_pairs(word for word in words if "=" in word and not word.startswith("--")),
        state.line,
    )
