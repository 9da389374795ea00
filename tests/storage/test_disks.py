"""The initial disk images of storage machines."""

from __future__ import annotations

import subprocess

from fenceline.storage.disks import make_disk


def test_disk_images_are_reproducible(tmp_path):
    files = {"index.html": "x", 'a "b"/c d': "y", "export": None}
    first, second = (make_disk(tmp_path / name, 8 << 20, "ext4", "www", files) for name in ("one", "other"))
    assert first.read_bytes() == second.read_bytes()
    for name in ("/", "/index.html", '/a ""b""/c d', "/export"):
        result = subprocess.run(["debugfs", "-R", f'stat "{name}"', first], capture_output=True, text=True, check=True)
        assert result.stdout.count("time: 0x6553f100") == 4, result  # 1,700,000,000 s, including the creation time
    subprocess.run(["e2fsck", "-fn", first], capture_output=True, check=True)


def test_mkfs_is_found_if_the_path_lacks_the_sbin_folders(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    assert make_disk(tmp_path / "disk", 8 << 20, "ext4", "root", {"index.html": "x"}).exists()
