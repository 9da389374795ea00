"""Parse the output of ``pcs config`` (pcs 0.9 to 0.12) into a CIB. Indentation shows the nesting."""

from __future__ import annotations

import copy
import re
import shlex
from collections.abc import Iterator, Mapping

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import (
    CibBuilder,
    Word,
    add_agent,
    add_element,
    add_expression,
    add_operation,
    add_pairs,
    split_pairs,
)
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_CONTAINER = re.compile(r"(Group|Clone|Master|Bundle): (\S+)$")
_PRIMITIVE = re.compile(r"Resource: (\S+) \(class=(\w+)(?: provider=(\S+))? type=(\S+?)\)$")
_SETTINGS = re.compile(r"(Attributes|Meta Attrs|Meta Attributes|Operations|Utilization)(?::\s*|$)(.*)$")
_SET_TAGS = {
    "Attributes": "instance_attributes",
    "Meta Attrs": "meta_attributes",
    "Meta Attributes": "meta_attributes",
    "Utilization": "utilization",
}
_SECTIONS = re.compile(r"([A-Z][\w ]+):\s*(\S.*)?$")
_ID = re.compile(r"\s*\((?:id: ?)?([\w.-]+)\)$")
_WITH_ID = re.compile(r"\(id: ?[^()]*\)")
_SUBJECT = r"(?:(?P<role>\w+) )?resource(?P<pattern> pattern)? '(?P<rsc>[^']+)'"
#: The line above the rules of a location constraint, or up to pcs 0.11.4 above all constraints of a resource.
_LOCATION_HEADS = (re.compile(_SUBJECT), re.compile(r"Resource(?P<pattern> pattern)?: (?P<rsc>\S.*)"))
_RULE = re.compile(r"Rule(?: \([a-z ]+\))?:")
#: The formats of pcs 0.9 to 0.11.4, then that of later versions.
_LOCATIONS = (
    re.compile(r"(?P<how>Enabled|Disabled) on: (?P<node>\S+)(?: \(score:(?P<score>\S+?)\))?"),
    re.compile(r"Node: (?P<node>\S+) \(score:(?P<score>\S+?)\)"),
    re.compile(rf"{_SUBJECT} (?P<how>prefers|avoids) node '(?P<node>[^']+)' with score (?P<score>\S+)"),
)
#: ``[ACTION] [resource] A then [ACTION] [resource] B``. A colocation has ``with`` and roles instead.
_ORDER = re.compile(
    r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'? then "
    r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'?"
)
_COLOCATION = re.compile(
    r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'? with "
    r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'?"
)
_TICKET = re.compile(r"(?:(\w+) )?resource '([^']+)' depends on ticket '([^']+)'")
_ALERT = re.compile(r"Alert: (\S+)(?: \(path=(.*)\))?$")
#: An option such as ``(score:INFINITY)``.
_IN_BRACKETS = re.compile(r"\(([\w-]+)[:=] ?([^()]+)\)")
#: Sections whose lines never get a "not read" note. Only the names under "Pacemaker Nodes" go into the CIB.
_IGNORED_SECTIONS = ("Cluster Name", "Corosync Nodes", "Pacemaker Nodes")
_CONSTRAINT_SECTIONS = {
    "Ordering Constraints": "rsc_order",
    "Order Constraints": "rsc_order",
    "Order Set Constraints": "rsc_order",
    "Colocation Constraints": "rsc_colocation",
    "Colocation Set Constraints": "rsc_colocation",
    "Ticket Constraints": "rsc_ticket",
    "Ticket Set Constraints": "rsc_ticket",
}
#: {section of the output: (section of the CIB, tag of its name-value sets)}
_SETS = {
    "Cluster Properties": ("crm_config", "cluster_property_set"),
    "Resources Defaults": ("rsc_defaults", "meta_attributes"),
    "Operations Defaults": ("op_defaults", "meta_attributes"),
}


class _Parser:
    """Builds a CIB line by line. ``_parents`` is the stack of (indentation, element) that encloses the current line."""

    def __init__(self) -> None:
        self.builder = CibBuilder()
        self._parents: list[tuple[int, Element]] = []
        self._section = self._subsection = ""
        #: The attributes that the last heading gives to the location constraints or fencing levels below it.
        self._subject: dict[str, str] = {}
        self._subject_indent = 0
        #: The defaults as they were before the current set, which may turn out to have a rule.
        self._unconditional_sets: list[Element] = []
        #: The current set constraint, and the element that options on the following lines belong to.
        self._set_constraint: Element | None = None
        self._last: Element | None = None
        #: The quorum section of corosync.conf, as far as it is printed, and the stack of its open blocks.
        self.quorum = Directive(("quorum",), 1, [])
        self._quorum_blocks: list[tuple[int, Directive]] = []
        #: The stack of open rules.
        self._rules: list[tuple[int, Element]] = []

    def parse_line(self, section: str, line: int, indent: int, text: str) -> bool:
        """Parse a line of ``section``, and return whether it was understood."""
        if re.fullmatch(r"No (alerts|tags|defaults) (defined|set)", text):
            return True
        if section != self._section:
            self._section, self._last, self._subject = section, None, {}
            self._parents.clear()
            self._unconditional_sets = []
        if self._parse_in_section(section, line, indent, text):
            return True
        self._last = None  # the lines below must not change what precedes this one
        return False

    def _parse_in_section(self, section: str, line: int, indent: int, text: str) -> bool:
        if section in ("Resources", "Stonith Devices"):
            return self._parse_resource(line, indent, text)
        if section in _SETS:
            return self._parse_setting(line, text, *_SETS[section])
        if section == "Fencing Levels":
            return self._parse_level(line, text)
        if section == "Location Constraints":
            return self._parse_location(line, indent, text)
        if section in _CONSTRAINT_SECTIONS:
            return self._parse_constraint(line, text, _CONSTRAINT_SECTIONS[section])
        if section == "Quorum":
            return self._parse_quorum_setting(line, indent, text)
        if section == "Node Attributes":
            return self._parse_node(line, text)
        if section == "Tags":
            return self._parse_tag(line, indent, text)
        if section == "Alerts":
            return self._parse_alert(line, text)
        nodes = self.builder.section("nodes")
        if section == "Pacemaker Nodes":
            for name in text.split():
                add_element(nodes, "node", line, id=str(len(nodes.children) + 1), uname=name)
        return section in _IGNORED_SECTIONS

    def _parse_resource(self, line: int, indent: int, text: str) -> bool:
        """Parse a line of the resources or the fence devices."""
        if declaration := (outer := _CONTAINER.match(text)) or _PRIMITIVE.match(text):
            self._parents = [entry for entry in self._parents if entry[0] < indent]
            parent = self._parents[-1][1] if self._parents else self.builder.section("resources")
            if outer:
                element = add_element(parent, outer[1].lower(), line, id=outer[2])
            else:
                agent = ":".join(field for field in (declaration[2], declaration[3], declaration[4]) if field)
                element = add_agent(parent, "primitive", declaration[1], agent, line)
            self._parents.append((indent, element))
            self._subsection = ""
            return True
        if _RULE.match(text) or text.startswith("Secret "):
            self._subsection = ""
        if not self._parents:
            return False
        if text.startswith("Description:"):
            return True
        if matched := _SETTINGS.match(text):
            self._parents = [entry for entry in self._parents if entry[0] < indent]
            self._subsection, text = matched[1], matched[2]
        if not self._parents:
            return False
        owner = self._parents[-1][1]
        words = [Word(word, line) for word in _split(_ID.sub("", text))]
        if self._subsection == "Operations" and words:
            operations = [op for block in owner.all("operations") for op in block.children]
            if "=" in words[0]:  # below `monitor: ID`
                for op in operations[-1:]:
                    op.attributes.update(split_pairs(words))
            else:
                pairs = [word for word in words[1:] if "=" in word]
                add_operation(owner, [Word(words[0].rstrip(":"), line), *pairs], line)
        elif self._subsection in _SET_TAGS:
            add_pairs(owner, _SET_TAGS[self._subsection], split_pairs(word for word in words if "=" in word), line)
        return bool(self._subsection)

    def _parse_location(self, line: int, indent: int, text: str) -> bool:
        """Parse a line of the location constraints."""
        if indent <= self._subject_indent or text == "Lifetime:":
            self._subject, self._rules = {}, []
        bare = _WITH_ID.sub("", text).rstrip()
        head, _, rest = _ID.sub("", text).partition(":")
        rest = rest.strip()
        if heading := next(filter(None, (pattern.fullmatch(bare) for pattern in _LOCATION_HEADS)), None):
            self._subject = _location_subject(heading.groupdict()) | dict(_IN_BRACKETS.findall(text[len(bare) :]))
            self._rules, self._last, self._subject_indent = [], None, indent
            return True
        if head in ("Enabled on", "Disabled on", "Rules", "Constraint") and (not rest or head == "Constraint"):
            return True
        if _RULE.match(text):
            return self._parse_rule(line, indent, rest)
        if head in ("Expression", "Date Spec") and self._rules:
            if rest:  # otherwise a Date Spec follows
                prefix = ["date", "date_spec"] if head == "Date Spec" else []
                add_expression(self._rules[-1][1], [*prefix, *_split(rest)], line)
            return True
        if (words := _split(text)) and all("=" in word for word in words):
            options = self._subject if self._last is None else self._last.attributes
            if options:
                options.update(split_pairs(words))
            return bool(options)
        match = next(filter(None, (pattern.match(text) for pattern in _LOCATIONS)), None)
        fields = match.groupdict() if match else {}
        subject = _location_subject(fields) if "rsc" in fields else self._subject
        if not fields or not subject:
            return False
        score = fields["score"] or "INFINITY"
        is_negative = fields.get("how") in ("Disabled", "avoids") and not score.startswith("-")
        self._last = self._constraint(
            "rsc_location",
            line,
            text,
            f"location-{subject.get('rsc', line)}-{fields['node']}",
            node=fields["node"],
            score=f"-{score}" if is_negative else score,
        )
        self._last.attributes = subject | self._last.attributes
        return True

    def _parse_rule(self, line: int, indent: int, options: str) -> bool:
        """Parse the first line of a location constraint's rule. Each outermost rule becomes a constraint."""
        if not self._subject:
            return False
        self._rules = [entry for entry in self._rules if entry[0] < indent]
        if self._rules:
            parent = self._rules[-1][1]
        else:
            name = self._subject.pop("id", f"location-{self._subject.get('rsc', line)}")
            parent = self.builder.constraint("rsc_location", name, line)
            parent.attributes.update(self._subject)
        rule = add_element(parent, "rule", line)
        rule.attributes.update(split_pairs(word for word in _split(options) if "=" in word))
        self._rules.append((indent, rule))
        return True

    def _parse_constraint(self, line: int, text: str, tag: str) -> bool:
        """Parse a line of an order, colocation or ticket constraint.

        After 0.11.4, pcs prints the options on a separate line.
        """
        words = _split(_WITH_ID.sub("", text))
        if self._last is not None and words and all("=" in word for word in words):
            self._last.attributes.update(split_pairs(words))
        elif text.startswith("Set Constraint:"):
            self._set_constraint = self._last = self.builder.constraint(tag, text.partition(":")[2].strip(), line)
        elif text.startswith("Resource Set:") and self._set_constraint is not None:
            self._last = add_element(self._set_constraint, "resource_set", line)
        elif text.startswith("Resources:") and self._last is not None:
            for name in re.findall(r"'([^']+)'", text):
                add_element(self._last, "resource_ref", line, id=name)
        elif words[:1] == ["set"]:
            self._parse_sets(line, text, words, tag)
        elif text != "Resource Sets:":
            return self._parse_pair(line, text, words, tag)
        return True

    def _parse_sets(self, line: int, text: str, words: list[str], tag: str) -> None:
        """Parse ``set A B sequential=false set C setoptions kind=Mandatory``, as printed up to pcs 0.11.4."""
        constraint = block = self.builder.constraint(tag, (_IN_BRACKETS.findall(text) or [("", "")])[-1][1], line)
        for word in words:
            if word in ("set", "setoptions"):
                block = add_element(constraint, "resource_set", line) if word == "set" else constraint
            elif "=" in word:
                block.attributes.update(split_pairs([word]))
            else:
                add_element(block, "resource_ref", line, id=word)

    def _parse_pair(self, line: int, text: str, words: list[str], tag: str) -> bool:
        """Parse a constraint between two resources, or between a resource and a ticket."""
        match = {"rsc_order": _ORDER, "rsc_colocation": _COLOCATION, "rsc_ticket": _TICKET}[tag].match(text)
        if match is not None:
            names = {
                "rsc_order": ("first-action", "first", "then-action", "then"),
                "rsc_ticket": ("rsc-role", "rsc", "ticket"),
                "rsc_colocation": ("rsc-role", "rsc", "with-rsc-role", "with-rsc"),
            }[tag]
            attributes = dict(zip(names, match.groups(), strict=True))
        elif tag == "rsc_ticket" and any(word.startswith("ticket=") for word in words):
            *role, rsc = (word for word in words if "=" not in word)
            attributes = {
                "rsc-role": "".join(role),
                "rsc": rsc,
                **dict(split_pairs(word for word in words if "=" in word)),
            }
        else:
            return False
        self._last = self._constraint(
            tag, line, text, "", **{name.replace("-", "_"): value for name, value in attributes.items() if value}
        )
        if tag == "rsc_colocation":
            self._last.attributes.setdefault("score", "INFINITY")
        return True

    def _parse_quorum_setting(self, line: int, indent: int, text: str) -> bool:
        """Parse a line of the quorum section."""
        self._quorum_blocks = [entry for entry in self._quorum_blocks if entry[0] < indent]
        block = self._quorum_blocks[-1][1] if self._quorum_blocks else self.quorum
        name, _, value = text.partition(":")
        value = value.strip()
        if name in ("Device", "Heuristics", "Model"):
            if value:
                block.children.append(Directive(("model", value), line))
            inner = Directive((value or name.lower(),), line, [])
            block.children.append(inner)
            self._quorum_blocks.append((indent, inner))
        elif name != "Options":
            block.children.append(Directive((name, value), line))
        return True

    def _parse_tag(self, line: int, indent: int, text: str) -> bool:
        """Parse a tag, or one of its members."""
        if text.startswith("No "):  # No tags defined
            return False
        self._parents = [entry for entry in self._parents if entry[0] < indent]
        if self._parents:
            add_element(self._parents[-1][1], "obj_ref", line, id=text)
        else:
            self._parents.append((indent, add_element(self.builder.section("tags"), "tag", line, id=text)))
        return True

    def _parse_node(self, line: int, text: str) -> bool:
        """Parse ``NODE: standby=on rack=7``."""
        name, _, attributes = text.partition(":")
        node = next(
            (candidate for candidate in self.builder.section("nodes").all("node") if candidate.get("uname") == name),
            None,
        )
        if node is not None:
            add_pairs(node, "instance_attributes", split_pairs(Word(word, line) for word in _split(attributes)), line)
        return node is not None

    def _constraint(self, tag: str, line: int, text: str, name: str, **attributes: str) -> Element:
        options = dict(_IN_BRACKETS.findall(text))
        constraint = self.builder.constraint(tag, options.pop("id", name), line, **attributes)
        if tag == "rsc_location":
            options.pop("score", None)  # already among the attributes, with its sign
        constraint.attributes.update(options)
        if "(non-symmetrical)" in text:
            constraint.attributes["symmetrical"] = "false"
        return constraint

    def _parse_level(self, line: int, text: str) -> bool:
        """Parse a fencing level, or the line that names its target."""
        if match := re.match(r"(?:Target|Node)(?: \((\w+)\))?: (.+)$", text):
            self._subject = _level_target(match[1], match[2])
            return bool(self._subject)
        match = re.match(r"Level (\d+)(?: -|:) (.+)$", text)
        if match is None or not self._subject:
            self._subject = {}
            return False
        devices = ",".join(re.split(r"[,\s]+", match[2]))
        topology = self.builder.section("fencing-topology")
        add_element(topology, "fencing-level", line, index=match[1], **self._subject, devices=devices)
        return True

    def _parse_alert(self, line: int, text: str) -> bool:
        """Parse an alert. pcs 0.12 prints its path on a later line."""
        if alert := _ALERT.match(text):
            self._last = add_element(self.builder.section("alerts"), "alert", line, id=alert[1], path=alert[2])
        elif text.startswith("Path: ") and self._last is not None:
            self._last.attributes["path"] = text.removeprefix("Path: ")
        else:
            return text.startswith("Description:")
        return True

    def _parse_setting(self, line: int, text: str, section: str, tag: str) -> bool:
        """Parse a cluster property or a default. Defaults that apply only under a rule are left out."""
        text = _WITH_ID.sub("", text).rstrip()  # printed with `--full`
        parent = self.builder.section(section)
        if re.match(r"Meta Attr(ibute)?s( \([a-z ]+\))?:", text):
            self._unconditional_sets = [copy.copy(block) for block in parent.children]
            return True
        if _RULE.match(text):  # it follows the values of its set
            parent.children = self._unconditional_sets
        if _RULE.match(text) or text.startswith(("Expression:", "Date Spec:", "Duration:")):
            return False
        name, sign, value = text.partition("=") if "=" in text else text.partition(": ")
        if sign:
            add_pairs(parent, tag, [(Word(name, line), value.strip('"'))], line)
        return True


def _location_subject(fields: Mapping[str, str | None]) -> dict[str, str]:
    """Return the attributes that say to what a location constraint applies."""
    attributes = {"rsc-pattern" if fields.get("pattern") else "rsc": fields["rsc"], "role": fields.get("role")}
    return {name: value for name, value in attributes.items() if value}


def _level_target(kind: str | None, target: str) -> dict[str, str]:
    """Return the attributes that select the nodes of a fencing level. An older pcs prints no ``kind``."""
    if kind is None:
        kind = "attribute" if "=" in target else "regexp"
        if re.fullmatch(r"[\w.:-]+", target):
            kind = "node"
    name, _, value = target.partition("=")
    return {
        "node": {"target": target},
        "regexp": {"target-pattern": target},
        "attribute": {"target-attribute": name, "target-value": value},
    }.get(kind, {})


def _split(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:
        return text.split()


def parse_pcs_config(notes: NoteCollector, source: Source) -> tuple[Element, Directive | None]:
    """Return (the ``<configuration>`` element, a corosync.conf with the quorum settings or None).

    Each line that is not understood gets a note.
    """
    parser = _Parser()
    for line, indent, section, text in _lines(source):
        if not parser.parse_line(section, line, indent, text) and not re.match(r"No |\[", text):
            notes.note(source.at(line), f"{text.partition('=')[0]}: not read")
    quorum = parser.quorum
    if not quorum.body:
        return parser.builder.root, None
    nodes = parser.builder.section("nodes")
    if len(nodes.children) == 2 and not any(quorum.all("auto_tie_breaker", "device")):
        quorum.body.append(Directive(("two_node", "1"), 1))  # as pcs does
    quorum.body.append(Directive(("provider", "corosync_votequorum"), 1))
    return parser.builder.root, Directive((), 1, [quorum])


def _lines(source: Source) -> Iterator[tuple[int, int, str, str]]:
    """Yield (line number, indentation, section, text) for each line in a section."""
    section = ""
    # Output that was copied from a web page is indented as a whole.
    margin = re.search(r"^([ \t]*)Pacemaker Nodes:", source.text, re.MULTILINE)
    for number, line in enumerate(source.text.splitlines(), 1):
        text = line.strip()
        indent = len(line) - len(line.lstrip()) - (len(margin[1]) if margin else 0)
        head = _SECTIONS.match(text)
        if head and indent <= 0:
            section = head[1]
        elif text and section:
            yield number, indent, section, text
