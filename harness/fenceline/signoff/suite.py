"""A project's scenarios: listing them and running them, each in a pytest process of its own."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from pydantic import TypeAdapter

from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import confined, replace_file
from fenceline.core.terminal import printable
from fenceline.scenario.gates import Gate

#: The suite that `adopt` generates, and the feature with which it only starts the cluster.
FEATURE, BRING_UP_FEATURE = "features/acceptance.feature", "features/0-bring-up.feature"
BRING_UP_TITLE = "The cluster comes up"
#: The folders in a report's folder for the runs on virtual machines, and for those on the real cluster.
RUNS, LIVE = "runs", "live"
_PLUGIN = ("-p", "fenceline.signoff.pytest_plugin")
_NO_TESTS_STATUS = 5


@dataclass(frozen=True)
class PlannedScenario:
    """A Gherkin scenario, one row of an outline, or a test in Python, with all its repetitions.

    Attributes:
        id: pytest's id, without the number of the repetition.
        title: The name that its runs have. The rows of an outline may share it.
        label: Its name in the report.
        topology: The file of its topology, or "" if only a run can tell.
        definition: See ``provenance.definition_hash``.
        runs: The number of repetitions that its tags require.
    """

    id: str
    title: str
    label: str
    topology: str
    definition: str
    requirements: tuple[str, ...] = ()
    runs: int = 1
    gates: tuple[Gate, ...] = ()
    has_overrides: bool = False
    is_expected_to_fail: bool = False

    @property
    def file(self) -> str:
        """Its file, relative to the project."""
        return self.id.partition("::")[0]

    @property
    def is_for_real_cluster(self) -> bool:
        """Whether ``--live`` runs it. A project's other scenarios may have been written only for a virtual copy."""
        return self.file == FEATURE or bool(self.requirements)


PLAN = TypeAdapter(list[PlannedScenario])


def collect_scenarios(project: Path) -> list[PlannedScenario]:
    """Return all scenarios of ``project``, also those that its settings deselect, or ignore in features/.

    Raises:
        FencelineError: If pytest cannot collect them.
    """
    with tempfile.TemporaryDirectory() as scratch:
        plan = Path(scratch, "plan.json")
        options = ("--collect-only", "-qq", "--fenceline-all", "--fenceline-repeat=0", f"--signoff-plan={plan}")
        command = _pytest_command(*_PLUGIN, *options)
        result = subprocess.run(command, cwd=project, capture_output=True, text=True, errors="replace", check=False)
        if result.returncode not in (0, _NO_TESTS_STATUS) or not plan.is_file():
            output = printable((result.stdout + result.stderr).strip()[-3000:])
            raise FencelineError(f"pytest cannot collect the scenarios of {project}, so correct this first:\n{output}")
        scenarios = PLAN.validate_json(plan.read_bytes())
        return [each for each in scenarios if (each.file, each.title) != (BRING_UP_FEATURE, BRING_UP_TITLE)]


def run_scenarios(project: Path, scenarios: Sequence[PlannedScenario], runs: Path, options: Sequence[str]) -> int:
    """Run ``scenarios`` with pytest's ``options``, save them in ``runs``, and return pytest's exit status."""
    files = list(dict.fromkeys(scenario.file for scenario in scenarios))
    with tempfile.TemporaryDirectory() as scratch:
        chosen = Path(scratch, "chosen.json")
        chosen.write_bytes(PLAN.dump_json(list(scenarios)))
        return run_pytest(project, files, runs, [*_PLUGIN, "--fenceline-all", f"--signoff-only={chosen}", *options])


def run_pytest(project: Path, tests: Sequence[str], runs: Path, options: Sequence[str]) -> int:
    """Run the ``tests`` of ``project`` with pytest's ``options``, save them in ``runs``, and return the exit status."""
    command = _pytest_command(*tests, f"--fenceline-runs-dir={runs.absolute()}", *options)
    with subprocess.Popen(command, cwd=project) as process:
        try:
            return process.wait()
        except KeyboardInterrupt:  # pytest has got it too, and must not be killed while it undoes its faults
            with uninterrupted():
                process.wait()
            raise


def _pytest_command(*arguments: str) -> list[str]:
    # If this process is killed, pytest and its clusters must stop too.
    return ["setpriv", "--pdeathsig", "TERM", sys.executable, "-m", "pytest", *arguments]


def create_report_folder(project: Path) -> Path:
    """Create and return the folder for the runs and the report of one acceptance run."""
    folder = confined(project, f"reports/acceptance-{datetime.now(UTC).strftime('%Y%m%dT%H%M%S')}")
    folder.mkdir(parents=True, exist_ok=True)
    replace_file(folder / ".gitignore", "*\n")  # the report quotes the input
    return folder
