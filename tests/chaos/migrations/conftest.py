import shutil

import pytest

from tests.chaos.migrations.saved_files import SAVED


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    """A project that has the topology of the saved files."""
    (tmp_path / "topologies").mkdir()
    (tmp_path / "pytest.ini").touch()
    shutil.copy(SAVED / "haproxy-keepalived.yaml", tmp_path / "topologies")
    monkeypatch.chdir(tmp_path)
    return tmp_path
