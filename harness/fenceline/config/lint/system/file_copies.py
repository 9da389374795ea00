"""A rule for files that must be identical on all nodes."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import SBD_SETTINGS, SERVICE_FILE, InputFile
from fenceline.config.source.source_config import SourceConfig

#: SBD settings that may differ between nodes.
_PER_NODE_SBD_SETTING = re.compile(r"SBD_(WATCHDOG_DEV|OPTS|SYNC_RESOURCE_STARTUP)=")
#: For each file name, the pattern of the lines that must match on all nodes. An empty pattern selects all lines.
_SHARED_LINES = {
    "haproxy.cfg": re.compile(r"(server|default_backend|use_backend|balance|option httpchk)\s"),
    "ldirectord.cf": re.compile(""),
    "exports": re.compile("/"),
    "booth.conf": re.compile(""),
}


def _shared_lines(file: InputFile) -> list[tuple[int, str]]:
    """Return the number and normalised text of each line that all copies of ``file`` must share."""
    entries = [
        (number, " ".join(text.split()))
        for number, line in enumerate(file.source.text.splitlines(), 1)
        if (text := line.partition("#")[0])
    ]
    if file.kind == SBD_SETTINGS:
        return [(number, text) for number, text in entries if text and not _PER_NODE_SBD_SETTING.match(text)]
    if file.basename == "haproxy.cfg":  # Ignore server options such as backup: each node may prefer another server.
        entries = [
            (number, " ".join(text.split()[:3]) if text.startswith("server ") else text) for number, text in entries
        ]
    pattern = _SHARED_LINES.get(file.basename, re.compile(""))
    return [(number, text) for number, text in entries if text and pattern.match(text)]


def _first_difference(
    file: InputFile,
    own_lines: list[tuple[int, str]],
    own_counts: Counter[str],
    other_lines: list[tuple[int, str]],
    other_counts: Counter[str],
) -> str:
    """Return the location of the first line that the other copy lacks, or else the place where this one lacks one."""
    line_number = next((number for number, text in own_lines if other_counts[text] < own_counts[text]), None)
    if line_number is None:
        index = next(index for index, (_, text) in enumerate(other_lines) if own_counts[text] < other_counts[text])
        before = other_lines[index - 1][1] if index else ""
        line_number = next((number + 1 for number, text in own_lines if text == before), 1)
    return file.source.at(min(line_number, len(file.source.text.splitlines())))


@rule(
    "file-copies-differ", "drbd.conf(5), sbd(8), cluster.conf(5), exports(5): the same on all nodes", SHOWN_BY_NOTHING
)
def check_copies_match(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes have different versions of a file that must be the same everywhere."""
    first: dict[tuple[str, str], InputFile] = {}
    for file in config.files:
        if file.kind not in ("drbd.conf", SBD_SETTINGS, "cluster.conf") and not (
            file.kind == SERVICE_FILE and file.basename in _SHARED_LINES
        ):
            continue
        other = first.setdefault((file.kind, file.basename), file)
        own_lines, other_lines = _shared_lines(file), _shared_lines(other)
        own_counts, other_counts = (Counter(text for _, text in entries) for entries in (own_lines, other_lines))
        if other is file or own_counts == other_counts:
            continue
        yield diagnostic_at(
            _first_difference(file, own_lines, own_counts, other_lines, other_counts),
            _first_difference(other, other_lines, other_counts, own_lines, own_counts),
            message=f"{file.name} and {other.name} differ: the behaviour depends on which node runs the service",
        )
