"""Names that the plugin, the feature collector and the feature checks share."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any

from fenceline.core.repetition import REPETITION_PARAMETER

#: The marker and the tag pattern of a scenario that runs more than once.
REPEAT, REPEAT_TAG = "repeat", r"repeat\(([1-9][0-9]{0,3})\)"
#: The marker and the tag pattern of a scenario that shows a requirement.
REQUIREMENT, REQUIREMENT_TAG = "req", r"req\(([^\s(),]+)\)"
#: The marker of a percentile gate (see ``fenceline.scenario.gates``).
GATE = "percentile_gate"
#: The fixture that every Fenceline step takes. It provides the ``ScenarioContext``.
CONTEXT_FIXTURE = "fenceline_context"
#: The name of the marker and of the fixture of the Python API. Each scenario of a feature file has the marker too.
FENCELINE = "fenceline"
#: The name of the plugin that a session has if it runs in the process that keeps its cluster.
KEPT_SESSION = "fenceline-kept-session"
#: The message for a second step that brings a topology up.
SECOND_TOPOLOGY = "a scenario has one cluster, which is up already: remove one of the two steps, or write two scenarios"


def is_scenario(item: Any) -> bool:
    """Return whether pytest's ``item`` runs on a cluster, whether it is written in Gherkin or in Python."""
    return bool(item.get_closest_marker(FENCELINE)) or CONTEXT_FIXTURE in getattr(item, "fixturenames", ())


def is_fenceline_step(definition: Any) -> bool:
    """Return whether pytest-bdd's step ``definition`` is a Fenceline step: one that takes the scenario context."""
    return _takes_context(definition.step_func)


@functools.cache
def _takes_context(function: Callable[..., Any]) -> bool:
    return CONTEXT_FIXTURE in inspect.signature(function).parameters


def parameter_markers(item: Any) -> list[Any]:
    """Return the ``fenceline`` markers that ``item`` has from ``pytest.param``."""
    return [marker for marker in getattr(getattr(item, "callspec", None), "marks", ()) if marker.name == FENCELINE]


def marker_options(item: Any, name: str) -> list[Any]:
    """Return the argument ``name`` of the ``fenceline`` markers of ``item``: module, class, function, parameter."""
    of_parameters = parameter_markers(item)
    others = [marker for marker in item.iter_markers(FENCELINE) if marker not in of_parameters]  # the closest first
    return [marker.kwargs[name] for marker in (*reversed(others), *of_parameters) if name in marker.kwargs]


def marker_option(item: Any, name: str) -> Any:
    """Return the last of ``marker_options``, which is the most specific, or None."""
    return next(reversed(marker_options(item, name)), None)


def own_repeat_count(item: Any) -> int:
    """Return how often the scenario ``item`` asks to be run, by its marker or its tag."""
    of_row = (marker for marker in getattr(getattr(item, "callspec", None), "marks", ()) if marker.name == REPEAT)
    tag = next(of_row, None) or item.get_closest_marker(REPEAT)
    return int(marker_option(item, "repeat") or (tag.args[0] if tag else 1))


def repetition_of(item: Any) -> int | None:
    """Return the number of the repetition that ``item`` runs, from 1, or None if it is not repeated."""
    return getattr(getattr(item, "callspec", None), "params", {}).get(REPETITION_PARAMETER)


def title_of(item: Any) -> str:
    """Return a scenario's title with its Examples values filled in, or else its test id without the parameters."""
    template = getattr(item.parent, "templates", {}).get(item.originalname)
    return str(template.render(example_row(item)).name if template else item.nodeid.partition("[")[0])


def written_title(item: Any) -> str:
    """Return a scenario's title as its file has it, with the placeholders of an outline."""
    template = getattr(item.parent, "templates", {}).get(item.originalname)
    return str(template.name) if template else title_of(item)


def example_row(item: Any) -> Mapping[str, str]:
    """Return the Examples row that pytest's ``item`` runs. For a test in Python, return its parameters."""
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    own = {name: str(value) for name, value in parameters.items() if name != REPETITION_PARAMETER}
    return dict(parameters.get("_pytest_bdd_example", own))


def written_text(step: Any) -> str:
    """Return the text of pytest-bdd's ``step`` as the feature file has it."""
    return str(getattr(step, "written", step.name))


def slug(text: str) -> str:
    """Return ``text`` as part of a Python name. Two titles with the same slug would hide each other."""
    return re.sub(r"\W+", "_", text.lower()).strip("_")
