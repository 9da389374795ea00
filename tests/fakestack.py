"""The cluster stack of the fake cluster in ``tests.fakes``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from fenceline.core.errors import FencelineError
from fenceline.model.booleans import PACEMAKER
from fenceline.stacks.pacemaker.cib import cluster_properties
from fenceline.stacks.state import ClusterState, MemberState, ResourceState

if TYPE_CHECKING:
    from tests.fakes import FakeCluster


class FakeStack:
    """A stack that records its calls and applies them. If ``deaf`` is set, most calls have no effect."""

    name = "pacemaker"
    daemons = {"corosync": "corosync", "pacemaker-controld": "pacemaker-contr"}
    logs = ()

    def __init__(self, cluster: FakeCluster) -> None:
        self.cluster = cluster
        self.deaf = False
        self.obstacles: dict[str, str] = {}
        self.moves: dict[str, str] = {}
        self.standbys: set[str] = set()
        self.maintained: set[str] = set()
        self.switched_off: set[str] = set()
        self.properties: dict[str, str] = {}
        self.copies: dict[str, dict[str, str]] = {}  # properties of the nodes whose copy differs from the cluster's
        self.calls: list[str] = []
        self.changes: dict[str, Any] = {}
        self.broken: FencelineError | None = None

    def redundancy_problems(self) -> list[str]:
        return []

    def synchronous_replicas(self, primary: str) -> frozenset[str]:
        return frozenset()

    def fencing_problems(self, state: ClusterState) -> list[str]:
        return []

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        return self.obstacles

    def repair_by_hand(self) -> bool:
        return False

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return a healthy state, overridden by ``changes``."""
        if self.broken is not None:
            raise self.broken
        cluster = self.cluster
        nodes = cluster.topology.cluster_nodes
        state = {
            "seen_by": node or nodes[0],
            "quorate": True,
            "coordinator": nodes[0],
            "maintenance": PACEMAKER.is_true(self.properties.get("maintenance-mode", "")),
            "members": tuple(
                MemberState(name, cluster.is_running(name), name in self.standbys, maintenance=name in self.maintained)
                for name in cluster.topology.service_nodes
            ),
            "resources": tuple(
                ResourceState(
                    f"{service}-{resource.kind}",
                    "ocf:heartbeat:x",
                    "Started",
                    () if service in self.switched_off else (cluster.owners[service],),
                    service not in self.switched_off,
                    False,
                    True,
                    service,
                )
                for service, settings in cluster.topology.services.items()
                for resource in settings.group
            ),
        }
        return ClusterState(**{**state, **self.changes})

    def members_seen_by(self, node: str) -> frozenset[str]:
        return frozenset(self.cluster.topology.cluster_nodes)

    def move(self, service: str, target: str) -> None:
        self.calls.append(f"move {service} {target}")
        if not self.deaf:
            self.moves[service] = target
            self.cluster.owners[service] = target

    def command(self, arguments: list[str], node: str | None = None, within: float = 60.0) -> str:
        """Record a command. A manual fencing is added to the fencing history, as in fenced-by-hand.xml."""
        self.calls.append(" ".join([*arguments, "on", node or "any"]))
        _, is_manual_fencing, target = arguments[-1].partition("stonith_admin --confirm ")
        if is_manual_fencing and not self.deaf:
            self.changes["fencing"] = (
                {
                    "action": "off",
                    "target": target,
                    "status": "success",
                    "delegate": "a human",
                    "client": "stonith_admin.1543",
                    "origin": node or "",
                    "completed": "2026-11-21 09:14:40Z",
                },
                *self.changes.get("fencing", ()),
            )
        return ""

    def start_daemon(self, node: str, daemon: str) -> None:
        self.calls.append(f"start_daemon {node} {daemon}")

    def ban(self, service: str, node: str) -> None:
        self.calls.append(f"ban {service} {node}")
        if not self.deaf:
            self.moves[service] = f"not {node}"
            self.cluster.owners[service] = next(n for n in self.cluster.topology.cluster_nodes if n != node)

    def switch_service(self, service: str, on: bool) -> None:
        self.calls.append(f"switch_service {service} {on}")
        if not self.deaf:
            (self.switched_off.discard if on else self.switched_off.add)(service)

    def is_switched_off(self, service: str) -> bool:
        return service in self.switched_off

    def clear_moves(self, service: str) -> None:
        self.calls.append(f"clear_moves {service}")
        if not self.deaf:
            self.moves.pop(service, None)

    def set_property(self, name: str, value: str) -> None:
        self.calls.append(f"set_property {name} {value}")
        if not self.deaf:
            self.properties[name] = value

    def delete_property(self, name: str) -> None:
        self.calls.append(f"delete_property {name}")
        self.properties.pop(name, None)

    def original_property(self, name: str) -> str | None:
        return cluster_properties(self.cluster.topology).get(name)

    def property(self, name: str, node: str | None = None) -> str | None:
        return self.copies.get(node, self.properties).get(name)

    def has_moves(self, service: str) -> bool:
        return service in self.moves

    def standby(self, node: str, on: bool) -> None:
        self.calls.append(f"standby {node} {on}")
        if not self.deaf:
            (self.standbys.add if on else self.standbys.discard)(node)

    def node_maintenance(self, node: str, on: bool) -> None:
        self.calls.append(f"node_maintenance {node} {on}")
        if not self.deaf:
            (self.maintained.add if on else self.maintained.discard)(node)

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        self.calls.append(" ".join(filter(None, ("cleanup", node, service))))
