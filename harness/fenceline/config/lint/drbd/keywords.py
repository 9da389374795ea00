"""A rule for misspelt keywords and missing semicolons in DRBD's files."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keyword_tables import KEYWORDS, find_typos
from fenceline.config.source.source_config import SourceConfig

#: DRBD keywords that are followed by user-defined names.
_KEYWORDS_BEFORE_NAMES = (
    "connection",
    "host",
    "hosts",
    "include",
    "on",
    "resource",
    "resync-after",
    "stacked-on-top-of",
)


@rule("drbd-syntax-error", "drbd.conf(5)", SHOWN_BY_POWER_LOSS)
def check_drbd_keywords(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A DRBD keyword is misspelt, or a statement lacks its semicolon."""
    for file in config.drbd:
        for location, typo, intended in find_typos(file, file.root, KEYWORDS["drbd"], None):
            yield diagnostic_at(
                location, message=f"{typo} is not a keyword (did you mean {intended}?): drbdadm rejects the file"
            )
        for directive in _unterminated(file.root):
            yield diagnostic_at(
                file.at(directive), message=f"there is no semicolon after {directive.name}: drbdadm rejects the file"
            )


def _unterminated(block: Directive) -> Iterator[Directive]:
    """Yield the statements that run on into another DRBD keyword, because their semicolon is missing."""
    for directive in block.body or ():
        yield from _unterminated(directive)
        if (
            directive.name in KEYWORDS["drbd"]
            and directive.name not in _KEYWORDS_BEFORE_NAMES
            and set(directive.words[1:]) & KEYWORDS["drbd"]
        ):
            yield directive
