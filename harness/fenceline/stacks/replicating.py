"""What the stacks that manage one replicated database, such as Patroni and Redis Sentinel, have in common.

They elect a primary but move no address. In the clusters that Fenceline sets up, keepalived runs beside them, and holds
the VIP where a check says that the node is the primary. A provisioned cluster has the user's own way to the primary.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from fenceline.applications.seeding import seed_daemon
from fenceline.core.errors import ClusterError
from fenceline.diagnosis.base import Cause, Wait
from fenceline.diagnosis.failure import Failure, cited
from fenceline.guest.seed import SeedDisk
from fenceline.judge.timeline.history import first_ns, times_of
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.resources import vip_key
from fenceline.model.addressing import address, device, vip_with_prefix
from fenceline.model.event import PoweredOff
from fenceline.model.replicating_stack import ADVERT_INTERVAL_S
from fenceline.model.topology import Topology
from fenceline.stacks.base import SessionStack
from fenceline.stacks.state import ClusterState, MemberState, ResourceState

_CHECK = "/usr/lib/fenceline/is-primary"
#: The VIP follows a new primary within this time: two checks and three advertisements, with a margin.
_VIP_MOVE_S = 6.0


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """What one member reports.

    Attributes:
        running: Whether its cluster software answered.
        quorate: Whether it could take part in an election.
        primary: The node that it considers the primary.
        online: The members whose database it considers running.
        addresses: The addresses that the member has.
        is_paused: Whether automatic failover is switched off.
        is_failsafe: Whether the primary may go on without quorum, while nothing can replace it.
        redundancy_problems: Why a failover could not happen now.
        ineligible: The members that it would not promote, even if they replicate.
        synchronous: The replicas that commits wait for.
    """

    running: bool
    quorate: bool
    primary: str | None
    online: frozenset[str]
    addresses: frozenset[str]
    is_paused: bool = False
    is_failsafe: bool = False
    redundancy_problems: tuple[str, ...] = ()
    ineligible: frozenset[str] = frozenset()
    synchronous: frozenset[str] = frozenset()


def member_address(topology: Topology, node: str) -> str:
    """Return the address at which the other members reach ``node``."""
    return str(address(topology, node, topology.stack.heartbeat_networks(topology)[0]))


class ReplicatingStack(SessionStack):
    """Base class of these stacks."""

    name: str
    _moved: str | None = None

    @abstractmethod
    def _status(self, node: str, within: float) -> MemberStatus:
        """Query ``node``. Raise FencelineError if it does not answer in time, or its output cannot be parsed."""

    @abstractmethod
    def _switch_over(self, primary: str, target: str) -> None:
        """Ask the cluster to make ``target`` the primary. It may still be at work afterwards.

        Raises:
            ClusterError: If the cluster refuses.
            CommandIgnored: If it accepts, and then reports a failure.
        """

    def _seed_service(self, node: str, seed: SeedDisk, check: str) -> None:
        """Add the database, keepalived and the start of all units. The bash code ``check`` finds a primary."""
        topology = self.topology
        seed_daemon(seed, topology, next(iter(topology.services)))
        has_vip = any(service.vip for service in topology.services.values())
        seed.files |= vip_files(topology, node, check) if has_vip else {}
        if topology.stack.start == "boot":
            seed.late.append(seed.enable(*["keepalived"] * has_vip, *topology.stack.base_units, wait=False))

    def seed_helper(self, node: str, seed: SeedDisk) -> None:
        """Do nothing: there are no helper machines."""

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the cluster state as seen by ``node``, or by the first member whose cluster software answers.

        Raises:
            ClusterError: If no member answers.
        """
        statuses, seen_by = self._query_members(
            lambda name: self._status(name, within), node, "no member reports the cluster's state"
        )
        return cluster_state(self.topology, statuses, seen_by)

    def redundancy_problems(self) -> list[str]:
        """Return what would keep a replica from being promoted. Raise FencelineError if a member does not answer."""
        statuses = (self._status(node, 10.0) for node in self.topology.cluster_nodes)
        return list(dict.fromkeys(problem for status in statuses for problem in status.redundancy_problems))

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Return the service if no replica may be promoted, or one that may cannot take the VIP. See ``Stack``."""
        nodes = self.topology.cluster_nodes
        ineligible = {member for node in nodes for member in self._status(node, 10.0).ineligible}
        candidates = [node for node in nodes if node not in {*ineligible, state.coordinator}]
        if not candidates:
            return dict.fromkeys(self.topology.services, f"{self.name} would promote none of the replicas")
        if not self.topology.installer.sets_up_software:
            return {}
        for node in candidates:
            if self._sessions[node].run("systemctl is-active keepalived", within=10.0, check=False).status:
                return dict.fromkeys(self.topology.services, f"keepalived is not running on {node} to take the VIP")
        return {}

    def synchronous_replicas(self, primary: str) -> frozenset[str]:
        """Ask ``primary``. See ``Stack``."""
        return self._status(primary, 10.0).synchronous

    def move(self, service: str, target: str) -> None:
        """Switch over to ``target``."""
        primary = self.state().coordinator
        if primary is None:
            raise ClusterError("there is no primary to switch over from")
        if target == primary:
            raise ClusterError(f"{target} is the primary already")
        self._switch_over(primary, target)
        self._moved = target

    def clear_moves(self, service: str) -> None:
        """Forget the switchover. It leaves nothing behind in the cluster."""
        self._moved = None

    def has_moves(self, service: str) -> bool:
        """Return whether the target of the last switchover is the primary."""
        return self._moved is not None and self.state().coordinator == self._moved

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        """Do nothing: there is no record of failures."""


def cluster_state(topology: Topology, statuses: Mapping[str, MemberStatus], seen_by: str) -> ClusterState:
    """Combine the members' ``statuses`` into a cluster state, with the membership as ``seen_by`` sees it."""
    view = statuses[seen_by]
    ((name, service),) = topology.services.items()
    is_managed = not (view.is_paused or view.is_failsafe)

    def resource(kind: str, agent: str, nodes: tuple[str, ...], group: str | None) -> ResourceState:
        role = "Started" if nodes else "Stopped"
        return ResourceState(f"{name}-{kind}", agent, role, nodes, bool(nodes), False, is_managed, group)

    primaries = (view.primary,) if view.primary and view.primary in view.online else ()
    resources = [resource("primary", topology.stack.kind, primaries, name)]
    if service.vip:
        holders = tuple(node for node, status in statuses.items() if str(service.vip.address) in status.addresses)
        resources.append(resource("vip", "keepalived", holders, None if topology.stack.leader_command else name))
    return ClusterState(
        seen_by,
        view.quorate,
        view.primary,
        tuple(MemberState(node, node in view.online) for node in topology.cluster_nodes),
        tuple(resources),
        maintenance=view.is_paused,
    )


def vip_files(topology: Topology, node: str, check: str) -> dict[str, tuple[str, int]]:
    """Return (text, mode) by path for the files with which keepalived holds the VIP where ``check`` succeeds."""
    return {
        _CHECK: (f"#!/bin/bash\n{check}", 0o755),
        "/etc/keepalived/keepalived.conf": (_keepalived_conf(topology, node), 0o644),
    }


def _keepalived_conf(topology: Topology, node: str) -> str:
    (service,) = topology.services.values()
    interface = device(topology, node, topology.networks_with("service")[0])
    return f"""\
global_defs {{
    vrrp_version 3
    script_user root
    enable_script_security
    vrrp_garp_master_delay 1
}}
vrrp_script is_primary {{
    script "{_CHECK}"
    interval 1
    timeout 2
    fall 2
    rise 2
    init_fail
}}
vrrp_instance primary {{
    state BACKUP
    nopreempt
    interface {interface}
    virtual_router_id 51
    priority {200 - topology.cluster_nodes.index(node)}
    advert_int {ADVERT_INTERVAL_S:g}
    virtual_ipaddress {{
        {vip_with_prefix(topology, service.required_vip.address)} dev {interface}
    }}
    track_script {{
        is_primary
    }}
}}
"""


def waits_by_failover(failure: Failure, waits: Callable[[Failure], Iterable[Wait]]) -> Iterator[Wait]:
    """Yield the ``waits`` of each failover in the incident of ``failure``. Each has its own primary and promotion."""
    incident = failure.incident
    if incident is None or not incident.outages:
        yield from waits(failure)
        return
    outages = [outage for outage in incident.outages if outage.start_ns < failure.end_ns] or [incident.outages[0]]
    begin = 0
    for end, outage in enumerate(outages, 1):
        is_last = end == len(outages)
        if is_last or outage.owner_after != outage.owner_before:
            part = replace(incident, start_ns=outages[begin].start_ns, outages=tuple(outages[begin:end]))
            end_ns = failure.end_ns if is_last else failure.history.span_of(outage).end_ns
            period = Span(part.start_ns, FOREVER if is_last else end_ns)
            for wait in waits(replace(failure, incident=part, end_ns=end_ns)):
                yield replace(wait, span=wait.span & period)
            begin = end


def vip_waits(failure: Failure, primary: str, since: Span) -> Iterator[Wait]:
    """Yield the time ``since`` its promotion until the new ``primary`` had the VIP, or lost power."""
    topology = failure.history.topology
    if topology.stack.leader_command or not topology.services[failure.service].vip:  # no address follows it
        return
    held = failure.history.held(vip_key(topology.services[failure.service]), primary)
    lines = failure.new_lines.ranked(failure.span, primary)
    said = cited(next((line for line in lines if "keepalived" in (line.source + line.line).lower()), None))
    settings = failure.settings.quote("keepalived.conf", "script", "interval", "rise", "advert_int", node=primary)
    taken_ns = min((span.start_ns for span in times_of(held) & [since]), default=FOREVER)
    off_ns = first_ns(failure.history.of(PoweredOff, primary, since))
    if (span := since & Span(end_ns=min(taken_ns, off_ns))).length_ns:
        cause = Cause(
            "address-not-moved",
            f"{primary} had been promoted, but keepalived had not given it the address{said}",
            settings,
        )
        yield Wait(span, cause, is_obstacle=span.seconds > _VIP_MOVE_S)
