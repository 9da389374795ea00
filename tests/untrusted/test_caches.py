"""A truncated file in the cache is built again. Complete entries without recorded sizes stay in use."""

from __future__ import annotations

import json
import os
import shutil

import pytest

from fenceline.applications.virtual_machine.program import program
from fenceline.core.places import cache_dir
from fenceline.machines.image import guest_image
from fenceline.machines.image.rootfs import ROOTFS_SIZE
from fenceline.machines.virtual import kernel_build
from fenceline.machines.virtual.seeded_random import seeded_library

ELF = "/bin/true"
#: A bzImage of one setup sector and 64 paragraphs.
BZIMAGE = (bytes(0x1F1) + b"\1\0\0\x40\0\0\0" + bytes(10) + b"HdrS").ljust(2048, b"\0")


@pytest.fixture
def cache():
    return cache_dir()


def truncate(path):
    os.truncate(path, path.stat().st_size * 3 // 4)


@pytest.mark.parametrize(
    ("name", "has_sizes"),
    [("initrd", True), ("uml/linux.uml", True), ("rootfs.ext4", False), ("vmlinuz", False), ("uml/lib/libc.so", False)],
)
def test_a_truncated_image_is_built_again(name, has_sizes, cache, monkeypatch):
    folder = cache / "images" / guest_image.recipe_key()
    (folder / "uml/lib").mkdir(parents=True)
    for binary in ("uml/linux.uml", "uml/lib/libc.so"):
        shutil.copy(ELF, folder / binary)
    for file in ("rootfs.ext4", "vmlinuz", "initrd"):
        (folder / file).write_bytes(BZIMAGE)
    os.truncate(folder / "rootfs.ext4", ROOTFS_SIZE)
    sizes = {"sizes": {"initrd": len(BZIMAGE)}} if has_sizes else {}
    (folder / "image.json").write_text(json.dumps({"key": folder.name, **sizes}))
    monkeypatch.setattr(guest_image, "_check_host", lambda store: None)
    monkeypatch.setattr(guest_image, "_build", lambda *_: "built")
    assert guest_image.ensure_image(print).folder == folder
    truncate(folder / name)
    assert guest_image.ensure_image(print) == "built"


@pytest.mark.parametrize(("name", "record"), [("linux", {}), ("config", {"sizes": {"config": 11}})])
def test_a_truncated_kernel_is_not_found(name, record, cache):
    folder = cache / "kernels" / f"7.2-{kernel_build.recipe_key()}"
    folder.mkdir(parents=True)
    shutil.copy(ELF, folder / "linux")
    (folder / "config").write_text("CONFIG_A=y\n")
    (folder / "kernel.json").write_text(json.dumps({"source": "7.2", "recipe": kernel_build.recipe_key(), **record}))
    assert kernel_build.find_kernel() is not None
    truncate(folder / name)
    assert kernel_build.find_kernel() is None


def test_a_truncated_copy_for_qemu_is_made_again(tmp_path):
    pytest.importorskip("libvirt")
    from fenceline.machines.libvirt.support import base_image

    (tmp_path / "rootfs.ext4").write_bytes(BZIMAGE)
    truncate(base_image(tmp_path / "rootfs.ext4"))
    assert base_image(tmp_path / "rootfs.ext4").read_bytes() == BZIMAGE


@pytest.mark.integration
@pytest.mark.skipif(not shutil.which("gcc"), reason="needs gcc")
def test_truncated_programs_are_compiled_again(cache):
    library_size, machine_program = seeded_library().stat().st_size, program()
    truncate(seeded_library())
    truncate(min((cache / "machines").iterdir()))
    assert seeded_library().stat().st_size == library_size and program() == machine_program
