"""Pruning the image cache keeps the images that are in use or wanted."""

from __future__ import annotations

import fcntl
import json
import subprocess
import sys

import pytest

from fenceline.cli import main
from fenceline.machines.image.guest_image import GuestImage, ImageError, recipe_key
from fenceline.machines.image.store import is_in_use, list_images, prune, using_image
from fenceline.model.guest import Guest
from tests.clocks import WAIT_TIMEOUT_S
from tests.fakes import fake_image


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path))

    def add(key: str, **facts) -> GuestImage:
        folder = tmp_path / "images" / key
        folder.mkdir(parents=True)
        (folder / "rootfs.ext4").write_bytes(b"x" * 4096)
        (folder / "image.json").write_text(json.dumps({"key": key, "sizes": {"rootfs.ext4": 4096}, **facts}))
        (folder.parent / f"{key}.log").touch()
        return fake_image(folder, key)

    return add


def kept(wanted=()):
    return {image.key: image.keep_reason for image in list_images(wanted)}


def test_wanted_images_stay_and_the_rest_is_pruned(store):
    store("new")
    store("old", guest={"release": "trixie"})
    entries = list_images(["new"])
    assert {(entry.key, entry.release, entry.keep_reason) for entry in entries} == {
        ("new", "bookworm", "wanted here"),
        ("old", "trixie", ""),
    }
    assert all(entry.size >= 4096 for entry in entries)
    assert [entry.key for entry in prune(entries)] == ["old"]
    assert kept() == {"new": ""} and not list(entries[0].folder.parent.glob("old*"))


def test_an_image_that_a_cluster_uses_is_never_removed(store):
    image = store("old")
    entries = list_images([])
    with using_image(image):
        assert kept() == {"old": "in use"}
        assert prune(entries) == [] and image.rootfs.exists()  # listed before it came into use
    assert kept() == {"old": ""} and [entry.key for entry in prune(entries)] == ["old"]


def test_an_image_that_an_orphaned_machine_has_open_is_in_use(store):
    image = store("old")
    lock = "import fcntl, sys; f = open(sys.argv[1]); fcntl.lockf(f, fcntl.LOCK_SH); print(flush=True); input()"
    with subprocess.Popen(
        [sys.executable, "-c", lock, image.rootfs], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as machine:
        machine.stdout.readline()
        assert is_in_use(image.rootfs.parent)
        machine.communicate(b"\n")
    assert not is_in_use(image.rootfs.parent)


def test_an_image_pruned_just_before_use_is_one_clear_message(store):
    image = store("old")
    (image.rootfs.parent / "image.json").unlink()
    with pytest.raises(ImageError, match="old was just pruned: try again"), using_image(image):
        pass
    with pytest.raises(ImageError, match="just pruned"), using_image(fake_image(image.folder.parent / "no")):
        pass


@pytest.mark.integration
def test_a_builder_and_a_pruner_take_turns(store):
    image = store("old")
    with (image.rootfs.parent.parent / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        code = "from fenceline.machines.image.store import *; prune(list_images([]))"
        with subprocess.Popen([sys.executable, "-c", code]) as pruner:
            with pytest.raises(subprocess.TimeoutExpired):
                pruner.wait(2)
            assert image.rootfs.exists()
            fcntl.flock(lock, fcntl.LOCK_UN)
            assert pruner.wait(WAIT_TIMEOUT_S) == 0
    assert not image.rootfs.exists()


@pytest.mark.integration
@pytest.mark.parametrize("dry_run", [True, False])
def test_the_command_reports_sizes_and_removals(store, capsys, dry_run):
    store(recipe_key())
    store(recipe_key(Guest(packages=("snmp",))))
    image = store("0123456789abcdef")
    assert main(["image", "prune", *["--dry-run"] * dry_run]) == 0
    output = capsys.readouterr().out
    assert (
        output.count("wanted here") == 2
        and ("would be removed" in output) is dry_run
        and ("  removed" in output) is not dry_run
    )
    assert ("would free: " in output) is dry_run and image.rootfs.exists() is dry_run


@pytest.mark.integration
def test_the_command_keeps_the_images_of_the_release_that_it_is_given(store):
    image = store(recipe_key(Guest(release="sid")))
    assert main(["image", "prune", "--release", "sid"]) == 0 and image.rootfs.exists()
    assert main(["image", "prune"]) == 0 and not image.rootfs.exists()
