"""Reads the configuration of a running keepalived, as that has read it. No command here changes anything."""

from __future__ import annotations

import posixpath
import re
import shlex
from collections.abc import Iterator, Sequence

from fenceline.attach.keepalived_syntax import INCLUDE, LineReader, include_patterns
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import AttachError
from fenceline.core.terminal import one_line

_DEFAULT_FILE = "/etc/keepalived/keepalived.conf"
_PRINT_ARGUMENTS = "pid=$(pgrep -ox keepalived) && cat /proc/$pid/cmdline; true"
#: Prints the name and the text of each file that the pattern $2 matches from the folder $1, each followed by a NUL.
#: keepalived skips all but regular files that are not executable (check_glob_file in its lib/parser.c).
_PRINT_MATCHES = r"""
LC_ALL=C IFS=
cd -- "$1" || exit
for file in $2; do
    [ -f "$file" ] && [ ! -x "$file" ] || continue
    printf '%s\0' "$file"; tr -d '\0' <"$file" || exit; printf '\0'
done
"""
#: The short options of keepalived(8) without a value, which may precede another one in the same word.
_FLAGS = "[lndDRPCVXITBxeG]*"
_MAX_DEPTH, _MAX_INCLUDES, _MAX_CHARACTERS = 16, 1000, 16 << 20


def read_keepalived_conf(session: RelaySession) -> str:
    """Return the configuration of the director of ``session`` as one text.

    It has the included files in their places, parameters replaced, and only the conditional lines for this director.

    Raises:
        FencelineError: If a file cannot be read, or the files include each other or are too large.
    """
    arguments = session.run(_PRINT_ARGUMENTS).out.split("\0")
    path = posixpath.join("/", _option(arguments, "f", "use-file") or _DEFAULT_FILE)
    config_id = _option(arguments, "i", "config-id") or session.run("uname -n").out.strip().partition(".")[0]
    lines = _Reader(session, config_id).lines(path, session.run(f"cat {shlex.quote(path)}").out, depth=0)
    return "".join(f"{line}\n" for line in lines)


def _option(arguments: Sequence[str], letter: str, name: str) -> str:
    """Return the last value of an option in keepalived's ``arguments``, or ""."""
    value = ""
    for word, next_word in zip(arguments, [*arguments[1:], ""], strict=True):
        if match := re.fullmatch(rf"(?:--{name}(?:=|$)|-{_FLAGS}{letter})(.*)", word):
            value = match[1] or next_word
    return value


class _Reader:
    """Follows the includes on the director of ``session``."""

    def __init__(self, session: RelaySession, config_id: str) -> None:
        self._session = session
        self._include_count = self._character_count = 0
        self._line_reader = LineReader(config_id, self._spend)
        self._line_reader.parameters["_INSTANCE"] = config_id

    def lines(self, path: str, text: str, depth: int) -> Iterator[str]:
        """Yield the lines of the file ``path``, which has ``text`` and was reached through ``depth`` includes."""
        folder = posixpath.dirname(path)
        for number, raw_line in enumerate(text.splitlines(), 1):
            location = one_line(f"{path}:{number}")
            self._line_reader.parameters["_PWD"] = folder
            line = self._line_reader.read(raw_line, location)
            if (include := INCLUDE.match(line)) is None:
                yield line
                continue
            patterns = include_patterns(line, location)
            files = [file for pattern in patterns for file in self._matches(folder, pattern, depth, location)]
            yield f"{include['block'] or ''}# {line[include.start('directive') :]}"
            if not files:  # such an include stays, because includea and its like then keep keepalived from starting
                yield from (f"{include['directive']} {posixpath.join(folder, pattern)}" for pattern in patterns)
            for name, included in files:
                included_path = posixpath.join(folder, name)
                yield f"# begin of {one_line(included_path)}"
                yield from self.lines(included_path, included, depth + 1)
                yield f"# end of {one_line(included_path)}"

    def _matches(self, folder: str, pattern: str, depth: int, location: str) -> Iterator[tuple[str, str]]:
        self._include_count += 1
        if depth >= _MAX_DEPTH or self._include_count > _MAX_INCLUDES:
            raise AttachError(
                f"{location}: the files of {self._session.node} include each other, or have more than "
                f"{_MAX_INCLUDES} includes: include each file only once"
            )
        output = self._session.run(shlex.join(["sh", "-c", _PRINT_MATCHES, "sh", folder, pattern])).out
        self._spend(len(output), location)
        fields = output.split("\0")
        return zip(fields[::2], fields[1::2], strict=False)

    def _spend(self, count: int, location: str) -> None:
        self._character_count += count
        if self._character_count > _MAX_CHARACTERS:
            raise AttachError(
                f"{location}: the configuration of {self._session.node} is too large: check what it includes"
            )
