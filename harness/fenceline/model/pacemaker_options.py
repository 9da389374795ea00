"""Pacemaker's option names, and the topology fields that set them.

They are used for hints when a user writes such an option as a field, or spells it with underscores, which Pacemaker
would ignore.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

#: Cluster properties that the judge relies on, and the topology field that sets each.
FIELD_BY_PROPERTY = {
    "stonith-enabled": "fencing.method",
    "stonith-action": "fencing.action",
    "stonith-timeout": "fencing.timeout",
    "stonith-watchdog-timeout": "fencing.sbd.msgwait",
    "no-quorum-policy": "stack.quorum.without_quorum",
    "start-failure-is-fatal": "stack.start_failure_is_fatal",
    "dc-deadtime": "stack.dc_deadtime",
    "priority-fencing-delay": "fencing.priority_delay",
    "cluster-name": "name",
    "cluster-infrastructure": "stack.kind",
}
#: Meta attributes of a resource, a group or a clone.
META_ATTRIBUTES = frozenset(
    {
        "allow-migrate",
        "allow-unhealthy-nodes",
        "clone-max",
        "clone-min",
        "clone-node-max",
        "critical",
        "failure-timeout",
        "globally-unique",
        "interleave",
        "is-managed",
        "maintenance",
        "migration-threshold",
        "multiple-active",
        "notify",
        "ordered",
        "priority",
        "promotable",
        "promoted-max",
        "promoted-node-max",
        "requires",
        "resource-stickiness",
        "target-role",
    }
)
#: Cluster properties that have no field of their own. A topology sets them under ``stack.properties``.
PROPERTIES = frozenset(
    {
        "batch-limit",
        "cluster-delay",
        "cluster-recheck-interval",
        "concurrent-fencing",
        "enable-startup-probes",
        "fence-reaction",
        "load-threshold",
        "maintenance-mode",
        "migration-limit",
        "node-action-limit",
        "node-health-strategy",
        "placement-strategy",
        "shutdown-escalation",
        "shutdown-lock",
        "shutdown-lock-limit",
        "startup-fencing",
        "stonith-max-attempts",
        "stop-all-resources",
        "stop-orphan-actions",
        "stop-orphan-resources",
        "symmetric-cluster",
        "transition-delay",
    }
)
#: Options of other stacks and common informal names, and the topology field for each.
_FIELD_BY_ALIAS = {
    "nopreempt": "services.*.domain.failback",
    "auto-failback": "services.*.domain.failback",
    "failback": "services.*.domain.failback",
    "stickiness": "stack.resource_stickiness, or services.*.meta: {resource-stickiness: ...}",
    "virtual-router-id": "stack.router_id_first",
    "router-id": "stack.router_id_first",
    "vrrp-script": "stack.track_scripts",
    "vrrp-scripts": "stack.track_scripts",
}

#: Settings of a resource's operations, and their form under ``extra.operations``.
_OPERATION_SETTINGS = {
    "operations": "{stop: {timeout: ...}}",
    "op": "{stop: {timeout: ...}}",
    "timeout": "{stop: {timeout: ...}}",
    "start-timeout": "{start: {timeout: ...}}",
    "stop-timeout": "{stop: {timeout: ...}}",
    "monitor-timeout": "{monitor: {timeout: ...}}",
    "on-fail": "{monitor: {on-fail: ...}}",
    "enabled": "{monitor: {enabled: ...}}",
}


def field_for_option(path: Sequence[str | int]) -> str | None:
    """Return the topology field to use instead of the unknown field at the end of ``path``, or None."""
    section, name = path[0], str(path[-1]).replace("_", "-")
    if name in _FIELD_BY_ALIAS or name in FIELD_BY_PROPERTY:
        return _FIELD_BY_ALIAS.get(name) or FIELD_BY_PROPERTY[name]
    if section == "services" and name in _OPERATION_SETTINGS:
        return f"services.*.group.*.extra: {{operations: {_OPERATION_SETTINGS[name]}}}"
    if "group" in path and name in ("parameters", "params"):
        return "services.*.group.*.extra: {parameters: {...}}"
    if section == "fencing" and name.startswith("pcmk-delay-"):
        return f"fencing.{'delay' if name.endswith('base') else 'delay_max'}"
    if section == "services" and name in META_ATTRIBUTES:
        return f"services.*.meta: {{{name}: ...}}"
    return f"stack.properties: {{{name}: ...}}" if section == "stack" and name in PROPERTIES else None


def misspelt_options(path: str, keys: Iterable[str]) -> Iterator[str]:
    """Yield a message for each of ``keys``, under the field ``path``, that has underscores in place of hyphens."""
    for key in keys:
        name = key.replace("_", "-")
        if name != key and name in META_ATTRIBUTES | PROPERTIES | FIELD_BY_PROPERTY.keys():
            yield f"{path}.{key}: Pacemaker would ignore this: write {name}"


def cib_header(schema: str) -> dict[str, str]:
    """Return the attributes of the ``cib`` element that a generated or adopted cluster starts with."""
    return {
        "crm_feature_set": "3.16.1",  # Pacemaker 2.1.5; it restarts in a loop if the feature set is newer
        "validate-with": schema,
        "epoch": "1",
        "num_updates": "0",
        "admin_epoch": "1",  # with 0, an empty CIB becomes the newer one as soon as a DC writes to it
        "have-quorum": "0",
    }


def corosync_setting_problem(key: str, value: str) -> str | None:
    """Return why ``key`` and ``value`` cannot be one line of corosync.conf, or None if they can."""
    if not re.fullmatch(r"[a-z_]+(\.[a-z0-9_]+)+", key):
        return f"{key!r} is not the path of a setting, such as totem.config_version"
    return None if re.fullmatch(r"[^\n\r{}]+", value) else f"the value of {key} must be one line without braces"
