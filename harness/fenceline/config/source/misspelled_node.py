"""Correction of a node name that is misspelled in the node list and correct everywhere else.

The typo is then reported once, instead of at every reference to the node.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.fencing import parse_targets
from fenceline.config.source.cib_view import Cib
from fenceline.config.source.typos import intended_name


def correct_misspelled_node(
    cib: Cib, members: Sequence[str], corosync: Directive | None, at: Callable[[Directive], str]
) -> tuple[str, str, str] | None:
    """Give a misspelled member its intended name, in ``cib`` and in ``corosync``.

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
    if (
        len(unknown) != 1
        or len(unused) != 1
        or used.count(unknown[0]) < 2
        or intended_name(unknown[0], members) != unused[0]
    ):
        return None
    old, new = unused[0], unknown[0]
    location = cib.at(listed[old]) if old in listed else ""
    for root in (cib.as_written, cib.root):
        for child in (child for block in root.all("nodes") for child in block.children if child.get("uname") == old):
            child.attributes["uname"] = new
    cib.__dict__.pop("nodes", None)  # Clear the cached property.
    for node in (node for block in (corosync.all("nodelist") if corosync else ()) for node in block.all("node")):
        for directive in node.body or ():
            if directive.name.rstrip(":") in ("name", "ring0_addr") and directive.value == old:
                directive.words = (directive.name, new)
                location = location or at(directive)
    return (
        old,
        new,
        location
        or cib.source.at(
            next(
                (
                    number
                    for number, line in enumerate(cib.source.text.splitlines(), 1)
                    if re.search(rf"\b{re.escape(old)}\b", line)
                ),
                1,
            )
        ),
    )
