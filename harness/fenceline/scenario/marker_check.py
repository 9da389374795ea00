"""Checks how a test in Python uses Fenceline's marker and fixture."""

from __future__ import annotations

import itertools
from typing import Any

import pytest

from fenceline.scenario.names import FENCELINE, marker_options, parameter_markers

_MARKER_OPTIONS = "service", "changes", "repeat", "gates"


def marker_problem(item: pytest.Item) -> str | None:
    """Return what is wrong with the way in which a test in Python uses the marker and the fixture, or None."""
    marker, has_fixture = item.get_closest_marker(FENCELINE), FENCELINE in getattr(item, "fixturenames", ())
    where = f"{item.location[0]}:{(item.location[1] or 0) + 1}: {item.name}"
    topologies = marker.args if marker else ()
    if has_fixture and not (topologies and all(isinstance(name, str) for name in topologies)):
        return f'{where} needs a topology: add @pytest.mark.{FENCELINE}("TOPOLOGY")'
    is_multiplied = FENCELINE in getattr(getattr(item, "callspec", None), "params", ())
    if sum(each.name == FENCELINE and bool(each.args) for each in item.own_markers) > 1 or (
        is_multiplied and any(each.args for each in parameter_markers(item))
    ):
        return f"{where} has several markers with a topology: name all topologies in one"
    if any(each.kwargs.keys() & {"repeat", "gates"} for each in parameter_markers(item)):
        return f"{where}: a parameter cannot set `repeat` or `gates`: set them in the test's marker"
    if any(_refills(*pair) for pair in itertools.combinations(marker_options(item, "changes"), 2)):
        return f"{where}: one marker's `changes` clear a mapping, and another's add to it: put both into one marker"
    if topologies and not has_fixture:
        return f"{where} would not use its topology: give it the parameter `{FENCELINE}`"
    if unknown := sorted({key for each in item.iter_markers(FENCELINE) for key in each.kwargs} - {*_MARKER_OPTIONS}):
        return f"{where}: the marker has no option {unknown[0]!r}; there are {', '.join(_MARKER_OPTIONS)}"
    return None


def _refills(earlier: Any, later: Any) -> bool:
    """Return whether the changes ``later`` set a key in a mapping that ``earlier`` clear. No merged form says that."""
    if not (isinstance(earlier, dict) and isinstance(later, dict)):
        return False
    return any((earlier.get(key) == {} and value) or _refills(earlier.get(key), value) for key, value in later.items())
