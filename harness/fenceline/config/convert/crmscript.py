"""What a text says to ``crm configure``, statement by statement: that of ``crm configure show``, a file of commands,
or a shell script that calls it (``crm configure primitive ...``, a here-document, a file that it writes)."""

from __future__ import annotations

import itertools
import re
import shlex
from collections.abc import Sequence

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.convert.crmends import OPTIONS
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.inputs.unknown_values import drop_unknown_pairs
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX
from fenceline.config.convert.shell import read_shell, without_unknown
from fenceline.config.convert.shellvalues import UNKNOWN, Status, is_known
from fenceline.config.formats.source import JoinedSource, Source

#: Of crm's own shell: what it does with a configuration says nothing of it.
_SHELL = ("commit", "exit", "quit", "bye", "end", "up", "cd", "configure", "verify", "show", "save", "load", "erase",
          "edit", "refresh", "upgrade", "cib", "ptest", "simulate", "status", "schema")
_WITH_VALUE = ("-c", "-D", "--cib", "--display", "-H")
_CALLS = re.compile(rf"^\s*{HISTORY_PREFIX}?(?:sudo\s+(?:-\w+\s+)*)?(?:/\S*/)?crm\s", re.MULTILINE)
_PROMPT = re.compile(r"crm\([^)]*\)\w*#\s*")
_BEFORE = re.compile(r"crm\([^)]*\)\w*#\s*|(?:\S*[\w~\]:/ ]*[#$]\s+)?(?:sudo\s+)?(?:/\S*/)?crm\s+(?=configure\b)")
_STATEMENT = re.compile(r"(?:node|primitive|rsc_template|group|modgroup|clone|ms|master|bundle|location|colocation|"
                        r"order|property|rsc_defaults|op_defaults|monitor|alert|fencing_topology|rsc_ticket|tag|set)\s")
#: Commands of crm that look only, or start and stop what runs.
_LOOKS = re.compile(r"(?:status|ra|cluster|history|report|help|options|site|corosync|script|"
                    r"resource\s+(?:status|list|show|cleanup|refresh|start|restart|clear|unmove|unmigrate|unban|trace|"
                    r"locate|constraints|scores)|node\s+(?:list|show|status|online|ready|attribute|utilization)|"
                    r"cib\s+\w+|configure\s+(?:show|verify|save|edit|schema|erase))\b|$")
#: Commands of crm's node and resource levels that leave an attribute behind.
_SETS = {"node": {"standby": "standby=on", "online": "standby=off", "maintenance": "maintenance=on",
                  "ready": "maintenance=off"},
         "resource": {"stop": "target-role=Stopped", "start": "target-role=Started", "manage": "is-managed=true",
                      "unmanage": "is-managed=false", "maintenance": "maintenance=true"}}
#: Statements of options: said several times they are one.
#: Statements that say something without each single one of their options.
_WITH_PAIRS = ("primitive", "rsc_template", *OPTIONS)
#: Commands of crm's resource level that leave a constraint behind.
_MOVES = {"move": ("cli-prefer-{0}", "inf"), "migrate": ("cli-prefer-{0}", "inf"),
          "ban": ("cli-ban-{0}-on-{1}", "-inf")}


def _calls(source: Source) -> bool:
    """Whether it is a script that calls crm, not what crm itself reads."""
    return source.text.startswith("#!") or bool(_CALLS.search(source.text))


def statements(source: Source, draft: Draft | None = None) -> list[tuple[int, str]]:
    """[(line, text)] of ``source``, each in one line. What a script calls otherwise is a note of ``draft``."""
    if isinstance(source, JoinedSource) and len({_calls(part) for part in source.parts}) > 1:
        found, before = [], 0  # what crm shows, and scripts that call it
        for part in source.parts:
            found += [(before + number, text) for number, text in statements(part, draft)]
            before += len(part.text.splitlines())
        return found
    reader = _Script(source, draft)
    if not source.text.startswith("#!") and _PROMPT.search(source.text):
        for number, text in logical_lines(source):  # copied from crm's own shell, with its answers
            if _BEFORE.match(text) or _STATEMENT.match(text):
                reader.take(number, _BEFORE.sub("", text, count=1))
        return reader.found
    if _calls(source):
        read_shell(source, reader)
        for text in () if reader.found else reader.files.values():  # it writes what somebody loads by hand
            if any(_STATEMENT.match(line) for _, line in text):
                reader.command(text[0][0], ["crm", "configure"], text)
        return sorted(reader.found, key=lambda one: one[0])
    for number, text in logical_lines(source):
        match = _BEFORE.match(text)
        reader.take(number, text[match.end():] if match else text)
    return reader.found


def with_members(told: list[tuple[int, str]], members: Sequence[str]) -> list[tuple[int, str]]:
    """``told``, with a statement for each of the ``members`` where commands say something of a node, and another file
    lists them."""
    line = next((number for number, text in told if text.startswith("crm node ")), None)
    if line is None or any(text.startswith("node ") for _, text in told):
        return told
    return [*((line, f"node {name}") for name in members), *told]


def once(told: Sequence[tuple[int, str]]) -> list[tuple[int, str]]:
    """``told`` as crmsh loads it, which takes each thing once: what a later command adds is in the first statement."""
    found: list[tuple[int, str]] = []
    for number, text in told:
        words = text.split()
        tag, *rest = words
        part = ""
        if tag in OPTIONS:
            name = rest[0] if rest[0].endswith(":") or rest[0].startswith("$id=") else ""
            at = next((index for index, (_, other) in enumerate(found) if other.split()[0] == tag and (
                not name or name in other.split()[1:2])), None)
            text = text.partition(name or tag)[2].strip() if at is not None else text
        elif tag == "crm":
            at = next((index for index, (_, other) in enumerate(found) if words[2] in (
                other.split()[1:3] if words[1] == "node" else other.split()[1:2])), None)
            part, text = {"node": " attributes", "resource": " meta"}[words[1]], words[3]
            if at is None:
                continue
        else:
            at = None
        if at is None:
            found.append((number, text))
            continue
        line, before = found[at]
        for pair in re.findall(r"(\S+?)=", text):
            before = re.sub(rf"""\s{re.escape(pair)}=("[^"]*"|'[^']*'|\S*)""", "", before)
        found[at] = line, f"{before}{part} {text}"
    return found


class _Script:
    """What takes a script's commands; see ``shellcontrol.Reader``."""

    commands = frozenset({"crm"})

    def __init__(self, source: Source, draft: Draft | None) -> None:
        self._source, self._draft = source, draft
        self.files: dict[str, list[tuple[int, str]]] = {}
        self.found: list[tuple[int, str]] = []

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """One call of crm, or what its own shell reads."""
        words = _without_options(words[1:])
        if words[:1] == ["?"] or words[:2] == ["configure", "show"] or words[:2] in (["resource", "status"],
                                                                                     ["resource", "show"]):
            name = next((word for word in words[1 if words[0] == "?" else 2:] if not word.startswith("-")), "")
            there = any(name in text.split()[1:2] for _, text in self.found)
            return Status.YES if there or not name else Status.NO
        if words[:2] == ["configure", "load"] and (text or words[-1] in self.files):
            text, words = text or self.files[words[-1]], ["configure"]
        if words == ["configure", "edit"] and text:
            words = ["configure"]  # with an editor that takes what it reads
        if words in ([], ["configure"]):
            for number, told in _joined(text):
                self.take(number, told)
        elif words[0] == "configure":
            # the whole of it as one word, or as many
            said = words[1] if len(words) == 2 and " " in words[1] else " ".join(map(_quoted, words[1:]))
            self.take(line, said)
        elif words[0] == "resource" and words[1] in _MOVES and len(words) > 3:
            name, score = _MOVES[words[1]]
            self.take(line, f"location {name.format(*words[2:])} {words[2]} {score}: {words[3]}")
        elif words[1:2] and (pair := _SETS.get(words[0], {}).get(words[1])):
            names = [word for word in words[2:] if word not in ("reboot", "forever", "on", "true")]
            known = [name for name in names if is_known(name)]
            self.found += [(line, f"crm {words[0]} {name} {pair}") for name in known]
            if not known or known != names:
                self._note(line, f"crm {' '.join(words[:2])}: not read: on which node it is run nobody knows")
        elif not _LOOKS.match(" ".join(words)):
            self._note(line, f"crm {' '.join(words[:4])}: not read")
        return Status.YES

    def take(self, number: int, text: str) -> None:
        """One statement of crm configure."""
        text = UNKNOWN.sub(lambda match: f"${match[1]}" if match[1] in ("id", "role") else match[0], text)
        words = text.split()
        if not words or words[0].startswith("#"):
            return
        if words[0] in _WITH_PAIRS:
            text, left = drop_unknown_pairs(text)
            for pair in left:
                self._note(number, f"{' '.join(words[:2])}: {pair}: a variable that is not known: not read")
        if not is_known(text):
            self._note(number, f"{without_unknown(' '.join(words[:2]))}: the variable {UNKNOWN.search(text)[1]} is not "
                               "known: not read")
        elif words[:1] == ["configure"] and len(words) > 1:
            self.take(number, text.partition("configure")[2].strip())
        elif words[:1] == ["set"] and len(words) == 3 and "." in words[1]:
            self.found.append((number, text))
        elif words[0] == "load":
            self._note(number, f"{shlex.quote(text)}: hand that file over as well")
        elif words[0] not in _SHELL:
            self.found.append((number, text))

    def unread(self, line: int, text: str, why: str) -> None:
        """Says what depends on something."""
        words = text.split()
        if not _LOOKS.match(" ".join(words[words.index("crm") + 1:] if "crm" in words else words)):
            shown = itertools.takewhile(lambda word: "=" not in word and not word.startswith("-"), words[:6])
            self._note(line, f"{' '.join(shown)} ...: not read: {why}; write it out")

    def _note(self, number: int, text: str) -> None:
        if self._draft is not None:
            self._draft.note(self._source.at(number), text)


def _without_options(words: list[str]) -> list[str]:
    while words and words[0].startswith("-"):
        words = words[2:] if words[0] in _WITH_VALUE else words[1:]
    return words


def _quoted(word: str) -> str:
    """``word`` as crm reads it."""
    return f'"{word}"' if re.search(r"\s", word) or not word else word


def _joined(text: Sequence[tuple[int, str]]) -> list[tuple[int, str]]:
    """The lines of ``text``, continued ones joined."""
    found: list[tuple[int, str]] = []
    goes_on = False
    for number, line in text:
        part = line.strip()
        if goes_on:
            found[-1] = (found[-1][0], f"{found[-1][1]} {part.removesuffix(chr(92)).strip()}")
        elif part and not part.startswith("#"):
            found.append((number, part.removesuffix("\\").strip()))
        goes_on = part.endswith("\\") and bool(found)
    return found
