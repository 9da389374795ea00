"""A pytest plugin for experiments on a scenario: it leaves steps out, or heals all faults early.

Only triage loads it, and the commands that repeat one of its runs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from fenceline.model.event import Ready
from fenceline.scenario.names import CONTEXT_FIXTURE

if TYPE_CHECKING:
    from pytest_bdd.parser import Scenario

    from fenceline.scenario.context import ScenarioContext


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options that ``fenceline.report.explanation.commands.edit_options`` writes."""
    group = parser.getgroup("fenceline")
    group.addoption("--fenceline-without-step", type=int, action="append", default=[], help="its number, from 1")
    group.addoption("--fenceline-heal-at", type=float, help="seconds since the cluster was ready")


@pytest.hookimpl(trylast=True)
def pytest_bdd_before_scenario(request: pytest.FixtureRequest, scenario: Scenario) -> None:
    """Edit ``scenario``, and record that in its run, which then counts for no acceptance."""
    context: ScenarioContext = request.getfixturevalue(CONTEXT_FIXTURE)
    left_out, heal_at_s = map(request.config.getoption, ("fenceline_without_step", "fenceline_heal_at"))
    scenario.steps[:] = [step for number, step in enumerate(scenario.steps, 1) if number not in left_out]
    context.run.provenance |= {"left_out": left_out, "heal_at_s": heal_at_s}
    context.run.provenance["varied_by"].append("triage")


@pytest.hookimpl(trylast=True)
def pytest_bdd_after_step(request: pytest.FixtureRequest, scenario: Scenario, step: object) -> None:
    """Set the time of the healing, once the first step has brought the cluster up."""
    if step is scenario.steps[0] and (heal_at_s := request.config.getoption("fenceline_heal_at")) is not None:
        context: ScenarioContext = request.getfixturevalue(CONTEXT_FIXTURE)
        ready = next(event for event in context.run.log.events() if isinstance(event, Ready))
        # Unlike a step's healing, this starts no new deadline.
        context.anchors.after_past_event(ready, heal_at_s, context.cluster.faults.heal_all, "all faults are healed")
