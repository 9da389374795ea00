"""Runs a scenario in a forked pytest process, in which its first step continues a template instead of booting.

The run is the same as one from cold, so this is done only where it saves time and where nothing can get lost with the
process. The reports go back to pytest as they would from a pytest-xdist worker.
"""

from __future__ import annotations

import contextlib
import signal
import warnings
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Literal

import pytest
from _pytest.runner import runtestprotocol

from fenceline.core.errors import FencelineError
from fenceline.core.repetition import boot_repetition, repetition_seed
from fenceline.host.fork import ForkDied, InterruptedWithResult
from fenceline.model.load import TopologyError
from fenceline.report.allure_bridge import adopt_result, current_test
from fenceline.scenario.feature_file import cluster_key, steps_of
from fenceline.scenario.foreign_code import has_foreign_code, is_interactive, outlasts_scenario
from fenceline.scenario.gates import gates_of
from fenceline.scenario.names import is_scenario, repetition_of
from fenceline.scenario.options import option, project_of
from fenceline.scenario.pool import ClusterPool
from fenceline.scenario.step_requirements import topology_of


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
    if not _can_fork(item, pool.is_kept):
        return False
    try:
        folders, settings = project_of(config).topologies, option(config, "set")
        topology = topology_of(steps_of(item)[:1], folders, option(config, "release"), settings)
    except (FencelineError, TopologyError):  # the scenario will report it
        return False
    seed = boot_seed_of(item)
    if topology is None or pool.has_template(topology, seed):
        return topology is not None
    return _is_needed_again(item, nextitem, pool) and pool.make_template(topology, seed)


def _is_needed_again(item: pytest.Item, nextitem: pytest.Item | None, pool: ClusterPool) -> bool:
    if nextitem is None or not is_scenario(nextitem):
        return pool.is_kept
    if not _can_fork(nextitem, pool.is_kept):
        return False
    return (cluster_key(nextitem), boot_seed_of(nextitem)) == (cluster_key(item), boot_seed_of(item))


def _can_fork(item: pytest.Item, is_kept: bool = False) -> bool:
    config = item.config
    if not steps_of(item) or item.get_closest_marker("skip"):
        return False
    if is_interactive(config) or option(config, "keep-on-failure") or option(config, "rebuild"):
        return False
    # What the project's own steps store is lost with the process, which is harmless if nothing can look at it later.
    is_alone = is_kept and len(item.session.items) == 1 and not outlasts_scenario(item)
    return is_alone or not has_foreign_code(item)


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
