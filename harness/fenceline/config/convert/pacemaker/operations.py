"""Convert the operations of a CIB's resources: the monitor interval and depth. Other settings get a note.

In a note, "not expressed" means that the generated topology leaves the setting out.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.cib.values import (
    PROMOTED_ROLES,
    UNPROMOTED_ROLES,
    convert_duration,
    format_pair,
    is_default,
    is_true,
    read_settings,
)
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.model import booleans
from fenceline.model.units import parse_duration

#: Settings of resources and operations that match the default behaviour, and so need no note.
DEFAULT_SETTINGS = {
    *(("target-role", role) for role in ("started", *PROMOTED_ROLES, *UNPROMOTED_ROLES, "#default")),
    ("is-managed", "true"),
    ("maintenance", "false"),
    ("record-pending", "true"),
    ("allow-migrate", "false"),
    ("priority", "0"),
    ("critical", "true"),
    ("multiple-active", "stop_start"),
    ("on-fail", "restart"),
    ("enabled", "true"),
    ("start-delay", "0"),
    ("start-delay", "0s"),
}
#: Meta attributes of a clone, with the values that a topology uses anyway.
_CLONE_DEFAULTS = {
    "master-max": "1",
    "promoted-max": "1",
    "master-node-max": "1",
    "promoted-node-max": "1",
    "clone-max": "2",
    "clone-node-max": "1",
    "notify": "true",
    "interleave": "true",
    "promotable": "true",
    "globally-unique": "false",
    "ordered": "false",
}


def is_clone_default(key: str, value: str) -> bool:
    """Return whether a topology uses this value of a clone's meta attribute anyway."""
    default = _CLONE_DEFAULTS.get(key, "")
    if default in ("true", "false"):
        return is_true({key: (value, "")}, key, default == "false") is (default == "true")
    return value == default


def import_operations(draft: Draft, source: Source, primitive: Element, resource: dict[str, Any]) -> None:
    """Set the monitoring of ``resource`` from the operations of ``primitive``."""
    has_timeouts, seen = False, set()
    for op in (op for block in primitive.all("operations") for op in block.all("op")):
        location = source.at(op.line)
        has_timeouts = has_timeouts or bool(op.get("timeout"))
        depth = read_settings(draft, source, op, "instance_attributes").get("OCF_CHECK_LEVEL", ("", ""))[0]
        depth = depth or op.get("OCF_CHECK_LEVEL")
        if op.get("name") == "monitor" and op.get("role").lower() in ("", "started"):
            interval = convert_duration(draft, op.get("interval", "0"), location)
            if booleans.PACEMAKER.is_false(op.get("enabled")):
                interval = "0s"
                draft.note(
                    location,
                    f"{primitive.get('id')}: its monitor is off (enabled={op.get('enabled')}): a failure goes "
                    "unnoticed, also in the topology",
                )
                op = replace(op, attributes={**op.attributes, "enabled": ""})
            elif not parse_duration(interval):
                note_operation_settings(draft, source, op)  # interval 0 is only the initial probe
                continue
            if "monitor" not in seen:
                resource["monitor"] = interval
                if resource["kind"] == "filesystem":
                    resource["monitor_depth"] = int(depth) if depth in ("10", "20") else 0
            elif interval != resource["monitor"]:
                draft.note(
                    location,
                    f"{primitive.get('id')}: a second monitor, every "
                    f"{interval}{f', OCF_CHECK_LEVEL {depth}' if depth else ''}: not expressed",
                )
            seen.add("monitor")
        elif op.get("role").lower() == "stopped":
            draft.note(location, f"{primitive.get('id')}: a monitor for the Stopped role: not expressed")
        note_operation_settings(draft, source, op)
    if "monitor" not in seen:
        resource["monitor"] = "0s"
        draft.note(
            source.at(primitive.line),
            f"{primitive.get('id')} has no monitor operation: a failure goes unnoticed, also in the topology",
        )
    if has_timeouts:
        draft.note(
            source.at(primitive.line),
            f"{primitive.get('id')}: timeouts of operations are replaced by Fenceline's defaults: 20 s for monitor, "
            "40 s for start and stop",
        )


def note_operation_settings(draft: Draft, source: Source, op: Element) -> None:
    """Add a note for each setting of ``op`` that a topology does not have."""
    for key in sorted(set(op.attributes) - {"id", "name", "interval", "timeout", "role", "OCF_CHECK_LEVEL"}):
        if not op.get(key) or is_default(DEFAULT_SETTINGS, key, op.get(key)):
            continue
        draft.note(source.at(op.line), f"{op.get('name')} {key}={op.get(key)}: not expressed")
    settings = {
        **read_settings(draft, source, op, "instance_attributes"),
        **read_settings(draft, source, op, "meta_attributes"),
    }
    for name, (value, location) in settings.items():
        if name != "OCF_CHECK_LEVEL":
            draft.note(location, f"{op.get('name')} {format_pair(name, value)}: not expressed")
