"""Faults of DRBD: a cut replication link, a forced split brain, a failing disk and a full resync.

Each is confirmed by DRBD's event stream in the guest, not by the command that injected it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import CommandIgnored, FaultError, FencelineError
from fenceline.faults.base import OnCluster, OnNode, fault, is_event, wait_for_event, wait_for_reaction
from fenceline.faults.boot import has_rebooted_during, is_up_after_boot
from fenceline.faults.claims import Claim, OneShot, guest_claim
from fenceline.faults.network.bridge_rule import DropsPackets
from fenceline.faults.node import lost_power_since
from fenceline.faults.parameters import DrbdResource
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.event import DrbdConnection, DrbdDisk, DrbdRole, Event, is_split_brain
from fenceline.model.impact import Impact
from fenceline.storage.drbd import resources as drbd
from fenceline.storage.drbd.kind import DrbdKind
from fenceline.storage.drbd.model import Drbd

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "DRBD",
    "with DRBD's own commands, with the device mapper, or with a rule on the switch that cuts the link",
    "the rule is deleted, the disk is reattached or the split brain is resolved; DRBD then resynchronises",
)

_NOTICE_MARGIN_S = 10.0  # added to DRBD's own timeouts when waiting for a state change
_SYNC_MARGIN_S = 120.0  # added to the time that the resync itself takes


def resource_settings(cluster: ClusterHandle, resource: str) -> Drbd:
    """Return the settings of a DRBD resource.

    Raises:
        FaultError: If there is no such resource.
    """
    names = [candidate.name for candidate in cluster.topology.storage.drbd]
    if resource not in names:
        raise FaultError(
            f"no DRBD resource {resource!r} in {cluster.topology.name}; there are {', '.join(names) or 'none'}"
        )
    return drbd.resource(cluster.topology, resource)


def configured_nodes(cluster: ClusterHandle, resource: str) -> list[str]:
    """Return the running nodes on which a DRBD resource is configured."""
    return [
        node
        for node in cluster.topology.cluster_nodes
        if cluster.is_running(node)
        and cluster.agents.drbd_of(node, resource).get("role", "Unconfigured") != "Unconfigured"
    ]


def is_in_sync(cluster: ClusterHandle, resource: str) -> bool:
    """Return whether both nodes report that they are connected, up to date and have 0 KiB out of sync (``kib``)."""
    states = [
        cluster.agents.drbd_of(node, resource) for node in cluster.topology.cluster_nodes if cluster.is_running(node)
    ]

    def is_up_to_date(state: dict) -> bool:
        has_current_disks = state.get("disk") == state.get("peer_disk") == "UpToDate"
        return state.get("connection") == "Connected" and has_current_disks and state.get("kib") == 0

    return len(states) == 2 and all(is_up_to_date(state) for state in states)


def reports_split_brain(resource: str) -> Callable[[Event], bool]:
    """Return a predicate for the events in which DRBD reports a split brain of ``resource``."""
    return lambda event: is_split_brain(event) and event.resource == resource


def repair_split_brain(cluster: ClusterHandle, resource: str, victim: str) -> None:
    """Resolve a split brain by discarding the victim's changes (DRBD User's Guide, "Manual split brain recovery").

    Raises:
        FaultError: If the victim is primary. Whatever uses its disk must be stopped first.
    """
    role = cluster.agents.drbd_of(victim, resource).get("role")
    if role == "Primary":
        raise FaultError(f"{victim} is primary of {resource}: its changes can't be discarded while the disk is in use")
    survivor = next(node for node in cluster.topology.cluster_nodes if node != victim)
    # DRBD reports a split brain before it has dropped the connection, and refuses a new one until it has.
    disconnect = (
        f"drbdadm disconnect {resource}; for _ in $(seq 100); do "
        f"drbdadm cstate {resource} | grep -q StandAlone && break; sleep 0.1; done"
    )
    for node in (victim, survivor):
        cluster.session(node).run(disconnect, within=30)
    cluster.session(victim).run(
        f"drbdadm secondary {resource} && drbdadm connect --discard-my-data {resource}", within=30
    )
    cluster.session(survivor).run(f"drbdadm connect {resource}", within=30)


@fault
@dataclass(frozen=True)
class DrbdLinkCut(DropsPackets, OnCluster):
    """Cuts the replication link of the DRBD ``resource``. Other traffic on that network passes."""

    resource: DrbdResource
    name: ClassVar[str] = "drbd-link-cut"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the replication link of <resource> is cut", given="the replication link of <resource> is cut"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the replication link of <resource> is restored"),)

    @property
    def _table(self) -> str:
        return f"fl_drbd_{self.resource.replace('-', '_')}"

    def impact(self, topology: Topology) -> Impact:
        return DrbdKind().replication_lost(topology, self.resource)

    def effect(self, cluster: ClusterHandle) -> Effect:
        resource_settings(cluster, self.resource)  # raises for an unknown resource
        network, port = drbd.network(cluster.topology, self.resource), drbd.port(cluster.topology, self.resource)
        return cluster.backend.packet_filter.replication(self._table, self.resource, network, port)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        config = resource_settings(cluster, self.resource)
        nodes = configured_nodes(cluster, self.resource)

        def connections() -> dict[str, str | None]:
            return {node: cluster.agents.drbd_of(node, self.resource).get("connection") for node in nodes}

        within = config.ping_int + config.timeout + _NOTICE_MARGIN_S
        if not wait_for_reaction(cluster, lambda: "Connected" not in connections().values(), within):
            super().confirm(cluster, since_ns)
        return {"connections": connections()}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        super().confirm_healed(cluster)
        config = resource_settings(cluster, self.resource)

        def connections() -> list[str | None]:
            return [
                cluster.agents.drbd_of(node, self.resource).get("connection")
                for node in configured_nodes(cluster, self.resource)
            ]

        def have_reconnected() -> bool:
            # After a split brain the replicas connect and then go StandAlone, although the link works.
            states = connections()
            return len(states) < 2 or "StandAlone" in states or all(state == "Connected" for state in states)

        waited = cluster.poll(
            have_reconnected,
            2 * config.connect_int + config.timeout + _NOTICE_MARGIN_S,
            f"the replicas of {self.resource} to reconnect",
            CommandIgnored,
        )
        return {"connections": connections(), "waited_s": round(waited, 3)}


def _without_replica(topology: Topology, node: str, resource: str) -> Impact:
    return Impact(
        ineligible_for=frozenset((service, node) for service in common_impacts.services_on(topology, resource))
    )


@dataclass(frozen=True)
class _ReplicaFault(OnNode):
    """Base class of faults that damage the replica of ``resource`` on ``node``. They are healed once it is in sync."""

    resource: DrbdResource

    def _run(self, cluster: ClusterHandle, command: str) -> None:
        cluster.session(self.node).run(command, within=30)

    def _wait_for_disk_state(self, cluster: ClusterHandle, states: tuple[str, ...], since_ns: int) -> float:
        def is_disk_in_state(event: Any) -> bool:
            if not isinstance(event, DrbdDisk) or event.node != self.node:
                return False
            return event.resource == self.resource and event.disk in states

        return wait_for_event(
            cluster,
            is_disk_in_state,
            20,
            f"{self.node}'s disk of {self.resource} to be {' or '.join(states)}",
            since_ns,
        )

    def heal_timeout_s(self, cluster: ClusterHandle) -> float:
        config = resource_settings(cluster, self.resource)
        return _SYNC_MARGIN_S + config.max_resync_s(config.size)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        def may_connect() -> bool:
            states = (cluster.agents.drbd_of(node, self.resource) for node in cluster.topology.cluster_nodes)
            return all(state.get("connection") != "StandAlone" for state in states)

        def has_synced() -> bool:
            # A fault that keeps a member down may be healed only after this one. Healing is tried again then.
            for active in cluster.faults.active:
                down = active.fault.impact(cluster.topology).unavailable
                for node in sorted(down.intersection(cluster.topology.cluster_nodes)):
                    if not cluster.is_running(node):
                        raise FaultError(f"{self.resource} can't resync while {active.fault.name} keeps {node} down")
            return is_in_sync(cluster, self.resource)

        # After a split brain, there is no resync to wait for.
        waited = cluster.poll(may_connect, _SYNC_MARGIN_S, f"{self.resource} to leave StandAlone", CommandIgnored)
        waited += cluster.poll(
            has_synced,
            self.heal_timeout_s(cluster),
            f"both replicas of {self.resource} to be the same",
            CommandIgnored,
        )
        return {"disks": "UpToDate", "waited_s": round(waited, 3)}


@fault
@dataclass(frozen=True)
class DrbdSplitBrain(_ReplicaFault):
    """Forces a split brain of the DRBD ``resource``: the secondary ``node`` is disconnected, briefly promoted, and
    reconnected with diverged data.

    The other node must be primary and receive writes meanwhile. Healing discards the changes of ``node``.
    """

    name: ClassVar[str] = "drbd-split-brain"
    not_in_chaos: ClassVar[str] = "healing discards one side of the split brain, which may include acknowledged writes"
    samples: ClassVar[tuple[str, ...]] = ("node={standby} resource={drbd}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("a split brain of <resource> is forced on <node>"),)

    def impact(self, topology: Topology) -> Impact:
        # The primary keeps running, and the disconnected peer still has a disk that can be promoted.
        return Impact()

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the histories of {self.resource}")})

    def inject(self, cluster: ClusterHandle) -> None:
        resource_settings(cluster, self.resource)  # raises for an unknown resource
        if cluster.agents.drbd_of(self.node, self.resource).get("role") != "Secondary":
            raise FaultError(f"{self.node} is not secondary of {self.resource}")
        other = next(node for node in cluster.topology.cluster_nodes if node != self.node)
        self._run(cluster, f"drbdadm disconnect {self.resource} && drbdadm primary {self.resource}")
        try:
            # The primary starts a new data generation with its next write.
            cluster.poll(
                lambda: cluster.agents.drbd_of(other, self.resource).get("kib", 0) > 0,
                20,
                f"{other} to write to {self.resource} without its peer",
                FaultError,
            )
        finally:
            self._run(cluster, f"drbdadm secondary {self.resource}; drbdadm connect {self.resource}")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        config = resource_settings(cluster, self.resource)

        def was_seen(matches: Callable[[Event], bool]) -> bool:
            return any(event.t_ns >= since_ns and matches(event) for event in cluster.log.events())

        # DRBD notices only when the replicas connect again. ``inject`` has seen the peer write on its own.
        is_reported = wait_for_reaction(
            cluster, lambda: was_seen(reports_split_brain(self.resource)), 2 * config.connect_int + _NOTICE_MARGIN_S
        )
        if not is_reported and not was_seen(is_event(DrbdRole, self.node, resource=self.resource, role="Primary")):
            raise FaultError(f"not confirmed: {self.node} was not seen as primary of {self.resource}")
        return {"was_primary": self.node, "reported_by_drbd": is_reported}

    def heal(self, cluster: ClusterHandle) -> None:
        # Replicas that have connected since the split brain agree again. This one may now have the only current data.
        is_split, is_report = True, reports_split_brain(self.resource)
        is_connection = is_event(DrbdConnection, resource=self.resource, connection="Connected")
        for event in cluster.log.events():
            is_split = is_report(event) or (is_split and not is_connection(event))
        if is_split and cluster.is_running(self.node) and not is_in_sync(cluster, self.resource):
            repair_split_brain(cluster, self.resource, self.node)


@fault
@dataclass(frozen=True)
class DrbdDiskFailure(_ReplicaFault):
    """Makes every read and write fail on the backing disk of the DRBD ``resource`` on ``node``."""

    name: ClassVar[str] = "drbd-disk-failure"
    samples: ClassVar[tuple[str, ...]] = ("node={standby} resource={drbd}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the disk of <resource> on <node> fails"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the disk of <resource> on <node> is replaced"),)

    def impact(self, topology: Topology) -> Impact:
        # A diskless primary continues with its peer's disk, so only the ability to fail over is lost.
        return _without_replica(topology, self.node, self.resource)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim("the disks of DRBD", self.node)})

    def inject(self, cluster: ClusterHandle) -> None:
        resource_settings(cluster, self.resource)  # raises for an unknown resource
        self._run(cluster, drbd.fail_disk_command(cluster.topology, self.resource))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        def disk() -> str | None:
            return cluster.agents.drbd_of(self.node, self.resource).get("disk")

        def has_noticed() -> bool:
            return disk() in ("Failed", "Diskless") or lost_power_since(cluster, self.node, since_ns)

        # With on-io-error pass_on, or without any I/O, DRBD keeps the disk.
        if not wait_for_reaction(cluster, has_noticed, 20):
            read = cluster.session(self.node).run(drbd.read_disk_command(self.resource), within=30, check=False)
            if "Input/output error" not in read.out:
                raise FaultError(f"not confirmed: the disk of {self.resource} on {self.node} gives no I/O error")
        return {"disk": disk()}

    def heal(self, cluster: ClusterHandle) -> None:
        # After a reboot the disk works, and attaching it here would race with the resource agent.
        if is_up_after_boot(cluster, self.node) and not has_rebooted_during(cluster, self.node, self):
            self._run(
                cluster,
                f"{drbd.repair_disk_command(cluster.topology, self.resource)}; "
                f"case $(drbdadm dstate {self.resource}) in Diskless/*) drbdadm attach {self.resource};; esac",
            )
            if self.node not in configured_nodes(cluster, self.resource):
                # DRBD failed to start there, and the cluster retries only after a cleanup.
                with contextlib.suppress(FencelineError):
                    cluster.stack.cleanup(self.node)


@fault
@dataclass(frozen=True)
class DrbdResync(OneShot, _ReplicaFault):
    """Invalidates the replica of the DRBD ``resource`` on ``node``, which forces a full resync while the service keeps
    running. In the confirmation, ``kib`` is the amount of data that is out of sync, in KiB.
    """

    name: ClassVar[str] = "drbd-resync"
    samples: ClassVar[tuple[str, ...]] = ("node={standby} resource={drbd}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the replica of <resource> on <node> is invalidated"),)

    def impact(self, topology: Topology) -> Impact:
        # The judge sees from the disk state how long the replica is inconsistent.
        return Impact()

    def inject(self, cluster: ClusterHandle) -> None:
        resource_settings(cluster, self.resource)  # raises for an unknown resource
        if cluster.agents.drbd_of(self.node, self.resource).get("role") == "Primary":
            raise FaultError(
                f"{self.node} is primary of {self.resource}: only the secondary's replica can be invalidated"
            )
        self._run(cluster, f"drbdadm invalidate {self.resource}")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        waited = self._wait_for_disk_state(cluster, ("Inconsistent",), since_ns)
        return {
            "disk": "Inconsistent",
            "kib": cluster.agents.drbd_of(self.node, self.resource).get("kib"),
            "waited_s": round(waited, 3),
        }

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing, because DRBD resynchronises by itself."""
