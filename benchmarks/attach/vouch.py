"""Vouches for all fence devices of the project in the current folder, as a user would after checking them.

A User-Mode Linux guest has no firmware, and so no UUID that could prove them.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

import yaml

from fenceline.attach.device_proof import UnprovedDevices
from fenceline.attach.settings import FILE
from fenceline.core.progress import Progress
from fenceline.core.project import Project
from fenceline.scenario.live_pool import LivePool


def main() -> None:
    """Add the entries that a dry run asks for to attach.yaml."""
    with contextlib.closing(LivePool(Project.of(Path.cwd()), Progress())) as pool:
        try:
            pool.describe_targets()
        except UnprovedDevices as error:
            print(error.message)
            settings = yaml.safe_load(Path(FILE).read_text())
            for node, entries in error.entries.items():
                settings["nodes"][node]["vouched_devices"] += entries
            Path(FILE).write_text(yaml.safe_dump(settings, sort_keys=False))


if __name__ == "__main__":
    main()
