"""Whether code of other packages would lose anything if a scenario ran in another process than pytest's own."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any, cast

import pytest
from _pytest.compat import getfuncargnames

from fenceline.faults import FAULTS
from fenceline.judge.registry import all_invariants
from fenceline.scenario.feature_checks import step_definitions
from fenceline.scenario.feature_file import steps_of
from fenceline.scenario.names import CONTEXT_FIXTURE
from fenceline.scenario.options import project_of
from fenceline.scenario.step_requirements import reader_for, readings_of

#: The steps, fixtures and hooks of other packages may keep state, or check something when they end.
_STATELESS_PACKAGES = (
    "fenceline",
    "_pytest",
    "pytest_bdd",
    "pytest_timeout",
    "xdist",
    "allure_pytest",
    "_hypothesis_pytestplugin",
)
#: The hooks that are called in the process that runs a scenario.
_SCENARIO_HOOKS = re.compile(
    r"pytest_(runtest_(setup|call|teardown|makereport)|pyfunc_call|fixture_\w+|bdd_(before|after|step)_\w+)"
)
#: The hooks that may prepare something for all scenarios, or look at what they have left.
_SESSION_HOOKS = re.compile(r"pytest_(session(start|finish)|runtestloop|runtest_protocol|terminal_summary|unconfigure)")


def has_foreign_code(item: pytest.Item) -> bool:
    """Return whether the Gherkin scenario ``item`` runs any code of another package."""
    fixtures = (definition.func for definition in _fixtures(item))
    return _is_any_foreign((*fixtures, *_hooks(item.config, _SCENARIO_HOOKS), *_steps_and_checks(item)))


def outlasts_scenario(item: pytest.Item) -> bool:
    """Return whether another package has a hook or a fixture that goes on after the Gherkin scenario ``item``."""
    fixtures = (definition.func for definition in _fixtures(item) if definition.scope != "function")
    return _is_any_foreign((*fixtures, *_hooks(item.config, _SCENARIO_HOOKS), *_hooks(item.config, _SESSION_HOOKS)))


def is_interactive(config: pytest.Config) -> bool:
    """Return whether pytest may stop for a debugger, or runs no steps."""
    return any(config.getoption(name, False) for name in ("usepdb", "trace", "setuponly"))


def _is_any_foreign(code: Iterable[Callable[..., Any]]) -> bool:
    return any(each.__module__.partition(".")[0] not in _STATELESS_PACKAGES for each in code)


def _fixtures(item: pytest.Item) -> Iterator[pytest.FixtureDef[Any]]:
    """Yield the fixtures of ``item`` and of its steps, and those that these need."""
    names = [*cast(pytest.Function, item).fixturenames, CONTEXT_FIXTURE]
    names += [name for step in _step_functions(item) for name in getfuncargnames(step)]
    for name in names:  # the list grows meanwhile
        for definition in item.session._fixturemanager.getfixturedefs(name, item) or ():
            yield definition
            names += [needed for needed in definition.argnames if needed not in names]


def _hooks(config: pytest.Config, names: re.Pattern[str]) -> Iterator[Callable[..., Any]]:
    for name, hook in vars(config.hook).items():
        if names.fullmatch(name):
            yield from (implementation.function for implementation in hook.get_hookimpls())


def _step_functions(item: pytest.Item) -> list[Callable[..., Any]]:
    reader = reader_for(steps_of(item), step_definitions(), project_of(item.config).topologies)
    return [reading.definition.step_func for _, reading in readings_of(steps_of(item), reader)]


def _steps_and_checks(item: pytest.Item) -> list[Callable[..., Any]]:
    # Fenceline generates the steps of a project's faults, and any invariant is checked.
    return [*_step_functions(item), *FAULTS.values(), *(invariant.check for invariant in all_invariants())]
