"""The first message on a host that cannot run machines: from the command, from pytest and from the scripts."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.machines.image import guest_image
from fenceline.machines.supported_host import require_supported_host

pytestmark = pytest.mark.integration

CHECKOUT = Path(__file__).parents[2]
MACOS = """
import os, platform, select, socket, time
platform.system = lambda: "Darwin"
del os.sched_getaffinity, os.memfd_create, os.pidfd_open, os.O_PATH, select.epoll, socket.AF_PACKET, time.CLOCK_BOOTTIME
"""
ARM = "import platform; platform.machine = lambda: 'aarch64'"
NO_APT = "import os; os.environ['PATH'] = '/nonexistent'"
HOSTS = [
    pytest.param(MACOS, "Darwin on x86_64 is not supported", id="macOS"),
    pytest.param(ARM, "Linux on aarch64 is not supported", id="arm"),
    pytest.param(NO_APT, "this host has no apt", id="no apt"),
]
REMEDY = "Debian 12 or 13"


def run_on(host: str, module: str, arguments: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """Run ``main`` of ``module`` with an empty cache, after the code ``host`` has disguised this host."""
    return subprocess.run(
        [sys.executable, "-c", f"{host}\nfrom {module} import main\nraise SystemExit(main())", *arguments.split()],
        cwd=folder,
        # If the host is not refused, this cache stops a build.
        env=os.environ | {"FENCELINE_CACHE": "/proc/no-cache", "FENCELINE_STATE": str(folder / "state")},
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )


@pytest.mark.parametrize(("host", "problem"), HOSTS)
@pytest.mark.parametrize(
    "command", ["doctor", "image build", "kernel build", "cluster up web-iscsi", "runs replay latest --until 1s"]
)
def test_a_command_that_needs_machines_says_only_what_is_unsupported(host, problem, command, tmp_path):
    done = run_on(host, "fenceline.cli", command, tmp_path)
    (message,) = (done.stdout + done.stderr).splitlines()
    assert done.returncode and problem in message and REMEDY in message


@pytest.mark.parametrize(("host", "problem"), HOSTS)
def test_pytest_refuses_scenarios_but_runs_other_tests(host, problem, tmp_path):
    (tmp_path / "test_other.py").write_text("def test(): pass")
    (tmp_path / "a.feature").write_text(
        'Feature: F\n  Scenario: S\n    Given the topology "web-iscsi" is up and "web" is answering\n'
    )
    for arguments in ("a.feature", "-n 1 a.feature"):
        done = run_on(host, "pytest", arguments, tmp_path)
        assert done.returncode == pytest.ExitCode.USAGE_ERROR and problem in done.stderr and REMEDY in done.stderr
    assert run_on(host, "pytest", "-n 1 test_other.py", tmp_path).returncode == 0


def test_a_command_that_needs_no_machines_still_works(tmp_path):
    assert run_on(MACOS, "fenceline.cli", "topology check web-iscsi", tmp_path).returncode == 0


def test_a_host_with_an_imported_image_needs_no_apt(monkeypatch):
    monkeypatch.setenv("PATH", "/nonexistent")
    monkeypatch.setattr(guest_image, "find_any_image", lambda: "an image")
    require_supported_host()


@pytest.mark.parametrize("script", ["bootstrap", "features", "test"])
@pytest.mark.parametrize(
    ("uname", "problem"),
    [("Darwin arm64", "Darwin arm64 is not"), ("Linux aarch64", "Linux aarch64 is not"), ("Linux x86_64", "no apt")],
)
def test_a_script_says_only_what_is_unsupported(script, uname, problem, tmp_path):
    for program in ("bash", "dirname", "grep"):
        (tmp_path / program).symlink_to(shutil.which(program))
    (tmp_path / "uname").write_text(f"#!/bin/sh\necho {uname}")
    (tmp_path / "uname").chmod(0o755)
    done = subprocess.run(
        [CHECKOUT / "script" / script], env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False
    )
    (message,) = done.stderr.splitlines()
    assert done.returncode and problem in message and REMEDY in message
