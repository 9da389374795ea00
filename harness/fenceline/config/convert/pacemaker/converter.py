"""The conversion of a CIB to a topology's fencing and services, for both ``import`` and ``adopt``.

A "unit" in this package is a top-level resource: a primitive, a group or a clone. Units with a mandatory colocation
(score INFINITY) become one service, in the order of their order constraints. Location constraints and stickiness become
the service's failover domain, and the remaining constraints become relations between services.

The two commands differ in what a resource becomes, which their subclasses of ``CibConverter`` decide. ``import``
(``standalone.py``) replaces it with a resource that Fenceline can configure. ``adopt`` runs the CIB itself, and only
describes the resource to the observers.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.constraint_reader import ConstraintReader
from fenceline.config.convert.pacemaker.constraints import Constraints, Units
from fenceline.config.convert.pacemaker.fence_levels import FenceLevels
from fenceline.config.formats.cib.fencing import fencing_delays_s
from fenceline.config.formats.cib.values import INFINITY, parse_seconds, score_or_zero
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element
from fenceline.model.units import format_duration


class CibConverter(ABC):
    """Fills ``draft``, which already has the cluster's nodes, from ``cib``."""

    def __init__(self, draft: Draft, cib: Cib) -> None:
        self.draft, self.cib = draft, cib

    def convert_fencing(self, levels: FenceLevels) -> dict[str, Any]:
        """Return the topology's ``fencing``: its method, timeout, action, delays and ``levels``."""
        fencing: dict[str, Any] = {"method": "ipmi" if self.cib.is_on("stonith-enabled", True) else "none"}
        if timeout_s := parse_seconds(self.cib.properties.get("stonith-timeout", ("", ""))[0]):
            fencing["timeout"] = format_duration(timeout_s)
        if action := self.cib.properties.get("stonith-action"):
            fencing["action"] = "off" if action[0].lower() in ("off", "poweroff") else "reboot"
        if fencing["method"] == "none":
            return fencing
        delays_s = fencing_delays_s(self.cib.devices, self.draft.cluster_nodes, self.draft.known_node)
        # A delay decides which node wins a fence race only if the nodes' delays differ.
        if len(set(delays_s.values())) > 1:
            fencing["delay"] = {node: format_duration(delay_s) for node, delay_s in delays_s.items() if delay_s}
        return fencing | levels.settings()

    def read_constraints(self, configuration: Element, units: Units, ping_attribute: str = "") -> Constraints:
        """Return the constraints in ``configuration``, in which references to ``<tag>`` ids are already expanded."""
        return ConstraintReader(self.draft, self.cib, configuration, units, ping_attribute).read()

    def convert_services(self, units: Units, constraints: Constraints) -> dict[str, str | None]:
        """Add the services to the draft. Return the service of each unit, or None for a unit that is left out."""
        kinds = {unit: self.exclusive_kinds(unit) for unit in units.primitives}
        is_opt_in = not self.cib.is_on("symmetric-cluster", True)
        services: dict[str, str | None] = {}
        for members in constraints.merge_units(list(units.primitives), kinds):
            if members[0] in units.clones:
                services[members[0]] = self.add_clone_service(members[0], constraints)
                continue
            stickiness = self.stickiness([*members, *constraints.colocated_units(members)])
            domain = constraints.domain(self.draft, self.location_of(members[0]), members, stickiness, is_opt_in)
            services |= dict.fromkeys(members, self.add_service(members, domain, constraints))
        constraints.link_services(self.draft, self.cib.source.name, services)
        return services

    def stickiness(self, units: Collection[str]) -> int:
        """Return the total stickiness of ``units``. Pacemaker adds up that of all their primitives."""
        return min(INFINITY, self.total_score(units, "resource-stickiness"))

    def total_score(self, units: Collection[str], meta_attribute: str) -> int:
        """Return the sum of a meta attribute over the primitives of ``units``."""
        # Before Pacemaker 1, the names had underscores.
        names = (meta_attribute, meta_attribute.replace("-", "_"))
        return sum(
            score_or_zero(next((value for name, (value, _) in reversed(primitive.meta.items()) if name in names), ""))
            for unit in units
            for primitive in self.cib.primitives_in.get(unit, ())
        )

    def location_of(self, unit: str) -> str:
        """Return the ``file:line`` of a unit's definition."""
        return self.cib.at(self.cib.top_level[unit])

    @abstractmethod
    def exclusive_kinds(self, unit: str) -> Collection[str]:
        """Return labels for ``unit``. Two colocated units that share a label stay separate services."""

    @abstractmethod
    def add_service(self, members: list[str], domain: dict[str, Any] | None, constraints: Constraints) -> str | None:
        """Add a service to the draft, and return its name. Return None to leave it out.

        Args:
            members: Its units, in start order.
            domain: Its failover domain, or None if no node may run it.
            constraints: All constraints of the CIB.
        """

    @abstractmethod
    def add_clone_service(self, clone: str, constraints: Constraints) -> str | None:
        """Add a service that is active on all nodes, and return its name. Return None to leave it out."""
