"""What is known of a text of which a script takes some values from the machine: the rest of it counts, and each of
these values is said."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from fenceline.config.convert.kinds import kind_of
from fenceline.config.convert.names import identifier
from fenceline.config.convert.shell import without_unknown
from fenceline.config.convert.shellvalues import UNKNOWN, is_known
from fenceline.config.convert.source import Source, Spliced

#: Whose values are no more than names: any other one does as well.
_NAMES = re.compile(r"(node|name|ring\d+_addr|host|router_id|lvs_id|interface|unicast_\w+|ucast|bcast|group|on)\b")
#: What decides who wins, and is somebody's anyway: keepalived's own default says that least.
_INSTEAD = {"priority": "100"}
#: Without which a device fences others than it should.
_WHOSE = ("pcmk_host_list", "pcmk_host_map")
_ATTRIBUTE = re.compile(r"""\s([\w:-]+)=("[^"]*"|'[^']*')""")
#: Of crm and pcs: name=value.
_PAIR = re.compile(r"""\s([\w-]+)=("[^"]*"|'[^']*'|\S*)""")


def as_far_as_known(sources: Sequence[Source]) -> tuple[list[Source], list[tuple[str, str]]]:
    """(``sources``, of which those that a script writes have only what is known, [(a place, what is missing)])."""
    found, told = [], []
    for source in sources:
        if isinstance(source, Spliced) and source.unknown:
            source = _Known(source, told).source
        found.append(source)
    return found, told


class _Known:
    """``source`` is what is known of the one given; what is not is added to ``told``."""

    def __init__(self, source: Spliced, told: list[tuple[str, str]]) -> None:
        self._told, self._of = told, source
        self._is_xml, self._is_haresources = source.text.lstrip()[:1] == "<", kind_of(source).name == "haresources"
        self._blocks: list[str] = []
        lines = [self._line(number, text) for number, text in enumerate(source.text.splitlines(), 1)]
        self.source = replace(source, text="".join(f"{line}\n" for line in lines), unknown=())

    def _line(self, number: int, text: str) -> str:
        names = [name for line, name in self._of.unknown if line == number]
        word = next(iter(text.replace(":", " ").split()), "")
        if names:
            text = self._without(number, text, names, word)
        for one in re.finditer(r"\s*([\w-]*)[^{}]*\{|\}", text):
            if one[0] != "}":
                self._blocks.append(one[1])
            elif self._blocks:
                self._blocks.pop()
        return text

    def _without(self, number: int, text: str, names: Sequence[str], word: str) -> str:
        def has(part: str) -> bool:
            return any(f"${name}" in part for name in names)

        def called(part: str, what: str) -> str:
            for name in names:
                own = _own_name(name)
                part, count = re.subn(rf"{re.escape(f'${name}')}(?!\w)", own, part)
                if count:
                    self._tell(number, what, [name], f"called {own} here")
            return part

        def attribute(match: re.Match[str]) -> str:
            if not has(match[2]):
                return match[0]
            if match[1] in ("name", "domain", "ref", "device"):
                return f" {match[1]}={called(match[2], match[1])}"
            return self._tell(number, match[1], names)
        if self._is_xml:
            return _ATTRIBUTE.sub(attribute, text)
        if self._is_haresources:
            home, *rest = text.split()
            for one in filter(has, rest):
                self._tell(number, one.partition("::")[0] if "::" in one else "a resource", names)
            return " ".join([called(home, "node"), *(one for one in rest if not has(one))])
        if match := re.search(r"\{([^{}]*)\}", text):  # a block in one line
            inner = called(match[1], word) if _NAMES.match(word) else self._tell(number, word, names)
            return f"{text[:match.start()]}{{ {inner} }}{text[match.end():]}"
        block = self._blocks[-1] if self._blocks else ""
        if "{" in text or _NAMES.match(word) or _NAMES.match(block) and len(text.split()) == 1:
            return called(text, block if word.startswith("$") else word)
        if word in _INSTEAD:
            self._tell(number, word, names, f"{_INSTEAD[word]} in its place")
            return f"{word} {_INSTEAD[word]}"
        return self._tell(number, block if word.startswith("$") else word, names)

    def _tell(self, number: int, what: str, names: Sequence[str], way: str = "not read") -> str:
        """Says what is missing; returns what is there in its place: nothing."""
        for name in names:
            self._told.append((self._of.at(number), f"{what}: ${name} is what only the machine knows: {way}"))
        return ""


def _own_name(variable: str) -> str:
    """What somebody is called of whom only a ``variable`` has the name."""
    return re.sub(r"^(?=\d)", "node", identifier(variable, "unknown"))


def named(text: str) -> str:
    """``text`` with the variables that nobody knows as names: for one that has no more than a name in it."""
    return UNKNOWN.sub(lambda match: _own_name(match[1]), text)


def has_others(pair: str) -> bool:
    """Whether a resource's other options say enough without the ``name=value`` that is ``pair``."""
    name, sign, _ = pair.partition("=")
    return bool(sign) and is_known(name) and name not in _WHOSE


def known_pairs(text: str) -> tuple[str, list[str]]:
    """(the statement ``text`` without those of its ``name=value`` that have an unknown value, [these]). What nobody can
    do without stays in it."""
    left: list[str] = []

    def pair(match: re.Match[str]) -> str:
        if is_known(match[2]) or not has_others(match[0].strip()):
            return match[0]
        left.append(without_unknown(match[0].strip()))
        return ""
    return _PAIR.sub(pair, text), left
