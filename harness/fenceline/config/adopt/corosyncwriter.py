"""corosync.conf as it was handed over, with the fabric's addresses where its own can't be had."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.adopt.fate import Fates
from fenceline.config.adopt.layout import Layout
from fenceline.config.source.source_config import BlockFile
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.votequorum import QUORUM_HOST
from fenceline.model.addressing import address
from fenceline.model.topology import Topology

_LOGGING = ("logging {", "    to_logfile: yes", "    logfile: /var/log/corosync/corosync.log", "    to_syslog: no",
            "    timestamp: hires", "}")


def corosync_text(corosync: BlockFile, layout: Layout, topology: Topology, fates: Fates) -> str:
    """The file that the members run."""
    lines: list[str] = []
    for block in corosync.root.body or ():
        if block.name in ("service", "amf", "uidgid", "aisexec"):
            fates.say(corosync.at(block), "left out", f"{block.name}: of Corosync 1")
        elif block.name == "logging":
            fates.say(corosync.at(block), "stood in", "the log is where the witnesses read it")
        elif block.body is not None:
            lines += _block(block, corosync, layout, topology, fates, 0)
        elif len(block.words) > 1:
            lines.append(f"{block.name.rstrip(':')}: {block.value}")
    if not any(True for _ in corosync.root.all("nodelist")):
        lines += _nodelist(corosync, layout, topology, fates)
    if not corosync.last("quorum", "provider"):
        fates.say(corosync.source.name, "stood in", "no quorum provider: corosync_votequorum, the only one that the "
                                                    "guest's Corosync has")
        lines += ["quorum {", "    provider: corosync_votequorum", "}"]
    return "\n".join([*lines, *_LOGGING]) + "\n"


def _nodelist(corosync: BlockFile, layout: Layout, topology: Topology, fates: Fates) -> Iterator[str]:
    """The members, for a file of Corosync 1 or of multicast, which finds them by its networks."""
    fates.say(corosync.source.name, "stood in", "no nodelist: the members are listed, at addresses of these networks; "
                                                "transport knet in the place of multicast")
    yield "nodelist {"
    for machine, number in layout.node_ids.items():
        yield "    node {"
        yield f"        name: {machine}"
        yield f"        nodeid: {number}"
        for index, link in enumerate(topology.networks_with("heartbeat")):
            yield f"        ring{index}_addr: {address(topology, machine, link)}"
        yield "    }"
    yield "}"


def _block(block: Directive, corosync: BlockFile, layout: Layout, topology: Topology, fates: Fates,
           depth: int) -> Iterator[str]:
    indent = "    " * depth
    listed = any(True for _ in corosync.root.all("nodelist"))
    yield f"{indent}{' '.join(block.words)} {{"
    member = None
    if block.name == "node":
        values = {one.name.rstrip(":"): one.value for one in block.body or ()}
        member = layout.machine_of(block)
        if member is not None and "name" not in values:
            yield f"{indent}    name: {member}"
        if member is not None and "nodeid" not in values:
            yield f"{indent}    nodeid: {layout.node_ids[member]}"
    for one in block.body or ():
        if one.name == "interface" and not listed:
            fates.say(corosync.at(one), "stood in", "a link of knet, in its network")
            continue
        if one.body is not None:
            yield from _block(one, corosync, layout, topology, fates, depth + 1)
            continue
        word, value = one.name.rstrip(":"), one.value
        ring = re.fullmatch(r"ring(\d+)_addr", word)
        links = topology.networks_with("heartbeat")
        if member is not None and ring and int(ring[1]) < len(links):
            told = str(address(topology, member, links[int(ring[1])]))
            if told != value:
                fates.say(corosync.at(one), "stood in", f"{value} is {told} here")
            value = told
        elif member is not None and word == "name":
            value = member
        elif block.name == "net" and word == "host":
            fates.say(corosync.at(one), "stood in", f"the quorum device {value} is the machine {QUORUM_HOST}")
            value = f"@management {QUORUM_HOST}@"
        elif block.name == "net" and word == "tls":
            fates.say(corosync.at(one), "stood in", "tls off: no certificates are handed over; the fabric is closed")
            value = "off"
        elif word in ("key", "keyfile", "cluster_uuid"):
            fates.say(corosync.at(one), "left out", f"{word}: the fabric has its own key")
            continue
        elif word == "ip_version" or (word in ("transport", "rrp_mode", "threads") and not listed):
            fates.say(corosync.at(one), "left out", f"{word}: the fabric's links are knet on IPv4")
            continue
        elif word == "bindnetaddr":
            fates.say(corosync.at(one), "left out", "bindnetaddr: the nodelist says it")
            continue
        yield f"{indent}    {word}: {value}"
    if block.name == "net" and not any(one.name.rstrip(":") == "tls" for one in block.body or ()):
        yield f"{indent}    tls: off"
    yield f"{indent}}}"
