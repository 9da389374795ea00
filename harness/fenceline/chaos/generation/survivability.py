"""Decides whether a cluster must survive a combination of faults, from their impacts (what each one takes away).

A fault's effect outlasts the fault, because a lost or fenced node has to boot and join again.
"""

from __future__ import annotations

import itertools
import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fenceline.impacts import common_impacts
from fenceline.impacts.survivability import (
    affects_service,
    exemption_reason,
    legitimate_victims,
    partition_victims,
    poorly_connected,
)
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology

#: How long a lost node may need to boot and rejoin, in addition to the topology's ``boot_time``.
REJOIN_S = 25.0
#: How long the effect of a fault may last if no node is lost: the time to heal it and form a new membership.
SETTLE_S = 3.0
#: A combination with more possible results is not checked. It is unlikely to be survivable.
_MAX_OUTCOMES = 512


@dataclass(frozen=True)
class Footprint:
    """When and how an action (one fault in an episode's schedule) affects the cluster.

    Attributes:
        begin_s: When the fault is injected.
        end_s: When it is healed.
        recovered_s: When its effect is over.
        impacts: Its possible impacts. There are several if its target is not known in advance.
        claims: (resource, whether it can be shared) for everything that the fault needs. Here a resource is something
            that faults change, such as a node's power, and not a Pacemaker resource.
        is_admin: Whether it is an administrative action.
    """

    begin_s: float
    end_s: float
    recovered_s: float
    impacts: tuple[Impact, ...]
    claims: frozenset[tuple[object, bool]] = frozenset()
    is_admin: bool = False

    def overlaps(self, other: Footprint) -> bool:
        """Return whether both actions may affect the cluster at the same time."""
        return self.begin_s < other.recovered_s and other.begin_s < self.recovered_s

    def clashes(self, other: Footprint) -> bool:
        """Return whether both actions claim the same resource at the same time, and cannot share it."""
        if not (self.begin_s < other.end_s + SETTLE_S and other.begin_s < self.end_s + SETTLE_S):
            return False
        shared = dict(other.claims)
        return any(resource in shared and not (is_shared and shared[resource]) for resource, is_shared in self.claims)


class Survivability:
    """Answers, with caching, which impacts a cluster of ``topology`` must survive."""

    def __init__(self, topology: Topology) -> None:
        self.topology = topology
        self._outcomes: dict[Impact, tuple[Impact, ...]] = {}
        self._required_cache: dict[Impact, bool] = {}
        self._may_be_fenced: dict[Impact, frozenset[str]] = {}
        self._survivable_cache: dict[frozenset[tuple[tuple[Impact, ...], int]], bool] = {}

    def recovered_s(self, end_s: float, impacts: Iterable[Impact]) -> float:
        """Return when the effect of a fault is over, if it has ``impacts`` and is healed at ``end_s``."""
        takes_node_down = any(
            impact.lost or impact.left or impact.ineligible or self.victims(impact) for impact in impacts
        )
        return end_s + (self.topology.timing.boot_s + REJOIN_S if takes_node_down else SETTLE_S)

    def outcomes(self, impact: Impact) -> tuple[Impact, ...]:
        """Return the possible results of ``impact``: itself, and itself plus each fencing that it justifies."""
        if impact not in self._outcomes:
            topology = self.topology
            victims = () if topology.fencing.method == "none" else sorted(self.victims(impact))
            self._outcomes[impact] = (
                impact,
                *(impact | common_impacts.machine_lost(topology, node) for node in victims),
            )
        return self._outcomes[impact]

    def victims(self, impact: Impact) -> frozenset[str]:
        """Return the nodes that may be fenced because of ``impact``."""
        if impact not in self._may_be_fenced:
            self._may_be_fenced[impact] = legitimate_victims(self.topology, impact)
        return self._may_be_fenced[impact]

    def services_are_required(self, impact: Impact) -> bool:
        """Return whether every service is still required under ``impact``."""
        if impact not in self._required_cache:
            self._required_cache[impact] = all(
                exemption_reason(self.topology, name, impact) is None for name in self.topology.services
            )
        return self._required_cache[impact]

    def is_survivable(self, footprints: Sequence[Footprint]) -> bool:
        """Return whether every service is still required in every possible result of all ``footprints`` together."""
        key = frozenset(Counter(action.impacts for action in footprints).items())
        if key not in self._survivable_cache:
            self._survivable_cache[key] = self._check_all_outcomes(footprints)
        return self._survivable_cache[key]

    def is_split(self, footprints: Sequence[Footprint]) -> bool:
        """Return whether running members may not hear each other while all ``footprints`` are active."""
        impact = _combined(impact for action in footprints for impact in action.impacts)
        links = Impact(dead_links=impact.dead_links, lossy_links=impact.lossy_links)
        return bool(partition_victims(self.topology, links) or poorly_connected(self.topology, links))

    def unavoidable_outages(self, footprints: Sequence[Footprint]) -> dict[str, str]:
        """Return {service: why} for the services that ``footprints`` may at some time leave no way to run."""
        reasons: dict[str, str] = {}
        for at_s in sorted({action.begin_s for action in footprints}):
            active = [action for action in footprints if action.begin_s <= at_s < action.recovered_s]
            combinations = itertools.product(*self._outcomes_per_action(active))
            for impact in map(_combined, itertools.islice(combinations, _MAX_OUTCOMES)):
                for name in self.topology.services:
                    if reason := exemption_reason(self.topology, name, impact):
                        reasons.setdefault(name, reason)
            # The cluster resumes its work as soon as the service is managed again.
            present = _combined(impact for action in active if at_s <= action.end_s for impact in action.impacts)
            for name in self.topology.services:
                if self._fails_while_unmanaged(name, present):
                    reasons.setdefault(name, "it fails while the cluster is told not to recover it")
        return reasons

    def _fails_while_unmanaged(self, service: str, impact: Impact) -> bool:
        return any(
            impact.is_unmanaged(service, node) and affects_service(self.topology, service, node, impact, in_place=True)
            for node in self.topology.preferred_nodes(service)
        )

    def _outcomes_per_action(self, footprints: Sequence[Footprint]) -> list[tuple[Impact, ...]]:
        return [
            tuple(dict.fromkeys(outcome for impact in action.impacts for outcome in self.outcomes(impact)))
            for action in footprints
        ]

    def _check_all_outcomes(self, footprints: Sequence[Footprint]) -> bool:
        outcomes_per_action = self._outcomes_per_action(footprints)
        if math.prod(map(len, outcomes_per_action)) > _MAX_OUTCOMES:
            return False
        return all(
            self.services_are_required(_combined(impacts)) for impacts in itertools.product(*outcomes_per_action)
        )


def _combined(impacts: Iterable[Impact]) -> Impact:
    combined = Impact()
    for impact in impacts:
        combined |= impact
    return combined
