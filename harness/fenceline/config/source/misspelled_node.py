"""Correction of a node name that is misspelled in the node list and correct everywhere else.

The typo is then reported once, instead of at every reference to the node.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.fencing import parse_targets
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.typos import intended_name


def correct_misspelled_node(
    cib: Cib, members: Sequence[str], corosync: Directive | None, corosync_location: Callable[[Directive], str]
) -> tuple[str, str, str] | None:
    """Give a misspelled member its intended name, in ``cib`` and in ``corosync``.

    ``corosync_location`` returns the location of a directive of ``corosync``.

    Returns:
        (name in the node list, intended name, location of the typo), or None if no member is misspelled.
    """
    listed = dict(cib.nodes)
    used = [
        host
        for device in cib.devices
        for host in parse_targets(
            device.value("pcmk_host_list") or device.value("hostlist"), device.value("pcmk_host_map")
        )
    ]
    used += [constraint.get("node") for constraint in cib.constraints("rsc_location") if constraint.get("node")]
    if corosync is not None:
        used += [
            name_directive.value
            for block in corosync.all("nodelist")
            for node in block.all("node")
            if (name_directive := node.last("name", "name:"))
        ]
    unknown = [name for name in dict.fromkeys(used) if name not in (*members, *cib.remotes)]
    unused = [name for name in members if name not in used]
    if len(unknown) != 1 or len(unused) != 1:
        return None
    misspelled, intended = unused[0], unknown[0]
    if used.count(intended) < 2 or intended_name(intended, members) != misspelled:
        return None
    location = cib.at(listed[misspelled]) if misspelled in listed else ""
    for root in (cib.as_written, cib.root):
        for child in (
            child for block in root.all("nodes") for child in block.children if child.get("uname") == misspelled
        ):
            child.attributes["uname"] = intended
    cib.__dict__.pop("nodes", None)  # Clear the cached property.
    nodelists = corosync.all("nodelist") if corosync else []
    for node in (node for block in nodelists for node in block.all("node")):
        for directive in node.body or ():
            if directive.name.rstrip(":") in ("name", "ring0_addr") and directive.value == misspelled:
                directive.words = (directive.name, intended)
                location = location or corosync_location(directive)
    if not location:
        lines = enumerate(cib.source.text.splitlines(), 1)
        mentions = (number for number, line in lines if re.search(rf"\b{re.escape(misspelled)}\b", line))
        location = cib.source.at(next(mentions, 1))
    return misspelled, intended, location
