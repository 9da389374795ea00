"""Reads files from a guest's ext4 image, with debugfs(8) in the sandbox.

debugfs trusts the image: for example, it writes a file named ``../../x`` to that path.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.host.sandbox import Sandbox

_TIMEOUT_S = 600
_ENTRY = re.compile(r"^/\d+/\d+/(\d+)/(\d+)/([^/]+)/", re.MULTILINE)  # `ls -p` prints /inode/mode/uid/gid/name/size/
Owner = tuple[int, int]  # user id, group id


def read_file(image: Path, path: str) -> str:
    """Return the text of the file ``path`` in ``image``, or an empty string if there is no such file.

    Raises:
        HostError: If debugfs cannot run in the sandbox, or does not finish.
    """
    return _run(Sandbox(), image, f"cat {path}")[0]


def list_folder(image: Path, path: str) -> dict[str, Owner]:
    """Return {name: owner} for the folder ``path`` in ``image``, with ``.``. Raise HostError as ``read_file`` does."""
    listing, _ = _run(Sandbox(), image, f"ls -p {path}")
    return {name: (int(user), int(group)) for user, group, name in _ENTRY.findall(listing)}


def extract(image: Path, paths: Sequence[str], target: Path, owner: Owner | None = None) -> list[str]:
    """Copy the folders ``paths`` of ``image`` into the new folder ``target``, and return debugfs's error messages.

    The copies belong to ``owner`` if the caller may give files away, and otherwise to the caller. They may be symbolic
    links that lead anywhere.

    Raises:
        HostError: See ``read_file``.
    """
    target = target.absolute()
    target.mkdir()
    _, messages = _run(Sandbox(writable=[target], workdir=target), image, f"rdump {' '.join(paths)} .")
    user, group = owner or (os.geteuid(), os.getegid())
    subprocess.run(["chown", "-fhR", f"+{user}:+{group}", target], check=False)
    # The first line is debugfs's version. The sandbox's user cannot keep the owners.
    return [line for line in messages.splitlines()[1:] if "changing ownership" not in line]


def _run(sandbox: Sandbox, image: Path, request: str) -> tuple[str, str]:
    """Return debugfs's output and its messages. It exits with 0 even if the request fails."""
    image = image.absolute()
    try:
        with replace(sandbox, cached=[image]).running(
            ["debugfs", "-R", request, str(image)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, errors="replace"
        ) as child:
            output, messages = child.communicate(timeout=_TIMEOUT_S)
    except subprocess.TimeoutExpired as error:
        raise HostError(f"can't read the guest image {image} within {_TIMEOUT_S} s") from error
    except OSError as error:
        raise HostError(f"can't read the guest image {image}: {error}") from error
    if child.returncode:
        raise HostError(f"can't read the guest image {image}: {messages.strip()[-300:]}")
    return output, messages
