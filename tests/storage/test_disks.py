"""The disks that storage machines begin with."""

from __future__ import annotations

import subprocess

from fenceline.storage.disks import make_disk


def test_a_disk_has_nothing_of_the_day_on_which_it_was_made(tmp_path):
    files = {"index.html": "x", 'a "b"/c d': "y", "export": None}
    one, other = (make_disk(tmp_path / name, 8 << 20, "ext4", "www", files) for name in ("one", "other"))
    assert one.read_bytes() == other.read_bytes()
    for name in ("/", "/index.html", '/a ""b""/c d', "/export"):
        told = subprocess.run(["debugfs", "-R", f'stat "{name}"', one], capture_output=True, text=True, check=True)
        assert told.stdout.count("time: 0x6553f100") == 4, told  # 1,700,000,000 s: of creation too
    subprocess.run(["e2fsck", "-fn", one], capture_output=True, check=True)
