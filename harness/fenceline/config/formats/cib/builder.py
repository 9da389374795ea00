"""Build a CIB from crm shell statements or pcs commands. Each element keeps the line that it came from."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Sequence
from itertools import takewhile

from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_CLASSES = ("ocf", "lsb", "systemd", "service", "stonith", "heartbeat", "upstart", "nagios")
_TYPES = "string|number|integer|version"
_COMPARISON = re.compile(rf"((?P<crm_type>{_TYPES}):)?(?P<operation>eq|ne|lte?|gte?)( (?P<pcs_type>{_TYPES}))?")
Pairs = Iterable[tuple[str, str]]


class Word(str):
    """A word of a statement, with its ``line``."""

    __slots__ = ("line",)
    line: int

    def __new__(cls, text: str, line: int) -> Word:
        word = super().__new__(cls, text)
        word.line = line
        return word


def line_of(word: str, default: int) -> int:
    """Return the line of ``word`` if it is a ``Word``, or else ``default``."""
    return getattr(word, "line", default)


class CibBuilder:
    """A CIB under construction. ``root`` is its ``<configuration>`` element."""

    def __init__(self) -> None:
        self.root = Element("configuration", {}, 1)
        self._resources: dict[str, Element] = {}  # by id, as of the last ``find``

    def section(self, tag: str) -> Element:
        """Return the section ``tag``, creating it if necessary."""
        existing = next(self.root.all(tag), None)
        return existing or add_element(self.root, tag, 1)

    def find(self, name: str) -> Element | None:
        """Return the primitive, group or clone with the id ``name``."""
        newest_first = reversed(self.section("resources").children)
        added = list(takewhile(lambda each: self._resources.get(each.get("id")) is not each, newest_first))
        for resource in reversed(added):
            for element in resource.walk():
                self._resources.setdefault(element.get("id"), element)
        return self._resources.get(name)

    def wrap(self, names: Sequence[str], tag: str, name: str, line: int) -> Element | None:
        """Move the resources ``names`` into a new ``tag`` element (a group or clone). Return None if any is missing."""
        resources = self.section("resources")
        named = [element for element in resources.children if element.attributes.get("id") in names]
        inner = [element for name in names for element in named if element.get("id") == name]
        if len(inner) != len(names) or not inner:
            return None
        outer = Element(tag, {"id": name}, line, inner)
        resources.children = [element for element in resources.children if element.attributes.get("id") not in names]
        resources.children.append(outer)
        return outer

    def constraint(self, tag: str, name: str, line: int, **attributes: str) -> Element:
        """Add a constraint. An empty ``name`` is replaced by a generated id."""
        xml_attributes = {key.replace("_", "-"): value for key, value in attributes.items() if value}
        return add_element(self.section("constraints"), tag, line, id=name or f"of line {line}", **xml_attributes)


def add_element(parent: Element, tag: str, line: int, **attributes: str) -> Element:
    """Append a new element to ``parent``, omitting empty attributes."""
    element = Element(tag, {key: value for key, value in attributes.items() if value}, line)
    parent.children.append(element)
    return element


def add_pairs(parent: Element, tag: str, pairs: Pairs, line: int) -> None:
    """Add a ``tag`` set of name-value pairs, unless there are none. The values override those in earlier sets."""
    values = dict(pairs)
    if not values:
        return
    for block in parent.all(tag):
        block.children = [pair for pair in block.children if pair.get("name") not in values]
    block = add_element(parent, tag, line)
    for name, value in values.items():
        block.children.append(Element("nvpair", {"name": str(name), "value": value}, line_of(name, line)))


def remove_pairs(parent: Element, tag: str, names: Iterable[str]) -> None:
    """Remove ``names`` from the ``tag`` sets of ``parent``."""
    removed = set(names)
    for block in parent.all(tag):
        block.children = [pair for pair in block.children if pair.get("name") not in removed]


def add_agent(parent: Element, tag: str, name: str, agent: str, line: int) -> Element:
    """Add a primitive or template. ``agent`` is ``class:provider:type``, ``class:type``, or an ocf:heartbeat type."""
    fields = agent.split(":")
    agent_class = fields[0] if len(fields) > 1 and fields[0] in _CLASSES else "ocf"
    rest = fields[1:] if len(fields) > 1 and fields[0] in _CLASSES else fields
    if agent_class == "ocf":
        provider = rest[0] if len(rest) > 1 else "heartbeat"
        return add_element(
            parent, tag, line, id=name, **{"class": agent_class}, provider=provider, type=":".join(rest[1:] or rest)
        )
    return add_element(parent, tag, line, id=name, **{"class": agent_class}, type=":".join(rest))


def add_operation(primitive: Element, words: Iterable[str], line: int) -> Element:
    """Add an operation. ``words`` are its name, followed by ``attribute=value`` pairs."""
    name, *rest = words
    block = next(primitive.all("operations"), None) or add_element(primitive, "operations", line)
    attributes = {str(key): value for key, value in split_pairs(rest)}
    op = Element("op", {"name": str(name), **attributes}, line_of(name, line))
    block.children.append(op)
    return op


def split_pairs(words: Iterable[str]) -> list[tuple[str, str]]:
    """Split each ``name=value``. A word without ``=`` gets an empty value."""
    return [
        (
            Word(word.partition("=")[0], word.line) if isinstance(word, Word) else word.partition("=")[0],
            word.partition("=")[2],
        )
        for word in words
    ]


def add_rule(parent: Element, words: Sequence[str], score: str, role: str, line: int) -> None:
    """Add a rule in the syntax of crm shell and pcs: comparisons joined by ``and`` or ``or``.

    As in pcs, both operators bind equally, from the left, and parentheses group. Anything else becomes an
    ``<other_expression>`` element, which cannot be converted.
    """
    is_attribute = re.fullmatch(r"[A-Za-z_#][\w#.-]*", score) and score.lower() not in ("inf", "infinity")
    rule = add_element(parent, "rule", line, **{"score-attribute" if is_attribute else "score": score}, role=role)
    tokens = [Word(token, line_of(word, line)) for word in words for token in re.findall(r"[()]|[^()]+|^$", word)]
    _add_condition(rule, tokens, line)


def _add_condition(rule: Element, tokens: Sequence[str], line: int) -> None:
    """Fill ``rule`` with the operands in ``tokens``. A nested rule needs a score, which Pacemaker ignores."""
    operands: list[list[str]] = [[]]
    operators, depth = [], 0
    for token in tokens:
        depth += (token == "(") - (token == ")")
        if token in ("and", "or") and not depth:
            operators.append(str(token))
            operands.append([])
        else:
            operands[-1].append(token)
    current = operators[0] if operators else "and"
    for operator, operand in zip((current, *operators), operands, strict=True):
        if operator != current:
            rule.children = [Element("rule", {"score": "0", "boolean-op": current}, line, rule.children)]
            current = operator
        if operand[:1] == ["("] and operand[-1] == ")":
            _add_condition(add_element(rule, "rule", line, score="0"), operand[1:-1], line)
        else:
            add_expression(rule, operand, line)
    rule.attributes["boolean-op"] = current


def add_expression(rule: Element, words: Sequence[str], line: int) -> None:
    """Add one comparison to ``rule``."""
    line = line_of(words[0], line) if words else line
    if len(words) == 3 and words[0] == "date" and words[1] in ("lt", "gt"):
        end = {"end" if words[1] == "lt" else "start": words[2]}
        add_element(rule, "date_expression", line, operation=words[1], **end)
    elif words[:1] == ["date"] and words[1:2] in (["date_spec"], ["spec"]) and all("=" in word for word in words[2:]):
        expression = add_element(rule, "date_expression", line, operation="date_spec")
        add_element(expression, "date_spec", line, **dict(split_pairs(words[2:])))
    elif len(words) in (3, 4) and (match := _COMPARISON.fullmatch(" ".join(words[1:-1]))):
        kind = match["crm_type"] or match["pcs_type"] or ""
        add_element(
            rule, "expression", line, attribute=words[0], operation=match["operation"], value=words[-1], type=kind
        )
    elif len(words) == 2 and words[0] in ("defined", "not_defined"):
        add_element(rule, "expression", line, attribute=words[1], operation=words[0])
    else:
        add_element(rule, "other_expression", line, text=" ".join(words))


def split_statement(source: Source, start_line: int, text: str) -> list[str]:
    """Split the statement ``text``, which starts at ``start_line``, into words that know their lines.

    Raises:
        ValueError: If a quotation mark is not closed.
    """
    located: list[str] = []
    try:
        for number in range(start_line, len(source.lines) + 1):
            stripped = source.lines[number - 1].rstrip()
            is_continued = stripped.endswith("\\")
            located += (Word(word, number) for word in shlex.split(stripped[:-1] if is_continued else stripped))
            if not is_continued:
                break
    except ValueError:
        pass  # a quoted word spans two lines
    statement_words = shlex.split(text)
    # In a shell command such as `crm configure primitive ...`, only the last words are the statement.
    return (
        located[len(located) - len(statement_words) :]
        if statement_words and located[-len(statement_words) :] == statement_words
        else statement_words
    )


def logical_lines(source: Source) -> list[tuple[int, str]]:
    """Return (line number, text) for each line, joining continuations and skipping blank lines and comments."""
    lines, start_line, text = [], 0, ""
    for number, line in enumerate(source.text.splitlines(), 1):
        if not text and line.lstrip().startswith("#"):
            continue
        start_line = start_line if text else number
        stripped = line.rstrip()
        text += (stripped[:-1] if stripped.endswith("\\") else stripped) + " "
        if stripped.endswith("\\"):
            continue
        if text.strip():
            lines.append((start_line, text.strip()))
        text = ""
    return [*lines, *([(start_line, text.strip())] if text.strip() else [])]
