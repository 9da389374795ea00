"""A rule for misspelt keywords in haproxy.cfg."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.haproxy.proxies import sections
from fenceline.config.lint.keyword_tables import KEYWORDS
from fenceline.config.source.source_config import SourceConfig


@rule("haproxy-unknown-keyword", "HAProxy, Configuration Manual: keywords", SHOWN_BY_POWER_LOSS)
def check_haproxy_keywords(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keyword in haproxy.cfg is misspelt."""
    for section in (
        section
        for file in sections(config)
        for section in file
        if section.kind in ("global", "defaults", "frontend", "backend", "listen")
    ):
        for number, tokens in section.lines:
            name = tokens[1] if tokens[0] == "no" and len(tokens) > 1 else tokens[0]
            if len(name) > 3 and (intended := intended_name(name, KEYWORDS["haproxy"])):
                yield diagnostic_at(
                    section.source.at(number),
                    message=f"{name} is not a keyword (did you mean {intended}?): HAProxy does not start",
                )
