"""The impact of a fault: what the cluster lacks while the fault is active.

Each fault declares its impact, and the ``fault.begin`` event carries it. The impact is a prediction. It guides the
generator of schedules, and says which fencing or interruption has a cause. By itself it never excuses an outage.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, fields, replace
from typing import Any

#: (network, sender, receiver): one direction of the path between two machines.
Link = tuple[str, str, str]
#: Stands for all nodes in ``Impact.slower_for``.
ANY_NODE = "*"


@dataclass(frozen=True, slots=True)
class Impact:
    """What a fault takes from the cluster. Nodes, services and networks have their names from the topology.

    A ``lost`` node may be fenced even if it is not in ``victims``. A node that has ``left`` cleanly may not. A service
    may be interrupted once if its node is in ``lost``, ``left``, ``ineligible`` or ``victims``, even if the service is
    not in ``disturbed``.
    """

    #: Nodes that neither vote nor run services, and other machines (storage host, real server, client) that are down.
    lost: frozenset[str] = frozenset()
    #: Nodes that left the cluster cleanly. They neither vote nor run services, and there is no reason to fence them.
    left: frozenset[str] = frozenset()
    #: Ineligible nodes, which vote but cannot run services, and other machines that are up but unreachable.
    ineligible: frozenset[str] = frozenset()
    #: (service, node) for each node that is ineligible for one service.
    ineligible_for: frozenset[tuple[str, str]] = frozenset()
    #: Nodes that cannot be fenced.
    unfenceable: frozenset[str] = frozenset()
    #: (node, device) for each fence device that does not work. A node with another fencing level can still be fenced.
    dead_devices: frozenset[tuple[str, str]] = frozenset()
    #: SBD disks that all nodes have lost. The judge combines all active faults to see whether more than half are lost.
    lost_sbd_disks: frozenset[str] = frozenset()
    #: (node, network) for each path to the storage host that a node has lost, while it has others. The judge combines
    #: all active faults to see whether a node has lost all.
    lost_paths: frozenset[tuple[str, str]] = frozenset()
    #: Members whose probes of the primary get no reply. The judge combines all active faults to see whether they are a
    #: majority, which may replace the primary.
    primary_hidden_from: frozenset[str] = frozenset()
    #: Nodes that cannot fence others, because they reach no fence device.
    unable_to_fence: frozenset[str] = frozenset()
    #: Nodes that may be fenced although they are not lost, for example because a daemon died or a stop failed.
    victims: frozenset[str] = frozenset()
    #: Nodes that the cluster treats as fenced, whether or not they are off. This happens when an administrator confirms
    #: the fencing by hand, when a node is lost while fencing is disabled, or after the node's resource manager was
    #: stopped cleanly.
    assumed_fenced: frozenset[str] = frozenset()
    #: (member, remote node) for each member that cannot reach a remote node which other members still reach. The remote
    #: node is in ``victims``, because such a member may hold its connection. If another member holds it, the judge
    #: removes the remote node from ``victims``.
    unreachable_remotes: frozenset[tuple[str, str]] = frozenset()
    #: Members that vote but may run no resource at all, so that they cannot hold the connection to a remote node.
    unable_to_connect: frozenset[str] = frozenset()
    #: Links that deliver nothing: between members on heartbeat networks, and to or from the quorum device. The judge
    #: combines all active faults to find the members that hear each other on no network.
    dead_links: frozenset[Link] = frozenset()
    #: (sender, receiver) for each direction between two sites that delivers nothing. "" is outside all sites.
    dead_paths: frozenset[tuple[str, str]] = frozenset()
    #: Links between members with so much loss or delay that a member is sometimes declared dead. If two members have no
    #: better link, either may be fenced.
    lossy_links: frozenset[Link] = frozenset()
    #: The expected number of such membership losses per minute, or 0 if unknown.
    losses_per_minute: float = 0.0
    #: Whether the quorum device's votes are unavailable.
    quorum_device: bool = False
    #: A wrong number of expected votes, or 0 if the topology's number applies.
    votes: int = 0
    #: Whether the two remaining voters were given ``two_node``, so that each has quorum alone.
    two_node: bool = False
    #: Services that no node can run or no client can reach: all nodes have lost the disk, export or address.
    stopped: frozenset[str] = frozenset()
    #: Unmanaged services. The cluster need not recover them.
    unmanaged: frozenset[str] = frozenset()
    #: (service, node) for each service that is unmanaged on one node.
    unmanaged_on: frozenset[tuple[str, str]] = frozenset()
    #: Services that may be interrupted or moved once, although no node is down.
    disturbed: frozenset[str] = frozenset()
    #: Whether the membership may change repeatedly although ``lossy_links`` is empty: for example, some
    #: ``dead_links`` still deliver a few packets, or a node is starved of CPU.
    unstable_membership: bool = False
    #: For how many seconds a timeout of the cluster may postpone the reaction. That links a late reaction to this
    #: fault. It never exempts downtime, because the timeout is under test.
    reaction_s: float = 0.0
    #: The most seconds that the fault itself adds to a failover of any service. Like the other delays, it must not
    #: depend on a timeout of the cluster, and only limits how much of an observed wait is put down to the fault.
    slower_s: float = 0.0
    #: (service, node, seconds): extra time for one service, in failovers that involve the node. ``ANY_NODE`` stands
    #: for all nodes.
    slower_for: frozenset[tuple[str, str, float]] = frozenset()
    #: (service, node, "start" or "stop", seconds): extra time for one action of a service on one node.
    slower_actions: frozenset[tuple[str, str, str, float]] = frozenset()
    #: For how many seconds I/O may block before it fails. The cluster may not notice the fault any earlier.
    io_timeout_s: float = 0.0
    #: (node, seconds): extra time that fencing the node takes. It applies only to failovers in which that node is
    #: fenced.
    fencing_slower: frozenset[tuple[str, float]] = frozenset()

    @property
    def is_transient(self) -> bool:
        """Whether the impact ends with the injection: at most, a node is fenced or a service is interrupted."""
        return self == Impact(
            victims=self.victims,
            assumed_fenced=self.assumed_fenced,
            unreachable_remotes=self.unreachable_remotes,
            disturbed=self.disturbed,
            reaction_s=self.reaction_s,
            slower_s=self.slower_s,
            slower_for=self.slower_for,
            slower_actions=self.slower_actions,
            fencing_slower=self.fencing_slower,
        )

    @property
    def affects_only_fencing(self) -> bool:
        """Whether the impact is not empty and only hinders fencing, so that running services do not notice it."""
        return self != Impact() and self == Impact(
            unfenceable=self.unfenceable,
            dead_devices=self.dead_devices,
            unable_to_fence=self.unable_to_fence,
            fencing_slower=self.fencing_slower,
        )

    @property
    def unavailable(self) -> frozenset[str]:
        """The machines that are lost, have left or are ineligible."""
        return self.lost | self.left | self.ineligible

    @property
    def without_resource_manager(self) -> frozenset[str]:
        """The members whose resource manager this one fault stopped cleanly: they run nothing and need no fencing."""
        return self.ineligible & self.assumed_fenced

    @property
    def _slowed_services(self) -> set[str]:
        return {entry[0] for entry in self.slower_for} | {entry[0] for entry in self.slower_actions}

    @property
    def longest_delay_s(self) -> float:
        """The extra seconds that the failover of the most affected service may take, including ``reaction_s``."""
        actions_s = math.fsum(seconds for *_, seconds in self.slower_actions)
        return self.delay_s(self._slowed_services) + actions_s + self.reaction_s

    def fencing_delay_s(self, node: str) -> float:
        """Return the extra seconds that the fencing of ``node`` may take."""
        return self.slower_s + math.fsum(seconds for target, seconds in self.fencing_slower if target == node)

    def delay_s(self, services: Collection[str], nodes: Collection[str] | None = None) -> float:
        """Return the extra seconds that a slow disk, network or CPU may add to a failover.

        Args:
            services: The services that take part. The one with the longest delay counts.
            nodes: The nodes that take part, or None for all.
        """
        on_path = [entry for entry in self.slower_for if nodes is None or entry[1] in (ANY_NODE, *nodes)]
        delays_s = (math.fsum(seconds for name, _, seconds in on_path if name == service) for service in services)
        return self.slower_s + max(delays_s, default=0.0)

    def concerns_only_others(self, services: Collection[str]) -> bool:
        """Return whether the impact names some services, none of them among ``services``, and affects nothing else."""
        named = {*self.disturbed, *self.stopped, *self.unmanaged}
        named |= self._slowed_services | {service for service, _ in self.ineligible_for}
        by_service = ("disturbed", "stopped", "unmanaged", "slower_for", "slower_actions", "ineligible_for")
        rest = replace(self, **{name: getattr(Impact(), name) for name in by_service})
        return bool(named) and named.isdisjoint(services) and rest == Impact(reaction_s=self.reaction_s)

    def bars(self, service: str, node: str) -> bool:
        """Return whether ``node`` cannot run ``service``."""
        return node in self.unavailable or (service, node) in self.ineligible_for

    def is_unmanaged(self, service: str, node: str) -> bool:
        """Return whether ``service`` is unmanaged on ``node``."""
        return service in self.unmanaged or (service, node) in self.unmanaged_on

    def __or__(self, other: Impact) -> Impact:
        """Combine two impacts. Sets are united and numbers add up. Of votes and timeouts, the larger wins."""
        return Impact(
            **{
                field.name: _combine(field.name, getattr(self, field.name), getattr(other, field.name))
                for field in fields(Impact)
            }
        )

    def as_dict(self) -> dict[str, Any]:
        """Return the impact as ``fault.begin`` carries it: sets become sorted lists, and empty fields are omitted."""
        data: dict[str, Any] = {}
        for field in fields(self):
            value = getattr(self, field.name)
            if value:
                data[field.name] = (
                    [list(item) if isinstance(item, tuple) else item for item in sorted(value)]
                    if isinstance(value, frozenset)
                    else value
                )
        return data

    @staticmethod
    def from_dict(data: Mapping[str, Any]) -> Impact:
        """Return the impact that ``as_dict`` serialised.

        Raises:
            ValueError: If ``data`` has an unknown key.
        """
        unknown = sorted(set(data) - {field.name for field in fields(Impact)})
        if unknown:
            raise ValueError(f"an impact has no field {', '.join(unknown)}")
        values: dict[str, Any] = {
            name: _frozen(value) if isinstance(value, Iterable) else value for name, value in data.items()
        }
        return Impact(**values)


def _combine(name: str, first: Any, second: Any) -> Any:
    if name in ("votes", "io_timeout_s", "reaction_s"):
        return max(first, second)
    return first | second if isinstance(first, frozenset | bool) else first + second


def _frozen(items: Iterable[Any]) -> frozenset[Any]:
    return frozenset(tuple(item) if isinstance(item, list | tuple) else item for item in items)
