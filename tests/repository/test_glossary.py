"""A term of the glossary is the name of at most one class."""

from __future__ import annotations

import ast
import re

import pytest

from tests.sources import MODULES, ROOT

GLOSSARY = (ROOT / "docs" / "reference" / "glossary.md").read_text()


def terms(page: str) -> set[str]:
    """Return the terms that ``page`` defines, spelled as class names."""
    return {"".join(map(str.capitalize, term.split())) for term in re.findall(r"\*\*([a-zA-Z ]+)\*\*", page)}


def classes() -> dict[str, list[str]]:
    modules_by_class: dict[str, list[str]] = {}
    for name, path in MODULES.items():
        for node in ast.parse(path.read_text()).body:
            if isinstance(node, ast.ClassDef):
                modules_by_class.setdefault(node.name, []).append(name)
    return modules_by_class


@pytest.mark.integration
def test_a_glossary_term_names_at_most_one_class():
    duplicates = {name: modules for name, modules in classes().items() if len(modules) > 1 and name in terms(GLOSSARY)}
    assert duplicates == {}


def test_the_glossary_terms_are_found():
    assert {"Fault", "Impact", "Invariant", "EventLog", "CheckResult", "Diagnostic"} <= terms(GLOSSARY)
