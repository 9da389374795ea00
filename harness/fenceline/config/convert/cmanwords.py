"""What a cluster.conf says of cman that no topology does: each a note, whether rgmanager or Pacemaker runs on it."""

from __future__ import annotations

from collections.abc import Collection

from fenceline.config.formats.cib.values import format_pair
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element


def say_cman(draft: Draft, source: Source, root: Element) -> None:
    """Says what stands in ``root`` of times, of a quorum disk and of fencing beyond the token, the votes and the
    devices."""
    cman, totem, quorumd, daemon = (root.first(tag) or Element(tag, {}, 1)
                                    for tag in ("cman", "totem", "quorumd", "fence_daemon"))
    for word in sorted(set(totem.attributes) - {"token", "consensus"}):
        draft.note(source.at(totem.line), f"totem {word}={totem.get(word)}: not expressed")
    if quorumd.attributes or quorumd.children:
        _quorum_disk(draft, source, quorumd, votes_of(root))
    for word in sorted(set(cman.attributes) - {"two_node", "expected_votes", "quorum_dev_poll"}):
        draft.note(source.at(cman.line), f"cman {word}={cman.get(word)}: not expressed")
    for one in cman.children:
        draft.note(source.at(one.line), f"cman <{one.tag}>: heartbeats travel as knet has them")
    for word in ("post_fail_delay", "post_join_delay"):
        if daemon.get(word, "0") not in ("0", "3"):
            draft.note(source.at(daemon.line), f"{word}={daemon.get(word)}: fencing starts at once")
    say_attributes(draft, source, daemon, {"post_fail_delay", "post_join_delay"}
                   | ({"clean_start"} if daemon.get("clean_start") == "0" else set()), "fence_daemon")


def votes_of(root: Element) -> int:
    """The votes that a quorum device has here in the place of the quorum disk of ``root``: where the disk has one for
    each node but one, as it has by itself, a single node goes on with it; see qdisk(5)."""
    most = sum(1 for block in root.all("clusternodes") for _ in block.all("clusternode")) - 1
    votes = (root.first("quorumd") or root).get("votes", str(most))
    return most if votes.isdigit() and int(votes) >= most > 1 else 1


def _quorum_disk(draft: Draft, source: Source, quorumd: Element, votes: int) -> None:
    """What else the quorum disk says; above all after how long it takes a node for dead."""
    place = source.at(quorumd.line)
    interval, tko = quorumd.get("interval", "1"), quorumd.get("tko", "10")
    if "interval" in quorumd.attributes or "tko" in quorumd.attributes:
        dead = draft.parse_number(interval, place) * draft.parse_number(tko, place)
        draft.note(place, f"quorumd interval={interval} tko={tko}: a node counts as dead after {dead} s: not "
                          "expressed: here the token alone says so")
    same = {"votes"} if quorumd.get("votes") == str(votes) else set()
    say_attributes(draft, source, quorumd, {"label", "device", "interval", "tko"} | same, "quorumd")
    for one in quorumd.all("heuristic"):
        more = "".join(f", {word} {one.get(word)}" for word in ("score", "interval", "tko") if one.get(word))
        draft.note(source.at(one.line), f"heuristic {one.get('program')}{more}: not expressed: the quorum device "
                                        "decides by whom it hears")


def say_attributes(draft: Draft, source: Source, element: Element, known: Collection[str], name: str) -> None:
    """Says which attributes of ``element`` are none of ``known``."""
    for word in sorted(set(element.attributes) - set(known)):
        draft.note(source.at(element.line), f"{name}: {format_pair(word, element.get(word))}: not expressed")
