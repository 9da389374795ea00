"""The pcs commands that undo earlier ones. Scripts that are run repeatedly often start with them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from fenceline.config.formats.cib.builder import remove_pairs
from fenceline.config.formats.pcs.state import PcsState
from fenceline.config.formats.xml_tree import Element

_RESOURCE_ATTRIBUTES = ("rsc", "with-rsc", "first", "then")


def unset_property(state: PcsState, words: list[str]) -> None:
    """Handle ``property unset NAME...``, restoring the defaults."""
    remove_pairs(state.builder.section("crm_config"), "cluster_property_set", _positional(words))


def undo_state(state: PcsState, words: list[str]) -> None:
    """Handle ``enable`` or ``manage`` for resources."""
    for word in _positional(words):
        if resource := state.find_resource(word):
            remove_pairs(resource, "meta_attributes", ["target-role" if state.verb == "enable" else "is-managed"])


def undo_node_state(state: PcsState, words: list[str]) -> None:
    """Handle ``unstandby`` or ``unmaintenance`` for nodes."""
    nodes = list(state.builder.section("nodes").all("node"))
    for node in nodes if "--all" in words else [node for node in nodes if node.get("uname") in words]:
        remove_pairs(node, "instance_attributes", [state.verb.removeprefix("un")])


def clear(state: PcsState, words: list[str]) -> None:
    """Handle ``resource clear RESOURCE [NODE]``, removing the constraints that ``move`` and ``ban`` created."""
    resource, *node = [*_positional(words), ""]
    _drop_constraints(
        state,
        lambda constraint: (
            constraint.get("id").startswith(("cli-ban-", "cli-prefer-"))
            and constraint.get("rsc") == resource
            and node[0] in ("", constraint.get("node"))
        ),
    )


def remove_constraints(state: PcsState, words: list[str]) -> None:
    """Remove constraints by the ids that the script gave them or that pcs would generate."""
    names = _positional(words)
    if _drop_constraints(state, lambda constraint: bool(_possible_ids(constraint) & set(names))) < len(names):
        state.note_unsupported("some of these constraints were not created earlier")


def remove_orders(state: PcsState, words: list[str]) -> None:
    """Remove the order constraints of ``RESOURCE...``."""
    names = set(_positional(words))
    _drop_constraints(
        state,
        lambda constraint: (
            constraint.tag == "rsc_order" and bool(names & {constraint.get("first"), constraint.get("then")})
        ),
    )


def remove_colocation(state: PcsState, words: list[str]) -> None:
    """Remove the colocation of ``RESOURCE RESOURCE``."""
    pair = set(_positional(words))
    _drop_constraints(
        state,
        lambda constraint: (
            constraint.tag == "rsc_colocation" and pair == {constraint.get("rsc"), constraint.get("with-rsc")}
        ),
    )


def _refers_to(ids: set[str], constraint: Element) -> bool:
    """Return whether ``constraint`` names one of the resources ``ids``, directly or in a resource set."""
    return any(constraint.get(attribute) in ids for attribute in _RESOURCE_ATTRIBUTES) or any(
        ref.get("id") in ids for ref in constraint.walk() if ref.tag == "resource_ref"
    )


def delete(state: PcsState, words: list[str]) -> None:
    """Delete ``RESOURCE...`` and their constraints. Deleting a group deletes its members."""
    resources = state.builder.section("resources")
    for name in _positional(words):
        resource = state.builder.find(name)
        if resource is None:
            continue  # the script cleans up before it starts
        deleted_ids = {element.get("id") for element in resource.walk()} | {
            # an empty clone or group is deleted too
            outer.get("id")
            for outer in resources.children
            if any(element is resource for element in outer.children)
            and not any(element is not resource and element.tag in ("primitive", "group") for element in outer.children)
        }
        for outer in list(resources.walk()):
            outer.children = [
                element for element in outer.children if not element.get("id") or element.get("id") not in deleted_ids
            ]
        _drop_constraints(state, partial(_refers_to, deleted_ids))


def ungroup(state: PcsState, words: list[str]) -> None:
    """Handle ``GROUP [RESOURCE...]``, moving the resources out of the group."""
    name, *members = [*_positional(words), ""]
    _unwrap(state, name, [member for member in members if member])


def unclone(state: PcsState, words: list[str]) -> None:
    """Handle ``RESOURCE``, which names a clone or the resource in it."""
    for name in _positional(words):
        outer = next(
            (
                clone
                for clone in state.builder.section("resources").all("clone", "master")
                if name == clone.get("id") or any(name == inner.get("id") for inner in clone.children)
            ),
            None,
        )
        if outer is None:
            state.note_unsupported(f"{name} is not a clone that was created earlier")
        else:
            _unwrap(state, outer.get("id"), [])


def _unwrap(state: PcsState, name: str, members: list[str]) -> None:
    """Move ``members`` (all, if empty) out of the group or clone ``name``, and delete it if it becomes empty."""
    outer = state.find_resource(name)
    if outer is None:
        return
    resources = state.builder.section("resources")
    resources_inside = [child for child in outer.children if child.tag in ("primitive", "group")]
    moved = [child for child in resources_inside if not members or child.get("id") in members]
    outer.children = [child for child in outer.children if not any(child is moved_resource for moved_resource in moved)]
    resources.children += moved
    if len(moved) == len(resources_inside):
        resources.children = [child for child in resources.children if child is not outer]


def _drop_constraints(state: PcsState, matches: Callable[[Element], bool]) -> int:
    """Remove the constraints for which ``matches`` is true, and return their number."""
    section = state.builder.section("constraints")
    kept = [constraint for constraint in section.children if not matches(constraint)]
    removed_count, section.children = len(section.children) - len(kept), kept
    return removed_count


def _possible_ids(constraint: Element) -> set[str]:
    """Return the possible ids of ``constraint``, including those that pcs generates."""
    score, kind = constraint.get("score") or "INFINITY", constraint.get("kind") or "mandatory"
    return {
        constraint.get("id"),
        f"location-{constraint.get('rsc')}-{constraint.get('node')}-{score}",
        f"colocation-{constraint.get('rsc')}-{constraint.get('with-rsc')}-{score}",
        f"order-{constraint.get('first')}-{constraint.get('then')}-{kind}",
    }


def _positional(words: Iterable[str]) -> list[str]:
    return [word for word in words if not word.startswith("--")]
