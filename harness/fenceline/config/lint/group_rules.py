"""Reuse of the lint rules for Pacemaker groups on the services of rgmanager and Heartbeat."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import RULES, Diagnostic
from fenceline.config.source.source_config import SourceConfig

#: Pacemaker rules that compare a group with its applications' files. They apply to rgmanager and Heartbeat services.
_GROUP_RULES = ("data-not-on-shared-storage", "volume-group-at-boot", "port-conflict")


def run_group_rules(translated: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """Run the rules for groups on ``translated``, the Pacemaker equivalent of a configuration."""
    for name in _GROUP_RULES:
        yield from RULES[name](translated, budget)
