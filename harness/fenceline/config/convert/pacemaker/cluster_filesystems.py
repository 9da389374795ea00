"""Recognise GFS2 and OCFS2 in a CIB: one clone mounts the file system on every node, and others provide its locks.

A topology with such a file system gets a lock manager automatically.
"""

from __future__ import annotations

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.draft_resources import CLUSTER_FILESYSTEMS
from fenceline.config.formats.xml_tree import Element

#: Agents for locking and shared volume groups, which a topology does not list.
_LOCK_AGENTS = frozenset({"controld", "o2cb", "clvm", "lvmlockd", "lvm-activate", "lvm"})


def mounts_cluster_filesystem(clone: Element) -> bool:
    """Return whether ``clone`` mounts a cluster file system."""
    return any(
        _parameter(primitive, "fstype").lower() in CLUSTER_FILESYSTEMS
        for primitive in _primitives(clone)
        if primitive.get("type") == "Filesystem"
    )


def is_lock_clone(clone: Element, configuration: Element) -> bool:
    """Return whether ``clone`` only provides the locks of a cluster file system."""
    return {primitive.get("type").lower() for primitive in _primitives(clone)} <= _LOCK_AGENTS and any(
        mounts_cluster_filesystem(other) for block in configuration.all("resources") for other in block.all("clone")
    )


def service_primitives(clone: Element) -> list[Element]:
    """Return the primitives in ``clone``, except those for locking and volume groups."""
    return [primitive for primitive in _primitives(clone) if primitive.get("type").lower() not in _LOCK_AGENTS]


def preceding_clones(clone: Element, configuration: Element) -> list[str]:
    """Return the ids of the clones that must start before ``clone``."""
    clones = {item.get("id") for item in configuration.walk() if item.tag in ("clone", "master")}
    predecessors: dict[str, None] = {}
    for order in (item for item in configuration.walk() if item.tag == "rsc_order"):
        names = [
            order.get("first"),
            order.get("then"),
            *(item.get("id") for item in order.walk() if item.tag == "resource_ref"),
        ]
        if clone.get("id") in names:
            predecessors |= dict.fromkeys(item for item in names[: names.index(clone.get("id"))] if item in clones)
    return list(predecessors)


def volume_group_primitives(clone: Element) -> list[Element]:
    """Return the primitives in ``clone`` that manage a shared volume group, which the conversion leaves out."""
    return [
        primitive
        for primitive in _primitives(clone)
        if primitive.get("type").lower() in ("clvm", "lvm", "lvm-activate")
    ]


def require_freeze(draft: Draft, location: str) -> None:
    """Set no-quorum-policy to freeze for a cluster file system, which cannot be unmounted without quorum."""
    quorum = draft.raw["stack"].setdefault("quorum", {})
    policy = quorum.get("without_quorum", "stop")
    if draft.has_cluster_filesystem() and policy != "freeze":
        quorum["without_quorum"] = "freeze"
        draft.note(location, f"no-quorum-policy {policy}: replaced by freeze, which a cluster file system needs")


def _primitives(clone: Element) -> list[Element]:
    return [primitive for primitive in clone.walk() if primitive.tag == "primitive"]


def _parameter(primitive: Element, name: str) -> str:
    return next(
        (
            pair.get("value")
            for block in primitive.all("instance_attributes")
            for pair in block.all("nvpair")
            if pair.get("name") == name
        ),
        "",
    )
