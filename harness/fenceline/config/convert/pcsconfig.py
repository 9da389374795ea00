"""What ``pcs config`` prints of a cluster, as a CIB: pcs 0.9 to 0.12. Each line is below the one that it belongs to."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.cib import BESIDE, corosync_of, import_cib
from fenceline.config.formats.cib.builder import (
    CibBuilder,
    Word,
    add_element,
    add_agent,
    add_expression,
    add_operation,
    add_pairs,
    split_pairs,
)
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_OUTER = re.compile(r"(Group|Clone|Master|Bundle): (\S+)$")
_PRIMITIVE = re.compile(r"Resource: (\S+) \(class=(\w+)(?: provider=(\S+))? type=(\S+?)\)$")
_SETTINGS = re.compile(r"(Attributes|Meta Attrs|Meta Attributes|Operations|Utilization)(?::\s*|$)(.*)$")
_PLACES = {"Attributes": "instance_attributes", "Meta Attrs": "meta_attributes", "Meta Attributes": "meta_attributes",
           "Utilization": "utilization"}
_SECTIONS = re.compile(r"([A-Z][\w ]+):\s*(\S.*)?$")
_ID = re.compile(r"\s*\((?:id: ?)?([\w.-]+)\)$")
_WITH_ID = re.compile(r"\(id: ?[^()]*\)")
#: pcs 0.9 to 0.11.4, then later ones.
_LOCATIONS = (re.compile(r"(?P<how>Enabled|Disabled) on: (?P<node>\S+)(?: \(score:(?P<score>\S+?)\))?"),
              re.compile(r"Node: (?P<node>\S+) \(score:(?P<score>\S+?)\)"),
              re.compile(r"(?:\w+ )?resource(?P<pattern> pattern)? '(?P<rsc>[^']+)' (?P<how>prefers|avoids) node "
                         r"'(?P<node>[^']+)' with score (?P<score>\S+)"))
_ORDER = re.compile(r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'? then "
                    r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'?")
_COLOCATION = re.compile(r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'? with "
                         r"(?:(?!resource )(\w+) )?(?:resource )?'?([\w.-]+)'?")
_TICKET = re.compile(r"(?:(\w+) )?resource '([^']+)' depends on ticket '([^']+)'")
_ALERT = re.compile(r"Alert: (\S+) \(path=(.*)\)$")
_IN_BRACKETS = re.compile(r"\(([\w-]+)[:=] ?([^()]+)\)")
#: What says nothing of the CIB.
_SILENT = ("Cluster Name", "Corosync Nodes", "Pacemaker Nodes")
_BONDS = {"Ordering Constraints": "rsc_order", "Order Constraints": "rsc_order", "Order Set Constraints": "rsc_order",
          "Colocation Constraints": "rsc_colocation", "Colocation Set Constraints": "rsc_colocation",
          "Ticket Constraints": "rsc_ticket", "Ticket Set Constraints": "rsc_ticket"}
_SETS = {"Cluster Properties": ("crm_config", "cluster_property_set"),
         "Resources Defaults": ("rsc_defaults", "meta_attributes"),
         "Operations Defaults": ("op_defaults", "meta_attributes")}


class _Config:
    """The configuration in the making: the resources that the present line is below of are ``above``."""

    def __init__(self) -> None:
        self.built = CibBuilder()
        self._above: list[tuple[int, Element]] = []
        self._section = self._part = self._about = ""
        #: The constraint in the making, and what the options of the next lines are of.
        self._bond: Element | None = None
        self._last: Element | None = None
        #: What corosync.conf says of quorum, as far as it is printed; the blocks of it that the line is in.
        self.quorum = Directive(("quorum",), 1, [])
        self._within: list[tuple[int, Directive]] = []
        #: The rules that it is in.
        self._rules: list[tuple[int, Element]] = []

    def take(self, section: str, line: int, indent: int, text: str) -> bool:
        """Whether a line of ``section`` is understood."""
        if re.fullmatch(r"No (alerts|tags|defaults) (defined|set)", text):
            return True
        if section != self._section:
            self._section, self._last = section, None
            self._above.clear()
        if section in ("Resources", "Stonith Devices"):
            return self.resource(line, indent, text)
        if section in _SETS:
            return self.setting(line, text, *_SETS[section])
        if section == "Fencing Levels":
            return self.level(line, text)
        if section == "Location Constraints":
            return self.location(line, indent, text)
        if section in _BONDS:
            return self.bond(line, text, _BONDS[section])
        if section == "Quorum":
            return self.votes(line, indent, text)
        if section == "Node Attributes":
            return self.node(line, text)
        if section == "Tags":
            return self.tag(line, indent, text)
        if section == "Alerts" and (told := _ALERT.match(text)):
            add_element(self.built.section("alerts"), "alert", line, id=told[1], path=told[2])
            return True
        nodes = self.built.section("nodes")
        for name in text.split() if section == "Pacemaker Nodes" else ():
            add_element(nodes, "node", line, id=str(len(nodes.children) + 1), uname=name)
        return section in _SILENT

    def resource(self, line: int, indent: int, text: str) -> bool:
        """A line of the resources, or of the fencing devices."""
        if (outer := _OUTER.match(text)) or (inner := _PRIMITIVE.match(text)):
            self._above = [one for one in self._above if one[0] < indent]
            parent = self._above[-1][1] if self._above else self.built.section("resources")
            if outer:
                made = add_element(parent, outer[1].lower(), line, id=outer[2])
            else:
                agent = ":".join(part for part in (inner[2], inner[3], inner[4]) if part)
                made = add_agent(parent, "primitive", inner[1], agent, line)
            self._above.append((indent, made))
            self._part = ""
            return True
        if not self._above:
            return False
        if told := _SETTINGS.match(text):
            self._above = [one for one in self._above if one[0] < indent]
            self._part, text = told[1], told[2]
        if not self._above:
            return False
        owner = self._above[-1][1]
        words = [Word(word, line) for word in _words(_ID.sub("", text))]
        if self._part == "Operations" and words:
            told = [op for block in owner.all("operations") for op in block.children]
            if "=" in words[0]:  # below `monitor: ID`
                for op in told[-1:]:
                    op.attributes.update(split_pairs(words))
            else:
                told = [word for word in words[1:] if "=" in word]
                add_operation(owner, [Word(words[0].rstrip(":"), line), *told], line)
        elif self._part in _PLACES:
            add_pairs(owner, _PLACES[self._part], split_pairs(word for word in words if "=" in word), line)
        return bool(self._part)

    def location(self, line: int, indent: int, text: str) -> bool:
        """Where a resource may run."""
        head, _, rest = _ID.sub("", text).partition(":")
        rest = rest.strip()
        if head == "Resource" or re.fullmatch(r"(\w+ )?resource '[^']+'", head):
            self._about = rest or head.partition("'")[2].rstrip("'")
            self._rules = []
            return bool(self._about)
        if head in ("Enabled on", "Disabled on", "Rules", "Constraint") and (not rest or head == "Constraint"):
            return True
        if head in ("Rule", "Rule (expired)"):
            self._rules = [one for one in self._rules if one[0] < indent]
            parent = self._rules[-1][1] if self._rules else self.built.constraint(
                "rsc_location", f"location-{self._about}", line, rsc=self._about)
            rule = add_element(parent, "rule", line)
            rule.attributes.update(split_pairs(word for word in _words(rest) if "=" in word))
            self._rules.append((indent, rule))
            return True
        if head == "Expression" and self._rules:
            add_expression(self._rules[-1][1], _words(rest), line)
            return True
        if self._last is not None and (told := _words(text)) and all("=" in word for word in told):
            self._last.attributes.update(split_pairs(told))
            return True
        match = next(filter(None, (one.match(text) for one in _LOCATIONS)), None)
        if match is None:
            return False
        told = match.groupdict()
        score = told["score"] or "INFINITY"
        is_against = told.get("how") in ("Disabled", "avoids") and not score.startswith("-")
        about = told.get("rsc") or self._about
        self._last = self._constraint("rsc_location", line, text, f"location-{about}-{told['node']}", **{
            "rsc_pattern" if told.get("pattern") else "rsc": about}, node=told["node"],
            score=f"-{score}" if is_against else score)
        return True

    def bond(self, line: int, text: str, tag: str) -> bool:
        """An order, a colocation or a ticket; later versions have its options in the next line."""
        words = _words(_WITH_ID.sub("", text))
        if self._last is not None and words and all("=" in word for word in words):
            self._last.attributes.update(split_pairs(words))
        elif text.startswith("Set Constraint:"):
            self._bond = self._last = self.built.constraint(tag, text.partition(":")[2].strip(), line)
        elif text.startswith("Resource Set:") and self._bond is not None:
            self._last = add_element(self._bond, "resource_set", line)
        elif text.startswith("Resources:") and self._last is not None:
            for name in re.findall(r"'([^']+)'", text):
                add_element(self._last, "resource_ref", line, id=name)
        elif words[:1] == ["set"]:
            self._sets(line, text, words, tag)
        elif text != "Resource Sets:":
            return self._pair(line, text, words, tag)
        return True

    def _sets(self, line: int, text: str, words: list[str], tag: str) -> None:
        """``set A B sequential=false set C setoptions kind=Mandatory``, as pcs had it up to 0.11.4."""
        made = block = self.built.constraint(tag, (_IN_BRACKETS.findall(text) or [("", "")])[-1][1], line)
        for word in words:
            if word in ("set", "setoptions"):
                block = add_element(made, "resource_set", line) if word == "set" else made
            elif "=" in word:
                block.attributes.update(split_pairs([word]))
            else:
                add_element(block, "resource_ref", line, id=word)

    def _pair(self, line: int, text: str, words: list[str], tag: str) -> bool:
        """A constraint of one resource and another, or of one and a ticket."""
        match = {"rsc_order": _ORDER, "rsc_colocation": _COLOCATION, "rsc_ticket": _TICKET}[tag].match(text)
        if match is not None:
            names = {"rsc_order": ("first-action", "first", "then-action", "then"), "rsc_ticket": (
                "rsc-role", "rsc", "ticket"), "rsc_colocation": ("rsc-role", "rsc", "with-rsc-role", "with-rsc")}[tag]
            told = dict(zip(names, match.groups(), strict=True))
        elif tag == "rsc_ticket" and any(word.startswith("ticket=") for word in words):
            *role, rsc = (word for word in words if "=" not in word)
            told = {"rsc-role": "".join(role), "rsc": rsc, **dict(split_pairs(word for word in words if "=" in word))}
        else:
            return False
        self._last = self._constraint(tag, line, text, "", **{
            name.replace("-", "_"): value for name, value in told.items() if value})
        if tag == "rsc_colocation":
            self._last.attributes.setdefault("score", "INFINITY")
        return True

    def votes(self, line: int, indent: int, text: str) -> bool:
        """What corosync.conf has below ``quorum``."""
        self._within = [one for one in self._within if one[0] < indent]
        block = self._within[-1][1] if self._within else self.quorum
        name, _, value = text.partition(":")
        value = value.strip()
        if name in ("Device", "Heuristics", "Model"):
            if value:
                block.body.append(Directive(("model", value), line))
            inner = Directive((value or name.lower(),), line, [])
            block.body.append(inner)
            self._within.append((indent, inner))
        elif name != "Options":
            block.body.append(Directive((name, value), line))
        return True

    def tag(self, line: int, indent: int, text: str) -> bool:
        """A tag, and below it what has it."""
        if text.startswith("No "):  # No tags defined
            return False
        self._above = [one for one in self._above if one[0] < indent]
        if self._above:
            add_element(self._above[-1][1], "obj_ref", line, id=text)
        else:
            self._above.append((indent, add_element(self.built.section("tags"), "tag", line, id=text)))
        return True

    def node(self, line: int, text: str) -> bool:
        """``NODE: standby=on rack=7``."""
        name, _, told = text.partition(":")
        node = next((one for one in self.built.section("nodes").all("node") if one.get("uname") == name), None)
        if node is not None:
            add_pairs(node, "instance_attributes", split_pairs(Word(word, line) for word in _words(told)), line)
        return node is not None

    def _constraint(self, tag: str, line: int, text: str, name: str, **attributes: str) -> Element:
        told = dict(_IN_BRACKETS.findall(text))
        made = self.built.constraint(tag, told.pop("id", name), line, **attributes)
        if tag == "rsc_location":
            told.pop("score", None)  # it is among the attributes, with its sign
        made.attributes.update(told)
        if "(non-symmetrical)" in text:
            made.attributes["symmetrical"] = "false"
        return made

    def level(self, line: int, text: str) -> bool:
        """A level of fencing, of the node that was told last."""
        if told := re.match(r"(?:Target|Node)(?: \(node\))?: (\S+)$", text):
            self._about = told[1]
            return True
        told = re.match(r"Level (\d+)(?: -|:) (.+)$", text)
        if told:
            add_element(self.built.section("fencing-topology"), "fencing-level", line, index=told[1], target=self._about,
                devices=",".join(re.split(r"[,\s]+", told[2])))
        return told is not None

    def setting(self, line: int, text: str, section: str, tag: str) -> bool:
        """A property, or a default."""
        text = _WITH_ID.sub("", text).rstrip()  # of `--full`
        name, sign, value = text.partition("=") if "=" in text else text.partition(": ")
        if sign and name not in ("Meta Attrs", "Meta Attributes"):
            add_pairs(self.built.section(section), tag, [(Word(name, line), value.strip('"'))], line)
        return True


def _words(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:
        return text.split()


def read_config(draft: Draft, source: Source) -> tuple[Element, Directive | None]:
    """The configuration that ``source`` shows, and what a corosync.conf would say of votes, where it says something of
    that; lines that are not understood are notes."""
    config = _Config()
    for line, indent, section, text in _lines(source):
        if not config.take(section, line, indent, text) and not re.match(r"No |\[", text):
            draft.note(source.at(line), f"{text.partition('=')[0]}: not read")
    quorum = config.quorum
    if not quorum.body:
        return config.built.root, None
    nodes = config.built.section("nodes")
    if len(nodes.children) == 2 and not any(quorum.all("auto_tie_breaker", "device")):
        quorum.body.append(Directive(("two_node", "1"), 1))  # as pcs has it
    quorum.body.append(Directive(("provider", "corosync_votequorum"), 1))
    return config.built.root, Directive((), 1, [quorum])


def _lines(source: Source) -> Iterator[tuple[int, int, str, str]]:
    """(line, how far it stands in, the section that it is in, its text)."""
    section = ""
    for number, line in enumerate(source.text.splitlines(), 1):
        text = line.strip()
        indent = len(line) - len(line.lstrip())
        head = _SECTIONS.match(line)
        if head and not indent:
            section = head[1]
        elif text and section:
            yield number, indent, section, text


def _read(draft: Draft, files: Files) -> None:
    source, corosync = files["pcs config"][0], corosync_of(draft, files)
    root, votes = read_config(draft, source)
    if votes is not None and corosync is None:
        corosync = (source, votes)
        votes.body = [*(votes.body or ()), Directive(("totem",), 0, [Directive(("token", "1000"), 0),
                                                                     Directive(("token_coefficient", "0"), 0)])]
        draft.note(source.name, "pcs config says nothing of timing and links: token 1s, one heartbeat network (give "
                                "corosync.conf along)")
    import_cib(draft, source, root, corosync)


register_file_kind(FileKind(
    name="pcs config", order=85, label="what pcs config prints", precedence=3, read=_read, companions=BESIDE,
    pattern=re.compile(r"^Pacemaker Nodes:\s*$", re.MULTILINE)))
