"""The cache of snapshots: their keys, their size limit, and damaged ones."""

from __future__ import annotations

import os

import pytest

from fenceline.bring_up.snapshots import SavedState, Snapshot, limit_total_size, publish
from fenceline.core.errors import ClusterError
from tests.fakes import fake_image

STATE = SavedState(secret=b"\xff\0", configuration="c", next_record=7)


@pytest.fixture
def image(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path))
    (tmp_path / "images/key").mkdir(parents=True)
    return fake_image(tmp_path / "images/key")


def published(tmp_path, snapshot: Snapshot) -> Snapshot:
    draft = Snapshot(tmp_path / "draft")
    draft.folder.mkdir()
    (draft.folder / "memory").write_bytes(os.urandom(2**20))
    draft.write_state(STATE)
    publish(draft, snapshot)
    return snapshot


def test_the_key_follows_topology_images_and_driver_settings(image, web, tmp_path):
    snapshots = [
        Snapshot.of(web, [image], "5"),
        Snapshot.of(web.model_copy(update={"boot_time": 9.0}), [image], "5"),
        Snapshot.of(web, [image, fake_image(tmp_path / "images/other")], "5"),
        Snapshot.of(web, [image], "8"),
    ]
    assert len(set(snapshots)) == len(snapshots)
    assert snapshots[0] == Snapshot.of(web, [image], "5")


def test_a_published_snapshot_is_private_and_inside_its_image(image, web, tmp_path):
    snapshot = published(tmp_path, Snapshot.of(web, [image], "5"))
    assert snapshot.read_state() == STATE
    assert snapshot.folder.is_relative_to(image.folder)
    assert snapshot.folder.parent.stat().st_mode & 0o077 == 0


def test_a_damaged_state_is_refused(image, web, tmp_path):
    snapshot = published(tmp_path, Snapshot.of(web, [image], "5"))
    (snapshot.folder / "snapshot.json").write_text('{"secret": ')
    with pytest.raises(ClusterError, match="cannot be read"):
        snapshot.read_state()


def test_the_least_recently_used_snapshot_is_removed_first(image, web, tmp_path):
    snapshots = [published(tmp_path, Snapshot.of(web, [image], settings)) for settings in "abc"]
    for age, snapshot in enumerate(snapshots):
        os.utime(snapshot.folder, (age, age))
    snapshots[0].read_state()
    limit_total_size(int(2.5 * 2**20))
    assert [snapshot.exists for snapshot in snapshots] == [True, False, True]
