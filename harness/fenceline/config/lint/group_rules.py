"""Reuse of the lint rules for Pacemaker groups on the services of rgmanager and Heartbeat."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import RULES, Diagnostic
from fenceline.config.source.source_config import SourceConfig

#: Pacemaker rules that compare a group with its applications' files. They apply to rgmanager and Heartbeat services.
_GROUP_RULES = (
    "data-not-on-shared-storage",
    "document-root-not-on-shared-storage",
    "volume-group-at-boot",
    "multipath-alias-undefined",
    "port-conflict",
    "listens-on-vip-of-other-service",
)


def run_group_rules(config: SourceConfig, translated: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """Run the rules for groups on ``translated``, the Pacemaker equivalent of ``config``.

    Lines with a misspelt directory are skipped, because another rule reports them.
    """
    misspelled = {
        location
        for diagnostic in RULES["misspelt-application-path"](config, budget)
        for location in diagnostic.locations
    }
    for name in _GROUP_RULES:
        yield from (
            diagnostic for diagnostic in RULES[name](translated, budget) if not misspelled & set(diagnostic.locations)
        )
