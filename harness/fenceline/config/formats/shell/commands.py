"""Emulate simple printing commands, filters and wrappers, to read a cluster's set-up script without running it."""

from __future__ import annotations

import itertools
import re
import shlex
from collections.abc import Collection, Sequence
from itertools import count
from pathlib import PurePosixPath

from fenceline.config.formats.cib.builder import Word, line_of
from fenceline.config.formats.shell.patterns import translate_posix_classes

#: A conversion in a printf format. The groups are everything after the %, the width and the type.
_SPEC = re.compile(r"%(%|(-?0?[0-9]{0,3})([sdi]))")
_ESCAPES = {"n": "\n", "t": "\t", "\\": "\\", "r": "", "'": "'", '"': '"'}
_CASES = {
    ("[:upper:]", "[:lower:]"): str.lower,
    ("A-Z", "a-z"): str.lower,
    ("[:lower:]", "[:upper:]"): str.upper,
    ("a-z", "A-Z"): str.upper,
}


def unescape(text: str) -> str:
    r"""Interpret backslash escapes such as ``\n`` and ``\t``."""
    return re.sub(r"\\([nt\\r'\"])", lambda match: _ESCAPES[match[1]], text)


def _printf(words: list[str]) -> str:
    """Return the output of ``printf``. The format is reused while arguments remain."""
    format_string, *rest = [unescape(words[0]), *words[1:]] if words else [""]
    field_count = sum(match[1] != "%" for match in _SPEC.finditer(format_string))
    output = ""
    for _ in count():

        def fill_field(match: re.Match[str]) -> str:
            if match[1] == "%":
                return "%"
            word = rest.pop(0) if rest else ""
            if match[3] == "s":
                return f"%{match[2]}s" % word
            return f"%{match[2]}d" % int(word or "0") if re.fullmatch(r"(-?\d+)?", word) else word

        output += _SPEC.sub(fill_field, format_string)
        if not rest or not field_count:
            return output
    return output


def command_output(words: list[str]) -> str | None:
    """Return the output of echo, printf, basename, dirname or seq, or None for any other command."""
    name, *rest = words or [""]
    if name == "echo":
        arguments = [word for index, word in enumerate(rest) if index or word not in ("-e", "-n")]
        return unescape(" ".join(arguments)) if rest[:1] == ["-e"] else " ".join(arguments)
    if name == "printf":
        return _printf(rest[1:] if rest[:1] == ["--"] else rest)
    if name in ("basename", "dirname") and len(rest) in (1, 2):
        path = PurePosixPath(rest[0])
        return str(path.parent) if name == "dirname" else path.name.removesuffix("".join(rest[1:]))
    is_wide = name == "seq" and rest[:1] == ["-w"]
    rest = rest[1:] if is_wide else rest
    if name == "seq" and rest and all(re.fullmatch(r"\d{1,4}", word) for word in rest):
        first, *step, last = [1, *map(int, rest)] if len(rest) == 1 else list(map(int, rest))
        width = len(str(last)) if is_wide else 0
        return "\n".join(f"{number:0{width}}" for number in range(first, last + 1, step[0] if step and step[0] else 1))
    return None


def apply_filter(words: list[str], text: str) -> str | None:
    """Return the output of a filter for the input ``text``, or None if the filter is not supported.

    Simple uses of cat, cut, tr, awk, sed, wc, grep, sort, uniq, tac, head and tail are supported.
    """
    name, *rest = words or [""]
    arguments = " ".join(rest)
    lines = text.splitlines()
    if name == "cut" and (match := re.fullmatch(r"(?:-d ?(.) )?-f ?(\d+)(?: -d ?(.))?", arguments)):
        return "\n".join(_field(line, match[1] or match[3] or "\t", int(match[2])) for line in lines)
    if name == "awk" and (match := re.fullmatch(r"(?:-F ?(\S) )?\{ ?print \$(\d+);? ?\}", arguments)):
        return "\n".join(_field(line, match[1], int(match[2])) for line in lines)
    if name == "tr" and len(rest) == 2:
        rest = [unescape(word) for word in rest]
        if rest[0] == "-d":
            return "".join(character for character in text if character not in rest[1])
        if change := _CASES.get((rest[0], rest[1])):
            return change(text)
        return text.replace(rest[0], rest[1]) if len(rest[0]) == len(rest[1]) == 1 else None
    # s/PATTERN/REPLACEMENT/[g], with a pattern that means the same in Python and no back references
    if name == "sed" and (
        match := re.fullmatch(
            r"(?:-e )?s([/|,#])((?:[^\\+?(){}|]|\\\.)*?)\1((?:[^\\&]|\\[^\w\\]|\\_)*?)\1(g?)", arguments
        )
    ):
        try:
            replacement = re.sub(r"\\(.)", r"\1", match[3])
            return "\n".join(
                re.sub(match[2], lambda _: replacement, line, count=0 if match[4] else 1) for line in lines
            )
        except re.error:
            return None
    if name == "wc" and rest in (["-l"], ["-w"]):
        return str(len(lines if rest == ["-l"] else text.split()))
    if name in ("sort", "uniq", "tac") and all(re.fullmatch("-[urV]+", word) for word in rest):
        lines = sorted(lines) if name == "sort" else lines
        lines = list(dict.fromkeys(lines)) if name == "uniq" or "u" in arguments else lines
        return "\n".join(reversed(lines) if name == "tac" or "r" in arguments else lines)
    if name == "sed" and re.fullmatch(r"(/[^/]+/d;? *)+", arguments):
        return _drop_matching(lines, re.findall(r"/([^/]+)/d", arguments), is_extended=False)
    if (
        name in ("grep", "egrep")
        and (match := re.fullmatch(r"(-[vE]+ )*(?:-e )?(.+)", arguments))
        and len([word for word in rest if not word.startswith("-")]) == 1
    ):
        options = arguments[: match.start(2)]
        unmatched = _drop_matching(lines, [match[2]], name == "egrep" or "E" in options)
        return (
            unmatched
            if unmatched is None or "v" in options
            else "\n".join(line for line in lines if line not in unmatched.splitlines())
        )
    if name in ("head", "tail") and (match := re.fullmatch(r"-(?:n ?)?(\d{1,4})", arguments)) and int(match[1]):
        return "\n".join(lines[: int(match[1])] if name == "head" else lines[-int(match[1]) :])
    return text if name == "cat" and not rest else None


def _drop_matching(lines: list[str], patterns: list[str], is_extended: bool) -> str | None:
    """Return the ``lines`` that match none of ``patterns``, or None if a pattern is invalid."""
    if not is_extended:  # in a basic regular expression, these characters are special only after a backslash
        patterns = [
            re.sub(r"\\([(){}|+?])|([(){}|+?])", lambda match: match[1] or f"\\{match[2]}", regex) for regex in patterns
        ]
    try:
        return "\n".join(
            line for line in lines if not any(re.search(translate_posix_classes(regex), line) for regex in patterns)
        )
    except re.error:
        return None


def xargs_commands(words: Sequence[str], lines: Sequence[str]) -> list[list[str]]:
    """Return the commands that ``xargs`` runs for the input ``lines``."""
    rest, options = list(words[1:]), dict[str, str]()
    while rest and (match := re.fullmatch(r"-([nLIPds])(.*)|-\w+|--[\w-]+(=.*)?", rest[0])):
        del rest[0]
        if match[1]:
            options[match[1]] = match[2] or (rest.pop(0) if rest else "")
    if "I" in options:
        return [[word.replace(options["I"], line.strip()) for word in rest] for line in lines]
    if "L" in options:
        return [[*rest, *line.split()] for line in lines]
    items = [word for line in lines for word in line.split(options.get("d"))]
    size = int(options["n"]) if options.get("n", "").isdecimal() and int(options["n"]) else len(items) or 1
    return [[*rest, *items[first : first + size]] for first in range(0, len(items), size)]


def _field(line: str, separator: str | None, number: int) -> str:
    """Return field ``number`` of ``line``, counted as cut and awk do."""
    if number == 0 or (separator and separator not in line):
        return line
    return "".join(line.split(separator)[number - 1 : number])


#: Words after pcs or crm that show that it is being called, as opposed to installed or looked up.
_SUBCOMMANDS = (
    "configure",
    "resource",
    "stonith",
    "constraint",
    "property",
    "cluster",
    "quorum",
    "node",
    "alert",
    "tag",
    "-f",
    "-F",
    "--force",
)


def wrapped_commands(
    words: Sequence[str],
    text: Sequence[tuple[int, str]],
    commands: Collection[str],
) -> list[tuple[list[str], Sequence[tuple[int, str]]]]:
    """Return the calls of ``commands`` that a wrapper runs, each with its standard input.

    The call may be the wrapper's last arguments (``timeout 60 pcs ...``), one argument (``ssh HOST "pcs ...; pcs
    ..."``), or the wrapper's standard input ``text``, which is a list of (line number, line).
    """
    start = next(
        (
            index
            for index in range(1, len(words) - 1)
            if words[index].rpartition("/")[2] in commands and words[index + 1] in _SUBCOMMANDS
        ),
        None,
    )
    if start is not None:
        return [(list(words[start:]), text)]
    scripts = [(line_of(word, 1), word) for word in words[-1:] if re.search(r"\s", word)]
    if not scripts and words[:1] and words[0].rpartition("/")[2] in ("ssh", "sshpass", "bash", "sh"):
        for number, script in text:
            if scripts and scripts[-1][1].endswith("\\"):
                scripts[-1] = (scripts[-1][0], scripts[-1][1][:-1] + script)
            else:
                scripts.append((number, script))
        text = ()
    calls: list[tuple[list[str], Sequence[tuple[int, str]]]] = []
    for line, script in scripts:
        if not any(re.search(rf"(^|[\s/;&|]){name}\s+(-|\w)", script) for name in commands):
            continue
        lexer = shlex.shlex(script, posix=True, punctuation_chars=";&|")
        lexer.whitespace_split = True
        try:
            parts = list(lexer)
        except ValueError:  # the quotation mark is closed on another line
            continue
        for is_end, group in itertools.groupby(parts, key=lambda part: not part.strip(";&|")):
            calls += [([Word(word, line) for word in group], text)] if not is_end else []
    return [call for call in calls if any(word.rpartition("/")[2] in commands for word in call[0])]
