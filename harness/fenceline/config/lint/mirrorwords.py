"""Words of DRBD's files by which writes are lost, or that it does not know: a table."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.storage import drbd_resources

_LOST = "the active node loses its power while records are written"
_FLUSHES = "a power cut loses what was acknowledged, unless a battery keeps the disk's cache"
#: {(section, word): {a value: what follows}}
_WRONG = {
    ("disk", "on-io-error"): {"pass_on": "a broken disk is the file system's: it goes read-only, though the other node "
                                         "has all of it; detach goes on by the other node's disk"},
    ("net", "ko-count"): {"0": "a peer that answers, and whose disk hangs, is never given up: writes hang on both "
                               "nodes"},
    **{("disk", word): {"no": _FLUSHES} for word in ("disk-flushes", "md-flushes")},
    **{("disk", word): {"": _FLUSHES} for word in ("no-disk-flushes", "no-md-flushes")}}
#: {(section, word): its values}
_VALUES = {("disk", "fencing"): ("dont-care", "resource-only", "resource-and-stonith"),
           ("net", "fencing"): ("dont-care", "resource-only", "resource-and-stonith"),
           ("net", "protocol"): ("A", "B", "C"),
           ("disk", "on-io-error"): ("pass_on", "call-local-io-error", "detach")}
#: {(section, word): the least and the most}
_LIMITS = {("disk", "al-extents"): (7, 65534), ("net", "timeout"): (1, 600), ("net", "connect-int"): (1, 120),
           ("net", "ping-int"): (1, 120), ("net", "ping-timeout"): (1, 300), ("net", "ko-count"): (0, 200),
           ("net", "max-buffers"): (32, 131072), ("net", "max-epoch-size"): (1, 20000)}


@rule("drbd-words", "drbd.conf(5): on-io-error, disk-flushes, fencing, ko-count, quorum", _LOST)
def words(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A setting that loses writes, or one with which DRBD does not start."""
    seen = set()
    for mirror in drbd_resources(config):
        for (section, word), wrong in _WRONG.items():
            for file, told in mirror.all((section,), word)[-1:]:
                if told.value in wrong and file.at(told) not in seen:
                    seen.add(file.at(told))
                    yield diagnostic_at(file.at(told), message=f"{' '.join(told.words)}: {wrong[told.value]}")
        hosts = len(list(mirror.block.all("on", "floating")))
        for file, told in mirror.all(("options",), "quorum")[-1:]:
            # who is lost counts, and half is no majority
            if told.value in ("majority", "all", "2") and hosts == 2 and file.at(told) not in seen:
                seen.add(file.at(told))
                yield diagnostic_at(file.at(told), message=f"quorum {told.value} with two hosts: when one is lost, the other has "
                                             "none, and stops writing (a third one without a disk would decide)")
        for (section, word), known in _VALUES.items():
            for file, told in mirror.all((section,), word)[-1:]:
                if told.value not in known and intended_name(told.value, known) and file.at(told) not in seen:
                    seen.add(file.at(told))
                    yield diagnostic_at(file.at(told), message=f"{word} is {told.value}, which is none of {', '.join(known)}: DRBD "
                                                 "does not start")
        for (section, word), (least, most) in _LIMITS.items():
            for file, told in mirror.all((section,), word)[-1:]:
                if told.value.isdigit() and not least <= int(told.value) <= most and file.at(told) not in seen:
                    seen.add(file.at(told))
                    yield diagnostic_at(file.at(told), message=f"{word} is {told.value}, and may be {least} to {most}: DRBD does not "
                                                 "start")
        for file, told in mirror.all(("handlers",), "fence-peer")[-1:]:
            if "-unfence-peer" in told.value and file.at(told) not in seen:
                seen.add(file.at(told))
                yield diagnostic_at(file.at(told), message="fence-peer calls what lets the peer in again: it is not fenced")
