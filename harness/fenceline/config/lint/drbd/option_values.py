"""A rule for DRBD options whose values are invalid or lose writes."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.lint.drbd.resource_view import drbd_resources
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

_SHOWN_BY_LOSS_DURING_WRITES = "the active node loses its power while records are written"
_NO_FLUSH_CONSEQUENCE = "a power loss discards acknowledged writes, unless the disk's cache is battery-backed"
#: {(section, option): {harmful value: consequence}}
_HARMFUL_VALUES = {
    ("disk", "on-io-error"): {
        "pass_on": (
            "a disk error is passed to the file system, which turns read-only although the peer has all data; detach "
            "continues with the peer's disk"
        )
    },
    ("net", "ko-count"): {
        "0": "a peer that answers but whose disk hangs is never disconnected: writes hang on both nodes"
    },
    **{
        ("disk", option): dict.fromkeys(booleans.DRBD.false, _NO_FLUSH_CONSEQUENCE)
        for option in ("disk-flushes", "md-flushes")
    },
    **{("disk", option): {"": _NO_FLUSH_CONSEQUENCE} for option in ("no-disk-flushes", "no-md-flushes")},
}
#: The valid values for each (section, option).
_VALID_VALUES = {
    ("disk", "fencing"): ("dont-care", "resource-only", "resource-and-stonith"),
    ("net", "fencing"): ("dont-care", "resource-only", "resource-and-stonith"),
    ("net", "protocol"): ("A", "B", "C"),
    ("disk", "on-io-error"): ("pass_on", "call-local-io-error", "detach"),
}
#: The minimum and maximum for each (section, option).
_LIMITS = {
    ("disk", "al-extents"): (7, 65534),
    ("net", "timeout"): (1, 600),
    ("net", "connect-int"): (1, 120),
    ("net", "ping-int"): (1, 120),
    ("net", "ping-timeout"): (1, 300),
    ("net", "ko-count"): (0, 200),
    ("net", "max-buffers"): (32, 131072),
    ("net", "max-epoch-size"): (1, 20000),
}


@rule(
    "drbd-bad-option-value",
    "drbd.conf(5): on-io-error, disk-flushes, fencing, ko-count, quorum",
    _SHOWN_BY_LOSS_DURING_WRITES,
)
def check_option_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A DRBD option has a value that is invalid, loses writes or blocks I/O."""
    seen = set()  # Locations already reported: several resources may inherit one line.
    for resource in drbd_resources(config):
        for (section, option), consequences in _HARMFUL_VALUES.items():
            for file, directive in resource.all((section,), option)[-1:]:
                if directive.value in consequences and file.at(directive) not in seen:
                    seen.add(file.at(directive))
                    yield diagnostic_at(
                        file.at(directive), message=f"{' '.join(directive.words)}: {consequences[directive.value]}"
                    )
        hosts = len(list(resource.block.all("on", "floating")))
        for file, directive in resource.all(("options",), "quorum")[-1:]:
            # The lost node still counts, and half is not a majority.
            if directive.value in ("majority", "all", "2") and hosts == 2 and file.at(directive) not in seen:
                seen.add(file.at(directive))
                yield diagnostic_at(
                    file.at(directive),
                    message=(
                        f"quorum {directive.value} with two hosts: when one is lost, the other has no quorum and "
                        "stops writing (add a diskless third node as a tie breaker)"
                    ),
                )
        for (section, option), allowed in _VALID_VALUES.items():
            for file, directive in resource.all((section,), option)[-1:]:
                if (
                    directive.value not in allowed
                    and intended_name(directive.value, allowed)
                    and file.at(directive) not in seen
                ):
                    seen.add(file.at(directive))
                    yield diagnostic_at(
                        file.at(directive),
                        message=(
                            f"{option} is {directive.value}, but must be one of {', '.join(allowed)}: DRBD does not "
                            "start"
                        ),
                    )
        for (section, option), (minimum, maximum) in _LIMITS.items():
            for file, directive in resource.all((section,), option)[-1:]:
                if (
                    directive.value.isdecimal()
                    and not minimum <= int(directive.value) <= maximum
                    and file.at(directive) not in seen
                ):
                    seen.add(file.at(directive))
                    yield diagnostic_at(
                        file.at(directive),
                        message=(
                            f"{option} is {directive.value}, but must be {minimum} to {maximum}: DRBD does not start"
                        ),
                    )
        for file, directive in resource.all(("handlers",), "fence-peer")[-1:]:
            if "-unfence-peer" in directive.value and file.at(directive) not in seen:
                seen.add(file.at(directive))
                yield diagnostic_at(
                    file.at(directive), message="fence-peer calls the unfence script: the peer is not fenced"
                )
