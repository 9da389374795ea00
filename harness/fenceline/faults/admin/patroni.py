"""Faults that are specific to Patroni: its maintenance mode, its settings, and the loss of etcd."""

from __future__ import annotations

import contextlib
import json
import re
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, cast

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import OnCluster, fault, wait_for_reaction, wait_until_shown
from fenceline.faults.claims import Claim, UnitOf, guest_claim
from fenceline.faults.parameters import Choice, Text
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact
from fenceline.stacks.base import HasDynamicSettings, PausesFailover

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, Patroni", "with Patroni's REST API, or inside the guests", "the opposite command is run")

_QUORUM_TIMEOUT_S = 30.0
_NUMBER, _SWITCH = "0|[1-9][0-9]{0,11}", "true|false"
#: The values of each setting. Patroni accepts any key and any value, and ignores what it does not know.
#: failsafe_mode is left out, because the judge must know it from the topology.
_SETTINGS = {
    **dict.fromkeys(("ttl", "loop_wait", "retry_timeout", "primary_start_timeout", "primary_stop_timeout"), _NUMBER),
    **dict.fromkeys(("maximum_lag_on_failover", "maximum_lag_on_syncnode", "synchronous_node_count"), _NUMBER),
    **dict.fromkeys(("synchronous_mode_strict", "check_timeline"), _SWITCH),
    "synchronous_mode": f"{_SWITCH}|quorum",
}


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
class PatroniSetting(OnCluster):
    """Sets ``key`` to ``value`` in Patroni's dynamic configuration, and waits two of its loops. The judge keeps to the
    topology's budget, guarantees and timeouts, so set much longer timeouts there.
    """

    key: Annotated[str, Choice(tuple(_SETTINGS)), "a setting"] = "maximum_lag_on_syncnode"
    value: Annotated[str, Text("a whole number, true, false or quorum")] = "1000000"
    name: ClassVar[str] = "patroni-setting"
    not_in_chaos: ClassVar[str] = "it may switch off what the invariants rely on"
    needs: ClassVar[tuple[str, ...]] = ("daemon patroni",)
    samples: ClassVar[tuple[str, ...]] = ("",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("Patroni's setting <key> is changed to <value>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("Patroni's setting <key> is changed back"),)

    def incompatibility(self, topology: Topology) -> str | None:
        if re.fullmatch(pattern := _SETTINGS[self.key], self.value):
            return None
        return f"{self.key} takes {'a whole number' if pattern == _NUMBER else pattern}, not {self.value!r}"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"Patroni's setting {self.key}")})

    def impact(self, topology: Topology) -> Impact:
        return Impact()

    @property
    def _parsed(self) -> object:
        return self.value if self.value == "quorum" else json.loads(self.value)

    def _await(self, cluster: ClusterHandle, value: object) -> dict[str, Any]:
        stack = cast(HasDynamicSettings, cluster.stack)
        wait_until_shown(cluster, lambda: stack.setting(self.key) == value, 20, f"Patroni to show {self.key}={value}")
        cluster.clock.sleep(2 * getattr(cluster.topology.stack, "loop_wait"))  # noqa: B009  (only Patroni has it)
        return {self.key: value}

    def inject(self, cluster: ClusterHandle) -> None:
        stack = cast(HasDynamicSettings, cluster.stack)
        if stack.original_setting(self.key) == self._parsed:
            raise FaultError(f"{self.key} is {self.value} already")
        stack.change_setting(self.key, self._parsed)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._await(cluster, self._parsed)

    def heal(self, cluster: ClusterHandle) -> None:
        stack = cast(HasDynamicSettings, cluster.stack)

        def is_accepted() -> bool:
            stack.change_setting(self.key, stack.original_setting(self.key))
            return True

        wait_until_shown(cluster, is_accepted, cluster.topology.form_deadline, f"Patroni to accept the old {self.key}")

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._await(cluster, cast(HasDynamicSettings, cluster.stack).original_setting(self.key))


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
