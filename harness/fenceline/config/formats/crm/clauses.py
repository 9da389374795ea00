"""Parse the clauses of a crm statement (``params``, ``meta``, ``op`` ...) into children of a CIB element."""

from __future__ import annotations

import re
from itertools import pairwise

from fenceline.config.formats.cib.builder import add_element, add_operation, add_pairs, line_of, split_pairs
from fenceline.config.formats.xml_tree import Element

#: {keyword of a clause: tag of the set that it becomes}
SET_KEYWORDS = {
    "params": "instance_attributes",
    "meta": "meta_attributes",
    "attributes": "instance_attributes",
    "utilization": "utilization",
}
_OPERATION_SETS = {"op_params": "instance_attributes", "op_meta": "meta_attributes"}
_SCORES = {"mandatory": "INFINITY", "advisory": "0", "inf": "INFINITY", "-inf": "-INFINITY"}

#: Keys that belong to a rule's condition, not to the set.
_RULE_KEYS = frozenset(
    {
        "role",
        "start",
        "end",
        "duration",
        "hours",
        "years",
        "months",
        "weeks",
        "days",
        "monthdays",
        "weekdays",
        "yeardays",
        "weekyears",
        "moon",
    }
)


def parse_clauses(element: Element, words: list[str], line: int) -> None:
    """Add the clauses in ``words`` to ``element``. Each clause runs up to the next keyword."""
    keyword = ""
    arguments: list[str] = []
    for word in (*words, ""):
        if word in (*SET_KEYWORDS, "op", "operations", ""):
            _parse_clause(element, keyword, arguments, line)
            keyword, arguments = word, []
        else:
            arguments.append(word)


def _parse_clause(element: Element, keyword: str, arguments: list[str], line: int) -> None:
    if keyword == "op" and arguments:
        _parse_operation(element, arguments, line)
    elif keyword == "operations":
        block = next(element.all("operations"), None) or add_element(element, "operations", line)
        block.attributes.update(split_pairs(word.lstrip("$") for word in arguments))
    elif keyword in SET_KEYWORDS:
        parse_value_set(element, SET_KEYWORDS[keyword], arguments, line)
    elif keyword == "" and arguments:
        # Pairs before the first keyword are parameters too.
        add_pairs(element, "instance_attributes", split_pairs(arguments), line)


def _parse_operation(element: Element, words: list[str], line: int) -> None:
    """Parse ``NAME ATTRIBUTE=VALUE... [op_params ...] [op_meta ...]``."""
    marks = [*(index for index, word in enumerate(words) if word in _OPERATION_SETS), len(words)]
    op = add_operation(element, words[: marks[0]], line)
    for mark, end in pairwise(marks):
        parse_value_set(op, _OPERATION_SETS[words[mark]], words[mark + 1 : end], line)


def parse_value_set(parent: Element, tag: str, words: list[str], line: int) -> None:
    """Parse ``[$id=ID|$id-ref=ID] [SCORE:] [rule ...] NAME=VALUE...`` into a new set; an element may have several."""
    block = add_element(parent, tag, line)
    while words and re.match(r"\$id(-ref)?=|[^=]*:$", words[0]):
        word, *words = words
        name, sign, value = word.lstrip("$").partition("=")
        block.attributes[name if sign else "score"] = value if sign else cib_score(word)
    if words[:1] == ["rule"]:
        add_element(block, "rule", line)
        words = [word for word in words if "=" in word and word[0] != "$" and word.partition("=")[0] not in _RULE_KEYS]
    block.children += [
        Element("nvpair", {"name": str(name), "value": value}, line_of(name, line))
        for name, value in split_pairs(words)
    ]


def cib_score(word: str) -> str:
    """Convert crm's ``SCORE:`` to a CIB score."""
    return _SCORES.get(word.rstrip(":").lower(), word.rstrip(":"))
