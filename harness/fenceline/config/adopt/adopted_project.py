"""An adopted project: the generated files, the data that they came from, and writing them to a folder."""

from __future__ import annotations

import contextlib
import os
import signal
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.lint.diagnostic import Diagnostic
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, create_file
from fenceline.model.topology import Topology

#: The folder for the input files. No other folder contains their secrets.
CONFIG_FOLDER = "config"


@dataclass
class Project:
    """An adopted project.

    ``files`` has (text, mode) for each path in the project. ``questions`` has (location, question, assumed answer) for
    everything that the input does not say. ``stubs`` names the applications that do not run for real.
    """

    config: SourceConfig
    topology: Topology
    budget: Budget
    diagnostics: list[Diagnostic]
    dispositions: Dispositions
    questions: list[tuple[str, str, str]]
    stubs: list[str] = field(default_factory=list)
    #: (location, message) for each complaint of crmsh, crm_verify or Corosync.
    tool_messages: list[tuple[str, str]] = field(default_factory=list)
    files: dict[str, tuple[str, int]] = field(default_factory=dict)
    #: {floating address in the topology: the one in the input}
    real_addresses: dict[str, str] = field(default_factory=dict)
    #: {member of a CIB: its machine in the topology}
    machines: dict[str, str] = field(default_factory=dict)

    def write(self, folder: Path) -> None:
        """Write all files into ``folder``, or none. An existing ``.gitignore`` is kept, and ``config/`` gets its own.

        Raises:
            FencelineError: If a file is in the way, leads out of ``folder``, or cannot be written.
        """
        files = dict(self.files)
        if os.path.lexists(folder / ".gitignore"):
            del files[".gitignore"]
            files[f"{CONFIG_FOLDER}/.gitignore"] = ("*\n", 0o600)
        taken = sorted(name for name in (CONFIG_FOLDER, *files) if os.path.lexists(confined(folder, name)))
        if taken:
            raise FencelineError(
                f"these files already exist in {folder}: {', '.join(taken[:5])}; nothing was written. Choose another "
                "folder with --into DIR"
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


def _create(folder: Path, name: str, text: str, mode: int, undo: contextlib.ExitStack) -> None:
    """Create one file with its folders, and add their removal to ``undo``."""
    path = confined(folder, name)
    for parent in reversed(path.parents):
        if not parent.is_dir():
            parent.mkdir(0o700 if parent.is_relative_to(folder / CONFIG_FOLDER) else 0o777)
            undo.callback(parent.rmdir)
    if not os.path.lexists(path):  # a full disk leaves a part of the file
        undo.callback(lambda: path.unlink() if os.path.lexists(path) else None)
    create_file(folder, name, text, mode)
