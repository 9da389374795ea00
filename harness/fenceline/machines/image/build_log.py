"""Runs download and build tools with their output in a log."""

from __future__ import annotations

import shlex
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.host.process import signal_child
from fenceline.machines.image.apt import without_password

PROGRESS_INTERVAL_S = 30.0


class ToolError(HostError):
    """A download or build tool failed. The message names the step and its log."""


def run_logged(
    argv: list[str], log: Path, step: str, cwd: Path | None = None, on_tick: Callable[[], None] = lambda: None
) -> None:
    """Run a command with its output in ``log``, and call ``on_tick`` every ``PROGRESS_INTERVAL_S`` while it runs.

    Raises:
        ToolError: If the command is missing or fails. The message begins with ``step``.
    """
    with log.open("ab") as out:
        out.write(f"$ {without_password(shlex.join(argv))}\n".encode())
        out.flush()
        try:
            child = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=out, stderr=out, cwd=cwd)
        except FileNotFoundError as missing:
            raise ToolError(f"{step}: command {argv[0]!r} is missing; install it") from missing
    try:
        while child.poll() is None:
            try:
                child.wait(PROGRESS_INTERVAL_S)
            except subprocess.TimeoutExpired:
                on_tick()
    finally:
        signal_child(child, signal.SIGTERM)  # not SIGKILL, so that make can stop its compilers
        child.wait()
    if child.returncode:
        raise ToolError(f"{step} failed (exit status {child.returncode}); see {log}")
