"""Predicts when and how each action of a schedule affects the cluster."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

from fenceline.chaos.generation.survivability import Footprint, Survivability
from fenceline.chaos.profile import family
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, resolve_roles
from fenceline.faults import duration_of, make_fault
from fenceline.faults.claims import claims_of
from fenceline.scenario.roles import assign_roles


class Footprints:
    """The footprints of actions on the cluster of ``survivability``. The roles of nodes are those for ``service``."""

    def __init__(self, survivability: Survivability, service: str) -> None:
        self.topology, self.service = survivability.topology, service
        self._survivability = survivability
        self._impact_cache: dict[str, tuple[tuple, frozenset]] = {}

    def of(self, action: Action, length_s: float) -> Footprint:
        """Return when and how ``action`` affects the cluster, in a schedule of ``length_s`` seconds.

        An action that waits for a moment is assumed to be active throughout.

        Raises:
            FaultError: If there is no such fault, or its parameters name something that does not exist.
        """
        impacts, claims = self._impacts_and_claims(action)
        is_admin = family(action.fault) == "administration"
        if action.at is None:
            return Footprint(0.0, length_s, math.inf, impacts, claims, is_admin)
        seconds = action.lasts if action.lasts is not None else self._intrinsic_duration_s(action)
        end_s = max(length_s, action.at) if seconds is None else action.at + seconds
        return Footprint(action.at, end_s, self._survivability.recovered_s(end_s, impacts), impacts, claims, is_admin)

    def faults(self, action: Action) -> list[Any]:
        """Return the faults that ``action`` may become: one for each node that its target may be."""
        node_by_role = assign_roles(self.topology, self.service, self.topology.preferred_nodes(self.service)[0])

        def node_of(active_node: str) -> Callable[[str], str]:
            def name(text: str) -> str:
                if text == ACTIVE_NODE_NOW:
                    return active_node
                return node_by_role.get(text, text.removeprefix("node "))

            return name

        follows_service = ACTIVE_NODE_NOW in action.parameters.values()
        possible_active_nodes = self.topology.preferred_nodes(self.service) if follows_service else ("",)
        return [
            make_fault(action.fault, **resolve_roles(action.fault, action.parameters, node_of(node)))
            for node in possible_active_nodes
        ]

    def _intrinsic_duration_s(self, action: Action) -> float | None:
        return duration_of(self.faults(action)[0]) or None  # The duration does not depend on the target.

    def _impacts_and_claims(self, action: Action) -> tuple[tuple, frozenset]:
        key = f"{action.fault} {action.parameters}"
        if key not in self._impact_cache:
            faults = self.faults(action)
            self._impact_cache[key] = (
                tuple(dict.fromkeys(fault.impact(self.topology) for fault in faults)),
                frozenset(
                    (claim.resource, claim.shared) for fault in faults for claim in claims_of(fault, self.topology)
                ),
            )
        return self._impact_cache[key]
