"""What a scenario's steps share: the cluster, who played which role when it began, and what happened since."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from fenceline.cluster.cluster import Cluster
from fenceline.core.clock import Clock
from fenceline.core.errors import ClusterError, ClusterSilent, FaultError, FencelineError, Timeout, Undecided
from fenceline.judge.settled import silent_for
from fenceline.model.event import Event
from fenceline.model.load import stable_name, load_with_overrides
from fenceline.model.topology import Topology
from fenceline.model.verdict import Judgement
from fenceline.scenario.anchors import Anchors
from fenceline.scenario.closing import become_whole, let_show, settle, undecided_without
from fenceline.scenario.demands import Demands
from fenceline.scenario.faults import ScenarioFaults
from fenceline.scenario.interim import InterimJudge
from fenceline.scenario.moments import Moments
from fenceline.scenario.pool import ClusterPool
from fenceline.scenario.roles import THE_DC, meant, roles
from fenceline.scenario.run import Run
from fenceline.scenario.swept import Span
from fenceline.stacks.state import ClusterState

#: By when (s) clients must have asked, and the one behind a router be answered by a cluster that is whole.
_CLIENTS_WITHIN = 10.0
#: For so long (s) beyond its budget a silent cluster is asked, so that the error bounds leave no doubt.
_HEARD_OUT = 5.0


class ScenarioContext:
    """One scenario in progress; ``topologies`` are the project's own folders of them, ``release`` Debian's for the
    guests of which a topology does not say it.

    Its ``faults`` are injected and healed by name; its ``anchors`` put actions off to a moment; its ``judge`` says what
    the log shows so far; its ``moments`` are those from which seconds count.
    """

    def __init__(self, run: Run, pool: ClusterPool, topologies: Sequence[Path] = (),
                 release: str | None = None) -> None:
        self.run = run
        self.pool = pool
        self._topologies, self._release = topologies, release
        self._cluster: Cluster | None = None
        self._roles: dict[str, str] = {}
        self._service = ""
        #: By which the topology is found again, and what is laid over it.
        self.given: tuple[str, dict[str, Any] | None] = "", None
        self.moments = Moments(run.log)
        self.faults = ScenarioFaults(self)
        self.anchors = Anchors(run.log, self.node)
        self.judge = InterimJudge(self)
        self.span: Span | None = None  # between which moments it is to be played again and again

    # -- set-up --------------------------------------------------------------------------------------------

    def bring_up(self, name: str, service: str, changes: dict[str, Any] | None = None) -> None:
        """A whole cluster of the topology ``name``, with ``changes`` laid over it, in which ``service`` answers.

        Raises:
            FencelineError: there is none.
        """
        topology = load_with_overrides(name, self._topologies, changes, "the scenario", self._release)
        self.given = stable_name(name, self._topologies), changes
        if service not in topology.services:
            raise ClusterError(f"the topology {name!r} has no service {service!r}; "
                               f"it has {', '.join(topology.services) or 'none'}")

        def begin() -> None:
            self.run.begin(topology, {})

        reused = self.pool.reused
        self._cluster = self.pool.acquire(topology, begin, self.run.folder / "consoles", self.run.info.seed)
        self.run.note(reused=self.pool.reused > reused, given={"topology": self.given[0], "changes": changes})
        self._cluster.waits.first_probes(_CLIENTS_WITHIN * self._cluster.driver.slowdown)
        self._cluster.waits.routed_replies(_CLIENTS_WITHIN * self._cluster.driver.slowdown)
        self.run.watch(self._cluster)
        self._assign(topology, service)
        self.run.log.record("scenario", None, "ready", {"service": service, "roles": self._roles,
                                                        "slowdown": self._cluster.driver.slowdown})
        self.moments.fault_now()

    def _assign(self, topology: Topology, service: str) -> None:
        self._service = service
        nobody = topology.services[service].active == "all"
        self._roles = roles(topology, service, "" if nobody else self.cluster.services.serving(service))

    @property
    def clock(self) -> Clock:
        """The scenario's, which stamps its log."""
        return self.run.log.clock

    @property
    def service(self) -> str:
        """The service that the scenario is about."""
        return self._service

    @property
    def cluster(self) -> Cluster:
        """The scenario's cluster.

        Raises:
            ClusterError: no Given step has brought one up.
        """
        if self._cluster is None:
            raise ClusterError("no cluster yet: the scenario needs a Given step that brings a topology up")
        return self._cluster

    @property
    def has_cluster(self) -> bool:
        """Whether a cluster was brought up."""
        return self._cluster is not None

    def say(self, line: str) -> None:
        """Shows a line of progress."""
        self.pool.progress(line)

    def finish(self, error: BaseException | None) -> Judgement | None:
        """Waits until what is open has settled, heals, and judges the run; ``error`` is what a step raised. None where
        the run never began, or was interrupted."""
        self.anchors.end()
        if self.run.topology is None:
            return None
        if isinstance(error, KeyboardInterrupt):
            self._interrupted(error)
            return None
        # a broken expectation, an unconfirmed fault and a cluster's silence are in the log already, as what they are
        if error is not None and not isinstance(error, (AssertionError, FaultError, Undecided)):
            if isinstance(error, ClusterSilent) and self._roles:
                self._hear_out()
            else:
                self.run.broken(error)
        if self._cluster is not None:
            try:
                self._close(self._cluster, error)
            except KeyboardInterrupt as interrupt:
                self._interrupted(interrupt)
                raise
            except Exception as failure:  # whatever it is, it must not cost the verdict
                self.run.broken(failure)
        judgement = self.run.end()
        if self.run.bursts:
            self.say(f"{self.run.bursts} times a program computed for long, which the host's time is charged for: the "
                     "same seed may take another course the next time")
        return judgement

    def _interrupted(self, error: KeyboardInterrupt) -> None:
        """Nobody waits for a verdict any more: to ask sixteen members for their logs takes a minute."""
        self.run.broken(error)
        self.run.log.seal()
        self.say(f"interrupted, and not judged; its log until then: {self.run.folder}")
        self._cluster = None
        self.pool.close()

    def _close(self, cluster: Cluster, error: BaseException | None) -> None:
        """To the end of the log: a Then that failed does not end it before it is decided how long the outage was; after
        a fault that took no effect, or a mistake, there is nothing to wait for."""
        if error is None or isinstance(error, (AssertionError, Undecided)):
            seconds = settle(self.run.log, cluster.topology, cluster.progress,
                             has_failed=isinstance(error, AssertionError),
                             # who has the connection to a remote node is told by the cluster alone
                             ask=cluster.state if cluster.topology.nodes_with("remote") else None)
            self.run.note(settled_s=round(seconds, 3))
        self.run.look_back(cluster)
        why = "the scenario did not come to its end" if error is not None else undecided_without(
            self.run.log.events(), cluster.topology)
        if why is not None:
            self.run.log.record("scenario", None, "whole", {"skipped": why})
            return
        with cluster.progress.step(f"{cluster.topology.name}: healed, and whole again"):
            whole = become_whole(cluster)
        if whole:
            self.pool.found_whole(cluster)
            # a service may stop answering again just when its cluster is whole (seen: a node's agents start anew)
            settle(self.run.log, cluster.topology, cluster.progress, "healing")
            # what was acknowledged must have outlived the healing as well, and that
            self.run.read_back(cluster)

    def state(self, node: str | None = None) -> ClusterState:
        """The cluster's own view, or ``node``'s, waited for as long as a cluster may be silent.

        Raises:
            ClusterSilent: it could not tell for longer: it has failed.
            ClusterError: nobody could be asked.
        """
        limit_ns = self.clock.now_ns() + int(silent_for(self.cluster.topology) * 1e9)
        while True:
            try:
                return self.cluster.state(node)
            except ClusterSilent:
                if self.clock.now_ns() > limit_ns:
                    raise
                self.clock.sleep(0.2)  # no event tells that it has found its voice

    def _hear_out(self) -> None:
        """Asks a cluster that could not tell its state on, until it does or has been silent for longer than it may be:
        that, and nothing else, is what the judge then decides by."""
        def is_told() -> bool:
            try:
                self.cluster.state()
            except ClusterSilent:
                return False
            return True
        with contextlib.suppress(FencelineError):  # who can't even be asked is no evidence of anything
            self.cluster.poll(is_told, silent_for(self.cluster.topology) + _HEARD_OUT, "the cluster to tell its state")

    def node(self, words: str) -> str:
        """The node that ``words`` mean: a role as it was when the scenario began, ``the DC`` as it was when
        the scenario first named it, ``the node that serves now`` (or ``serves "SERVICE" now``), ``the member with the
        connection to NODE`` now, or ``node NAME``.

        Raises:
            ClusterError: no such role, node or service.
            FaultError: nobody serves now, or is the DC: the scenario's precondition does not hold, and its verdict is
                INVALID.
        """
        if words == THE_DC and words not in self._roles:
            self._roles[words] = self._coordinator()
        return meant(words, self._roles, self.cluster.topology,
                     serving=lambda service: self._serving(service or self._service),
                     holder=lambda node: self.cluster.services.holder(node))

    def _coordinator(self) -> str:
        found = self.state().coordinator
        if found is None:
            raise self._unmet("a DC", "the members have no DC now")
        return found

    def _serving(self, service: str) -> str:
        try:
            return self.cluster.services.serving(service)
        except ClusterError as error:
            raise self._unmet(f"a node that serves {service} now", error.message) from error

    # -- what is waited for --------------------------------------------------------------------------------

    @property
    def since_fault(self) -> Demands:
        """What may be demanded, counted from the last fault as it is now."""
        return Demands(self.run.log, self._cluster, self.moments.last_fault_ns)

    @property
    def since_whens(self) -> Demands:
        """What must not have been since the first ``When`` before this ``Then``, whatever was healed meanwhile."""
        return Demands(self.run.log, self._cluster, self.moments.whens_ns)

    @property
    def from_now(self) -> Demands:
        """What may be demanded, counted from now."""
        return Demands(self.run.log, self._cluster, self.clock.now_ns())

    def await_event(self, predicate: Callable[[Event], bool], within: float, what: str) -> float:
        """Waits for an event that the scenario needs before it can go on; returns the seconds waited.

        Raises:
            FaultError: it did not come: the scenario's precondition does not hold, and its verdict is INVALID.
        """
        try:
            return self.run.log.wait_for(predicate, within, what, self.moments.last_fault_ns)[1]
        except Timeout as error:
            raise self._unmet(what, error.message) from error

    def _unmet(self, what: str, reason: str) -> FaultError:
        """That the scenario needs ``what`` and did not get it, told in the log, which alone is judged: it did not come
        to what it is about."""
        name = f"awaited {self.clock.now_ns()}"
        self.run.log.record("fault", None, "fault.begin", {
            "id": name, "fault": "awaited", "targets": [], "params": {"what": what}, "cost": {}})
        self.run.log.record("fault", None, "fault.unconfirmed", {"id": name, "reason": reason})
        return FaultError(reason)

    def let_show(self) -> None:
        """Before a step that says how things went: see ``fenceline.scenario.closing.let_show``."""
        let_show(self.run.log, self.cluster.topology, self.say)
