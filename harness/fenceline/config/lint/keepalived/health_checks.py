"""Rules for keepalived's health checks and their interaction with its notify scripts.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import instances
from fenceline.config.source.failover_budget import budget_text
from fenceline.config.source.source_config import SourceConfig

ADDRESS = re.compile(r"(?<![\d.])\d+\.\d+\.\d+\.\d+(?![\d.])")
#: A check that detects a failure within this time is accepted, however small the failover budget is.
_ACCEPTED_DETECTION_S = 30.0


@rule("keepalived-tracked-checks-differ", "keepalived.conf(5), track_script: of each director", SHOWN_BY_KILL)
def check_tracked_everywhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A director lacks a health check that all other directors track."""
    for name, peers in instances(config).items():
        tracked = [
            {
                check.name
                for block in (instance.block, instance.sync_group or instance.block)
                for check in block.inside("track_script", "track_process")
            }
            for instance in peers
        ]
        for instance, own_checks in zip(peers, tracked, strict=True):
            others = [checks for checks in tracked if checks is not own_checks]
            missing = set.intersection(*others) - own_checks if others else set()
            # If only this director starts the service on becoming master, it cannot check the service beforehand.
            if [other for other in peers if any(other.block.all("notify", "notify_master"))] == [instance]:
                continue
            # Another rule reports a check that is only named differently.
            if missing and not own_checks - set().union(*others):
                yield diagnostic_at(
                    instance.at("track_script", "track_process"),
                    message=(
                        f"{name}: the other directors track {' and '.join(sorted(missing))}, but this one does not: "
                        "it takes or keeps the addresses while its service is down"
                    ),
                )


@rule(
    "keepalived-slow-check",
    "keepalived.conf(5), vrrp_script: interval, fall; virtual_server: delay_loop",
    SHOWN_BY_KILL,
)
def check_detection_time(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A health check takes longer to detect a failure than the failover budget allows."""
    tracked = {
        check.name
        for peers in instances(config).values()
        for instance in peers
        for check in instance.block.inside("track_script")
    }
    for file in config.keepalived:
        for block in file.root.all("vrrp_script", "virtual_server"):
            interval = block.last("interval", "delay_loop")
            fall = block.last("fall")
            fall_locations = [file.at(fall)] if fall and fall.value.isdecimal() and int(fall.value) > 1 else []
            if interval is None or (block.name == "vrrp_script" and block.value not in tracked):
                continue
            detection_s = (parse_seconds(interval.value) or 0.0) * (
                int(fall.value) if fall and fall.value.isdecimal() else 1
            )
            if detection_s > max(budget, _ACCEPTED_DETECTION_S):
                yield diagnostic_at(
                    file.at(interval),
                    *fall_locations,
                    message=(
                        f"{' '.join(block.words)}: a failure is detected after {detection_s:g} s, but "
                        f"{budget_text(config, budget)}"
                    ),
                )
