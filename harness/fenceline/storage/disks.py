"""Disk images that storage machines get beside their own two."""

from __future__ import annotations

import os
import subprocess
import uuid
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType

from fenceline.core.errors import HostError
from fenceline.core.paths import confined, create_file
from fenceline.daemons import tables
from fenceline.model.strict import guest_path
from fenceline.model.topology import Topology

EXPORTED = "export"  # the folder of a file system that its service exports
_MADE = 1_700_000_000  # s since 1970: when the content of every disk was made
FIRST_DISK = "c"  # the letter after the root disk and the seed


def content(topology: Topology, volume: str, folder: Path,
            files: Mapping[str, str] = MappingProxyType({})) -> dict[str, str | Path | None]:
    """What the new disk ``volume`` holds: a page that names it, its own ``files``, the database that has its files
    there, the folder that is to be exported."""
    found: dict[str, str | Path | None] = {"index.html": f"{topology.name}: {volume}\n", **files}
    if tables.has_database(topology, volume):
        found[tables.DATA] = tables.data_path(folder)
    if any(service.export and volume in service.filesystem.disks.values() for service in topology.services.values()):
        found[EXPORTED] = None
    return found


def clustered_mkfs(cluster: str, name: str, filesystem: str, journals: int, device: str) -> str:
    """The shell command that makes a cluster file system on ``device``, if it is empty: not on this host, which need
    not have the tools, but on the machine that exports it, before anybody can use it."""
    command = {
        "gfs2": f"mkfs.gfs2 -q -O -p lock_dlm -t {cluster}:{name} -j {journals} -J 8 {device}",
        "ocfs2": f"mkfs.ocfs2 -q -x -F --cluster-stack=pcmk --cluster-name={cluster} -N {journals} -T mail -b 4096 "
                 f"-C 4096 -J size=8M -L {name[:16]} {device}",
    }[filesystem]
    return f"blkid -p {device} >/dev/null || {command} </dev/null"


def make_disk(path: Path, size: int, filesystem: str | None, label: str,
              content: Mapping[str, str | Path | None]) -> Path:
    """Makes ``path`` a sparse raw image of ``size`` bytes, with a ``filesystem`` that holds ``content``: by name, a
    text, or the path of a folder that is copied, or None: an empty folder.

    Raises:
        HostError: cp or mkfs failed; the message has its words. Or two names of ``content`` collide.
        UnsafePathError: a name of ``content`` leads out of the disk.
    """
    with path.open("wb") as raw:
        raw.truncate(size)
    if filesystem:
        folder = path.with_suffix(".content")
        folder.mkdir(exist_ok=True)
        _fill(folder, label, content)
        # lazy initialisation would write for minutes in the background of every measurement
        # nor is anything left to chance or to the day: the same content gives the same disk
        own = str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{label}.fenceline"))
        _e2fsprogs([f"mkfs.{filesystem}", "-q", "-F", "-L", label[:16], "-U", own, "-E",
                    f"lazy_itable_init=0,lazy_journal_init=0,hash_seed={own}", "-d", str(folder), str(path)],
                   f"{label} ({size} bytes)")
        # mkfs copies the host's times, and nobody can set a ctime there
        names = ["/", *(_debugfs_name(file.relative_to(folder), label) for file in folder.rglob("*"))]
        _e2fsprogs(["debugfs", "-w", "-f", "-", str(path)], label,
                   "".join(f'sif "{name}" {time}time @{_MADE}\n' for name in names for time in "acm"))
    return path


def _fill(folder: Path, label: str, content: Mapping[str, str | Path | None]) -> None:
    for name, source in content.items():
        try:
            if source is None:
                confined(folder, name).mkdir()
            elif isinstance(source, Path):
                done = subprocess.run(["cp", "-a", "--sparse=always", str(source), str(confined(folder, name))],
                                      capture_output=True, text=True, check=False, timeout=120)
                if done.returncode:
                    raise HostError(f"the content of {label} can't be copied: {done.stderr.strip()}")
            else:
                create_file(folder, name, source)
        except (FileExistsError, NotADirectoryError) as error:
            raise HostError(f"{name} collides with another file of the disk {label}: rename one of them") from error


def _debugfs_name(path: Path, label: str) -> str:
    """Escape ``path`` for a debugfs script. Names also come from the guest image, and a line "!..." runs a shell."""
    try:
        return guest_path(f"/{path}").replace('"', '""')
    except ValueError as error:
        raise HostError(f"a file of the disk {label}: {error}") from error


def _e2fsprogs(command: list[str], of: str, told: str = "") -> None:
    done = subprocess.run(command, input=told, capture_output=True, text=True, check=False, timeout=120,
                          env={**os.environ, "E2FSPROGS_FAKE_TIME": str(_MADE)})
    if done.returncode:
        raise HostError(f"{command[0]} of {of} failed: {done.stderr.strip()}")
