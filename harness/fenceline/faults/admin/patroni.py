"""Faults that are specific to Patroni: its maintenance mode, and the loss of etcd."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, cast

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import OnCluster, fault, wait_for_reaction, wait_until_shown
from fenceline.faults.claims import Claim, UnitOf, guest_claim
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact
from fenceline.stacks.base import PausesFailover

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, Patroni", "with Patroni's REST API, or inside the guests", "the opposite command is run")

_QUORUM_TIMEOUT_S = 30.0


@fault
@dataclass(frozen=True)
class PatroniPaused(OnCluster):
    """Pauses Patroni (``patronictl pause``). PostgreSQL keeps running, but no replica replaces a lost leader."""

    name: ClassVar[str] = "patroni-paused"
    needs: ClassVar[tuple[str, ...]] = ("daemon patroni",)
    samples: ClassVar[tuple[str, ...]] = ("",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("Patroni is paused"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("Patroni is resumed"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the pause of Patroni")})

    def impact(self, topology: Topology) -> Impact:
        return Impact(unmanaged=frozenset(topology.services))

    def inject(self, cluster: ClusterHandle) -> None:
        self._set_paused(cluster, True)

    def _set_paused(self, cluster: ClusterHandle, paused: bool) -> None:
        cast(PausesFailover, cluster.stack).pause(paused)

    def _await_paused(self, cluster: ClusterHandle, paused: bool) -> dict[str, Any]:
        waited = wait_until_shown(
            cluster,
            lambda: cluster.state().maintenance is paused,
            20,
            f"Patroni to report that it is {'paused' if paused else 'not paused'}",
            FaultError,
        )
        return {"paused": paused, "after_s": round(waited, 3)}

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._await_paused(cluster, True)

    def heal(self, cluster: ClusterHandle) -> None:
        def is_accepted() -> bool:
            with contextlib.suppress(FencelineError):  # a member that has just returned may not reach etcd yet
                self._set_paused(cluster, False)
                return True
            return False

        cluster.poll(is_accepted, _QUORUM_TIMEOUT_S, "Patroni to accept the end of its pause", FaultError)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._await_paused(cluster, False)


@fault
@dataclass(frozen=True)
class EtcdLost(OnCluster):
    """Stops etcd on all members. Patroni demotes the primary, unless ``failsafe_mode`` is on."""

    name: ClassVar[str] = "etcd-lost"
    needs: ClassVar[tuple[str, ...]] = ("daemon etcd",)
    samples: ClassVar[tuple[str, ...]] = ("",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("etcd is lost"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("etcd is back"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        nodes = topology.cluster_nodes
        units = (Claim(UnitOf(node, "etcd"), node, shared=True) for node in nodes)
        return frozenset({*units, *(guest_claim("the daemon etcd", node) for node in nodes)})

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return ()

    def impact(self, topology: Topology) -> Impact:
        """Return the impact. In failsafe mode the primary must go on, but no replica can replace it."""
        services = frozenset(topology.services)
        return (
            Impact(unmanaged=services) if getattr(topology.stack, "failsafe_mode", False) else Impact(stopped=services)
        )

    def inject(self, cluster: ClusterHandle) -> None:
        for node in filter(cluster.is_running, cluster.topology.cluster_nodes):
            cluster.session(node).run("systemctl stop --no-block etcd.service", within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        def is_lost() -> bool:
            reports = map(cluster.agents.quorum_of, filter(cluster.is_running, cluster.topology.cluster_nodes))
            return not any(report and report["quorate"] for report in reports)

        waited = cluster.poll(is_lost, _QUORUM_TIMEOUT_S, "all members to lose etcd", FaultError)
        self._log_status(cluster, is_managed=False)
        return {"etcd": "unreachable", "after_s": round(waited, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: the units are restored with the claims."""

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        for node in filter(cluster.is_running, cluster.topology.cluster_nodes):
            is_running = partial(_runs_etcd, cluster, node)
            cluster.poll(is_running, _QUORUM_TIMEOUT_S, f"etcd to run on {node}", FaultError)
        self._log_status(cluster, is_managed=True)
        return {"etcd": "runs"}

    def _log_status(self, cluster: ClusterHandle, is_managed: bool) -> None:
        """In failsafe mode, log a status that shows whether Patroni manages the database."""

        def is_shown() -> bool:
            return all(resource.managed is is_managed for resource in cluster.state().resources)

        if self.impact(cluster.topology).unmanaged:
            wait_for_reaction(cluster, is_shown, _QUORUM_TIMEOUT_S)


def _runs_etcd(cluster: ClusterHandle, node: str) -> bool:
    return cluster.session(node).run("pgrep -x etcd", within=20, check=False).ok
