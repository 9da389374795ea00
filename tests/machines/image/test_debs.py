"""Fetching a pinned package from each place that may have it, with the real apt."""

from __future__ import annotations

import functools
import http.server
import os
import threading

import pytest

from fenceline.core.errors import HostError
from fenceline.host.namespace import create_anonymous_namespace, entered_namespace, run_command
from fenceline.machines.image.build_log import ToolError
from fenceline.machines.image.debs import LOCAL_VARIABLE, SNAPSHOT_VARIABLE, available_debs, fetch_deb
from tests.fabrics import skip_unless
from tests.machines.debian_archive import deb_of

pytestmark = pytest.mark.integration

PACKAGE = "linux_7.2.13-1~bpo13+1"
PINNED = deb_of(PACKAGE)


@pytest.fixture
def fetch(archives, tmp_path):
    return lambda: fetch_deb(PINNED, tmp_path / "log", print)


@pytest.fixture
def snapshot_file(archives, tmp_path, monkeypatch):
    """Serve a snapshot service in a new network namespace, and yield the place of the pinned file in it."""
    skip_unless("ip")
    (tmp_path / "file").mkdir()
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    namespace = create_anonymous_namespace()
    with entered_namespace(namespace):
        os.close(namespace)
        run_command(["ip", "link", "set", "lo", "up"])
        with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
            thread = threading.Thread(target=server.serve_forever)
            thread.start()
            monkeypatch.setenv("no_proxy", "127.0.0.1")
            monkeypatch.setenv(SNAPSHOT_VARIABLE, f"http://127.0.0.1:{server.server_port}")
            yield tmp_path / "file" / PINNED.sha1
            server.shutdown()
            thread.join()


def test_a_package_comes_from_any_suite_and_then_from_the_cache(archives, fetch, tmp_path):
    archives.publish("default", "bookworm")
    archives.publish("default", "stable-backports", PACKAGE)
    fetch().write_text("truncated")
    assert fetch().read_text() == PACKAGE
    (tmp_path / "default" / PINNED.path).unlink()
    assert fetch().read_text() == PACKAGE


def test_a_mirror_with_other_content_is_skipped(archives, fetch, tmp_path):
    archives.configure(f"{archives.publish('near', 'bookworm', PACKAGE)} bookworm")
    (tmp_path / "near" / PINNED.path).write_text(PACKAGE.upper())
    with pytest.raises(ToolError, match="no intact copy of linux_7.2.13"):
        fetch()
    assert not list((tmp_path / "cache/downloads").iterdir())
    archives.publish("default", "bookworm", PACKAGE)
    assert fetch().read_text() == PACKAGE


@pytest.mark.parametrize("name", ["copy.deb", "."])
def test_a_local_file_needs_no_mirror_but_the_right_hash(fetch, tmp_path, monkeypatch, name):
    monkeypatch.setenv(LOCAL_VARIABLE, str(tmp_path / name))
    (tmp_path / "copy.deb").write_text(PACKAGE)
    assert fetch() == tmp_path / "copy.deb"
    (tmp_path / "copy.deb").write_text("other")
    with pytest.raises(ToolError):
        fetch()


def test_a_missing_local_file_is_an_error(fetch, tmp_path, monkeypatch):
    monkeypatch.setenv(LOCAL_VARIABLE, str(tmp_path / "typo"))
    with pytest.raises(HostError, match="FENCELINE_PACKAGES=.*typo: no such file"):
        fetch()


def test_a_package_that_debian_dropped_comes_from_the_snapshot_service(archives, fetch, snapshot_file):
    archives.publish("default", "bookworm")
    snapshot_file.write_text("other")
    with pytest.raises(ToolError):
        fetch()
    snapshot_file.write_text(PACKAGE)
    assert fetch().read_text() == PACKAGE


def test_the_order_is_local_file_cache_mirror_snapshot_service(
    archives, fetch, snapshot_file, tmp_path, monkeypatch, capsys
):
    mirror = archives.publish("default", "bookworm", PACKAGE)
    snapshot_file.write_text(PACKAGE)
    cached = fetch()
    assert capsys.readouterr().out.startswith(f"downloading {mirror}/")
    assert fetch() == cached and not capsys.readouterr().out
    (tmp_path / "copy.deb").write_text(PACKAGE)
    monkeypatch.setenv(LOCAL_VARIABLE, str(tmp_path))
    assert fetch() == tmp_path / "copy.deb"


def test_other_versions_come_only_from_suites_that_debian_signed(archives, tmp_path):
    archives.publish("default", "bookworm")
    archives.publish("default", "stable-backports", "linux_7.2.9-1", "linux_7.2.12-1", "linux-doc_7.2.20-1")
    archives.publish("default", "testing", "linux_7.2.99-1", signer="vendor")
    assert available_debs("linux", tmp_path / "log", print) == [deb_of("linux_7.2.12-1"), deb_of("linux_7.2.9-1")]
