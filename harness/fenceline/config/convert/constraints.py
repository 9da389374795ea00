"""What the constraints of a CIB come to: who must be together, in which order, and where."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fenceline.config.formats.cib.values import INFINITY
from fenceline.config.convert.draft import Draft


@dataclass
class Constraints:
    """Pairs and lists of resource ids; a mirror is a promotable clone of DRBD."""

    #: Who depends comes first.
    together: list[tuple[str, str]] = field(default_factory=list)
    apart: list[tuple[str, str]] = field(default_factory=list)
    ordered: list[tuple[str, str]] = field(default_factory=list)
    #: Where colocations stand, and orders, as (who depends, on whom).
    places: dict[tuple[str, str], str] = field(default_factory=dict)
    orders: dict[tuple[str, str], str] = field(default_factory=dict)
    #: {resource: {node: score}}
    scores: dict[str, dict[str, int]] = field(default_factory=dict)
    #: {mirror: those that are where it is promoted}, and those that never are.
    promoted: dict[str, list[str]] = field(default_factory=dict)
    away: dict[str, list[str]] = field(default_factory=dict)
    #: {mirror: those that wait for its promotion}, and those that it waits for.
    promotion: dict[str, list[str]] = field(default_factory=dict)
    early: dict[str, list[str]] = field(default_factory=dict)
    #: {mirror: [(node, score)]}: where it is rather promoted.
    leads: dict[str, list[tuple[str, int]]] = field(default_factory=dict)
    #: Pairs of mirrors, with whether they are promoted on one node or never.
    masters: list[tuple[str, str, bool]] = field(default_factory=list)
    #: {how: those that look at who is reached}
    pinged: dict[str, list[str]] = field(default_factory=dict)

    def merged(self, units: Sequence[str], kinds: Mapping[str, Collection[str]],
               alone: Collection[str] = ()) -> list[list[str]]:
        """``units`` that must be together, each list in the order in which they start; not in one list those that
        have the same of ``kinds``, of which a service has one, and nobody with those that stay ``alone``."""
        root = {name: name for name in units}

        def find(name: str) -> str:
            while root[name] != name:
                name = root[name]
            return name

        has = {name: list(kinds[name]) for name in units}
        for one, other in self.together:
            # the earlier in the file names the service
            first, second = sorted((find(one), find(other)), key=units.index)
            both = has[first] + has[second]
            if first != second and len(set(both)) == len(both) and not {one, other} & set(alone):
                root[second], has[first] = first, both
        sets: dict[str, list[str]] = {}
        for name in units:
            sets.setdefault(find(name), []).append(name)
        return [self._sorted(members) for members in sets.values()]

    def bind(self, draft: Draft, file: str, services: Mapping[str, str | None]) -> None:
        """Says between services what could not be said within one; ``services`` are those of the resources."""
        pairs = [("colocated_with", one, other) for one, other in self.together]
        pairs += [("apart_from", one, other) for one, other in self.apart]
        pairs += [("after", then, first) for first, then in self.ordered]
        for bond, one, other in pairs:
            mine, theirs = services.get(one), services.get(other)
            place = (self.orders if bond == "after" else self.places).get((one, other), file)
            if mine == theirs and mine is not None:
                if bond == "apart_from":
                    draft.note(place, f"{one} apart from {other}: not expressed: they are together in {mine}")
                continue
            if mine is None or theirs is None:
                draft.note(place, f"{one} {bond.replace('_', ' ')} {other}: not expressed: one of them is left out")
                continue
            everywhere = [name for name, made in ((one, mine), (other, theirs))
                          if draft.raw["services"][made].get("active") == "all"]
            if one in everywhere or (everywhere and bond == "apart_from"):
                draft.note(place, f"{one} {bond.replace('_', ' ')} {other}: not expressed: {everywhere[0]} is on every "
                                  "node")
                continue
            if bond == "colocated_with" and mine in leads_to(draft.raw["services"], theirs):
                continue  # they are together already, the other way round
            if bond == "after" and mine in leads_to(draft.raw["services"], theirs, "after"):
                # parts of one service may be before and after another
                draft.note(place, f"{one} after {other}: not expressed: {theirs} starts after {mine} already")
                continue
            bonds = draft.raw["services"][mine].setdefault(bond, [])
            if theirs not in bonds:
                bonds.append(theirs)

    def prefer(self, name: str, node: str, points: int) -> None:
        """Adds ``points`` for the resource ``name`` on ``node``: -INFINITY wins whatever is added."""
        scores = self.scores.setdefault(name, {})
        banned = scores.get(node, 0) <= -INFINITY or points <= -INFINITY
        scores[node] = -INFINITY if banned else scores.get(node, 0) + points

    def beside_promoted(self, mirror: str) -> list[str]:
        """What is where ``mirror`` is promoted, be it by what it is together with; who says so itself comes first."""
        found = list(dict.fromkeys(self.promoted.get(mirror, ())))
        for name in found:  # grows as it goes
            found += [one for pair in self.together if name in pair for one in pair if one not in found]
        return found

    def waits_for(self, mirror: str, unit: str) -> bool:
        """Whether ``unit`` starts after the promotion of ``mirror``, be it by what comes between."""
        waiting, before = set(self.promotion.get(mirror, ())), set()
        while waiting != before:
            before = set(waiting)
            waiting |= {then for first, then in self.ordered if first in waiting}
        return unit in waiting

    def _sorted(self, members: list[str]) -> list[str]:
        """``members`` so that nobody comes before those that it follows; else as in the file."""
        left, found = list(members), []
        while left:
            ready = [name for name in left
                     if not any(then == name and first in left and first != name for first, then in self.ordered)]
            found.append((ready or left)[0])
            left.remove(found[-1])
        return found

    def kin(self, members: Sequence[str]) -> list[str]:
        """Who must be where ``members`` are, besides them."""
        found = list(members)
        for name in found:  # grows as it goes
            found += [one for pair in self.together if name in pair for one in pair if one not in found]
        return found[len(members):]

    def domain(self, draft: Draft, place: str, members: Sequence[str], stickiness: int,
               opt_in: bool) -> dict[str, Any] | None:
        """Where the service may be and prefers to be; None where no node may run it. ``opt_in``: only where a location
        says so (symmetric-cluster=false)."""
        total: dict[str, int] = {}
        for member in members:
            for node, points in self.scores.get(member, {}).items():
                # -INFINITY wins whatever is added
                ends = total.get(node, 0) <= -INFINITY or points <= -INFINITY
                total[node] = -INFINITY if ends else min(total.get(node, 0) + points, INFINITY)
        for member in self.kin(members):
            # where those would rather be that are with it counts as much; where they may not be, they are not
            for node, points in self.scores.get(member, {}).items():
                if min(points, total.get(node, 0)) > -INFINITY:
                    total[node] = min(total.get(node, 0) + points, INFINITY)
        banned = {node for node, points in total.items() if points < 0}  # any score below 0 keeps it away
        if opt_in:
            banned |= {node for node in draft.cluster_nodes
                       if not all(node in self.scores.get(member, {}) for member in members)}
        nodes = [node for node in draft.cluster_nodes if node not in banned]
        if not nodes:
            return None
        nodes.sort(key=lambda node: -total.get(node, 0))
        points = [total.get(node, 0) for node in nodes]
        if stickiness < 0:
            draft.note(place, f"{members[0]}: resource-stickiness {stickiness}: it leaves its node whenever another "
                              "one may run it: here it stays")
            stickiness = 0
        # the second takes over, so that it is the one that the first takes it back from
        leads, worst = points[0] - points[min(1, len(points) - 1)], points[-1]
        domain: dict[str, Any] = {"nodes": nodes, "ordered": points[0] > worst, "failback": leads > stickiness}
        if not domain["failback"] and points[0] - worst > stickiness:
            draft.note(place, f"{members[0]}: it leaves {nodes[-1]} again when a better node is back, and not "
                              f"{nodes[1]}: here it stays where it is")
        if banned:
            domain["restricted"] = True
        return domain


def leads_to(services: Mapping[str, Mapping[str, Any]], name: str, bond: str = "colocated_with") -> list[str]:
    """The service ``name``, those that it must be with (or whatever the ``bond`` is), and those that these must."""
    found = [name]
    for one in found:  # grows as it goes
        found += [other for other in services[one].get(bond, ()) if other not in found]
    return found
