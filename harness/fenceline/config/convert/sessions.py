"""What somebody typed in a terminal, of a text that was copied from there with the answers."""

from __future__ import annotations

import re
from itertools import dropwhile

#: (number, text) of each line of a block.
Block = list[tuple[int, str]]
#: What the shell's history has before a command: its number, and when it was (HISTTIMEFORMAT).
NUMBERED = r"(?:\d+[ \t]+(?:[\d/:.,T+-]+[ \t]+){0,3})"
#: What a terminal shows before a command; `# ` alone may as well begin a comment.
_PROMPT = re.compile(r"^\s*(?:\[[^\]]*\]\s?[#$]|[\w.@~:/-]+[#$>]|\$)\s+(?=\S)")
#: The shell of crm, where it configures; it shows `> ` before a line that goes on.
_OF_CRM = re.compile(r"^\s*crm\([^)]*\)\s*configure\s*#\s*")
_AS_ROOT = re.compile(r"^\s*#\s+(?=(?:sudo\s+)?(?:pcs|crm)\s+\w|(?:cat|tee)\s[^#]*<<)")
#: One that nothing else looks like.
_SURE = re.compile(r"^\s*(?:\[\w[\w.-]*@[^\]]*\]|[\w.-]+@[\w.-]+:\S*)\s?[#$](?:\s|$)")
_COMMAND = re.compile(rf"^\s*{NUMBERED}?(?:sudo\s+)?(?:/\S*/)?(?:pcs|crm)\s")


def typed(block: Block) -> Block:
    """``block`` as a file or a script has it: without its indentation, of a terminal's session the commands alone."""
    block = list(dropwhile(lambda one: not one[1].strip(), block))
    least = min((len(line) - len(line.lstrip()) for _, line in block if line.strip()), default=0)
    block = [(number, line[least:]) for number, line in block]
    prompt = next((one for one in (_OF_CRM, _PROMPT, _AS_ROOT) if any(one.match(line) for _, line in block)), None)
    if prompt is None or (prompt is not _OF_CRM and any(_COMMAND.match(line) for _, line in block)):
        return block
    has_texts = any("<<" in line for _, line in block)  # a here-document's lines have no prompt
    found, goes_on = [], has_texts
    for number, line in block:
        if prompt.match(line) or goes_on:
            line = re.sub(r"\s#\s[^'\"]*$", "", prompt.sub("", line).removeprefix("> "))  # who wrote the page says more
            found.append((number, line))
            goes_on = line.endswith("\\") or has_texts
    if not has_texts and not any(_COMMAND.match(line) for _, line in found) and prompt is not _OF_CRM:
        return typed([one for one in block if not prompt.match(one[1])])  # cat /etc/drbd.conf: its answer counts
    return found


def without_answers(text: str) -> str:
    """``text`` with the lines left empty that a terminal answered; what has no prompts of one stays as it is."""
    lines = text.split("\n")
    if "<<" in text or not any(map(_SURE.match, lines)):
        return text
    goes_on = False
    for index, line in enumerate(lines):
        is_typed = goes_on or _PROMPT.match(line) or _COMMAND.match(line)
        goes_on = bool(is_typed) and line.rstrip().endswith("\\")
        lines[index] = line if is_typed else ""
    return "\n".join(lines)
