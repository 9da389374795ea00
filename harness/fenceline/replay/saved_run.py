"""Loads a saved run, checks that it can be reproduced here, and runs it again."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.schedule import SCHEDULE_FILE, check_topology_path, load_schedule
from fenceline.core.errors import FencelineError
from fenceline.core.places import shipped
from fenceline.core.project import Project, ini_words
from fenceline.core.trust import ALLOW_EXECUTABLE
from fenceline.machines.drivers import DRIVERS, is_repeatable, repeatable_driver
from fenceline.machines.image.guest_image import ensure_image
from fenceline.model.host_access import image_paths, is_inside, named_folders, path_problem, project_files
from fenceline.model.load import (
    TOPOLOGY_DIR,
    check_executable,
    check_paths,
    load_run_topology,
    parse_topology,
    read_run_topology,
)
from fenceline.model.run_folder import (
    MAX_EVENT_LOG_BYTES,
    AlteredRunError,
    check_hashes,
    read_run_facts,
    read_run_file,
    run_file,
)
from fenceline.model.saved_secrets import hidden_fields, reveal
from fenceline.model.stored_data import FormatError
from fenceline.model.topology import Topology
from fenceline.report.explanation.commands import pytest_options
from fenceline.scenario.options import FEATURES_INI
from fenceline.scenario.run import software_fingerprint

#: The parts of a saved topology from which images are built, and its commands for the host.
_USED_FIELDS = frozenset(("guest", "upgrade", "command"))


class NotReplayableError(FencelineError):
    """The run cannot be reproduced. The message says why, and what to do."""

    status = 2


@dataclass(frozen=True)
class SavedRun:
    """The run in ``folder``. ``facts`` is the content of its run.json, and ``lines`` its event log."""

    folder: Path
    facts: dict[str, Any]
    lines: tuple[str, ...]

    @property
    def driver(self) -> str:
        """The name of the driver that it used."""
        return self.facts.get("driver_used", self.facts.get("driver", "?"))


def load_saved(folder: Path) -> SavedRun:
    """Load the run in ``folder``.

    Raises:
        AlteredRunError: If it does not match its hashes.
        MissingSecretError: If it was started with a secret that is not on this host.
        NotReplayableError: If it is not a reproducible run in virtual time.
    """
    try:
        check_hashes(folder)
        facts = read_run_facts(folder, for_replay=True)
        lines = tuple(read_run_file(folder, "events.jsonl", MAX_EVENT_LOG_BYTES).decode().splitlines())
    except (AlteredRunError, FormatError):
        raise
    except (OSError, ValueError) as error:
        raise NotReplayableError(f"{folder}: no saved run: {getattr(error, 'strerror', None) or error}") from error
    # The other secrets come from the project's topology and feature, as in the first run.
    facts |= reveal({key: facts[key] for key in ("origin", "variation") if key in facts}, folder)
    saved = SavedRun(folder, facts, lines)
    if saved.driver not in DRIVERS or not is_repeatable(saved.driver):
        raise NotReplayableError(
            f"{folder}: it used the driver {saved.driver}, but only a run in virtual time "
            f"(--driver={repeatable_driver()}) can be replayed"
        )
    if facts.get("reused"):
        raise NotReplayableError(
            f"{folder}: it reused the cluster of earlier episodes (--keep): run its schedule with `fenceline chaos "
            "replay`"
        )
    return saved


def saved_topology(saved: SavedRun) -> Topology:
    """Return the run's topology, with the secrets in what a replay builds from it or compares with the project's.

    Raises:
        MissingSecretError: If they are not on this host.
    """
    raw = read_run_topology(saved.folder, for_replay=True)
    if any(_USED_FIELDS.intersection(field.split(".")) for field in hidden_fields(raw)):
        raw = reveal(raw, saved.folder)
    return parse_topology(raw, str(saved.folder / "topology.yaml"))


def check_trust(saved: SavedRun, project: Project) -> None:
    """Check that the run brings no code and no host files into ``project``. Call it before ``differences``.

    Raises:
        ProjectError: If the run folder itself would be the project.
        MissingSecretError: See ``saved_topology``.
        TopologyError: If its topology has a field with code to run, or an image path, that the user has not allowed.
    """
    project.check_outside(saved.folder)
    topology, file = saved_topology(saved), saved.folder / "topology.yaml"
    check_executable(topology, file, project.topologies, str(file))
    # stack.config and the resources' files are not checked: a replay always takes them from the project's topology.
    check_paths(image_paths(topology), named_folders(saved.folder, project.topologies), str(file))


def differences(saved: SavedRun, topology: Topology, progress: Callable[[str], None]) -> list[str]:
    """Return a line for each difference between this installation and the one that made the run of ``topology``.

    The topology must be trusted: its images are built first, because only then are their packages known.

    Raises:
        ImageError: If an image is missing and cannot be built.
    """
    for guest in topology.guests:
        ensure_image(progress, guest, topology.package_groups)
    fingerprint = software_fingerprint(saved.driver, topology)
    current, recorded = _versions(fingerprint), _versions(saved.facts)
    remedies = {
        "code": "Fenceline's own code: check out the version that made the run",
        "kernel": "the virtual machines' kernel: check out its recipe, set FENCELINE_KERNEL_VERSION to its version, "
        "then run fenceline kernel build",
        "image": "the guest image: check out its recipe, then run fenceline image build; or the run used --deb",
    }
    if topology.installer.keeps_disks:
        remedies["image"] = "the provisioned disks: a run replays only from those that it used"
    lines = [
        f"{remedy} (then {recorded.get(name)}, here {current[name]})"
        for name, remedy in remedies.items()
        if recorded.get(name) != current[name]
    ]
    then, here = saved.facts.get("packages", {}), fingerprint["packages"]
    if then != here:
        changes = ", ".join(
            f"{name} (then {then.get(name, 'absent')}, here {here.get(name, 'absent')})"
            for name in sorted({*then, *here})
            if then.get(name) != here.get(name)
        )
        lines.append(f"packages: {changes}: import the other host's cache into an empty FENCELINE_CACHE")
    return lines


def changed_files(saved: SavedRun, project: Project) -> list[str]:
    """Return a line for each file of ``project`` that the run put on its nodes, and that has changed since.

    A run from another checkout names paths that may not be read here. Its replay diverges at ``scenario.begin``.
    """
    lines, folders = [], [*named_folders(None, project.topologies), TOPOLOGY_DIR]
    for _, files in project_files(load_run_topology(saved.folder)):
        try:
            if path_problem(files.source, folders) is None and files.current_hash() != files.sha256:
                lines.append(f"the content or modes of {files.source}: check out the version that made the run")
        except FencelineError as error:
            lines.append(f"the application's files: {error}")
    return lines


def _versions(facts: dict[str, Any]) -> dict[str, str]:
    return {"code": facts.get("code", "unknown"), **(facts.get("versions") or {})}


def run_again(
    saved: SavedRun, project: Project, scratch: Path, watch: Callable[[Any], None], log_progress: Callable[[str], None]
) -> None:
    """Run the saved scenario or schedule again.

    Args:
        scratch: Where the new run folder goes.
        watch: Called with the ``ClusterPool``, which will create the cluster, before anything starts.
        log_progress: Receives each line of progress.

    Raises:
        NotReplayableError: If its scenario or schedule is missing.
        KeyboardInterrupt: If the user ended the replay.
    """
    # "origin" says where the run came from. For a scenario, it is pytest's test id.
    if missing := [key for key in ("origin", "seed") if saved.facts.get(key) is None]:
        raise NotReplayableError(f"{saved.folder / 'run.json'} has no {missing[0]}: run the scenario again")
    file, is_test = run_file(saved.folder, SCHEDULE_FILE), re.search(r"\.(feature|py)::", saved.facts["origin"])
    if file.is_file() and not is_test:  # a scenario's chaos step saves a schedule too
        schedule = load_schedule(file)
        check_topology_path(schedule, file, project.topologies)
        with episode_runner(scratch, project, saved.driver, None, None, log_progress) as runner:
            watch(runner.pool)
            runner.run(schedule, saved.facts["origin"])
    else:
        _run_scenario(saved, project, scratch, watch)


def feature_file(file: str, project: Project, folder: Path) -> Path:
    """Return the path of the run's feature ``file``.

    It is relative to the project. For a feature outside the project, pytest's root was a parent of the run ``folder``.
    """
    return next(
        (base / file for base in (project.root, *folder.absolute().parents) if os.path.isfile(base / file)), Path(file)
    )


def trusted_test(origin: str, project: Project, folder: Path) -> str:
    """Return the test id ``origin`` of the run in ``folder``, with the absolute path of its feature.

    Raises:
        NotReplayableError: If the feature is missing or not trusted. pytest executes each conftest.py on its path.
    """
    file, _, test = origin.partition("::")
    path = feature_file(file, project, folder)
    if path.suffix not in (".feature", ".py") or not os.path.isfile(path):
        raise NotReplayableError(
            f"{folder / 'run.json'}: origin: the feature {file!r} is not there: call this in the "
            "project that it belongs to"
        )
    path = Path(os.path.abspath(path))
    names = "features", "tests", *ini_words(project.root, FEATURES_INI)
    feature_folders = [project.root / name for name in names]
    is_project_feature = any(
        path.is_relative_to(os.path.abspath(known)) for known in (*feature_folders, shipped("features"))
    )
    is_trusted = is_project_feature and not is_inside(path.parent, [folder])
    if not is_trusted and not ALLOW_EXECUTABLE.is_given:
        raise NotReplayableError(
            f"{folder / 'run.json'}: origin: {path} is not among your project's features, and pytest "
            f"would run the conftest.py files above it: if you trust them, give "
            f"--{ALLOW_EXECUTABLE.name}"
        )
    return f"{path}::{test}"


def variation_options(saved: SavedRun) -> list[str]:
    """Return the ``--fenceline-set`` options of a scenario's run.

    Raises:
        NotReplayableError: If they are not trusted. A setting may name a command to run.
    """
    options = [f"--fenceline-set={setting}" for setting in saved.facts.get("variation", ())]
    if options and not ALLOW_EXECUTABLE.is_given:
        raise NotReplayableError(
            f"{saved.folder / 'run.json'}: variation: the run changed its topology with {shlex.join(options)}: if you "
            f"trust that, give --{ALLOW_EXECUTABLE.name}"
        )
    return options


def _run_scenario(saved: SavedRun, project: Project, scratch: Path, watch: Callable[[Any], None]) -> None:
    import pytest

    class Watcher:
        """A pytest plugin that passes the cluster pool to ``watch`` as soon as it is created."""

        was_ended = False

        @pytest.hookimpl(wrapper=True)
        def pytest_fixture_setup(self, fixturedef: Any) -> Any:
            value = yield
            if fixturedef.argname == "fenceline_pool":
                watch(value)
            return value

        @pytest.hookimpl(wrapper=True)
        def pytest_runtestloop(self) -> Any:
            try:
                return (yield)
            except KeyboardInterrupt:  # pytest would print it with a traceback
                self.was_ended = True
                return True

    release = load_run_topology(saved.folder).guest.release
    origin = saved.facts["origin"]
    test = trusted_test(origin, project, saved.folder)
    os.chdir(project.root)
    status = pytest.main(
        [
            test,
            "-qq",  # without the closing "no tests ran" of a replay that the user ended
            "-s",
            "--color=no",  # the command escapes control characters
            "--disable-warnings",
            "-p",
            "no:cacheprovider",
            *pytest_options(saved.facts, release),
            *variation_options(saved),
            f"--fenceline-runs-dir={scratch}",
            f"--fenceline-history={scratch}/history.sqlite",
        ],
        plugins=[watcher := Watcher()],
    )
    if watcher.was_ended or status == pytest.ExitCode.INTERRUPTED:
        raise KeyboardInterrupt
    if status in (pytest.ExitCode.USAGE_ERROR, pytest.ExitCode.NO_TESTS_COLLECTED):
        raise NotReplayableError(f"the scenario {origin} is not there: call this in the project that it belongs to")
