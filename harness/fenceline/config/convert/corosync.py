"""corosync.conf, which says what a CIB does not: timing, quorum, links; see corosync.conf(5), votequorum(5)."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping, Sequence
from typing import Any

from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.convert.corosynclinks import is_ring, links_of, say_unread, value_of, values_of
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.formats.names import is_address
from fenceline.config.formats.source import Source
from fenceline.config.convert.votequorum import import_quorum
from fenceline.model.units import format_duration, parse_duration

#: What has no bearing here: the fabric has its own addresses, and the rest is told by other means.
_SILENT = {"totem": {"version", "cluster_name", "interface", "ip_version", "secauth", "crypto_cipher", "crypto_hash",
                     "token", "token_coefficient", "consensus", "join", "transport", "rrp_mode", "link_mode", "nodeid",
                     "clear_node_high_bit"},
           "interface": {"ringnumber", "linknumber", "bindnetaddr", "mcastaddr", "mcastport", "broadcast", "ttl",
                         "member"},
           "node": {"name", "nodeid", "quorum_votes"}}
#: Sections that say nothing of what the cluster does when something fails.
_NO_BEARING = ("logging", "system", "aisexec", "amf", "uidgid", "compatibility:")
MOST_VOTES = 16  # that a topology takes


def parse_corosync(source: Source) -> Directive:
    """The file read. Corosync wants no space after the colon of ``token:5000``.

    Raises:
        FencelineError: braces that don't match; with the place.
    """
    root = parse_blocks(source, "#", by_line=True)
    rest = [root]
    for block in rest:  # grows as it goes
        for one in block.body or ():
            name, sign, value = one.name.partition(":") if one.body is None else (one.name, "", "")
            if sign and value:
                one.words = (f"{name}:", value, *one.words[1:])
        rest += [one for one in block.body or () if one.body is not None]
    return root


def import_corosync(draft: Draft, source: Source, root: Directive, ids: Mapping[str, str]) -> int:
    """Puts timing and quorum into the stack of ``draft``; returns the number of heartbeat networks. ``ids``: {nodeid:
    machine} as the CIB has them; those that are its nodes already are called what they are there.

    Raises:
        FencelineError: a value is none.
    """
    stack, links = draft.raw["stack"], links_of(draft, source, root, nodes_in(root))
    nodes = [(source, node) for node in nodes_in(root)]
    ids = _members(draft, nodes, ids)
    for block in root.body:
        if block.name == "totem":
            _totem(draft, source, block, stack, len(nodes))
            for one in () if draft.link_addresses else block.all("interface"):
                if is_address(value_of(one, "bindnetaddr")):
                    draft.link_addresses[value_of(one, "bindnetaddr")] = source.at(one.line)
        elif block.name == "quorum" and not _is_provided(block):
            for one in block.body or ():
                draft.note(source.at(one.line), f"quorum: {' '.join(one.words)}: there is no provider that heeds it")
        elif block.name == "quorum":
            import_quorum(draft, source, block, stack, nodes, ids)
        elif block.name == "service" and "pacemaker" in block.flat():
            draft.note(source.at(block.line), "pacemaker as corosync's plugin: here it is a daemon of its own")
        elif block.name not in ("nodelist", *_NO_BEARING):
            draft.note(source.at(block.line), f"{' '.join(block.words)}: not expressed")
    if "token" not in stack:
        _totem(draft, source, Directive(("totem",), 0, []), stack, len(nodes))
    if not any(map(_is_provided, root.all("quorum"))):
        quorum = stack.setdefault("quorum", {})
        if "policy" not in quorum:
            quorum["policy"] = "two_node" if len(draft.cluster_nodes) == 2 else "majority"
            draft.note(source.name, f"there is no quorum provider: quorum {quorum['policy']}")
    _votes_of(draft, nodes, ids)
    if links > 8:
        draft.note(source.name, f"{links} links: 8 of them are here")
    return min(links, 8)


def nodes_in(root: Directive) -> list[Directive]:
    """The nodes of the nodelist of ``root``."""
    return [node for block in root.all("nodelist") for node in block.all("node")]


def are_addresses(nodes: Sequence[Directive]) -> bool:
    """Whether ``nodes`` are listed by their addresses alone: Pacemaker calls each as the machine calls itself."""
    return all(is_address(name) for node in nodes for name in _names(node))


def _is_provided(quorum: Directive) -> bool:
    """Whether something counts votes."""
    return any(one.value for one in quorum.all("provider", "provider:"))


def _members(draft: Draft, nodes: Sequence[tuple[Source, Directive]], ids: Mapping[str, str]) -> dict[str, str]:
    """Finds for each node of the nodelist the machine that it is: by its name, its id, or as the one that is left.
    Returns {nodeid: machine} as the nodelist has them."""
    left, unknown = list(draft.cluster_nodes), []
    is_listed = bool(left)
    for source, node in nodes:
        names, place = _names(node), source.at(node.line)
        draft.link_addresses.update((name, place) for name in names if is_address(name))
        found = _machine_of(draft, node, ids)
        # without a nodeid corosync takes the address as a number
        found = found or next((ids[number] for name in names for number in _as_numbers(name) if number in ids), None)
        if found is None or found not in left:
            unknown.append((place, names))
        else:
            left.remove(found)
            for name in names:
                draft.alias(name, found)
        for one in node.body or ():
            word = one.name.rstrip(":")
            if word not in _SILENT["node"] and not is_ring(word):
                draft.note(source.at(one.line), f"node: {' '.join(one.words)}: not expressed")
    for machine in left if nodes and ids and not unknown else ():
        draft.note(nodes[0][0].name, f"{machine} is not in the nodelist: here it is a node as the others")
    by_order = not ids and len(left) == len(unknown) > 1
    for place, names in unknown:
        if by_order:
            # alpha-hb is alpha; of an address nothing says whose it is
            called = [one for one in left if any(name.lower().startswith(one.lower()) for name in names)]
            if not called:
                draft.note(place, f"{' '.join(names)} is taken for {left[0]}, as they are in this order")
            machine = (called or left)[0]
            left.remove(machine)
            for name in names:
                draft.alias(name, machine)
        elif not is_listed and names:
            machine = draft.node(names[0], place)
            for name in names:
                draft.alias(name, machine)
        elif len(left) == len(unknown) == 1:
            for name in names:
                draft.alias(name, left[0])
        else:
            draft.note(place, f"{' '.join(names) or 'a node'} is no node of the CIB: left out")
    return {number: machine for _, node in nodes
            if (number := value_of(node, "nodeid")) and (machine := _machine_of(draft, node, ids))}


def _names(node: Directive) -> list[str]:
    """What a node of the nodelist is called: its addresses, and its name."""
    values = values_of(node)
    return [values[word].value for word in sorted(values) if word == "name" or is_ring(word)]


def _machine_of(draft: Draft, node: Directive, ids: Mapping[str, str]) -> str | None:
    """The machine that ``node`` of the nodelist is, by its names or its id."""
    return next((machine for name in _names(node) if (machine := draft.known_node(name))), None) or ids.get(
        value_of(node, "nodeid"))


def _votes_of(draft: Draft, nodes: Sequence[tuple[Source, Directive]], ids: Mapping[str, str]) -> None:
    """Gives the machines the votes that the nodelist says, where they may have any but one."""
    is_counted = draft.raw["stack"]["quorum"]["policy"] == "majority"
    for source, node in nodes:
        told, machine = values_of(node).get("quorum_votes"), _machine_of(draft, node, ids)
        if told is None or told.value == "1":
            continue
        votes = draft.parse_number(told.value, source.at(told.line))
        keeps = is_counted and machine is not None and votes <= MOST_VOTES
        if keeps:
            draft.raw["nodes"][machine]["votes"] = votes
        draft.note(source.at(node.line), f"{machine or 'a node'} has {votes} votes: "
                                         f"{'here too' if keeps else 'every node has one here'}")


def _as_numbers(address: str) -> tuple[str, ...]:
    """The node ids that corosync may have made of an IPv4 ``address``."""
    try:
        packed = ipaddress.IPv4Address(address).packed
    except ValueError:
        return ()
    return tuple(str(number) for order in ("big", "little") for whole in [int.from_bytes(packed, order)]
                 for number in (whole, whole & 0x7FFFFFFF))


def _is_of_3(totem: Directive) -> bool:
    """Whether only Corosync 3 takes what ``totem`` says: what it leaves out means something else there."""
    words = {*values_of(totem), *(word for one in totem.all("interface") for word in values_of(one))}
    return value_of(totem, "transport") == "knet" or any(
        word in ("link_mode", "crypto_model", "linknumber") or word.startswith("knet_") for word in words)


def _totem(draft: Draft, source: Source, block: Directive, stack: dict[str, Any], listed: int) -> None:
    values = values_of(block)
    for word in ("token", "consensus", "join"):
        if word in values:
            milliseconds = draft.parse_number(values[word].value, source.at(values[word].line))
            stack[word] = format_duration(milliseconds / 1000)
    if "token" not in values and "token" not in stack:
        stack["token"], since = ("3s", "since") if _is_of_3(block) else ("1s", "before")
        draft.note(source.at(block.line), f"totem has no token: {stack['token']}, corosync's own default {since} 3.1")
    more = draft.parse_number(value_of(block, "token_coefficient") or "650", source.at(block.line)) * (listed - 2)
    if more > 0:  # what is in the file is for two nodes
        told = stack["token"]
        stack["token"] = format_duration(parse_duration(told) + more / 1000)
        place = source.at((values.get("token") or block).line)
        draft.note(place, f"token {told}: {stack['token']} for {listed} nodes: Corosync adds token_coefficient for each"
                          " above two")
    usual = "on" if not _is_of_3(block) else "off"
    if (value_of(block, "crypto_cipher") or {"off": "none"}.get(value_of(block, "secauth") or usual)) == "none":
        stack["secauth"] = False
        if (told := values.get("crypto_hash")) and told.value != "none":
            draft.note(source.at(told.line), f"crypto_hash {told.value} without a crypto_cipher: messages are signed "
                                             "there, and not encrypted: here neither")
    for word, usual in (("transport", "knet"), ("rrp_mode", "passive"), ("link_mode", "passive")):
        if word in values and values[word].value not in (usual, "none"):
            draft.note(source.at(values[word].line), f"{word} {values[word].value}: {usual} in its place")
    for interface in block.all("interface"):
        say_unread(draft, source, interface, _SILENT["interface"])
    say_unread(draft, source, block, _SILENT["totem"])


register_file_kind(FileKind(
    name="corosync.conf", order=90, required_files="a CIB (cibadmin --query) and corosync.conf",
    pattern=re.compile(r"^\s*((totem|nodelist|quorum|logging|interface|aisexec|service|amf|uidgid|system|resources|"
                     r"nozzle|event)\s*\{|compatibility:)", re.MULTILINE)))
