"""Rules for the monitors, timeouts and failure handling of Pacemaker resources."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from fenceline.config.formats.cib.agent_defaults import advised_monitor_intervals, advised_timeout_s
from fenceline.config.formats.cib.values import PROMOTED_ROLES, is_true, parse_seconds, score_or_zero
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.typos import intended_name
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_REJOIN,
    SHOWN_BY_STANDBY,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.pacemaker.misspelled_options import misspelled_options
from fenceline.config.source.agent_catalog import LONG_MONITOR_INTERVALS_S, STORAGE_AGENTS
from fenceline.config.source.custom_agents import minimum_timeout_s
from fenceline.config.source.failover_budget import MAX_MONITOR_INTERVAL_S, budget_text
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model.installation import cib_changes as changes

#: A migration-threshold this large is never reached in practice.
_UNREACHABLE_THRESHOLD = 1000
#: A start-delay up to this long is accepted, even if it exceeds the failover budget.
_ACCEPTED_START_DELAY_S = 120.0
#: The interval of a recommended monitor. It is the one that most agents advise.
_ADVISED_INTERVAL_S = 10
#: Agents that need no recurring monitor.
_AGENTS_WITHOUT_MONITOR = (
    "MailTo",
    "anything",
    "Dummy",
    "ClusterMon",
    "ping",
    "pingd",
    "portblock",
    "sysinfo",
    "SysInfo",
    "drbd-attr",
    "attribute",
    "HealthCPU",
    "HealthIOWait",
    "HealthSMART",
    "NodeUtilization",
    "VIPArip",
    "SendArp",
    "azure-events",
    "azure-events-az",
    "nfsnotify",
    "SAPStartSrv",
)


def _resources(config: SourceConfig) -> list[Primitive]:
    return config.cib.resources if config.cib else []


@cib_rule("no-monitor", "Pacemaker Explained, resource operations: monitor", SHOWN_BY_KILL)
def check_missing_monitor(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource has no recurring monitor, so its failure goes unnoticed."""
    for resource in _resources(config):
        if resource.type in _AGENTS_WITHOUT_MONITOR:
            continue
        monitors = resource.ops("monitor")
        is_promotable = resource.clone is not None and config.cib.is_promotable(resource.clone.get("id"))
        if not any(op.interval > 0 and (is_promotable or op.role.lower() in ("", "started")) for op in monitors):
            misspelled = (
                next((op for op in resource.operations if intended_name(op.name, ("monitor",))), None)
                if not monitors
                else None
            )
            role = next((op.role for op in monitors if op.interval > 0), "")
            if monitors:
                location = monitors[0].location
                problem = (
                    f"its monitor is for the role {role}, which it never has" if role else "its monitor has no interval"
                )
            elif misspelled:
                location, problem = misspelled.location, f"there is no operation {misspelled.name}"
            else:
                location, problem = resource.location, "it has no monitor"
            yield diagnostic_at(
                location,
                message=f"{resource.id}: {problem}: a failure goes unnoticed",
                change=changes.add_monitor(resource.id, _ADVISED_INTERVAL_S),
            )


@cib_rule(
    "promoted-not-monitored", "Pacemaker Explained, Monitoring Resources: each role has its own monitor", SHOWN_BY_KILL
)
def check_promoted_monitor(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The promoted role has no monitor, or its monitor has the same interval as that of the other role."""
    for resource in _resources(config):
        if resource.clone is None or not config.cib.is_promotable(resource.clone.get("id")):
            continue
        monitors = [op for op in resource.ops("monitor") if op.interval > 0]
        promoted_monitors = [op for op in monitors if op.role.lower() in PROMOTED_ROLES]
        other_intervals = [op.interval for op in monitors if op not in promoted_monitors]
        if (
            config.cib.by_pcs
            and advised_timeout_s(resource.agent, "monitor") is None
            and [(op.interval, op.timeout) for op in monitors] in ([(10, 20)], [(60, 20)])
        ):
            # pcs adds this default monitor for an agent that is not installed here. On the real cluster it takes the
            # monitors from the agent's metadata instead.
            continue
        if monitors and not promoted_monitors:
            yield diagnostic_at(
                monitors[0].location,
                message=(
                    f"{resource.id}: the promoted role has no monitor: a failure of the promoted instance goes "
                    "unnoticed"
                ),
                change=_promoted_monitor(resource),
            ).as_warning_if(resource.type == "drbd")  # the file system on it has a monitor of its own
        elif promoted_monitors and all(op.interval in other_intervals for op in promoted_monitors):
            yield diagnostic_at(
                promoted_monitors[0].location,
                *(
                    op.location
                    for op in monitors
                    if op not in promoted_monitors and op.interval == promoted_monitors[0].interval
                ),
                message=(
                    f"{resource.id}: both roles are monitored every {promoted_monitors[0].interval:g} s: Pacemaker "
                    "runs only one of two monitors with the same interval. Use different intervals"
                ),
                change=_promoted_monitor(resource),
            )


def _promoted_monitor(resource: Primitive) -> changes.Change:
    """Return the change that adds a monitor for the promoted role, with an interval that no other monitor has."""
    taken = {op.interval for op in resource.ops("monitor")}
    interval_s = next(seconds for seconds in count(_ADVISED_INTERVAL_S) if seconds not in taken)
    return changes.add_monitor(resource.id, interval_s, "Promoted")


@rule("slow-monitor", "Pacemaker Explained, resource operations: interval", SHOWN_BY_KILL)
def check_monitor_interval(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A monitor interval is longer than the failover budget."""
    for resource in _resources(config):
        monitors = [
            op for op in resource.ops("monitor") if op.interval > 0 and resource.type not in _AGENTS_WITHOUT_MONITOR
        ]
        # the interval that the agent advises is acceptable
        advised_s = max(advised_monitor_intervals(resource.kind, resource.type).values())
        if monitors and min(op.interval for op in monitors) > max(
            budget, LONG_MONITOR_INTERVALS_S.get(resource.agent, advised_s)
        ):
            op = min(monitors, key=lambda op: op.interval)
            # A derived budget leaves out the monitors of storage, so a usual interval may exceed it.
            is_usual_for_storage = resource.type in STORAGE_AGENTS and op.interval <= MAX_MONITOR_INTERVAL_S
            yield diagnostic_at(
                op.location,
                message=(
                    f"{resource.id}: the monitor runs every {op.interval:g} s, but {budget_text(config, budget)}: a "
                    f"failure can go unnoticed for {op.interval:g} s"
                ),
                change=changes.add_monitor(resource.id, _ADVISED_INTERVAL_S),
            ).as_warning_if(is_usual_for_storage and not config.has_explicit_budget)


@rule("ignored-failure", "Pacemaker Explained, resource operations: on-fail", SHOWN_BY_KILL)
def check_on_fail(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An operation's on-fail setting prevents recovery from a failure."""
    for resource in _resources(config):
        for op in resource.operations:
            if op.on_fail == "ignore" and op.name in ("monitor", "start", "stop", "promote", "demote"):
                yield diagnostic_at(
                    op.on_fail_location,
                    message=(
                        f"{resource.id}: {op.name} with on-fail=ignore: a failed resource is not recovered, and the "
                        "others keep running as if it worked"
                    ),
                )
            elif op.on_fail in ("block", "stop") and op.name in ("monitor", "start"):
                consequence = (
                    "a failed resource stays down"
                    if op.name == "monitor"
                    else "a failed start is not tried on another node"
                )
                yield diagnostic_at(
                    op.on_fail_location,
                    message=(
                        f"{resource.id}: {op.name} with on-fail={op.on_fail}: {consequence} until an administrator "
                        "runs a cleanup"
                    ),
                )


@cib_rule(
    "stop-on-fail-block",
    "Pacemaker Explained, resource operations: on-fail of stop is fence where fencing is on",
    SHOWN_BY_STANDBY,
)
def check_stop_on_fail(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A stop operation has on-fail=block, so a failed stop blocks the failover instead of fencing the node."""
    for resource in _resources(config):
        for op in resource.ops("stop"):
            if op.on_fail == "block" and config.cib.is_on("stonith-enabled", True):
                yield diagnostic_at(
                    op.on_fail_location,
                    message=(
                        f"{resource.id}: stop with on-fail=block: after a failed stop the service stays half "
                        "stopped, and the node is not fenced"
                    ),
                )


@cib_rule(
    "short-timeout", "the agent's own metadata; systemd's DefaultTimeoutStopSec", SHOWN_BY_STANDBY, severity="warning"
)
def check_short_timeout(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An operation's timeout is shorter than its agent advises.

    Monitors of systemd units are exempt, because systemd answers at once.
    """
    for resource in _resources(config):
        short = []
        for op in resource.operations:
            if op.name in ("meta-data", "validate-all") or (resource.kind, op.name) == ("systemd", "monitor"):
                continue
            advised_s = minimum_timeout_s(config, resource, op.name)
            # pcs fills in the timeout that the agent advises, unless the pcs commands set one.
            is_timeout_known = op.has_explicit_timeout or not config.cib.by_pcs or "timeout" in config.cib.op_defaults
            if advised_s and op.timeout < advised_s and is_timeout_known:
                short.append((op, advised_s))
        if short:
            details = dict.fromkeys(
                f"{op.name} has {op.timeout:g} s{'' if op.has_explicit_timeout else ' by default'} (the "
                f"advice is {advised_s:g} s)"
                for op, advised_s in short
            )
            yield diagnostic_at(
                *(op.location for op, _ in short), message=f"{resource.id} ({resource.agent}): {', '.join(details)}"
            )


@cib_rule(
    "missing-timeout",
    "Pacemaker Explained, resource operations: timeout is 20 s by default",
    SHOWN_BY_STANDBY,
    severity="warning",
)
def check_missing_timeout(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource has no start or stop operation, and the default timeout is shorter than its agent advises."""
    default_text, default_location = config.cib.op_defaults.get("timeout", ("20", ""))
    default_s = parse_seconds(default_text) or 20.0
    problems: list[tuple[str, str]] = []
    for resource in _resources(config):
        if config.cib.by_pcs:
            continue
        missing = [
            (action, advised_s)
            for action in ("start", "stop")
            if not resource.ops(action)
            and (advised_s := minimum_timeout_s(config, resource, action))
            and advised_s > default_s
        ]
        if missing:
            origin = "by default" if default_location else "by Pacemaker's built-in default"
            text = " and ".join(
                f"{action} has {default_s:g} s {origin} (the advice is {advised_s:g} s)"
                for action, advised_s in missing
            )
            problems.append((resource.location, f"{resource.id} ({resource.agent}): {text}"))
    if default_location and problems:  # the op_defaults line is the common cause
        yield diagnostic_at(
            default_location, *(location for location, _ in problems), message="; ".join(text for _, text in problems)
        )
    else:
        yield from (diagnostic_at(location, message=text) for location, text in problems)


@cib_rule(
    "threshold-without-expiry",
    "Pacemaker Explained, meta attributes: migration-threshold, failure-timeout",
    SHOWN_BY_KILL,
    severity="warning",
)
def check_missing_failure_timeout(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """migration-threshold is set without failure-timeout, so failures add up until no node is left."""
    ids_by_location: dict[str, list[str]] = {}
    for resource in _resources(config):
        value, location = resource.meta.get("migration-threshold", ("", ""))
        expiry_s = parse_seconds(resource.meta.get("failure-timeout", ("", ""))[0] or "0")
        if (
            0 < score_or_zero(value) < _UNREACHABLE_THRESHOLD
            and expiry_s == 0
            and "failure-timeout" not in misspelled_options(config)
        ):
            ids_by_location.setdefault(location, []).append(resource.id)
    for location, names in ids_by_location.items():
        yield diagnostic_at(
            location,
            message=(
                f"migration-threshold without failure-timeout ({', '.join(names)}): failures never expire. When "
                "every node has reached the threshold, the service stays down until an administrator runs a cleanup"
            ),
        )


@rule(
    "threshold-never-reached",
    "Pacemaker Explained, meta attributes: failure-timeout",
    SHOWN_BY_KILL,
    severity="warning",
)
def check_short_failure_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """failure-timeout is not longer than the monitor interval, so migration-threshold is never reached."""
    ids_by_location: dict[str, list[str]] = {}
    for resource in _resources(config):
        migration_threshold, _ = resource.meta.get("migration-threshold", ("", ""))
        value, location = resource.meta.get("failure-timeout", ("", ""))
        interval_s = min((op.interval for op in resource.ops("monitor") if op.interval > 0), default=0.0)
        if (
            1 < score_or_zero(migration_threshold) < _UNREACHABLE_THRESHOLD
            and 0 < (parse_seconds(value) or 0.0) <= interval_s
        ):
            ids_by_location.setdefault(location, []).append(f"{resource.id} (monitor every {interval_s:g} s)")
    for location, names in ids_by_location.items():
        yield diagnostic_at(
            location,
            message=(
                f"failure-timeout is not longer than the monitor interval of {', '.join(names)}: each failure "
                "expires before the next is detected, so migration-threshold is never reached"
            ),
        )


@cib_rule(
    "monitor-start-delay-too-long",
    "Pacemaker Explained, resource operations: start-delay",
    SHOWN_BY_KILL,
    severity="warning",
)
def check_start_delay(config: CibConfig, budget: float) -> Iterator[Diagnostic]:
    """A long start-delay leaves a resource unmonitored after each start."""
    for resource in _resources(config):
        for op in (op for block in resource.element.all("operations") for op in block.all("op")):
            delay_s = parse_seconds(op.get("start-delay")) or 0.0
            if (
                op.get("name") == "monitor"
                and delay_s > max(budget, _ACCEPTED_START_DELAY_S)
                and resource.type not in _AGENTS_WITHOUT_MONITOR
            ):
                yield diagnostic_at(
                    config.cib.at(op),
                    message=(
                        f"{resource.id}: start-delay is {delay_s:g} s: no monitor runs for that long after each start"
                    ),
                )


@cib_rule(
    "start-retried-forever",
    "Pacemaker Explained, cluster options: start-failure-is-fatal",
    "the service fails to start on the active node",
)
def check_endless_start_retries(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A failed start is retried on the same node for ever, and never on another node."""
    unlimited: dict[str, list[str]] = {}
    for resource in _resources(config):
        value, location = resource.meta.get("migration-threshold", ("", ""))
        if value.strip() == "0":  # the default, INFINITY, is reached by one failed start; 0 never is
            unlimited.setdefault(location, []).append(resource.id)
    for location, names in unlimited.items():
        yield diagnostic_at(
            location,
            message=(
                f"migration-threshold is 0 ({', '.join(names)}), which disables it: a failed start is retried on the "
                "same node for ever"
            ),
        )
    setting = config.option("start-failure-is-fatal")
    if setting is None or config.cib.is_on("start-failure-is-fatal", True):
        return
    names = [
        resource.id
        for resource in _resources(config)
        if not 0 < score_or_zero(resource.meta.get("migration-threshold", ("0", ""))[0]) < _UNREACHABLE_THRESHOLD
        and resource.id not in sum(unlimited.values(), [])
    ]
    if names:
        yield diagnostic_at(
            setting.location,
            message=(
                f"start-failure-is-fatal is off, and {', '.join(names)} has no migration-threshold: a failed start "
                "is retried on the same node for ever"
            ),
        )


@cib_rule("clone-not-interleaved", "Pacemaker Explained, clones: interleave", SHOWN_BY_REJOIN, severity="warning")
def check_interleave(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A clone that starts after another clone lacks interleave=true, so a returning node restarts it everywhere."""
    cib = config.cib
    ordered_pairs = dict.fromkeys(
        (first, then)
        for order in cib.constraints("rsc_order")
        if order.get("kind", "Mandatory").lower() == "mandatory"
        for then, first in cib.dependencies(order)
    )
    for first, then in ordered_pairs:
        if first in cib.clones and then in cib.clones and first != then:
            meta = {**cib.defaults, **cib.meta_of(cib.clones[then])}
            # A single instance restarts with its prerequisite anyway.
            is_single = meta.get("clone-max", ("", ""))[0] == "1"
            if (
                not is_single
                and not is_true(meta, "interleave", False)
                and "interleave" not in misspelled_options(config)
            ):
                yield diagnostic_at(
                    cib.at(cib.clones[then]),
                    message=(
                        f"the clone of {_cloned_resource_id(cib.clones[then])} starts after {first} and has no "
                        f"interleave=true: each instance waits for {first} on all nodes, so it is restarted on every "
                        "node when one node returns"
                    ),
                )


def _cloned_resource_id(clone: Element) -> str:
    return next(
        (child.get("id") for child in clone.children if child.get("id") and child.tag in ("group", "primitive")),
        clone.get("id"),
    )
