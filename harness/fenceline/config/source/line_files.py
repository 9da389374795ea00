"""Line-oriented input files (ha.cf, haresources, authkeys, sysconfig, INI files), and SBD disk headers."""

from __future__ import annotations

import re
from dataclasses import dataclass

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.source import Location, Source
from fenceline.config.source.input_files import InputFile


@dataclass(frozen=True, slots=True)
class LocatedValue:
    """A value and its location in an input file."""

    value: str
    location: str


def _line_of(source: Source, first_line: int, pattern: str) -> int:
    """Return the number of the first line from ``first_line`` on that matches ``pattern``, or ``first_line``."""
    texts = enumerate(source.text.splitlines()[first_line - 1 :], first_line)
    return next((number for number, text in texts if re.search(pattern, text)), first_line)


@dataclass(frozen=True, slots=True)
class LineFile:
    """A file whose lines are a keyword and its arguments. ``lines`` has (line number, tokens) for each."""

    source: Source
    node: str | None
    lines: tuple[tuple[int, tuple[str, ...]], ...]

    def at(self, line: int) -> str:
        """Return the location of ``line``."""
        return self.source.at(line)

    def at_word(self, line: int, word: str) -> Location:
        """Return the location of ``word`` in the statement that starts at ``line`` and may continue after it."""
        return self.source.at(_line_of(self.source, line, re.escape(word)))

    def all(self, keyword: str) -> list[tuple[int, tuple[str, ...]]]:
        """Return (line number, arguments) for each line that starts with ``keyword``."""
        return [(line, tokens[1:]) for line, tokens in self.lines if tokens[0].lower() == keyword]


def read_line_file(file: InputFile, has_continuations: bool) -> LineFile:
    """Split a file into tokens. With ``has_continuations``, a trailing backslash continues a line."""
    statements: list[tuple[int, tuple[str, ...]]] = []
    tokens: list[str] = []
    first_line = 0
    for number, line in enumerate([*file.source.text.splitlines(), ""], 1):
        text = line.partition("#")[0].rstrip()
        first_line = first_line if tokens else number
        tokens += text.rstrip("\\").split() if has_continuations else text.split()
        if tokens and not (has_continuations and text.endswith("\\")):
            statements.append((first_line, tuple(tokens)))
            tokens = []
    return LineFile(file.source, file.node, tuple(statements))


def read_sysconfig(file: InputFile) -> LineFile:
    """Parse a file of shell-style ``NAME=value`` lines."""
    assignments = []
    for number, line in enumerate(file.source.text.splitlines(), 1):
        name, sign, value = line.strip().partition("=")
        if sign and not name.startswith("#"):
            assignments.append((number, (name.removeprefix("export ").strip(), value.strip().strip("\"'"))))
    return LineFile(file.source, file.node, tuple(assignments))


def sbd_settings_from_pcs(source: Source) -> LineFile | None:
    """Return the SBD settings that ``pcs stonith sbd enable`` in ``source`` writes, or None without that command."""
    assignments = []
    for first_line, text in logical_lines(source):
        if command := re.search(r"\bpcs\s.*\bsbd\s+enable\b([^;&|#]*)", text):
            pairs = re.findall(r"([\w-]+)=[\"']?([^\s\"']+)", command[1])
            names = {"device": "SBD_DEVICE", "watchdog": "SBD_WATCHDOG_DEV"}
            for name, value in pairs:
                assignments.append(
                    (
                        _line_of(source, first_line, f"{name}="),
                        (names.get(name.lstrip("-"), name.lstrip("-")), value.partition("@")[0]),
                    )
                )
            assignments = assignments or [(first_line, ("SBD_STARTMODE", "always"))]
    return LineFile(source, None, tuple(assignments)) if assignments else None


#: The options with which sbd and pcs set the timeouts in a disk header.
_HEADER_OPTIONS = {
    "watchdog": r"(?:\s-1\s+|\bwatchdog-timeout=)(\d+)",
    "msgwait": r"(?:\s-4\s+|\bmsgwait-timeout=)(\d+)",
}


def sbd_headers_from_commands(source: Source) -> list[tuple[str, dict[str, LocatedValue]]]:
    """Return the SBD disk headers that the commands in ``source`` write, in the form of ``sbd_headers_from_dump``."""
    headers: list[tuple[str, dict[str, LocatedValue]]] = []
    for first_line, text in logical_lines(source):
        if not re.search(r"\bsbd\s.*\bcreate\b|\bsbd\s+device\s+setup\b", text):
            continue
        timeouts = {}
        for name, pattern in _HEADER_OPTIONS.items():
            if match := re.search(pattern, text):
                timeouts[name] = LocatedValue(match[1], source.at(_line_of(source, first_line, pattern)))
        disks = re.findall(r"(?:\s-d\s+|\bdevice=)[\"']?([^\s\"']+)", text) or ["its disk"]
        headers += [(disk, timeouts) for disk in disks]
    return headers


def sbd_headers_from_dump(source: Source) -> list[tuple[str, dict[str, LocatedValue]]]:
    """Parse the output of ``sbd dump``.

    Returns:
        (disk, timeouts) pairs. The timeouts are watchdog, allocate, loop and msgwait, in seconds.
    """
    headers: list[tuple[str, dict[str, LocatedValue]]] = []
    for number, line in enumerate(source.text.splitlines(), 1):
        if match := re.match(r"==\s*Dumping header on disk (\S+)", line):
            headers.append((match[1], {}))
        elif headers and (match := re.match(r"Timeout \((\w+)\)\s*:\s*(\d+)", line)):
            headers[-1][1][match[1]] = LocatedValue(match[2], source.at(number))
    return headers
