"""Parse crm shell syntax (``crm configure show``) into a CIB; see crm(8).

Only the common part of the grammar is supported. Anything else is skipped, with a note for the user that says
"not expressed", which means that the setting was dropped.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from fenceline.config.formats.cib.builder import (
    CibBuilder,
    add_agent,
    add_element,
    add_operation,
    add_pairs,
    add_rule,
    line_of,
    split_pairs,
    split_statement,
)
from fenceline.config.formats.cib.values import node_attribute_note
from fenceline.config.formats.crm.clauses import SET_KEYWORDS, cib_score, parse_clauses, parse_value_set
from fenceline.config.formats.crm.statements import add_node_statements, extract_statements
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError

#: The CIB section of each element that is neither a resource nor a constraint.
_SECTIONS = {
    "node": "nodes",
    "cluster_property_set": "crm_config",
    "tag": "tags",
    "alert": "alerts",
    "fencing-level": "fencing-topology",
    **dict.fromkeys(("acl_role", "acl_target", "acl_user"), "acls"),
}
_ORDER_KINDS = ("mandatory", "optional", "serialize")


def parse_crm(notes: NoteCollector, source: Source, members: Sequence[str] = ()) -> Element:
    """Parse ``source`` into a ``<configuration>`` element. ``members`` are the nodes that another file lists.

    Raises:
        FencelineError: If a statement is incomplete or a quotation mark is not closed.
    """
    parser, deferred = _Parser(notes, source), []
    for line, text in add_node_statements(extract_statements(source, notes), members):
        if parser.has_forward_reference(text.split()):
            deferred.append((line, text))
        else:
            parser.statement(line, text)
    # crm accepts statements in any order. Groups go first, because a clone may contain one.
    for line, text in sorted(deferred, key=lambda statement: not statement[1].startswith("group")):
        parser.statement(line, text)
    return parser.builder.root


class _Parser:
    def __init__(self, notes: NoteCollector, source: Source) -> None:
        self._notes, self._source = notes, source
        self.builder = CibBuilder()
        self._statements: dict[str, Callable[[list[str], int], None]] = {
            "node": self._node,
            "primitive": self._primitive,
            "rsc_template": self._primitive,
            "group": self._group,
            "clone": self._clone,
            "ms": self._clone,
            "master": self._clone,
            "location": self._location,
            "colocation": self._colocation,
            "collocation": self._colocation,
            "order": self._order,
            "property": self._options,
            "rsc_defaults": self._options,
            "op_defaults": self._options,
            "monitor": self._monitor,
            "alert": self._alert,
            "fencing_topology": self._fencing_topology,
            "fencing-topology": self._fencing_topology,
            "modgroup": self._modgroup,
            "set": self._set_value,
            "rsc_ticket": self._ticket,
            "tag": self._tag_statement,
            "crm": self._state_command,
        }

    def has_forward_reference(self, words: list[str]) -> bool:
        """Return whether this group or clone refers to a resource that is not defined yet."""
        if words[0] not in ("group", "clone", "ms", "master"):
            return False
        cut = next((index for index, word in enumerate(words) if word in SET_KEYWORDS), len(words))
        return any(self.builder.find(name) is None for name in words[2 : cut if words[0] == "group" else 3])

    def statement(self, line: int, text: str) -> None:
        """Parse one statement."""
        if text.startswith("xml "):
            self._xml(text[4:], line)
            return
        try:
            words = split_statement(self._source, line, text)
        except ValueError as error:
            raise FencelineError(f"{self._source.at(line)}: {error}") from error
        if not words:
            return
        self._keyword = "template" if words[0] == "rsc_template" else words[0]
        read = self._statements.get(words[0])
        if read is None:
            self._notes.note(self._source.at(line), f"{' '.join(words[:2])}: not expressed")
            return
        read(words[1:], line)

    def _xml(self, text: str, line: int) -> None:
        """Parse an ``xml`` statement, which crm prints for elements that it has no syntax for."""
        try:
            element = parse_xml(Source(self._source.name, "\n" * (line - 1) + text))
        except FencelineError:
            self._notes.note(
                self._source.at(line), f"xml {text.split()[0]}: not expressed: it is not a complete element"
            )
            return
        section = _SECTIONS.get(element.tag) or ("constraints" if element.tag.startswith("rsc_") else "resources")
        self.builder.section(section).children.append(element)

    def _error(self, line: int, problem: str) -> FencelineError:
        return FencelineError(f"{self._source.at(line)}: {self._keyword}: {problem}")

    def _node(self, words: list[str], line: int) -> None:
        names = [word for word in words if not word.startswith("$id=")]
        node_id = next((word.partition("=")[2] for word in words if word.startswith("$id=")), "")
        if names and names[0].endswith(":") and len(names) > 1:
            node_id, names = names[0].rstrip(":"), names[1:]
        if not names:
            raise self._error(line, "it needs a name")
        name, _, kind = names[0].partition(":")
        node = add_element(
            self.builder.section("nodes"),
            "node",
            line,
            id=node_id,
            uname=name,
            type={"normal": "", "member": ""}.get(kind, kind),
        )
        parse_clauses(node, names[1:], line)

    def _primitive(self, words: list[str], line: int) -> None:
        if len(words) < 2:
            raise self._error(line, "it needs a name and an agent")
        name, agent, *rest = words
        resources = self.builder.section("resources")
        if agent.startswith("@"):
            element = add_element(resources, self._keyword, line, id=name, template=agent[1:])
        else:
            element = add_agent(resources, self._keyword, name, agent, line)
        parse_clauses(element, rest, line)

    def _group(self, words: list[str], line: int) -> None:
        cut = next((index for index, word in enumerate(words) if word in SET_KEYWORDS), len(words))
        if cut < 2:
            raise self._error(line, "it needs a name and members")
        group = self._wrap(words[1:cut], "group", words[0], line)
        parse_clauses(group, words[cut:], line)

    def _clone(self, words: list[str], line: int) -> None:
        if len(words) < 2:
            raise self._error(line, "it needs a name and a resource")
        tag = "clone" if self._keyword == "clone" else "master"
        clone = self._wrap(words[1:2], tag, words[0], line)
        parse_clauses(clone, words[2:], line)

    def _wrap(self, names: list[str], tag: str, name: str, line: int) -> Element:
        element = self.builder.wrap(names, tag, name, line)
        if element is None:
            missing = [member for member in names if self.builder.find(member) is None]
            raise self._error(
                line,
                f"there is no resource {', '.join(missing)}"
                if missing
                else f"{' '.join(names)}: one of them is in another group or clone",
            )
        return element

    def _monitor(self, words: list[str], line: int) -> None:
        name, _, role = (words or [""])[0].partition(":")
        primitive = self.builder.find(name)
        if primitive is None or len(words) < 2:
            raise self._error(line, "it needs a resource and an interval")
        interval, _, timeout = words[1].partition(":")
        add_operation(
            primitive,
            [
                "monitor",
                f"interval={interval}",
                *([f"timeout={timeout}"] if timeout else []),
                *([f"role={role}"] if role else []),
            ],
            line,
        )

    def _modgroup(self, words: list[str], line: int) -> None:
        """Parse ``GROUP add|remove RESOURCE [after|before RESOURCE]``."""
        group = self.builder.find(words[0]) if words else None
        is_valid = len(words) in (3, 5) and words[1] in ("add", "remove")
        if group is None or group.tag != "group" or not is_valid:
            raise self._error(line, "it needs a group, add or remove, and a resource")
        resources = self.builder.section("resources")
        origin, destination = (resources, group) if words[1] == "add" else (group, resources)
        resource = next((child for child in origin.children if child.get("id") == words[2]), None)
        if resource is None:
            raise self._error(line, f"{words[2]} was not found")
        origin.children = [child for child in origin.children if child is not resource]
        members = [child.get("id") for child in destination.children]
        if len(words) == 5 and words[4] not in members:
            raise self._error(line, f"{words[4]} is not in {words[0]}")
        position = members.index(words[4]) + (words[3] == "after") if len(words) == 5 else len(members)
        destination.children.insert(position, resource)

    def _set_value(self, words: list[str], line: int) -> None:
        """Parse ``RESOURCE.PARAMETER VALUE``."""
        name, _, parameter = (words or [""])[0].rpartition(".")
        resource = self.builder.find(name)
        if resource is None or len(words) != 2:
            raise self._error(line, "it needs a parameter of a resource defined earlier, and a value")
        tag = "instance_attributes" if resource.tag == "primitive" else "meta_attributes"
        add_pairs(resource, tag, [(parameter, words[1])], line)

    def _state_command(self, words: list[str], line: int) -> None:
        """Parse ``node|resource NAME ATTRIBUTE=VALUE``, which represents a ``crm node`` or ``crm resource`` command."""
        if len(words) != 3:
            self._notes.note(self._source.at(line), f"crm {words[0]}: the name is missing")
            return
        level, name, pair = words
        target = (
            self.builder.find(name)
            if level == "resource"
            else next((node for node in self.builder.section("nodes").all("node") if node.get("uname") == name), None)
        )
        if target is None and level == "node":  # another file lists the nodes
            if note := node_attribute_note(name, *pair.split("=", 1)):
                self._notes.note(self._source.at(line), note)
        elif target is None:
            self._notes.note(self._source.at(line), f"{pair}: there is no {level} {name}")
        else:
            add_pairs(
                target, "meta_attributes" if level == "resource" else "instance_attributes", split_pairs([pair]), line
            )

    def _ticket(self, words: list[str], line: int) -> None:
        """Parse ``ID TICKET: RESOURCE[:ROLE]... [loss-policy=...]``."""
        positional = [word for word in words if "=" not in word]
        if len(positional) < 3 or not positional[1].endswith(":"):
            raise self._error(line, "it needs a name, a ticket and a resource")
        element = self.builder.constraint("rsc_ticket", positional[0], line, ticket=positional[1].rstrip(":"))
        if len(positional) == 3:
            self._set_reference(element, "rsc", "rsc-role", positional[2])
        else:
            self._add_sets(element, positional[2:], "role", line)
        element.attributes.update(split_pairs(word for word in words if "=" in word))

    def _tag_statement(self, words: list[str], line: int) -> None:
        """Parse ``ID[:] RESOURCE...``."""
        element = add_element(self.builder.section("tags"), "tag", line, id=(words or [""])[0].rstrip(":"))
        for word in words[1:]:
            add_element(element, "obj_ref", line_of(word, line), id=word)

    def _alert(self, words: list[str], line: int) -> None:
        """Parse ``ID "PATH" [attributes ...] [meta ...] [select ...] to RECIPIENT...``."""
        if len(words) < 2:
            raise self._error(line, "it needs a name and a path")
        element = add_element(self.builder.section("alerts"), "alert", line, id=words[0], path=words[1])
        keyword = ""
        for word in words[2:]:
            if word in ("attributes", "meta", "select", "to"):
                keyword = word
            elif keyword in ("attributes", "meta"):
                add_pairs(element, SET_KEYWORDS[keyword], split_pairs([word]), line)
            elif keyword == "select":
                selected = next(element.all("select"), None) or add_element(element, "select", line_of(word, line))
                add_element(selected, f"select_{word}", line_of(word, line))
            elif keyword == "to" and word not in ("{", "}"):
                add_element(
                    element,
                    "recipient",
                    line_of(word, line),
                    id=f"{words[0]}-to-{len(element.children) + 1}",
                    value=word,
                )

    def _fencing_topology(self, words: list[str], line: int) -> None:
        """Parse ``[NODE:] DEVICES...``. Each word is one level of comma-separated devices; no node means all nodes."""
        section = self.builder.section("fencing-topology")
        all_nodes = [{"target": node.get("uname")} for node in self.builder.section("nodes").all("node")]
        targets, index = all_nodes, 0
        for word in words:
            selector: dict[str, str] = {}
            if match := re.fullmatch(r"attr:([^=]+)=(.+)", word):
                selector = {"target-attribute": match[1], "target-value": match[2]}
            elif match := re.fullmatch(r"pattern:(.+)", word):
                selector = {"target-pattern": match[1]}
            elif word.endswith(":"):
                selector = {"target": word.rstrip(":")}
            if selector:
                targets, index = [selector], 0
                continue
            index += 1
            for target in targets:
                level = add_element(section, "fencing-level", line_of(word, line), index=str(index), devices=word)
                level.attributes.update(target)

    def _options(self, words: list[str], line: int) -> None:
        section, tag = {
            "property": ("crm_config", "cluster_property_set"),
            "rsc_defaults": ("rsc_defaults", "meta_attributes"),
            "op_defaults": ("op_defaults", "meta_attributes"),
        }[self._keyword]
        assignments = [word for word in words if not word.startswith("$id=") and not word.endswith(":")]
        if "rule" in assignments:
            parse_value_set(self.builder.section(section), tag, words, line)
        else:
            add_pairs(self.builder.section(section), tag, split_pairs(assignments), line)

    def _location(self, words: list[str], line: int) -> None:
        if len(words) < 3:
            raise self._error(line, "it needs a name, a resource, and a score with a node or a rule")
        name, resource, *rest = words
        names: list[str] = []
        if resource == "{" and "}" in rest:
            names, rest = rest[: rest.index("}")], rest[rest.index("}") + 1 :]
        settings = dict(
            split_pairs(
                word
                for word in rest
                if "=" in word and not word.startswith("$") and word.split("=")[0] in ("role", "resource-discovery")
            )
        )
        rest = [word for word in rest if word.split("=")[0] not in settings]
        element = self.builder.constraint("rsc_location", name, line, rsc="" if names else resource)
        element.attributes.update(settings)
        if resource.startswith("/"):
            element.attributes["rsc-pattern"] = element.attributes.pop("rsc").strip("/")
        if names:
            self._add_set(element, names, "role", line)
        if rest and rest[0] == "rule":
            while "rule" in rest:
                cut = rest.index("rule", 1) if "rule" in rest[1:] else len(rest)
                self._rule(element, rest[1:cut], line)
                rest = rest[cut:]
        elif len(rest) == 2:
            element.attributes.update(score=cib_score(rest[0]), node=rest[1])
        else:
            raise self._error(line, f"{' '.join(rest)}: it must be a score with a node, or a rule")

    def _rule(self, parent: Element, words: list[str], line: int) -> None:
        attributes = dict(split_pairs(word[1:] for word in words if word.startswith("$")))
        words = [word for word in words if not word.startswith("$")]
        if "id-ref" in attributes:
            add_element(parent, "rule", line, **attributes)
            return
        if {"and", "or"} <= set(words):
            raise self._error(line, "crmsh refuses a rule that mixes `and` with `or`: write several rules, or use XML")
        score = cib_score(words[0]) if words and words[0].endswith(":") else ""
        add_rule(parent, words[1:] if score else words, score, attributes.pop("role", ""), line)
        parent.children[-1].attributes.update(attributes)

    def _colocation(self, words: list[str], line: int) -> None:
        score, resources, settings = self._split_constraint(words, line)
        element = self.builder.constraint("rsc_colocation", words[0], line, score=score)
        element.attributes.update(settings)
        if len(resources) == 2 and not {"(", "["} & set("".join(resources)):
            for word, resource in zip(("rsc", "with-rsc"), resources, strict=True):
                self._set_reference(element, word, f"{word}-role", resource)
        else:
            self._add_sets(element, resources, "role", line)

    def _order(self, words: list[str], line: int) -> None:
        score, resources, settings = self._split_constraint(words, line)
        element = self.builder.constraint("rsc_order", words[0], line)
        element.attributes.update(settings)
        if score:
            element.attributes["kind" if score.lower() in _ORDER_KINDS else "score"] = score
        if len(resources) == 2 and not {"(", "["} & set("".join(resources)):
            for word, resource in zip(("first", "then"), resources, strict=True):
                self._set_reference(element, word, f"{word}-action", resource)
        else:
            self._add_sets(element, resources, "action", line)

    def _split_constraint(self, words: list[str], line: int) -> tuple[str, list[str], dict[str, str]]:
        """Return (score or kind, resources and brackets, settings) of a colocation or order constraint."""
        set_options = [word for word in words[1:] if re.match(r"\s*(sequential|require-all)=", word)]
        settings = dict(split_pairs(word for word in words[1:] if "=" in word and word not in set_options))
        rest = [word for word in words[1:] if "=" not in word or word in set_options]
        score = ""
        if rest and rest[0].endswith(":"):
            # This word is a kind in an order constraint, and otherwise a score.
            score = (
                rest[0][:-1]
                if self._keyword == "order" and rest[0][:-1].lower() in _ORDER_KINDS
                else cib_score(rest[0])
            )
            rest = rest[1:]
        if len(rest) < 2:
            raise self._error(line, "it needs a name and two resources")
        return score, rest, settings

    @staticmethod
    def _set_reference(element: Element, key: str, qualifier_key: str, resource: str) -> None:
        element.attributes[key], _, qualifier = resource.partition(":")
        if qualifier:
            element.attributes[qualifier_key] = qualifier

    def _add_sets(self, parent: Element, resources: list[str], qualifier_key: str, line: int) -> None:
        """Add resource sets. ``( )`` makes a set unordered, and ``[ ]`` requires only one of its resources."""
        names: list[str] = []
        set_options: dict[str, str] = {}
        brackets = ""
        tokens = re.sub(r"[()\[\]]", r" \g<0> ", " ".join(resources)).split()
        for word in (*tokens, ""):
            if word in ("(", ")", "[", "]", ""):
                if names:
                    block = self._add_set(parent, names, qualifier_key, line)
                    if brackets in ("(", "["):
                        block.attributes["sequential"] = "false"
                    if brackets == "[":
                        block.attributes["require-all"] = "false"
                    block.attributes.update(set_options)
                names, set_options, brackets = [], {}, word
            elif "=" in word:
                set_options.update(split_pairs([word]))
            else:
                qualifier = word.partition(":")[2]
                if names and qualifier != names[-1].partition(":")[2] and brackets not in ("(", "["):
                    self._add_set(parent, names, qualifier_key, line)
                    names = []
                names.append(word)

    @staticmethod
    def _add_set(parent: Element, names: list[str], qualifier_key: str, line: int) -> Element:
        block = add_element(parent, "resource_set", line, **{qualifier_key: names[-1].partition(":")[2]})
        for name in names:
            add_element(block, "resource_ref", line, id=name.partition(":")[0])
        return block
