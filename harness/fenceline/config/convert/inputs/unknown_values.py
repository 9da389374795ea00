"""Handle script-written files that contain values known only at run time.

The rest of the file is converted, and each unknown value gets a note.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from fenceline.config.convert.file_kinds import detect_kind
from fenceline.config.formats.shell.unknown_variables import name_from_variable
from fenceline.config.formats.source import Source, SplicedSource

#: Keys whose values are only names, so that any other name works as well.
_NAME_KEYS = re.compile(r"(node|name|ring\d+_addr|host|router_id|lvs_id|interface|unicast_\w+|ucast|bcast|group|on)\b")
#: Substitutes for required values. keepalived's default priority is the most neutral choice.
_SUBSTITUTES = {"priority": "100"}
_ATTRIBUTE = re.compile(r"""\s([\w:-]+)=("[^"]*"|'[^']*')""")


def resolve_unknown_values(sources: Sequence[Source]) -> tuple[list[Source], list[tuple[str, str]]]:
    """Remove or replace the unknown values in ``sources``. Return (the sources, [(location, note)])."""
    resolved = []
    notes: list[tuple[str, str]] = []
    for source in sources:
        if isinstance(source, SplicedSource) and source.unknown:
            source = _UnknownValueFilter(source, notes).source
        resolved.append(source)
    return resolved, notes


class _UnknownValueFilter:
    """Builds ``source``, a copy of a file without its unknown values, and appends a note for each to ``notes``."""

    def __init__(self, source: SplicedSource, notes: list[tuple[str, str]]) -> None:
        self._notes, self._original = notes, source
        self._is_xml, self._is_haresources = source.text.lstrip()[:1] == "<", detect_kind(source).name == "haresources"
        self._blocks: list[str] = []
        lines = [self._clean_line(number, text) for number, text in enumerate(source.text.splitlines(), 1)]
        self.source = replace(source, text="".join(f"{line}\n" for line in lines), unknown=())

    def _clean_line(self, number: int, text: str) -> str:
        names = [name for line, name in self._original.unknown if line == number]
        key = next(iter(text.replace(":", " ").split()), "")
        if names:
            text = self._remove_unknown(number, text, names, key)
        for brace in re.finditer(r"\s*([\w-]*)[^{}]*\{|\}", text):
            if brace[0] != "}":
                self._blocks.append(brace[1])
            elif self._blocks:
                self._blocks.pop()
        return text

    def _remove_unknown(self, number: int, text: str, names: Sequence[str], key: str) -> str:
        def has_unknown(fragment: str) -> bool:
            return any(f"${name}" in fragment for name in names)

        def substitute_names(fragment: str, subject: str) -> str:
            for name in names:
                substitute = name_from_variable(name)
                fragment, count = re.subn(rf"{re.escape(f'${name}')}(?!\w)", substitute, fragment)
                if count:
                    self._note(number, subject, [name], f"named {substitute} in the topology")
            return fragment

        def attribute(match: re.Match[str]) -> str:
            if not has_unknown(match[2]):
                return match[0]
            if match[1] in ("name", "domain", "ref", "device"):
                return f" {match[1]}={substitute_names(match[2], match[1])}"
            return self._note(number, match[1], names)

        if self._is_xml:
            return _ATTRIBUTE.sub(attribute, text)
        if self._is_haresources:
            preferred_node, *rest = text.split()
            for resource in filter(has_unknown, rest):
                self._note(number, resource.partition("::")[0] if "::" in resource else "a resource", names)
            return " ".join(
                [
                    substitute_names(preferred_node, "node"),
                    *(resource for resource in rest if not has_unknown(resource)),
                ]
            )
        if match := re.search(r"\{([^{}]*)\}", text):  # a block in one line
            inner = substitute_names(match[1], key) if _NAME_KEYS.match(key) else self._note(number, key, names)
            return f"{text[: match.start()]}{{ {inner} }}{text[match.end() :]}"
        block = self._blocks[-1] if self._blocks else ""
        is_name_in_list = _NAME_KEYS.match(block) and len(text.split()) == 1
        if "{" in text or _NAME_KEYS.match(key) or is_name_in_list:
            return substitute_names(text, block if key.startswith("$") else key)
        if key in _SUBSTITUTES:
            self._note(number, key, names, f"replaced by {_SUBSTITUTES[key]}")
            return f"{key} {_SUBSTITUTES[key]}"
        return self._note(number, block if key.startswith("$") else key, names)

    def _note(self, number: int, subject: str, names: Sequence[str], outcome: str = "not read") -> str:
        """Add a note for each unknown variable, and return "" as the replacement text."""
        for name in names:
            self._notes.append((self._original.at(number), f"{subject}: ${name} is known only at run time: {outcome}"))
        return ""
