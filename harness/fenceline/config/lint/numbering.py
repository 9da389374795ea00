"""BMCs are numbered as their nodes are; where two are exchanged, each node is switched in the other's place."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from itertools import combinations

from fenceline.config.source.cib_view import short_name
from fenceline.config.source.source_config import SourceConfig, nodes_of


def last_number(text: str) -> int | None:
    """The number at the end of an address, or of a name (``db2``, ``nas-b``); None where it has none."""
    if match := re.search(r"(\d{1,3})(?:/\d+|:\d+)?$", text):
        return int(match[1])
    match = re.search(r"[-_.]([a-z])$", text.lower())
    return ord(match[1]) - ord("a") + 1 if match else None


def _numberings(config: SourceConfig) -> Iterator[dict[str, int | None]]:
    """{node: its number} by each thing that numbers them: their addresses, their names."""
    names = [short_name(name) for name in config.members]
    told = {}
    for node in nodes_of(config.corosync) if config.corosync else ():
        address, name = node.last("ring0_addr", "ring0_addr:"), node.last("name", "name:")
        if address and name and re.fullmatch(r"[\d.]+", address.value):
            told[short_name(name.value)] = last_number(address.value)
    yield told
    yield {short_name(on.value): last_number(address.words[-1]) for one in config.drbd
           for block in one.root.all("resource") for on in block.all("on") if (address := on.last("address"))}
    yield {name: last_number(name) for name in names}
    sent = [words[1] for _, words in (config.ha_cf[0].all("ucast") if config.ha_cf else ()) if len(words) > 1]
    if len(sent) == len(names) and names == sorted(names):  # the same lines on all, in the order of the nodes
        yield dict(zip(names, map(last_number, sent), strict=True))


def exchanged(config: SourceConfig, bmcs: Mapping[str, str]) -> tuple[str, str] | None:
    """The two nodes of which each has the other's of ``bmcs`` {node: address}: with these exchanged all are numbered as
    the nodes are, in whatever way these are numbered; None where there are none."""
    ends = {name: last_number(address) for name, address in bmcs.items() if re.fullmatch(r"[\d.]+", address)}
    found = None
    for told in _numberings(config):
        if len(ends) < 2 or ends.keys() != bmcs.keys() or not ends.keys() <= told.keys() or None in (
                *ends.values(), *(told[name] for name in ends)):
            continue
        if len({ends[name] - told[name] for name in ends}) == 1:
            return None
        for one, other in combinations(ends, 2):
            right = ends | {one: ends[other], other: ends[one]}
            if len({right[name] - told[name] for name in ends}) == 1:
                found = found or (one, other)
    return found
