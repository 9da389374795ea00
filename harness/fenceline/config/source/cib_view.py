"""A CIB as it was handed over, asked for what matters: resources with their operations and what they inherit,
properties, constraints; each with its place in the text. Nothing here changes it."""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_upgrade import upgrade_to_pacemaker_2
from fenceline.config.formats.cib.values import FALSE, TRUE, Settings, is_true, resolve_references, parse_seconds, read_settings
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_CLONES = ("clone", "master")
#: Pacemaker's own time for an operation that says none (s).
DEFAULT_TIMEOUT_S = 20.0


def natural_number(text: str) -> int:
    """A natural number; 0 where it is none."""
    return int(text) if text.strip().isdigit() else 0


def short_name(node: str) -> str:
    """What ``node`` is called without its domain; the same node is written in several ways."""
    return node.split(".")[0].lower()


def deep_copy(element: Element) -> Element:
    """``element`` with all that is in it, anew."""
    return Element(element.tag, {str(word): str(value) for word, value in element.attributes.items()}, element.line,
                   [deep_copy(one) for one in element.children])


@dataclass(frozen=True, slots=True)
class Operation:
    """An operation. ``timeout`` (s): what holds for it, be it by default; ``says_timeout``: it says so itself."""

    name: str
    interval: float
    timeout: float
    has_explicit_timeout: bool
    role: str
    on_fail: str
    location: str
    #: Where ``on_fail`` is said: in the defaults of all operations, maybe.
    on_fail_location: str = ""


@dataclass(frozen=True, slots=True)
class Primitive:
    """A resource; ``above`` are the groups and clones that it is in, the innermost first."""

    id: str
    kind: str
    provider: str
    type: str
    location: str
    parameters: Settings
    meta: Settings
    operations: tuple[Operation, ...]
    parents: tuple[Element, ...] = ()
    element: Element | None = field(default=None, compare=False)

    @property
    def agent(self) -> str:
        """``ocf:heartbeat:IPaddr2``, ``systemd:nginx``, ``stonith:fence_ipmilan``."""
        return ":".join(part for part in (self.kind, self.provider, self.type) if part)

    @property
    def top_level_id(self) -> str:
        """The id by which constraints know all that it is in."""
        return self.parents[-1].get("id") if self.parents else self.id

    def value(self, name: str, otherwise: str = "") -> str:
        """A parameter."""
        return self.parameters.get(name, (otherwise, ""))[0]

    def ops(self, name: str) -> list[Operation]:
        """Its operations called ``name``."""
        return [op for op in self.operations if op.name == name]

    @property
    def is_remote(self) -> bool:
        """Whether it is the connection to a node that only runs pacemaker_remote."""
        return (self.provider, self.type) == ("pacemaker", "remote")

    @property
    def clone(self) -> Element | None:
        """The clone that it is in."""
        return next((one for one in self.parents if one.tag in _CLONES), None)


def _stop_actions(order: Element, blocks: list[Element]) -> list[bool]:
    """For each end of an order, or of its sets, whether it is about stopping; empty where none is."""
    told = [block.get("action") for block in blocks] or [
        order.get("first-action"), order.get("then-action") or order.get("first-action")]
    found = [one.lower() in ("stop", "demote") for one in told]
    return found if any(found) else []


def _correct_misspelled_references(root: Element) -> None:
    """Gives constraints that name a resource which there is not the one that is nearly called so: that the name is
    wrong is said once, and not again by all that does not hold for that."""
    known = {one.get("id") for block in root.all("resources", "tags") for one in block.walk()} - {""}
    for one in (one for block in root.all("constraints") for outer in block.children for one in outer.walk()):
        for word in ("id",) if one.tag == "resource_ref" else ("rsc", "with-rsc", "first", "then"):
            near = intended_name(name, known) if (name := one.get(word)) and name not in known else ""
            if near:
                one.attributes[word] = near


class Cib:
    """The ``configuration`` of ``source``: ``original`` as it is, ``root`` as it is meant. ``by_pcs``: made by pcs."""

    def __init__(self, source: Source, configuration: Element, by_pcs: bool = False) -> None:
        self.source, self.by_pcs = source, by_pcs
        self.as_written = deep_copy(configuration)
        self.obsolete_properties = upgrade_to_pacemaker_2(self.as_written)
        self._draft = Draft("x", "x")  # takes notes that nobody reads: the topology's importer makes them again
        self.root = deep_copy(self.as_written)
        resolve_references(self._draft, source, self.root)
        _correct_misspelled_references(self.root)

    def at(self, element: Element) -> str:
        """Its place."""
        return self.source.at(element.line)

    def _section(self, tag: str) -> list[Element]:
        return [one for block in self.root.all(tag) for one in block.children]

    def settings(self, element: Element, tag: str) -> Settings:
        """What the sets ``tag`` in ``element`` come to."""
        return read_settings(self._draft, self.source, element, tag)

    @functools.cached_property
    def properties(self) -> Settings:
        """The cluster's own, by the names that Pacemaker 2 has."""
        whole = Element("crm_config", {}, 1, self._section("crm_config"))
        found = {}
        for name, told in self.settings(whole, "cluster_property_set").items():
            word = name.replace("_", "-")
            found["stonith-" + word.removeprefix("fencing-") if word.startswith("fencing-") else word] = told
        return found

    def is_on(self, name: str, otherwise: bool) -> bool:
        """The truth of a property."""
        return is_true(self.properties, name, otherwise)

    @property
    def has_watchdog(self) -> bool:
        """Whether SBD runs: it sets have-watchdog itself, which a text that was written by hand does not have."""
        wait = self.properties.get("stonith-watchdog-timeout", ("", ""))[0]
        return self.is_on("have-watchdog", (parse_seconds(wait) or 0.0) != 0.0)

    @functools.cached_property
    def defaults(self) -> Settings:
        """rsc_defaults."""
        return self.settings(Element("rsc_defaults", {}, 1, self._section("rsc_defaults")), "meta_attributes")

    @functools.cached_property
    def op_defaults(self) -> Settings:
        """op_defaults."""
        return self.settings(Element("op_defaults", {}, 1, self._section("op_defaults")), "meta_attributes")

    @functools.cached_property
    def nodes(self) -> dict[str, Element]:
        """The members, by the names that they have in it."""
        return {one.get("uname"): one for one in self._section("nodes")
                if one.tag == "node" and one.get("type") not in ("remote", "ping") and one.get("uname")}

    def set_nodes(self, names: Mapping[str, int]) -> None:
        """Says who the members are, {name: line}, where it does not."""
        for root in (self.as_written, self.root):
            block = Element("nodes", {}, 1, [Element("node", {"id": str(number), "uname": name}, line or 1)
                                             for number, (name, line) in enumerate(names.items(), 1)])
            root.children = [block, *(one for one in root.children if one.tag != "nodes")]
        self.__dict__.pop("nodes", None)  # it was asked before

    @functools.cached_property
    def remotes(self) -> list[str]:
        """The names of nodes that only run pacemaker_remote: machines, and guests of a resource."""
        listed = [one.get("uname") for one in self._section("nodes") if one.get("type") == "remote"]
        made = [one.id for one in self.primitives if one.is_remote]
        guests = [one.meta["remote-node"][0] for one in self.primitives if "remote-node" in one.meta]
        return list(dict.fromkeys(name for name in (*listed, *made, *guests) if name))

    @functools.cached_property
    def primitives(self) -> list[Primitive]:
        """Every resource, in the order of the text, fencing devices too."""
        return [self._primitive(one, above) for one, above in self._walk(self._section("resources"), ())]

    @property
    def devices(self) -> list[Primitive]:
        """The fencing devices."""
        return [one for one in self.primitives if one.kind == "stonith"]

    @property
    def resources(self) -> list[Primitive]:
        """All but the fencing devices."""
        # without an agent there is nothing that runs: its template is not there
        return [one for one in self.primitives if one.kind not in ("stonith", "")]

    @functools.cached_property
    def primitives_in(self) -> dict[str, list[Primitive]]:
        """{id: the primitives in it}, of every group, clone and primitive."""
        found: dict[str, list[Primitive]] = {}
        for one in self.resources:
            for name in (one.id, *(outer.get("id") for outer in one.parents)):
                found.setdefault(name, []).append(one)
        return found

    @functools.cached_property
    def clones(self) -> dict[str, Element]:
        """The clones, by their id."""
        return {one.get("id"): one for one in self._section("resources") if one.tag in _CLONES}

    def is_promotable(self, clone: str) -> bool:
        """Whether the clone has a promoted role."""
        element = self.clones.get(clone)
        return element is not None and (element.tag == "master" or is_true(self.meta_of(element), "promotable", False))

    def meta_of(self, element: Element) -> Settings:
        """Meta attributes of ``element`` itself."""
        return self.settings(element, "meta_attributes")

    def constraints(self, *tags: str) -> list[Element]:
        """Those called one of ``tags``."""
        return [one for one in self._section("constraints") if one.tag in tags]

    @functools.cached_property
    def tags(self) -> dict[str, list[str]]:
        """{tag: what it stands for}."""
        return {one.get("id"): [ref.get("id") for ref in one.all("obj_ref")] for one in self._section("tags")}

    def location_targets(self, constraint: Element) -> set[str]:
        """The ids of what a location is about, be it by name, in sets, by a pattern or a tag."""
        named = [constraint.get("rsc"), *(ref.get("id") for block in constraint.all("resource_set")
                                          for ref in block.all("resource_ref"))]
        if pattern := constraint.get("rsc-pattern"):
            with contextlib.suppress(re.error):  # Pacemaker ignores it, too
                named += [name for name in (*self.primitives_in, *(one.id for one in self.devices))
                          if re.search(pattern, name)]
        return {part for name in named if name for part in self.tags.get(name, [name])}

    @functools.cached_property
    def constrained_ids(self) -> frozenset[str]:
        """The units that some colocation or order names."""
        return frozenset(name for one in self.constraints("rsc_colocation", "rsc_order") for pair in self.dependencies(one)
                         for name in pair)

    def dependencies(self, constraint: Element) -> Iterator[tuple[str, str]]:
        """(the unit, the unit that it is with, or after) of a colocation or an order, those of its sets, too."""
        words = ("then", "first") if constraint.tag == "rsc_order" else ("rsc", "with-rsc")
        blocks = list(constraint.all("resource_set"))
        if constraint.tag == "rsc_order" and (stops := _stop_actions(constraint, blocks)):
            # who stops first starts last, unless that is all that is said
            if all(stops) and is_true({"symmetrical": (constraint.get("symmetrical"), "")}, "symmetrical", True):
                around = deep_copy(constraint)
                around.attributes |= {"first-action": "", "then-action": ""}
                for one in around.all("resource_set"):
                    one.attributes["action"] = ""
                yield from ((first, then) for then, first in self.dependencies(around))
            return
        if not blocks:
            one, other = (self.tags.get(constraint.get(word), [constraint.get(word)]) for word in words)
            yield from ((self.top_level_id_of(mine), self.top_level_id_of(its)) for mine in one for its in other)
        before: list[str] = []
        for block in blocks:
            names = [self.top_level_id_of(part) for ref in block.all("resource_ref")
                     for part in self.tags.get(ref.get("id"), [ref.get("id")])]
            if block.get("sequential", "true").lower() in TRUE:
                yield from zip(names[1:], names, strict=False)
            if block.get("require-all", "true").lower() not in TRUE:
                names = []  # one of them is enough: nobody waits for a certain one
            # an order's later set waits for the one before; a colocation's earlier set depends on the one after
            yield from ((mine, its) if constraint.tag == "rsc_order" else (its, mine)
                        for mine in names for its in before)
            before = names

    def top_level_id_of(self, name: str) -> str:
        """The outermost thing that ``name``, of a constraint, is in."""
        inside = self.primitives_in.get(name)
        return inside[0].top_level_id if inside else name

    def _walk(self, elements: list[Element], above: tuple[Element, ...]) -> Iterator[tuple[Element,
                                                                                          tuple[Element, ...]]]:
        for one in elements:
            if one.tag == "primitive":
                yield one, above
            elif one.tag in ("group", *_CLONES) and len(above) < 4:
                yield from self._walk(one.children, (one, *above))

    def _primitive(self, one: Element, above: tuple[Element, ...]) -> Primitive:
        meta: Settings = {}
        for outer in (one, *above):
            meta = {**self.meta_of(outer), **meta}
        return Primitive(one.get("id"), one.get("class"), one.get("provider"), one.get("type"), self.at(one),
                         self.settings(one, "instance_attributes"), {**self.defaults, **meta},
                         tuple(self._operations(one)), above, one)

    def _operations(self, one: Element) -> Iterator[Operation]:
        usual = parse_seconds(self.op_defaults.get("timeout", ("", ""))[0])
        for op in (op for block in one.all("operations") for op in block.all("op")):
            if op.get("enabled").lower() in FALSE:
                continue
            own = {**{name: value for name, (value, _) in self.settings(op, "meta_attributes").items()},
                   **op.attributes}
            timeout = parse_seconds(own.get("timeout", ""))
            fails, fails_at = self.op_defaults.get("on-fail", ("", "")) if "on-fail" not in own else (
                own["on-fail"], self.at(op))
            yield Operation(op.get("name"), parse_seconds(own.get("interval", "0")) or 0.0,
                     timeout if timeout is not None else usual if usual is not None else DEFAULT_TIMEOUT_S,
                     timeout is not None, own.get("role", ""),
                     fails.lower(), self.at(op), fails_at)
