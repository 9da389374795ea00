"""Sets up a runner for episodes (runs of a chaos schedule), with its own cluster pool on this host."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from fenceline.bring_up.cluster import ClusterOptions
from fenceline.chaos.episode import EpisodeRunner
from fenceline.core.errors import HostError
from fenceline.core.progress import Progress
from fenceline.core.project import Project
from fenceline.faults.requirements import local_environment, unmet_requirements
from fenceline.machines.drivers import driver_names
from fenceline.scenario.pool import ClusterPool


@contextmanager
def episode_runner(
    folder: Path,
    project: Project,
    driver: str,
    uri: str | None,
    history: Path | None,
    log_progress: Callable[[str], None],
    is_soak: bool = False,
    time_scale: float | None = None,
) -> Iterator[EpisodeRunner]:
    """Yield a runner for machines of ``driver``. Its clusters are removed when the block ends, even on Ctrl-C.

    Args:
        folder: The parent of the run folders.
        uri: The libvirt URI, or None for a private daemon.
        history: The SQLite file in which results are recorded, if any.
        log_progress: Receives each line of progress.
        is_soak: See ``ClusterPool``.
        time_scale: See ``ClusterOptions``.

    Raises:
        HostError: If there is no such driver.
    """
    if driver not in driver_names():
        raise HostError(f"no driver {driver!r}: give --driver with one of {', '.join(driver_names())}")
    host = local_environment(driver, uri)

    def unsupported_reason(fault: str) -> str | None:
        return next(iter(unmet_requirements([fault], host)), None)

    pool = ClusterPool(ClusterOptions(driver, uri, time_scale=time_scale), Progress(log_progress), is_soak=is_soak)
    with closing(EpisodeRunner(pool, folder, project.topologies, unsupported_reason, history)) as runner:
        yield runner
