"""A fault that is specific to Patroni: the cluster is left in paused mode."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.claims import Claim
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact
from fenceline_patroni import config


@fault
@dataclass(frozen=True)
class PatroniPaused(OnCluster):
    """Pauses Patroni (``patronictl pause``). PostgreSQL keeps running, but no replica replaces a lost leader."""

    name: ClassVar[str] = "patroni-paused"
    needs: ClassVar[tuple[str, ...]] = ("daemon patroni",)
    samples: ClassVar[tuple[str, ...]] = ("",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("Patroni is paused"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("Patroni is resumed"),)

    def claims(self, topology: Any) -> frozenset[Claim]:
        return frozenset({Claim("Patroni's pause")})

    def impact(self, topology: Any) -> Impact:
        return Impact(unmanaged=frozenset(topology.services))

    def inject(self, cluster: Any) -> None:
        self._set_paused(cluster, True)

    def _set_paused(self, cluster: Any, paused: bool) -> None:
        cluster.stack.command(config.api_command("/config", {"pause": paused or None}, "PATCH"))

    def _await_paused(self, cluster: Any, paused: bool) -> dict[str, Any]:
        waited = cluster.poll(
            lambda: cluster.stack.state().maintenance is paused,
            20,
            f"Patroni to report that it is {'paused' if paused else 'not paused'}",
            FaultError,
        )
        return {"paused": paused, "after_s": round(waited, 3)}

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        return self._await_paused(cluster, True)

    def heal(self, cluster: Any) -> None:
        self._set_paused(cluster, False)

    def confirm_healed(self, cluster: Any) -> dict[str, Any]:
        return self._await_paused(cluster, False)
