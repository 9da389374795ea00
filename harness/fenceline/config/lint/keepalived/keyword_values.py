"""Rules for misspelt keywords and invalid values in keepalived.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keyword_tables import KEYWORDS, find_typos
from fenceline.config.source.source_config import SourceConfig

_SCHEDULERS = ("rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "mh", "dh", "fo", "ovf", "sed", "nq", "twos")
#: The valid values of keepalived.conf keywords.
_KEYWORD_VALUES = {
    "state": ("MASTER", "BACKUP"),
    "auth_type": ("PASS", "AH"),
    "lb_algo": _SCHEDULERS,
    "lvs_sched": _SCHEDULERS,
    "lb_kind": ("NAT", "DR", "TUN"),
    "lvs_method": ("NAT", "DR", "TUN"),
    "protocol": ("TCP", "UDP", "SCTP"),
}
#: The minimum and maximum of numeric keywords.
_KEYWORD_RANGES = {"priority": (1, 255)}


@rule("keepalived-invalid-value", "keepalived.conf(5); keepalived --config-test", SHOWN_BY_POWER_LOSS)
def check_keyword_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keepalived keyword has an invalid value, so keepalived uses its default or skips the block."""

    def settings_in(block: Directive) -> Iterator[Directive]:
        yield from (directive for directive in block.body or () if directive.body is None)

    for file in config.keepalived:
        for block in file.root.all("vrrp_instance", "virtual_server"):
            directives = [
                *settings_in(block),
                *(directive for outer in block.all("authentication") for directive in settings_in(outer)),
            ]
            for directive in directives:
                allowed, limits = _KEYWORD_VALUES.get(directive.name), _KEYWORD_RANGES.get(directive.name)
                if (
                    allowed
                    and directive.words[1:]
                    and directive.words[1].upper() not in {value.upper() for value in allowed}
                ):
                    yield diagnostic_at(
                        file.at(directive),
                        message=(
                            f"{' '.join(block.words)}: {directive.name} is {directive.value}, but must be one of "
                            f"{', '.join(allowed)}: keepalived rejects the value"
                        ),
                    )
                elif limits and _is_outside(directive.value, *limits):
                    yield diagnostic_at(
                        file.at(directive),
                        message=(
                            f"{' '.join(block.words)}: {directive.name} is {directive.value}, but must be "
                            f"{limits[0]} to {limits[1]}: keepalived rejects the value"
                        ),
                    )


def _is_outside(value: str, low: int, high: int) -> bool:
    """Return whether ``value`` is a number out of range, or a plain word. A variable is neither."""
    return not low <= int(value) <= high if value.isdecimal() else value.isalnum()


@rule("keepalived-unknown-keyword", "keepalived.conf(5)", SHOWN_BY_POWER_LOSS)
def check_keepalived_keywords(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keyword in keepalived.conf is misspelt."""
    for file in config.keepalived:
        for location, typo, intended in find_typos(file, file.root, KEYWORDS["keepalived"], KEYWORDS["blocks"]):
            yield diagnostic_at(
                location, message=f"{typo} is not a keyword (did you mean {intended}?): keepalived ignores it"
            )
