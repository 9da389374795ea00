"""Directors of which some wait for the addresses, and the best one does not."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.keepalived import instances


@rule("nopreempt-of-the-lower", "keepalived.conf(5): nopreempt is for the one of the higher priority", SHOWN_BY_REJOIN)
def lower(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """nopreempt where it means nothing, and not where it would."""
    for name, told in instances(config).items():
        best = max(told, key=lambda one: one.priority)
        waits = [one for one in told if one.block.last("nopreempt")]
        if any("weight" in one.file.source.text for one in told):
            continue  # what nopreempt does to weights is told by their rule
        if waits and best not in waits and not best.is_master and len({one.priority for one in told}) == len(told):
            yield diagnostic_at(best.at("state"), *(one.at("nopreempt") for one in waits),
                     message=f"{name}: nopreempt is on the director of the lower priority alone: the other one takes the "
                          "addresses back as soon as it returns")
