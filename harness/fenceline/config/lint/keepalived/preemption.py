"""Rule for nopreempt on the wrong director (node that runs keepalived)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import instances
from fenceline.config.source.source_config import SourceConfig


@rule(
    "keepalived-nopreempt-lower-priority",
    "keepalived.conf(5): nopreempt belongs on the node with the higher priority",
    SHOWN_BY_REJOIN,
)
def check_ineffective_nopreempt(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """nopreempt is set only on directors of lower priority, where it has no effect."""
    for name, peers in instances(config).items():
        highest = max(peers, key=lambda instance: instance.priority)
        non_preempting = [instance for instance in peers if instance.block.last("nopreempt")]
        if any("weight" in instance.file.source.text for instance in peers):
            continue  # keepalived-ineffective-weight covers nopreempt together with weights
        only_lower_have_it = non_preempting and highest not in non_preempting
        priorities_differ = len({instance.priority for instance in peers}) == len(peers)
        if only_lower_have_it and priorities_differ and not highest.is_master:
            yield diagnostic_at(
                highest.at("state"),
                *(instance.at("nopreempt") for instance in non_preempting),
                message=(
                    f"{name}: nopreempt is set only on the director with the lower priority: the other director "
                    "takes the VIPs back as soon as it returns"
                ),
            )
