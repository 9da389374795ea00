"""What must be another one on each node, and by which addresses the nodes' names are known."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import own_addresses

_HEARTBEAT = "the nodes start"
#: (what each node has for itself, what follows where two have the same)
_OWN = (
    (re.compile(r"\s*InitiatorName\s*=\s*(\S+)"),
     "the storage takes the two for one: who logs in throws the other out, and a reservation keeps out neither"),
    (re.compile(r"\s*reservation_key\s+\"?(0x\w+|[\da-f]+)\b"),
     "to fence one is to fence the other, or nobody"),
    (re.compile(r"\s*system_id\s*=\s*\"([^\"]+)\""),
     "LVM takes the two for one: both activate a group that only one may have"),
    (re.compile(r"\s*wsrep[-_]node[-_]address\s*=\s*[\"']?([^\"'\s#]+)"),
     "the others know one of them only: the second never joins"),
)


@rule("nodes-alike", "iscsid(8): InitiatorName; fence_mpath(8); lvmsystemid(7)", _HEARTBEAT)
def alike(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes that are one for their storage: the second was copied from the first."""
    seen: dict[tuple[int, str], str] = {}
    for source, number, line in numbered_lines(config.service_files):
        for index, (pattern, why) in enumerate(_OWN):
            match = pattern.match(line)
            first = seen.setdefault((index, match[1]), source.at(number)) if match else ""
            if first and first.rpartition(":")[0] != source.name:
                yield diagnostic_at(source.at(number), first, message=f"{' '.join(line.split())} on two nodes: {why}")


@rule("name-of-another-address", "hosts(5); corosync.conf(5), ring0_addr: a name that all nodes resolve alike",
      _HEARTBEAT)
def misled(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node's name that leads to the node which asks, or to another one."""
    asked = {name for name in own_addresses(config) if re.search("[A-Za-z]", name) and ":" not in name}
    if config.cluster_conf is not None:
        asked |= set(config.members)
    for file in config.service_files:
        known: dict[str, str] = {}
        there: dict[str, tuple[str, str]] = {}
        for source, number, line in numbered_lines([file]):
            address, *names = line.partition("#")[0].split() or [""]
            mine = [name for name in names if name in asked and name not in known]
            if not mine or not re.fullmatch(r"[\d.]+|[\da-fA-F:]*:[\da-fA-F:]*", address):
                continue
            known |= dict.fromkeys(mine, address)
            other, place = there.setdefault(address, (mine[0], source.at(number)))
            if address.startswith("127.") or address == "::1":
                yield diagnostic_at(source.at(number), message=f"{mine[0]} is {address}: by that name the node speaks to itself, and "
                                                 "never sees the others")
            elif other != mine[0]:
                yield diagnostic_at(source.at(number), place, message=f"{mine[0]} and {other} are both {address}: one of them is "
                                                        "never reached by its name")
