"""What stands behind a name in crm's text: ``params``, ``meta``, ``op`` and the like, as parts of a CIB's element."""

from __future__ import annotations

import re
from itertools import pairwise

from fenceline.config.formats.cib.builder import add_element, add_operation, add_pairs, line_of, split_pairs
from fenceline.config.formats.xml_tree import Element

#: What begins a part of a statement, and the set that it becomes.
SETS = {"params": "instance_attributes", "meta": "meta_attributes", "attributes": "instance_attributes",
        "utilization": "utilization"}
_OF_OPERATION = {"op_params": "instance_attributes", "op_meta": "meta_attributes"}
_SCORES = {"mandatory": "INFINITY", "advisory": "0", "inf": "INFINITY", "-inf": "-INFINITY"}

#: What has a value within a rule's own condition.
_OF_RULE = frozenset({"role", "start", "end", "duration", "hours", "years", "months", "weeks", "days", "monthdays",
                      "weekdays", "yeardays", "weekyears", "moon"})


def read_parts(element: Element, words: list[str], number: int) -> None:
    """``params``, ``meta``, ``op`` and the like, each up to the next."""
    part, told = "", []
    for word in (*words, ""):
        if word in (*SETS, "op", "operations", ""):
            _part(element, part, told, number)
            part, told = word, []
        else:
            told.append(word)


def _part(element: Element, part: str, told: list[str], number: int) -> None:
    if part == "op" and told:
        _operation(element, told, number)
    elif part == "operations":
        block = next(element.all("operations"), None) or add_element(element, "operations", number)
        block.attributes.update(split_pairs(word.lstrip("$") for word in told))
    elif part in SETS:
        set_of_values(element, SETS[part], told, number)
    elif part == "" and told:
        # what stands before the first keyword: parameters, too
        add_pairs(element, "instance_attributes", split_pairs(told), number)


def _operation(element: Element, words: list[str], number: int) -> None:
    """``NAME ATTRIBUTE=VALUE... [op_params ...] [op_meta ...]``."""
    marks = [*(index for index, word in enumerate(words) if word in _OF_OPERATION), len(words)]
    op = add_operation(element, words[:marks[0]], number)
    for mark, end in pairwise(marks):
        set_of_values(op, _OF_OPERATION[words[mark]], words[mark + 1:end], number)


def set_of_values(parent: Element, tag: str, words: list[str], number: int) -> None:
    """``[$id=ID|$id-ref=ID] [SCORE:] [rule ...] NAME=VALUE...``: a set of its own, as there may be several."""
    made = add_element(parent, tag, number)
    while words and re.match(r"\$id(-ref)?=|[^=]*:$", words[0]):
        word, *words = words
        name, sign, value = word.lstrip("$").partition("=")
        made.attributes[name if sign else "score"] = value if sign else score_of(word)
    if words[:1] == ["rule"]:
        add_element(made, "rule", number)
        words = [word for word in words if "=" in word and word[0] != "$" and word.partition("=")[0] not in _OF_RULE]
    made.children += [Element("nvpair", {"name": str(name), "value": value}, line_of(name, number))
                      for name, value in split_pairs(words)]


def score_of(word: str) -> str:
    """A score as a CIB has it, of crm's ``WORD:``."""
    return _SCORES.get(word.rstrip(":").lower(), word.rstrip(":"))
