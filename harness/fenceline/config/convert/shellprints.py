"""What commands print that only print, and what filters make of it: as far as a shell script's values need them."""

from __future__ import annotations

import itertools
import re
import shlex
from collections.abc import Collection, Sequence
from itertools import count
from pathlib import PurePosixPath

from fenceline.config.formats.cib.builder import Word, line_of
from fenceline.config.convert.shellpatterns import with_classes

_SPEC = re.compile(r"%(%|(-?0?\d{0,3})([sdi]))")
_ESCAPES = {"n": "\n", "t": "\t", "\\": "\\", "r": "", "'": "'", '"': '"'}
_CASES = {("[:upper:]", "[:lower:]"): str.lower, ("A-Z", "a-z"): str.lower, ("[:lower:]", "[:upper:]"): str.upper,
          ("a-z", "A-Z"): str.upper}


def unescaped(text: str) -> str:
    """``text`` with its ``\\n`` and ``\\t``."""
    return re.sub(r"\\([nt\\r'\"])", lambda match: _ESCAPES[match[1]], text)


def formatted(words: list[str]) -> str:
    """What ``printf`` prints of its format and what follows it: once more for as long as something follows."""
    form, *rest = [unescaped(words[0]), *words[1:]] if words else [""]
    takes = sum(match[1] != "%" for match in _SPEC.finditer(form))
    found = ""
    for _ in count():
        def one(match: re.Match[str]) -> str:
            if match[1] == "%":
                return "%"
            word = rest.pop(0) if rest else ""
            if match[3] == "s":
                return f"%{match[2]}s" % word
            return f"%{match[2]}d" % int(word or "0") if re.fullmatch(r"-?\d*", word) else word
        found += _SPEC.sub(one, form)
        if not rest or not takes:
            return found
    return found


def printed(words: list[str]) -> str | None:
    """What a command prints that only prints; None: it does more than that, or nobody knows."""
    name, *rest = words or [""]
    if name == "echo":
        told = [word for index, word in enumerate(rest) if index or word not in ("-e", "-n")]
        return unescaped(" ".join(told)) if rest[:1] == ["-e"] else " ".join(told)
    if name == "printf":
        return formatted(rest[1:] if rest[:1] == ["--"] else rest)
    if name in ("basename", "dirname") and len(rest) in (1, 2):
        path = PurePosixPath(rest[0])
        return str(path.parent) if name == "dirname" else path.name.removesuffix("".join(rest[1:]))
    is_wide = name == "seq" and rest[:1] == ["-w"]
    rest = rest[1:] if is_wide else rest
    if name == "seq" and rest and all(re.fullmatch(r"\d{1,4}", word) for word in rest):
        first, *step, last = [1, *map(int, rest)] if len(rest) == 1 else list(map(int, rest))
        width = len(str(last)) if is_wide else 0
        return "\n".join(f"{one:0{width}}" for one in range(first, last + 1, step[0] if step and step[0] else 1))
    return None


def filtered(words: list[str], text: str) -> str | None:
    """What a filter makes of ``text``: cut, tr, awk that prints a field, a plain s/// or /x/d of sed, grep, sort,
    uniq, head and tail; None: nobody knows."""
    name, *rest = words or [""]
    told = " ".join(rest)
    lines = text.splitlines()
    if name == "cut" and (match := re.fullmatch(r"(?:-d ?(.) )?-f ?(\d+)(?: -d ?(.))?", told)):
        return "\n".join(_field(line, match[1] or match[3] or "\t", int(match[2])) for line in lines)
    if name == "awk" and (match := re.fullmatch(r"(?:-F ?(\S) )?\{ ?print \$(\d+);? ?\}", told)):
        return "\n".join(_field(line, match[1], int(match[2])) for line in lines)
    if name == "tr" and len(rest) == 2:
        rest = [unescaped(word) for word in rest]
        if rest[0] == "-d":
            return "".join(one for one in text if one not in rest[1])
        if change := _CASES.get((rest[0], rest[1])):
            return change(text)
        return text.replace(*rest) if len(rest[0]) == len(rest[1]) == 1 else None
    if name == "sed" and (match := re.fullmatch(
            r"(?:-e )?s([/|,#])((?:[^\\+?(){}|]|\\\.)*?)\1((?:[^\\&]|\\[^\w\\]|\\_)*?)\1(g?)", told)):
        try:
            plain = re.sub(r"\\(.)", r"\1", match[3])
            return "\n".join(re.sub(match[2], lambda _: plain, line, count=0 if match[4] else 1) for line in lines)
        except re.error:
            return None
    if name == "wc" and rest in (["-l"], ["-w"]):
        return str(len(lines if rest == ["-l"] else text.split()))
    if name in ("sort", "uniq", "tac") and all(re.fullmatch("-[urV]+", word) for word in rest):
        lines = sorted(lines) if name == "sort" else lines
        lines = list(dict.fromkeys(lines)) if name == "uniq" or "u" in told else lines
        return "\n".join(reversed(lines) if name == "tac" or "r" in told else lines)
    if name == "sed" and re.fullmatch(r"(/[^/]+/d;? *)+", told):
        return _without(lines, re.findall(r"/([^/]+)/d", told), is_extended=False)
    if name in ("grep", "egrep") and (match := re.fullmatch(r"(-[vE]+ )*(?:-e )?(.+)", told)) and len(
            [word for word in rest if not word.startswith("-")]) == 1:
        options = told[:match.start(2)]
        left = _without(lines, [match[2]], name == "egrep" or "E" in options)
        return left if left is None or "v" in options else "\n".join(line for line in lines if line not in
                                                                     left.splitlines())
    if name in ("head", "tail") and (match := re.fullmatch(r"-(?:n ?)?(\d{1,4})", told)) and int(match[1]):
        return "\n".join(lines[:int(match[1])] if name == "head" else lines[-int(match[1]):])
    return text if name == "cat" and not rest else None


def _without(lines: list[str], shapes: list[str], is_extended: bool) -> str | None:
    """``lines`` but for those in which one of ``shapes`` is."""
    if not is_extended:  # a backslash makes brackets of them there
        shapes = [re.sub(r"\\([(){}|+?])|([(){}|+?])", lambda match: match[1] or f"\\{match[2]}", one)
                  for one in shapes]
    try:
        return "\n".join(line for line in lines if not any(re.search(with_classes(one), line) for one in shapes))
    except re.error:
        return None


def of_xargs(words: Sequence[str], lines: Sequence[str]) -> list[list[str]]:
    """The commands that ``xargs`` runs on ``lines``."""
    rest, told = list(words[1:]), dict[str, str]()
    while rest and (match := re.fullmatch(r"-([nLIPds])(.*)|-\w+|--[\w-]+(=.*)?", rest[0])):
        del rest[0]
        if match[1]:
            told[match[1]] = match[2] or (rest.pop(0) if rest else "")
    if "I" in told:
        return [[word.replace(told["I"], line.strip()) for word in rest] for line in lines]
    if "L" in told:
        return [[*rest, *line.split()] for line in lines]
    every = [word for line in lines for word in line.split(told.get("d"))]
    size = int(told["n"]) if told.get("n", "").isdigit() and int(told["n"]) else len(every) or 1
    return [[*rest, *every[first:first + size]] for first in range(0, len(every), size)]


def _field(line: str, by: str | None, number: int) -> str:
    """The field ``number`` of a line, as cut and awk count."""
    if number == 0 or (by and by not in line):
        return line
    return "".join(line.split(by)[number - 1:number])


#: What follows pcs or crm where it is called, and not installed or looked for.
_CALLED = ("configure", "resource", "stonith", "constraint", "property", "cluster", "quorum", "node", "alert", "tag",
           "-f", "-F", "--force")


def handed_on(words: Sequence[str], text: Sequence[tuple[int, str]], commands: Collection[str],
              ) -> list[tuple[list[Word], Sequence[tuple[int, str]]]]:
    """The ``commands`` that another command hands on, to a machine or a shell, each with the text that it reads: as its
    own last words (timeout 60 pcs ...), as one word (ssh HOST "pcs ...; pcs ..."), or, where there is none of these, as
    the ``text`` that it reads itself."""
    begins = next((index for index, word in enumerate(words) if index and word.rpartition("/")[2] in commands
                   and words[index + 1:index + 2] and words[index + 1] in _CALLED), None)
    if begins is not None:
        return [(list(words[begins:]), text)]
    said = [(line_of(word, 1), word) for word in words[-1:] if re.search(r"\s", word)]
    if not said and words[:1] and words[0].rpartition("/")[2] in ("ssh", "sshpass", "bash", "sh"):
        for number, one in text:
            if said and said[-1][1].endswith("\\"):
                said[-1] = (said[-1][0], said[-1][1][:-1] + one)
            else:
                said.append((number, one))
        text = ()
    found: list[tuple[list[Word], Sequence[tuple[int, str]]]] = []
    for line, one in said:
        if not any(re.search(rf"(^|[\s/;&|]){name}\s+(-|\w)", one) for name in commands):
            continue
        lexer = shlex.shlex(one, posix=True, punctuation_chars=";&|")
        lexer.whitespace_split = True
        try:
            parts = list(lexer)
        except ValueError:  # a quotation mark that is closed in another line
            continue
        for is_end, told in itertools.groupby(parts, key=lambda part: not part.strip(";&|")):
            found += [([Word(word, line) for word in told], text)] if not is_end else []
    return [one for one in found if any(word.rpartition("/")[2] in commands for word in one[0])]
