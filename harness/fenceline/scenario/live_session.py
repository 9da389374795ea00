"""The hooks of a pytest session whose scenarios run on an attached cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from fenceline.core.errors import FencelineError
from fenceline.model.load import TopologyError
from fenceline.scenario.feature_file import steps_of
from fenceline.scenario.live_consent import require_consent
from fenceline.scenario.live_plan import note_skipped
from fenceline.scenario.names import is_scenario
from fenceline.scenario.options import ATTACH, option, remote_target, runs_dir
from fenceline.scenario.result_output import TerminalWriter

if TYPE_CHECKING:
    from pytest_bdd.parser import Scenario


class LiveSession:
    """A pytest plugin. Raises UsageError if the options of ``config`` do not suit a real cluster."""

    def __init__(self, config: pytest.Config) -> None:
        is_parallel = getattr(config.option, "numprocesses", None) or remote_target(config)
        if is_parallel or option(config, "keep-on-failure"):
            raise pytest.UsageError(
                f"fenceline: --driver={ATTACH} runs one scenario at a time from this host, and always undoes its "
                "faults: leave out -n, --scheduler and --keep-on-failure"
            )

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if is_scenario(item) and not steps_of(item):
            pytest.skip(
                "a real cluster runs only Gherkin scenarios, whose faults can be shown before the first is injected"
            )

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        """Print no letter for a skipped scenario, which has a line of its own."""
        return ("skipped", "", "SKIPPED") if report.skipped else None

    @pytest.hookimpl(tryfirst=True)
    def pytest_bdd_before_scenario(self, request: pytest.FixtureRequest, scenario: Scenario) -> None:
        if is_scenario(request.node):
            _prepare(request, scenario)


def _prepare(request: pytest.FixtureRequest, scenario: Scenario) -> None:
    """Make the attached cluster ready for ``scenario``, or skip that. End the session if the cluster is not ready."""
    config, write = request.config, TerminalWriter(request.config)
    try:
        pool = request.getfixturevalue("fenceline_pool")
        plan = pool.plan(scenario.steps)
        if plan.refusal:
            write(f"not run: {scenario.name}: {plan.refusal}")
            if option(config, "live"):
                note_skipped(runs_dir(config), scenario.name, plan.refusal)
            pytest.skip(plan.refusal)
        if not option(config, "live"):
            write("\n    ".join((f"would run: {scenario.name}", *plan.lines)))
            pytest.skip("a dry run: add --live to inject the faults")
        require_consent(request.session, pool)
        pool.prepare()
    except (FencelineError, TopologyError) as error:
        request.session.shouldfail = f"fenceline: {error}"
        pytest.skip("the cluster is not ready")
