"""Fixtures and hooks that all test packages share."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from fenceline.machines.image import guest_image
from fenceline.model.load import load_topology
from tests.fakes import make_cluster, make_context

# Every run tries the same examples, however busy the host is. `--hypothesis-profile=explore` tries many new ones.
settings.register_profile("fixed", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("explore", settings.get_profile("fixed"), derandomize=False, max_examples=5000)
settings.load_profile("fixed")

#: An example plug-in (see test_plugin_package.py). Its steps exist only where it is installed.
collect_ignore = ["plugin"]


#: Existing files that serve as locks. A running test holds the first, and a test that waits to start holds the second.
_RUNNING_LOCK, _ENTRY_LOCK = Path(__file__), Path(__file__).with_name("__init__.py")


@contextlib.contextmanager
def _locked(path: Path, mode: int) -> Iterator[None]:
    with path.open() as file:
        fcntl.flock(file, mode)
        yield


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item):
    """With several workers (``-n``), run no other test at the same time as one that is marked ``alone``."""
    with contextlib.ExitStack() as stack:
        if "PYTEST_XDIST_WORKER" in os.environ:
            with _locked(_ENTRY_LOCK, fcntl.LOCK_EX):  # no test may overtake one that waits to run alone
                mode = fcntl.LOCK_EX if item.get_closest_marker("alone") else fcntl.LOCK_SH
                stack.enter_context(_locked(_RUNNING_LOCK, mode))
        return (yield)


def _is_quick_tier(config) -> bool:
    return not any(config.getoption(name, None) for name in ("integration", "markexpr", "keyword"))


def pytest_addoption(parser):
    parser.addoption("--integration", action="store_true", help="also run the slow tests, which are marked integration")


def pytest_collection_modifyitems(config, items):
    """Leave out the integration tier, unless an option selects tests or an argument names their file."""
    if not _is_quick_tier(config):
        return
    named = {Path(argument.partition("::")[0]).absolute() for argument in config.args}
    slow = {item for item in items if item.get_closest_marker("integration") and item.path not in named}
    config.hook.pytest_deselected(items=list(slow))
    items[:] = [item for item in items if item not in slow]


def pytest_terminal_summary(terminalreporter, config):
    if _is_quick_tier(config):
        terminalreporter.write_line("The integration tier ran only in files that you named: --integration adds it.")


@pytest.fixture(autouse=True)
def _no_image_is_built(monkeypatch):
    """Fail a test that builds a guest image. That takes minutes, and fake clusters need none."""
    monkeypatch.setattr(
        guest_image, "_build", lambda key, guest, *_: pytest.fail(f"a test builds a guest image: {guest}")
    )


@pytest.fixture(autouse=True, scope="session")
def _own_private_store(tmp_path_factory):
    """Keep the private files of the tests' runs out of the user's home."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture
def web():
    """The topology web-iscsi, with the nodes rs-01, rs-02 and san-01 and the service web."""
    return load_topology("web-iscsi")


@pytest.fixture
def cluster(web, tmp_path):
    """A fake cluster of ``web``."""
    with make_cluster(web, tmp_path) as fake_cluster:
        yield fake_cluster


@pytest.fixture
def context(web, tmp_path):
    """A scenario context on a fake cluster of ``web``."""
    with make_cluster(web, tmp_path) as fake_cluster:
        yield make_context(fake_cluster, tmp_path, "web")
