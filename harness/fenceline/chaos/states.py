"""Derives the cluster's state, such as "fencing" or "taking over", from the event log.

The same events give the same states, live or from a saved log. A state that no observer can see, such as an election
that takes 20 ms, is missed.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum

from fenceline.core.clock import SECOND
from fenceline.faults.base import affected_part_of
from fenceline.judge.timeline.intervals import Key
from fenceline.judge.timeline.resources import LEADER, resource_key
from fenceline.model.event import (
    Address,
    AgentStart,
    Decision,
    DeviceReply,
    DeviceRequest,
    DrbdDisk,
    DrbdRole,
    Event,
    HostWait,
    Leader,
    Listen,
    LoggedLine,
    Mount,
    Power,
    Ready,
    Reply,
    Status,
    Tick,
    View,
    is_fencing,
)
from fenceline.model.topology import Topology

#: A membership counts as forming for this long after its last change.
_FORMING_NS = SECOND
#: A reply shows for this long that its node is active.
_REPLY_VALID_NS = 1_500_000_000
#: Replies cause a new evaluation at most this often.
_EVALUATION_INTERVAL_NS = SECOND // 10
#: A fencing request that never completes counts as in progress for this long.
_FENCING_NS = 60 * SECOND


class State(StrEnum):
    """What a cluster is doing. If several apply, the first in this order wins."""

    FENCING = "fencing"  # A fence device was asked to cut a node's power and has not done so yet.
    TAKING_OVER = "taking over"  # A service is starting somewhere and does not answer yet.
    FAILING_BACK = "failing back"  # Likewise, when it returns to its preferred node.
    NO_QUORUM = "without quorum"  # A running member has no quorum.
    DETECTING = "detecting"  # A node is down, but the others still list it as a member.
    ELECTING = "electing"  # There is no leader (Pacemaker's DC).
    FORMING = "forming"  # The membership has just changed.
    RESYNCING = "resyncing"  # A replica is not up to date.
    STOPPED = "stopped"  # All nodes are up, but a service runs nowhere.
    DEGRADED = "degraded"  # The services run while a node is missing.
    STEADY = "steady"  # The cluster is healthy.


class StateTracker:
    """Tracks the state of a cluster of ``topology``. Pass every event to ``add_event``.

    Attributes:
        states: Each value of ``activity`` since the cluster became ready, in order.
    """

    def __init__(self, topology: Topology) -> None:
        self.topology = topology
        self._members = topology.cluster_nodes
        self._power: dict[str, str] = {}
        # By node: (whether it is quorate, the members that it lists).
        self._quorum: dict[str, tuple[bool, frozenset[str]]] = {}
        self._membership_changed_ns = -_REPLY_VALID_NS
        self._fencing_since_ns: dict[str, int] = {}
        # By resource, such as ("mount", "/srv/www"): the nodes that hold it.
        self._holders: dict[Key, set[str]] = {}
        # By service: (time of the last good reply, the node that sent it).
        self._last_good_replies: dict[str, tuple[int, str | None]] = {}
        self._last_request_ns: dict[str, int] = {}
        # By (DRBD resource, node): whether the replica is up to date.
        self._replicas: dict[tuple[str, str], bool] = {}
        self._leader: str | None = None
        self._has_leader = True
        self._now_ns = self._evaluated_ns = 0
        self._ready = False
        self.states: list[str] = []

    def add_event(self, event: Event) -> None:
        """Update the state with the next event."""
        self._now_ns = max(self._now_ns, event.t_ns)
        match event:
            case Power():
                self._add_power_event(event)
            case View() if event.node in self._members and not self.topology.stack.moves_addresses_only:
                if self._quorum.get(event.node) != (membership := (event.quorate, event.members)):
                    self._quorum[event.node], self._membership_changed_ns = membership, event.t_ns
            case DeviceRequest(cuts_power=True):
                self._fencing_since_ns[event.node] = event.t_ns
            case DeviceReply(cuts_power=True) if self._power.get(event.node) == "off":
                self._fencing_since_ns.pop(event.node, None)  # It was already off, so no power event will follow.
            case AgentStart():
                self._drop_resources_of(event.node)
            case Mount() | Address() | Listen() | DrbdRole() | Leader():
                self._add_resource_event(event)
            case DrbdDisk():
                self._replicas[event.resource, event.node] = event.disk == "UpToDate"
            case Reply():
                self._last_request_ns[event.service] = event.t_ns
                if event.ok:
                    self._last_good_replies[event.service] = event.t_ns, self._server(event)
                if event.t_ns - self._evaluated_ns < _EVALUATION_INTERVAL_NS:
                    return  # There are hundreds of replies a second.
            case Status():
                self._leader, self._has_leader = event.coordinator, event.coordinator is not None
            case Ready():
                self._ready = True
        if not isinstance(event, Tick | LoggedLine | HostWait | Decision):  # these change no state
            self._record_state()

    def _server(self, reply: Reply) -> str | None:
        """Return the node that served a good ``reply``.

        That is the one with the VIP behind a load balancer, and if the application does not name its node. If a
        command tells the leader, it is the leader, whichever node the client has reached.
        """
        if self.topology.stack.leader_command:
            leaders = list(filter(self._is_running, self._holders.get(LEADER, ())))
            return leaders[0] if len(leaders) == 1 else None
        service = self.topology.services.get(reply.service)
        if service is None or service.vip is None or (reply.sender and not service.real_servers):
            return reply.sender
        holders = self._holders.get(("address", str(service.vip.address)), set())
        return next(iter(holders)) if len(holders) == 1 else None

    def _add_power_event(self, event: Power) -> None:
        node = event.node
        self._power[node] = event.kind.removeprefix("power.")
        if event.kind == "power.off":
            self._fencing_since_ns.pop(node, None)
            self._drop_resources_of(node)
            self._quorum.pop(node, None)
        if is_fencing(event):
            self._membership_changed_ns = event.t_ns

    def _drop_resources_of(self, node: str) -> None:
        for holders in self._holders.values():
            holders.discard(node)

    def _add_resource_event(self, event: Mount | Address | Listen | DrbdRole | Leader) -> None:
        key: Key
        match event:
            case Mount():
                key, is_held = ("mount", event.mountpoint), event.mounted
            case Address():
                key, is_held = ("address", event.ip.split("/")[0]), event.present
            case Listen():
                key, is_held = ("listen", event.port), event.present
            case DrbdRole():
                key, is_held = ("primary", event.resource), event.role == "Primary"
            case Leader():
                key, is_held = LEADER, event.present
        holders = self._holders.setdefault(key, set())
        (holders.add if is_held else holders.discard)(event.node)

    # Derived state.

    def _is_running(self, node: str) -> bool:
        return self._power.get(node, "on") in ("on", "resumed")

    @property
    def _missing(self) -> set[str]:
        """The members that are down, or that a running member does not list."""
        running = [node for node in self._members if self._is_running(node)]
        memberships = [self._quorum[node][1] for node in running if node in self._quorum]
        return {
            node
            for node in self._members
            if not self._is_running(node) or any(node not in members for members in memberships if members)
        }

    def _pending_service(self) -> tuple[str, str | None, str] | None:
        """Return (name, node, resource kind) for the first service that is down, or None.

        The node is one that already runs some of the service's resources, if any. The kind is that of the resource
        that starts next.
        """
        for name, service in self.topology.services.items():
            if name not in self._last_request_ns or service.active == "all":
                continue
            last_ns, _ = self._last_good_replies.get(name, (-10 * SECOND, None))
            if self._last_request_ns[name] - last_ns < _REPLY_VALID_NS // 3:
                continue  # It answered recently.
            resources = [(resource, key) for resource in service.group if (key := resource_key(resource)) is not None]
            holders = [
                self._holders.get(key, set()) & {node for node in self._members if self._is_running(node)}
                for _, key in resources
            ]
            nodes = [node for held in holders for node in sorted(held)]
            target = nodes[0] if nodes else None
            next_resource = next(
                (resource.kind for (resource, _), held in zip(resources, holders, strict=True) if target not in held),
                resources[-1][0].kind if resources else "service",
            )
            return name, target, next_resource
        return None

    @property
    def state(self) -> State:
        """The cluster's current state."""
        return self._evaluate()[0]

    @property
    def activity(self) -> str:
        """The state, with the resource that is being started, as in "taking over: vip"."""
        state, detail = self._evaluate()
        return f"{state}: {detail}" if detail else str(state)

    def _evaluate(self) -> tuple[State, str]:
        if any(self._now_ns - since_ns < _FENCING_NS for since_ns in self._fencing_since_ns.values()):
            return State.FENCING, ""
        pending, missing = self._pending_service(), self._missing
        if pending is not None and self._ready:
            name, target, next_resource = pending
            if target is not None or missing:
                served_by = self._last_good_replies.get(name, (0, None))[1]
                is_failback = target == self.topology.preferred_nodes(name)[0] and served_by != target and not missing
                return (State.FAILING_BACK if is_failback else State.TAKING_OVER), next_resource
        running = [node for node in self._members if self._is_running(node)]
        if any(not self._quorum[node][0] for node in running if node in self._quorum):
            return State.NO_QUORUM, ""
        down = {node for node in self._members if not self._is_running(node)}
        if down and any(node in self._quorum[other][1] for other in running if other in self._quorum for node in down):
            return State.DETECTING, ""
        if not self._has_leader and self.topology.stack.has_leader:
            return State.ELECTING, ""
        if self._now_ns - self._membership_changed_ns < _FORMING_NS:
            return State.FORMING, ""
        if not all(self._replicas.values()):
            return State.RESYNCING, ""
        if pending is not None and self._ready:
            return State.STOPPED, ""
        return (State.DEGRADED, "") if missing else (State.STEADY, "")

    def _record_state(self) -> None:
        if not self._ready:
            return
        self._evaluated_ns = self._now_ns
        activity = self.activity
        if not self.states or self.states[-1] != activity:
            self.states.append(activity)

    def active_node(self, service: str) -> str | None:
        """Return the node that has recently answered for ``service``, if any."""
        last_ns, node = self._last_good_replies.get(service, (self._now_ns - 10 * SECOND, None))
        return node if self._now_ns - last_ns < _REPLY_VALID_NS else None

    # Roles.

    def role(self, node: str | None, fault: str = "") -> str:
        """Return the role of ``node`` as the target of ``fault``, as ``fenceline chaos coverage`` counts it.

        "serves" is an active node, "stands by" a standby, and "coordinator" a standby that is Pacemaker's DC. If
        ``node`` is None, the role is "cluster". A fault that hits only a part, such as "fencing device", gives that.
        """
        if part := affected_part_of(fault):
            return part
        if node is None:
            return "cluster"
        role = self.topology.nodes[node].role if node in self.topology.nodes else "client"
        if role not in ("cluster", "remote"):
            return role.replace("-", " ")
        if any(server == node for _, server in self._last_good_replies.values()):
            return "serves"
        return "coordinator" if node == self._leader else "stands by"


def track_states(events: Iterable[Event], topology: Topology) -> StateTracker:
    """Return a tracker that has seen ``events``, in the order of their timestamps."""
    tracker = StateTracker(topology)
    for event in sorted(events, key=lambda event: event.t_ns):
        tracker.add_event(event)
    return tracker
