"""Read the constraints of a CIB into a ``Constraints`` object.

A note tells the user what the conversion changed. "Not expressed" means that the topology leaves the setting out.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence
from itertools import combinations, pairwise, product

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.constraints import Constraints, Units
from fenceline.config.convert.pacemaker.rules import connectivity_rule, format_rule, rule_scores
from fenceline.config.formats.cib.values import INFINITY, PROMOTED_ROLES, UNPROMOTED_ROLES, parse_score
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element
from fenceline.model import booleans

#: The attributes that name the two resources ("ends") of a constraint without sets.
_ENDS = {"rsc_colocation": ("rsc", "with-rsc"), "rsc_order": ("first", "then")}
#: In a location constraint these roles cover every instance, since an instance is started before it is promoted.
_ANY_ROLE = ("", "started", *UNPROMOTED_ROLES)
#: Attributes of a constraint that a topology cannot express.
_UNSUPPORTED_ATTRIBUTES = frozenset(
    {"influence", "require-all", "rsc-instance", "with-rsc-instance", "first-instance", "then-instance"}
)


class ConstraintReader:
    """Reads the constraints between ``units``. A constraint on a member of a group or clone applies to the whole unit.

    Args:
        draft: Receives the notes.
        cib: The source configuration.
        configuration: The element whose constraints are read.
        units: The top-level resources.
        ping_attribute: The node attribute that the ping resource sets, if there is one.
    """

    def __init__(self, draft: Draft, cib: Cib, configuration: Element, units: Units, ping_attribute: str) -> None:
        self._draft, self._cib, self._source, self._configuration = draft, cib, cib.source, configuration
        self._ping_attribute = ping_attribute
        self._units, self._promotable, self._ignored = units.primitives, units.promotable, units.implicit
        self._devices = {device.top_level_id for device in cib.devices} - set(self._units)
        self._containers = {
            name: primitive.top_level_id
            for primitive in cib.primitives
            for name in (primitive.id, *(parent.get("id") for parent in primitive.parents))
        }
        #: {permanent node attribute: {node: value}}
        self._attributes: dict[str, dict[str, str]] = {}
        for node in (node for block in configuration.all("nodes") for node in block.all("node")):
            machine = draft.known_node(node.get("uname"))
            for pair in (pair for block in node.all("instance_attributes") for pair in block.all("nvpair")):
                if machine is not None:
                    self._attributes.setdefault(pair.get("name"), {})[machine] = pair.get("value")
        self._constraints = Constraints(units.clones)
        #: {resource: the only nodes that may run it}, from resource-discovery=exclusive.
        self._exclusive_nodes: dict[str, set[str]] = {}

    def read(self) -> Constraints:
        """Read all constraints. Those that cannot be converted get a note."""
        for constraint in (
            constraint for block in self._configuration.all("constraints") for constraint in block.children
        ):
            location, label = self._source.at(constraint.line), f"{constraint.tag} {constraint.get('id')}"
            names = [
                self._unit(constraint.get(key)) for key in ("rsc", "with-rsc", "first", "then") if constraint.get(key)
            ]
            if constraint.tag == "rsc_location":
                names = [self._unit(name) for name in self._location_resources(constraint)]
            names += [name for block in constraint.all("resource_set") for name, _ in self._members(block, "role")]
            # {True, False} if only one of the two ends is given.
            has_ends = {bool(constraint.get(key)) for key in _ENDS.get(constraint.tag, ())}
            for key in sorted(set(constraint.attributes) & _UNSUPPORTED_ATTRIBUTES):
                if constraint.get(key) and not booleans.PACEMAKER.is_true(constraint.get(key)):
                    self._draft.note(location, f"{label}: {key}={constraint.get(key)}: not expressed")
            unknown = [name for name in names if name not in (*self._units, *self._promotable)]
            if set(names) & set(self._ignored):
                continue
            if names and set(names) <= set(self._devices):
                self._draft.note(
                    location, f"{label}: the placement of fencing devices is not expressed: any node may use them"
                )
            elif not names or len(has_ends) > 1 or unknown:
                self._draft.note(
                    location, f"{label}: not expressed" + (f": {unknown[0]} is not a service" if unknown else "")
                )
            elif constraint.tag == "rsc_location":
                self._location(constraint, names, location, label)
            elif constraint.tag == "rsc_colocation":
                self._colocation(constraint, location, label)
            elif constraint.tag == "rsc_order":
                self._order(constraint, location, label)
            else:
                details = "".join(
                    f", {key} {constraint.get(key)}" for key in ("ticket", "loss-policy") if constraint.get(key)
                )
                self._draft.note(location, f"{label} ({', '.join(names)}){details}: not expressed")
        for name, nodes in self._exclusive_nodes.items():
            for node in sorted(set(self._draft.cluster_nodes) - nodes):
                self._constraints.add_score(name, node, -INFINITY)
        return self._constraints

    def _location_resources(self, constraint: Element) -> list[str]:
        """Return the constraint's ``rsc``, or the resources that match its ``rsc-pattern`` (a leading ! negates it)."""
        if pattern := constraint.get("rsc-pattern"):
            wanted = not pattern.startswith("!")
            with contextlib.suppress(re.error):
                return [
                    name
                    for name in dict.fromkeys((*self._units, *sorted(self._promotable), *sorted(self._devices)))
                    if bool(re.search(pattern.removeprefix("!"), name)) is wanted
                ]
        return [constraint.get("rsc")] if constraint.get("rsc") else []

    def _unit(self, name: str) -> str:
        return self._containers.get(name, name)

    def _location(self, constraint: Element, names: Sequence[str], location: str, label: str) -> None:
        draft = self._draft
        rules, sets = list(constraint.all("rule")), list(constraint.all("resource_set"))
        if any(block.get("score") or block.get("role") for block in sets):
            for block in sets:  # a set's score and role apply only to its members
                overrides = {key: block.get(key) for key in ("score", "role") if block.get(key)}
                self._location(
                    Element(constraint.tag, {**constraint.attributes, **overrides}, block.line, rules),
                    [name for name, _ in self._members(block, "role")],
                    self._source.at(block.line),
                    label,
                )
            return
        if (
            self._ping_attribute
            and len(rules) > 1
            and any(element.get("attribute") == self._ping_attribute for element in constraint.walk())
        ):
            for rule in rules:  # each rule applies independently
                self._location(
                    Element(constraint.tag, dict(constraint.attributes), rule.line, [rule]),
                    names,
                    self._source.at(rule.line),
                    label,
                )
            return
        if self._ping_attribute and (
            ping_rule := connectivity_rule(draft, self._source, constraint, self._ping_attribute)
        ):
            self._constraints.pinged.setdefault(ping_rule, []).extend(names)
            return
        self._record_scores(constraint, names, location, label)

    def _scores_of(self, constraint: Element, location: str) -> tuple[list[tuple[set[str], int]], list[Element]]:
        """Return ([(nodes, their score)], the rules that cannot be evaluated statically)."""
        rules, node = list(constraint.all("rule")), self._draft.known_node(constraint.get("node"))
        if not rules or constraint.get("node"):
            return [
                ({node}, parse_score(self._draft, constraint.get("score", "INFINITY"), location))
            ] if node else [], rules
        evaluated = [rule_scores(self._draft, self._source, rule, self._attributes) for rule in rules]
        return (
            ([], rules)
            if None in evaluated
            else ([score_entry for entries in evaluated for score_entry in entries or ()], [])
        )

    def _record_scores(self, constraint: Element, names: Sequence[str], location: str, label: str) -> None:
        """Record the scores of a location constraint for ``names``, or note why it cannot be converted."""
        draft, all_rules = self._draft, list(constraint.all("rule"))
        clone = next((name for name in names if name in self._promotable), None)
        role = next(filter(None, (element.get("role").lower() for element in (constraint, *all_rules))), "")
        scores, rules = self._scores_of(constraint, location)
        if all_rules and not rules and not any(nodes for nodes, _ in scores):
            draft.note(
                location,
                f"{label} ({', '.join(names)}): without effect: it matches none of the nodes: "
                f"{'; '.join(map(format_rule, all_rules))}",
            )
            return
        if constraint.get("id").startswith("drbd-fence-by-handler"):
            draft.note(
                location,
                f"{label}: left over from an outage by DRBD's fence handler: not expressed: all replicas start up to "
                "date",
            )
            return
        # A ban on running is also a ban on promotion.
        is_ban = role in _ANY_ROLE and bool(scores) and all(score <= -INFINITY for _, score in scores)
        affects_promotion = clone is not None and (role in PROMOTED_ROLES or is_ban) and len(names) == 1
        if (
            (clone and not affects_promotion)
            or rules
            or not any(nodes for nodes, _ in scores)
            or (role not in _ANY_ROLE and not affects_promotion)
        ):
            rule_text = "; ".join(map(format_rule, rules))
            reason = (
                f"it is about {clone}"
                if clone and not affects_promotion
                else f"it has rules: {rule_text}"
                if rules
                else f"it is for the role {role}"
                if scores
                else f"{constraint.get('node') or 'its target'} is not a node"
            )
            draft.note(location, f"{label} ({', '.join(names)}): not expressed: {reason}")
            return
        if constraint.get("id").startswith(("cli-prefer", "cli-ban", "cli-standby")):
            effect = "a preference" if all(score > 0 for _, score in scores) else "a ban"
            draft.note(
                location, f"{constraint.get('id')} is left over from a move that was never cleared; treated as {effect}"
            )
        if constraint.get("resource-discovery") == "exclusive" and not clone:
            for name in names:
                self._exclusive_nodes.setdefault(name, set()).update(*(nodes for nodes, _ in scores))
        elif constraint.get("resource-discovery", "always") != "always":
            draft.note(location, f"{label}: resource-discovery {constraint.get('resource-discovery')}: not expressed")
        pairs = [(node, score) for nodes, score in scores for node in sorted(nodes)]
        # The group in which the constraint's resource is a member other than the first, if any.
        group = next(
            (
                outer
                for block in self._configuration.all("resources")
                for outer in block.all("group")
                if constraint.get("rsc") in [element.get("id") for element in outer.all("primitive")][1:]
            ),
            None,
        )
        if group is not None and (banned := [node for node, score in pairs if score < 0]):
            draft.note(
                location,
                f"{label}: it keeps {constraint.get('rsc')} off {' and '.join(banned)}, where Pacemaker still starts "
                f"the earlier members of {group.get('id')}: the topology starts none of them there",
            )
        if clone and is_ban:
            draft.note(
                location,
                f"{label}: {clone} is never on {' and '.join(node for node, _ in pairs)}: the topology has a "
                "replica there, which is never promoted",
            )
        for name, (node, score) in product(names, pairs):
            if clone:
                self._constraints.promotion_scores.setdefault(clone, []).append((node, score))
            else:
                self._constraints.add_score(name, node, score)

    def _colocation(self, constraint: Element, location: str, label: str) -> None:
        """Record (dependent, target) pairs. In a set, each resource depends on the previous one."""
        score = parse_score(self._draft, constraint.get("score"), location)
        if not score:
            self._draft.note(
                location,
                f"{label}: its score is {constraint.get('score') or 'missing, which is 0'}: Pacemaker "
                "ignores it: not expressed",
            )
            return
        if constraint.get("node-attribute", "#uname") != "#uname":
            meaning = (
                "nodes with the same value are enough, not only the same node"
                if score > 0
                else ("the nodes must have different values, not only be different nodes")
            )
            self._draft.note(
                location, f"{label}: node-attribute {constraint.get('node-attribute')}: {meaning}: not expressed"
            )
            return
        pairs = (
            [
                (
                    (self._unit(constraint.get("rsc")), constraint.get("rsc-role")),
                    (self._unit(constraint.get("with-rsc")), constraint.get("with-rsc-role")),
                )
            ]
            if constraint.get("rsc")
            else []
        )
        sets = self._sets(constraint, location, label)
        for block in sets:
            members = self._members(block, "role")
            set_score = parse_score(self._draft, block.get("score", constraint.get("score")), location)
            if set_score != score:
                self._draft.note(
                    self._source.at(block.line), f"{label}: a set with the score {block.get('score')}: not expressed"
                )
            elif not _is_sequential(block):
                continue
            elif score < 0:
                pairs += combinations(members, 2)
            else:
                pairs += [(later, earlier) for earlier, later in pairwise(members)]
        for block, other in pairwise(sets):
            dependents, targets = self._members(block, "role"), self._members(other, "role")
            pairs += product(
                dependents[:1] if _is_sequential(block) else dependents,
                targets[-1:] if _is_sequential(other) else targets,
            )
        for (name, role), (target, with_role) in pairs:
            self._record_colocation(
                location,
                f"{label} ({name}, {target}, score {constraint.get('score')})",
                score,
                (name, role.lower()),
                (target, with_role.lower()),
            )

    def _record_colocation(
        self, location: str, label: str, score: int, dependent: tuple[str, str], target: tuple[str, str]
    ) -> None:
        (name, role), (other, with_role) = dependent, target
        promotable_ends = [
            (resource, its_role) for resource, its_role in (dependent, target) if resource in self._promotable
        ]
        if promotable_ends:
            clone, its_role = promotable_ends[0]
            unit, unit_role = target if dependent == promotable_ends[0] else dependent
            if len(promotable_ends) == 2 and {role, with_role} <= set(PROMOTED_ROLES) and abs(score) >= INFINITY:
                self._constraints.promotion_pairs.append((name, other, score > 0))
            elif len(promotable_ends) == 2 or abs(score) < INFINITY or unit_role not in ("", "started"):
                self._draft.note(location, f"{label}: not expressed")
            elif its_role not in PROMOTED_ROLES:
                if score > 0:
                    self._constraints.with_any_instance.setdefault(clone, []).append(unit)
                instance = "an unpromoted replica" if its_role else "any replica, promoted or not"
                self._draft.note(location, f"{label}: not expressed: it is about {instance}, of {clone}")
            elif score < 0:
                self._constraints.apart_from_promoted.setdefault(clone, []).append(unit)
            else:
                self._constraints.with_promoted.setdefault(clone, []).append(unit)
        elif unsupported_roles := [its_role for its_role in (role, with_role) if its_role not in ("", "started")]:
            self._draft.note(location, f"{label}: not expressed: it is for the role {unsupported_roles[0]}")
        elif abs(score) < INFINITY:
            self._draft.note(location, f"{label}: not expressed")
        else:
            (self._constraints.together if score > 0 else self._constraints.apart).append((name, other))
            self._constraints.colocation_locations[name, other] = location

    def _order(self, constraint: Element, location: str, label: str) -> None:
        draft = self._draft
        kind = constraint.get("kind").lower()
        if not kind:  # the syntax from before `kind` existed, which crmsh still writes
            kind = (
                "optional"
                if constraint.get("score") and parse_score(draft, constraint.get("score"), location) == 0
                else "mandatory"
            )
        if kind != "mandatory":
            draft.note(location, f"{label}: {kind}: not expressed")
            self._constraints.optionally_ordered += [
                (first, then) for then, first in self._cib.dependencies(constraint)
            ]
            return
        pairs = (
            [
                (
                    (self._unit(constraint.get("first")), constraint.get("first-action")),
                    (
                        self._unit(constraint.get("then")),
                        constraint.get("then-action") or constraint.get("first-action"),
                    ),
                )
            ]
            if constraint.get("first")
            else []
        )
        sets = self._sets(constraint, location, label)
        for block in sets:
            if booleans.PACEMAKER.is_false(block.get("require-all")):
                draft.note(
                    self._source.at(block.line),
                    f"{label}: require-all=false: one of them is enough: not expressed, all must run",
                )
            pairs += pairwise(self._members(block, "action")) if _is_sequential(block) else []
        for block, other in pairwise(sets):
            firsts, thens = self._members(block, "action"), self._members(other, "action")
            pairs += product(
                firsts[-1:] if _is_sequential(block) else firsts, thens[:1] if _is_sequential(other) else thens
            )
        for (first, action), (then, then_action) in pairs:
            description = f"{label} ({first} {action}, {then} {then_action})".replace(" ,", ",").replace(" )", ")")
            if (action.lower(), then_action.lower()) == ("stop", "stop") and not (
                {first, then} & set(self._promotable) or booleans.PACEMAKER.is_false(constraint.get("symmetrical"))
            ):
                # The resource that stops first starts last.
                first, then, action, then_action = then, first, "", ""
            starts = then_action.lower() in ("", "start") or (then_action == action and then not in self._promotable)
            if first in self._promotable and action.lower() == "promote" and then in self._units and starts:
                self._constraints.after_promotion.setdefault(first, []).append(then)
            elif (
                then in self._promotable
                and then_action.lower() == "promote"
                and first in self._units
                and (action.lower() in ("", "start"))
            ):
                self._constraints.before_promotion.setdefault(then, []).append(first)
            elif first in self._units and then in self._units and action.lower() in ("", "start") and starts:
                self._constraints.ordered.append((first, then))
                self._constraints.order_locations[then, first] = location
            else:
                draft.note(location, f"{description}: not expressed")
                continue
            # then-action defaults to first-action. A resource that is not promotable is never promoted or demoted, so
            # in Pacemaker such an order has no effect.
            if then_action.lower() in ("promote", "demote") and then not in self._promotable:
                draft.note(
                    location,
                    f"{description}: {then} has no action of its own, and never performs that of the first resource: "
                    f"it waits for nothing in the source, but for the promotion of {first} in the topology",
                )
            if booleans.PACEMAKER.is_false(constraint.get("symmetrical")):
                draft.note(
                    location,
                    f"{description}: symmetrical={constraint.get('symmetrical')}: the stop order is undefined; in "
                    f"the topology {then} stops first",
                )

    def _sets(self, constraint: Element, location: str, label: str) -> list[Element]:
        sets = list(constraint.all("resource_set"))
        if len(sets) == 1 and not _is_sequential(sets[0]):
            self._draft.note(
                location,
                f"{label}: sequential=false, and no other set: it does not constrain its resources, in the source or "
                "in the topology",
            )
        return sets

    def _members(self, block: Element, key: str) -> list[tuple[str, str]]:
        return [(self._unit(ref.get("id")), block.get(key)) for ref in block.all("resource_ref")]


def _is_sequential(block: Element) -> bool:
    return not booleans.PACEMAKER.is_false(block.get("sequential"))
