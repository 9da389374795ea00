"""Snapshots of formed clusters. Emulated machines take minutes to boot, and seconds to restore.

A snapshot is a folder inside the folder of its guest image, so it is pruned with that image. It has the machines'
memory and disks, which the driver saves, and ``snapshot.json``.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import shutil
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from pydantic import BaseModel, ConfigDict, ValidationError

from fenceline.core.errors import ClusterError
from fenceline.core.paths import create_file, remove_folder
from fenceline.core.places import cache_dir
from fenceline.machines.image.guest_image import GuestImage
from fenceline.machines.image.store import disk_usage
from fenceline.model.load import dump_topology
from fenceline.model.topology import Topology

#: The limit for all snapshots together. The least recently used ones are removed. One machine takes about 200 MB.
MAX_TOTAL_BYTES = 10 * 2**30
_FOLDER, _STATE_FILE = "snapshots", "snapshot.json"


class SavedState(BaseModel):
    """What Fenceline itself needs to continue with a restored cluster.

    Attributes:
        secret: The source of the cluster's keys and passwords.
        configuration: The ``configuration_hash`` of the machines.
        next_record: A number above those of all records that the append workload has written. If a number were used
            again, the old record would hide the loss of the new one.
    """

    model_config = ConfigDict(ser_json_bytes="hex", val_json_bytes="hex", frozen=True)

    secret: bytes
    configuration: str
    next_record: int


@dataclass(frozen=True)
class Snapshot:
    """The place of one snapshot, which may not exist yet."""

    folder: Path

    @classmethod
    def of(cls, topology: Topology, images: Sequence[GuestImage], driver_settings: str) -> Snapshot:
        """Return the snapshot of ``topology`` with the nodes' ``images``; see ``TakesSnapshots.snapshot_settings``."""
        content = [dump_topology(topology), [f"{image.rootfs} {image.key}" for image in images], driver_settings]
        key = hashlib.sha256(json.dumps(content).encode()).hexdigest()[:16]
        return cls(images[0].folder / _FOLDER / f"{topology.name}-{key}")

    @property
    def exists(self) -> bool:
        """Whether the snapshot is complete."""
        return (self.folder / _STATE_FILE).is_file()

    def read_state(self) -> SavedState:
        """Return the saved state, and mark the snapshot as recently used.

        Raises:
            ClusterError: If the state is missing or damaged.
        """
        try:
            os.utime(self.folder)
            return SavedState.model_validate_json((self.folder / _STATE_FILE).read_bytes())
        except (OSError, ValidationError) as error:
            raise ClusterError(f"{self.folder / _STATE_FILE} cannot be read") from error

    def write_state(self, state: SavedState) -> None:
        """Write ``state``, which completes the snapshot. ``OSError`` is not caught."""
        create_file(self.folder, _STATE_FILE, state.model_dump_json(), 0o600)

    def remove(self) -> None:
        """Remove the snapshot, as far as it exists. It becomes invalid first."""
        with contextlib.suppress(OSError):
            (self.folder / _STATE_FILE).unlink(missing_ok=True)
            remove_folder(self.folder)


def configuration_hash(seed_disks: Iterable[Path]) -> str:
    """Return a hash of the machines' configuration. Another Fenceline or plug-in version may change it."""
    return hashlib.sha256(b"".join(path.read_bytes() for path in seed_disks)).hexdigest()


def limit_total_size(max_bytes: int = MAX_TOTAL_BYTES) -> None:
    """Remove the least recently used snapshots until the others fit into ``max_bytes``."""
    total_bytes = 0
    folders = (cache_dir() / "images").glob(f"*/{_FOLDER}/*")
    for folder in sorted(folders, key=lambda folder: folder.stat().st_mtime_ns, reverse=True):
        total_bytes += disk_usage(folder)
        if total_bytes > max_bytes:
            Snapshot(folder).remove()


def publish(draft: Snapshot, snapshot: Snapshot) -> None:
    """Move the complete ``draft`` into the cache as ``snapshot``. ``OSError`` is not caught."""
    snapshot.folder.parent.mkdir(mode=0o700, exist_ok=True)  # the machines' memory has the cluster's keys
    # The cache may be on another file system. If the process is killed while it copies, ``limit_total_size`` will
    # remove the copy.
    copy = Snapshot(snapshot.folder.with_name(f"{snapshot.folder.name}.{os.getpid()}"))
    try:
        shutil.move(draft.folder, copy.folder)
        os.utime(copy.folder)
        snapshot.remove()
        copy.folder.rename(snapshot.folder)
    finally:
        copy.remove()
    limit_total_size()
