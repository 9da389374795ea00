"""Runs the cluster's own tools (crmsh, pcs, crm_verify) from the guest image in the sandbox, without a machine.

Input and output stay in memory, so no copy of a configuration is left on disk, however the process ends.
"""

from __future__ import annotations

import io
import os
import subprocess
import tarfile
from collections.abc import Mapping
from pathlib import Path
from typing import BinaryIO

from fenceline.config.source.archives import open_tar_member
from fenceline.core.errors import FencelineError
from fenceline.core.trust import NO_SANDBOX
from fenceline.host.sandbox import GIB, Sandbox, sandbox_problem
from fenceline.machines.image.guest_image import GuestImage, find_image, unpacked_programs

#: The folders that the tools write to. Each starts empty.
_SCRATCH = tuple(
    map(
        Path,
        (
            "/mnt",
            "/run",
            "/var/log/crmsh",
            "/var/log/pacemaker",
            "/var/log/pcsd",
            "/var/log/corosync",
            "/var/lib/corosync",
            "/var/lib/pacemaker/cib",
            "/var/lib/pcsd",
            "/var/cache/crm",
        ),
    )
)
_ENVIRONMENT = {"HOME": "/tmp", "LANG": "C.UTF-8", "CIB_file": "/tmp/cib.xml", "PYTHONPATH": "/run"}
_TIMEOUT_S = 600.0  # they take a few seconds on an idle host
_MAX_FILE_BYTES = 64 * 2**20
#: The files arrive as a tar archive on standard input, and leave as one on standard output.
_WRAPPER_SCRIPT = f"""\
set -e
ulimit -f {_MAX_FILE_BYTES // 512}
tar -x
# crmsh gives its log to the user hacluster, and the sandbox has no such id
echo 'import shutil; shutil.chown = lambda *_, **__: None' >/run/sitecustomize.py
sh ./script </dev/null >said 2>&1 || true
exec tar -c .
"""


class ToolsError(Exception):
    """The guest image could not be used, or the script did not finish."""


class Tools:
    """The tools of one guest image."""

    def __init__(self, image: GuestImage) -> None:
        self._image = image

    def run(self, script: str, files: Mapping[str, str]) -> dict[str, str]:
        """Run a shell script in a folder that holds ``files``. ``CIB_file`` is /tmp/cib.xml.

        Args:
            script: The script's text.
            files: Text by file name.

        Returns:
            The text of each new or changed regular file, by name. The file ``said`` has the script's output.

        Raises:
            ToolsError: If the image or the sandbox cannot be used, or the script does not end in time.
        """
        with _memory_file() as request, _memory_file() as response, _memory_file() as errors:
            _write_archive(request, {**files, "script": script})
            try:
                sandbox = Sandbox(
                    system=unpacked_programs(self._image),
                    scratch=_SCRATCH,
                    workdir=_SCRATCH[0],
                    environment=_ENVIRONMENT,
                    memory_bytes=GIB,
                )
                command = ["sh", "-c", _WRAPPER_SCRIPT]
                with sandbox.running(command, stdin=request, stdout=response, stderr=errors) as child:
                    child.wait(_TIMEOUT_S)
            except subprocess.TimeoutExpired as error:
                raise ToolsError(f"the tools did not finish within {_TIMEOUT_S:g} s") from error
            except (OSError, FencelineError) as error:
                raise ToolsError(str(error)) from error
            if child.returncode:
                errors.seek(0)
                raise ToolsError(errors.read(300).decode(errors="replace").strip() or f"exit status {child.returncode}")
            results = _read_archive(response)
        return {"said": ""} | {
            name: text for name, text in results.items() if name != "script" and text != files.get(name)
        }


def find_tools() -> Tools | None:
    """Return the tools, or None if the guest image is not built or there is no sandbox to run them in."""
    image = find_image(groups={"pacemaker"})
    return Tools(image) if image and not NO_SANDBOX.is_given and not sandbox_problem() else None


def _memory_file() -> BinaryIO:
    return open(os.memfd_create("fenceline-tools"), "w+b")


def _write_archive(file: BinaryIO, texts: Mapping[str, str]) -> None:
    with tarfile.open(fileobj=file, mode="w") as archive:
        for name, text in texts.items():
            content = text.encode(errors="replace")
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    file.seek(0)


def _read_archive(file: BinaryIO) -> dict[str, str]:
    """Return the regular files of an untrusted archive. A sparse file could claim any size, and is left out."""
    file.seek(0)
    try:
        with tarfile.open(fileobj=file, mode="r:") as archive:
            return {
                member.name.removeprefix("./"): open_tar_member(archive, member).read().decode(errors="replace")
                for member in archive
                if member.isfile() and not member.issparse()
            }
    except tarfile.TarError as error:
        raise ToolsError(f"the tools' output cannot be read: {error}") from error
