"""Parse corosync.conf, and read its nodes and links; see corosync.conf(5)."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Sequence
from itertools import combinations

from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.formats.names import is_address
from fenceline.config.formats.source import Source


def parse_corosync(source: Source) -> Directive:
    """Parse corosync.conf. The space after a colon is optional, as in ``token:5000``.

    Raises:
        FencelineError: If braces do not match.
    """
    root = parse_blocks(source, "#", by_line=True)
    queue = [root]
    for block in queue:  # breadth first: the list grows during the loop
        for directive in block.body or ():
            name, sign, value = directive.name.partition(":") if directive.body is None else (directive.name, "", "")
            if sign and value:
                directive.words = (f"{name}:", value, *directive.words[1:])
        queue += [directive for directive in block.body or () if directive.body is not None]
    return root


def nodelist_nodes(root: Directive) -> list[Directive]:
    """Return the ``node`` blocks of the nodelist."""
    return [node for block in root.all("nodelist") for node in block.all("node")]


def are_listed_by_address(nodes: Sequence[Directive]) -> bool:
    """Return whether ``nodes`` are listed only by address, in which case Pacemaker uses their host names."""
    return all(is_address(name) for node in nodes for name in node_names(node))


def node_names(node: Directive) -> list[str]:
    """Return the name and the addresses of a nodelist entry."""
    values = values_of(node)
    return [values[key].value for key in sorted(values) if key == "name" or is_ring_address_key(key)]


def ring_addresses(node: Directive) -> dict[str, str]:
    """Return {``ringX_addr``: address} for a nodelist entry."""
    return {
        directive.name.rstrip(":"): directive.value
        for directive in node.body or ()
        if is_ring_address_key(directive.name)
    }


def is_ring_address_key(key: str) -> bool:
    """Return whether ``key`` is ``ringX_addr``."""
    return re.fullmatch(r"ring\d+_addr:?", key) is not None


def network_of(text: str, bits: int = 24) -> str | None:
    """Return the network with prefix length ``bits`` that contains the address ``text``; None for a name or IPv6."""
    try:
        return str(ipaddress.IPv4Network(f"{text}/{bits}", strict=False))
    except ValueError:
        return None


def _separating_prefix(nodes: Sequence[Directive]) -> int:
    """Return the prefix length that is needed to put the links of ``nodes`` into separate networks.

    The result is 31 if no prefix separates them. It is 0 if they are already in different /24 networks, or are names or
    IPv6 addresses.
    """
    links: dict[str, set[str]] = {}
    for node in nodes:
        for name, text in ring_addresses(node).items():
            links.setdefault(name, set()).add(text)

    def between(first: set[str], second: set[str]) -> int:
        if None in (networks := {network_of(text) for text in first | second}) or len(networks) > 1:
            return 0
        return next(
            (
                bits
                for bits in range(25, 31)
                if len({network_of(text, bits) for text in first}) == 1
                and len({network_of(text, bits) for text in first | second}) == 2
                and len({network_of(text, bits) for text in second}) == 1
            ),
            31,
        )

    return max((between(first, second) for first, second in combinations(links.values(), 2)), default=0)


def shared_link_network(nodes: Sequence[Directive]) -> tuple[str, bool]:
    """Check whether the links of ``nodes`` share one network.

    Returns:
        (a description of that or "", whether they share the network whatever its netmask is)
    """
    mask = _separating_prefix(nodes)
    if mask <= 24 or mask == 30:  # two direct cables, each with a /30 network, are common
        return "", False
    unless = f", unless its networks are /{mask} or smaller" if mask < 31 else ""
    return f"the links of a node are in one network{unless}", not unless


def value_of(block: Directive, key: str) -> str:
    """Return the last value of ``key`` in ``block``, with or without a colon, or "" if there is none."""
    directive = block.last(key, f"{key}:")
    return directive.value if directive else ""


def values_of(block: Directive) -> dict[str, Directive]:
    """Return {key without its colon: its last directive} for ``block``."""
    return {directive.name.rstrip(":"): directive for directive in block.body or ()}
