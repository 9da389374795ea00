"""Notes on the cman settings in a cluster.conf that a topology cannot express.

They apply whether rgmanager runs on top of cman or, as in RHEL 6, Pacemaker does.
"""

from __future__ import annotations

from collections.abc import Collection

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import format_pair
from fenceline.config.formats.cluster_conf import (
    cman_as_corosync_conf,
    has_services,
    quorum_device_votes,
    section_items,
)
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError


def convert_cman_under_pacemaker(draft: Draft, source: Source) -> Directive:
    """Return the equivalent corosync.conf for a cluster.conf that accompanies a CIB.

    Raises:
        FencelineError: If the cluster.conf has its own services, and so belongs to another cluster.
    """
    root = parse_xml(source)
    if has_services(root):
        raise FencelineError(
            f"{source.name} has its own services: it and the Pacemaker configuration are of two clusters"
        )
    draft.note(source.name, "cman below Pacemaker: replaced by Corosync, with the same members, votes and timeouts")
    note_cman_settings(draft, source, root)
    for device in section_items(root, "fencedevices", "fencedevice"):
        if device.get("agent") != "fence_pcmk":  # That agent only delegates to Pacemaker.
            draft.note(
                source.at(device.line),
                f"fencedevice {device.get('name')} ({device.get('agent')}): not expressed: only Pacemaker's fence "
                "devices are used",
            )
    return cman_as_corosync_conf(root)


def note_cman_settings(draft: Draft, source: Source, root: Element) -> None:
    """Add a note for each setting of totem, cman, the quorum disk and the fence daemon that is not converted."""
    cman, totem, quorumd, daemon = (
        root.first(tag) or Element(tag, {}, 1) for tag in ("cman", "totem", "quorumd", "fence_daemon")
    )
    for name in sorted(set(totem.attributes) - {"token", "consensus"}):
        draft.note(source.at(totem.line), f"totem {name}={totem.get(name)}: not expressed")
    if quorumd.attributes or quorumd.children:
        _note_quorum_disk(draft, source, quorumd, quorum_device_votes(root))
    for name in sorted(set(cman.attributes) - {"two_node", "expected_votes", "quorum_dev_poll"}):
        draft.note(source.at(cman.line), f"cman {name}={cman.get(name)}: not expressed")
    for child in cman.children:
        draft.note(source.at(child.line), f"cman <{child.tag}>: the topology uses knet for heartbeats")
    delays = ("post_fail_delay", "post_join_delay")
    for name in delays:
        if daemon.get(name, "0") not in ("0", "3"):  # the defaults of post_fail_delay and post_join_delay
            draft.note(source.at(daemon.line), f"{name}={daemon.get(name)}: the topology fences without this delay")
    known = {*delays, "clean_start"} if daemon.get("clean_start") == "0" else delays
    note_unknown_attributes(draft, source, daemon, known, "fence_daemon")


def _note_quorum_disk(draft: Draft, source: Source, quorumd: Element, votes: int) -> None:
    location = source.at(quorumd.line)
    interval, tko = quorumd.get("interval", "1"), quorumd.get("tko", "10")
    if "interval" in quorumd.attributes or "tko" in quorumd.attributes:
        dead_s = draft.parse_number(interval, location) * draft.parse_number(tko, location)
        draft.note(
            location,
            f"quorumd interval={interval} tko={tko}: a node counts as dead after {dead_s} s: not expressed: the "
            "topology has only the token timeout",
        )
    known = {"label", "device", "interval", "tko"} | ({"votes"} if quorumd.get("votes") == str(votes) else set())
    note_unknown_attributes(draft, source, quorumd, known, "quorumd")
    for heuristic in quorumd.all("heuristic"):
        details = "".join(
            f", {name} {heuristic.get(name)}" for name in ("score", "interval", "tko") if heuristic.get(name)
        )
        draft.note(
            source.at(heuristic.line),
            f"heuristic {heuristic.get('program')}{details}: not expressed: the quorum device decides only by which "
            "nodes reach it",
        )


def note_unknown_attributes(draft: Draft, source: Source, element: Element, known: Collection[str], label: str) -> None:
    """Add a note that starts with ``label`` for each attribute of ``element`` that is not in ``known``."""
    for name in sorted(set(element.attributes) - set(known)):
        draft.note(source.at(element.line), f"{label}: {format_pair(name, element.get(name))}: not expressed")
