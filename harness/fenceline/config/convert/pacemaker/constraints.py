"""The constraints of a CIB in simplified form: which resources run together, in which order, and where."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fenceline.config.formats.cib.values import INFINITY


@dataclass
class Constraints:
    """Constraints between units, which are the top-level resources, by id."""

    #: The units that are clones. A clone runs on every node, so a colocation with it does not join two services.
    clones: Collection[str] = ()
    #: Colocations are (dependent, target); orders are (first, then).
    together: list[tuple[str, str]] = field(default_factory=list)
    apart: list[tuple[str, str]] = field(default_factory=list)
    ordered: list[tuple[str, str]] = field(default_factory=list)
    #: Optional orders. They decide only the start order within one service.
    optionally_ordered: list[tuple[str, str]] = field(default_factory=list)
    #: {resource: {node: score}}
    scores: dict[str, dict[str, int]] = field(default_factory=dict)
    #: {promotable clone: resources that must run where it is promoted}
    with_promoted: dict[str, list[str]] = field(default_factory=dict)
    #: {promotable clone: resources that must run beside one of its instances, whether promoted or not}
    with_any_instance: dict[str, list[str]] = field(default_factory=dict)
    #: {promotable clone: [(node, score for promotion there)]}
    promotion_scores: dict[str, list[tuple[str, int]]] = field(default_factory=dict)

    def merge_units(self, units: Sequence[str], groups: Collection[str]) -> list[list[str]]:
        """Group the colocated ``units`` into services, each in start order.

        Two units are not merged if either is a clone, or if both sides have one of the ``groups``: an administrator
        moves each group by its own id.
        """
        root = {name: name for name in units}

        def find(name: str) -> str:
            while root[name] != name:
                name = root[name]
            return name

        has_group = {name: name in groups for name in units}
        for dependent, target in self.together:
            # The unit that comes first in the file names the service.
            first, second = sorted((find(dependent), find(target)), key=units.index)
            are_groups = has_group[first] and has_group[second]
            if first != second and not are_groups and not self._has_clone((dependent, target)):
                root[second], has_group[first] = first, has_group[first] or has_group[second]
        sets: dict[str, list[str]] = {}
        for name in units:
            sets.setdefault(find(name), []).append(name)
        return [self._sorted(members) for members in sets.values()]

    def link_services(self, services: Mapping[str, dict[str, Any]], names: Mapping[str, str | None]) -> None:
        """Add the constraints between different ``services`` to them. ``names`` is {unit: its service}."""
        pairs = [("colocated_with", dependent, target) for dependent, target in self.together]
        pairs += [("apart_from", dependent, target) for dependent, target in self.apart]
        pairs += [("after", then, first) for first, then in self.ordered]
        for relation, dependent, target in pairs:
            name, other = names.get(dependent), names.get(target)
            if name is None or other is None or name == other:
                continue
            is_everywhere = {each: services[each].get("active") == "all" for each in (name, other)}
            if is_everywhere[name] or (is_everywhere[other] and relation == "apart_from"):
                continue
            # A topology has no cycles. Different resources of one service may start before and after another service.
            if relation != "apart_from" and name in _reachable(services, other, relation):
                continue
            if other not in (related := services[name].setdefault(relation, [])):
                related.append(other)

    def add_score(self, name: str, node: str, score: int) -> None:
        """Add ``score`` for the resource ``name`` on ``node``. -INFINITY absorbs any other score."""
        scores = self.scores.setdefault(name, {})
        banned = scores.get(node, 0) <= -INFINITY or score <= -INFINITY
        scores[node] = -INFINITY if banned else scores.get(node, 0) + score

    def inherit_bans(self) -> None:
        """Ban each unit from the nodes on which a clone that it needs may not run."""
        needs = [(unit, clone) for unit, clone in self.together if clone in self.clones]
        needs += [(unit, clone) for clone, units in self.with_any_instance.items() for unit in units]
        for unit, clone in needs:
            for node, score in [*self.scores.get(clone, {}).items(), *self.promotion_scores.get(clone, ())]:
                if score <= -INFINITY:
                    self.add_score(unit, node, score)

    def _has_clone(self, pair: tuple[str, str]) -> bool:
        return any(unit in self.clones for unit in pair)

    def _sorted(self, members: list[str]) -> list[str]:
        """Sort ``members`` by their order constraints, and otherwise keep the order of the file."""
        remaining, ordered = list(members), []
        while remaining:
            ready = remaining
            for orders in (self.ordered, self.optionally_ordered):
                waiting = {then for first, then in orders if first in remaining and first != then}
                ready = [name for name in ready if name not in waiting] or ready
            ordered.append(ready[0])
            remaining.remove(ordered[-1])
        return ordered

    def colocated_units(self, members: Sequence[str]) -> list[str]:
        """Return the other units that are colocated with ``members``, directly or indirectly."""
        pairs = [pair for pair in self.together if not self._has_clone(pair)]
        colocated = list(members)
        for name in colocated:  # the list grows during the loop
            colocated += dict.fromkeys(unit for pair in pairs if name in pair for unit in pair if unit not in colocated)
        return colocated[len(members) :]

    def domain(
        self, machines: Sequence[str], members: Sequence[str], stickiness: int, opt_in: bool
    ) -> dict[str, Any] | None:
        """Return the failover domain of a service, or None if no node may run it.

        With ``opt_in`` (symmetric-cluster=false), it may run only where a location constraint allows it.
        """
        total: dict[str, int] = {}
        for member in members:
            for node, score in self.scores.get(member, {}).items():
                # -INFINITY absorbs any other score.
                is_banned = total.get(node, 0) <= -INFINITY or score <= -INFINITY
                total[node] = -INFINITY if is_banned else min(total.get(node, 0) + score, INFINITY)
        for member in self.colocated_units(members):
            # The preferences of colocated units count fully. Their bans only stop those units.
            for node, score in self.scores.get(member, {}).items():
                if min(score, total.get(node, 0)) > -INFINITY:
                    total[node] = min(total.get(node, 0) + score, INFINITY)
        banned = {node for node, score in total.items() if score < 0}  # any negative score is a ban
        if opt_in:
            banned |= {node for node in machines if not all(node in self.scores.get(member, {}) for member in members)}
        nodes = [node for node in machines if node not in banned]
        if not nodes:
            return None
        nodes.sort(key=lambda node: -total.get(node, 0))
        scores = [total.get(node, 0) for node in nodes]
        # The second node takes over, so failback depends on the first node's lead over the second.
        lead, worst = scores[0] - scores[min(1, len(scores) - 1)], scores[-1]
        domain: dict[str, Any] = {"nodes": nodes, "ordered": scores[0] > worst, "failback": lead > max(0, stickiness)}
        if banned:
            domain["restricted"] = True
        return domain


def _reachable(services: Mapping[str, Mapping[str, Any]], name: str, relation: str) -> list[str]:
    """Return the service ``name`` and all services that it reaches through ``relation``."""
    reached = [name]
    for service in reached:  # the list grows during the loop
        reached += [other for other in services[service].get(relation, ()) if other not in reached]
    return reached
