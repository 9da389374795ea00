"""The corosync.conf that the members run: the source file, with the test cluster's addresses where necessary.

Each change is recorded in ``dispositions``, as "left out" or as "stood in" (replaced by a substitute).
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.describe.membership import QUORUM_HOST
from fenceline.config.formats.blocks import Directive
from fenceline.config.source.source_config import BlockFile, multicast_rings
from fenceline.model.addressing import address
from fenceline.model.topology import Topology

#: The settings that are added to a section that lacks them.
_REQUIRED = {"totem": {"version": "2"}, "net": {"tls": "off"}}
_LOGGING = (
    "logging {",
    "    to_logfile: yes",
    "    logfile: /var/log/corosync/corosync.log",
    "    to_syslog: no",
    "    timestamp: hires",
    "}",
)


def corosync_text(corosync: BlockFile, layout: Layout, topology: Topology, dispositions: Dispositions) -> str:
    """Return the text of the adapted corosync.conf."""
    lines: list[str] = []
    for block in corosync.root.body or ():
        if block.name in ("service", "amf", "uidgid", "aisexec"):
            dispositions.record(corosync.at(block), "left out", f"{block.name}: the test cluster does not need it")
        elif block.name == "logging":
            dispositions.record(corosync.at(block), "stood in", "the log goes to the file that the observers read")
        elif block.body is not None:
            lines += _block_lines(block, corosync, layout, topology, dispositions, 0)
        elif len(block.words) > 1:
            lines.append(f"{block.name.rstrip(':')}: {block.value}")
    if not any(True for _ in corosync.root.all("totem")):
        lines += ["totem {", "    version: 2", f"    cluster_name: {topology.name}", "}"]
    if not any(True for _ in corosync.root.all("nodelist")):
        lines += _nodelist_lines(corosync, layout, topology, dispositions)
    # Corosync 1 has no nodelist, and needs no provider. In a later version its lack is a mistake.
    if not corosync.last("quorum", "provider") and _is_for_corosync_1(corosync):
        dispositions.record(
            corosync.source.at(1),
            "stood in",
            "no quorum provider is set: corosync_votequorum is used, the only one in the guest's Corosync",
        )
        lines += ["quorum {", "    provider: corosync_votequorum", "}"]
    return "\n".join([*lines, *_LOGGING]) + "\n"


def _is_for_corosync_1(corosync: BlockFile) -> bool:
    names = {block.name.rstrip(":") for block in corosync.root.body or ()}
    return "nodelist" not in names or not names.isdisjoint({"service", "amf", "aisexec", "compatibility"})


def _nodelist_lines(
    corosync: BlockFile, layout: Layout, topology: Topology, dispositions: Dispositions
) -> Iterator[str]:
    """Yield a nodelist for a file that has none, because it is for Corosync 1 or uses multicast."""
    dispositions.record(
        corosync.source.at(1),
        "stood in",
        "there is no nodelist: one is added, with addresses in the same networks, and knet replaces multicast",
    )
    yield "nodelist {"
    for machine, number in layout.members.node_ids.items():
        yield "    node {"
        yield f"        name: {machine}"
        yield f"        nodeid: {number}"
        for index, link in enumerate(topology.networks_with("heartbeat")):
            yield f"        ring{index}_addr: {address(topology, machine, link)}"
        yield "    }"
    yield "}"


def _block_lines(
    block: Directive, corosync: BlockFile, layout: Layout, topology: Topology, dispositions: Dispositions, depth: int
) -> Iterator[str]:
    indent = "    " * depth
    has_nodelist = any(True for _ in corosync.root.all("nodelist"))
    yield f"{indent}{' '.join(block.words)} {{"
    member = None
    if block.name == "node":
        member = layout.members.machine_of(block)
        if member is not None:
            rings = topology.networks_with("heartbeat")[: multicast_rings(corosync)]
            addresses = [str(address(topology, member, ring)) for ring in rings]
            yield from (f"{indent}    {line}" for line in _missing_node_settings(block, member, layout, addresses))
    for directive in block.body or ():
        if directive.name == "interface" and not has_nodelist:
            dispositions.record(corosync.at(directive), "stood in", "becomes a knet link in the same network")
            continue
        if directive.body is not None:
            yield from _block_lines(directive, corosync, layout, topology, dispositions, depth + 1)
            continue
        key, value = directive.name.rstrip(":"), directive.value
        ring = re.fullmatch(r"ring(\d+)_addr", key)
        links = topology.networks_with("heartbeat")
        if member is not None and ring and int(ring[1]) < len(links):
            new_address = str(address(topology, member, links[int(ring[1])]))
            if new_address != value:
                dispositions.record(corosync.at(directive), "stood in", f"{value} becomes {new_address}")
            value = new_address
        elif member is not None and key == "name":
            value = member
        elif member is not None and key == "nodeid" and value != str(layout.members.node_ids[member]):
            dispositions.record(
                corosync.at(directive), "stood in", f"the id {value} becomes {layout.members.node_ids[member]}"
            )
            value = str(layout.members.node_ids[member])
        elif block.name == "net" and key == "host":
            dispositions.record(
                corosync.at(directive), "stood in", f"the quorum device {value} runs on the machine {QUORUM_HOST}"
            )
            value = f"@management {QUORUM_HOST}@"  # a placeholder for its management address, filled in at run time
        elif block.name == "net" and key == "tls":
            dispositions.record(
                corosync.at(directive),
                "stood in",
                "tls is off: the input has no certificates, and the test cluster is isolated",
            )
            value = "off"
        elif key in ("key", "keyfile", "cluster_uuid"):
            dispositions.record(corosync.at(directive), "left out", f"{key}: the test cluster has its own key")
            continue
        elif key in ("ip_version", "rrp_mode", "threads") or (key == "transport" and value != "knet"):
            # Corosync 3 has encryption and several links only with knet.
            dispositions.record(
                corosync.at(directive), "left out", f"{key}: the test cluster's links use knet over IPv4"
            )
            continue
        elif key == "bindnetaddr":
            dispositions.record(corosync.at(directive), "left out", "bindnetaddr: the nodelist has the addresses")
            continue
        yield f"{indent}    {key}: {value}"
    keys = {directive.name.rstrip(":") for directive in block.body or ()}
    yield from (
        f"{indent}    {key}: {value}" for key, value in _REQUIRED.get(block.name, {}).items() if key not in keys
    )
    yield f"{indent}}}"


def _missing_node_settings(node: Directive, member: str, layout: Layout, addresses: list[str]) -> Iterator[str]:
    """Yield the name, the node id and the ``addresses`` of ``member``, unless its ``node`` block sets them."""
    keys = {directive.name.rstrip(":") for directive in node.body or ()}
    if "name" not in keys:
        yield f"name: {member}"
    if "nodeid" not in keys:
        yield f"nodeid: {layout.members.node_ids[member]}"
    yield from (f"ring{index}_addr: {link}" for index, link in enumerate(addresses) if f"ring{index}_addr" not in keys)
