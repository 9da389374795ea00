"""The constraints of a CIB in simplified form: which resources run together, in which order, and where."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.cib.values import INFINITY
from fenceline.config.formats.xml_tree import Element


@dataclass
class Units:
    """The top-level resources (units) of a CIB, classified by what they become in the topology."""

    #: The primitives of each unit that can be part of a service, by the unit's id.
    primitives: dict[str, list[Element]] = field(default_factory=dict)
    #: The units that are clones. Each becomes a service of its own, which is active on all nodes.
    clones: set[str] = field(default_factory=set)
    #: Promotable clones. They are not services, but the services that follow their promotion inherit their placement.
    promotable: set[str] = field(default_factory=set)
    #: Clones that are started as part of another service. Their constraints are ignored.
    implicit: set[str] = field(default_factory=set)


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
    #: {(dependent, target): the constraint's file:line}, for colocations, and {(then, first): the same} for orders.
    colocation_locations: dict[tuple[str, str], str] = field(default_factory=dict)
    order_locations: dict[tuple[str, str], str] = field(default_factory=dict)
    #: {resource: {node: score}}
    scores: dict[str, dict[str, int]] = field(default_factory=dict)
    #: {promotable clone: resources that must run where it is promoted}, and those that must not.
    with_promoted: dict[str, list[str]] = field(default_factory=dict)
    apart_from_promoted: dict[str, list[str]] = field(default_factory=dict)
    #: {promotable clone: resources that must run beside one of its instances, whether promoted or not}
    with_any_instance: dict[str, list[str]] = field(default_factory=dict)
    #: {promotable clone: resources that start after its promotion}, and those that start before it.
    after_promotion: dict[str, list[str]] = field(default_factory=dict)
    before_promotion: dict[str, list[str]] = field(default_factory=dict)
    #: {promotable clone: [(node, score for promotion there)]}
    promotion_scores: dict[str, list[tuple[str, int]]] = field(default_factory=dict)
    #: (clone, clone, True if they are promoted on the same node and False if on different nodes)
    promotion_pairs: list[tuple[str, str, bool]] = field(default_factory=list)
    #: The resources with a location rule on the ping attribute, by whether they "must" have or "prefer" connectivity.
    pinged: dict[str, list[str]] = field(default_factory=dict)

    def merge_units(self, units: Sequence[str], kinds: Mapping[str, Collection[str]]) -> list[list[str]]:
        """Group the colocated ``units`` into services, each in start order.

        Two units are not merged if either is a clone, or if they share one of their ``kinds``. These are the kinds of
        resource that a service can have only once, such as vip and filesystem.
        """
        root = {name: name for name in units}

        def find(name: str) -> str:
            while root[name] != name:
                name = root[name]
            return name

        kinds_of = {name: list(kinds[name]) for name in units}
        for dependent, target in self.together:
            # The unit that comes first in the file names the service.
            first, second = sorted((find(dependent), find(target)), key=units.index)
            both = kinds_of[first] + kinds_of[second]
            if first != second and len(set(both)) == len(both) and not self._has_clone((dependent, target)):
                root[second], kinds_of[first] = first, both
        sets: dict[str, list[str]] = {}
        for name in units:
            sets.setdefault(find(name), []).append(name)
        return [self._sorted(members) for members in sets.values()]

    def link_services(self, draft: Draft, file: str, services: Mapping[str, str | None]) -> None:
        """Add the constraints between different services to ``draft``. ``services`` is {unit: its service}.

        A constraint that a topology has no equivalent for is noted as "not expressed".
        """
        pairs = [("colocated_with", dependent, target) for dependent, target in self.together]
        pairs += [("apart_from", dependent, target) for dependent, target in self.apart]
        pairs += [("after", then, first) for first, then in self.ordered]
        for relation, dependent, target in pairs:
            service, target_service = services.get(dependent), services.get(target)
            location = (self.order_locations if relation == "after" else self.colocation_locations).get(
                (dependent, target), file
            )
            if service == target_service and service is not None:
                if relation == "apart_from":
                    draft.note(
                        location, f"{dependent} apart from {target}: not expressed: they are together in {service}"
                    )
                continue
            if service is None or target_service is None:
                draft.note(
                    location,
                    f"{dependent} {relation.replace('_', ' ')} {target}: not expressed: one of them is left out",
                )
                continue
            everywhere = [
                name
                for name, service_name in ((dependent, service), (target, target_service))
                if draft.raw["services"][service_name].get("active") == "all"
            ]
            if dependent in everywhere or (everywhere and relation == "apart_from"):
                draft.note(
                    location,
                    f"{dependent} {relation.replace('_', ' ')} {target}: not expressed: {everywhere[0]} is on every "
                    "node",
                )
                continue
            if relation == "colocated_with" and service in reachable_services(draft.raw["services"], target_service):
                continue  # they are already colocated in the other direction
            if relation == "after" and service in reachable_services(draft.raw["services"], target_service, "after"):
                # different resources of one service may start before and after another service
                draft.note(
                    location,
                    f"{dependent} after {target}: not expressed: {target_service} starts after {service} already",
                )
                continue
            related = draft.raw["services"][service].setdefault(relation, [])
            if target_service not in related:
                related.append(target_service)

    def add_score(self, name: str, node: str, score: int) -> None:
        """Add ``score`` for the resource ``name`` on ``node``. -INFINITY absorbs any other score."""
        scores = self.scores.setdefault(name, {})
        banned = scores.get(node, 0) <= -INFINITY or score <= -INFINITY
        scores[node] = -INFINITY if banned else scores.get(node, 0) + score

    def colocated_with_promoted(self, clone: str) -> list[str]:
        """Return the resources that run where ``clone`` is promoted: direct colocations first, then indirect ones."""
        direct = list(dict.fromkeys(self.with_promoted.get(clone, ())))
        return [*direct, *self.colocated_units(direct)]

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

    def waits_for(self, clone: str, unit: str) -> bool:
        """Return whether ``unit`` starts after the promotion of ``clone``, directly or indirectly."""
        waiting = set(self.after_promotion.get(clone, ()))
        before: set[str] = set()
        while waiting != before:
            before = set(waiting)
            waiting |= {then for first, then in self.ordered if first in waiting}
        return unit in waiting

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
        self, draft: Draft, location: str, members: Sequence[str], stickiness: int, opt_in: bool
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
            banned |= {
                node
                for node in draft.cluster_nodes
                if not all(node in self.scores.get(member, {}) for member in members)
            }
        nodes = [node for node in draft.cluster_nodes if node not in banned]
        if not nodes:
            return None
        nodes.sort(key=lambda node: -total.get(node, 0))
        scores = [total.get(node, 0) for node in nodes]
        if stickiness < 0:
            draft.note(
                location,
                f"{members[0]}: resource-stickiness {stickiness}: it leaves its node whenever another node may run "
                "it: in the topology it stays",
            )
            stickiness = 0
        # The second node takes over, so failback depends on the first node's lead over the second.
        lead, worst = scores[0] - scores[min(1, len(scores) - 1)], scores[-1]
        domain: dict[str, Any] = {"nodes": nodes, "ordered": scores[0] > worst, "failback": lead > stickiness}
        if not domain["failback"] and scores[0] - worst > stickiness:
            draft.note(
                location,
                f"{members[0]}: when a better node returns, it fails back from {nodes[-1]} but not from {nodes[1]}: "
                "in the topology it stays where it is",
            )
        if banned:
            domain["restricted"] = True
        return domain


def reachable_services(
    services: Mapping[str, Mapping[str, Any]], name: str, relation: str = "colocated_with"
) -> list[str]:
    """Return the service ``name`` and all services that it reaches through ``relation``."""
    reached = [name]
    for service in reached:  # the list grows during the loop
        reached += [other for other in services[service].get(relation, ()) if other not in reached]
    return reached
