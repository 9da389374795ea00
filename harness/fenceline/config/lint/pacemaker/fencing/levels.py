"""Rules for the targets and devices of the fencing levels."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import fence_targets, level_devices
from fenceline.config.formats.cib.view import Cib, short_name
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.fence_devices import NON_ISOLATING_AGENTS, single_member
from fenceline.config.source.source_config import CibConfig


def level_targets(cib: Cib, members: list[str], level: Element) -> tuple[str, list[str], list[str]]:
    """Return the targets of a fencing level.

    Returns:
        A description for messages, the matching nodes, and the location of each node's matching attribute. The last
        list is empty unless the level selects by attribute.
    """
    if name := level.get("target-attribute"):
        value = level.get("target-value")
        attributes = {
            node: cib.settings(element, "instance_attributes").get(name, ("", ""))
            for node, element in cib.nodes.items()
        }
        nodes = [node for node, (node_value, _) in attributes.items() if node_value == value]
        return f"nodes with {name}={value}", nodes, [attributes[node][1] for node in nodes]
    if pattern := level.get("target-pattern"):
        try:
            return f"nodes matching {pattern}", [node for node in members if re.search(pattern, node)], []
        except re.error:
            return f"nodes matching {pattern}", [], []
    target = level.get("target")
    return target, [node for node in (*members, *cib.remotes) if short_name(node) == short_name(target)], []


@cib_rule(
    "no-isolating-fence-device",
    "fence_kdump(8), fence_heuristics_ping(8): use with, or before, a device that cuts power",
    SHOWN_BY_HANG,
)
def check_isolating_device(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node has only devices that do not isolate it, such as fence_kdump."""
    cib = config.cib
    all_levels = [level for block in cib.root.all("fencing-topology") for level in block.all("fencing-level")]
    if not cib.is_on("stonith-enabled", True):
        return
    for node in config.members:
        node_levels = [level for level in all_levels if node in level_targets(cib, config.members, level)[1]]
        names = {name for level in node_levels for name in level_devices(level)}
        if node_levels:
            devices = [device for device in cib.devices if device.id in names]
        else:
            devices = [
                device
                for device in cib.devices
                if not fence_targets(device) or short_name(node) in map(short_name, fence_targets(device))
            ]
        if devices and all(device.type in NON_ISOLATING_AGENTS for device in devices):
            yield diagnostic_at(
                *(map(cib.at, node_levels) if node_levels else [device.location for device in devices]),
                node=single_member(config, [node]),
                message=(
                    f"{node} has only {' and '.join(device.id for device in devices)}, which cannot isolate it: if "
                    "it loses power or hangs, it is never fenced and no node takes over"
                ),
            )


@cib_rule(
    "fencing-level-invalid",
    "Pacemaker Explained, Fencing topology: target, target-pattern, target-attribute",
    SHOWN_BY_HANG,
)
def check_level_references(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fencing level matches no node, names an undefined device, or uses a device that fences other nodes."""
    cib = config.cib
    targets_by_device = {device.id: {short_name(host) for host in fence_targets(device)} for device in cib.devices}
    all_levels = [level for block in cib.root.all("fencing-topology") for level in block.all("fencing-level")]
    named_targets = {short_name(level.get("target")) for level in all_levels if level.get("target")}
    for level in all_levels:
        names = level_devices(level)
        description, nodes, locations = level_targets(cib, config.members, level)
        subject = f"the level {level.get('index')} of {description}"
        if missing := [name for name in names if name not in targets_by_device]:
            yield diagnostic_at(
                cib.at(level), message=f"{subject} names {', '.join(missing)}, which is not a fence device"
            )
        if config.members and not nodes:
            yield diagnostic_at(
                cib.at(level),
                message=f"{subject} matches no cluster node ({', '.join(config.members)}): it is never used",
            )
        # Pacemaker uses one topology per node and prefers levels that name the node. It does not append other matching
        # levels.
        overridden = [node for node in nodes if not level.get("target") and short_name(node) in named_targets]
        if nodes and len(overridden) == len(nodes):
            yield diagnostic_at(
                cib.at(level),
                is_note=True,
                message=(
                    f"{subject} is never tried: {', '.join(nodes)} have levels under their own names, and Pacemaker "
                    "uses only those"
                ),
            )
        # (device, index of a node that the device does not fence)
        wrong = [
            (name, index)
            for index, node in enumerate(nodes)
            for name in names
            if targets_by_device.get(name)
            and short_name(node) not in targets_by_device[name]
            and (node not in overridden or not targets_by_device[name] & {short_name(target) for target in nodes})
        ]
        if wrong:
            exception = (
                "" if len(nodes) == 1 else f", not {' and '.join(dict.fromkeys(nodes[index] for _, index in wrong))}"
            )
            yield diagnostic_at(
                cib.at(level),
                *(locations[index] for _, index in wrong if locations),
                message=f"{subject} names {', '.join(dict.fromkeys(name for name, _ in wrong))}, which fences "
                f"{', '.join(sorted(targets_by_device[wrong[0][0]]))} only{exception}: it always fails",
            )
