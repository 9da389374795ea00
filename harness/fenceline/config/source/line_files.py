"""Files of lines that were handed over (ha.cf, haresources, authkeys, sysconfig, those of sections), and the headers of
SBD's disks."""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass, field

from fenceline.config.source.input_files import InputFile
from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.source import Source


@dataclass(frozen=True, slots=True)
class LocatedValue:
    """A value and where it stands."""

    value: str
    location: str


def _line_of(source: Source, begun: int, pattern: str) -> int:
    """The line that has ``pattern`` in what begins at the line ``begun``, and may go on in those after it."""
    texts = enumerate(source.text.splitlines()[begun - 1:], begun)
    return next((number for number, text in texts if re.search(pattern, text)), begun)


@dataclass(frozen=True, slots=True)
class LineFile:
    """A file of lines: a word and what follows it (ha.cf, haresources, authkeys, sysconfig)."""

    source: Source
    node: str | None
    lines: tuple[tuple[int, tuple[str, ...]], ...]

    def at(self, line: int) -> str:
        """A place in it."""
        return self.source.at(line)

    def at_word(self, line: int, word: str) -> str:
        """The place of ``word`` in what begins at ``line``, and may go on in those after it."""
        return self.source.at(_line_of(self.source, line, re.escape(word)))

    def all(self, word: str) -> list[tuple[int, tuple[str, ...]]]:
        """(line, what follows) of every line that begins with ``word``."""
        return [(line, words[1:]) for line, words in self.lines if words[0].lower() == word]


def read_line_file(one: InputFile, continues: bool) -> LineFile:
    """A file of lines; one of them ``continues`` after a backslash."""
    found: list[tuple[int, tuple[str, ...]]] = []
    words: list[str] = []
    begun = 0
    for number, line in enumerate([*one.source.text.splitlines(), ""], 1):
        text = line.partition("#")[0].rstrip()
        begun = begun if words else number
        words += text.rstrip("\\").split() if continues else text.split()
        if words and not (continues and text.endswith("\\")):
            found.append((begun, tuple(words)))
            words = []
    return LineFile(one.source, one.node, tuple(found))


def read_sysconfig(one: InputFile) -> LineFile:
    """A file of ``NAME=value``, as a shell reads it."""
    found = []
    for number, line in enumerate(one.source.text.splitlines(), 1):
        name, sign, value = line.strip().partition("=")
        if sign and not name.startswith("#"):
            found.append((number, (name.removeprefix("export ").strip(), value.strip().strip("\"'"))))
    return LineFile(one.source, one.node, tuple(found))


def sbd_settings_from_pcs(source: Source) -> LineFile | None:
    """What ``pcs stonith sbd enable`` in ``source`` writes into sysconfig of sbd; None where it is not there."""
    found = []
    for begun, text in logical_lines(source):
        if told := re.search(r"\bpcs\s.*\bsbd\s+enable\b([^;&|#]*)", text):
            pairs = re.findall(r"([\w-]+)=[\"']?([^\s\"']+)", told[1])
            names = {"device": "SBD_DEVICE", "watchdog": "SBD_WATCHDOG_DEV"}
            for name, value in pairs:
                found.append((_line_of(source, begun, f"{name}="), (
                    names.get(name.lstrip("-"), name.lstrip("-")), value.partition("@")[0])))
            found = found or [(begun, ("SBD_STARTMODE", "always"))]
    return LineFile(source, None, tuple(found)) if found else None


#: How the times of a disk's header are called where it is written: by sbd itself, and by pcs.
_HEADER_OPTIONS = {"watchdog": r"(?:\s-1\s+|\bwatchdog-timeout=)(\d+)", "msgwait": r"(?:\s-4\s+|\bmsgwait-timeout=)(\d+)"}


def sbd_headers_from_commands(source: Source) -> list[tuple[str, dict[str, LocatedValue]]]:
    """What commands write into the headers of SBD's disks, as ``sbd_headers_from_dump`` has it."""
    found: list[tuple[str, dict[str, LocatedValue]]] = []
    for begun, text in logical_lines(source):
        if not re.search(r"\bsbd\s.*\bcreate\b|\bsbd\s+device\s+setup\b", text):
            continue
        told = {}
        for word, pattern in _HEADER_OPTIONS.items():
            if match := re.search(pattern, text):
                told[word] = LocatedValue(match[1], source.at(_line_of(source, begun, pattern)))
        disks = re.findall(r"(?:\s-d\s+|\bdevice=)[\"']?([^\s\"']+)", text) or ["its disk"]
        found += [(disk, told) for disk in disks]
    return found


def sbd_headers_from_dump(source: Source) -> list[tuple[str, dict[str, LocatedValue]]]:
    """[(disk, {watchdog, allocate, loop, msgwait: s})] of what ``sbd dump`` printed."""
    found: list[tuple[str, dict[str, LocatedValue]]] = []
    for number, line in enumerate(source.text.splitlines(), 1):
        if match := re.match(r"==\s*Dumping header on disk (\S+)", line):
            found.append((match[1], {}))
        elif found and (match := re.match(r"Timeout \((\w+)\)\s*:\s*(\d+)", line)):
            found[-1][1][match[1]] = LocatedValue(match[2], source.at(number))
    return found


@dataclass(frozen=True, slots=True)
class IniFile:
    """A file of ``[section]`` and ``word = value``. ``told``: {(section, word): (value, its place)}; ``heads``:
    {section: its place}"""

    file: InputFile
    options: dict[tuple[str, str], tuple[str, str]] = field(default_factory=dict)
    sections: dict[str, str] = field(default_factory=dict)


@functools.lru_cache(maxsize=64)  # many rules ask for the same file
def read_ini(file: InputFile) -> IniFile:
    """``file``; words in small letters, a later one takes an earlier one's place."""
    found, section = IniFile(file), ""
    for number, line in enumerate(file.source.text.splitlines(), 1):
        if match := re.match(r"\s*\[(.+?)\]", line):
            section = match[1].lower()
            found.sections.setdefault(section, file.source.at(number))
        elif match := re.match(r"\s*([^#;=\s][^=]*?)\s*=\s*(.*?)\s*(?:\s#.*)?$", line):
            found.options[section, " ".join(match[1].lower().split())] = match[2].strip("\"'"), file.source.at(number)
    return found
