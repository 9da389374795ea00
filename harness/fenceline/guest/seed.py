"""The seed: what makes the one image a certain node. A tar on the node's second disk, unpacked over / at boot.

At each boot it brings what is Fenceline's own in a node (``RENEWED``) and runs its shell lines. All other files are
another tar in it, unpacked by the first boot only: what somebody changes there afterwards stays changed.
"""

from __future__ import annotations

import io
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

#: How the paths begin that each boot writes anew.
RENEWED = ("/etc/fenceline/", "/usr/lib/fenceline/", "/etc/systemd/system/fenceline-")
_FIRST = "/etc/fenceline/first.tar"
#: Runs in /. On the disk before it is marked as done: a power cut just after a first boot must not leave empty files.
_FIRST_BOOT = f"""\
if [ ! -e var/lib/fenceline/seeded ]; then
    tar -xp --keep-directory-symlink -f .{_FIRST} && sync && mkdir -p var/lib/fenceline && : >var/lib/fenceline/seeded
fi"""
_BLOCK = 64 * 1024
_LATE_UNIT = """\
[Unit]
Description=Fenceline: what waits for other machines
DefaultDependencies=no

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -x /etc/fenceline/late.sh
"""


@dataclass
class Seed:
    """Files for one node, and what its boot runs.

    ``setup`` are lines of shell that run at each boot before any service (addresses, modules); ``late`` run when the
    node's units have been asked for, in the background of the boot, and may wait for other machines.
    """

    files: dict[str, tuple[str, int]] = field(default_factory=dict)
    setup: list[str] = field(default_factory=list)
    late: list[str] = field(default_factory=list)
    units: list[str] = field(default_factory=list)

    def add(self, path: str, text: str, mode: int = 0o644) -> None:
        """Puts a file with ``text`` at the absolute ``path``."""
        self.files[path] = (text, mode)

    def write(self, path: Path) -> None:
        """Writes the tar, padded to whole blocks as a disk needs."""
        files = {name: content for name, content in self.files.items() if name.startswith(RENEWED)}
        first = {name: content for name, content in self.files.items() if name not in files}
        files["/etc/fenceline/up.sh"] = (_script([_FIRST_BOOT, *self.setup]), 0o755)
        files["/etc/fenceline/late.sh"] = (_script(self.late), 0o755)
        files["/etc/systemd/system/fenceline-late.service"] = (_LATE_UNIT, 0o644)
        units = [*self.units, "fenceline-late.service"] if self.late else self.units
        files["/etc/fenceline/units"] = ("\n".join(units) + "\n", 0o644)
        packed = {name: (text.encode(), mode) for name, (text, mode) in files.items()}
        packed[_FIRST] = (_tar({name: (text.encode(), mode) for name, (text, mode) in first.items()}), 0o600)
        with path.open("wb") as raw:
            raw.write(_tar(packed))
            raw.truncate(-(-raw.tell() // _BLOCK) * _BLOCK)


def _tar(files: Mapping[str, tuple[bytes, int]]) -> bytes:
    """An archive of ``files`` ({absolute path: (content, mode)}), the same bytes each time."""
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for name, (data, mode) in sorted(files.items()):
            info = tarfile.TarInfo(name.lstrip("/"))
            info.size, info.mode = len(data), mode
            tar.addfile(info, io.BytesIO(data))
    return made.getvalue()


def _script(lines: list[str]) -> str:
    return "#!/bin/sh\n" + "\n".join(lines) + "\n"
