"""The project of the tests in this folder."""

import shutil

import pytest

from fenceline.model.load import TOPOLOGY_DIR


@pytest.fixture
def root(tmp_path, monkeypatch):
    """A project whose topology web-iscsi is a copy of the shipped one."""
    for name in ("features", "topologies"):
        (tmp_path / name).mkdir()
    shutil.copy(TOPOLOGY_DIR / "web-iscsi.yaml", tmp_path / "topologies")
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    monkeypatch.chdir(tmp_path)
    return tmp_path
