"""Convert the ping resource of a CIB, and the rules that keep services off nodes without connectivity."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.constraints import Constraints
from fenceline.config.formats.cib.values import convert_duration, read_settings
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.model.addressing import CLIENT_NAME
from fenceline.model.units import format_duration, parse_duration

_AGENTS = ("ping", "pingd")


def find_ping(clone: Element) -> Element | None:
    """Return the ping resource in ``clone``, or None."""
    return next((primitive for primitive in clone.all("primitive") if primitive.get("type") in _AGENTS), None)


def require_ping(clone: Element) -> Element:
    """Return the ping resource in a ``clone`` that is known to have one."""
    ping = find_ping(clone)
    assert ping is not None
    return ping


def ping_attribute(draft: Draft, source: Source, ping: Element) -> str:
    """Return the name of the node attribute that ``ping`` sets."""
    return read_settings(draft, source, ping, "instance_attributes").get("name", ("pingd", ""))[0]


def import_ping(
    draft: Draft, source: Source, clone: Element, constraints: Constraints, services: Mapping[str, str | None]
) -> None:
    """Convert the ping resource in ``clone`` for the services that have a connectivity rule.

    A rule on a DRBD clone applies to the service that runs where it is promoted. ``services`` maps the id of each
    top-level resource (a unit) to its service.
    """
    stack = draft.raw["stack"]
    for rule, names in constraints.pinged.items():
        units = [
            unit
            for name in names
            for unit in ([name] if name in services else constraints.colocated_with_promoted(name)[:1])
        ]
        affected = list(dict.fromkeys(service for unit in units if (service := services.get(unit))))
        if affected and "ping" not in stack:
            stack["ping"] = {**_ping_settings(draft, source, require_ping(clone)), "rule": rule, "services": affected}
        elif affected:
            draft.note(
                source.at(clone.line),
                f"{', '.join(affected)}: the rule {rule}: not expressed: only one kind of rule is supported",
            )
    if "ping" not in stack:
        draft.note(source.at(clone.line), f"{clone.get('id')}: not expressed: no service has a connectivity rule")


def _ping_settings(draft: Draft, source: Source, ping: Element) -> dict[str, Any]:
    """Return the ping settings of the topology: targets, attempts and timing."""
    parameters = read_settings(draft, source, ping, "instance_attributes")
    hosts, location = parameters.get("host_list", ("its hosts", source.at(ping.line)))
    draft.note(location, f"{ping.get('id')}: {hosts}: replaced by Fenceline's own address on the service network")
    settings: dict[str, Any] = {"hosts": [CLIENT_NAME]}
    for key in ("multiplier", "attempts"):
        if key in parameters:
            settings[key] = max(1, draft.parse_number(*parameters[key]))
    for key, minimum_s in (("dampen", 0.0), ("timeout", 1.0)):
        if key in parameters:
            settings[key] = format_duration(max(minimum_s, parse_duration(convert_duration(draft, *parameters[key]))))
    for op in (op for block in ping.all("operations") for op in block.all("op") if op.get("name") == "monitor"):
        interval = convert_duration(draft, op.get("interval", "0"), source.at(op.line))
        settings["monitor"] = format_duration(max(1.0, parse_duration(interval)))
    return settings
