"""Creation of the data disk images of the machines that provide storage."""

from __future__ import annotations

import os
import subprocess
import uuid
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType

from fenceline.applications import tables
from fenceline.core.errors import HostError
from fenceline.core.paths import confined, create_file
from fenceline.core.places import search_path
from fenceline.model.filesystems import EXPORT_DIRECTORY
from fenceline.model.strict import guest_path
from fenceline.model.topology import Topology

_FIXED_TIMESTAMP = 1_700_000_000  # Unix time given to all files, so that images are reproducible
# the drive letter of the first data disk; a and b are the root disk and the disk with the setup files
FIRST_DISK = "c"


def initial_content(
    topology: Topology, volume: str, folder: Path, files: Mapping[str, str] = MappingProxyType({})
) -> dict[str, str | Path | None]:
    """Return the initial content of the disk ``volume``, in the form that ``make_disk`` takes.

    It consists of an index.html that names the disk, ``files``, and the database or export directory that a service
    keeps there. ``folder`` is where ``tables.extract`` has put the initial database.
    """
    entries: dict[str, str | Path | None] = {"index.html": f"{topology.name}: {volume}\n", **files}
    if tables.has_database(topology, volume):
        entries[tables.DATA] = tables.data_path(folder)
    if any(
        service.export and volume in service.required_filesystem.disks.values()
        for service in topology.services.values()
    ):
        entries[EXPORT_DIRECTORY] = None
    return entries


def clustered_mkfs(cluster: str, name: str, filesystem: str, journals: int, device: str) -> str:
    """Return a shell command that creates a cluster file system on ``device`` if that is empty.

    The command runs on the machine that exports the device, before any node can use it. The host may lack the tools.
    """
    command = {
        "gfs2": f"mkfs.gfs2 -q -O -p lock_dlm -t {cluster}:{name} -j {journals} -J 8 {device}",
        "ocfs2": f"mkfs.ocfs2 -q -x -F --cluster-stack=pcmk --cluster-name={cluster} -N {journals} -T mail -b 4096 "
        f"-C 4096 -J size=8M -L {name[:16]} {device}",
    }[filesystem]
    return f"! {is_blank_command(device)} || {command} </dev/null"


def is_blank_command(device: str) -> str:
    """Return a shell command that succeeds if ``device`` was never formatted.

    It runs at every boot, and fails if the disk cannot be read. blkid would call such a disk empty.
    """
    return f"cmp -s -n 131072 {device} /dev/zero"  # GFS2's superblock is the last, at 64 KiB


def make_disk(
    path: Path, size: int, filesystem: str | None, label: str, content: Mapping[str, str | Path | None]
) -> Path:
    """Create a sparse raw disk image at ``path`` and return the path.

    Args:
        size: Size in bytes.
        filesystem: The file system to create, or None for an empty disk.
        content: {name: text of a file, path of a directory to copy, or None for an empty directory}.

    Raises:
        HostError: If cp or mkfs fails, or two names in ``content`` collide.
        UnsafePathError: If a name in ``content`` leads out of the disk.
    """
    with path.open("wb") as raw:
        raw.truncate(size)
    if filesystem:
        folder = path.with_suffix(".content")
        folder.mkdir(exist_ok=True)
        _fill(folder, label, content)
        # Lazy initialization would write in the background for minutes and disturb measurements. The fixed UUID and
        # hash seed make the same content give the same image.
        fixed_uuid = str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{label}.fenceline"))
        _run_e2fsprogs(
            [
                f"mkfs.{filesystem}",
                "-q",
                "-F",
                "-L",
                label[:16],
                "-U",
                fixed_uuid,
                "-E",
                f"lazy_itable_init=0,lazy_journal_init=0,hash_seed={fixed_uuid}",
                "-d",
                str(folder),
                str(path),
            ],
            f"{label} ({size} bytes)",
        )
        # mkfs copies the times of the host's files, whose ctime cannot be set. So set atime, ctime and mtime in the
        # image, with debugfs's set_inode_field.
        names = ["/", *(_debugfs_name(file.relative_to(folder), label) for file in folder.rglob("*"))]
        _run_e2fsprogs(
            ["debugfs", "-w", "-f", "-", str(path)],
            label,
            "".join(f'sif "{name}" {time}time @{_FIXED_TIMESTAMP}\n' for name in names for time in "acm"),
        )
    return path


def _fill(folder: Path, label: str, content: Mapping[str, str | Path | None]) -> None:
    for name, source in content.items():
        try:
            if source is None:
                confined(folder, name).mkdir()
            elif isinstance(source, Path):
                result = subprocess.run(
                    ["cp", "-a", "--sparse=always", str(source), str(confined(folder, name))],
                    capture_output=True,
                    text=True,
                    check=False,
                    timeout=120,
                )
                if result.returncode:
                    raise HostError(f"the content of {label} can't be copied: {result.stderr.strip()}")
            else:
                create_file(folder, name, source)
        except (FileExistsError, NotADirectoryError) as error:
            raise HostError(f"{name} collides with another file of the disk {label}: rename one of them") from error


def _debugfs_name(path: Path, label: str) -> str:
    """Validate and escape ``path`` for a debugfs script.

    Names also come from the guest image, so they are untrusted: debugfs runs a line that starts with "!" in a shell.
    """
    try:
        return guest_path(f"/{path}").replace('"', '""')
    except ValueError as error:
        raise HostError(f"a file of the disk {label}: {error}") from error


def _run_e2fsprogs(command: list[str], subject: str, stdin: str = "") -> None:
    result = subprocess.run(
        command,
        input=stdin,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
        env={**os.environ, "PATH": search_path(), "E2FSPROGS_FAKE_TIME": str(_FIXED_TIMESTAMP)},
    )
    if result.returncode:
        raise HostError(f"{command[0]} of {subject} failed: {result.stderr.strip()}")
