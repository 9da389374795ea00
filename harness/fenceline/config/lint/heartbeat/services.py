"""Rule that compares Heartbeat's services with their applications' own files."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import RULES, SHOWN_BY_POWER_LOSS, Diagnostic, rule
from fenceline.config.source.equivalent_cib import with_haresources_cib
from fenceline.config.source.source_config import SourceConfig


@rule(
    "heartbeat-services",
    "Heartbeat's documentation: a service keeps its data on the disk of its haresources line",
    SHOWN_BY_POWER_LOSS,
)
def heartbeat_services(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """An application's own files do not match the haresources line that starts it."""
    if config.haresources and config.cib is None:
        yield from RULES["data-not-on-shared-storage"](with_haresources_cib(config), budget)
