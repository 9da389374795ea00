"""The faults of Fenceline 1.0 that were merged into others. Its schedules, event logs and history name them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

#: For each former name: the successor, and the parameters with which that does the same by default.
MERGED_FAULTS: dict[str, tuple[str, dict[str, Any]]] = {
    "fencing-off": ("config-change", {"key": "stonith-enabled", "value": "false"}),
    "link-loss": ("one-way", {"percent": 50.0}),
    "packet-corrupt": ("packet-damage", {"how": "corrupted"}),
    "packet-duplicate": ("packet-damage", {"how": "duplicated"}),
    "packet-kind-drop": ("packet-drop", {"kind": "totem"}),
    "packet-reorder": ("packet-damage", {"how": "reordered"}),
}


def fault_from_1_0(name: str, parameters: Mapping[str, Any]) -> tuple[str, dict[str, Any]]:
    """Return today's name and parameters of a fault of 1.0."""
    successor, defaults = MERGED_FAULTS.get(name, (name, {}))
    return successor, {**parameters, **{key: value for key, value in defaults.items() if key not in parameters}}
