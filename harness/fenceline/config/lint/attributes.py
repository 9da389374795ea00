"""Rules of locations that never hold: attributes that no node has, hours that there are not."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Cib, Primitive, natural_number
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.placement import allowed_nodes
from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.lint.addresses import floating_anywhere, own_addresses

#: Agents that set attributes of nodes: {type: (the parameter that names it, what it is called otherwise)}.
_NAMED = {"ping": ("name", "pingd"), "pingd": ("name", "pingd"), "attribute": ("name", ""),
          "ethmonitor": ("name", "ethmonitor-"), "ifspeed": ("name", "ifspeed")}


def _measures(one: Primitive) -> str:
    """The attribute, or how it begins, that an agent of ``_NAMED`` sets."""
    word, usual = _NAMED[one.type]
    return one.value(word) or usual + (one.value("interface") if one.type == "ethmonitor" else "")


#: Agents of which nobody knows all names.
_OTHERS = re.compile(r"SAP|Health|SysInfo|sysinfo|pgsql|mysql|mariadb|galera|redis|rabbit|azure|drbd|storage-mon|booth")


def _is_set_elsewhere(config: SourceConfig, name: str) -> bool:
    """Whether an agent, or a script that was handed over, may set the attribute ``name`` while the cluster runs."""
    if name.startswith("runs_ers_"):  # SAP's enqueue replication, by its system
        return any(one.value("InstanceName").startswith(f"{name[9:]}_") for one in config.cib.resources)
    for one in config.cib.resources:
        told = _measures(one) if one.type in _NAMED else ""
        if told and (name == told if one.type == "ethmonitor" else name.startswith(told)):
            return True
        is_known = one.kind != "ocf" or one.type in _NAMED or name.startswith("ethmonitor-")
        if not is_known and (_OTHERS.search(one.type) or one.provider not in ("heartbeat", "pacemaker")):
            return True
    texts = [one.source.text for one in config.files if one.source is not config.cib.source]
    # the state of a cluster that runs, and what a script does beside its calls of pcs
    texts.append(config.cib.source.text.partition("<status")[2])
    texts += re.findall(r"^.*\b(?:attrd_updater|crm_attribute)\b.*$", config.cib.source.text, re.MULTILINE)
    return any(re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", text) for text in texts)


def _values(cib: Cib) -> dict[str, set[str]]:
    """{an attribute: what members have it at}."""
    found: dict[str, set[str]] = {}
    for node in cib.nodes.values():
        for name, (value, _) in cib.settings(node, "instance_attributes").items():
            found.setdefault(name, set()).add(value)
    return found


@cib_rule("attribute-nowhere", "Pacemaker Explained, rules: node attributes", SHOWN_BY_POWER_LOSS)
def nowhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A rule on an attribute, or a value of it, that no node has."""
    cib = config.cib
    there = _values(cib)
    # who measures something under a name that no rule asks for
    asked = {one.get("attribute") for location in cib.constraints("rsc_location") for one in location.walk()}
    unasked = [one.parameters.get("name", ("", one.location))[1] for one in cib.resources if one.type in _NAMED
               and _measures(one) not in asked]
    for location in cib.constraints("rsc_location"):
        seen: set[str] = set()
        for one in location.walk():
            name, value = one.get("attribute"), one.get("value")
            # Pacemaker's own: failures, promotion scores
            if one.tag != "expression" or not name or not cib.nodes or re.match(
                    r"#|fail-count-|last-failure-|master-|promotion-", name):
                continue
            if one.get("value-source") not in ("", "literal") or _is_set_elsewhere(config, name):
                continue
            if name not in there and re.search(rf"(?<![\w-]){re.escape(name)}=", cib.source.text):
                continue  # a command sets it in a way that no reader knows
            if name in seen:
                continue
            if name not in there:
                seen.add(name)
                known = f" (but {', '.join(sorted(there))})" if there else ""
                holds = "always holds" if one.get("operation") in ("ne", "not_defined") else "never holds"
                yield diagnostic_at(cib.at(one), cib.at(location), *unasked,
                         message=f"{location.get('id')}: no node has the attribute {name}{known}, and nothing sets it: "
                              f"{name} {one.get('operation')} {value}".rstrip() + f" {holds}")
            elif one.get("operation") == "eq" and value not in there[name]:
                yield diagnostic_at(cib.at(one), cib.at(location),
                         message=f"{location.get('id')}: no node has {name} = {value} (but "
                              f"{', '.join(sorted(there[name]))}): the rule never holds")


@cib_rule("ping-says-nothing", "ocf_pacemaker_ping(7): host_list, multiplier; it is a clone", SHOWN_BY_POWER_LOSS)
def ping(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Reachability that is measured on one node only, at the service's own address, or against more than there is."""
    cib = config.cib
    conditions = [(location, one) for location in cib.constraints("rsc_location") for one in location.walk()
                  if one.tag == "expression"]
    for one in cib.resources:
        name, told = one.value("name", "pingd"), one.value("host_list").replace(",", " ").split()
        if one.type == "ethmonitor":
            name, told = _measures(one), []
        used = [pair for pair in conditions if pair[1].get("attribute") == name]
        if one.type not in ("ping", "pingd", "ethmonitor") or not used:
            continue
        if one.clone is None and len(config.members) > 1:
            yield diagnostic_at(one.location, message=f"{one.id} is not cloned: only the node where it runs has the attribute {name}")
        instances, place = cib.meta_of(one.clone).get("clone-max", ("", "")) if one.clone is not None else ("", "")
        nodes = allowed_nodes(config, {one.id, one.top_level_id})  # one that only votes needs none
        if instances.isdigit() and int(instances) < len(nodes):
            yield diagnostic_at(place, one.location, message=f"{one.id} runs on {instances} of {len(nodes)} nodes: the others never "
                                            f"have the attribute {name}")
        moved = set(told) & floating_anywhere(config)
        if moved:
            yield diagnostic_at(one.parameters["host_list"][1], message=f"{one.id} asks {', '.join(moved)}, which the cluster moves: "
                                                          "the node that has it always reaches it")
        elif told and set(told) <= own_addresses(config) | set(config.members):
            yield diagnostic_at(one.parameters["host_list"][1], message=f"{one.id} asks {', '.join(told)}, a node of the cluster: it "
                                                          "always reaches itself, and says nothing of the network")
        most = natural_number(one.value("multiplier", "1")) * len(told)
        for location, condition in used:
            wanted, how = natural_number(condition.get("value")), condition.get("operation")
            if told and ((how == "lt" and wanted > most) or (how == "lte" and wanted >= most > 0)
                         or (how == "gt" and wanted >= most) or (how == "gte" and wanted > most)):
                yield diagnostic_at(cib.at(condition), cib.at(location), one.location,
                         message=f"{location.get('id')}: {name} {how} {wanted}, and {one.id} never has more than {most} "
                              f"({len(told)} hosts): no node is ever connected enough")
            rule = next(block for block in location.walk() if any(part is condition for part in block.children))
            is_up = how in ("gt", "gte") or (how == "eq" and wanted > 0)
            is_alone = sum(part.tag == "expression" for part in rule.children) == 1
            if score_or_zero(rule.get("score", "0")) <= -INFINITY and is_up and (is_alone or rule.get("boolean-op") != "and"):
                yield diagnostic_at(cib.at(condition), cib.at(location),
                         message=f"{location.get('id')}: it is kept off the nodes where {name} is {how} {wanted}: those "
                              "that are connected")


@cib_rule("ping-unused", "ocf_pacemaker_ping(7); Pacemaker Explained, rules: moving resources due to connectivity",
          "the network of clients is cut off from the active node")
def unused(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What clients can reach is measured, and nothing goes by it."""
    cib = config.cib
    words = "attribute", "value", "score-attribute", "score-attribute-mangle"
    asked = " ".join(one.get(word) for one in cib.root.walk() for word in words)
    for one in cib.resources:
        name = one.value("name", "pingd")
        # a monitor that fails moves what is bound to it
        if one.type in ("ping", "pingd") and name not in asked and one.top_level_id not in cib.constrained_ids and not one.value(
                "failure_score") and not any(other.top_level_id == one.top_level_id and other is not one for other in cib.resources):
            yield diagnostic_at(one.location, message=f"{one.id} measures {name}, and no location has a rule on it: when the active "
                                     "node loses its network, the service stays there")


#: {a word of date_spec: (its least value, its greatest)}
_CLOCK = {"seconds": (0, 59), "minutes": (0, 59), "hours": (0, 23), "monthdays": (1, 31), "weekdays": (1, 7),
          "yeardays": (1, 366), "months": (1, 12), "weeks": (1, 53), "moon": (0, 7)}


@cib_rule("time-never", "Pacemaker Explained, rules: date_spec", "no scenario: the clocks of all machines are today's")
def never(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """From 22 to 5 is no range: it ends before it begins; and no day has 24 o'clock."""
    for one in config.cib.root.walk():
        if one.tag not in ("date_spec", "duration"):
            continue
        for name, value in one.attributes.items():
            match = re.fullmatch(r"(\d+)(?:-(\d+))?", value) if name != "id" else None
            if not match:
                continue
            first, last = int(match[1]), int(match[2] or match[1])
            there = _CLOCK.get(name) if one.tag == "date_spec" else None
            if first > last:
                yield diagnostic_at(config.cib.at(one), message=f"{name}={value} ends before it begins: it never holds; two ranges "
                                                    "say what is meant")
            elif there and (first > there[1] or last < there[0]):
                yield diagnostic_at(config.cib.at(one), message=f"{name}={value}: there are {there[0]} to {there[1]}: it never "
                                                    "holds")
