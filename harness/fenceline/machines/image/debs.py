"""Downloads packages from Debian unstable without installing anything.

apt runs with a private state directory and source list, so the host's apt is not changed.
"""

from __future__ import annotations

import re
import shlex
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.host.process import signal_child
from fenceline.machines.image.apt import MIRROR_VARIABLE, read_host_sources, release_sources

SUITE = "unstable"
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
        out.write(f"$ {shlex.join(argv)}\n".encode())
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


def private_apt(work: Path, log: Path) -> list[str]:
    """Fetch the package list of Debian ``SUITE`` into ``work/apt``, and return the options that make apt use it.

    Downloads belong in ``work/apt/debs``.

    Raises:
        ToolError: If the archive cannot be reached.
    """
    (line,) = release_sources(SUITE, read_host_sources())
    apt = work / "apt"
    for subfolder in ("lists/partial", "cache/archives/partial", "debs"):
        (apt / subfolder).mkdir(parents=True)
    (apt / "status").touch()
    (apt / "sources.list").write_text(line + "\n")
    settings = {
        "Dir::Etc::SourceList": apt / "sources.list",
        "Dir::Etc::SourceParts": "/dev/null",
        "Dir::Etc::Preferences": "/dev/null",
        "Dir::Etc::PreferencesParts": "/dev/null",
        "Dir::State::Lists": apt / "lists",
        "Dir::State::status": apt / "status",
        "Dir::Cache": apt / "cache",
        "APT::Sandbox::User": "root",
        "APT::Architecture": "amd64",
        "APT::Get::List-Cleanup": "false",
        # The host's `apt update` hooks apply only to the host's own lists.
        "APT::Update::Post-Invoke-Success": "",
        "Acquire::Retries": "2",
    }
    options = [argument for key, value in settings.items() for argument in ("-o", f"{key}={value}")]
    # apt-get update exits 0 even when a source could not be reached.
    try:
        run_logged(
            ["apt-get", *options, "-o", "APT::Update::Error-Mode=any", "update"],
            log,
            f"reading Debian {SUITE}'s package list",
        )
    except ToolError as error:
        if re.search(r"Release file for \S+ is expired", log.read_text(errors="replace")):
            raise ToolError(
                f"the mirror's release file of Debian {SUITE} has expired: the mirror is no longer updated, or this "
                f"host's clock is wrong; name another mirror in {MIRROR_VARIABLE}"
            ) from error
        raise
    return options
