"""No cluster that ran earlier files of ``stack.config`` stands in for one with the current files."""

from types import SimpleNamespace

import pytest

from fenceline.model.load import load_with_overrides
from fenceline.scenario import kept_pool, pool


@pytest.fixture
def topology(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pytest.ini").touch()
    (tmp_path / "conf").mkdir()
    (tmp_path / "conf/cib.xml").write_text("one")
    image = SimpleNamespace(boots_itself=False, rootfs="rootfs", key="key", folder=tmp_path)
    guests = SimpleNamespace(images={"rs-01": image}, versions=lambda driver: {})
    for module in (pool, kept_pool):
        monkeypatch.setattr(module, "Guests", lambda *_: guests)
    return load_with_overrides("web-iscsi", [], {"stack": {"config": "conf"}}, "the test")


def test_a_snapshot_is_not_restored(topology, tmp_path, monkeypatch):
    monkeypatch.setattr(pool, "snapshot_settings", lambda *_: "settings")
    clusters = kept_pool.KeptPool()
    before = clusters._snapshot_of(topology).folder
    assert clusters._snapshot_of(topology).folder == before
    (tmp_path / "conf/cib.xml").write_text("two")
    assert clusters._snapshot_of(topology).folder != before


def test_a_kept_cluster_is_rebuilt(topology, tmp_path, monkeypatch):
    cluster = SimpleNamespace(
        topology=topology, consoles=tmp_path, versions=dict, guests=pool.Guests(), driver=SimpleNamespace(name="uml")
    )
    monkeypatch.setattr(pool.ClusterPool, "acquire", lambda *_: cluster)
    clusters = kept_pool.KeptPool()
    clusters._cluster = clusters.acquire(topology, None, tmp_path)
    assert clusters._reason_to_rebuild(clusters.options, True) == ""
    (tmp_path / "conf/cib.xml").write_text("two")
    assert clusters._reason_to_rebuild(clusters.options, True) == "its configuration files have changed"
