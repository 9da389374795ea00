"""Inject and heal the faults of a scenario by name."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from fenceline.core.errors import ClusterError, FaultError, Timeout
from fenceline.faults import FAULTS, ActiveFault, duration_of, make_fault
from fenceline.scenario.windows import Change

_NEXT_RECORD_S = 1.0


class ScenarioFaults:
    """The faults of a scenario."""

    def __init__(self, context: Any) -> None:
        self._context = context

    def inject(self, name: str, **parameters: Any) -> ActiveFault:
        """Inject a fault and wait for its confirmation."""
        fault = make_fault(name, **parameters)
        cluster = self._context.cluster
        has_records = any(service.records for service in cluster.topology.services.values())
        if name == "power-off" and has_records and not cluster.faults.active:
            # These writers pause between two records, and a power cut in the pause would miss a delayed write.
            with suppress(Timeout):
                cluster.append_client.wait_acknowledged(_NEXT_RECORD_S)
        with self._context.windows.acting(Change.FAULT):
            return cluster.faults.inject(fault)

    def heal(self, name: str, **parameters: Any) -> None:
        """Heal the active faults that are called ``name`` and have these ``parameters``.

        Raises:
            FaultError: If there is none.
        """
        self.heal_any([(name, parameters)])

    def heal_any(self, wanted: Sequence[tuple[str, Mapping[str, Any]]]) -> None:
        """Heal the active faults that match any (name, parameters) in ``wanted``.

        If none matches, let the fault's class undo a matching condition that it did not inject (``heal_untracked``).

        Raises:
            FaultError: If there is nothing to heal.
        """
        cluster = self._context.cluster
        chosen = [
            active
            for name, parameters in wanted
            for active in cluster.faults.active_by_name(name)
            if all(getattr(active.fault, key) == value for key, value in parameters.items())
        ]
        with self._context.windows.acting(Change.HEAL):
            if not chosen and not any(
                (heal_untracked := getattr(FAULTS[name], "heal_untracked", None))
                and heal_untracked(cluster, **parameters)
                for name, parameters in wanted
            ):
                raise FaultError(
                    f"no fault {' or '.join(name for name, _ in wanted)} is active, so there is nothing to heal"
                )
            for active in chosen:
                cluster.faults.heal(active)

    def heal_all(self) -> None:
        """Heal every fault.

        Raises:
            ClusterError: If a fault could not be healed.
        """
        with self._context.windows.acting(Change.HEAL):
            problems = self._context.cluster.faults.heal_all()
        if problems:
            raise ClusterError("could not be healed: " + "; ".join(problems))

    def wait_for_timed_faults(self) -> None:
        """Wait until the active faults that have a duration have ended, and heal what they leave behind.

        Raises:
            ClusterError: If no active fault has a duration.
            FencelineError: If a fault could not be healed.
        """
        cluster = self._context.cluster
        timed = [active for active in cluster.faults.active if duration_of(active.fault) is not None]
        if not timed:
            raise ClusterError("no active fault ends by itself")
        for active in timed:
            cluster.clock.sleep(duration_of(active.fault) - (cluster.clock.now_ns() - active.begun_ns) / 1e9)
        with self._context.windows.acting(Change.HEAL):
            for active in timed:
                cluster.faults.heal(active)
