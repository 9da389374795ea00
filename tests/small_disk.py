"""A disk that a test can fill: a tmpfs in a mount namespace of its own."""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

FILLER = "filler"


@dataclass(frozen=True)
class SmallDisk:
    """Commands behind ``enter`` see the disk at ``path``. The test itself sees it at ``view``."""

    path: Path
    view: Path
    enter: tuple[str, ...]


@contextlib.contextmanager
def small_disk(path: Path, size_mib: int = 4) -> Iterator[SmallDisk]:
    """Mount a disk at the new folder ``path``, or skip the test if the host has no user namespaces."""
    path.mkdir()
    script = f'mount -t tmpfs -o size={size_mib}m tmpfs "$0" && echo mounted && exec cat'
    with subprocess.Popen(
        ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, path],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as holder:
        if not holder.stdout.readline():
            pytest.skip("this host allows no tmpfs in a user namespace")
        yield SmallDisk(
            path,
            Path(f"/proc/{holder.pid}/root{path}"),
            ("nsenter", f"--target={holder.pid}", "--user", "--mount", "--preserve-credentials", f"--wdns={path}"),
        )


def fill(folder: Path) -> None:
    """Use up the space of the small disk that is mounted at ``folder``."""
    with (folder / FILLER).open("ab", buffering=0) as file, contextlib.suppress(OSError):
        for _ in range(4096):  # bounded, in case it is a real disk
            file.write(bytes(4096))
