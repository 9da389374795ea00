"""The faults of a scenario: injected and healed by their names."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from fenceline.core.errors import ClusterError
from fenceline.faults import FAULTS, ActiveFault, duration_of, make_fault
from fenceline.judge.timeline.history import build_history
from fenceline.judge.timeline.impairment import impairment_timeline

#: Who is lost is found out anew after so long (ns).
_LOST_FOR_NS = 300_000_000


class ScenarioFaults:
    """The faults of ``scene``. What is waited for later counts from the last one that was injected or healed."""

    def __init__(self, context: Any) -> None:
        self._scene = context
        self._lost: frozenset[str] = frozenset()
        self._lost_ns = 0

    def inject(self, name: str, **parameters: Any) -> ActiveFault:
        """Injects a fault and waits for its confirmation."""
        fault = make_fault(name, **parameters)
        self._scene.moments.fault_now()
        return self._scene.cluster.faults.inject(fault)

    def heal(self, name: str, **parameters: Any) -> None:
        """Heals the faults in force that are called ``name`` and have these ``parameters``.

        Raises:
            ClusterError: there is none.
        """
        self.heal_any([(name, parameters)])

    def heal_any(self, wanted: Sequence[tuple[str, Mapping[str, Any]]]) -> None:
        """Heals the faults in force that are one of those ``wanted``, each by name and parameters; where there is none,
        what else its class can undo so (``heal_other``).

        Raises:
            ClusterError: there is nothing.
        """
        cluster = self._scene.cluster
        chosen = [active for name, parameters in wanted for active in cluster.faults.in_force(name)
                  if all(getattr(active.fault, key) == value for key, value in parameters.items())]
        if not chosen and not any(hasattr(FAULTS[name], "heal_other")
                                  and FAULTS[name].heal_other(cluster, **parameters)
                                  for name, parameters in wanted):
            raise ClusterError(f"no fault {' or '.join(name for name, _ in wanted)} is in force that could be healed")
        for active in chosen:
            cluster.faults.heal(active)
        self._scene.moments.fault_now()

    def heal_all(self) -> None:
        """Heals every fault.

        Raises:
            ClusterError: some could not be healed.
        """
        problems = self._scene.cluster.faults.heal_all()
        if problems:
            raise ClusterError("could not be healed: " + "; ".join(problems))
        self._scene.moments.fault_now()

    def await_over(self) -> None:
        """Waits until the faults in force that end by themselves have ended, and heals what they leave.

        Raises:
            ClusterError: none is in force that ends by itself.
            FencelineError: one could not be healed.
        """
        cluster = self._scene.cluster
        timed = [active for active in cluster.faults.active if duration_of(active.fault) is not None]
        if not timed:
            raise ClusterError("no fault is in force that ends by itself")
        for active in timed:
            cluster.clock.sleep(duration_of(active.fault) - (cluster.clock.now_ns() - active.begun_ns) / 1e9)
            cluster.faults.heal(active)
        self._scene.moments.fault_now()

    def is_lost(self, node: str | None) -> bool:
        """Whether ``node`` is lost now, by the costs of the faults in force: it may not serve. Where all are, nobody
        can be told apart."""
        log, topology = self._scene.run.log, self._scene.cluster.topology
        if log.clock.now_ns() - self._lost_ns > _LOST_FOR_NS:  # asked for every answer of a client
            lost = impairment_timeline(build_history(log.events(), topology))[-1][1].impact.lost
            self._lost = lost if set(topology.cluster_nodes) - lost else frozenset()
            self._lost_ns = log.clock.now_ns()
        return node in self._lost
