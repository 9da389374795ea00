"""A user's project, and beside it host files that input must not reach."""

from __future__ import annotations

import pytest

from fenceline.core import trust
from fenceline.model.declared_daemons import DAEMONS
from tests.untrusted.inputs import SECRET


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    """The user's current project. No option is given, and what a test grants or declares ends with it."""
    for variable in (*(permission.variable for permission in trust.PERMISSIONS), "FENCELINE_NAMED_TOPOLOGIES"):
        monkeypatch.setenv(variable, "")
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    DAEMONS.load()
    monkeypatch.setattr(DAEMONS, "_items", dict(DAEMONS))
    root = tmp_path / "project"
    (root / "features").mkdir(parents=True)
    (root / "topologies").mkdir()
    monkeypatch.chdir(root)
    return root


@pytest.fixture
def host(tmp_path):
    """A folder outside the project. Each of its files holds ``SECRET``."""
    folder = tmp_path / "host"
    folder.mkdir()
    for name in ("secret", "cib.xml", "corosync.conf", "secret.deb"):
        (folder / name).write_text(SECRET)
    return folder
