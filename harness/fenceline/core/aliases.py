"""Former names, which keep working so that existing files and scripts need no changes. They are not documented.

Each table maps a former name to the current one.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

#: ``{}`` stands for any text, which is carried over in order.
STEP_TEXTS = {
    'the promise "{}" is expected to break': 'the invariant "{}" is expected to be violated',
    'the promise "{}" may break, too': 'the invariant "{}" may also be violated',
    'the promise "{}" is broken within {}': 'the invariant "{}" is violated within {}',
    "the cluster is whole again within {}": "the cluster has recovered within {}",
    "the cluster software is restarted on {}, whole again within {} each "
    "time": "the cluster software is restarted on {}, recovering within {} each time",
    "the networks of {} are mended": "the networks of {} are restored",
    "the {} of {} is mended": "the {} of {} is restored",
    "the partition is mended": "the partition is healed",
    "the NFS server is away for {}": "the NFS server is down for {}",
    "the NFS server goes on": "the NFS server resumes",
    'the daemon "{}" goes on on {}': 'the daemon "{}" resumes on {}',
    '"{}" does what it is told again on {}': 'the resource agent of "{}" works again on {}',
    'the configuration of "{}" is spoilt on {}': 'the configuration of "{}" is corrupted on {}',
    'the configuration of "{}" on {} is put right': 'the configuration of "{}" on {} is restored',
    'a stranger answers for the VIP of "{}"': 'a foreign host answers for the VIP of "{}"',
    'nobody hears who announces the VIP of "{}"': 'gratuitous ARP for the VIP of "{}" is dropped',
    'the fault "{}" comes with {}': 'the fault "{}" is injected with {}',
    "all that was to come has come within {}": "all scheduled steps have run within {}",
    "DRBD tells of a split brain of {}": "DRBD reports a split brain of {}",
    "at most {} are lost, as its protocol may": "at most {} are lost, as its protocol allows",
    "no node has anything to show that it should not: core files, crashes, full disks, empty "
    "logs": "no node has core files, crashes, full disks or empty logs",
}

INVARIANTS = {
    "whole again": "recovery",
    "stops when told": "stack stops on request",
    "no lost acknowledgement": "durability",
}

#: A former key is given by its path. ``*`` stands for every item of a mapping or a list.
TOPOLOGY_KEYS = {
    "work": "cpu_cost",
    "side_by_side": "parallel_machines",
    "nodes.*.slowness": "cpu_slowdown",
    "networks.*.line": "link_quality",
    "fencing.watch": "monitor_interval",
    "stack.ping.least": "min_reachable",
    "stack.ids": "resource_ids",
    "stack.down": "expected_down",
    "services.*.group.*.ask": "probe",
    "services.*.group.*.every": "probe_interval",
}

#: Keys of chaos profiles, schedules and campaign plans. A path starts with the kind of file.
CHAOS_KEYS = {
    "profile.ground": "mode",
    "profile.at_once": "max_active",
    "profile.lasts": "duration",
    "profile.rest": "interval",
    "profile.anchored": "share_during_failover",
    "profile.staying": "share_unhealed",
    "profile.moving": "share_on_active_node",
    "schedule.ground": "mode",
    "schedule.stays": "full_length",
    "plan.hang": "hang_timeout",
    "plan.least": "min_decided",
}

FAULT_FAMILIES = {"services that don't do what they are told": "resource agents"}

#: Options of the ``fenceline`` command.
OPTIONS = {
    "--promise": "--invariant",
    "--patience": "--timeout",
    "--stand-in": "--stub",
    "--lasts": "--duration",
    "--most": "--max-runs",
    "--anyway": "--force",
}

FIXTURES = {"fenceline_scene": "fenceline_context"}

LINT_RULES: dict[str, str] = {}


def current_invariant(name: Any) -> Any:
    """Return the current name of an invariant. Anything but a former name is returned unchanged."""
    return INVARIANTS.get(name, name) if isinstance(name, str) else name


def with_current_keys(document: Any, table: Mapping[str, str], root: str = "") -> Any:
    """Return a copy of the unvalidated ``document`` with each former key in ``table`` replaced by the current one.

    A mapping that has both spellings keeps both, so that validation refuses the former one.

    Args:
        document: Parsed YAML or JSON.
        table: {dotted path of the former key: current key}.
        root: The path of ``document`` in the table, such as "profile". Paths outside it are ignored.
    """
    for path, former, current in _renames(table, root):
        document = _rename_key(document, path, former, current)
    return document


def with_former_keys(document: Any, table: Mapping[str, str], root: str = "") -> Any:
    """Reverse ``with_current_keys``. Hashes are taken from this form, so that a rename does not change them."""
    for path, former, current in _renames(table, root):
        document = _rename_key(document, path, current, former)
    return document


def _renames(table: Mapping[str, str], root: str) -> list[tuple[list[str], str, str]]:
    """Return (path from ``root`` to the mapping, former key, current key) for each entry below ``root``."""
    prefix = f"{root}." if root else ""
    renames = []
    for dotted_path, current in table.items():
        if dotted_path.startswith(prefix):
            *path, former = dotted_path.removeprefix(prefix).split(".")
            renames.append((path, former, current))
    return renames


def _rename_key(value: Any, path: list[str], old: str, new: str) -> Any:
    if isinstance(value, list | tuple) and path[:1] == ["*"]:
        return [_rename_key(item, path[1:], old, new) for item in value]
    if not isinstance(value, dict):
        return value
    if path:
        return {
            key: _rename_key(item, path[1:], old, new) if path[0] in ("*", key) else item for key, item in value.items()
        }
    return value if new in value else {new if key == old else key: item for key, item in value.items()}
