"""The links of a corosync.conf: how many heartbeat networks they are, and what is wrong with them there."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Collection, Sequence
from itertools import combinations

from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source


def addresses_of(node: Directive) -> dict[str, str]:
    """{ringX_addr: the address} of a node of the nodelist."""
    return {one.name.rstrip(":"): one.value for one in node.body or () if is_ring(one.name)}


def is_ring(word: str) -> bool:
    """Whether ``word`` names an address of a node."""
    return re.fullmatch(r"ring\d+_addr:?", word) is not None


def network(text: str, bits: int = 24) -> str | None:
    """The network of ``bits`` that the address ``text`` is in; None of a name, or of IPv6."""
    try:
        return str(ipaddress.IPv4Network(f"{text}/{bits}", strict=False))
    except ValueError:
        return None


def _longest_mask(nodes: Sequence[Directive]) -> int:
    """The longest mask that the networks of two links of ``nodes`` need to be two; 31 where none makes them two, 0
    where nothing is known: names, IPv6, and sites with networks of their own."""
    links: dict[str, set[str]] = {}
    for node in nodes:
        for name, text in addresses_of(node).items():
            links.setdefault(name, set()).add(text)

    def between(one: set[str], other: set[str]) -> int:
        if None in (all_ := {network(text) for text in one | other}) or len(all_) > 1:
            return 0
        return next((bits for bits in range(25, 31) if len({network(text, bits) for text in one}) == 1
                     and len({network(text, bits) for text in one | other}) == 2
                     and len({network(text, bits) for text in other}) == 1), 31)
    return max((between(one, other) for one, other in combinations(links.values(), 2)), default=0)


def in_one_network(nodes: Sequence[Directive]) -> tuple[str, bool]:
    """Words that say that the links of ``nodes`` are in one network, empty where they are not; and whether that is so
    with any mask."""
    mask = _longest_mask(nodes)
    if not 24 < mask != 30:  # two cables with a network of /30 each are usual
        return "", False
    unless = f", unless its networks are of /{mask} or smaller" if mask < 31 else ""
    return f"the links of a node are in one network{unless}", not unless


def links_of(draft: Draft, source: Source, root: Directive, nodes: Sequence[Directive]) -> int:
    """On how many networks the ``nodes`` of ``root`` hear each other: as many as they have addresses. Corosync 2 with
    ``rrp_mode`` takes those that the nodelist does not have from the interfaces."""
    told = [addresses_of(node) for node in nodes]
    links = {name for one in told for name in one}
    modes = [value_of(totem, "rrp_mode") for totem in root.all("totem")]
    by_interfaces = any(mode in ("active", "passive") for mode in modes)
    for node, one in zip(nodes, told, strict=True):
        if one and (missing := sorted(links - one.keys())) and not by_interfaces:
            draft.note(source.at(node.line), f"{' '.join(one.values())} has no {' and no '.join(missing)}: Corosync "
                                             "does not start with that: here each node is on every link")
    if one_network := in_one_network(nodes)[0]:
        draft.note(source.at(nodes[0].line), f"{one_network}: one switch takes all of them: here each has its own")
    rings = [_rings(totem) for totem, mode in zip(root.all("totem"), modes, strict=True)
             if mode != "none" and (by_interfaces or not nodes)]
    return max(len(links), *rings, 1) if rings else max(len(links), 1)


def _rings(totem: Directive) -> int:
    return len({value_of(one, "bindnetaddr") or value_of(one, "ringnumber") or value_of(one, "linknumber")
                for one in totem.all("interface")})


def value_of(block: Directive, word: str) -> str:
    """What ``block`` says last of ``word``, with or without its colon; empty where it says nothing."""
    told = block.last(word, f"{word}:")
    return told.value if told else ""


def values_of(block: Directive) -> dict[str, Directive]:
    """{word: its last line} of ``block``, with or without colons."""
    return {one.name.rstrip(":"): one for one in block.body or ()}


def say_unread(draft: Draft, source: Source, block: Directive, known: Collection[str]) -> None:
    """Says what ``block`` has beside the words that are ``known``."""
    for one in block.body or ():
        if one.name.rstrip(":") not in known:
            draft.note(source.at(one.line), f"{block.name}: {' '.join(one.words)}: not expressed")
