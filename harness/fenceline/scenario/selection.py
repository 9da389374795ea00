"""Which of the collected scenarios run: the project's default suite, one shard, and the repetitions that fit."""

from __future__ import annotations

import re
from collections.abc import Generator, Iterable, Sequence
from typing import Any

import pytest

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.repetition import OUT_OF_TIME
from fenceline.scenario.gates import gates_of
from fenceline.scenario.names import is_scenario, own_repeat_count, repetition_of
from fenceline.scenario.options import DEFAULT_TAG_INI, FEATURES_INI, option

_NOTES = "fenceline_selection"  # in the output of an xdist worker


class Selection:
    """A pytest plugin that leaves tests out, and says so at the end of the session."""

    def __init__(self, config: pytest.Config, clock: Clock = HOST_CLOCK) -> None:
        if option(config, "shard") and config.getoption("lf", False):
            raise pytest.UsageError("fenceline: --fenceline-shard would leave out failures: use --lf without it")
        self._config, self._clock, self._start_s = config, clock, clock.now()
        self._notes: list[str] = getattr(config, "workeroutput", {}).setdefault(_NOTES, [])

    @pytest.hookimpl(wrapper=True, trylast=True)  # before --lf filters the result
    def pytest_make_collect_report(self) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
        """Make ``--lf`` run a scenario again whose failure has the id of no test, such as that of a gate."""
        report = yield
        if failures := _last_failures(self._config) - {node.nodeid for node in report.result}:
            last_failed: Any = self._config.pluginmanager.get_plugin("lfplugin")
            for item in report.result:
                if isinstance(item, pytest.Item) and is_scenario(item) and _has_failed(item, failures):
                    failure = pytest.TestReport(item.nodeid, item.location, {}, "failed", None, "call")
                    last_failed.pytest_runtest_logreport(failure)
        return report

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None]:
        """Select from the tests that ``-k``, ``-m`` and other plugins have left."""
        result = yield
        config = self._config
        is_chosen = option(config, "all") or any(config.getoption(name, None) for name in ("keyword", "markexpr"))
        if (tag := config.getini(DEFAULT_TAG_INI)) and not is_chosen:
            kept = [item for item in items if not is_scenario(item) or item.get_closest_marker(tag) or _is_named(item)]
            if len(kept) < len(items) and not any(map(is_scenario, kept)):
                raise pytest.UsageError(
                    f"fenceline: {config.inipath}: {DEFAULT_TAG_INI}: no scenario has the tag {tag!r}: "
                    "write a tag of your features, without its @"
                )
            self._keep(items, kept, f"scenarios without @{tag} were left out; --fenceline-all runs them too")
        if shard := option(config, "shard"):
            self._keep(items, _shard(items, *shard), "scenarios were left to the other shards")
        if option(config, "time-budget") is not None:
            items.sort(key=_optional_round)
        return result

    def _keep(self, items: list[pytest.Item], kept: list[pytest.Item], reason: str) -> None:
        if others := set(items) - set(kept):
            self._config.hook.pytest_deselected(items=[item for item in items if item in others])
        if scenarios := {_test_id(item) for item in others if is_scenario(item)}:
            self._notes.append(f"fenceline: {len(scenarios)} {reason}")
        items[:] = kept

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> None:
        """Skip an optional repetition once the time budget is used up."""
        budget_s = option(self._config, "time-budget")
        if budget_s is not None and _optional_round(item) and self._clock.now() - self._start_s >= budget_s:
            item.add_marker(pytest.mark.skip(reason=OUT_OF_TIME))

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Take the notes of an xdist worker, because the controller collects nothing."""
        self._notes = getattr(node, "workeroutput", {}).get(_NOTES, self._notes)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Say how much did not run."""
        for note in self._notes:
            terminalreporter.write_line(note)
        if count := sum(OUT_OF_TIME in str(report.longrepr) for report in terminalreporter.stats.get("skipped", ())):
            terminalreporter.write_line(f"fenceline: {count} repetitions were skipped, because {OUT_OF_TIME}")


def _last_failures(config: pytest.Config) -> set[str]:
    """Return the ids that ``--lf`` asks for. Without that option there are none."""
    return set(config.cache.get("cache/lastfailed", {})) if config.getoption("lf", False) else set()


def _has_failed(item: pytest.Item, failures: Iterable[str]) -> bool:
    # The id of a failure may also have a repetition's number, a sweep's point or a gate.
    return any(re.match(re.escape(item.nodeid.partition("[")[0]) + r"\b", failure) for failure in failures)


def _is_named(item: pytest.Item) -> bool:
    """Return whether an argument names ``item``, its file, or a folder with only a part of the features."""
    config = item.config
    if _has_failed(item, _last_failures(config)):
        return True
    suites = [path.resolve() for path in (*config.getini(FEATURES_INI), config.rootpath / "features")]
    for argument in config.option.file_or_dir:
        name, _, test = argument.partition("::")
        path, own = (config.invocation_params.dir / name).resolve(), item.nodeid.partition("::")[2]
        has_all_features = any(suite.is_relative_to(path) for suite in suites)
        is_this_test = test in ("", own) or own.startswith((f"{test}[", f"{test}::"))
        if not has_all_features and is_this_test and item.path.resolve().is_relative_to(path):
            return True
    return False


def _test_id(item: pytest.Item) -> str:
    """Return the id that all repetitions of a scenario share."""
    from fenceline.model.run_folder import without_repetition

    return without_repetition(item.nodeid) if repetition_of(item) else item.nodeid


def _shard(items: Sequence[pytest.Item], number: int, count: int) -> list[pytest.Item]:
    """Return the part ``number`` of ``count``. Neighbours stay together, because they share clusters and images."""
    tests = sorted(set(map(_test_id, items)))  # another plugin may shuffle the items differently in each job
    own = set(tests[(number - 1) * len(tests) // count : number * len(tests) // count])
    return [item for item in items if _test_id(item) in own]


def _optional_round(item: pytest.Item) -> int:
    """Return the number of a repetition that only ``--fenceline-repeat`` asks for, or 0 for any other test."""
    if (repetition := repetition_of(item)) is None:
        return 0
    required = max([own_repeat_count(item), *(gate.min_runs for gate in gates_of(item))])
    return repetition if repetition > required else 0
