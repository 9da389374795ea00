"""One word, one thing: a word of docs/glossary.md is the name of one class at the most."""

from __future__ import annotations

import ast
import re

from tests.test_imports import MODULES, ROOT

GLOSSARY = (ROOT / "docs" / "reference" / "glossary.md").read_text()
#: Words that two classes have all the same, and why. Only ever shorter.
TWICE = {
    "Fencing": "what a topology says of it, and one that took place",
    "Finding": "what is wrong in the text of an adopted cluster is called so, too: the glossary says it",
    "Host": "one in virtual time",
    "Shape": "of a topology, and of an adopted cluster",
}


def words(page: str) -> set[str]:
    """The words that ``page`` explains, as a class would be called."""
    return {"".join(map(str.capitalize, word.split())) for word in re.findall(r"\*\*([a-zA-Z ]+)\*\*", page)}


def classes() -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for name, path in MODULES.items():
        for node in ast.parse(path.read_text()).body:
            if isinstance(node, ast.ClassDef):
                found.setdefault(node.name, []).append(name)
    return found


def test_a_word_of_the_glossary_is_one_thing_in_the_code():
    there = {name: modules for name, modules in classes().items() if len(modules) > 1 and name in words(GLOSSARY)}
    assert there.keys() == TWICE.keys(), there


def test_the_glossary_s_words_are_found():
    assert {"Fault", "Cost", "Claim", "EventLog", "Run", "Finding"} <= words(GLOSSARY)
