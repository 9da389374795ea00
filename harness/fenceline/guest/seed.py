"""The seed disk: the files and boot commands that turn the shared guest image into one particular node.

The term comes from cloud-init and has nothing to do with random numbers. The disk is a tar archive, attached as the
node's second disk and unpacked over / at boot. Every boot restores Fenceline's own files (``RESTORED_PREFIXES``) and
runs the boot commands. All other files are in a nested archive that only the first boot unpacks, so later changes to
them persist.
"""

from __future__ import annotations

import io
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

#: Paths with these prefixes are restored at every boot.
RESTORED_PREFIXES = ("/etc/fenceline/", "/usr/lib/fenceline/", "/etc/systemd/system/fenceline-")
_FIRST_BOOT_ARCHIVE = "/etc/fenceline/first.tar"
#: Runs in /. It syncs before it writes the marker, so that a power cut just after the first boot leaves no empty files.
_FIRST_BOOT = f"""\
if [ ! -e var/lib/fenceline/seeded ]; then
    tar -xp {{options}}--keep-directory-symlink -f .{_FIRST_BOOT_ARCHIVE} || exit
{{commands}}    sync && mkdir -p var/lib/fenceline && : >var/lib/fenceline/seeded
fi"""
#: This target is never started, so the boot commands keep their order. ``systemctl`` counts its links as usual.
_ENABLED = "/etc/systemd/system/fenceline-enabled.target.requires"
_BLOCK_BYTES = 64 * 1024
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
class SeedDisk:
    """The files of one node, and the commands that its boot runs.

    Attributes:
        files: (content, mode) by absolute path.
        setup: Shell lines that run at each boot before any service, for addresses and modules.
        late: Shell lines that run in the background after the units were requested. They may wait for other machines.
        units: Fenceline's own systemd units, which every boot starts.
        first_boot: Shell lines that only the first boot runs, before ``setup``, so that later changes persist.
        keeps_existing_files: Whether the first boot leaves the files alone that the root disk already has.
    """

    files: dict[str, tuple[str | bytes, int]] = field(default_factory=dict)
    setup: list[str] = field(default_factory=list)
    late: list[str] = field(default_factory=list)
    units: list[str] = field(default_factory=list)
    first_boot: list[str] = field(default_factory=list)
    keeps_existing_files: bool = False

    def add(self, path: str, content: str | bytes, mode: int = 0o644) -> None:
        """Add a file with ``content`` at the absolute ``path``."""
        self.files[path] = (content, mode)

    def enable(self, *services: str, wait: bool = True) -> str:
        """Enable ``services``, and return the boot command that starts each unless it is disabled or masked.

        Args:
            services: Names of the distribution's units, without ``.service``.
            wait: Whether the command waits for each start.
        """
        self.first_boot += [link_command(_ENABLED, service) for service in services]
        start = "systemctl start" if wait else "systemctl start --no-block"
        return f"for u in {' '.join(services)}; do ! systemctl -q is-enabled $u || {start} $u; done"

    def write(self, path: Path) -> None:
        """Write the archive to ``path``, padded to whole blocks so that it can be a disk."""
        files = {name: content for name, content in self.files.items() if name.startswith(RESTORED_PREFIXES)}
        first_boot_files = {name: content for name, content in self.files.items() if name not in files}
        commands = "" if self.keeps_existing_files else "".join(f"    {line}\n" for line in self.first_boot)
        first_boot = _FIRST_BOOT.format(options="--skip-old-files " * self.keeps_existing_files, commands=commands)
        files["/etc/fenceline/up.sh"] = (_script([first_boot, *self.setup]), 0o755)
        files["/etc/fenceline/late.sh"] = (_script(self.late), 0o755)
        files["/etc/systemd/system/fenceline-late.service"] = (_LATE_UNIT, 0o644)
        units = [*self.units, "fenceline-late.service"] if self.late else self.units
        files["/etc/fenceline/units"] = ("\n".join(units) + "\n", 0o644)
        files[_FIRST_BOOT_ARCHIVE] = (_tar(first_boot_files), 0o600)
        with path.open("wb") as file:
            file.write(_tar(files))
            file.truncate(file.tell() + -file.tell() % _BLOCK_BYTES)


#: A real server needs at least this long to boot. During the first 5 s of uptime, sbd 1.5 takes an unhealthy servant
#: for healthy (inquisitor_child). Diskless SBD then resets the node unless a DC is elected within the watchdog timeout.
SERVER_UPTIME_S = 5


def await_uptime_command(seconds: int) -> str:
    """Return a command that waits until the kernel has run for ``seconds``.

    Some software writes 0 or 1 for "long ago" on the monotonic clock. That is wrong just after a fast boot.
    """
    return f'until read -r up _ </proc/uptime && [ "${{up%%.*}}" -ge {seconds} ]; do sleep 0.1; done'


def link_command(folder: str, service: str) -> str:
    """Return a command that links the distribution's unit ``service`` into ``folder``, as ``systemctl enable`` does."""
    return f"mkdir -p {folder} && ln -sf /usr/lib/systemd/system/{service}.service {folder}"


def _tar(files: Mapping[str, tuple[str | bytes, int]]) -> bytes:
    """Return a reproducible archive of ``files`` ({absolute path: (content, mode)})."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for name, (content, mode) in sorted(files.items()):
            data = content.encode() if isinstance(content, str) else content
            info = tarfile.TarInfo(name.lstrip("/"))
            info.size, info.mode = len(data), mode
            tar.addfile(info, io.BytesIO(data))
    return buffer.getvalue()


def _script(lines: list[str]) -> str:
    return "#!/bin/sh\n" + "\n".join(lines) + "\n"
