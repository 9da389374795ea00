"""Fetches single Debian packages by their SHA-256, without installing anything.

A package is looked for in the user's files, in the cache, in the mirrors' pool, which all suites share, and in Debian's
snapshot service. apt does the downloading, so the host's proxies and passwords apply.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from urllib.parse import quote

from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir
from fenceline.machines.image.apt import NETWORK_OPTIONS, AptSource, debian_mirrors, private_apt, without_password
from fenceline.machines.image.build_log import ToolError, run_logged
from fenceline.model.guest import Guest

#: The environment variable that names a .deb file, or a folder of them, to use instead of a download.
LOCAL_VARIABLE = "FENCELINE_PACKAGES"
#: The environment variable that replaces ``SNAPSHOT_SERVICE``. An empty value switches the service off.
SNAPSHOT_VARIABLE = "FENCELINE_SNAPSHOT"
#: It keeps every file that Debian has published, at /file/SHA1 (the file API in its sources).
SNAPSHOT_SERVICE = "https://snapshot.debian.org"
SUITES = ("unstable", "testing", "stable-backports", "stable", "oldstable-backports", "oldstable")
_APT_HELPER = "/usr/lib/apt/apt-helper"


@dataclass(frozen=True)
class Deb:
    """One file of Debian's archive.

    Attributes:
        path: Its place in a mirror, such as pool/main/g/glibc/libc6_2.43-7_amd64.deb.
        sha256: The hash that every copy is checked against.
        sha1: Its address in the snapshot service, if that is known.
    """

    path: str
    sha256: str
    sha1: str = field(default="", compare=False)

    @property
    def file_name(self) -> str:
        return PurePosixPath(self.path).name

    @property
    def version(self) -> str:
        return self.file_name.split("_")[1]

    @property
    def series(self) -> str:
        """The first two numbers of the version: 7.2 for 7.2.13-1 and for 7.2um1."""
        return ".".join(re.findall(r"\d+", self.version)[:2])


def file_hash(path: Path, algorithm: str = "sha256") -> str:
    """Return the hexadecimal hash of the file. Raise OSError if it cannot be read."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, algorithm).hexdigest()


def fetch_deb(deb: Deb, log: Path, progress: Callable[[str], None]) -> Path:
    """Return a verified local copy of ``deb``. A download stays in the cache.

    Raises:
        ToolError: If no place has it.
        HostError: If ``LOCAL_VARIABLE`` names something that does not exist.
    """
    cached = cache_dir() / "downloads" / deb.file_name
    for path in (*_local_files(), cached):
        if path.is_file() and file_hash(path) == deb.sha256:
            return path
        if path.is_file() and path.name == deb.file_name:
            progress(f"ignoring {path}: its SHA-256 is not {deb.sha256}")
    cached.parent.mkdir(parents=True, exist_ok=True)
    for uri in _download_uris(deb, progress):
        progress(f"downloading {without_password(uri)}")
        with contextlib.suppress(ToolError), tempfile.TemporaryDirectory(dir=cached.parent) as folder:
            draft = Path(folder, deb.file_name)
            options = [*NETWORK_OPTIONS, "-o", "APT::Sandbox::User=root"]
            copying_uri = re.sub("^file:", "copy:", uri)  # for file:, apt makes only a link
            run_logged(
                [_APT_HELPER, *options, "download-file", copying_uri, str(draft), f"SHA256:{deb.sha256}"],
                log,
                "downloading",
                on_tick=lambda: progress(f"still downloading {deb.file_name}"),
            )
            return draft.replace(cached)
    raise ToolError(f"no intact copy of {deb.file_name} is reachable")


def _local_files() -> list[Path]:
    if not (name := os.environ.get(LOCAL_VARIABLE)):
        return []
    path = Path(name).absolute()
    if not path.exists():
        raise HostError(f"{LOCAL_VARIABLE}={name}: no such file or folder; name a .deb file, or a folder of them")
    return sorted(path.glob("*.deb")) if path.is_dir() else [path]


def _mirrors(progress: Callable[[str], None]) -> Iterator[AptSource]:
    try:
        yield from debian_mirrors(Guest().release)
    except HostError as error:  # the caller has other places to look
        progress(str(error))


def _download_uris(deb: Deb, progress: Callable[[str], None]) -> Iterator[str]:
    for mirror in _mirrors(progress):
        yield f"{mirror.uri}/{quote(deb.path)}"
    if deb.sha1 and (service := os.environ.get(SNAPSHOT_VARIABLE, SNAPSHOT_SERVICE)):
        yield f"{service.rstrip('/')}/file/{deb.sha1}"


def available_debs(
    package: str, log: Path, progress: Callable[[str], None], suites: Sequence[str] = SUITES
) -> list[Deb]:
    """Return the versions of ``package`` in the signed indexes of ``suites``, newest first. A suite may be missing."""
    from debian.deb822 import Deb822  # imported lazily: only builds need them
    from debian.debian_support import Version

    progress(f"looking for {package} in Debian's suites")
    lines = [mirror.line(suite, targets="Packages") for mirror in _mirrors(progress) for suite in suites]
    with private_apt(lines) as options:
        with contextlib.suppress(ToolError):  # apt keeps the indexes that it could verify
            run_logged(["apt-get", *options, "update"], log, "reading Debian's package lists")
        shown = subprocess.run(["apt-cache", *options, "show", package], capture_output=True, text=True).stdout
    stanzas = Deb822.iter_paragraphs(shown.splitlines(), use_apt_pkg=False)
    debs = [Deb(stanza["Filename"], stanza["SHA256"]) for stanza in stanzas if stanza["Package"] == package]
    return sorted(dict.fromkeys(debs), key=lambda deb: Version(deb.version), reverse=True)
