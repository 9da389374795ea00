"""Small signed apt archives in folders, for tests with the real apt."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from fenceline.machines.image import apt, debs
from fenceline.machines.image.debs import Deb


class Archives:
    """A host whose apt sources, default mirror and Debian keyring are all in ``folder``."""

    def __init__(self, folder: Path, gpg_home: str) -> None:
        self.folder, self._gpg_home = folder, gpg_home
        for signer in ("debian", "vendor"):
            self._gpg("--passphrase", "", "--quick-generate-key", signer, "ed25519", "sign", "never")
            (folder / f"{signer}.gpg").write_bytes(self._gpg("--export", signer))

    def _gpg(self, *arguments: str, text: str = "") -> bytes:
        command = ["gpg", "--homedir", self._gpg_home, "--batch", *arguments]
        return subprocess.run(command, input=text.encode(), capture_output=True, check=True).stdout

    def publish(self, name: str, suite: str, *packages: str, signer: str = "debian") -> str:
        """Give the archive ``name`` a suite with ``packages``, each NAME_VERSION, and return the archive's URI."""
        root, index = self.folder / name, ""
        for folder in ("pool", f"dists/{suite}/main/binary-amd64"):
            (root / folder).mkdir(parents=True, exist_ok=True)
        for package in packages:
            deb = deb_of(package)
            (root / deb.path).write_text(package)
            index += (
                f"Package: {package.split('_')[0]}\nVersion: {deb.version}\nArchitecture: all\n"
                f"Filename: {deb.path}\nSize: {len(package)}\nSHA256: {deb.sha256}\n\n"
            )
        (root / f"dists/{suite}/main/binary-amd64/Packages").write_text(index)
        release = (
            f"Origin: Debian\nSuite: {suite}\nDate: Thu, 01 Jan 2026 00:00:00 UTC\nArchitectures: amd64\n"
            f"SHA256:\n {hashlib.sha256(index.encode()).hexdigest()} {len(index)} main/binary-amd64/Packages\n"
        )
        (root / f"dists/{suite}/InRelease").write_bytes(self._gpg("-u", signer, "--clearsign", text=release))
        return f"file:{root}"

    def configure(self, *lines: str) -> None:
        """Set the host's apt sources."""
        (self.folder / "sources.list").write_text("".join(f"deb {line} main\n" for line in lines))


def deb_of(package: str) -> Deb:
    """Return the ``Deb`` of NAME_VERSION, whose content is that text."""
    content = package.encode()
    return Deb(f"pool/{package}_all.deb", hashlib.sha256(content).hexdigest(), hashlib.sha1(content).hexdigest())


@pytest.fixture
def archives(tmp_path, monkeypatch) -> Iterator[Archives]:
    if not (shutil.which("gpg") and shutil.which("gpg-agent")):
        pytest.skip("GnuPG is not installed")
    monkeypatch.setattr(apt, "KEYRING", tmp_path / "debian.gpg")
    monkeypatch.setattr(apt, "DEFAULT_MIRROR", f"file:{tmp_path}/default")
    monkeypatch.setattr(apt, "host_source_files", lambda: [tmp_path / "sources.list"])
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    for variable in (apt.MIRROR_VARIABLE, debs.LOCAL_VARIABLE, debs.SNAPSHOT_VARIABLE):
        monkeypatch.setenv(variable, "")
    with tempfile.TemporaryDirectory() as home:  # short enough for the agent's socket
        try:
            yield Archives(tmp_path, home)
        finally:
            subprocess.run(["gpgconf", "--homedir", home, "--kill", "gpg-agent"], check=True)
