"""Reads the constraints of a CIB that tell the judge what to expect. Pacemaker itself applies all of them."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence
from itertools import combinations, pairwise, product

from fenceline.config.convert.members import Members
from fenceline.config.convert.pacemaker.constraints import Constraints
from fenceline.config.convert.pacemaker.rules import rule_scores
from fenceline.config.formats.cib.values import INFINITY, PROMOTED_ROLES, UNPROMOTED_ROLES, score_or_zero
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element
from fenceline.model import booleans

#: The attributes that name the two resources ("ends") of a constraint without sets.
_ENDS = {"rsc_colocation": ("rsc", "with-rsc"), "rsc_order": ("first", "then")}
#: In a location constraint these roles cover every instance, since an instance is started before it is promoted.
_ANY_ROLE = ("", "started", *UNPROMOTED_ROLES)

#: A unit, and its role or action in a constraint.
_End = tuple[str, str]


class ConstraintReader:
    """Reads the constraints between ``units``, the top-level resources of ``cib``, from ``configuration``.

    A constraint on a member of a group or clone applies to the whole unit. References to tags must be expanded.
    """

    def __init__(self, members: Members, cib: Cib, configuration: Element, units: Sequence[str]) -> None:
        self._members, self._cib, self._configuration, self._units = members, cib, configuration, units
        clones = [unit for unit in units if unit in cib.clones]
        self._promotable = list(filter(cib.is_promotable, clones))
        self._containers = {
            name: primitive.top_level_id
            for primitive in cib.primitives
            for name in (primitive.id, *(parent.get("id") for parent in primitive.parents))
        }
        #: {permanent node attribute: {node: value}}
        self._attributes: dict[str, dict[str, str]] = {}
        for node in (node for block in configuration.all("nodes") for node in block.all("node")):
            machine = members.machine(node.get("uname"))
            for pair in (pair for block in node.all("instance_attributes") for pair in block.all("nvpair")):
                if machine is not None:
                    self._attributes.setdefault(pair.get("name"), {})[machine] = pair.get("value")
        self._constraints = Constraints(clones)
        #: {resource: the only nodes that may run it}, from resource-discovery=exclusive.
        self._exclusive_nodes: dict[str, set[str]] = {}

    def read(self) -> Constraints:
        """Return the constraints."""
        for constraint in (child for block in self._configuration.all("constraints") for child in block.children):
            ends = [constraint.get(key) for key in _ENDS.get(constraint.tag, ())]
            named = self._location_resources(constraint) if constraint.tag == "rsc_location" else filter(None, ends)
            names = list(map(self._unit, named))
            names += [name for block in constraint.all("resource_set") for name, _ in self._set_members(block, "role")]
            if not names or any(ends) != (bool(ends) and all(ends)) or not set(names) <= set(self._units):
                continue
            if constraint.tag == "rsc_location":
                self._location(constraint, names)
            elif constraint.tag == "rsc_colocation":
                self._colocation(constraint)
            elif constraint.tag == "rsc_order":
                self._order(constraint)
        for name, nodes in self._exclusive_nodes.items():
            for node in sorted(set(self._members.machines) - nodes):
                self._constraints.add_score(name, node, -INFINITY)
        return self._constraints

    def _location_resources(self, constraint: Element) -> list[str]:
        """Return the constraint's ``rsc``, or the resources that match its ``rsc-pattern`` (a leading ! negates it)."""
        if pattern := constraint.get("rsc-pattern"):
            wanted = not pattern.startswith("!")
            with contextlib.suppress(re.error):
                return [name for name in self._units if bool(re.search(pattern.removeprefix("!"), name)) is wanted]
        name = constraint.get("rsc")
        users = [each.get("id") for each in self._cib.as_written.walk() if name and each.get("template") == name]
        return users or ([name] if name else [])

    def _unit(self, name: str) -> str:
        return self._containers.get(name, name)

    def _location(self, constraint: Element, names: Sequence[str]) -> None:
        rules, sets = list(constraint.all("rule")), list(constraint.all("resource_set"))
        if any(block.get("score") or block.get("role") for block in sets):
            for block in sets:  # a set's score and role apply only to its members
                overrides = {key: block.get(key) for key in ("score", "role") if block.get(key)}
                self._location(
                    Element(constraint.tag, {**constraint.attributes, **overrides}, block.line, rules),
                    [name for name, _ in self._set_members(block, "role")],
                )
            return
        scores = self._scores_of(constraint)
        clone = next((name for name in names if name in self._promotable), None)
        role = next(filter(None, (element.get("role").lower() for element in (constraint, *rules))), "")
        # A ban on running is also a ban on promotion.
        is_ban = role in _ANY_ROLE and all(score <= -INFINITY for _, score in scores)
        if clone is not None and (role in PROMOTED_ROLES or is_ban) and len(names) == 1:
            self._constraints.promotion_scores.setdefault(clone, []).extend(scores)
        elif clone is None and role in _ANY_ROLE and scores:
            for name, (node, score) in product(names, scores):
                self._constraints.add_score(name, node, score)
                if constraint.get("resource-discovery") == "exclusive":
                    self._exclusive_nodes.setdefault(name, set()).add(node)

    def _scores_of(self, constraint: Element) -> list[tuple[str, int]]:
        """Return (node, score) pairs. There are none if a rule can be evaluated only at run time."""
        rules, node = list(constraint.all("rule")), self._members.machine(constraint.get("node"))
        if not rules or constraint.get("node"):
            return [(node, score_or_zero(constraint.get("score", "INFINITY")))] if node and not rules else []
        evaluated = [rule_scores(self._members, rule, self._attributes) for rule in rules]
        return [] if None in evaluated else [pair for pairs in evaluated for pair in pairs or ()]

    def _ends(self, constraint: Element, *qualifiers: str) -> list[tuple[_End, _End]]:
        """Return the two ends of a constraint without sets as one pair, with their ``qualifiers``."""
        first, second = (self._unit(constraint.get(key)) for key in _ENDS[constraint.tag])
        return [((first, qualifiers[0].lower()), (second, qualifiers[1].lower()))] if first else []

    def _colocation(self, constraint: Element) -> None:
        """Record (dependent, target) pairs of a mandatory colocation. In a set, each depends on the previous one."""
        score = score_or_zero(constraint.get("score"))
        if abs(score) < INFINITY:
            return
        pairs = self._ends(constraint, constraint.get("rsc-role"), constraint.get("with-rsc-role"))
        sets = list(constraint.all("resource_set"))
        for block in sets:
            members = self._set_members(block, "role")
            if _is_sequential(block) and score_or_zero(block.get("score", constraint.get("score"))) == score:
                pairs += combinations(members, 2) if score < 0 else (pair[::-1] for pair in pairwise(members))
        for block, other in pairwise(sets):
            dependents, targets = self._set_members(block, "role"), self._set_members(other, "role")
            pairs += product(
                dependents[:1] if _is_sequential(block) else dependents,
                targets[-1:] if _is_sequential(other) else targets,
            )
        for dependent, target in pairs:
            self._record_colocation(score > 0, dependent, target)

    def _record_colocation(self, is_together: bool, dependent: _End, target: _End) -> None:
        constraints = self._constraints
        clones = [end for end in (dependent, target) if end[0] in self._promotable]
        others = [end for end in (dependent, target) if end not in clones]
        if any(role not in ("", "started") for _, role in others):
            return
        if not clones:
            (constraints.together if is_together else constraints.apart).append((dependent[0], target[0]))
        elif others and is_together:
            clone, role = clones[0]
            followers = constraints.with_promoted if role in PROMOTED_ROLES else constraints.with_any_instance
            followers.setdefault(clone, []).append(others[0][0])

    def _order(self, constraint: Element) -> None:
        # Before `kind` existed, the score 0 meant optional. crmsh still writes that.
        has_no_score = constraint.get("score") and not score_or_zero(constraint.get("score"))
        if (constraint.get("kind").lower() or ("optional" if has_no_score else "mandatory")) != "mandatory":
            self._constraints.optionally_ordered += [pair[::-1] for pair in self._cib.dependencies(constraint)]
            return
        first_action = constraint.get("first-action")
        pairs = self._ends(constraint, first_action, constraint.get("then-action") or first_action)
        sets = list(constraint.all("resource_set"))
        for block in filter(_is_sequential, sets):
            pairs += pairwise(self._set_members(block, "action"))
        for block, other in pairwise(sets):
            firsts, thens = self._set_members(block, "action"), self._set_members(other, "action")
            pairs += product(
                firsts[-1:] if _is_sequential(block) else firsts, thens[:1] if _is_sequential(other) else thens
            )
        is_symmetrical = not booleans.PACEMAKER.is_false(constraint.get("symmetrical"))
        for (first, action), (then, then_action) in pairs:
            if action == then_action == "stop" and is_symmetrical and not {first, then} & set(self._promotable):
                self._constraints.ordered.append((then, first))  # the resource that stops first starts last
            elif {action, then_action} <= {"", "start"}:
                self._constraints.ordered.append((first, then))

    def _set_members(self, block: Element, key: str) -> list[_End]:
        return [(self._unit(ref.get("id")), block.get(key).lower()) for ref in block.all("resource_ref")]


def _is_sequential(block: Element) -> bool:
    return not booleans.PACEMAKER.is_false(block.get("sequential"))
