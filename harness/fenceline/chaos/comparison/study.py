"""Plans and runs a comparison: both sides of each scenario with the same seeds, and then the rollout."""

from __future__ import annotations

import itertools
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from importlib.metadata import version
from pathlib import Path
from typing import Any

from fenceline.chaos.comparison.change import Change, Route, contents
from fenceline.chaos.comparison.recorder import Listed
from fenceline.chaos.comparison.result import ChangeEffect, Comparison, Row, Side
from fenceline.chaos.comparison.runs import Session, collect
from fenceline.chaos.experiment import trial_seed
from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.paths import replace_file
from fenceline.model.installation.provision_cache import tree_hash
from fenceline.model.private_files import make_private_folder
from fenceline.model.setting_paths import merged
from fenceline.model.topology import Topology

#: A scenario that may be worse gets further seeds, up to this many in all.
DECIDING_SEEDS = 4
#: The project's code, on which every scenario may depend.
_PROJECT_CODE = ("conftest.py", "steps", "daemons")
_MIN_HOLD_S = 30.0
_SIDES = ("before", "after")
_ROLLOUT_TITLES = {"node_by_node": "node by node", "mixed_failover": "a power cut while the versions are mixed"}
_ROLLOUT_HEAD = "import pytest\n\nfrom fenceline.api import rollout\n"
_ROLLOUT_TEST = """

@pytest.mark.fenceline({topology!r}, service={service!r}, changes={overrides!r})
def test_{name}(fenceline, fenceline_context):
    rollout.{name}(fenceline, fenceline_context.cluster.topology, {members!r}, {hold_s!r})
"""


@dataclass(frozen=True)
class Group:
    """The scenarios of one topology.

    Attributes:
        scenarios: The ``route`` begins at the cluster of the first.
        changes: By a scenario's id, the change of its topology with its overrides. Empty if the topology is not known.
        after_options: pytest's options that make the change.
    """

    scenarios: Sequence[Listed]
    changes: Mapping[str, Change]
    after_options: tuple[str, ...]
    route: Route


@dataclass(frozen=True)
class Settings:
    """What all runs of a comparison share.

    Attributes:
        root: The project's folder.
        selection: pytest's arguments that select the scenarios.
        options: pytest's options for both sides.
        times: With how many seeds, derived from ``seed``, each scenario runs at least.
        tolerance_s: The increase of a downtime that the user accepts.
    """

    root: Path
    selection: tuple[str, ...]
    options: tuple[str, ...]
    seed: int = 1
    times: int = 1
    tolerance_s: float = 0.0


class Study:
    """The comparison of ``groups``, whose runs go into ``folder``. It resumes what it finds there.

    Raises:
        ComparisonError: If pytest cannot collect the scenarios of the rollout.
    """

    def __init__(self, groups: Sequence[Group], settings: Settings, folder: Path) -> None:
        self._groups, self._settings, self._folder = groups, settings, folder
        self._seeds: dict[str, int] = {}  # by scenario, if it needs more than ``times``
        self._code = [version(DISTRIBUTION), *(tree_hash(settings.root / name) for name in _PROJECT_CODE)]
        self._inputs: dict[tuple[str, str], list[Any]] = {}
        for group in groups:
            for scenario, side in itertools.product(group.scenarios, _SIDES):
                topology = getattr(group.changes.get(scenario.id), side, None)
                self._inputs[scenario.id, side] = self._inputs_of(Path(scenario.file), topology)
        self._rollouts = [self._rollout(index, group) for index, group in enumerate(groups) if group.route.overrides]

    def run(self, progress: Callable[[str], None]) -> None:
        """Run whatever has no result yet."""
        times = self._settings.times
        for group, number in itertools.product(self._groups, range(max(times, DECIDING_SEEDS))):
            due = group.scenarios
            if number >= times:
                due = [each for each in due if self._row(group, each).finding is ChangeEffect.MAY_BE_WORSE]
                self._seeds |= {each.id: number + 1 for each in due}
            for side in _SIDES if due else ():
                progress(f"{due[0].topology or 'other scenarios'} {side} the change, seed {number + 1}")
                self._seeded(self._session(group, side, due), number).run()
        for (session, _), number in itertools.product(self._rollouts, range(times)):
            progress(f"the way there, seed {number + 1}")
            self._seeded(session, number).run()

    def result(self) -> Comparison:
        """Return the comparison of the runs so far."""
        changes: dict[str, list[str]] = {}
        omissions: list[str] = []
        not_tested: list[str] = []
        for group in self._groups:
            first = group.scenarios[0]
            omissions += [f"{first.topology}: {text}".removeprefix(": ") for text in group.route.omissions]
            if change := group.changes.get(first.id):
                changes[first.topology] = change.lines()
                not_tested += change.after.not_tested
        rows = [self._row(group, scenario) for group in self._groups for scenario in group.scenarios]
        rollout = [
            Row(title, Side(), self._side(session, scenario, self._settings.times))
            for session, titles in self._rollouts
            for scenario, title in titles.items()
        ]
        return Comparison(changes, rows, rollout, omissions, list(dict.fromkeys(not_tested)))

    def _row(self, group: Group, scenario: Listed) -> Row:
        seeds = self._seeds.get(scenario.id, self._settings.times)
        before, after = (self._side(self._session(group, side, [scenario]), scenario.id, seeds) for side in _SIDES)
        return Row(scenario.title, before, after, self._settings.tolerance_s)

    def _side(self, session: Session, scenario: str, seeds: int) -> Side:
        return Side([run for number in range(seeds) for run in self._seeded(session, number).results(scenario)])

    def _seeded(self, session: Session, number: int) -> Session:
        seed = trial_seed(self._settings.seed, number)
        return replace(session, options=(*session.options, f"--fenceline-seed={seed}"))

    def _session(self, group: Group, side: str, scenarios: Sequence[Listed]) -> Session:
        options = self._settings.options + (group.after_options if side == "after" else ())
        inputs = {scenario.id: self._inputs[scenario.id, side] for scenario in scenarios}
        return Session(self._folder / side, self._settings.selection, options, inputs)

    def _inputs_of(self, file: Path, topology: Topology | None) -> list[Any]:
        """Return what the result of a scenario in ``file`` depends on. Without a ``topology``, none is resumed."""
        cluster = [contents(topology), topology.variation.model_dump(mode="json")] if topology else secrets.token_hex()
        return [self._code, tree_hash(file), cluster]

    def _rollout(self, index: int, group: Group) -> tuple[Session, dict[str, str]]:
        """Write the tests of the way to the change of ``group``. Return their session, and their titles by id."""
        first, route = group.scenarios[0], group.route
        change = group.changes[first.id]
        # The versions are mixed only if a member can wait for the change while another has it.
        names = list(_ROLLOUT_TITLES)[: 2 if len(route.members) > 1 else 1]
        services = (*change.before.services.values(), *change.after.services.values())
        values = {
            "topology": first.topology,
            "service": first.service,
            "overrides": merged(first.overrides or {}, route.overrides),
            "members": route.members,
            # A failover budget covers the longest timeout of its stack.
            "hold_s": max(_MIN_HOLD_S, *(service.failover_budget for service in services)),
        }
        text = "".join([_ROLLOUT_HEAD, *(_ROLLOUT_TEST.format(name=name, **values) for name in names)])
        file = make_private_folder(self._folder) / f"rollout_{index + 1}.py"  # the new files may have secrets
        replace_file(file, text)
        titles = {}
        for test in collect([*self._settings.options, str(file)]).scenarios:
            titles[test.id] = f"{first.topology}: {_ROLLOUT_TITLES[test.id.rpartition('::test_')[2]]}"
        inputs = [self._inputs_of(file, change.before), contents(change.after)]
        session = Session(self._folder / "rollout", (str(file),), self._settings.options, dict.fromkeys(titles, inputs))
        return session, titles
