"""Replace the secrets in a cluster's files before they are read; ``core/masking.py`` recognises them."""

from __future__ import annotations

import contextlib
import html
import re
from collections.abc import Sequence
from dataclasses import replace

from fenceline.config.formats.shell.interpreter import interpret_script
from fenceline.config.formats.shell.variables import Status, is_known
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from fenceline.core.masking import Secrets

_CALLS_A_TOOL = re.compile(r"\b(pcs|crm)\s")


def without_secrets(sources: Sequence[Source]) -> list[Source]:
    """Return ``sources``, the files of one cluster, with substitutes in the place of their secrets."""
    files = [(source.name, source.text) for source in sources]
    secrets = Secrets([*files, *(("expanded", _expanded_tool_input(source)) for source in sources)])
    return [replace(source, text=secrets.substitute(source.text)) for source in sources]


def _expanded_tool_input(source: Source) -> str:
    """Return what a script passes to pcs and crm. A password may get there through a function or a ``for`` loop."""
    if "$" not in source.text or source.text.lstrip().startswith("<") or not _CALLS_A_TOOL.search(source.text):
        return ""
    recorder = _Recorder()
    with contextlib.suppress(FencelineError):  # the pcs or crm parser reports the error
        interpret_script(source, recorder)
    written = [line for lines in recorder.files.values() for _, line in lines]
    return "\n".join(filter(is_known, (*recorder.lines, *written)))


class _Recorder:
    """A ``CommandHandler`` that records the arguments and the input of each call."""

    commands = frozenset({"pcs", "crm"})

    def __init__(self) -> None:
        self.files: dict[str, list[tuple[int, str]]] = {}
        self.lines: list[str] = []

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Record one call, with each name=value also as a CIB ``nvpair``, in which ``Secrets`` recognises passwords."""
        pairs = [word.partition("=") for word in words if re.match(r"[\w.-]+=", word)]
        self.lines += [f'<nvpair name="{name}" value="{html.escape(value)}"/>' for name, _, value in pairs]
        # Without the leading "-", ``Secrets`` would take these expanded lines for a script, and "$" for a variable.
        self.lines += [" ".join(("-", *filter(is_known, words))), *(content for _, content in text)]
        return Status.ASSUMED_SUCCESS

    def skipped(self, line: int, text: str, reason: str) -> None:
        """Ignore a command that cannot be followed."""
