"""``fenceline image export`` and ``import``, with a small made-up image and kernel."""

from __future__ import annotations

import hashlib
import json
import os
import stat
import zipfile

import pytest

from fenceline.cli import main
from fenceline.core.cache import file_sizes
from fenceline.machines.image.archive import MANIFEST
from fenceline.machines.image.guest_image import find_image, recipe_key
from fenceline.machines.image.rootfs import OUTPUTS
from fenceline.machines.virtual import kernel_build

ROOTFS = b"superblock" + bytes(2**22) + b"data" + bytes(2**20 - 14)


def files_in(folder):
    """Return {relative path: content} of the files in a cache, without the builders' locks."""
    paths = (path for path in folder.rglob("*") if path.is_file() and path.name != "lock")
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}


@pytest.fixture
def source(tmp_path, monkeypatch):
    """A cache with the standard image and the kernel."""
    cache = tmp_path / "source"
    monkeypatch.setenv("FENCELINE_CACHE", str(cache))
    image = cache / "images" / recipe_key()
    kernel = cache / "kernels" / f"7.2.13-1~exp+1-{kernel_build.recipe_key()}"
    for path in (*(image / name for name in (*OUTPUTS, "uml/linux.uml")), kernel / "linux", kernel / "config"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(ROOTFS if path.name == "rootfs.ext4" else path.name.encode())
    (kernel / "linux").chmod(0o755)
    (image / "image.json").write_text(json.dumps({"key": image.name, "sizes": file_sizes(image, OUTPUTS)}))
    (kernel / "kernel.json").write_text(json.dumps({"source": "7.2.13-1", "recipe": kernel_build.recipe_key()}))
    return cache


@pytest.fixture
def archive(source, tmp_path):
    path = tmp_path / "new folder" / "cache.zip"
    assert main(["image", "export", str(path)]) == 0
    return path


@pytest.fixture
def target(archive, tmp_path, monkeypatch):
    """The empty cache of another host."""
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "target"))
    return tmp_path / "target"


def rewrite(archive, change, compression=zipfile.ZIP_DEFLATED):
    """Apply ``change`` to {name: content} of ``archive``, in which the manifest is a dictionary."""
    with zipfile.ZipFile(archive) as zipped:
        members = {name: zipped.read(name) for name in zipped.namelist()}
    members[MANIFEST] = json.loads(members[MANIFEST])
    change(members)
    with zipfile.ZipFile(archive, "w", compression) as zipped:
        for name, content in members.items():
            zipped.writestr(name, json.dumps(content) if name == MANIFEST else content)


def plant(archive, entry, name, content=b"x"):
    """Add a file with a correct checksum to ``archive``."""

    def change(members):
        members[MANIFEST]["entries"].setdefault(entry, {})[name] = hashlib.sha256(content).hexdigest()
        members[f"{entry}/{name}"] = content

    rewrite(archive, change)


def refusal(archive, capsys):
    capsys.readouterr()
    assert main(["image", "import", str(archive)]) == 2
    return capsys.readouterr().err


def test_image_and_kernel_arrive_complete_sparse_and_readable_by_the_sandbox(source, archive, target):
    umask = os.umask(0o077)
    try:
        assert main(["image", "import", str(archive)]) == 0
    finally:
        os.umask(umask)
    image, kernel = find_image(), kernel_build.find_kernel()
    assert files_in(target) == files_in(source)
    assert image.rootfs.stat().st_blocks * 512 < len(ROOTFS) / 10
    assert [stat.S_IMODE(path.stat().st_mode) for path in (image.folder / "uml", kernel.binary)] == [0o755, 0o755]


def test_files_derived_from_the_image_are_not_exported(source, archive):
    (find_image().folder / "rootfs.qemu.ext4").write_text("copy")
    assert main(["image", "export", str(archive)]) == 0
    assert not [name for name in zipfile.ZipFile(archive).namelist() if "qemu" in name]


def test_export_of_an_unbuilt_image_says_how_to_build_it(source, tmp_path, capsys):
    assert main(["image", "export", str(tmp_path / "x.zip"), "pgsql-iscsi"]) == 1
    assert "fenceline image build pgsql-iscsi" in capsys.readouterr().err
    assert not (tmp_path / "x.zip").exists()


def test_a_complete_entry_is_kept_and_a_truncated_one_is_replaced(archive, target, capsys):
    main(["image", "import", str(archive)])
    kernel_build.find_kernel().binary.write_text("built here")
    os.truncate(find_image().qemu_kernel, 1)
    capsys.readouterr()
    assert main(["image", "import", str(archive)]) == 0
    assert [line.split(": ")[1] for line in capsys.readouterr().out.splitlines()] == ["added", "already in the cache"]
    assert find_image() is not None and kernel_build.find_kernel().binary.read_text() == "built here"


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda members: members.update({f"images/{recipe_key()}/vmlinuz": b"VMLINUZ"}), "the checksum of images/"),
        (lambda members: members.pop(f"images/{recipe_key()}/vmlinuz"), "vmlinuz cannot be read"),
        (lambda members: members.pop(MANIFEST), "has no valid manifest.json"),
        (lambda members: members[MANIFEST]["recipes"].update(kernel="other"), "install the same version"),
        (lambda members: members.update({"images/lock": b""}), "images/lock does not belong"),
        (lambda members: members[MANIFEST]["entries"].update({"images/lock": {}}), "images/lock does not belong"),
    ],
)
def test_an_unusable_archive_adds_nothing(archive, target, capsys, change, message):
    rewrite(archive, change)
    assert message in refusal(archive, capsys)
    assert files_in(target) == {}


def test_a_truncated_or_missing_archive_is_refused(archive, target, capsys):
    os.truncate(archive, archive.stat().st_size // 2)
    assert "cut short" in refusal(archive, capsys)
    assert "No such file" in refusal(archive.with_name("missing.zip"), capsys)


@pytest.mark.parametrize(
    ("entry", "name"),
    [
        ("images/key", "../../../marker"),
        ("images/key", "{tmp}/marker"),
        ("images/../..", "marker"),
        ("images/..", "marker"),
        ("libvirt/key", "marker"),
    ],
)
def test_no_file_is_written_outside_its_entry(archive, target, tmp_path, capsys, entry, name):
    plant(archive, entry, name.format(tmp=tmp_path))
    assert "has no valid manifest.json" in refusal(archive, capsys)
    assert not list(tmp_path.rglob("marker"))


def test_setuid_and_write_permissions_of_others_are_dropped(source, tmp_path, monkeypatch):
    kernel_build.find_kernel().binary.chmod(0o6777)
    main(["image", "export", str(tmp_path / "cache.zip")])
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "target"))
    main(["image", "import", str(tmp_path / "cache.zip")])
    assert stat.S_IMODE(kernel_build.find_kernel().binary.stat().st_mode) == 0o755


@pytest.mark.parametrize(
    ("entry", "name"),
    [
        ("images/lock", "image.json"),
        ("kernels/lock", "linux"),
        ("kernels/7.2-0123456789abcdef", "linux"),
        ("images/{key}.log", "image.json"),
        ("images/{key}", "lock/x"),
        ("images/{key}", "layer.tar"),
        ("images/{key}", "programs/usr/bin/sh"),
    ],
)
def test_only_what_an_export_writes_is_accepted(archive, target, capsys, entry, name):
    plant(archive, entry.format(key=recipe_key()), name)
    assert "does not belong" in refusal(archive, capsys)
    assert not target.exists()


@pytest.mark.parametrize("metadata", [b"[]", b'{"key": "../other", "sizes": {}}'])
def test_an_entry_that_is_not_the_named_image_is_not_added(archive, target, capsys, metadata):
    plant(archive, f"images/{recipe_key()}", "image.json", metadata)
    assert "is incomplete" in refusal(archive, capsys)
    assert files_in(target) == {}


@pytest.mark.integration
def test_a_decompression_bomb_is_refused(archive, target, capsys):
    plant(archive, f"images/{recipe_key()}", "uml/bomb", b"x" * 2**24)
    assert "too large" in refusal(archive, capsys)
    assert files_in(target) == {}


def test_an_entry_larger_than_any_image_is_refused_before_unpacking(archive, target, capsys):
    with zipfile.ZipFile(archive, "a") as zipped:
        zipped.filelist[0].file_size = 2**40
        zipped.comment = b"makes zipfile write the directory again"
    assert "too large" in refusal(archive, capsys)
    assert not target.exists()


def test_a_compression_that_zipfile_cannot_bound_is_refused(archive, target, capsys):
    rewrite(archive, lambda _: None, zipfile.ZIP_BZIP2)
    assert "image export" in refusal(archive, capsys)
