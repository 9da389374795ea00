"""Rules for Pacemaker settings whose value disables a feature or does harm."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
)
from fenceline.config.lint.fence_actions import NOT_FENCED, QUERY_ACTIONS
from fenceline.config.source.custom_agents import minimum_timeout_s
from fenceline.config.source.source_config import CibConfig
from fenceline.model import booleans

#: Zero, with an optional unit.
_ZERO = r"0+(\.0+)?\s*[a-z]*"
#: {cluster property: (pattern of its harmful values, consequence)}
_PROPERTIES = {
    "cluster-recheck-interval": (
        _ZERO,
        "the cluster is rechecked only after an event, so time-based rules and failure-timeout take no effect "
        "until then",
    ),
    "shutdown-lock": (
        booleans.PACEMAKER.true_pattern,
        "the resources of a node that is shut down are locked to it, and stay down until it returns",
    ),
    "stonith-max-attempts": ("0*1", "a failed fencing is not retried at once, so the failover is delayed"),
    "stonith-timeout": (r"\d{2,}000", "the unit is seconds, so a hanging fence device delays the failover for hours"),
}
#: {(agent, parameter): (pattern of its harmful values, consequence)}
_PARAMETERS = {
    ("Filesystem", "force_unmount"): (
        booleans.PACEMAKER.false_pattern,
        "a process with an open file prevents the unmount, so the stop fails and a clean move fences the node",
    ),
    ("ping", "multiplier"): (_ZERO, "the node attribute is 0 whether or not the node reaches the ping hosts"),
    ("VirtualDomain", "hypervisor"): (
        r"[\w+]+://(?!localhost|127\.|\[?::1)[^/]+/.*",
        "every node uses the libvirt of that one host, which fails when the host is lost",
    ),
    ("ping", "attempts"): (_ZERO, "no host is pinged"),
    ("VirtualDomain", "force_stop"): (
        booleans.PACEMAKER.true_pattern,
        "every move powers the guest off. Without it, the agent does that only if the guest does not shut down",
    ),
}
#: {meta attribute: (pattern of its harmful values, consequence)}
_META = {
    "multiple-active": (
        "block|stop_only",
        "a resource that is found on two nodes stays there, or stays stopped, until an administrator runs a cleanup",
    ),
}
#: {fence device parameter: (pattern of its harmful values, consequence)}
_DEVICE_PARAMETERS = {f"pcmk_{action}_action": (f"{QUERY_ACTIONS}|on", NOT_FENCED) for action in ("reboot", "off")}
_IMPLAUSIBLE_TIMEOUT_S = 10_000  # a timeout this long was meant as milliseconds
_MIN_MONITOR_TIMEOUT_S = 1.0  # a busy node takes longer to start a process


@cib_rule("harmful-option-value", "Pacemaker Explained, cluster options; the agent's metadata", SHOWN_BY_POWER_LOSS)
def check_harmful_values(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cluster property, parameter, meta attribute or timeout has a value that defeats recovery."""
    for name, (harmful, consequence) in _PROPERTIES.items():
        setting = config.option(name)
        if setting is not None and re.fullmatch(harmful, setting.value.strip().lower()):
            yield diagnostic_at(setting.location, message=f"{name} is {setting.value}: {consequence}")
    for resource in config.cib.resources:
        for (agent, key), (harmful, consequence) in _PARAMETERS.items():
            if resource.type == agent and re.fullmatch(harmful, resource.value(key).lower()):
                yield diagnostic_at(
                    resource.location_of(key), message=f"{resource.id}: {key} is {resource.value(key)}: {consequence}"
                )
        for op in resource.operations:
            if op.has_explicit_timeout and op.timeout >= _IMPLAUSIBLE_TIMEOUT_S and op.timeout % 1000 == 0:
                yield diagnostic_at(
                    op.location,
                    message=(
                        f"{resource.id}: the timeout of {op.name} is {op.timeout:g}, and the unit is seconds: a "
                        "hanging operation blocks recovery for hours"
                    ),
                )
    for key, (harmful, consequence) in _META.items():
        values_by_location = {
            resource.meta[key][1]: resource.meta[key][0] for resource in config.cib.resources if key in resource.meta
        }
        for location, value in values_by_location.items():
            if re.fullmatch(harmful, value.lower()):
                yield diagnostic_at(location, message=f"{key} is {value}: {consequence}")
    for resource in config.cib.devices:
        for key, (harmful, consequence) in _DEVICE_PARAMETERS.items():
            if re.fullmatch(harmful, resource.value(key).lower()):
                yield diagnostic_at(
                    resource.location_of(key), message=f"{resource.id}: {key} is {resource.value(key)}: {consequence}"
                )


@cib_rule("monitor-timeout-too-short", "Pacemaker Explained, resource operations: timeout", SHOWN_BY_KILL)
def check_short_monitor_timeout(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A monitor's timeout is one second or less, so it fails on a briefly busy node."""
    for resource in config.cib.resources:
        for op in resource.ops("monitor"):
            if (
                op.has_explicit_timeout
                and 0 < op.timeout <= _MIN_MONITOR_TIMEOUT_S
                and (resource.kind == "systemd" or not minimum_timeout_s(config, resource, "monitor"))
            ):  # the rule short-timeout checks agents that advise a timeout
                yield diagnostic_at(
                    op.location,
                    message=(
                        f"{resource.id}: the monitor timeout is {op.timeout:g} s: on a briefly busy node, a healthy "
                        "service counts as failed"
                    ),
                )
