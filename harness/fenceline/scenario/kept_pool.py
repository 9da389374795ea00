"""A pool whose cluster outlasts a pytest session, and serves the next session in the same process."""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from pathlib import Path

from fenceline.bring_up.cluster import ClusterOptions
from fenceline.bring_up.guests import Guests
from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FencelineError
from fenceline.core.progress import LineWriter, Progress
from fenceline.judge.verdict import judge
from fenceline.model.event import LOG_VERSION, Ready, ScenarioBegin, ScenarioEnd
from fenceline.model.fingerprint import configuration_hash
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from fenceline.scenario.pool import ClusterPool


class KeptPool(ClusterPool):
    """Keeps a template as it is. Keeps a cluster in real time healthy, and judges it while it waits."""

    is_kept = True

    def __init__(self) -> None:
        super().__init__(ClusterOptions(), Progress())
        self._last: tuple[Topology, Path] | None = None  # the last cluster in real time, and its consoles
        self._versions: dict[str, str] = {}
        self._configuration = ""
        self._is_watched = False

    @property
    def topology(self) -> Topology | None:
        """The topology of the cluster that the next session will find, if any."""
        if self._paused is not None:
            return self._paused.topology
        return self._last[0] if self._last else None

    @property
    def template_seed(self) -> int | None:
        """The seed with which the template has formed, if there is one."""
        return self._paused.info.first_seed if self._paused else None

    def begin_session(self, options: ClusterOptions, snapshots: bool, write_line: LineWriter, is_quiet: bool) -> None:
        """Serve another session. The cluster is taken down unless that session could have built the same one."""
        self.progress.restart(write_line, is_quiet)
        self._failed_starts, self._failed_template, self._last = {}, None, None
        if reason := self._reason_to_rebuild(options, snapshots):
            self.progress.notice(f"the kept cluster is not used, because {reason}")
            self.close()
        self.options, self._uses_snapshots, self._is_watched = options, snapshots, False
        if self._cluster is not None and self._paused is None:
            self._last = self._cluster.topology, self._cluster.consoles

    def acquire(self, topology: Topology, begin: Callable[[], None], consoles: Path, seed: int = 0) -> Cluster:
        """See ``ClusterPool.acquire``."""
        self._last, kept = None, self._cluster
        cluster = super().acquire(topology, begin, consoles, seed)
        if cluster is not kept:
            self._versions = cluster.versions()
            self._configuration = configuration_hash(topology)
        if not self.log.clock.is_repeatable:
            self._last = topology, consoles
        return cluster

    def end_session(self) -> None:
        """Leave the cluster running."""

    def prepare(self) -> None:
        """Between two sessions, do what the next scenario would wait for: move the services back, or rebuild."""
        if self._last is None or self._is_watched:
            return
        topology, consoles = self._last
        try:
            self.acquire(topology, self._begin_log, Path(tempfile.mkdtemp(prefix="consoles-", dir=consoles.parent)))
        except (FencelineError, OSError):  # the next scenario will fail in the same way, and keep the evidence
            self.close()
            return
        self._watch()

    def check(self) -> None:
        """Between two sessions, take the cluster down if it has violated an invariant. Otherwise shorten its log."""
        if self._violation():
            self.close()
        elif self._is_watched and self._cluster is not None:
            self._begin_log()
            self._cluster.baseline()
            self._watch()

    def _begin_log(self) -> None:
        self.log.switch(None)
        self.log.add(ScenarioBegin(version=LOG_VERSION, name="kept"))

    def _watch(self) -> None:
        self._is_watched = True
        self.log.add(Ready(time_scale=self.log.clock.time_scale, clock=self.log.clock.name))

    def _violation(self) -> str:
        """Return the invariant that the waiting cluster has violated, if any. No scenario's log will show it."""
        if not self._is_watched or self._cluster is None:
            return ""
        judgement = judge([*self.log.events(), ScenarioEnd(t_ns=self.log.clock.now_ns())], self._cluster.topology)
        return next((result.check for result in judgement.results if result.verdict is Verdict.FAIL), "")

    def _reason_to_rebuild(self, options: ClusterOptions, snapshots: bool) -> str:
        cluster = self._cluster
        if cluster is None:
            return ""
        if (options, snapshots) != (self.options, self._uses_snapshots):
            return "it was built with other options"
        if configuration_hash(cluster.topology) != self._configuration:
            return "its configuration files have changed"
        if not cluster.consoles.is_dir():
            return "the folder of its consoles was deleted"
        if violation := self._violation():
            return f"it violated an invariant while it waited: {violation}"
        try:
            guests = Guests(cluster.topology, options.debs, self.progress)
        except FencelineError:
            return "its image is gone"
        is_same = guests.images == cluster.guests.images and guests.versions(cluster.driver.name) == self._versions
        return "" if is_same else "its image or kernel has changed"
