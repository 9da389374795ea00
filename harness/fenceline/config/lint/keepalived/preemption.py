"""Rule for nopreempt on the wrong director."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import instances
from fenceline.config.source.source_config import SourceConfig


@rule(
    "nopreempt-of-the-lower",
    "keepalived.conf(5): nopreempt belongs on the node with the higher priority",
    SHOWN_BY_REJOIN,
)
def check_ineffective_nopreempt(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """nopreempt is set only on directors of lower priority, where it has no effect."""
    for name, copies in instances(config).items():
        highest = max(copies, key=lambda instance: instance.priority)
        non_preempting = [instance for instance in copies if instance.block.last("nopreempt")]
        if any("weight" in instance.file.source.text for instance in copies):
            continue  # another rule covers nopreempt together with weights
        if (
            non_preempting
            and highest not in non_preempting
            and not highest.is_master
            and len({instance.priority for instance in copies}) == len(copies)
        ):
            yield diagnostic_at(
                highest.at("state"),
                *(instance.at("nopreempt") for instance in non_preempting),
                message=(
                    f"{name}: nopreempt is set only on the director with the lower priority: the other director "
                    "takes the VIPs back as soon as it returns"
                ),
            )
