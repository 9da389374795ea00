"""Detection of swapped addresses of BMCs (management controllers, such as IPMI or iLO).

BMCs are usually numbered like their nodes. If two are swapped, fencing one node powers off the other.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from itertools import combinations

from fenceline.config.formats.cib.view import short_name
from fenceline.config.source.source_config import SourceConfig, nodes_of

#: The diagnostic for the result of ``swapped_nodes``, with a placeholder for the two names.
SWAPPED_BMCS_MESSAGE = "the BMCs of {} seem to be swapped: each BMC's address ends like the other node's address"


def trailing_number(text: str) -> int | None:
    """Return the number at the end of an address or name, or None. A final letter counts too: ``nas-b`` is 2."""
    if match := re.search(r"(\d{1,3})(?:/\d+|:\d+)?$", text):
        return int(match[1])
    match = re.search(r"[-_.]([a-z])$", text.lower())
    return ord(match[1]) - ord("a") + 1 if match else None


def _node_numberings(config: SourceConfig) -> Iterator[dict[str, int | None]]:
    """Yield {node: number} for each source that numbers the nodes: Corosync, DRBD, node names and ha.cf."""
    names = [short_name(name) for name in config.members]
    by_ring_address = {}
    if config.corosync:
        for node in nodes_of(config.corosync):
            address, name = node.last("ring0_addr", "ring0_addr:"), node.last("name", "name:")
            if address and name and re.fullmatch(r"[\d.]+", address.value):
                by_ring_address[short_name(name.value)] = trailing_number(address.value)
    yield by_ring_address
    yield {
        short_name(host.value): trailing_number(address.words[-1])
        for file in config.drbd
        for block in file.root.all("resource")
        for host in block.all("on")
        if (address := host.last("address"))
    }
    yield {name: trailing_number(name) for name in names}
    ucast_addresses = [words[1] for file in config.ha_cf[:1] for _, words in file.all("ucast") if len(words) > 1]
    if len(ucast_addresses) == len(names) and names == sorted(names):  # all nodes have the same lines, in node order
        yield dict(zip(names, map(trailing_number, ucast_addresses), strict=True))


def _has_constant_offset(bmc_numbers: Mapping[str, int], node_numbers: Mapping[str, int]) -> bool:
    return len({bmc_numbers[name] - node_numbers[name] for name in bmc_numbers}) == 1


def swapped_nodes(config: SourceConfig, bmcs: Mapping[str, str]) -> tuple[str, str] | None:
    """Return the two nodes whose BMC addresses look swapped, or None.

    Two addresses look swapped if exchanging them makes the BMC numbers follow a numbering of the nodes, and the present
    numbers follow none.

    Args:
        bmcs: {node: BMC address}.
    """
    bmc_numbers = {
        name: number
        for name, address in bmcs.items()
        if re.fullmatch(r"[\d.]+", address) and (number := trailing_number(address)) is not None
    }
    swapped = None
    for numbering in _node_numberings(config):
        node_numbers = {name: number for name, number in numbering.items() if number is not None}
        if len(bmc_numbers) < 2 or bmc_numbers.keys() != bmcs.keys() or not bmc_numbers.keys() <= node_numbers.keys():
            continue
        if _has_constant_offset(bmc_numbers, node_numbers):
            return None
        for first, second in combinations(bmc_numbers, 2):
            corrected = bmc_numbers | {first: bmc_numbers[second], second: bmc_numbers[first]}
            if _has_constant_offset(corrected, node_numbers):
                swapped = swapped or (first, second)
    return swapped
