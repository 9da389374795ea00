"""Why the scheduler runs a service nowhere, or prefers one node (Pacemaker Explained, "Resource Constraints")."""

from __future__ import annotations

import operator
import re
from collections.abc import Iterable, Iterator
from xml.etree import ElementTree as ET

from fenceline.diagnosis.base import Cause, listed
from fenceline.model.booleans import PACEMAKER
from fenceline.stacks.pacemaker.diagnosis.scheduler_input import Cib, quoted

INFINITY = 1_000_000
_ORDERINGS = {"lt": operator.lt, "lte": operator.le, "gt": operator.gt, "gte": operator.ge}


def score_of(text: str | None) -> int:
    """Return the value of a score. Anything else counts as 0."""
    number = (text or "").upper().replace("INFINITY", str(INFINITY))
    return int(number) if re.fullmatch(r"[+-]?\d{1,18}", number) else 0


def _holds(rule: ET.Element, attributes: dict[str, str]) -> bool:
    """Return whether ``rule`` certainly holds for a node. Dates and nested rules are not evaluated."""

    def is_true(expression: ET.Element) -> bool:
        operation, value = expression.get("operation", ""), attributes.get(expression.get("attribute", ""))
        if operation in _ORDERINGS:
            return value is not None and _ORDERINGS[operation](score_of(value), score_of(expression.get("value")))
        is_equal = value == expression.get("value")
        results = {"defined": value is not None, "not_defined": value is None, "eq": is_equal, "ne": not is_equal}
        return results.get(operation, False)

    combined = any if rule.get("boolean-op") == "or" else all
    return combined(child.tag == "expression" and is_true(child) for child in rule)


class Placement:
    """What ``cib`` says about the place of the ``resources`` of a service, and of those that they depend on.

    Attributes:
        together: The primitives that must run on the service's node.
        needed: Those, and the primitives that must have started somewhere.
    """

    def __init__(self, cib: Cib, resources: Iterable[str]) -> None:
        self._cib = cib
        colocations = [
            (constraint.get("rsc", ""), constraint.get("with-rsc", ""))
            for constraint in cib.constraints("rsc_colocation")
            if score_of(constraint.get("score")) >= INFINITY
        ]
        orders = [
            (constraint.get("then", ""), constraint.get("first", ""))
            for constraint in cib.constraints("rsc_order")
            if constraint.get("kind", "Mandatory") == "Mandatory"
        ]
        self.together = self._closure(resources, colocations)
        self.needed = self._closure(self.together, colocations + orders)
        self._names = {name for primitive in self.together for name in cib.lineage(primitive)}

    def _closure(self, resources: Iterable[str], dependencies: list[tuple[str, str]]) -> list[str]:
        primitives = list(dict.fromkeys(name for resource in resources for name in self._cib.primitives(resource)))
        for primitive in primitives:  # grows
            for other in (other for dependent, other in dependencies if dependent in self._cib.lineage(primitive)):
                primitives += [name for name in self._cib.primitives(other) if name not in primitives]
        return primitives

    def why_left_alone(self, owner: str | None) -> Iterator[Cause]:
        """Yield the settings that keep Pacemaker from acting on the service, which ``owner`` had."""
        cib = self._cib
        for name in ("maintenance-mode", "stop-all-resources"):
            if PACEMAKER.is_true(cib.properties.get(name, "")):
                yield Cause(
                    name, f"Pacemaker recovered nothing, because {name} was on", quoted(cib.properties, f"^{name}=")
                )
        if owner and PACEMAKER.is_true(cib.node_attributes(owner).get("maintenance", "")):
            setting = quoted(cib.node_attributes(owner), "^maintenance=", owner)
            yield Cause(
                "node-in-maintenance",
                f"Pacemaker recovered nothing on {owner}, because that node was in maintenance",
                setting,
            )
        for resource in self.needed:
            for name, applies, state in (
                ("is-managed", PACEMAKER.is_false, "unmanaged"),
                ("maintenance", PACEMAKER.is_true, "in maintenance"),
                ("target-role", lambda role: role.lower() in ("stopped", "unpromoted", "slave"), "disabled"),
            ):
                value, setting = cib.meta(resource, name)
                if applies(value):
                    yield Cause(
                        f"unmanaged:{name}",
                        f"Pacemaker did not recover the service, because {resource} was {state}",
                        setting,
                    )
        locks = (entry.get("id") for entry in cib.root.iter("lrm_resource") if score_of(entry.get("shutdown-lock")))
        if PACEMAKER.is_true(cib.properties.get("shutdown-lock", "")) and set(locks) & set(self.needed):
            text = f"the service stayed locked to {owner}, which was shut down"
            yield Cause("shutdown-lock", text, quoted(cib.properties, "^shutdown-lock"))

    def locations(self, node: str) -> list[tuple[int, str]]:
        """Return the score and a description of each location constraint that applies to ``node``."""
        attributes, scores = self._cib.node_attributes(node), []
        for location in (entry for entry in self._cib.constraints("rsc_location") if entry.get("rsc") in self._names):
            rules = [rule for rule in location.iterfind("rule") if _holds(rule, attributes)]
            for entry in [location] if location.get("node") == node else rules:
                score = entry.get("score") or attributes.get(entry.get("score-attribute", ""), "0")
                names = {expression.get("attribute", "") for expression in entry} - {"#uname"}
                values = "".join(f", where {name} is {attributes.get(name, 'not set')}" for name in sorted(names))
                scores.append((score_of(score), f"the constraint {location.get('id')} ({score} on {node}{values})"))
        return scores

    def failed_on(self, node: str) -> Iterator[tuple[str, int]]:
        """Yield each resource that has reached its migration threshold on ``node``, with its fail count."""
        attributes = self._cib.node_attributes(node)
        for resource in self.together:
            count = sum(score_of(attributes[name]) for name in attributes if name.startswith(f"fail-count-{resource}#"))
            if count >= (score_of(self._cib.meta(resource, "migration-threshold")[0]) or INFINITY):
                yield resource, count

    def why_not_on(self, node: str) -> Iterator[Cause]:
        """Yield the reasons for which the service may not run on ``node``."""
        cib, attributes, locations = self._cib, self._cib.node_attributes(node), self.locations(node)
        for name in ("standby", "maintenance"):
            if PACEMAKER.is_true(attributes.get(name, "")):
                yield Cause(f"node-in-{name}", f"{node} was in {name}", quoted(attributes, f"^{name}=", node))
        if locations and sum(score for score, _ in locations) < 0 or any(score <= -INFINITY for score, _ in locations):
            yield Cause("location-ban", f"a location constraint banned it from {node}", min(locations)[1])
        if PACEMAKER.is_false(cib.properties.get("symmetric-cluster", "")) and not locations:
            yield Cause(
                "no-location", f"no constraint allowed it on {node}", quoted(cib.properties, "^symmetric-cluster=")
            )
        strategy = cib.properties.get("node-health-strategy", "none")
        colours = {"migrate-on-red": "red", "only-green": "red|yellow", "progressive": "red"}.get(strategy)
        if colours and (health := quoted(attributes, f"^#health.*=(?:{colours})", node)):
            yield Cause(
                "node-unhealthy", f"{node} counted as unhealthy", f"{health} and `node-health-strategy={strategy}`"
            )
        for resource, count in self.failed_on(node):
            expiry = cib.meta(resource, "failure-timeout")[1] or "`failure-timeout`, which is not set"
            text = f"{resource} had the fail count {'INFINITY' if count >= INFINITY else count} on {node}"
            yield Cause(
                "fail-count", text, listed(count < INFINITY and cib.meta(resource, "migration-threshold")[1], expiry)
            )
        if score_of(attributes.get("shutdown")):
            yield Cause("node-shutting-down", f"{node} was shutting down")
        for resource in self.together:
            score = attributes.get(f"master-{resource}")
            if PACEMAKER.is_true(cib.meta(resource, "promotable")[0]) and score_of(score) <= 0:
                yield Cause(
                    "no-promotion-score",
                    f"the agent of {resource} gave {node} no positive promotion score ({score or 'none'})",
                )
        yield from self._conflicts(node)

    def _conflicts(self, node: str) -> Iterator[Cause]:
        """Yield the lack of capacity on ``node``, and the resources there that the service must avoid."""
        cib, capacity = self._cib, self._cib.node_attributes(node, "utilization")
        running = self._running_on(node)
        if cib.properties.get("placement-strategy", "default") != "default":
            owners = dict.fromkeys(name for entry in (*self.together, *running) for name in cib.lineage(entry))
            demands = [cib.parameters(owner, "utilization") for owner in owners]
            for name in sorted({name for demand in demands for name in demand}):
                if (needed := sum(score_of(demand.get(name)) for demand in demands)) > score_of(capacity.get(name)):
                    setting = f"the utilization `{name}={capacity.get(name, 0)}` of {node}"
                    strategy = quoted(cib.properties, "^placement-strategy=")
                    yield Cause(
                        "no-capacity", f"{node} lacked the capacity of {name}={needed}", listed(setting, strategy)
                    )
        for constraint in cib.constraints("rsc_colocation"):
            pair = {constraint.get("rsc", ""), constraint.get("with-rsc", "")}
            others = sorted(name for name in pair - self._names if set(cib.primitives(name)) & set(running))
            if score_of(constraint.get("score")) <= -INFINITY and pair & self._names and others:
                setting = f"the colocation {constraint.get('id')} (-INFINITY)"
                yield Cause("anti-colocation", f"it must stay apart from {others[0]}, which ran on {node}", setting)

    def _running_on(self, node: str) -> list[str]:
        states = (state for state in self._cib.root.iterfind("status/node_state") if state.get("uname") == node)
        return [
            resource.get("id", "")
            for state in states
            for resource in state.iter("lrm_resource")
            for operation in resource
            if operation.get("id", "").endswith("_last_0")
            and operation.get("operation") != "stop"
            and operation.get("rc-code") == "0"
        ]

    def preference(self, node: str) -> str:
        """Return a phrase with the strongest constraint in favour of ``node``, and the service's stickiness."""
        stickiness = [self._cib.meta(resource, "resource-stickiness")[1] for resource in self.together[:1]]
        favours = [text for score, text in sorted(self.locations(node))[-1:] if score > 0]
        return listed(*favours, *(text or "`resource-stickiness`, which is not set" for text in stickiness))
