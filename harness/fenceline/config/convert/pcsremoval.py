"""What pcs takes back of what commands before have said: scripts that are run again and again begin with it."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from fenceline.config.formats.cib.builder import remove_pairs
from fenceline.config.convert.pcswork import Work
from fenceline.config.formats.xml_tree import Element

_ENDS = ("rsc", "with-rsc", "first", "then")


def unset_property(work: Work, words: list[str]) -> None:
    """``NAME...``: the default counts again."""
    remove_pairs(work.built.section("crm_config"), "cluster_property_set", _plain(words))


def undo_state(work: Work, words: list[str]) -> None:
    """``enable`` or ``manage`` of resources."""
    for word in _plain(words):
        if found := work.found(word):
            remove_pairs(found, "meta_attributes", ["target-role" if work.verb == "enable" else "is-managed"])


def undo_node(work: Work, words: list[str]) -> None:
    """``unstandby`` or ``unmaintenance`` of nodes."""
    nodes = list(work.built.section("nodes").all("node"))
    for node in nodes if "--all" in words else [one for one in nodes if one.get("uname") in words]:
        remove_pairs(node, "instance_attributes", [work.verb.removeprefix("un")])


def clear(work: Work, words: list[str]) -> None:
    """``RESOURCE [NODE]``: what its moves and bans have left."""
    resource, *node = [*_plain(words), ""]
    _drop(work, lambda one: one.get("id").startswith(("cli-ban-", "cli-prefer-")) and one.get("rsc") == resource
          and node[0] in ("", one.get("node")))


def unconstrain(work: Work, words: list[str]) -> None:
    """``ID...``, called as the script or pcs itself has called them."""
    names = _plain(words)
    if _drop(work, lambda one: bool(_names(one) & set(names))) < len(names):
        work.note("not all of them are constraints that were made before")


def unorder(work: Work, words: list[str]) -> None:
    """``RESOURCE...`` of orders."""
    names = set(_plain(words))
    _drop(work, lambda one: one.tag == "rsc_order" and bool(names & {one.get("first"), one.get("then")}))


def uncolocate(work: Work, words: list[str]) -> None:
    """``RESOURCE RESOURCE`` of a colocation."""
    pair = set(_plain(words))
    _drop(work, lambda one: one.tag == "rsc_colocation" and pair == {one.get("rsc"), one.get("with-rsc")})


def delete(work: Work, words: list[str]) -> None:
    """``RESOURCE...``, and what was said of them: with a group all that is in it."""
    resources = work.built.section("resources")
    for name in _plain(words):
        found = work.built.find(name)
        if found is None:
            continue  # a script that makes room before it begins
        gone = {one.get("id") for one in found.walk()} | {
            # a clone of nothing is none, nor is an empty group
            outer.get("id") for outer in resources.children if any(one is found for one in outer.children)
            and not any(one is not found and one.tag in ("primitive", "group") for one in outer.children)}
        for outer in list(resources.walk()):
            outer.children = [one for one in outer.children if not one.get("id") or one.get("id") not in gone]
        _drop(work, lambda one, gone=gone: any(one.get(word) in gone for word in _ENDS) or any(
            ref.get("id") in gone for ref in one.walk() if ref.tag == "resource_ref"))


def ungroup(work: Work, words: list[str]) -> None:
    """``GROUP [RESOURCE...]``: they are on their own again."""
    name, *members = [*_plain(words), ""]
    _unwrapped(work, name, [one for one in members if one])


def unclone(work: Work, words: list[str]) -> None:
    """``RESOURCE``, or its clone."""
    for name in _plain(words):
        outer = next((one for one in work.built.section("resources").all("clone", "master") if name == one.get("id")
                      or any(name == inner.get("id") for inner in one.children)), None)
        if outer is None:
            work.note(f"{name} is no clone that was made before")
        else:
            _unwrapped(work, outer.get("id"), [])


def _unwrapped(work: Work, name: str, members: list[str]) -> None:
    """Takes ``members``, or all, out of the group or clone ``name``, which is no more when it is empty."""
    outer = work.found(name)
    if outer is None:
        return
    resources = work.built.section("resources")
    parts = [one for one in outer.children if one.tag in ("primitive", "group")]
    out = [one for one in parts if not members or one.get("id") in members]
    outer.children = [one for one in outer.children if not any(one is part for part in out)]
    resources.children += out
    if len(out) == len(parts):
        resources.children = [one for one in resources.children if one is not outer]


def _drop(work: Work, is_meant: Callable[[Element], bool]) -> int:
    """Removes the constraints that ``is_meant`` holds for; returns how many."""
    section = work.built.section("constraints")
    left = [one for one in section.children if not is_meant(one)]
    gone, section.children = len(section.children) - len(left), left
    return gone


def _names(one: Element) -> set[str]:
    """What the constraint ``one`` may be called: pcs makes a name of what it says."""
    score, kind = one.get("score") or "INFINITY", one.get("kind") or "mandatory"
    return {one.get("id"), f"location-{one.get('rsc')}-{one.get('node')}-{score}",
            f"colocation-{one.get('rsc')}-{one.get('with-rsc')}-{score}",
            f"order-{one.get('first')}-{one.get('then')}-{kind}"}


def _plain(words: Iterable[str]) -> list[str]:
    return [word for word in words if not word.startswith("--")]
