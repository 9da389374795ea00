"""The operations of a CIB's resources: how often each is looked at, and what else they say."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from fenceline.config.formats import booleans
from fenceline.config.formats.cib.values import convert_duration, is_default, read_settings, format_pair
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.model.units import parse_duration

#: What Pacemaker does anyway, of a resource and of an operation: to say so says nothing.
USUAL = {*(("target-role", role) for role in ("started", "master", "promoted", "slave", "unpromoted", "#default")),
         ("is-managed", "true"), ("maintenance", "false"), ("record-pending", "true"), ("allow-migrate", "false"),
         ("priority", "0"), ("critical", "true"),
         ("multiple-active", "stop_start"), ("on-fail", "restart"), ("enabled", "true"), ("start-delay", "0"),
         ("start-delay", "0s")}


def import_operations(draft: Draft, source: Source, primitive: Element, part: dict[str, Any]) -> None:
    """What the operations of ``primitive`` say of ``part``."""
    timeouts, seen = False, set()
    for op in (op for block in primitive.all("operations") for op in block.all("op")):
        place = source.at(op.line)
        timeouts = timeouts or bool(op.get("timeout"))
        depth = read_settings(draft, source, op, "instance_attributes").get("OCF_CHECK_LEVEL", ("", ""))[0]
        depth = depth or op.get("OCF_CHECK_LEVEL")
        if op.get("name") == "monitor" and op.get("role").lower() in ("", "started"):
            interval = convert_duration(draft, op.get("interval", "0"), place)
            if booleans.PACEMAKER.is_false(op.get("enabled")):
                interval = "0s"
                draft.note(place, f"{primitive.get('id')}: its monitor is off (enabled={op.get('enabled')}): its death "
                                  "is not noticed, here neither")
                op = replace(op, attributes={**op.attributes, "enabled": ""})
            elif not parse_duration(interval):
                say_operation(draft, source, op)  # it is for the first look alone
                continue
            if "monitor" not in seen:
                part["monitor"] = interval
                if part["kind"] == "filesystem":
                    part["monitor_depth"] = int(depth) if depth in ("10", "20") else 0
            elif interval != part["monitor"]:
                draft.note(place, f"{primitive.get('id')}: a second monitor, each {interval}"
                                  f"{f', OCF_CHECK_LEVEL {depth}' if depth else ''}: not expressed")
            seen.add("monitor")
        elif op.get("role").lower() == "stopped":
            draft.note(place, f"{primitive.get('id')}: a monitor where it is stopped: not expressed")
        say_operation(draft, source, op)
    if "monitor" not in seen:
        part["monitor"] = "0s"
        draft.note(source.at(primitive.line), f"{primitive.get('id')} has no monitor operation: its death is not "
                                              "noticed, here neither")
    if timeouts:
        draft.note(source.at(primitive.line), f"{primitive.get('id')}: timeouts of operations are Fenceline's "
                                              "own: 20 s for monitor, 40 s for start and stop")


def say_operation(draft: Draft, source: Source, op: Element) -> None:
    """Says what of an operation is nowhere in a topology."""
    for word in sorted(set(op.attributes) - {"id", "name", "interval", "timeout", "role", "OCF_CHECK_LEVEL"}):
        if not op.get(word) or is_default(USUAL, word, op.get(word)):
            continue
        draft.note(source.at(op.line), f"{op.get('name')} {word}={op.get(word)}: not expressed")
    told = {**read_settings(draft, source, op, "instance_attributes"), **read_settings(draft, source, op, "meta_attributes")}
    for name, (value, place) in told.items():
        if name != "OCF_CHECK_LEVEL":
            draft.note(place, f"{op.get('name')} {format_pair(name, value)}: not expressed")
