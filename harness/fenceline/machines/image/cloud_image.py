"""Finds or downloads the cloud image that a topology names. It is untrusted: only qemu-img in the sandbox reads it."""

from __future__ import annotations

import hashlib
import http.client
import subprocess
import tempfile
import urllib.request
from collections.abc import Callable
from pathlib import Path

from fenceline.core.places import cache_dir, documentation
from fenceline.host.sandbox import Sandbox, sandbox_user_id
from fenceline.machines.image.rootfs import ImageError
from fenceline.model.guest import Guest

_QCOW2_MAGIC = b"QFI\xfb"  # QEMU, docs/interop/qcow2
_EXTERNAL_DATA_FILE = 1 << 2  # a bit of qcow2's incompatible features
_HEADER_BYTES = 80
_CHUNK_BYTES, _REPORTED_BYTES, _MAX_DOWNLOAD_BYTES = 2**20, 200 * 2**20, 32 * 2**30
_NETWORK_TIMEOUT_S, _CONVERSION_TIMEOUT_S = 60, 1800


def find_cloud_image(guest: Guest, progress: Callable[[str], None]) -> tuple[Path, str]:
    """Return the file of ``guest.image``, and "qcow2" or "raw". A URL is downloaded into the cache, once.

    Raises:
        ImageError: If it is missing, has another checksum, or refers to another file.
    """
    if guest.debs:
        raise ImageError("guest.image: packages cannot be added to it: install them in the playbook, and omit --deb")
    path = cache_dir() / "cloud-images" / guest.sha256 if guest.sha256 else Path(str(guest.image))
    try:
        if guest.sha256 and not path.exists():
            _download(str(guest.image), path, progress)
        with path.open("rb") as file:
            header = file.read(_HEADER_BYTES)
    except (OSError, http.client.HTTPException) as error:
        raise ImageError(
            f"guest.image: {guest.image}: {getattr(error, 'strerror', None) or error}; name a bootable qcow2 or raw "
            f"disk: see {documentation('how-to/cloud-image.md')}"
        ) from error
    if header.startswith(_QCOW2_MAGIC) and _refers_to_other_file(header):
        raise ImageError(
            f"guest.image: {guest.image} has a backing file or an external data file, through which the guest "
            "would read a host file; if you trust it, make it self-contained: qemu-img convert -O qcow2"
        )
    return path, "qcow2" if header.startswith(_QCOW2_MAGIC) else "raw"


def _download(url: str, path: Path, progress: Callable[[str], None]) -> None:
    """Save ``url`` as ``path``, whose name is its SHA-256."""
    progress(f"downloading {url}")
    path.parent.mkdir(parents=True, exist_ok=True)
    digest = hashlib.sha256()
    with (
        urllib.request.urlopen(url, timeout=_NETWORK_TIMEOUT_S) as response,
        tempfile.NamedTemporaryFile(dir=path.parent) as draft,
    ):
        while (chunk := response.read(_CHUNK_BYTES)) and draft.tell() < _MAX_DOWNLOAD_BYTES:
            digest.update(chunk)
            draft.write(chunk)
            if draft.tell() % _REPORTED_BYTES == 0:
                progress(f"downloaded {draft.tell() // 2**20} MiB")
        if digest.hexdigest() != path.name:
            raise ImageError(f"guest.sha256: {url} has the checksum {digest.hexdigest()}: compare it with the vendor's")
        draft.flush()
        Path(draft.name).chmod(0o444)
        if not path.exists():  # another process may have been faster
            path.hardlink_to(draft.name)


def _refers_to_other_file(header: bytes) -> bool:
    """Return whether a qcow2 header has a backing file or an external data file."""
    version, backing_file_offset, incompatible_features = (
        int.from_bytes(field, "big") for field in (header[4:8], header[8:16], header[72:80])
    )
    return backing_file_offset != 0 or (version >= 3 and bool(incompatible_features & _EXTERNAL_DATA_FILE))


def copy_as_raw(image: Path, disk_format: str, target: Path) -> None:
    """Write the content of ``image`` to the new, sparse file ``target``. Raise ImageError if that fails."""
    target.touch()
    command = ["qemu-img", "convert", "-f", disk_format, "-O", "raw", str(image), str(target)]
    try:
        result = Sandbox(readable=[image], writable=[target]).run(command, _CONVERSION_TIMEOUT_S)
    except subprocess.TimeoutExpired as error:
        raise ImageError(f"guest.image: {image} cannot be read: {error}") from error
    if result.returncode:
        remedy = f"; let QEMU's user read it: setfacl -m u:{sandbox_user_id()}:r {image}"
        raise ImageError(f"guest.image: {result.stdout.strip()}{remedy * ('Permission denied' in result.stdout)}")
