"""A rule for misspelt keywords and invalid values in ha.cf."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keyword_tables import KEYWORDS
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

#: {ha.cf keyword: (pattern of its valid values, explanation)}
_VALUE_PATTERNS = {
    "auto_failback": (f"^({'|'.join(booleans.HEARTBEAT.spellings)}|legacy)$", "the value must be on, off or legacy"),
    "mcast": (r"^\S+ (22[4-9]|23\d)\.", "the group must be between 224.0.0.0 and 239.255.255.255"),
}


@rule("heartbeat-unknown-keyword", "ha.cf(5); heartbeat's source, config.c: Illegal directive", SHOWN_BY_POWER_LOSS)
def check_heartbeat_keywords(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keyword in ha.cf is misspelt, or has an invalid value."""
    for file in config.ha_cf:
        for line, tokens in file.lines:
            if intended := intended_name(tokens[0].lower(), KEYWORDS["heartbeat"]):
                yield diagnostic_at(
                    file.at(line),
                    message=f"{tokens[0]} is not a keyword (did you mean {intended}?): heartbeat does not start",
                )
        for keyword, (pattern, explanation) in _VALUE_PATTERNS.items():
            for line, tokens in file.all(keyword):
                if tokens and not re.search(pattern, " ".join(tokens).lower()):
                    yield diagnostic_at(
                        file.at(line), message=f"{keyword} {' '.join(tokens)}: {explanation}: heartbeat does not start"
                    )
