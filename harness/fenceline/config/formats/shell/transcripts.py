"""Extract the typed commands from a copied terminal session that also contains their output."""

from __future__ import annotations

import re
from itertools import dropwhile

#: (number, text) of each line of a block.
Block = list[tuple[int, str]]
#: The prefix of a command in shell history: its number and optional time (HISTTIMEFORMAT).
HISTORY_PREFIX = r"(?:\d+[ \t]+(?:[\d/:.,T+-]+[ \t]+){0,3})"
#: A shell prompt. A bare `# ` is excluded because it may start a comment.
_PROMPT = re.compile(r"^\s*(?:\[[^\]]*\]\s?[#$]|[\w.@~:/-]+[#$>]|\$)\s+(?=\S)")
#: The prompt of `crm configure`. Its continuation prompt is `> `.
_CRM_PROMPT = re.compile(r"^\s*crm\([^)]*\)\s*configure\s*#\s*")
#: A bare `# ` that is a prompt, because a known command follows.
_ROOT_PROMPT = re.compile(r"^\s*#\s+(?=(?:sudo\s+)?(?:pcs|crm)\s+\w|(?:cat|tee)\s[^#]*<<)")
#: A prompt that cannot be mistaken for anything else.
_UNAMBIGUOUS_PROMPT = re.compile(r"^\s*(?:\[\w[\w.-]*@[^\]]*\]|[\w.-]+@[\w.-]+:\S*)\s?[#$](?:\s|$)")
_COMMAND = re.compile(rf"^\s*{HISTORY_PREFIX}?(?:sudo\s+)?(?:/\S*/)?(?:pcs|crm)\s")


def strip_session(block: Block) -> Block:
    """Return ``block`` without its indentation and, if it is a terminal session, with only the commands."""
    block = list(dropwhile(lambda entry: not entry[1].strip(), block))
    indent = min((len(line) - len(line.lstrip()) for _, line in block if line.strip()), default=0)
    block = [(number, line[indent:]) for number, line in block]
    prompt = next(
        (pattern for pattern in (_CRM_PROMPT, _PROMPT, _ROOT_PROMPT) if any(pattern.match(line) for _, line in block)),
        None,
    )
    if prompt is None or (prompt is not _CRM_PROMPT and any(_COMMAND.match(line) for _, line in block)):
        return block
    has_heredoc = any("<<" in line for _, line in block)  # the lines of a here-document have no prompt
    commands, is_continued = [], has_heredoc
    for number, line in block:
        if prompt.match(line) or is_continued:
            # drop the author's trailing comment
            line = re.sub(r"\s#\s[^'\"]*$", "", prompt.sub("", line).removeprefix("> "))
            commands.append((number, line))
            is_continued = line.endswith("\\") or has_heredoc
    if not has_heredoc and not any(_COMMAND.match(line) for _, line in commands) and prompt is not _CRM_PROMPT:
        # e.g. cat /etc/drbd.conf: keep the output
        return strip_session([entry for entry in block if not prompt.match(entry[1])])
    return commands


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
