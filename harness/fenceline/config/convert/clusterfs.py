"""GFS2 and OCFS2 in a CIB: a clone mounts them on every node, others bring the locks that they need. A topology has the
lock manager where it has such a file system."""

from __future__ import annotations

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.draft_resources import CLUSTER_FILESYSTEMS
from fenceline.config.formats.xml_tree import Element

#: What locks and volumes need on each node: a topology says none of it.
_LOCKS = frozenset({"controld", "o2cb", "clvm", "lvmlockd", "lvm-activate", "lvm"})


def mounts(clone: Element) -> bool:
    """Whether ``clone`` mounts a cluster file system on every node."""
    return any(_value(one, "fstype").lower() in CLUSTER_FILESYSTEMS for one in _primitives(clone) if one.get("type") == "Filesystem")


def locks(clone: Element, configuration: Element) -> bool:
    """Whether ``clone`` is there for the locks of a cluster file system alone."""
    return {one.get("type").lower() for one in _primitives(clone)} <= _LOCKS and any(
        mounts(one) for block in configuration.all("resources") for one in block.all("clone"))


def parts(clone: Element) -> list[Element]:
    """The primitives in ``clone`` that are more than locks."""
    return [one for one in _primitives(clone) if one.get("type").lower() not in _LOCKS]


def awaited(clone: Element, configuration: Element) -> list[str]:
    """The clones that must run before ``clone``."""
    clones = {one.get("id") for one in configuration.walk() if one.tag in ("clone", "master")}
    found: dict[str, None] = {}
    for order in (one for one in configuration.walk() if one.tag == "rsc_order"):
        names = [order.get("first"), order.get("then"), *(one.get("id") for one in order.walk()
                                                          if one.tag == "resource_ref")]
        if clone.get("id") in names:
            found |= dict.fromkeys(one for one in names[:names.index(clone.get("id"))] if one in clones)
    return list(found)


def volumes(clone: Element) -> list[Element]:
    """The primitives in ``clone`` that are there for a shared volume group: a topology has none."""
    return [one for one in _primitives(clone) if one.get("type").lower() in ("clvm", "lvm", "lvm-activate")]


def settle(draft: Draft, place: str) -> None:
    """Without quorum who waits for locks can't stop."""
    quorum = draft.raw["stack"].setdefault("quorum", {})
    told = quorum.get("without_quorum", "stop")
    if draft.has_cluster_filesystem() and told != "freeze":
        quorum["without_quorum"] = "freeze"
        draft.note(place, f"no-quorum-policy {told}: freeze in its place, as a cluster file system needs it")


def _primitives(clone: Element) -> list[Element]:
    return [one for one in clone.walk() if one.tag == "primitive"]


def _value(primitive: Element, name: str) -> str:
    return next((pair.get("value") for block in primitive.all("instance_attributes") for pair in block.all("nvpair")
                 if pair.get("name") == name), "")
