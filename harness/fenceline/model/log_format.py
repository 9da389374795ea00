"""How a stack formats its logs, and which of their messages report a decision."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

#: The levels of a line, most severe first.
LEVELS = ("error", "warning", "notice", "info")
KERNEL_LOG, JOURNAL = "/dev/kmsg", "journal"
#: The agent sends the lines of both as records of the kernel log.
SYSTEM_LOGS = (KERNEL_LOG, JOURNAL)
_LEVEL_BY_PREFIX = {"eme": 0, "ale": 0, "cri": 0, "err": 0, "war": 1, "not": 2}
#: The index in ``LEVELS`` of each syslog severity (RFC 5424, 6.2.1).
_LEVEL_BY_SEVERITY = (0, 0, 0, 0, 1, 2, 3, 3)
_TIME_OF_DAY = re.compile(r"(\d\d):(\d\d):(\d\d)(\.\d+)?")
#: A record of /dev/kmsg (Linux, Documentation/ABI/testing/dev-kmsg). journald adds "PROGRAM[PID]: " to its messages.
_KERNEL_RECORD = re.compile(r"(\d{1,4}),\d+,(\d{1,18}),[^;]*;(?:([\w.@-]+)\[\d+\]: )?(.*)")


@dataclass(frozen=True, slots=True)
class ParsedLine:
    """A log line without its prefix.

    Attributes:
        tag: The level as the program wrote it, such as "CRIT".
        clock_s: The latest reading of the guest's clock that fits the line's timestamp, or None without a timestamp.
            It counts from midnight in a file, and from the boot in the kernel log.
    """

    source: str
    level: str
    message: str
    clock_s: float | None
    tag: str = ""


@dataclass(frozen=True)
class LogFormat:
    """What the logs of a stack look like. All patterns are regular expressions.

    Attributes:
        files: The log files in the guests.
        debug_files: Further log files, which are only copied after a run that did not pass.
        prefixes: Each matches the start of one form of line, with the optional groups ``source`` and ``level``.
        decisions: (event kind, pattern) for the messages that become events. The named groups are the event's data.
        omitted: Matches the lines that are too bulky to be streamed.
        routine: Matches "PROGRAM: MESSAGE" for complaints that accompany any failover, and so explain nothing.
        saved_files: {folder in the guests: pattern of file names} for files that are saved whenever they are written.
        dump: (file name, command) for printing the cluster's configuration and status, or None.
        live_settings: A shell command that prints the settings that may differ from the files in /etc, one in a line.
    """

    files: tuple[str, ...] = ()
    prefixes: tuple[str, ...] = ()
    decisions: tuple[tuple[str, str], ...] = ()
    omitted: str = ""
    routine: str = ""
    saved_files: Mapping[str, str] = field(default_factory=dict)
    dump: tuple[str, tuple[str, ...]] | None = None
    live_settings: str = ":"
    debug_files: tuple[str, ...] = ()

    def dump_file(self, moment: str) -> str:
        """Return the name under which the ``dump`` is saved "before" or "after" a run, such as cib-before.xml."""
        assert self.dump is not None
        return self.dump[0].replace(".", f"-{moment}.", 1)

    def parse(self, file: str, line: str) -> ParsedLine:
        """Split ``line`` of ``file``. A line of an unknown form is kept whole, with the file's name as its source."""
        if file in SYSTEM_LOGS and (record := _KERNEL_RECORD.fullmatch(line)):
            level = LEVELS[_LEVEL_BY_SEVERITY[int(record[1]) % 8]]
            return ParsedLine(record[3] or "kernel", level, record[4], int(record[2]) / 1e6)
        prefix = next(filter(None, (re.match(pattern, line) for pattern in self.prefixes)), None)
        groups = prefix.groupdict() if prefix else {}
        level = LEVELS[_LEVEL_BY_PREFIX.get((groups.get("level") or "").lower()[:3], 3)]
        message = line[prefix.end() :].strip() if prefix else line
        source = groups.get("source") or Path(file).stem
        return ParsedLine(source, level, message, _time_of_day_s(line), groups.get("level") or "")

    @cached_property
    def _compiled_decisions(self) -> list[tuple[str, re.Pattern[str]]]:
        return [(kind, re.compile(pattern)) for kind, pattern in self.decisions]

    def decisions_in(self, message: str) -> Iterator[tuple[str, dict[str, str]]]:
        """Yield (event kind, data) for each decision that ``message`` reports."""
        for kind, pattern in self._compiled_decisions:
            if match := pattern.match(message):
                yield kind, {key: " ".join(value.split()) for key, value in match.groupdict().items() if value}


def _time_of_day_s(line: str) -> float | None:
    time = _TIME_OF_DAY.search(line, 0, 40)
    if time is None:
        return None
    # A timestamp without a fraction may be up to a second old.
    return int(time[1]) * 3600 + int(time[2]) * 60 + int(time[3]) + float(time[4] or 1)
