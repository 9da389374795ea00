"""A change of corosync.conf on a running cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, cast

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.claims import Claim, UnitOf, software_units
from fenceline.faults.parameters import NODE, NameList, Text
from fenceline.faults.step_text import StepContext, StepText
from fenceline.model.impact import Impact
from fenceline.model.pacemaker_options import corosync_setting_problem
from fenceline.stacks.base import RunsCorosync

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, corosync.conf", "inside the guests, with corosync-cfgtool -R", "the old file is reloaded")

CONF = "/etc/corosync/corosync.conf"
#: What a change of the file claims. A reload also resets the expected votes.
CLAIMS = frozenset({Claim("the file corosync.conf"), Claim("the expected votes")})
_RELOAD_TIMEOUT_S = 20.0
_CONSENSUS_FACTOR = 1.2  # Corosync's default consensus is this many tokens
#: One reload may divide the token timeout by this. knet pings every quarter of that timeout, and takes a link down if
#: its last reply is older than half of the new one. From 8 s to 1 s at once, both nodes lose each other.
_SAFE_SHORTENING = 1.5


def _corosync_conf(cluster: ClusterHandle, changes: Mapping[str, str]) -> str:
    return cast(RunsCorosync, cluster.stack).corosync_conf(changes)


def reload_corosync(cluster: ClusterHandle, members: Sequence[str]) -> None:
    """Have Corosync read its file again. The request of one of ``members`` reaches all."""
    cluster.poll(
        lambda: any(cluster.session(node).run("corosync-cfgtool -R", within=20, check=False).ok for node in members),
        _RELOAD_TIMEOUT_S,
        "Corosync to accept the file",
        FaultError,
    )


def _members_that_are_down(context: StepContext, arguments: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(node for node in context.cluster.topology.cluster_nodes if not context.cluster.is_running(node))


@fault
@dataclass(frozen=True)
class CorosyncReload(OnCluster):
    """Sets ``key`` to ``value`` in corosync.conf, and reloads it. The members ``missed_by`` keep their old file."""

    key: Annotated[str, Text("the path of a setting")] = "totem.max_messages"
    value: Annotated[str, Text("its new value")] = "15"
    missed_by: Annotated[tuple[str, ...], NameList(NODE, min_length=0), "members that are down meanwhile"] = ()
    name: ClassVar[str] = "corosync-reload"
    samples: ClassVar[tuple[str, ...]] = ("", "key=totem.config_version value=2 missed_by={standby}")
    not_in_chaos: ClassVar[str] = "it must know which members are down when it is injected"
    needs: ClassVar[tuple[str, ...]] = ("corosync.conf",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<key> is set to <value> in corosync.conf, which is reloaded", missed_by=_members_that_are_down),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the old corosync.conf is reloaded"),)

    def incompatibility(self, topology: Topology) -> str | None:
        if set(self.missed_by) >= set(topology.cluster_nodes):
            return "no member is running"
        if self.key in ("totem.token", "totem.consensus") and not self.value.isdecimal():
            return f"{self.key} takes milliseconds, not {self.value!r}"
        return corosync_setting_problem(self.key, self.value)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return CLAIMS

    def restores(self, topology: Topology) -> list[UnitOf]:
        return [unit for node in self.missed_by for unit in software_units(topology, node)]

    def impact(self, topology: Topology) -> Impact:
        """Return the impact. A member with an older config_version exits, and longer timeouts delay a failover."""
        if self.key == "totem.config_version":
            return Impact(ineligible=frozenset(self.missed_by), lost=frozenset(self.missed_by))
        if self.key in ("totem.token", "totem.consensus") and self.value.isdecimal():
            seconds = int(self.value) / 1000
            notice_s = (
                (1 + _CONSENSUS_FACTOR) * seconds if self.key == "totem.token" else topology.stack.token + seconds
            )
            return Impact(reaction_s=round(max(0.0, notice_s - topology.stack.notice_s), 3))
        return Impact()

    def healed_inside(self, topology: Topology) -> list[str]:
        """Return the members that get the new file."""
        return [node for node in topology.cluster_nodes if node not in self.missed_by]

    def _reload(self, cluster: ClusterHandle, text: str) -> None:
        members = self.healed_inside(cluster.topology)
        for node in members:
            cluster.session(node).run(f"cat > {CONF} && sync {CONF}", within=20, text=text)
        reload_corosync(cluster, members)

    def inject(self, cluster: ClusterHandle) -> None:
        self._reload(cluster, _corosync_conf(cluster, {self.key: self.value}))

    def _is_in_use(self, cluster: ClusterHandle, node: str) -> bool:
        """Return whether Corosync on ``node`` has the value. It numbers repeated sections: totem.interface.0.key."""
        section, _, name = self.key.rpartition(".")
        entries = (
            cluster.session(node).run(["corosync-cmapctl", f"{section}."], within=20, check=False).out.splitlines()
        )
        return any(
            entry.split()[0].endswith(f".{name}") and entry.endswith(f" = {self.value}")
            for entry in filter(str.strip, entries)
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        for node in self.healed_inside(cluster.topology):
            what = f"Corosync on {node} to use the new {self.key}, which it may not allow at run time"
            cluster.poll(partial(self._is_in_use, cluster, node), _RELOAD_TIMEOUT_S, what, FaultError)
        return {self.key: self.value}

    def heal(self, cluster: ClusterHandle) -> None:
        for node in self.healed_inside(cluster.topology):
            cluster.session(node).wait(cluster.boot_deadline)
        if self.key == "totem.token":
            self._shorten_token(cluster)
        self._reload(cluster, _corosync_conf(cluster, {}))

    def _shorten_token(self, cluster: ClusterHandle) -> None:
        """Bring the token timeout close to the topology's, in steps that the membership survives."""
        token_s = int(self.value) / 1000
        while token_s > _SAFE_SHORTENING * cluster.topology.stack.token:
            token_s /= _SAFE_SHORTENING
            self._reload(cluster, _corosync_conf(cluster, {self.key: f"{token_s * 1000:.0f}"}))
            cluster.clock.sleep(token_s / 2)  # until the timers of the longer timeout have run out

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        original = _corosync_conf(cluster, {}).strip()
        for node in self.healed_inside(cluster.topology):
            if cluster.session(node).run(["cat", CONF], within=20).out.strip() != original:
                raise FaultError(f"{node} still has the changed {CONF}")
        return {"file": "restored"}
