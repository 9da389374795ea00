"""A view of a CIB: resources with their operations and inherited settings, properties and constraints.

Every item keeps its location in the input file.
"""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from fenceline.config.formats.cib.pacemaker_2 import upgrade_to_pacemaker_2
from fenceline.config.formats.cib.values import (
    Settings,
    canonical_property,
    is_true,
    merged_section,
    parse_seconds,
    read_settings,
    resolve_references,
)
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.formats.typos import intended_name
from fenceline.config.formats.xml_tree import Element
from fenceline.model import booleans

_CLONES = ("clone", "master")
#: Groups and clones are followed only this deep. A valid CIB has at most a group inside a clone.
_MAX_NESTING = 4
#: Pacemaker's timeout for an operation that sets none.
DEFAULT_TIMEOUT_S = 20.0


def natural_number(text: str) -> int:
    """Return ``text`` as a natural number, or 0 if it is not one."""
    return int(text) if text.strip().isdecimal() else 0


def short_name(node: str) -> str:
    """Return the node name in lower case and without its domain, so that different spellings compare equal."""
    return node.split(".")[0].lower()


def deep_copy(element: Element) -> Element:
    """Return a copy of ``element`` and all its descendants."""
    return Element(
        element.tag,
        {str(name): str(value) for name, value in element.attributes.items()},
        element.line,
        [deep_copy(child) for child in element.children],
    )


@dataclass(frozen=True, slots=True)
class Operation:
    """An operation of a resource. Times are in seconds; ``timeout`` is the effective one, which may be a default."""

    name: str
    interval: float
    timeout: float
    has_explicit_timeout: bool
    role: str
    on_fail: str
    location: str
    #: Where ``on_fail`` is set. That may be in op_defaults.
    on_fail_location: str = ""


@dataclass(frozen=True, slots=True)
class Primitive:
    """A primitive resource. ``kind`` is its class; ``parents`` are its groups and clones, innermost first."""

    id: str
    kind: str
    provider: str
    type: str
    location: str
    parameters: Settings
    meta: Settings
    operations: tuple[Operation, ...]
    parents: tuple[Element, ...]
    element: Element = field(compare=False)

    @property
    def agent(self) -> str:
        """The full agent name: ``ocf:heartbeat:IPaddr2``, ``systemd:nginx``, ``stonith:fence_ipmilan``."""
        return ":".join(part for part in (self.kind, self.provider, self.type) if part)

    @property
    def top_level_id(self) -> str:
        """The id of its outermost group or clone, or its own id if it is in none."""
        return self.parents[-1].get("id") if self.parents else self.id

    def value(self, name: str, default: str = "") -> str:
        """Return the value of an instance parameter."""
        return self.parameters.get(name, (default, ""))[0]

    def location_of(self, name: str) -> str:
        """Return the location of an instance parameter, or of the resource if the parameter is not set."""
        return self.parameters.get(name, ("", self.location))[1]

    def ops(self, name: str) -> list[Operation]:
        """Return the operations called ``name``."""
        return [op for op in self.operations if op.name == name]

    @property
    def is_remote(self) -> bool:
        """Whether this is the connection to a Pacemaker Remote node."""
        return (self.provider, self.type) == ("pacemaker", "remote")

    @property
    def clone(self) -> Element | None:
        """The clone that contains this resource, if any."""
        return next((parent for parent in self.parents if parent.tag in _CLONES), None)


def _stop_actions(order: Element, blocks: list[Element]) -> list[bool]:
    """Return, for each side or resource set of an order, whether its action is stop or demote. Empty if none is."""
    actions = [block.get("action") for block in blocks] or [
        order.get("first-action"),
        order.get("then-action") or order.get("first-action"),
    ]
    is_stop = [action.lower() in ("stop", "demote") for action in actions]
    return is_stop if any(is_stop) else []


def _correct_misspelled_references(root: Element) -> None:
    """Replace each misspelled resource id in the constraints with the intended one.

    The typo is then reported once, instead of causing a diagnostic for every constraint that has no effect.
    """
    known = {element.get("id") for block in root.all("resources", "tags") for element in block.walk()} - {""}
    for element in (
        element for block in root.all("constraints") for constraint in block.children for element in constraint.walk()
    ):
        for attribute in ("id",) if element.tag == "resource_ref" else ("rsc", "with-rsc", "first", "then"):
            intended = intended_name(name, known) if (name := element.get(attribute)) and name not in known else ""
            if intended:
                element.attributes[attribute] = intended


class Cib:
    """The ``configuration`` element of a CIB.

    Attributes:
        source: The file that it came from.
        as_written: The element as in the file, upgraded to Pacemaker 2.
        root: A copy with references and templates resolved. With ``corrects_typos``, its constraints have the intended
            id in place of a misspelled one.
        obsolete_properties: The result of ``upgrade_to_pacemaker_2``.
        by_pcs: Whether pcs generated it.
    """

    def __init__(
        self, source: Source, configuration: Element, by_pcs: bool = False, corrects_typos: bool = True
    ) -> None:
        self.source, self.by_pcs = source, by_pcs
        self.as_written = deep_copy(configuration)
        self.obsolete_properties = upgrade_to_pacemaker_2(self.as_written)
        self._notes = NoteCollector()  # discarded: the converter makes the same notes
        self.root = deep_copy(self.as_written)
        resolve_references(self._notes, source, self.root)
        if corrects_typos:
            _correct_misspelled_references(self.root)

    def at(self, element: Element) -> str:
        """Return the location of ``element``."""
        return self.source.at(element.line)

    def _section(self, tag: str) -> list[Element]:
        return merged_section(self.root, tag).children

    def settings(self, element: Element, tag: str) -> Settings:
        """Return the effective name-value pairs of the ``tag`` sets in ``element``."""
        return read_settings(self._notes, self.source, element, tag)

    @functools.cached_property
    def properties(self) -> Settings:
        """The cluster properties, under their Pacemaker 2 names."""
        settings = self.settings(merged_section(self.root, "crm_config"), "cluster_property_set")
        return {canonical_property(name): setting for name, setting in settings.items()}

    def is_on(self, name: str, default: bool) -> bool:
        """Return the value of a boolean cluster property."""
        return is_true(self.properties, name, default)

    @property
    def has_watchdog(self) -> bool:
        """Whether SBD runs. SBD sets have-watchdog itself, so a handwritten configuration has only the timeout."""
        timeout = self.properties.get("stonith-watchdog-timeout", ("", ""))[0]
        return self.is_on("have-watchdog", (parse_seconds(timeout) or 0.0) != 0.0)

    @functools.cached_property
    def defaults(self) -> Settings:
        """The resource defaults (rsc_defaults)."""
        return self.settings(merged_section(self.root, "rsc_defaults"), "meta_attributes")

    @functools.cached_property
    def op_defaults(self) -> Settings:
        """The operation defaults (op_defaults)."""
        return self.settings(merged_section(self.root, "op_defaults"), "meta_attributes")

    @functools.cached_property
    def nodes(self) -> dict[str, Element]:
        """The cluster members by name, without remote nodes."""
        return {
            node.get("uname"): node
            for node in self._section("nodes")
            if node.tag == "node" and node.get("type") not in ("remote", "ping") and node.get("uname")
        }

    def set_nodes(self, names: Mapping[str, int]) -> None:
        """Set the members of a CIB that lists none. ``names`` maps each name to the line that mentions it."""
        for root in (self.as_written, self.root):
            block = Element(
                "nodes",
                {},
                1,
                [
                    Element("node", {"id": str(number), "uname": name}, line or 1)
                    for number, (name, line) in enumerate(names.items(), 1)
                ],
            )
            root.children = [block, *(section for section in root.children if section.tag != "nodes")]
        self.__dict__.pop("nodes", None)  # Clear the cached property.

    @functools.cached_property
    def remotes(self) -> list[str]:
        """The names of Pacemaker Remote nodes and guest nodes."""
        listed = [node.get("uname") for node in self._section("nodes") if node.get("type") == "remote"]
        connected = [primitive.id for primitive in self.primitives if primitive.is_remote]
        guests = [primitive.meta["remote-node"][0] for primitive in self.primitives if "remote-node" in primitive.meta]
        return list(dict.fromkeys(name for name in (*listed, *connected, *guests) if name))

    @functools.cached_property
    def primitives(self) -> list[Primitive]:
        """All primitives in file order, including fence devices."""
        return [self._primitive(element, parents) for element, parents in self._walk(self._section("resources"), ())]

    @functools.cached_property
    def devices(self) -> list[Primitive]:
        """The fence devices."""
        return [primitive for primitive in self.primitives if primitive.kind == "stonith"]

    @functools.cached_property
    def resources(self) -> list[Primitive]:
        """All primitives except the fence devices."""
        # A primitive without a class refers to a missing template, and cannot run.
        return [primitive for primitive in self.primitives if primitive.kind not in ("stonith", "")]

    @functools.cached_property
    def primitives_in(self) -> dict[str, list[Primitive]]:
        """The primitives that each group, clone or primitive contains, by its id."""
        by_id: dict[str, list[Primitive]] = {}
        for primitive in self.resources:
            for name in (primitive.id, *(parent.get("id") for parent in primitive.parents)):
                by_id.setdefault(name, []).append(primitive)
        return by_id

    @functools.cached_property
    def top_level(self) -> dict[str, Element]:
        """The resources that are not inside a group or clone, by id."""
        return {element.get("id"): element for element in self._section("resources")}

    @functools.cached_property
    def clones(self) -> dict[str, Element]:
        """The clones, by id."""
        return {element.get("id"): element for element in self.top_level.values() if element.tag in _CLONES}

    def is_promotable(self, clone: str) -> bool:
        """Return whether the clone has a promoted role."""
        element = self.clones.get(clone)
        return element is not None and (element.tag == "master" or is_true(self.meta_of(element), "promotable", False))

    def meta_of(self, element: Element) -> Settings:
        """Return the meta attributes of ``element`` itself, without inherited ones."""
        return self.settings(element, "meta_attributes")

    def constraints(self, *tags: str) -> list[Element]:
        """Return the constraints that have one of ``tags``."""
        return [constraint for constraint in self._section("constraints") if constraint.tag in tags]

    @functools.cached_property
    def tags(self) -> dict[str, list[str]]:
        """The resource ids of each tag, by the tag's id."""
        return {tag.get("id"): [ref.get("id") for ref in tag.all("obj_ref")] for tag in self._section("tags")}

    def location_targets(self, constraint: Element) -> set[str]:
        """Return the ids that a location constraint applies to: by name, resource set, pattern or tag."""
        named = [
            constraint.get("rsc"),
            *(ref.get("id") for block in constraint.all("resource_set") for ref in block.all("resource_ref")),
        ]
        if pattern := constraint.get("rsc-pattern"):
            with contextlib.suppress(re.error):  # Pacemaker ignores it, too
                named += [
                    name
                    for name in (*self.primitives_in, *(device.id for device in self.devices))
                    if re.search(pattern, name)
                ]
        return {resource_id for name in named if name for resource_id in self.tags.get(name, [name])}

    def locations_of(self, names: Iterable[str]) -> list[Element]:
        """Return the location constraints that apply to one of the ids ``names``, in file order."""
        by_position = {position: each for name in names for position, each in self._locations.get(name, ())}
        return [by_position[position] for position in sorted(by_position)]

    @functools.cached_property
    def _locations(self) -> dict[str, list[tuple[int, Element]]]:
        by_id: dict[str, list[tuple[int, Element]]] = {}
        for position, constraint in enumerate(self.constraints("rsc_location")):
            for name in self.location_targets(constraint):
                by_id.setdefault(name, []).append((position, constraint))
        return by_id

    @functools.cached_property
    def constrained_ids(self) -> frozenset[str]:
        """The top-level ids that occur in a colocation or order constraint."""
        return frozenset(
            name
            for constraint in self.constraints("rsc_colocation", "rsc_order")
            for pair in self.dependencies(constraint)
            for name in pair
        )

    def dependencies(self, constraint: Element) -> Iterator[tuple[str, str]]:
        """Yield the pairs of top-level ids in a colocation or order constraint, including its resource sets.

        In each pair, the first resource runs with the second, or starts after it.
        """
        attributes = ("then", "first") if constraint.tag == "rsc_order" else ("rsc", "with-rsc")
        blocks = list(constraint.all("resource_set"))
        if constraint.tag == "rsc_order" and (stops := _stop_actions(constraint, blocks)):
            # A symmetrical stop order implies the reverse start order.
            if all(stops) and is_true({"symmetrical": (constraint.get("symmetrical"), "")}, "symmetrical", True):
                start_order = deep_copy(constraint)
                start_order.attributes |= {"first-action": "", "then-action": ""}
                for resource_set in start_order.all("resource_set"):
                    resource_set.attributes["action"] = ""
                yield from ((first, then) for then, first in self.dependencies(start_order))
            return
        if not blocks:
            dependents, targets = (
                self.tags.get(constraint.get(attribute), [constraint.get(attribute)]) for attribute in attributes
            )
            yield from (
                (self.top_level_id_of(name), self.top_level_id_of(target)) for name in dependents for target in targets
            )
        previous_set: list[str] = []
        for block in blocks:
            names = [
                self.top_level_id_of(resource_id)
                for ref in block.all("resource_ref")
                for resource_id in self.tags.get(ref.get("id"), [ref.get("id")])
            ]
            if booleans.PACEMAKER.is_true(block.get("sequential", "true")):
                yield from zip(names[1:], names, strict=False)
            if not booleans.PACEMAKER.is_true(block.get("require-all", "true")):
                names = []  # Any member is enough, so nothing depends on a particular one.
            # In an order, a set waits for the previous set. In a colocation, it depends on the next set.
            yield from (
                (name, other) if constraint.tag == "rsc_order" else (other, name)
                for name in names
                for other in previous_set
            )
            previous_set = names

    def top_level_id_of(self, name: str) -> str:
        """Return the id of the outermost group or clone that contains the resource ``name``."""
        primitives = self.primitives_in.get(name)
        return primitives[0].top_level_id if primitives else name

    def _walk(
        self, elements: list[Element], parents: tuple[Element, ...]
    ) -> Iterator[tuple[Element, tuple[Element, ...]]]:
        for element in elements:
            if element.tag == "primitive":
                yield element, parents
            elif element.tag in ("group", *_CLONES) and len(parents) < _MAX_NESTING:
                yield from self._walk(element.children, (element, *parents))

    def _primitive(self, element: Element, parents: tuple[Element, ...]) -> Primitive:
        meta: Settings = {}
        for outer in (element, *parents):
            meta = {**self.meta_of(outer), **meta}
        return Primitive(
            element.get("id"),
            element.get("class"),
            element.get("provider"),
            element.get("type"),
            self.at(element),
            self.settings(element, "instance_attributes"),
            {**self.defaults, **meta},
            tuple(self._operations(element)),
            parents,
            element,
        )

    def _operations(self, primitive: Element) -> Iterator[Operation]:
        default_timeout_s = parse_seconds(self.op_defaults.get("timeout", ("", ""))[0])
        if default_timeout_s is None:
            default_timeout_s = DEFAULT_TIMEOUT_S
        for op in (op for block in primitive.all("operations") for op in block.all("op")):
            if booleans.PACEMAKER.is_false(op.get("enabled")):
                continue
            settings = {
                **{name: value for name, (value, _) in self.settings(op, "meta_attributes").items()},
                **op.attributes,
            }
            timeout = parse_seconds(settings.get("timeout", ""))
            on_fail, on_fail_location = (
                self.op_defaults.get("on-fail", ("", ""))
                if "on-fail" not in settings
                else (settings["on-fail"], self.at(op))
            )
            yield Operation(
                op.get("name"),
                parse_seconds(settings.get("interval", "0")) or 0.0,
                timeout if timeout is not None else default_timeout_s,
                timeout is not None,
                settings.get("role", ""),
                on_fail.lower(),
                self.at(op),
                on_fail_location,
            )
