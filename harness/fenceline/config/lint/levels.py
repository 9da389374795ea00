"""Levels of the fencing topology: for whom they are, and whether their devices can fence those."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Cib, natural_number, short_name
from fenceline.config.source.fence_devices import NON_ISOLATING_AGENTS, fence_targets, single_member
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.fencelevels import devices_in
from fenceline.config.formats.xml_tree import Element


def targets_of(cib: Cib, members: list[str], level: Element) -> tuple[str, list[str], list[str]]:
    """(whom ``level`` is for, in words; the nodes that these are; where a node's own attribute says so)."""
    if name := level.get("target-attribute"):
        value, told = level.get("target-value"), {node: cib.settings(element, "instance_attributes").get(name, ("", ""))
                                                  for node, element in cib.nodes.items()}
        found = [node for node, (its, _) in told.items() if its == value]
        return f"nodes with {name}={value}", found, [told[node][1] for node in found]
    if pattern := level.get("target-pattern"):
        try:
            return f"nodes like {pattern}", [node for node in members if re.search(pattern, node)], []
        except re.error:
            return f"nodes like {pattern}", [], []
    target = level.get("target")
    return target, [node for node in (*members, *cib.remotes) if short_name(node) == short_name(target)], []


@cib_rule("only-asked", "fence_kdump(8), fence_heuristics_ping(8): beside, or before, a device that switches", SHOWN_BY_HANG)
def only_asked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node whose devices only ask it, or others: one without power never answers."""
    cib = config.cib
    every = [one for block in cib.root.all("fencing-topology") for one in block.all("fencing-level")]
    for node in config.members if cib.is_on("stonith-enabled", True) else ():
        mine = [one for one in every if node in targets_of(cib, config.members, one)[1]]
        names = {name for one in mine for name in devices_in(one)}
        told = [one for one in cib.devices if (one.id in names if mine else not fence_targets(one) or short_name(node) in {
            short_name(host) for host in fence_targets(one)})]
        if told and all(one.type in NON_ISOLATING_AGENTS for one in told):
            yield diagnostic_at(*(map(cib.at, mine) if mine else [one.location for one in told]), node=single_member(config, [node]),
                     message=f"{node} has {' and '.join(one.id for one in told)} alone, which switches nothing: when it "
                          "has no power, or hangs, it is never fenced, and nobody takes over")


@cib_rule("asked-too-late", "fence_kdump(8): in the level before the devices that switch", SHOWN_BY_HANG)
def too_late(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Who writes his dump is switched off meanwhile."""
    cib = config.cib
    dumps = {one.id for one in cib.devices if one.type == "fence_kdump"}
    switches = {one.id for one in cib.devices if one.type not in NON_ISOLATING_AGENTS}
    every = [one for block in cib.root.all("fencing-topology") for one in block.all("fencing-level")]
    for one in every:
        names = set(devices_in(one))
        before = [other for other in every if natural_number(other.get("index")) < natural_number(one.get("index"))
                  and targets_of(cib, config.members, other) == targets_of(cib, config.members, one)]
        first = next((other for other in before if switches & set(devices_in(other))), None)
        if names and names <= dumps and first is not None and not any(dumps & set(devices_in(other))
                                                                      for other in before):
            yield diagnostic_at(cib.at(one), cib.at(first),
                     message=f"{' and '.join(sorted(names))} is asked only where {first.get('devices')} failed: the node "
                          "is switched off while it writes its dump")


@cib_rule("level-unknown", "Pacemaker Explained, Fencing topology: target, target-pattern, target-attribute", SHOWN_BY_HANG)
def levels(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A level for nobody, with a device that there is not, or with one that fences others."""
    cib = config.cib
    told = {device.id: {short_name(host) for host in fence_targets(device)} for device in cib.devices}
    every = [one for block in cib.root.all("fencing-topology") for one in block.all("fencing-level")]
    own = {short_name(one.get("target")) for one in every if one.get("target")}
    for one in every:
        names = devices_in(one)
        whom, nodes, places = targets_of(cib, config.members, one)
        what = f"the level {one.get('index')} of {whom}"
        if missing := [name for name in names if name not in told]:
            yield diagnostic_at(cib.at(one), message=f"{what} names {', '.join(missing)}, which is no device")
        if config.members and not nodes:
            yield diagnostic_at(cib.at(one), message=f"{what} is for no node of the cluster ({', '.join(config.members)}): nobody "
                                       "is fenced by it")
        # Pacemaker takes one topology for a node, that of its name first: others' levels are not put behind its own
        unheard = [node for node in nodes if not one.get("target") and short_name(node) in own]
        if nodes and len(unheard) == len(nodes):
            yield diagnostic_at(cib.at(one), is_note=True, message=f"{what} is never tried: {', '.join(nodes)} have levels by their "
                                                    "own names, and Pacemaker takes those alone")
        wrong = [(name, index) for index, node in enumerate(nodes) for name in names
                 if told.get(name) and short_name(node) not in told[name] and (
                     node not in unheard or not told[name] & {short_name(each) for each in nodes})]
        if wrong:
            but = "" if len(nodes) == 1 else f", not {' and '.join(dict.fromkeys(nodes[index] for _, index in wrong))}"
            yield diagnostic_at(cib.at(one), *(places[index] for _, index in wrong if places),
                     message=f"{what} names {', '.join(dict.fromkeys(name for name, _ in wrong))}, which fences "
                          f"{', '.join(sorted(told[wrong[0][0]]))} only{but}: it always fails")
