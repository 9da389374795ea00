"""No byte of what a user would publish holds a secret, and the owner of a run still has all that it needs."""

from __future__ import annotations

import base64
import gzip
import json
import os
import shutil
import subprocess
import sys

import pytest

from fenceline.judge import judge_folder
from fenceline.machines.virtual.kernel_build import find_kernel
from fenceline.model.load import read_run_topology
from fenceline.model.private_files import private_folder
from fenceline.model.run_folder import read_run_facts
from fenceline.model.saved_secrets import reveal
from tests.plugin_helpers import CHECKOUT, CONFTEST
from tests.publishing.planted import OPTIONS, REPEATED, SECRETS, leaks, write_project

pytestmark = pytest.mark.integration
#: Every node prints all secrets, whatever it is asked.
TALKATIVE_NODES = f"""
import tests.fakes
from fenceline.guest.ssh import Result
tests.fakes.FakeSession.run = lambda self, command, **_: Result(str(command), 0, "saw {REPEATED}", "", 0.0)
"""


def run(project, *command, **variables):
    environment = {**os.environ, "PYTHONPATH": str(CHECKOUT), **variables}
    environment.pop("PYTEST_ADDOPTS", None)
    command = [sys.executable, "-m", *command]
    return subprocess.run(command, cwd=project, env=environment, text=True, capture_output=True, timeout=800)


def run_scenario(project, *options):
    done = run(project, "pytest", "--alluredir=out/allure-results", "--junitxml=out/junit.xml", *OPTIONS, *options)
    assert done.returncode == 1 and "1 failed" in done.stdout, done.stdout + done.stderr
    (project / "out/terminal.txt").write_text(done.stdout + done.stderr)


def test_the_search_looks_into_compressed_and_embedded_data(tmp_path):
    packed = gzip.compress(os.urandom(100) + SECRETS["file"].encode() * 9)
    (tmp_path / "page.html").write_bytes(b'<script>data = "' + base64.b64encode(packed) + b'"</script>')
    assert leaks(tmp_path) == {f"file in {tmp_path}/page.html"}


@pytest.mark.parametrize("runs", ["reports/runs", "site/runs"])
def test_a_run_on_a_fake_cluster(tmp_path, runs):
    write_project(tmp_path)
    (tmp_path / "conftest.py").write_text(CONFTEST + TALKATIVE_NODES)
    run_scenario(tmp_path, "--fenceline-driver=uml", f"--fenceline-runs-dir={runs}")
    (folder,) = (tmp_path / runs).iterdir()
    assert not leaks(folder.parent.parent, tmp_path / "out")
    assert "saw ..." in (folder / "logs/rs-01/pacemaker.log").read_text()
    assert (private_folder(folder) / "logs/rs-01/settings.txt").is_file()
    assert reveal(read_run_facts(folder), folder)["variation"][0].endswith(SECRETS["setting"])
    original = reveal(read_run_topology(folder), folder)["services"]["jobs"]["group"][0]
    assert original["parameters"]["passwd"] == SECRETS["short parameter"]


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.skipif(find_kernel() is None, reason="needs the virtual driver's kernel: run `fenceline kernel build`")
def test_a_run_on_a_real_cluster(tmp_path):
    project, other = tmp_path / "owner", tmp_path / "other"
    write_project(project)
    run_scenario(project, "--fenceline-driver=virtual")
    (folder,) = project.glob("reports/runs/*")
    assert not leaks(project / "reports", project / "out")
    assert "saw ... ..." in (folder / "logs/rs-01/journal.txt").read_text()
    assert {"cluster", "consoles", "captures"} <= {path.name for path in private_folder(folder).iterdir()}
    assert judge_folder(folder).reason == json.loads((folder / "verdict.json").read_text())["reason"]

    replay = "fenceline.cli", "runs", "replay", "latest", "--allow-executable", "--until=12s", "--exec", "rs-01"
    done = run(project, *replay, "cat /etc/app.conf")
    assert done.returncode == 0 and SECRETS["file"] in done.stdout, done.stdout + done.stderr

    shutil.copytree(project, other, ignore=shutil.ignore_patterns(".fenceline"))
    assert run(other, "fenceline.cli", "runs", "judge", "latest").returncode == 1
    done = run(other, *replay, "true")
    assert done.returncode == 2 and "ask the owner" in done.stderr
