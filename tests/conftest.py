"""What several of the tests' packages need."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from fenceline.machines.image.guest_image import guest_image
from fenceline.model.load import load_topology
from tests.fakes import make_cluster, make_scene

#: A package from outside (see test_plugin_package.py): its sentences are known only where it is installed.
collect_ignore = ["plugin"]


#: Files that are there anyhow, as locks: of the room in which tests run, and of the door to it.
_ROOM, _DOOR = Path(__file__), Path(__file__).with_name("__init__.py")


@contextlib.contextmanager
def _locked(path: Path, how: int) -> Iterator[None]:
    with path.open() as file:
        fcntl.flock(file, how)
        yield


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item):
    """Of several workers (``-n``) none runs a test beside one that is marked ``alone``."""
    with contextlib.ExitStack() as stack:
        if "PYTEST_XDIST_WORKER" in os.environ:
            with _locked(_DOOR, fcntl.LOCK_EX):  # who waits for the room to be empty lets nobody else in
                how = fcntl.LOCK_EX if item.get_closest_marker("alone") else fcntl.LOCK_SH
                stack.enter_context(_locked(_ROOM, how))
        return (yield)


@pytest.fixture(autouse=True)
def _no_image_is_built(monkeypatch):
    """That takes minutes, and nothing here needs one: a fake cluster has fake guests."""
    monkeypatch.setattr(guest_image, "_build", lambda key, guest, *_: pytest.fail(f"a test builds a guest image: {guest}"))


@pytest.fixture
def web():
    """The topology web-iscsi: rs-01, rs-02, san-01; the service web."""
    return load_topology("web-iscsi")


@pytest.fixture
def cluster(web, tmp_path):
    """A fake cluster of ``web``."""
    with make_cluster(web, tmp_path) as made:
        yield made


@pytest.fixture
def stage(web, tmp_path):
    """A scene on a fake cluster of ``web``."""
    with make_cluster(web, tmp_path) as made:
        yield make_scene(made, tmp_path, "web")
