"""Rule for the identifiers that must differ between nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.source import Location
from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

_SHOWN_BY_START = "the nodes start"
#: (pattern of a setting that must be unique for each node, consequence of a duplicate)
_UNIQUE_SETTINGS = (
    (
        re.compile(r"\s*InitiatorName\s*=\s*(\S+)"),
        "the storage sees one initiator, so each login ends the other node's session and a reservation excludes "
        "neither",
    ),
    (re.compile(r"\s*reservation_key\s+\"?(0x\w+|[\da-f]+)\b"), "fencing one node fences both, or neither"),
    (
        re.compile(r"\s*system_id\s*=\s*\"([^\"]+)\""),
        "LVM sees one host, so both nodes can activate an exclusive volume group",
    ),
    (
        re.compile(r"\s*wsrep[-_]node[-_]address\s*=\s*[\"']?([^\"'\s#]+)"),
        "the other members know only one of the two, so the second never joins",
    ),
)


@rule("duplicate-node-identity", "iscsid(8): InitiatorName; fence_mpath(8); lvmsystemid(7)", _SHOWN_BY_START)
def check_duplicate_node_identity(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes have the same initiator name, reservation key, LVM system ID or Galera address.

    This usually happens when one node is cloned from another.
    """
    seen: dict[tuple[int, str], str] = {}
    for source, number, line in numbered_lines(config.service_files):
        for index, (pattern, consequence) in enumerate(_UNIQUE_SETTINGS):
            match = pattern.match(line)
            first = seen.setdefault((index, match[1]), source.at(number)) if match else ""
            if first and Location.of(first).file != source.name:
                yield diagnostic_at(
                    source.at(number), first, message=f"{' '.join(line.split())} on two nodes: {consequence}"
                )
