"""``--fenceline-libvirt-uri qemu+ssh://HOST/system`` runs the scenarios on that host. A script replaces ssh."""

from __future__ import annotations

import json
import signal

import pytest

from fenceline.chaos.workers.fleet import packed
from fenceline.chaos.workers.identity import identity
from fenceline.chaos.workers.pool import Job
from fenceline.chaos.workers.ssh import SshWorker
from tests.chaos.workers.remote_scenarios_helpers import FAILS
from tests.chaos.workers.ssh_helpers import (
    PASSING_SCRIPT,
    uri,  # noqa: F401  (a fixture)
)
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.plugin_helpers import CONFTEST, finished, session, started

pytestmark = pytest.mark.integration


def test_scenarios_run_remotely_and_are_reported_locally(tmp_path, uri):
    done = session(tmp_path, PASSING_SCRIPT, FAILS, options=("--fenceline-libvirt-uri", uri(), "--fenceline-seed=7"))
    assert done.code == 1 and "1 failed, 1 passed, 1 skipped" in done.output, done.output
    assert "as the tag says (invariant: single mount)" in done.output
    assert "node7: " in done.output, "the remote progress must be shown"
    assert len(list((tmp_path / "runs").glob("*/verdict.json"))) == 2
    assert "-p 222 root@node7 " in (tmp_path / "asked").read_text()


@pytest.mark.parametrize(("named", "used"), [("auto", "libvirt"), ("uml", "uml")])
def test_the_remote_driver_defaults_to_libvirt(tmp_path, uri, named, used):
    done = session(tmp_path, PASSING_SCRIPT, options=("--fenceline-libvirt-uri", uri(), f"--driver={named}"))
    assert f"node7: fenceline: driver {used}," in done.output, done.output


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"code": "0815"}, "node7 is refused: its code is 0815, here it is"),
        ({"guest image": "other"}, "its guest image is other"),
    ],
)
def test_a_different_fenceline_is_refused(tmp_path, uri, changes, message):
    done = session(tmp_path, PASSING_SCRIPT, options=("--fenceline-libvirt-uri", uri(**changes)))
    assert done.code == pytest.ExitCode.USAGE_ERROR and message in done.output and "Traceback" not in done.output


def test_a_host_without_fenceline_is_reported_with_its_output(tmp_path, uri):
    address = uri()
    (tmp_path / "there").unlink()
    done = session(tmp_path, PASSING_SCRIPT, options=("--fenceline-libvirt-uri", address))
    assert done.code == pytest.ExitCode.USAGE_ERROR and "Traceback" not in done.output
    assert "node7 cannot run scenarios" in done.output and "not found" in done.output
    assert "fenceline image build" in done.output


def test_a_result_that_cannot_be_saved_is_reported_and_the_next_job_runs(tmp_path):
    remote_script, result = tmp_path / "there", tmp_path / "result"
    result.mkdir()
    answer = json.dumps({"folder": packed(result), "outcome": "played"})
    remote_script.write_text(f"#!/bin/sh\necho '{{}}'\nwhile read order; do echo '{answer}'; done\n")
    remote_script.chmod(0o755)
    host = SshWorker(f"qemu+ssh://node7/system?command={remote_script}", {}, lambda line: None)
    try:
        messages = []
        for number, folder in enumerate((remote_script / "no-folder", tmp_path / "kept")):
            host.submit(0, Job(number, "f.feature", "{}", folder, "pytest", 9))
            messages.append(host.next_message(WAIT_TIMEOUT_S))
    finally:
        host.close()
    assert (
        messages[0].has_exited
        and messages[0].text.startswith("the worker's files cannot be saved: ")
        and "no-folder" in messages[0].text
    )
    assert messages[1].outcome == "played" and host.free == [0]


def test_ctrl_c_takes_down_the_remote_cluster(tmp_path, uri):
    (tmp_path / "conftest.py").write_text(
        CONFTEST
        + f"""
import time
@given("it takes long")
def long():
    try:
        open({str(tmp_path / "began")!r}, "w").close()
        time.sleep(1000)
    finally:
        open({str(tmp_path / "taken-down")!r}, "w").close()
"""
    )
    (tmp_path / "f.feature").write_text("Feature: Long\n  Scenario: Long\n    Given it takes long\n")
    process = started(tmp_path, ("--fenceline-libvirt-uri", uri()))
    try:
        eventually(lambda: (tmp_path / "began").exists() or process.poll() is not None, "it to begin")
        process.send_signal(signal.SIGTERM)  # acts like Ctrl-C, which a background test would ignore
        output, _ = process.communicate(timeout=WAIT_TIMEOUT_S)
    finally:
        process.kill()
    assert (tmp_path / "taken-down").exists(), output
    assert finished(tmp_path, process.returncode, output).code == pytest.ExitCode.INTERRUPTED


def test_a_host_with_other_guest_packages_is_used_with_a_warning(uri):
    ours, lines = identity() | {"package a": "1", "package b": "1", "package only-here": "1"}, []
    SshWorker(uri(**{"package a": "1", "package b": "2"}), ours, lines.append).close()
    assert any("other package versions: b 2 instead of 1. " in line for line in lines)
