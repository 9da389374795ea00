"""Fixtures for the tests of provisioning."""

import shutil

import pytest

from fenceline.core.places import shipped
from fenceline.core.trust import ALLOW_EXECUTABLE


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A copy of the shipped example, which is the current project."""
    folder = shutil.copytree(shipped("docs") / "examples" / "ansible", tmp_path / "project")
    monkeypatch.chdir(folder)
    monkeypatch.setenv(ALLOW_EXECUTABLE.variable, "")
    return folder
