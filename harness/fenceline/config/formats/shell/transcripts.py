"""Extract the typed commands from a copied terminal session that also contains their output."""

from __future__ import annotations

import re

#: The prefix of a command in shell history: its number and optional time (HISTTIMEFORMAT).
HISTORY_PREFIX = r"(?:\d+[ \t]+(?:[\d/:.,T+-]+[ \t]+){0,3})"
#: A shell prompt. A bare `# ` is excluded because it may start a comment.
_PROMPT = re.compile(r"^\s*(?:\[[^\]]*\]\s?[#$]|[\w.@~:/-]+[#$>]|\$)\s+(?=\S)")
#: A prompt that cannot be mistaken for anything else.
_UNAMBIGUOUS_PROMPT = re.compile(r"^\s*(?:\[\w[\w.-]*@[^\]]*\]|[\w.-]+@[\w.-]+:\S*)\s?[#$](?:\s|$)")
_COMMAND = re.compile(rf"^\s*{HISTORY_PREFIX}?(?:sudo\s+)?(?:/\S*/)?(?:pcs|crm)\s")


def blank_output(text: str) -> str:
    """Blank the output lines of a terminal session. Text without shell prompts is returned unchanged."""
    lines = text.split("\n")
    if "<<" in text or not any(map(_UNAMBIGUOUS_PROMPT.match, lines)):
        return text
    is_continued = False
    for index, line in enumerate(lines):
        is_typed = is_continued or _PROMPT.match(line) or _COMMAND.match(line)
        is_continued = bool(is_typed) and line.rstrip().endswith("\\")
        lines[index] = line if is_typed else ""
    return "\n".join(lines)
