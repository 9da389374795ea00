"""The tags with an argument: ``@req(ID)``, ``@repeat(N)``, and percentile gates such as ``@p95(10s)``.

They may stand on a feature, a rule, a scenario or an Examples table.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Any, cast

import pytest

from fenceline.scenario.gates import Gate, gates_of
from fenceline.scenario.names import GATE, REPEAT, REPEAT_TAG, REQUIREMENT, REQUIREMENT_TAG, own_repeat_count
from fenceline.scenario.options import option


def run_count(item: pytest.Item) -> int:
    """Return how often the scenario ``item`` runs: as ``--fenceline-repeat`` or else it says, or as a gate requires."""
    count = option(item.config, "repeat") or own_repeat_count(item)
    return max([count, *(gate.min_runs for gate in gates_of(item))])


def highest_run_count(definition: pytest.Item) -> int:
    """Return the highest ``run_count`` among the Examples rows of the test ``definition``."""
    counts = [run_count(definition)]
    for mark in (mark for row in _rows(definition.own_markers) for mark in row.marks):
        if mark.name == GATE:
            counts.append(mark.args[0].min_runs)
        elif mark.name == REPEAT and not option(definition.config, "repeat"):
            counts.append(mark.args[0])
    return max(counts)


def requirements_of(item: pytest.Item) -> tuple[str, ...]:
    """Return the ids of the requirements that the scenario ``item`` shows."""
    keys = {str(key) for marker in item.iter_markers(REQUIREMENT) for key in marker.args}
    # If a test module binds the feature file, pytest-bdd makes the whole tag the name of a marker.
    keys.update(match[1] for marker in item.iter_markers() if (match := re.fullmatch(REQUIREMENT_TAG, marker.name)))
    return tuple(sorted(keys))


def take_tags(feature: Any) -> dict[int, list[pytest.MarkDecorator]]:
    """Remove these tags from pytest-bdd's ``feature``, which would make each a marker of that name.

    Returns:
        The markers with an argument that replace them, by the ``id`` of what had the tags.
    """
    owners = [feature]
    for template in feature.scenarios.values():
        owners += [template, *template.examples, *filter(None, [template.rule])]
    markers: dict[int, list[pytest.MarkDecorator]] = {}
    for owner in owners:
        own = {tag: marker for tag in sorted(owner.tags) if (marker := _marker(tag))}
        owner.tags -= own.keys()
        markers.setdefault(id(owner), list(own.values()))
    return markers


def apply_tags(test: Callable[..., Any], template: Any, markers: dict[int, list[pytest.MarkDecorator]]) -> None:
    """Give the ``test`` of the scenario ``template``, and its rows, their ``markers`` from ``take_tags``."""
    for owner in filter(None, (template, template.rule, template.feature)):  # pytest takes the first for the closest
        for marker in markers[id(owner)]:
            marker(test)
    rows = _rows(getattr(test, "pytestmark", ()))
    tables = (table for table in template.examples for _ in table.examples)
    for index, table in enumerate(tables):
        row = rows[index]
        rows[index] = pytest.param(*row.values, id=row.id, marks=[*row.marks, *markers[id(table)]])


def _marker(tag: str) -> pytest.MarkDecorator | None:
    if gate := Gate.parse(tag):
        return cast(pytest.MarkDecorator, getattr(pytest.mark, GATE)(gate))
    if requirement := re.fullmatch(REQUIREMENT_TAG, tag):
        return cast(pytest.MarkDecorator, getattr(pytest.mark, REQUIREMENT)(requirement[1]))
    match = re.fullmatch(REPEAT_TAG, tag)
    return getattr(pytest.mark, REPEAT)(int(match[1])) if match else None


def _rows(marks: Iterable[pytest.Mark]) -> list[Any]:
    """Return the list of ``pytest.param`` with which pytest-bdd runs an outline. Any other test has none."""
    outlines = (mark for mark in marks if mark.name == "parametrize" and mark.args[:1] == ("_pytest_bdd_example",))
    return next((mark.args[1] for mark in outlines), [])
