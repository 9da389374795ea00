"""The text of crm shell (``crm configure show``) as a CIB: the common part of its grammar, see crm(8). What is not of
that is a note; its own tools read all of it."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from fenceline.config.convert.cib import BESIDE, corosync_of, import_cib
from fenceline.config.formats.cib.builder import (
    CibBuilder,
    add_element,
    add_agent,
    add_operation,
    add_pairs,
    add_rule,
    line_of,
    split_pairs,
    split_statement,
)
from fenceline.config.formats.cib.values import node_attribute_note
from fenceline.config.convert.crmparts import SETS, read_parts, score_of, set_of_values
from fenceline.config.convert.crmscript import statements, with_members
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.convert.othertools import say_other_tools
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError

#: Where an element stands that is none of the resources and no constraint.
_SECTIONS = {"node": "nodes", "cluster_property_set": "crm_config", "tag": "tags", "alert": "alerts",
             "fencing-level": "fencing-topology", **dict.fromkeys(("acl_role", "acl_target", "acl_user"), "acls")}
_KINDS = ("mandatory", "optional", "serialize")


def read_crm(draft: Draft, source: Source, members: Sequence[str] = ()) -> Element:
    """The configuration that the text says; ``members`` are the nodes that another file lists.

    Raises:
        FencelineError: a statement has not what it needs, a quotation mark is not closed; with the line.
    """
    reader, late = _Reader(draft, source), []
    for number, text in with_members(statements(source, draft), members):
        if reader.waits(text.split()):
            late.append((number, text))
        else:
            reader.statement(number, text)
    # crm takes a text in any order: groups before what is a clone of them
    for number, text in sorted(late, key=lambda one: not one[1].startswith("group")):
        reader.statement(number, text)
    say_other_tools(draft, source, "crm")
    return reader.built.root


class _Reader:
    def __init__(self, draft: Draft, source: Source) -> None:
        self._draft, self._source = draft, source
        self.built = CibBuilder()
        self._statements: dict[str, Callable[[list[str], int], None]] = {
            "node": self._node, "primitive": self._primitive, "rsc_template": self._primitive, "group": self._group,
            "clone": self._clone, "ms": self._clone, "master": self._clone, "location": self._location,
            "colocation": self._colocation, "collocation": self._colocation, "order": self._order,
            "property": self._options, "rsc_defaults": self._options, "op_defaults": self._options,
            "monitor": self._monitor, "alert": self._alert, "fencing_topology": self._levels,
            "fencing-topology": self._levels, "modgroup": self._modgroup, "set": self._set_value,
            "rsc_ticket": self._ticket, "tag": self._mark, "crm": self._said_later}

    def waits(self, words: list[str]) -> bool:
        """Whether a group or a clone is of something that comes later."""
        if words[0] not in ("group", "clone", "ms", "master"):
            return False
        cut = next((index for index, word in enumerate(words) if word in SETS), len(words))
        return any(self.built.find(name) is None for name in words[2:cut if words[0] == "group" else 3])

    def statement(self, number: int, text: str) -> None:
        """One statement of the text."""
        if text.startswith("xml "):
            self._element(text[4:], number)
            return
        try:
            words = split_statement(self._source, number, text)
        except ValueError as error:
            raise FencelineError(f"{self._source.at(number)}: {error}") from error
        if not words:
            return
        self._tag = "template" if words[0] == "rsc_template" else words[0]
        read = self._statements.get(words[0])
        if read is None:
            self._draft.note(self._source.at(number), f"{' '.join(words[:2])}: not expressed")
            return
        read(words[1:], number)

    def _element(self, text: str, number: int) -> None:
        """An element as a CIB has it: so crm shows what it has no words for."""
        try:
            made = parse_xml(Source(self._source.name, "\n" * (number - 1) + text))
        except FencelineError:
            self._draft.note(self._source.at(number), f"xml {text.split()[0]}: not expressed: it is no whole element")
            return
        section = _SECTIONS.get(made.tag) or ("constraints" if made.tag.startswith("rsc_") else "resources")
        self.built.section(section).children.append(made)

    def _bad(self, number: int, what: str) -> FencelineError:
        return FencelineError(f"{self._source.at(number)}: {self._tag}: {what}")

    def _node(self, words: list[str], number: int) -> None:
        names = [word for word in words if not word.startswith("$id=")]
        number_of = next((word.partition("=")[2] for word in words if word.startswith("$id=")), "")
        if names and names[0].endswith(":") and len(names) > 1:
            number_of, names = names[0].rstrip(":"), names[1:]
        if not names:
            raise self._bad(number, "it names none")
        name, _, kind = names[0].partition(":")
        node = add_element(self.built.section("nodes"), "node", number, id=number_of, uname=name,
                   type={"normal": "", "member": ""}.get(kind, kind))
        read_parts(node, names[1:], number)

    def _primitive(self, words: list[str], number: int) -> None:
        if len(words) < 2:
            raise self._bad(number, "it needs a name and an agent")
        name, agent, *rest = words
        resources = self.built.section("resources")
        if agent.startswith("@"):
            made = add_element(resources, self._tag, number, id=name, template=agent[1:])
        else:
            made = add_agent(resources, self._tag, name, agent, number)
        read_parts(made, rest, number)

    def _group(self, words: list[str], number: int) -> None:
        cut = next((index for index, word in enumerate(words) if word in SETS), len(words))
        if cut < 2:
            raise self._bad(number, "it needs a name and members")
        group = self._wrapped(words[1:cut], "group", words[0], number)
        read_parts(group, words[cut:], number)

    def _clone(self, words: list[str], number: int) -> None:
        if len(words) < 2:
            raise self._bad(number, "it needs a name and a resource")
        tag = "clone" if self._tag == "clone" else "master"
        clone = self._wrapped(words[1:2], tag, words[0], number)
        read_parts(clone, words[2:], number)

    def _wrapped(self, names: list[str], tag: str, name: str, number: int) -> Element:
        made = self.built.wrap(names, tag, name, number)
        if made is None:
            missing = [one for one in names if self.built.find(one) is None]
            raise self._bad(number, f"there is no resource {', '.join(missing)}" if missing else
                            f"{' '.join(names)}: one of them is in another group or clone")
        return made

    def _monitor(self, words: list[str], number: int) -> None:
        name, _, role = (words or [""])[0].partition(":")
        primitive = self.built.find(name)
        if primitive is None or len(words) < 2:
            raise self._bad(number, "it needs a resource and an interval")
        interval, _, timeout = words[1].partition(":")
        add_operation(primitive, ["monitor", f"interval={interval}", *([f"timeout={timeout}"] if timeout else []),
                                  *([f"role={role}"] if role else [])], number)

    def _modgroup(self, words: list[str], number: int) -> None:
        """``GROUP add|remove RESOURCE [after|before RESOURCE]``."""
        group = self.built.find(words[0]) if words else None
        if group is None or group.tag != "group" or len(words) not in (3, 5) or words[1] not in ("add", "remove"):
            raise self._bad(number, "it needs a group, add or remove, and a resource")
        resources = self.built.section("resources")
        here, there = (resources, group) if words[1] == "add" else (group, resources)
        part = next((one for one in here.children if one.get("id") == words[2]), None)
        if part is None:
            raise self._bad(number, f"{words[2]} is not there")
        here.children = [one for one in here.children if one is not part]
        place = next((index for index, one in enumerate(there.children) if len(words) == 5
                      and one.get("id") == words[4]), None)
        at = len(there.children) if place is None else place + (words[3] == "after")
        there.children.insert(at, part)

    def _set_value(self, words: list[str], number: int) -> None:
        """``RESOURCE.PARAMETER VALUE``."""
        name, _, parameter = (words or [""])[0].rpartition(".")
        found = self.built.find(name)
        if found is None or len(words) != 2:
            raise self._bad(number, "it needs the parameter of a resource that stands before it, and a value")
        tag = "instance_attributes" if found.tag == "primitive" else "meta_attributes"
        add_pairs(found, tag, [(parameter, words[1])], number)

    def _said_later(self, words: list[str], number: int) -> None:
        """``node|resource NAME ATTRIBUTE=VALUE``, as commands of crm's other levels leave it."""
        if len(words) != 3:
            self._draft.note(self._source.at(number), f"crm {words[0]}: it names nothing")
            return
        level, name, pair = words
        found = self.built.find(name) if level == "resource" else next(
            (one for one in self.built.section("nodes").all("node") if one.get("uname") == name), None)
        if found is None and level == "node":  # another file lists them
            if told := node_attribute_note(name, *pair.split("=", 1)):
                self._draft.note(self._source.at(number), told)
        elif found is None:
            self._draft.note(self._source.at(number), f"{pair}: there is no {level} {name}")
        else:
            add_pairs(found, "meta_attributes" if level == "resource" else "instance_attributes", split_pairs([pair]), number)

    def _ticket(self, words: list[str], number: int) -> None:
        """``ID TICKET: RESOURCE[:ROLE]... [loss-policy=...]``."""
        plain = [word for word in words if "=" not in word]
        if len(plain) < 3 or not plain[1].endswith(":"):
            raise self._bad(number, "it needs a name, a ticket and a resource")
        made = self.built.constraint("rsc_ticket", plain[0], number, ticket=plain[1].rstrip(":"))
        if len(plain) == 3:
            self._named(made, "rsc", "rsc-role", plain[2])
        else:
            self._sets(made, plain[2:], "role", number)
        made.attributes.update(split_pairs(word for word in words if "=" in word))

    def _mark(self, words: list[str], number: int) -> None:
        """``ID[:] RESOURCE...``."""
        made = add_element(self.built.section("tags"), "tag", number, id=(words or [""])[0].rstrip(":"))
        for word in words[1:]:
            add_element(made, "obj_ref", line_of(word, number), id=word)

    def _alert(self, words: list[str], number: int) -> None:
        """``ID "PATH" [attributes ...] [meta ...] [select ...] to RECIPIENT...``."""
        if len(words) < 2:
            raise self._bad(number, "it needs a name and a path")
        made = add_element(self.built.section("alerts"), "alert", number, id=words[0], path=words[1])
        part = ""
        for word in words[2:]:
            if word in ("attributes", "meta", "select", "to"):
                part = word
            elif part in ("attributes", "meta"):
                add_pairs(made, SETS[part], split_pairs([word]), number)
            elif part == "select":
                selected = next(made.all("select"), None) or add_element(made, "select", line_of(word, number))
                add_element(selected, f"select_{word}", line_of(word, number))
            elif part == "to" and word not in ("{", "}"):
                add_element(made, "recipient", line_of(word, number), id=f"{words[0]}-to-{len(made.children) + 1}", value=word)

    def _levels(self, words: list[str], number: int) -> None:
        """``NODE: DEVICES... NODE: DEVICES...``: a level each word, commas within one; without nodes: for all."""
        section = self.built.section("fencing-topology")
        everybody = [{"target": one.get("uname")} for one in self.built.section("nodes").all("node")]
        targets, index = everybody, 0
        for word in words:
            told: dict[str, str] = {}
            if match := re.fullmatch(r"attr:([^=]+)=(.+)", word):
                told = {"target-attribute": match[1], "target-value": match[2]}
            elif match := re.fullmatch(r"pattern:(.+)", word):
                told = {"target-pattern": match[1]}
            elif word.endswith(":"):
                told = {"target": word.rstrip(":")}
            if told:
                targets, index = [told], 0
                continue
            index += 1
            for target in targets:
                level = add_element(section, "fencing-level", line_of(word, number), index=str(index), devices=word)
                level.attributes.update(target)

    def _options(self, words: list[str], number: int) -> None:
        section, tag = {"property": ("crm_config", "cluster_property_set"),
                        "rsc_defaults": ("rsc_defaults", "meta_attributes"),
                        "op_defaults": ("op_defaults", "meta_attributes")}[self._tag]
        told = [word for word in words if not word.startswith("$id=") and not word.endswith(":")]
        if "rule" in told:
            set_of_values(self.built.section(section), tag, words, number)
        else:
            add_pairs(self.built.section(section), tag, split_pairs(told), number)

    def _location(self, words: list[str], number: int) -> None:
        if len(words) < 3:
            raise self._bad(number, "it needs a name, a resource, and a score with a node or a rule")
        name, resource, *rest = words
        names: list[str] = []
        if resource == "{" and "}" in rest:
            names, rest = rest[:rest.index("}")], rest[rest.index("}") + 1:]
        settings = dict(split_pairs(word for word in rest if "=" in word and not word.startswith("$")
                              and word.split("=")[0] in ("role", "resource-discovery")))
        rest = [word for word in rest if word.split("=")[0] not in settings]
        made = self.built.constraint("rsc_location", name, number, rsc="" if names else resource)
        made.attributes.update(settings)
        if resource.startswith("/"):
            made.attributes["rsc-pattern"] = made.attributes.pop("rsc").strip("/")
        if names:
            self._set(made, names, "role", number)
        if rest and rest[0] == "rule":
            while "rule" in rest:
                cut = rest.index("rule", 1) if "rule" in rest[1:] else len(rest)
                self._rule(made, rest[1:cut], number)
                rest = rest[cut:]
        elif len(rest) == 2:
            made.attributes.update(score=score_of(rest[0]), node=rest[1])
        else:
            raise self._bad(number, f"{' '.join(rest)}: it must be a score with a node, or a rule")

    def _rule(self, parent: Element, words: list[str], number: int) -> None:
        told = dict(split_pairs(word[1:] for word in words if word.startswith("$")))
        words = [word for word in words if not word.startswith("$")]
        if "id-ref" in told:
            add_element(parent, "rule", number, **told)
            return
        points = score_of(words[0]) if words and words[0].endswith(":") else ""
        add_rule(parent, words[1:] if points else words, points, told.pop("role", ""), number)
        parent.children[-1].attributes.update(told)

    def _colocation(self, words: list[str], number: int) -> None:
        points, resources, settings = self._bond(words, number)
        made = self.built.constraint("rsc_colocation", words[0], number, score=points)
        made.attributes.update(settings)
        if len(resources) == 2 and not {"(", "["} & set("".join(resources)):
            for word, resource in zip(("rsc", "with-rsc"), resources, strict=True):
                self._named(made, word, f"{word}-role", resource)
        else:
            self._sets(made, resources, "role", number)

    def _order(self, words: list[str], number: int) -> None:
        points, resources, settings = self._bond(words, number)
        made = self.built.constraint("rsc_order", words[0], number)
        made.attributes.update(settings)
        if points:
            made.attributes["kind" if points.lower() in _KINDS else "score"] = points
        if len(resources) == 2 and not {"(", "["} & set("".join(resources)):
            for word, resource in zip(("first", "then"), resources, strict=True):
                self._named(made, word, f"{word}-action", resource)
        else:
            self._sets(made, resources, "action", number)

    def _bond(self, words: list[str], number: int) -> tuple[str, list[str], dict[str, str]]:
        """(score or kind, resources and brackets, settings) of a colocation or an order."""
        of_set = [word for word in words[1:] if re.match(r"\s*(sequential|require-all)=", word)]
        settings = dict(split_pairs(word for word in words[1:] if "=" in word and word not in of_set))
        rest = [word for word in words[1:] if "=" not in word or word in of_set]
        points = ""
        if rest and rest[0].endswith(":"):
            # an order's word is its kind, a colocation's a score by name
            points = rest[0][:-1] if self._tag == "order" and rest[0][:-1].lower() in _KINDS else score_of(rest[0])
            rest = rest[1:]
        if len(rest) < 2:
            raise self._bad(number, "it needs a name and two resources")
        return points, rest, settings

    @staticmethod
    def _named(element: Element, word: str, how: str, resource: str) -> None:
        element.attributes[word], _, told = resource.partition(":")
        if told:
            element.attributes[how] = told

    def _sets(self, parent: Element, resources: list[str], how: str, number: int) -> None:
        """Sets of what stands beside each other; ``( )``: in no order, ``[ ]``: one of them is enough."""
        names: list[str] = []
        own: dict[str, str] = {}
        brackets = ""
        for word in (*" ".join(resources).replace("(", " ( ").replace(")", " ) ").replace("[", " [ ")
                     .replace("]", " ] ").split(), ""):
            if word in ("(", ")", "[", "]", ""):
                if names:
                    block = self._set(parent, names, how, number)
                    if brackets in ("(", "["):
                        block.attributes["sequential"] = "false"
                    if brackets == "[":
                        block.attributes["require-all"] = "false"
                    block.attributes.update(own)
                names, own, brackets = [], {}, word
            elif "=" in word:
                own.update(split_pairs([word]))
            else:
                told = word.partition(":")[2]
                if names and told != names[-1].partition(":")[2] and brackets not in ("(", "["):
                    self._set(parent, names, how, number)
                    names = []
                names.append(word)

    @staticmethod
    def _set(parent: Element, names: list[str], how: str, number: int) -> Element:
        block = add_element(parent, "resource_set", number, **{how: names[-1].partition(":")[2]})
        for name in names:
            add_element(block, "resource_ref", number, id=name.partition(":")[0])
        return block


def _read(draft: Draft, files: Files) -> None:
    source, corosync = files["crm"][0], corosync_of(draft, files)
    import_cib(draft, source, read_crm(draft, source), corosync)


register_file_kind(FileKind(
    name="crm", order=70, label="crm shell text (crm configure show)", precedence=1, read=_read, companions=BESIDE,
    concatenates=True,
    pattern=re.compile(rf"^\s*({HISTORY_PREFIX}(?=(sudo\s+)?crm\s)|"
                     r"[^\n#]*?(\b(do|then|else)\s|[;{(&|])\s*(?=(sudo\s+)?(/\S*/)?crm\s))?"
                     r"(crm\([^)\n]*\)\w*#\s*)?(sudo\s+)?((/\S*/)?crm\s+(-F\s+)?configure\s+)?"
                     r"((?<=configure )[\"']?\$[@*{]|(primitive|rsc_template)\s+\S+\s+\S+|"
                     r"property\s+(\$id=\S+\s+)?(cib-bootstrap-options:|\w+-[\w-]+=))", re.MULTILINE)))
