"""Administrative commands that disturb a cluster: move, ban, standby, maintenance, properties and manual fencing.

``fenceline.faults.base.Fault`` explains the class attributes, such as ``samples`` and ``needs``.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import CommandIgnored, FaultError
from fenceline.faults.admin.cluster_software import SOFTWARE
from fenceline.faults.base import OnCluster, OnNode, fault, wait_for_reaction, wait_until_shown
from fenceline.faults.claims import Claim, OneShot, software_units
from fenceline.faults.parameters import SERVICE, NameList, Node, Service, Text
from fenceline.faults.step_text import StepContext, StepText
from fenceline.impacts import common_impacts
from fenceline.judge.timeline.fault_records import COMMAND
from fenceline.model.booleans import PACEMAKER
from fenceline.model.event import FaultBegin, HealthCheck, Request, events_of
from fenceline.model.impact import Impact
from fenceline.stacks.attached import Change
from fenceline.stacks.base import HasProperties, MaintainsNodes, require_ability
from fenceline.stacks.capabilities import missing_capabilities_reason

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration", "with the cluster's own commands", "the opposite command is run")

_LEAVE_TIMEOUT_S = 40.0  # time until a service must have left a node from which it is banned
_MAINTENANCE_MODE = "maintenance-mode"
_PROPAGATION_TIMEOUT_S = 20.0  # time until a change must have reached every member
_CONFIRM_PID_FILE = "/run/fenceline-confirm.pid"  # the pid of stonith_admin --confirm
# Heartbeat reports standby only after the peer has taken over everything, including a database
_STANDBY_TIMEOUT_S = 40.0


def _properties(cluster: ClusterHandle) -> HasProperties:
    return require_ability(cluster.stack, "configuration")


def _error_if_not_shown(cluster: ClusterHandle) -> type[FaultError]:
    """Return the error for an accepted command that the cluster does not show.

    A stack without a shared configuration shows a command only by carrying it out.
    """
    return FaultError if "configuration" in cluster.topology.stack.abilities else CommandIgnored


def _had_recovered(cluster: ClusterHandle) -> bool:
    """Return whether a health check has passed after all faults but the one that is being injected."""
    faults = 0
    for event in cluster.log.events():
        if isinstance(event, FaultBegin) and event.fault != COMMAND:
            faults += 1
        elif isinstance(event, HealthCheck) and not event.problems:
            faults = 0
    return faults <= 1


def _was_interrupted(cluster: ClusterHandle, service: str, since_ns: int) -> bool:
    requests = events_of(Request, cluster.log.events())
    return any(request.service == service and request.t_ns >= since_ns and not request.ok for request in requests)


def _wait_for_maintenance_mode(cluster: ClusterHandle, expected: bool) -> None:
    """Wait until the cluster reports the ``expected`` mode. The status goes into the log, where the judge needs it."""
    what = f"the cluster to be {'in' if expected else 'out of'} maintenance mode"
    wait_until_shown(cluster, lambda: cluster.state().maintenance is expected, _PROPAGATION_TIMEOUT_S, what)


@fault
@dataclass(frozen=True)
class Move:
    """Moves ``service`` to ``node`` with the cluster's own command."""

    service: Service
    node: Node
    name: ClassVar[str] = "move"
    samples: ClassVar[tuple[str, ...]] = ("service={service} node={standby}",)
    on_serving_node: ClassVar[bool | None] = False  # moving a service to the node that runs it has no effect
    needs: ClassVar[tuple[str, ...]] = ("move",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<service> is moved to <node>"),
        StepText("a switchover of <service> to <node> is requested"),
    )

    @property
    def targets(self) -> tuple[str, ...]:
        return (self.node,)

    def impact(self, topology: Topology) -> Impact:
        # A stack without constraints can only take all other nodes out of service.
        others = set(topology.cluster_nodes) - {self.node} if topology.stack.moves_addresses_only else set()
        barred = frozenset((self.service, node) for node in others)
        return Impact(disturbed=frozenset({self.service}), ineligible_for=barred)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # A second move replaces the first. Healing the last one removes the constraint.
        claims = {Claim(f"the constraints of {self.service}", shared=type(self) is Move)}
        if topology.stack.moves_addresses_only and topology.stack.runs_own_configuration:
            # Such a stack moves a service by starting its software on the target, and stopping it elsewhere.
            for node in topology.cluster_nodes:
                claims.add(Claim(f"{SOFTWARE} of {node}", shared=True))
                stopped = software_units(topology, node) if node != self.node else []
                claims.update(Claim(unit, node, shared=True) for unit in stopped)
        return frozenset(claims)

    def inject(self, cluster: ClusterHandle) -> None:
        since_ns = cluster.clock.now_ns()
        try:
            cluster.stack.move(self.service, self.node)
        except CommandIgnored as error:
            if _had_recovered(cluster) or _was_interrupted(cluster, self.service, since_ns):
                raise
            # Patroni drops a switchover to a replica that is still catching up, even long after a fault was healed.
            raise FaultError(f"{error.message}; first wait until the cluster has recovered") from error

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # A constraint appears in the configuration immediately, whether or not the service moves. A stack without
        # constraints reports the move only after the takeover.
        wait_until_shown(
            cluster,
            lambda: cluster.stack.has_moves(self.service),
            30,
            f"the cluster to report that {self.service} was moved",
            _error_if_not_shown(cluster),
        )
        return {"constraint": f"{self.service} on {self.node}"}

    def change(self) -> tuple[Change, str]:
        return "constraints", self.service

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.stack.clear_moves(self.service)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if cluster.stack.has_moves(self.service):
            raise FaultError(f"the constraint from moving {self.service} is still there")
        return {"constraint": "gone"}


@fault
@dataclass(frozen=True)
class Ban(Move):
    """Bans ``service`` from ``node`` with the cluster's own command."""

    name: ClassVar[str] = "ban"
    samples: ClassVar[tuple[str, ...]] = ("service={service} node={active}", "service={service} node={standby}")
    on_serving_node: ClassVar[bool | None] = None
    needs: ClassVar[tuple[str, ...]] = ("ban",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<service> is forbidden to run on <node>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<service> is allowed to run on <node> again"),)

    def impact(self, topology: Topology) -> Impact:
        return Impact(ineligible_for=frozenset({(self.service, self.node)}))  # it can still run on other nodes

    def inject(self, cluster: ClusterHandle) -> None:
        require_ability(cluster.stack, "ban").ban(self.service, self.node)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        evidence = super().confirm(cluster, since_ns)

        def is_elsewhere() -> bool:
            return cluster.stack.state().owner(self.service) != self.node

        has_left = wait_for_reaction(cluster, is_elsewhere, _LEAVE_TIMEOUT_S)
        return {"constraint": f"{evidence['constraint']}: never", "runs_there": not has_left}


@fault
@dataclass(frozen=True)
class ConfigChange(OnCluster):
    """Sets the cluster property ``key`` to ``value`` on all nodes."""

    key: Annotated[str, Text("a property of the cluster")] = "cluster-recheck-interval"
    value: Annotated[str, Text("its new value")] = "73s"
    name: ClassVar[str] = "config-change"
    samples: ClassVar[tuple[str, ...]] = ("", "key=maintenance-mode value=true", "key=stonith-enabled value=false")
    needs: ClassVar[tuple[str, ...]] = ("configuration",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the property <key> of the cluster is changed to <value>"),
        StepText("fencing is switched off in the cluster's configuration", key="stonith-enabled", value="false"),
    )

    def incompatibility(self, topology: Topology) -> str | None:
        """Refuse to switch off the fencing of a cluster that has none, which would be confirmed without an effect."""
        is_fencing_off = self.key == "stonith-enabled" and PACEMAKER.is_false(self.value)
        return missing_capabilities_reason(topology, ["fencing"]) if is_fencing_off else None

    def chaos_exclusion(self, topology: Topology) -> str | None:
        return None if self == ConfigChange() else "another property may switch off what the invariants rely on"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the property {self.key}")})

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.property_set(topology, self.key, self.value)

    def inject(self, cluster: ClusterHandle) -> None:
        _properties(cluster).set_property(self.key, self.value)

    def _wait_for_value(self, cluster: ClusterHandle, expected: str | None) -> dict[str, Any]:
        values: dict[str, str | None] = {}

        def all_agree() -> bool:
            members = [node for node in cluster.stack.state().online() if node in cluster.topology.cluster_nodes]
            values.clear()  # remote nodes are left out, because they have no copy of the configuration
            values.update({node: _properties(cluster).property(self.key, node) for node in members})
            return bool(values) and set(values.values()) == {expected}

        try:
            cluster.poll(
                all_agree, _PROPAGATION_TIMEOUT_S, f"{self.key} to be {expected} in every member's own copy", FaultError
            )
        except FaultError as error:
            has_spread_partly = expected in values.values()
            error_type = CommandIgnored if has_spread_partly else FaultError
            raise error_type(f"{error.message}: {values}") from error
        if self.key == _MAINTENANCE_MODE:
            _wait_for_maintenance_mode(cluster, PACEMAKER.is_true(expected or ""))
        return {self.key: dict(values)}

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._wait_for_value(cluster, self.value)

    def _original(self, cluster: ClusterHandle) -> str | None:
        return _properties(cluster).original_property(self.key)

    def heal(self, cluster: ClusterHandle) -> None:
        original = self._original(cluster)
        if original is None:
            _properties(cluster).delete_property(self.key)
        else:
            _properties(cluster).set_property(self.key, original)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._wait_for_value(cluster, self._original(cluster))


@fault
@dataclass(frozen=True)
class Standby(OnNode):
    """Puts ``node`` into standby. It remains a member, but runs no resources."""

    name: ClassVar[str] = "standby"
    samples: ClassVar[tuple[str, ...]] = ("node={active}", "node={standby}")
    needs: ClassVar[tuple[str, ...]] = ("standby",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is put into standby"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is taken out of standby"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # Without a shared configuration, a standby and its end are moves of the services.
        moved = () if "configuration" in topology.stack.abilities else topology.services
        return frozenset(
            {Claim(f"the standby of {self.node}"), *(Claim(f"the constraints of {name}") for name in moved)}
        )

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.node_evacuated(topology, self.node)

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.stack.standby(self.node, on=True)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._wait_for_standby(cluster, True)

    def change(self) -> tuple[Change, str]:
        return "standby", self.node

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.stack.standby(self.node, on=False)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._wait_for_standby(cluster, False)

    def _wait_for_standby(self, cluster: ClusterHandle, expected: bool) -> dict[str, Any]:
        def matches() -> bool:
            return any(member.name == self.node and member.standby is expected for member in cluster.state().members)

        wait_until_shown(
            cluster,
            matches,
            _STANDBY_TIMEOUT_S,
            f"{self.node} to be {'in' if expected else 'out of'} standby",
            _error_if_not_shown(cluster),
        )
        return {"standby": expected}


@fault
@dataclass(frozen=True)
class Maintenance(OnCluster):
    """Puts the cluster into maintenance mode, in which it does not start, stop or recover any resource."""

    name: ClassVar[str] = "maintenance"
    needs: ClassVar[tuple[str, ...]] = ("maintenance",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster is put into maintenance mode"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster is taken out of maintenance mode"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the property {_MAINTENANCE_MODE}")})

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.property_set(topology, _MAINTENANCE_MODE, "true")

    def inject(self, cluster: ClusterHandle) -> None:
        _properties(cluster).set_property(_MAINTENANCE_MODE, "true")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        current = _properties(cluster).property(_MAINTENANCE_MODE)
        if not PACEMAKER.is_true(current or ""):
            raise FaultError(f"not confirmed: {_MAINTENANCE_MODE} is {current or 'not set'}, not true")
        _wait_for_maintenance_mode(cluster, True)
        return {_MAINTENANCE_MODE: current}

    def heal(self, cluster: ClusterHandle) -> None:
        _properties(cluster).set_property(_MAINTENANCE_MODE, "false")

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        current = _properties(cluster).property(_MAINTENANCE_MODE) or ""
        if PACEMAKER.is_true(current):
            raise FaultError(f"{_MAINTENANCE_MODE} is still {current}")
        _wait_for_maintenance_mode(cluster, False)
        return {_MAINTENANCE_MODE: current}

    def change(self) -> tuple[Change, str]:
        return "maintenance-mode", ""


def _services_on_node(context: StepContext, arguments: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the services that the cluster currently reports on the step's ``node``."""
    state = context.cluster.state()
    return tuple(service for service in context.cluster.topology.services if arguments["node"] in state.owners(service))


@fault
@dataclass(frozen=True)
class NodeMaintenance(OnNode):
    """Puts ``node`` into maintenance. The cluster stops managing the resources on it; other nodes are not affected."""

    services: Annotated[
        tuple[str, ...],
        NameList(SERVICE, min_length=0),
        "tells the judge which services become unmanaged there (* for all that can run there)",
    ] = ("*",)
    name: ClassVar[str] = "node-maintenance"
    samples: ClassVar[tuple[str, ...]] = ("node={active} services=*",)
    needs: ClassVar[tuple[str, ...]] = ("node maintenance",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<node> is put into maintenance", services=_services_on_node),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is taken out of maintenance"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the maintenance of {self.node}")})

    def inject(self, cluster: ClusterHandle) -> None:
        stack = require_ability(cluster.stack, "node maintenance")
        unknown = sorted({*self.services} - {*cluster.topology.services, "*"})
        if unknown:
            raise FaultError(f"no service {', '.join(unknown)}; there are {', '.join(cluster.topology.services)}")
        stack.node_maintenance(self.node, on=True)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._wait_for_maintenance(cluster, True)

    def change(self) -> tuple[Change, str]:
        return "maintenance", self.node

    def heal(self, cluster: ClusterHandle) -> None:
        if isinstance(cluster.stack, MaintainsNodes):
            cluster.stack.node_maintenance(self.node, on=False)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._wait_for_maintenance(cluster, False)

    def _wait_for_maintenance(self, cluster: ClusterHandle, expected: bool) -> dict[str, Any]:
        def matches() -> bool:
            return any(
                member.name == self.node and member.maintenance is expected for member in cluster.state().members
            )

        wait_until_shown(
            cluster,
            matches,
            _PROPAGATION_TIMEOUT_S,
            f"{self.node} to be {'in' if expected else 'out of'} maintenance",
            FaultError,
        )
        return {"maintenance": expected}

    def impact(self, topology: Topology) -> Impact:
        """Return the impact: the node's services are unmanaged, and no others may start there."""
        possible = [name for name in topology.services if self.node in topology.preferred_nodes(name)]
        names = possible if "*" in self.services else self.services
        return Impact(ineligible=frozenset({self.node}), unmanaged_on=frozenset((name, self.node) for name in names))


@fault
@dataclass(frozen=True)
class ManualFencing(OneShot, OnNode):
    """Tells the member ``by`` that ``node`` is off (``stonith_admin --confirm``). The cluster treats the node as
    fenced, whether or not it is really off.
    """

    by: Annotated[Node, "the member that receives the confirmation"]
    name: ClassVar[str] = "manual-fencing"
    not_in_chaos: ClassVar[str] = "confirming a node that is still on violates every invariant that fencing protects"
    needs: ClassVar[tuple[str, ...]] = ("fencing by hand",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the operator tells <by> by hand that <node> is off"),)

    def impact(self, topology: Topology) -> Impact:
        # A node that is still on learns that it was fenced, and then stops or resets.
        return common_impacts.may_be_fenced(topology, self.node) | Impact(assumed_fenced=frozenset({self.node}))

    def inject(self, cluster: ClusterHandle) -> None:
        command = f"echo $$ > {_CONFIRM_PID_FILE}; exec stonith_admin --confirm {shlex.quote(self.node)}"
        cluster.stack.command(["sh", "-c", command], self.by)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # Pacemaker's fencing history names the device "a human" and identifies the client by program and pid. The pid
        # distinguishes this confirmation from older ones; the timestamps cannot, because they are whole seconds on the
        # node's clock.
        client = f"stonith_admin.{cluster.session(self.by).run(['cat', _CONFIRM_PID_FILE], within=20).out.strip()}"

        def is_in_history() -> bool:
            expected = {"target": self.node, "delegate": "a human", "status": "success", "client": client}
            return any(
                all(event[key] == value for key, value in expected.items())
                for event in cluster.stack.state(self.by).fencing
            )

        cluster.poll(
            is_in_history, 10, f"the fencing history of {self.by} to show that a human fenced {self.node}", FaultError
        )
        return {"history": f"{self.node} fenced by a human"}

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing, because a confirmation cannot be revoked."""

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {}
