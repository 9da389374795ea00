"""Packages of Debian's newest release, downloaded and unpacked without installing anything.

apt is given its own state directory and source list: the host's apt is read, not changed.
"""

from __future__ import annotations

import re
import shlex
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.machines.apt import MIRROR, read_host, release_sources
from fenceline.host.process import signal_child

SUITE = "unstable"
TICK = 30.0  # s


class ToolError(HostError):
    """A program that fetches or makes something failed: which, and where its log is."""


def run_logged(argv: list[str], log: Path, what: str, cwd: Path | None = None,
               meanwhile: Callable[[], None] = lambda: None) -> None:
    """Runs a command with its output in ``log``; calls ``meanwhile`` every ``TICK`` seconds of it. Raises ToolError,
    which names ``what`` and the log."""
    with log.open("ab") as out:
        out.write(f"$ {shlex.join(argv)}\n".encode())
        out.flush()
        try:
            child = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=out, stderr=out, cwd=cwd)
        except FileNotFoundError as missing:
            raise ToolError(
                f"{what}: command {argv[0]!r} is missing; install it"
            ) from missing
    try:
        while child.poll() is None:
            try:
                child.wait(TICK)
            except subprocess.TimeoutExpired:
                meanwhile()
    finally:
        signal_child(child, signal.SIGTERM)  # not SIGKILL: make ends its compilers first
        child.wait()
    if child.returncode:
        raise ToolError(f"{what} failed (exit status {child.returncode}); see {log}")


def private_apt(work: Path, log: Path) -> list[str]:
    """Reads Debian ``SUITE``'s package list into ``work/apt``; gives the options that make apt use it.

    Raises ToolError when the archive can't be reached. Downloads belong in ``work/apt/debs``.
    """
    (line,) = release_sources(SUITE, read_host())
    apt = work / "apt"
    for sub in ("lists/partial", "cache/archives/partial", "debs"):
        (apt / sub).mkdir(parents=True)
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
        # A host's hooks on `apt update` are about the host's own lists.
        "APT::Update::Post-Invoke-Success": "",
        "Acquire::Retries": "2",
    }
    options = [word for key, value in settings.items() for word in ("-o", f"{key}={value}")]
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
                f"the mirror's release file of Debian {SUITE} has expired: it is not kept up to date any more, or "
                f"this host's clock is wrong; name another mirror in {MIRROR}"
            ) from error
        raise
    return options
