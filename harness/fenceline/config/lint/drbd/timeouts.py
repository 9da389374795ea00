"""Rule for DRBD's network timeouts and resync rate."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.drbd.resource_view import drbd_resources
from fenceline.config.source.source_config import SourceConfig

_MIN_RESYNC_BYTES_PER_S = 1024 * 1024  # at this rate a terabyte takes twelve days
#: Bytes per unit suffix of a rate.
_RATE_UNITS = {"": 1024, "k": 1024, "m": 1024**2, "g": 1024**3}
#: DRBD's defaults. It measures ``timeout`` in tenths of a second, and ping-int and connect-int in seconds.
_DEFAULT_TIMEOUT_TENTHS = 60
_DEFAULT_INTERVAL_S = 10


def _integer_or(text: str, default: int) -> int:
    return int(text) if text.isdecimal() else default


@rule(
    "drbd-timeout-or-resync-rate",
    "drbd.conf(5): timeout, lower than connect-int and ping-int; c-max-rate, resync-rate",
    SHOWN_BY_POWER_LOSS,
)
def check_timeouts_and_resync_rate(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD's network timeout is not shorter than ping-int and connect-int, or its resync rate is very low."""
    seen = set()
    for resource in drbd_resources(config):
        for file, directive in resource.all(("net",), "timeout")[-1:]:
            for keyword in ("ping-int", "connect-int"):
                interval_s = _integer_or(resource.value(("net",), keyword), _DEFAULT_INTERVAL_S)
                timeout_tenths = _integer_or(directive.value, _DEFAULT_TIMEOUT_TENTHS)
                if timeout_tenths >= 10 * interval_s and file.at(directive) not in seen:
                    seen.add(file.at(directive))
                    yield diagnostic_at(
                        file.at(directive),
                        *(
                            interval_file.at(interval)
                            for interval_file, interval in resource.all(("net",), keyword)[-1:]
                        ),
                        message=(
                            f"timeout is {int(directive.value) / 10:g} s and {keyword} is {interval_s} s, but "
                            "timeout must be the shorter one: writes hang for that long when the peer is lost"
                        ),
                    )
        # With the dynamic controller, DRBD uses the available bandwidth up to c-max-rate.
        has_fixed_rate = resource.value(("disk", "syncer"), "c-plan-ahead") == "0"
        rates = [
            *resource.all(("syncer",), "rate"),
            *resource.all(("disk",), "c-max-rate", *(["resync-rate"] if has_fixed_rate else [])),
        ]
        for file, directive in rates:
            match = re.fullmatch(r"(\d+)([kmg]?)", directive.value.lower())
            if (
                match
                and 0 < int(match[1]) * _RATE_UNITS[match[2]] < _MIN_RESYNC_BYTES_PER_S
                and file.at(directive) not in seen
            ):
                seen.add(file.at(directive))
                yield diagnostic_at(
                    file.at(directive),
                    message=(
                        f"{directive.name} {directive.value} is {int(match[1]) * _RATE_UNITS[match[2]] // 1024} "
                        "KiB/s: a returning node needs days to resynchronize and cannot take over until then"
                    ),
                )
