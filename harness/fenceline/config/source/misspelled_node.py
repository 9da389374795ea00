"""A node whose name is wrong where the nodes are listed, while all others say it rightly: it is read as they mean it,
so that it is told once, and not again by each of them."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_view import Cib
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.fencedevices import hosts_in


def correct_misspelled_node(cib: Cib, members: Sequence[str], corosync: Directive | None,
            at: Callable[[Directive], str]) -> tuple[str, str, str] | None:
    """(the name that a member has in a list, the one that all others give it, the place of the first), and the member
    has the second from now on; None where there is none."""
    listed = dict(cib.nodes)
    used = [host for one in cib.devices for host in hosts_in(
        one.value("pcmk_host_list") or one.value("hostlist"), one.value("pcmk_host_map"))]
    used += [one.get("node") for one in cib.constraints("rsc_location") if one.get("node")]
    if corosync is not None:
        used += [told.value for block in corosync.all("nodelist") for node in block.all("node")
                 if (told := node.last("name", "name:"))]
    unknown = [name for name in dict.fromkeys(used) if name not in (*members, *cib.remotes)]
    unused = [name for name in members if name not in used]
    if len(unknown) != 1 or len(unused) != 1 or used.count(unknown[0]) < 2 or intended_name(unknown[0], members) != unused[0]:
        return None
    old, new = unused[0], unknown[0]
    place = cib.at(listed[old]) if old in listed else ""
    for root in (cib.as_written, cib.root):
        for one in (one for block in root.all("nodes") for one in block.children if one.get("uname") == old):
            one.attributes["uname"] = new
    cib.__dict__.pop("nodes", None)  # it was asked before
    for node in (node for block in (corosync.all("nodelist") if corosync else ())
                 for node in block.all("node")):
        for one in node.body or ():
            if one.name.rstrip(":") in ("name", "ring0_addr") and one.value == old:
                one.words = (one.name, new)
                place = place or at(one)
    return old, new, place or cib.source.at(next((number for number, line in enumerate(
        cib.source.text.splitlines(), 1) if re.search(rf"\b{re.escape(old)}\b", line)), 1))
