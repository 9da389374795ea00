"""Reading a guest image changes no file of the host."""

from __future__ import annotations

import contextlib
import subprocess

import pytest

from fenceline.applications import tables
from fenceline.core.errors import FencelineError
from fenceline.machines.image.guest_image import GuestImage, unpacked_programs
from tests.untrusted.inputs import SECRET


@pytest.fixture
def tree(tmp_path):
    """The files of an image."""
    for name in ("usr", "etc", "bin", "sbin", "lib", "lib64", "var/lib/mysql"):
        (tmp_path / "tree" / name).mkdir(parents=True)
    return tmp_path / "tree"


def image_of(tree):
    path = tree.with_name("rootfs.ext4")
    subprocess.run(["mkfs.ext4", "-q", "-O", "^metadata_csum", "-d", tree, path, "4M"], check=True)
    return GuestImage("key", path, None, None, None)


@pytest.mark.parametrize("unpack", [unpacked_programs, lambda image: tables.extract(image.rootfs, image.folder)])
def test_a_file_name_with_slashes_overwrites_nothing(tree, host, unpack):
    name = "../../host/secret"
    placeholder = "x" * len(name)
    for folder in ("etc", "var/lib/mysql"):
        (tree / folder / placeholder).write_text("overwritten")
    image = image_of(tree)
    image.rootfs.write_bytes(image.rootfs.read_bytes().replace(placeholder.encode(), name.encode()))
    with contextlib.suppress(FencelineError):
        unpack(image)
    assert (host / "secret").read_text() == SECRET


def test_the_modules_are_not_removed_through_a_link(tree, host):
    (host / "modules").mkdir()
    (tree / "usr/lib").symlink_to(host)
    with pytest.raises(FencelineError, match="symbolic link"):
        unpacked_programs(image_of(tree))
    assert (host / "modules").exists()
