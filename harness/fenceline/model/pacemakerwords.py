"""Pacemaker's own words, and where a topology says them: for who looks for one among its fields, or writes it with
underscores, which Pacemaker would take no notice of."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

#: Cluster properties that a field of the topology says, which the promises are judged by.
SAID_BY = {
    "stonith-enabled": "fencing.method", "stonith-action": "fencing.action", "stonith-timeout": "fencing.timeout",
    "stonith-watchdog-timeout": "fencing.sbd.msgwait", "no-quorum-policy": "stack.quorum.without_quorum",
    "start-failure-is-fatal": "stack.start_failure_is_fatal", "dc-deadtime": "stack.dc_deadtime",
    "priority-fencing-delay": "fencing.priority_delay", "cluster-name": "name", "cluster-infrastructure": "stack.kind"}
#: Meta attributes of a resource, a group or a clone.
META = frozenset({
    "allow-migrate", "allow-unhealthy-nodes", "clone-max", "clone-min", "clone-node-max", "critical", "failure-timeout",
    "globally-unique", "interleave", "is-managed", "maintenance", "migration-threshold", "multiple-active", "notify",
    "ordered", "priority", "promotable", "promoted-max", "promoted-node-max", "requires", "resource-stickiness",
    "target-role"})
#: Cluster properties that are passed through.
PROPERTIES = frozenset({
    "batch-limit", "cluster-delay", "cluster-recheck-interval", "concurrent-fencing", "enable-startup-probes",
    "fence-reaction", "load-threshold", "maintenance-mode", "migration-limit", "node-action-limit",
    "node-health-strategy", "placement-strategy", "shutdown-escalation", "shutdown-lock", "shutdown-lock-limit",
    "startup-fencing", "stonith-max-attempts", "stop-all-resources", "stop-orphan-actions", "stop-orphan-resources",
    "symmetric-cluster", "transition-delay"})
#: What other stacks, and people, call what a domain says.
_OTHERS = {"nopreempt": "services.*.domain.failback", "auto-failback": "services.*.domain.failback",
           "failback": "services.*.domain.failback", "stickiness": "services.*.meta: {resource-stickiness: ...}",
           "virtual-router-id": "stack.router_id_first", "router-id": "stack.router_id_first",
           "vrrp-script": "stack.track_scripts", "vrrp-scripts": "stack.track_scripts"}

#: Of a part of a group: what its agent's actions are told, and where.
_OF_ACTIONS = {
    "operations": "{stop: {timeout: ...}}", "op": "{stop: {timeout: ...}}", "timeout": "{stop: {timeout: ...}}",
    "start-timeout": "{start: {timeout: ...}}", "stop-timeout": "{stop: {timeout: ...}}",
    "monitor-timeout": "{monitor: {timeout: ...}}", "on-fail": "{monitor: {on-fail: ...}}",
    "enabled": "{monitor: {enabled: ...}}"}


def said_where(path: Sequence[str | int]) -> str | None:
    """Where a topology says the word with which ``path`` ends, which is no field there; None where nobody knows."""
    place, name = path[0], str(path[-1]).replace("_", "-")
    if name in _OTHERS or name in SAID_BY:
        return _OTHERS.get(name) or SAID_BY[name]
    if place == "services" and name in _OF_ACTIONS:
        return f"services.*.group.*.extra: {{operations: {_OF_ACTIONS[name]}}}"
    if "group" in path and name in ("parameters", "params"):
        return "services.*.group.*.extra: {parameters: {...}}"
    if place == "fencing" and name.startswith("pcmk-delay-"):
        return f"fencing.{'delay' if name.endswith('base') else 'delay_max'}"
    if place == "services" and name in META:
        return f"services.*.meta: {{{name}: ...}}"
    return f"stack.properties: {{{name}: ...}}" if place == "stack" and name in PROPERTIES else None


def misspelt(path: str, words: Iterable[str]) -> Iterator[str]:
    """Those of ``words``, passed through at ``path``, that Pacemaker has with hyphens."""
    for word in words:
        name = word.replace("_", "-")
        if name != word and name in META | PROPERTIES | SAID_BY.keys():
            yield f"{path}.{word}: Pacemaker has {name}, and would take no notice of this"


def cib_head(schema: str) -> dict[str, str]:
    """The attributes of a CIB of ``schema`` that a cluster begins with, ours or one that was adopted."""
    return {"crm_feature_set": "3.16.1",  # Pacemaker 2.1.5; a newer one is refused in a loop of restarts
            "validate-with": schema, "epoch": "1", "num_updates": "0",
            "admin_epoch": "1",  # with 0 an empty configuration is the newer one as soon as a DC has written into it
            "have-quorum": "0"}
