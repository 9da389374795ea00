"""Reads the constraints of a CIB."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Collection, Sequence
from itertools import combinations, pairwise, product

from fenceline.config.formats import booleans
from fenceline.config.formats.cib.values import INFINITY, parse_score
from fenceline.config.convert.constraints import Constraints
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.rules import looks_at, said_by, scored
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_ENDS = {"rsc_colocation": ("rsc", "with-rsc"), "rsc_order": ("first", "then")}
_PROMOTED = ("master", "promoted")
#: Each of these is every role to a location: who is promoted was started before.
_ANY_ROLE = ("", "started", "slave", "unpromoted")
#: What a constraint may say of itself that a topology never does.
_NOWHERE = frozenset({"influence", "require-all", "rsc-instance", "with-rsc-instance", "first-instance",
                      "then-instance"})


class ConstraintReader:
    """Reads the constraints between ``units``, groups' members taken for their groups; ``devices`` are fencing devices,
    ``mirrors`` DRBD."""

    def __init__(self, draft: Draft, source: Source, configuration: Element, units: Sequence[str],
                 devices: Collection[str], mirrors: Collection[str], attribute: str = "",
                 silent: Collection[str] = ()) -> None:
        self._draft, self._source, self._configuration = draft, source, configuration
        #: In which the ping resource says who is reached.
        self._attribute = attribute
        #: What starts within a unit here: whose constraints say nothing more.
        self._silent = silent
        self._units, self._devices, self._mirrors = units, devices, mirrors
        self._inner = {primitive.get("id"): outer.get("id") for block in configuration.all("resources")
                       for outer in block.all("group", "master", "clone") for primitive in outer.all("primitive")}
        #: {name: {machine: value}} of the attributes that the nodes have for good.
        self._attributes: dict[str, dict[str, str]] = {}
        for node in (node for block in configuration.all("nodes") for node in block.all("node")):
            machine = draft.known_node(node.get("uname"))
            for pair in (pair for told in node.all("instance_attributes") for pair in told.all("nvpair")):
                if machine is not None:
                    self._attributes.setdefault(pair.get("name"), {})[machine] = pair.get("value")
        self._found = Constraints()
        #: {resource: the nodes that alone may run it}, as only they are asked for it.
        self._asked: dict[str, set[str]] = {}

    def read(self) -> Constraints:
        """All of them; what can't be said is a note."""
        for one in (one for block in self._configuration.all("constraints") for one in block.children):
            place, said = self._source.at(one.line), f"{one.tag} {one.get('id')}"
            names = [self._unit(one.get(word)) for word in ("rsc", "with-rsc", "first", "then") if one.get(word)]
            if one.tag == "rsc_location":
                names = [self._unit(name) for name in self._meant(one)]
            names += [name for block in one.all("resource_set") for name, _ in self._members(block, "role")]
            halves = {bool(one.get(word)) for word in _ENDS.get(one.tag, ())}
            for word in sorted(set(one.attributes) & _NOWHERE):
                if one.get(word) and not booleans.PACEMAKER.is_true(one.get(word)):
                    self._draft.note(place, f"{said}: {word}={one.get(word)}: not expressed")
            strangers = [name for name in names if name not in (*self._units, *self._mirrors)]
            if set(names) & set(self._silent):
                continue
            if names and set(names) <= set(self._devices):
                self._draft.note(place, f"{said}: where fencing devices run is not expressed: any node may use them")
            elif not names or len(halves) > 1 or strangers:
                self._draft.note(place, f"{said}: not expressed" + (f": {strangers[0]} is no service" if strangers else
                                                                    ""))
            elif one.tag == "rsc_location":
                self._location(one, names, place, said)
            elif one.tag == "rsc_colocation":
                self._colocation(one, place, said)
            elif one.tag == "rsc_order":
                self._order(one, place, said)
            else:
                more = "".join(f", {word} {one.get(word)}" for word in ("ticket", "loss-policy") if one.get(word))
                self._draft.note(place, f"{said} ({', '.join(names)}){more}: not expressed")
        for name, nodes in self._asked.items():
            for node in sorted(set(self._draft.cluster_nodes) - nodes):
                self._found.prefer(name, node, -INFINITY)
        return self._found

    def _meant(self, location: Element) -> list[str]:
        """What ``location`` is about: a resource, or those that a pattern fits, or does not where it begins with !."""
        if pattern := location.get("rsc-pattern"):
            wanted = not pattern.startswith("!")
            with contextlib.suppress(re.error):
                return [name for name in (*self._units, *self._mirrors, *self._devices)
                        if bool(re.search(pattern.removeprefix("!"), name)) is wanted]
        return [location.get("rsc")] if location.get("rsc") else []

    def _unit(self, name: str) -> str:
        return self._inner.get(name, name)

    def _location(self, one: Element, names: Sequence[str], place: str, said: str) -> None:
        draft = self._draft
        every, sets = list(one.all("rule")), list(one.all("resource_set"))
        if any(block.get("score") or block.get("role") for block in sets):
            for block in sets:  # what a set says counts for its own
                told = {word: block.get(word) for word in ("score", "role") if block.get(word)}
                self._location(Element(one.tag, {**one.attributes, **told}, block.line, every),
                               [name for name, _ in self._members(block, "role")], self._source.at(block.line), said)
            return
        if self._attribute and len(every) > 1 and any(part.get("attribute") == self._attribute for part in one.walk()):
            for rule in every:  # each counts for itself
                self._location(Element(one.tag, dict(one.attributes), rule.line, [rule]), names,
                               self._source.at(rule.line), said)
            return
        if self._attribute and (how := looks_at(draft, self._source, one, self._attribute)):
            self._found.pinged.setdefault(how, []).extend(names)
            return
        self._place(one, names, place, said)

    def _scores_of(self, location: Element, place: str) -> tuple[list[tuple[set[str], int]], list[Element]]:
        """([(nodes, their score)], the rules of which nobody can tell that beforehand)."""
        rules, node = list(location.all("rule")), self._draft.known_node(location.get("node"))
        if not rules or location.get("node"):
            return [({node}, parse_score(self._draft, location.get("score", "INFINITY"), place))] if node else [], rules
        read = [scored(self._draft, self._source, rule, self._attributes) for rule in rules]
        return ([], rules) if None in read else ([part for parts in read for part in parts], [])

    def _place(self, one: Element, names: Sequence[str], place: str, said: str) -> None:
        """Takes the scores of a location for ``names``, or says why not."""
        draft, every = self._draft, list(one.all("rule"))
        mirror = next((name for name in names if name in self._mirrors), None)
        role = next(filter(None, (part.get("role").lower() for part in (one, *every))), "")
        told, rules = self._scores_of(one, place)
        if every and not rules and not any(nodes for nodes, _ in told):
            draft.note(place, f"{said} ({', '.join(names)}): without effect: it holds for none of the nodes: "
                              f"{'; '.join(map(said_by, every))}")
            return
        if one.get("id").startswith("drbd-fence-by-handler"):
            draft.note(place, f"{said}: left of an outage, by DRBD's own handler: not expressed: every replica is good")
            return
        # where it never runs it is never promoted
        is_never = role in _ANY_ROLE and bool(told) and all(points <= -INFINITY for _, points in told)
        is_of_promoted = mirror is not None and (role in _PROMOTED or is_never) and len(names) == 1
        if (mirror and not is_of_promoted) or rules or not any(nodes for nodes, _ in told) or (
                role not in _ANY_ROLE and not is_of_promoted):
            ruled = "; ".join(map(said_by, rules))
            why = (f"it is about {mirror}" if mirror and not is_of_promoted else f"it has rules: {ruled}" if rules else
                   f"it is for the role {role}" if told else f"{one.get('node') or 'what it names'} is no node")
            draft.note(place, f"{said} ({', '.join(names)}): not expressed: {why}")
            return
        if one.get("id").startswith(("cli-prefer", "cli-ban", "cli-standby")):
            how = "a preference" if all(points > 0 for _, points in told) else "a ban"
            draft.note(place, f"{one.get('id')} is left of a move that nobody cleared; taken as {how}")
        if one.get("resource-discovery") == "exclusive" and not mirror:
            for name in names:
                self._asked.setdefault(name, set()).update(*(nodes for nodes, _ in told))
        elif one.get("resource-discovery", "always") != "always":
            draft.note(place, f"{said}: resource-discovery {one.get('resource-discovery')}: not expressed")
        pairs = [(node, points) for nodes, points in told for node in sorted(nodes)]
        group = next((outer for block in self._configuration.all("resources") for outer in block.all("group")
                      if one.get("rsc") in [part.get("id") for part in outer.all("primitive")][1:]), None)
        if group is not None and (off := [node for node, points in pairs if points < 0]):
            draft.note(place, f"{said}: it keeps {one.get('rsc')} off {' and '.join(off)}, where Pacemaker starts what "
                              f"comes before it in {group.get('id')}: here nothing of that")
        if mirror and is_never:
            draft.note(place, f"{said}: {mirror} is never on {' and '.join(node for node, _ in pairs)}: here it has a "
                              "replica there, which is never promoted")
        for name, (node, points) in product(names, pairs):
            if mirror:
                self._found.leads.setdefault(mirror, []).append((node, points))
            else:
                self._found.prefer(name, node, points)

    def _colocation(self, one: Element, place: str, said: str) -> None:
        """Pairs of who depends and on whom; in a set each depends on the one before."""
        points = parse_score(self._draft, one.get("score"), place)
        if not points:
            self._draft.note(place, f"{said}: its score is {one.get('score') or 'missing, which is 0'}: Pacemaker "
                                    "ignores it: not expressed")
            return
        if one.get("node-attribute", "#uname") != "#uname":
            what = "the same value of it is enough, not the same node" if points > 0 else (
                "they are where it has other values, not only on other nodes")
            self._draft.note(place, f"{said}: node-attribute {one.get('node-attribute')}: {what}: not expressed")
            return
        pairs = [((self._unit(one.get("rsc")), one.get("rsc-role")),
                  (self._unit(one.get("with-rsc")), one.get("with-rsc-role")))] if one.get("rsc") else []
        sets = self._sets(one, place, said)
        for block in sets:
            members = self._members(block, "role")
            own = parse_score(self._draft, block.get("score", one.get("score")), place)
            if own != points:
                self._draft.note(self._source.at(block.line), f"{said}: a set with the score {block.get('score')}: "
                                                              "not expressed")
            elif not _sequential(block):
                continue
            elif points < 0:
                pairs += combinations(members, 2)
            else:
                pairs += [(later, earlier) for earlier, later in pairwise(members)]
        for block, other in pairwise(sets):
            mine, theirs = self._members(block, "role"), self._members(other, "role")
            pairs += product(mine[:1] if _sequential(block) else mine, theirs[-1:] if _sequential(other) else theirs)
        for (name, role), (other, with_role) in pairs:
            self._together(place, f"{said} ({name}, {other}, score {one.get('score')})", points,
                           (name, role.lower()), (other, with_role.lower()))

    def _together(self, place: str, said: str, points: int, mine: tuple[str, str], theirs: tuple[str, str]) -> None:
        (name, role), (other, with_role) = mine, theirs
        mirrored = [(one, its) for one, its in (mine, theirs) if one in self._mirrors]
        if mirrored:
            mirror, its = mirrored[0]
            unit, others = theirs if mine == mirrored[0] else mine
            if len(mirrored) == 2 and {role, with_role} <= set(_PROMOTED) and abs(points) >= INFINITY:
                self._found.masters.append((name, other, points > 0))
            elif len(mirrored) == 2 or abs(points) < INFINITY or others not in ("", "started"):
                self._draft.note(place, f"{said}: not expressed")
            elif its not in _PROMOTED:
                which = "one that is not promoted" if its else "any replica, promoted or not"
                self._draft.note(place, f"{said}: not expressed: it is about {which}, of {mirror}")
            elif points < 0:
                self._found.away.setdefault(mirror, []).append(unit)
            else:
                self._found.promoted.setdefault(mirror, []).append(unit)
        elif strange := [its for its in (role, with_role) if its not in ("", "started")]:
            self._draft.note(place, f"{said}: not expressed: it is for the role {strange[0]}")
        elif abs(points) < INFINITY:
            self._draft.note(place, f"{said}: not expressed")
        else:
            (self._found.together if points > 0 else self._found.apart).append((name, other))
            self._found.places[name, other] = place

    def _order(self, one: Element, place: str, said: str) -> None:
        draft = self._draft
        kind = one.get("kind").lower()
        if not kind:  # as it was said before there were kinds, and as crmsh still writes it
            kind = "optional" if one.get("score") and parse_score(draft, one.get("score"), place) == 0 else "mandatory"
        if kind != "mandatory":
            draft.note(place, f"{said}: {kind}: not expressed")
            return
        pairs = [((self._unit(one.get("first")), one.get("first-action")),
                  (self._unit(one.get("then")), one.get("then-action") or one.get("first-action")))
                 ] if one.get("first") else []
        sets = self._sets(one, place, said)
        for block in sets:
            if booleans.PACEMAKER.is_false(block.get("require-all")):
                draft.note(self._source.at(block.line), f"{said}: require-all=false: one of them is enough: not "
                                                        "expressed, all must run")
            pairs += pairwise(self._members(block, "action")) if _sequential(block) else []
        for block, other in pairwise(sets):
            firsts, thens = self._members(block, "action"), self._members(other, "action")
            pairs += product(firsts[-1:] if _sequential(block) else firsts, thens[:1] if _sequential(other) else thens)
        for (first, action), (then, then_action) in pairs:
            how = f"{said} ({first} {action}, {then} {then_action})".replace(" ,", ",").replace(" )", ")")
            if (action.lower(), then_action.lower()) == ("stop", "stop") and not (
                    {first, then} & set(self._mirrors) or booleans.PACEMAKER.is_false(one.get("symmetrical"))):
                # who stops first starts last
                first, then, action, then_action = then, first, "", ""
            starts = then_action.lower() in ("", "start") or (then_action == action and then not in self._mirrors)
            if first in self._mirrors and action.lower() == "promote" and then in self._units and starts:
                self._found.promotion.setdefault(first, []).append(then)
            elif then in self._mirrors and then_action.lower() == "promote" and first in self._units and (
                    action.lower() in ("", "start")):
                self._found.early.setdefault(then, []).append(first)
            elif first in self._units and then in self._units and action.lower() in ("", "start") and starts:
                self._found.ordered.append((first, then))
                self._found.orders[then, first] = place
            else:
                draft.note(place, f"{how}: not expressed")
                continue
            if then_action.lower() in ("promote", "demote") and then not in self._mirrors:
                draft.note(place, f"{how}: {then} has no action of its own, and never does the first one's: "
                                  f"there it waits for nothing, here for the promotion of {first}")
            if booleans.PACEMAKER.is_false(one.get("symmetrical")):
                draft.note(place, f"{how}: symmetrical={one.get('symmetrical')}: nothing is said about stopping; here "
                                  f"{then} stops first")

    def _sets(self, one: Element, place: str, said: str) -> list[Element]:
        sets = list(one.all("resource_set"))
        if len(sets) == 1 and not _sequential(sets[0]):
            self._draft.note(place, f"{said}: sequential=false, and no other set: it binds none of its resources to "
                                    "another, neither there nor here")
        return sets

    def _members(self, block: Element, word: str) -> list[tuple[str, str]]:
        return [(self._unit(ref.get("id")), block.get(word)) for ref in block.all("resource_ref")]


def _sequential(block: Element) -> bool:
    return not booleans.PACEMAKER.is_false(block.get("sequential"))
