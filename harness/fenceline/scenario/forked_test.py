"""Runs a scenario in a forked pytest process, in which its first step continues a template instead of booting.

The run is the same as one from cold, so this is done only where it saves time and where nothing can get lost with the
process. The reports go back to pytest as they would from a pytest-xdist worker.
"""

from __future__ import annotations

import contextlib
import re
import signal
import warnings
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Literal, cast

import pytest
from _pytest.runner import runtestprotocol

from fenceline.core.errors import FencelineError
from fenceline.core.repetition import boot_repetition, repetition_seed
from fenceline.faults import FAULTS
from fenceline.host.fork import ForkDied, InterruptedWithResult
from fenceline.judge.registry import all_invariants
from fenceline.model.load import TopologyError
from fenceline.report.allure_bridge import adopt_result, current_test
from fenceline.scenario.feature_checks import step_definitions
from fenceline.scenario.feature_file import cluster_key, steps_of
from fenceline.scenario.gates import gates_of
from fenceline.scenario.names import CONTEXT_FIXTURE, repetition_of
from fenceline.scenario.options import option, project_of
from fenceline.scenario.pool import ClusterPool
from fenceline.scenario.step_requirements import reader_for, readings_of, topology_of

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
#: The hooks that would be called in the forked process.
_FORKED_HOOKS = re.compile(
    r"pytest_(runtest_(setup|call|teardown|makereport)|pyfunc_call|fixture_\w+|bdd_(before|after|step)_\w+)"
)


@dataclass
class _Result:
    """All that a scenario changes in pytest."""

    reports: list[dict[str, Any]] = field(default_factory=list)
    warnings: list[tuple[str, type[Warning], str, int]] = field(default_factory=list)  # (text, category, file, line)
    should_fail: bool | str = False
    allure: Any = None
    was_interrupted: bool = False


def boot_seed_of(item: pytest.Item) -> int:
    """Return the seed with which the simulation of the scenario ``item`` forms its cluster."""
    config, repetition = item.config, repetition_of(item) or 1
    if (given := option(config, "boot-seed")) is not None:
        return int(given)
    # A percentile needs independent runs. Copies share the DC, and the state of the programs' random numbers.
    is_independent = gates_of(item) or option(config, "rebuild")
    return repetition_seed(option(config, "seed"), repetition if is_independent else boot_repetition(repetition))


def run_forked(item: pytest.Item, nextitem: pytest.Item | None, pool: ClusterPool) -> list[pytest.TestReport] | None:
    """Run the scenario ``item`` from a template. Return its reports, not yet logged, or None if it must run from cold.

    Args:
        nextitem: The test that follows. It is ``item`` itself if that will run again.
    """
    with _timer_stopped() as remaining_s:
        if not _prepare_template(item, nextitem, pool):
            pool.close()
            return None
        pool.progress(f"{item.name}: starting from a copy of the running cluster")
        try:
            with contextlib.closing(pool.fork(lambda _: _run(item, remaining_s))) as child:
                result: _Result = child.call()
        except InterruptedWithResult as interrupt:
            result = interrupt.result
            result.was_interrupted = True
        except ForkDied as error:
            pool.progress.notice(f"{error.message}: running the scenario from cold")
            pool.close()
            return None
    if result.allure is not None:
        adopt_result(result.allure)
    if result.was_interrupted:
        raise KeyboardInterrupt
    hook = item.config.hook
    for text, category, file, line in result.warnings:
        message = warnings.WarningMessage(text, category, file, line)
        arguments = {"warning_message": message, "nodeid": item.nodeid, "when": "runtest", "location": None}
        hook.pytest_warning_recorded.call_historic(kwargs=arguments)
    item.session.shouldfail = item.session.shouldfail or result.should_fail
    return [hook.pytest_report_from_serializable(config=item.config, data=data) for data in result.reports]


def tear_down(item: pytest.Item, nextitem: pytest.Item | None, report: pytest.TestReport) -> pytest.TestReport:
    """End the fixtures of earlier tests that ``nextitem`` does not need. Return the teardown report of ``item``."""
    phase: Literal["teardown"] = "teardown"
    call = pytest.CallInfo.from_call(
        lambda: item.session._setupstate.teardown_exact(nextitem), phase, reraise=KeyboardInterrupt
    )
    return pytest.TestReport.from_item_and_call(item, call) if call.excinfo else report


@contextlib.contextmanager
def _timer_stopped() -> Iterator[float]:
    """Stop pytest-timeout's timer, which a fork does not inherit, and yield its remaining seconds."""
    remaining_s, _ = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        yield remaining_s
    finally:
        signal.setitimer(signal.ITIMER_REAL, remaining_s)


def _prepare_template(item: pytest.Item, nextitem: pytest.Item | None, pool: ClusterPool) -> bool:
    config = item.config
    if not _can_fork(item):
        return False
    try:
        topology = topology_of(steps_of(item)[:1], project_of(config).topologies, option(config, "release"))
    except (FencelineError, TopologyError):  # the scenario will report it
        return False
    seed = boot_seed_of(item)
    if topology is None or pool.has_template(topology, seed):
        return topology is not None
    if nextitem is None or not _can_fork(nextitem):
        return False
    if (cluster_key(nextitem), boot_seed_of(nextitem)) != (cluster_key(item), seed):
        return False
    return pool.make_template(topology, seed)


def _can_fork(item: pytest.Item) -> bool:
    config = item.config
    if not steps_of(item) or item.get_closest_marker("skip"):
        return False
    is_interactive = option(config, "keep-on-failure") or config.getoption("usepdb") or config.getoption("trace")
    if is_interactive or config.getoption("setuponly") or option(config, "rebuild"):
        return False
    fixtures = (
        definition.func
        for name in (*cast(pytest.Function, item).fixturenames, CONTEXT_FIXTURE, "fenceline_pool")
        for definition in item.session._fixturemanager.getfixturedefs(name, item) or ()
    )
    reader = reader_for(steps_of(item), step_definitions(), project_of(config).topologies)
    steps = (reading.definition.step_func for _, reading in readings_of(steps_of(item), reader))
    hooks = (
        implementation.function
        for name, hook in vars(config.hook).items()
        if _FORKED_HOOKS.fullmatch(name)
        for implementation in hook.get_hookimpls()
    )
    # Fenceline generates the steps of a project's faults, and any invariant is checked.
    code = (*fixtures, *steps, *hooks, *FAULTS.values(), *(invariant.check for invariant in all_invariants()))
    return all(each.__module__.partition(".")[0] in _STATELESS_PACKAGES for each in code)


def _run(item: pytest.Item, timeout_s: float) -> _Result:
    """Run ``item`` in the forked process."""
    config, result = item.config, _Result()
    item.session._setupstate.stack.clear()  # the fixtures of earlier tests are for the parent to end
    signal.setitimer(signal.ITIMER_REAL, timeout_s)
    try:
        with warnings.catch_warnings(record=True) as caught:
            reports = runtestprotocol(item, log=False, nextitem=None)
        result.reports = [config.hook.pytest_report_to_serializable(config=config, report=each) for each in reports]
        result.warnings = [(str(each.message), each.category, each.filename, each.lineno) for each in caught]
    except KeyboardInterrupt:
        result.was_interrupted = True
    signal.setitimer(signal.ITIMER_REAL, 0)
    result.should_fail, result.allure = item.session.shouldfail, current_test()
    return result
