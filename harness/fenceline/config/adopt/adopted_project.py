"""An adopted project: the generated files, the data that they came from, and writing them to a folder."""

from __future__ import annotations

import contextlib
import os
import signal
from dataclasses import dataclass, field, replace
from pathlib import Path

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.describe.description import Description
from fenceline.config.lint.diagnostic import RULES, Diagnostic
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, create_file
from fenceline.core.project import ADOPT_AGAIN, ADOPTION_FOLDER, CONFIG_FOLDER
from fenceline.model.topology import Topology

#: The folders that may have text of the input, and with it the secrets that masking misses. Only their owner can read
#: them, and git ignores them.
PRIVATE_FOLDERS = (CONFIG_FOLDER, "adopted")
#: Where the versions of adoption.md and adoption.json are that quote the input.
PRIVATE_REPORTS = f"{CONFIG_FOLDER}/{ADOPTION_FOLDER}"
_WITHHELD = f"see {PRIVATE_REPORTS}/adoption.md"


@dataclass
class Project:
    """An adopted project.

    ``files`` has (text, mode) for each path in the project. ``questions`` has (location, question, assumed answer) for
    everything that the input does not say.
    """

    description: Description
    topology: Topology
    budget: Budget
    diagnostics: list[Diagnostic]
    dispositions: Dispositions
    questions: list[tuple[str, str, str]]
    #: (location, message) for each complaint of crmsh, crm_verify or Corosync.
    tool_messages: list[tuple[str, str]] = field(default_factory=list)
    files: dict[str, tuple[str, int]] = field(default_factory=dict)
    #: {floating address in the topology: the one in the input}
    real_addresses: dict[str, str] = field(default_factory=dict)
    #: Whether reports about the project may show lines of the input.
    quotes_input: bool = True

    @property
    def config(self) -> SourceConfig:
        """The parsed input."""
        return self.description.config

    def without_input_text(self) -> Project:
        """Return a copy for the reports that are committed. It has locations, but no message that may quote a line."""
        return replace(
            self,
            diagnostics=[replace(entry, message=_rule_summary(entry), changes=()) for entry in self.diagnostics],
            dispositions=self.dispositions.with_explanation(_WITHHELD),
            questions=[(location, "The input leaves this open.", _WITHHELD) for location, _, _ in self.questions],
            tool_messages=[(location, _WITHHELD) for location, _ in self.tool_messages],
            quotes_input=False,
        )

    def write(self, folder: Path) -> None:
        """Write all files into ``folder``, or none. An existing ``.gitignore`` is kept; private folders get theirs.

        Raises:
            FencelineError: If a file is in the way, leads out of ``folder``, or cannot be written.
        """
        files = dict(self.files)
        private = [name for name in PRIVATE_FOLDERS if any(path.startswith(f"{name}/") for path in files)]
        if os.path.lexists(folder / ".gitignore"):
            del files[".gitignore"]
            files |= {f"{name}/.gitignore": ("*\n", 0o600) for name in private}
        taken = sorted(name for name in (*private, *files) if os.path.lexists(confined(folder, name)))
        if taken:
            raise FencelineError(
                f"these files already exist in {folder}: {', '.join(taken[:5])}; nothing was written. {ADOPT_AGAIN}"
            )
        # Writing takes milliseconds, so a signal can wait until the project is complete.
        blocked = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})
        try:
            with contextlib.ExitStack() as undo:
                for name, (text, mode) in files.items():
                    _create(folder, name, text, mode, undo)
                undo.pop_all()
        except OSError as error:
            raise FencelineError(
                f"{error.filename or folder}: {error.strerror}; nothing was written. Rename that "
                "input file, or name another folder: --into DIR"
            ) from error
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, blocked)


def _rule_summary(diagnostic: Diagnostic) -> str:
    rule = diagnostic.rule_ids[0]
    return RULES[rule].summary.removesuffix(".") if rule in RULES else _WITHHELD


def _create(folder: Path, name: str, text: str, mode: int, undo: contextlib.ExitStack) -> None:
    """Create one file with its folders, and add their removal to ``undo``."""
    path = confined(folder, name)
    for parent in reversed(path.parents):
        if not parent.is_dir():
            is_private = any(parent.is_relative_to(folder / private) for private in PRIVATE_FOLDERS)
            parent.mkdir(0o700 if is_private else 0o777)
            undo.callback(parent.rmdir)
    if not os.path.lexists(path):  # a full disk leaves a part of the file
        undo.callback(lambda: path.unlink() if os.path.lexists(path) else None)
    create_file(folder, name, text, mode)
