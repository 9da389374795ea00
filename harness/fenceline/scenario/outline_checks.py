"""Static checks of scenario outlines. Gherkin skips an empty table, and leaves an unknown placeholder as it is."""

from __future__ import annotations

import difflib
import re
from collections.abc import Collection, Iterator
from pathlib import Path

from pytest_bdd.parser import Feature, ScenarioTemplate

from fenceline.scenario.feature_reader import feature_text, sections_of

#: In a regular expression, "(?P<name>" is a group.
_PLACEHOLDER = re.compile(r"(?<!\?P)<( ?\w(?:[\w -]{0,60}\w)? ?)>")
_OUTLINE_KEYWORDS = ("Scenario Outline", "Scenario Template")


def outline_problems(path: Path, feature: Feature) -> Iterator[str]:
    """Yield a message for each Examples table that would not run as it is written."""
    lines = feature_text(path).split("\n")
    for table in (section for section in sections_of(path) if section.get("tableBody") == []):
        yield f"{path}:{table['location']['line']}: this table has no row of values: add one, or remove the table"
    for template in feature.scenarios.values():
        if template.keyword in _OUTLINE_KEYWORDS and not template.templated:
            yield f"{path}:{template.line_number}: this outline has no Examples: add them, or write Scenario"
        for table in (table for table in template.examples if table.examples):
            place = f"{path}:{table.line_number}"
            if number := _unclosed_row(lines, table.line_number or 0):
                yield f"{path}:{number}: the last cell would be ignored: end the row with |"
            elif unknown := next(_unknown_placeholders(template, table.example_params), None):
                yield (
                    f"{place}: there is no column for <{unknown}>, only {', '.join(table.example_params)}: correct its "
                    "name. If you mean this very text, put it into a column"
                )


def _unclosed_row(lines: list[str], start: int) -> int | None:
    """Return the number of the first row without a closing bar, in the table that follows the line ``start``."""
    has_begun = False
    for index in range(start, len(lines)):
        line = lines[index].strip()
        if line.startswith("|"):
            has_begun = True
            if not re.search(r"\|\s*(#[^|]*)?$", line):
                return index + 1
        elif has_begun and line and not line.startswith("#"):
            break
    return None


def _unknown_placeholders(template: ScenarioTemplate, columns: Collection[str]) -> Iterator[str]:
    """Yield the placeholders without a column, but no XML element. In a doc string, they must resemble a column."""
    step_text = "\n".join(step.name for step in template.steps)
    doc_text = "\n".join(step.docstring or "" for step in template.steps)
    all_text = "\n".join([template.name, step_text, doc_text])
    has_unused_column = any(f"<{column}>" not in all_text for column in columns)
    for name in _PLACEHOLDER.findall(f"{step_text}\n{doc_text}"):
        if name in columns or f"</{name}>" in all_text:
            continue
        is_similar = difflib.get_close_matches(name.strip().lower(), [*map(str.lower, columns)], 1, 0.75)
        is_in_step = f"<{name}>" in step_text and name == name.strip()  # "a < b > c" may be a command
        if is_in_step or is_similar or has_unused_column:
            yield name
