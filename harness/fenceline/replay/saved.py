"""A saved run that is to be played again: what it was played with, and how it is played."""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fenceline.chaos.schedule import SCHEDULE, check_topology_path, load_schedule
from fenceline.chaos.local_runner import episode_runner
from fenceline.core.errors import FencelineError
from fenceline.core.places import shipped
from fenceline.core.project import Project, ini_paths
from fenceline.core.trust import ALLOW_EXECUTABLE
from fenceline.machines.drivers import DRIVERS, is_repeatable, repeatable_driver
from fenceline.model.host_access import image_paths, is_inside, named_folders
from fenceline.model.load import check_executable, check_paths, load_run_topology
from fenceline.model.run_folder import MAX_EVENT_LOG_BYTES, read_run_facts, read_run_file, run_file
from fenceline.scenario.options import FEATURES_INI
from fenceline.scenario.run import played_with


class NotRepeatable(FencelineError):
    """It can't be had again: the text says why, and what to do."""

    status = 2


@dataclass(frozen=True)
class Saved:
    """The run in ``folder``; ``facts`` are its run.json, ``lines`` its event log."""

    folder: Path
    facts: dict[str, Any]
    lines: tuple[str, ...]

    @property
    def driver(self) -> str:
        """The driver of its machines."""
        return self.facts.get("driver_used", self.facts.get("driver", "?"))


def load_saved(folder: Path) -> Saved:
    """The run in ``folder``.

    Raises:
        NotRepeatable: it is no saved run in virtual time.
    """
    try:
        facts = read_run_facts(folder)
        lines = tuple(read_run_file(folder, "events.jsonl", MAX_EVENT_LOG_BYTES).decode().splitlines())
    except (OSError, ValueError) as error:
        raise NotRepeatable(f"{folder}: no saved run: {getattr(error, 'strerror', None) or error}") from error
    saved = Saved(folder, facts, lines)
    if saved.driver not in DRIVERS or not is_repeatable(saved.driver):
        raise NotRepeatable(f"{folder}: its machines were of the driver {saved.driver}: only a run in virtual time "
                            f"(--driver={repeatable_driver()}) can be had again")
    if facts.get("reused"):
        raise NotRepeatable(f"{folder}: other scenarios had used its cluster before (--fenceline-reuse): play the "
                            "scenario again without that option")
    if "code" not in facts:
        raise NotRepeatable(f"{folder}: it does not say by which code it was played: it is of an older "
                            "version of Fenceline; play the scenario again")
    return saved


def check_trust(saved: Saved, project: Project) -> None:
    """Check that the run brings no code and no host files into ``project``. Call it before ``differences``.

    Raises:
        ProjectError: If the run folder itself would be the project.
        TopologyError: If its topology has an executable field or an image path that was not allowed.
    """
    project.check_outside(saved.folder)
    topology, file = load_run_topology(saved.folder), saved.folder / "topology.yaml"
    check_executable(topology, file, project.topologies, str(file))
    # stack.config is left out: a replay takes it from the project's topology, wherever the run had it
    check_paths(image_paths(topology), named_folders(saved.folder, project.topologies), str(file))


def differences(saved: Saved) -> list[str]:
    """What this installation has otherwise than the run had, a line each: then its course need not be the same.

    Raises:
        TopologyError: the run's own can't be read.
    """
    here, then = map(_that_plays, (
        played_with(saved.driver, load_run_topology(saved.folder)), saved.facts))
    out = {"code": "Fenceline's own code: check out the version that played it",
           "kernel": "the virtual machines' kernel: check out its recipe, then fenceline kernel build",
           "image": "the guest image: check out its recipe, then fenceline image build; or it was "
                    "played with packages of yours (--deb)"}
    return [f"{text} (then {then.get(name)}, here {here[name]})" for name, text in out.items()
            if then.get(name) != here[name]]


def _that_plays(facts: dict[str, Any]) -> dict[str, str]:
    return {"code": facts["code"], **(facts.get("versions") or {})}


def play(saved: Saved, project: Project, scratch: Path, watch: Callable[[Any], None],
         say: Callable[[str], None]) -> None:
    """Plays it once more, with run folders below ``scratch``; ``watch`` is given the pool before anything happens, and
    ``say`` takes a line of progress.

    Raises:
        NotRepeatable: its scenario or schedule is not there.
        KeyboardInterrupt: somebody ended it.
    """
    if missing := [key for key in ("origin", "seed") if saved.facts.get(key) is None]:
        raise NotRepeatable(f"{saved.folder / 'run.json'} has no {missing[0]}: run the scenario again")
    file = run_file(saved.folder, SCHEDULE)
    if file.is_file():
        schedule = load_schedule(file)
        check_topology_path(schedule, file, project.topologies)
        with episode_runner(scratch, project, saved.driver, None, None, say) as stage:
            watch(stage.pool)
            stage.run(schedule, saved.facts["origin"])
    else:
        _play_scenario(saved, project, scratch, watch)


def feature_file(file: str, project: Project, folder: Path) -> Path:
    """The feature ``file`` of the run in ``folder``: in the project; or, if it lay outside, above the run folder, as
    pytest then took the folder that has both for its root."""
    return next((base / file for base in (project.root, *folder.absolute().parents)
                 if os.path.isfile(base / file)), Path(file))


def _trusted_feature(file: str, project: Project, folder: Path) -> Path:
    """Return the absolute path of the run's feature. pytest executes the conftest.py and pytest.ini on that path."""
    path = feature_file(file, project, folder)
    if path.suffix != ".feature" or not os.path.isfile(path):
        raise NotRepeatable(f"{folder / 'run.json'}: origin: the feature {file!r} is not there: call this in the "
                            "project that it belongs to")
    path = Path(os.path.abspath(path))
    own = [project.root / name for name in ("features", *ini_paths(project.root, FEATURES_INI))]
    is_own = any(path.is_relative_to(os.path.abspath(known)) for known in (*own, shipped("features")))
    if (not is_own or is_inside(path.parent, [folder])) and not ALLOW_EXECUTABLE.is_given:
        raise NotRepeatable(f"{folder / 'run.json'}: origin: {path} is not among your project's features, and pytest "
                            f"would run the conftest.py files above it: if you trust them, give "
                            f"--{ALLOW_EXECUTABLE.name}")
    return path


def _play_scenario(saved: Saved, project: Project, scratch: Path, watch: Callable[[Any], None]) -> None:
    import pytest

    class Watcher:
        """Hands out the pool as soon as there is one."""

        @pytest.hookimpl(wrapper=True)
        def pytest_fixture_setup(self, fixturedef: Any) -> Any:
            made = yield
            if fixturedef.argname == "fenceline_pool":
                watch(made)
            return made

    release = load_run_topology(saved.folder).guest.release
    origin, repetition = saved.facts["origin"], saved.facts.get("repetition", 1)
    again = [f"--fenceline-repeat={repetition}"] if re.search(rf"[\[-]{repetition}\]$", origin) else []
    if "point_ns" in saved.facts:
        again.append(f"--fenceline-point={saved.facts['point_ns']}")
    file, _, test = origin.partition("::")
    feature = _trusted_feature(file, project, saved.folder)
    os.chdir(project.root)
    status = pytest.main([
        f"{feature}::{test}", "-q", "-s", "--no-header", "-p", "no:cacheprovider",
        f"--fenceline-driver={saved.driver}", *again,
        f"--fenceline-release={release}",
        f"--fenceline-seed={saved.facts['seed'] - repetition + 1}", f"--fenceline-runs-dir={scratch}",
        f"--fenceline-history={scratch}/history.sqlite"], plugins=[Watcher()])
    if status == pytest.ExitCode.INTERRUPTED:
        raise KeyboardInterrupt
    if status in (pytest.ExitCode.USAGE_ERROR, pytest.ExitCode.NO_TESTS_COLLECTED):
        raise NotRepeatable(f"the scenario {origin} is not there: call this in the project that it belongs to")
