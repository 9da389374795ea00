"""The initial MariaDB data directory, taken from the guest image.

Creating the system tables in a guest would add several seconds to every cluster's first start.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

from fenceline.applications.mariadb import DATA, MariaDB
from fenceline.core.errors import HostError
from fenceline.core.paths import confined
from fenceline.machines.image import debugfs
from fenceline.model.topology import Topology

_SOURCE = "/var/lib/mysql"
_REQUIRED_FILES = ("ibdata1", "ib_logfile0", "mysql")


def has_database(topology: Topology, volume: str | None = None) -> bool:
    """Return whether a service keeps a database on the disk ``volume``, or on any disk if that is None."""
    return any(
        service.daemon
        and service.daemon.name == MariaDB.name
        and service.filesystem
        and (volume is None or volume in service.filesystem.disks.values())
        for service in topology.services.values()
    )


def data_path(folder: Path) -> Path:
    """Return the directory that ``extract`` creates in ``folder``."""
    return folder / "database" / DATA


def extract(rootfs: Path, folder: Path) -> None:
    """Copy the data directory, with its owner, from the image ``rootfs`` to ``data_path(folder)``.

    Raises:
        HostError: If the image has no such data directory.
        UnsafePathError: If the files are symbolic links in the image, which would point to host files here.
    """
    target = data_path(folder)
    errors = debugfs.extract(rootfs, [_SOURCE], target.parent, debugfs.list_folder(rootfs, _SOURCE).get("."))
    missing = [name for name in _REQUIRED_FILES if not confined(target.parent, f"{DATA}/{name}").exists()]
    if errors or missing:
        raise HostError(
            f"the guest image {rootfs} has no MariaDB tables in {_SOURCE} ({', '.join(missing)}): "
            f"{''.join(errors[-1:])}; rebuild it with: fenceline image build"
        )
    # The log file has 96 MiB of mostly zeros, which debugfs writes out in full.
    subprocess.run(
        ["fallocate", "--dig-holes", str(target / "ib_logfile0")], capture_output=True, check=False, timeout=60
    )
