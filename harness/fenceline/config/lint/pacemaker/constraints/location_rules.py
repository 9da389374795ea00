"""Rules for location constraints whose expressions use node attributes."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive, natural_number
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.placement import allowed_nodes
from fenceline.config.source.source_config import CibConfig

#: Agents that set a node attribute: {type: (the parameter that names the attribute, its default)}.
_ATTRIBUTE_AGENTS = {
    "ping": ("name", "pingd"),
    "pingd": ("name", "pingd"),
    "attribute": ("name", ""),
    "ethmonitor": ("name", "ethmonitor-"),
    "ifspeed": ("name", "ifspeed"),
}


def _attribute_set_by(resource: Primitive) -> str:
    """Return the name, or name prefix, of the attribute that an agent in ``_ATTRIBUTE_AGENTS`` sets."""
    parameter, default = _ATTRIBUTE_AGENTS[resource.type]
    return resource.value(parameter) or default + (resource.value("interface") if resource.type == "ethmonitor" else "")


#: Agents that set attributes whose names cannot be listed in advance.
_AGENTS_WITH_UNKNOWN_ATTRIBUTES = re.compile(
    r"SAP|Health|SysInfo|sysinfo|pgsql|mysql|mariadb|galera|redis|rabbit|azure|drbd|storage-mon|booth"
)


def _is_set_elsewhere(config: CibConfig, name: str) -> bool:
    """Return whether an agent or an input script may set the attribute ``name`` at run time."""
    if name.startswith("runs_ers_"):  # SAP enqueue replication; the suffix is the system id.
        system_id = name.removeprefix("runs_ers_")
        return any(resource.value("InstanceName").startswith(f"{system_id}_") for resource in config.cib.resources)
    for resource in config.cib.resources:
        attribute = _attribute_set_by(resource) if resource.type in _ATTRIBUTE_AGENTS else ""
        if attribute and (name == attribute if resource.type == "ethmonitor" else name.startswith(attribute)):
            return True
        # Other OCF agents may set any attribute, except those of ethmonitor.
        is_ruled_out = resource.kind != "ocf" or resource.type in _ATTRIBUTE_AGENTS or name.startswith("ethmonitor-")
        if not is_ruled_out and (
            _AGENTS_WITH_UNKNOWN_ATTRIBUTES.search(resource.type) or resource.provider not in ("heartbeat", "pacemaker")
        ):
            return True
    texts = [file.source.text for file in config.files if file.source is not config.cib.source]
    # Also search the status section of a live CIB, and the commands that a script runs besides pcs.
    texts.append(config.cib.source.text.partition("<status")[2])
    texts += re.findall(r"^.*\b(?:attrd_updater|crm_attribute)\b.*$", config.cib.source.text, re.MULTILINE)
    return any(re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", text) for text in texts)


def _attribute_values(cib: Cib) -> dict[str, set[str]]:
    """Return the values that each node attribute has on any member."""
    values: dict[str, set[str]] = {}
    for node in cib.nodes.values():
        for name, (value, _) in cib.settings(node, "instance_attributes").items():
            values.setdefault(name, set()).add(value)
    return values


@cib_rule("undefined-node-attribute", "Pacemaker Explained, rules: node attributes", SHOWN_BY_POWER_LOSS)
def check_undefined_attribute(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A location rule tests a node attribute, or a value of it, that no node has."""
    cib = config.cib
    values = _attribute_values(cib)
    # Resources that set an attribute which no rule tests: one of the two names is probably misspelt.
    tested = {
        expression.get("attribute")
        for constraint in cib.constraints("rsc_location")
        for expression in constraint.walk()
    }
    untested_locations = [
        resource.location_of("name")
        for resource in cib.resources
        if resource.type in _ATTRIBUTE_AGENTS and _attribute_set_by(resource) not in tested
    ]
    for constraint in cib.constraints("rsc_location"):
        seen: set[str] = set()
        for expression in constraint.walk():
            name, value = expression.get("attribute"), expression.get("value")
            if expression.tag != "expression" or not name or not cib.nodes:
                continue
            if re.match(r"#|fail-count-|last-failure-|master-|promotion-", name):
                continue  # Pacemaker sets these attributes itself.
            if expression.get("value-source") not in ("", "literal") or _is_set_elsewhere(config, name):
                continue
            if name not in values and re.search(rf"(?<![\w-]){re.escape(name)}=", cib.source.text):
                continue  # A command that the parser does not understand sets it.
            if name in seen:
                continue
            if name not in values:
                seen.add(name)
                known = f" (defined: {', '.join(sorted(values))})" if values else ""
                outcome = "is always true" if expression.get("operation") in ("ne", "not_defined") else "is never true"
                yield diagnostic_at(
                    cib.at(expression),
                    cib.at(constraint),
                    *untested_locations,
                    message=f"{constraint.get('id')}: no node has the attribute {name}{known}, and nothing sets it: "
                    f"{name} {expression.get('operation')} {value}".rstrip()
                    + f" {outcome}",
                )
            elif expression.get("operation") == "eq" and value not in values[name]:
                yield diagnostic_at(
                    cib.at(expression),
                    cib.at(constraint),
                    message=(
                        f"{constraint.get('id')}: no node has {name} = {value} (found: "
                        f"{', '.join(sorted(values[name]))}): the rule never matches"
                    ),
                )


@cib_rule(
    "ping-ineffective",
    "ocf_pacemaker_ping(7): host_list, multiplier; the resource must be cloned",
    SHOWN_BY_POWER_LOSS,
)
def check_ping_attribute(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A connectivity attribute is missing on some nodes, measures nothing useful, or is tested wrongly."""
    cib = config.cib
    conditions = [
        (constraint, element)
        for constraint in cib.constraints("rsc_location")
        for element in constraint.walk()
        if element.tag == "expression"
    ]
    for resource in cib.resources:
        name, targets = resource.value("name", "pingd"), resource.value("host_list").replace(",", " ").split()
        if resource.type == "ethmonitor":
            name, targets = _attribute_set_by(resource), []
        uses = [pair for pair in conditions if pair[1].get("attribute") == name]
        if resource.type not in ("ping", "pingd", "ethmonitor") or not uses:
            continue
        if resource.clone is None and len(config.members) > 1:
            yield diagnostic_at(
                resource.location,
                message=f"{resource.id} is not cloned: only the node where it runs has the attribute {name}",
            )
        instances, location = (
            cib.meta_of(resource.clone).get("clone-max", ("", "")) if resource.clone is not None else ("", "")
        )
        # A quorum-only node does not need the attribute.
        nodes = allowed_nodes(config, {resource.id, resource.top_level_id})
        if instances.isdecimal() and int(instances) < len(nodes):
            yield diagnostic_at(
                location,
                resource.location,
                message=f"{resource.id} runs on {instances} of {len(nodes)} nodes: the others never "
                f"have the attribute {name}",
            )
        floating_targets = set(targets) & floating_addresses(config)
        if floating_targets:
            yield diagnostic_at(
                resource.location_of("host_list"),
                message=(
                    f"{resource.id} pings {', '.join(floating_targets)}, a floating address: the node that holds it "
                    "always reaches it"
                ),
            )
        elif targets and set(targets) <= node_addresses(config) | set(config.members):
            yield diagnostic_at(
                resource.location_of("host_list"),
                message=(
                    f"{resource.id} pings {', '.join(targets)}, a cluster node: a node always reaches itself, so "
                    "this does not test the network"
                ),
            )
        maximum = natural_number(resource.value("multiplier", "1")) * len(targets)
        for constraint, condition in uses:
            threshold, operation = natural_number(condition.get("value")), condition.get("operation")
            exceeds_maximum = {
                "lt": threshold > maximum,
                "lte": threshold >= maximum > 0,
                "gt": threshold >= maximum,
                "gte": threshold > maximum,
            }.get(operation, False)
            if targets and exceeds_maximum:
                yield diagnostic_at(
                    cib.at(condition),
                    cib.at(constraint),
                    resource.location,
                    message=(
                        f"{constraint.get('id')}: the rule tests {name} {operation} {threshold}, but {resource.id} "
                        f"never sets more than {maximum} ({len(targets)} hosts): no node ever counts as connected"
                    ),
                )
            rule = next(block for block in constraint.walk() if any(child is condition for child in block.children))
            tests_connected = operation in ("gt", "gte") or (operation == "eq" and threshold > 0)
            is_only_expression = sum(child.tag == "expression" for child in rule.children) == 1
            if (
                score_or_zero(rule.get("score", "0")) <= -INFINITY
                and tests_connected
                and (is_only_expression or rule.get("boolean-op") != "and")
            ):
                yield diagnostic_at(
                    cib.at(condition),
                    cib.at(constraint),
                    message=(
                        f"{constraint.get('id')}: the rule bans the nodes where {name} is {operation} {threshold}, "
                        "which are the connected ones"
                    ),
                )


@cib_rule(
    "ping-unused",
    "ocf_pacemaker_ping(7); Pacemaker Explained, rules: moving resources due to connectivity",
    "the service network of the active node is cut",
)
def check_unused_ping(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A ping resource measures connectivity, but no constraint uses the result."""
    cib = config.cib
    keys = "attribute", "value", "score-attribute", "score-attribute-mangle"
    referenced = " ".join(element.get(key) for element in cib.root.walk() for key in keys)
    for resource in cib.resources:
        name = resource.value("name", "pingd")
        if resource.type not in ("ping", "pingd") or name in referenced:
            continue
        has_siblings = any(
            other.top_level_id == resource.top_level_id and other is not resource for other in cib.resources
        )
        # If failure_score is set or other resources depend on it, a failed monitor moves them.
        has_effect = resource.top_level_id in cib.constrained_ids or resource.value("failure_score") or has_siblings
        if not has_effect:
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id} sets {name}, but no location rule tests it: the service stays on an active node "
                    "that has lost its network"
                ),
            )
