"""The ping resource of a CIB, and the rules by which services keep away from nodes that reach nobody."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fenceline.config.formats.cib.values import convert_duration, read_settings
from fenceline.config.convert.constraints import Constraints
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.model.addressing import CLIENT_NAME
from fenceline.model.units import format_duration, parse_duration

_AGENTS = ("ping", "pingd")


def pings(clone: Element) -> Element | None:
    """The ping resource in ``clone``."""
    return next((one for one in clone.all("primitive") if one.get("type") in _AGENTS), None)


def attribute_of(draft: Draft, source: Source, ping: Element) -> str:
    """The node attribute in which it says how much is reached."""
    return read_settings(draft, source, ping, "instance_attributes").get("name", ("pingd", ""))[0]


def import_ping(draft: Draft, source: Source, clone: Element, constraints: Constraints,
                services: Mapping[str, str | None]) -> None:
    """The ping resource in ``clone``, for those that ``constraints`` make look at it: what is where a mirror is
    promoted looks as that does. ``services`` are those of the resources."""
    stack = draft.raw["stack"]
    for rule, names in constraints.pinged.items():
        units = [unit for name in names for unit in ([name] if name in services else
                                                     constraints.beside_promoted(name)[:1])]
        found = list(dict.fromkeys(made for unit in units if (made := services.get(unit))))
        if found and "ping" not in stack:
            stack["ping"] = {**_ping(draft, source, pings(clone)), "rule": rule, "services": found}
        elif found:
            draft.note(source.at(clone.line), f"{', '.join(found)}: the rule {rule}: not expressed beside another")
    if "ping" not in stack:
        draft.note(source.at(clone.line), f"{clone.get('id')}: not expressed: no service here keeps away from where "
                                          "nobody is reached")


def _ping(draft: Draft, source: Source, ping: Element) -> dict[str, Any]:
    """Who is pinged, and how often."""
    told = read_settings(draft, source, ping, "instance_attributes")
    hosts, place = told.get("host_list", ("its hosts", source.at(ping.line)))
    draft.note(place, f"{ping.get('id')}: {hosts}: in their place Fenceline's own address among the clients is pinged")
    made: dict[str, Any] = {"hosts": [CLIENT_NAME]}
    for word in ("multiplier", "attempts"):
        if word in told:
            made[word] = max(1, draft.parse_number(*told[word]))
    for word, least in (("dampen", 0.0), ("timeout", 1.0)):
        if word in told:
            made[word] = format_duration(max(least, parse_duration(convert_duration(draft, *told[word]))))
    for op in (op for block in ping.all("operations") for op in block.all("op") if op.get("name") == "monitor"):
        interval = convert_duration(draft, op.get("interval", "0"), source.at(op.line))
        made["monitor"] = format_duration(max(1.0, parse_duration(interval)))
    return made
