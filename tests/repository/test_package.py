"""The wheel works when it is installed into a fresh environment and used in an empty folder.

A .pth file borrows the dependencies from the test environment, so only the build tools are downloaded.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path

import pytest

from fenceline.machines.image.guest_image import recipe_key
from tests.plugin_helpers import CONFTEST

pytestmark = pytest.mark.integration

CHECKOUT = Path(__file__).resolve().parents[2]
#: The folders of the checkout that go into the wheel, and their locations in it.
PARTS = {
    "harness": "",
    "steps": "fenceline/steps/",
    "topologies": "fenceline/topologies/",
    "features": "fenceline/features/",
    "docs": "fenceline/docs/",
}
#: Generated files in those folders.
GENERATED = shutil.ignore_patterns("__pycache__", "*.egg-info")
FEATURE = """
Feature: Mine
  @verdict-PASS
  Scenario: A node loses its power
    Given the topology "web-iscsi" is up and "web" is answering
    When the power of the active node is cut
"""


def run(*command: str | Path, cwd: Path, within: float = 1200, **environment: str) -> subprocess.CompletedProcess:
    inherited = {key: value for key, value in os.environ.items() if key not in ("PYTEST_ADDOPTS", "PYTHONPATH")}
    return subprocess.run(
        [str(argument) for argument in command],
        cwd=cwd,
        env={**inherited, **environment},
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=within,
        check=False,
    )


@pytest.fixture(scope="module")
def wheel(tmp_path_factory) -> Path:
    """Build the wheel from a copy, so that leftovers of earlier builds do not get into it."""
    source, out = tmp_path_factory.mktemp("source"), tmp_path_factory.mktemp("wheel")
    for part in PARTS:
        shutil.copytree(CHECKOUT / part, source / part, symlinks=True, ignore=GENERATED)
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(CHECKOUT / name, source)
    done = run(
        sys.executable, "-m", "pip", "wheel", "--no-deps", "--disable-pip-version-check", "-w", out, source, cwd=out
    )
    if done.returncode and "No matching distribution found for setuptools" in done.stdout:
        pytest.skip("no package index can be reached, and a wheel is built with setuptools from there")
    assert done.returncode == 0, done.stdout
    (path,) = out.glob("*.whl")
    return path


@pytest.fixture(scope="module")
def venv_dir(wheel, tmp_path_factory) -> Path:
    """Create a virtual environment, and install the wheel into it."""
    venv_dir = tmp_path_factory.mktemp("environment")
    done = run(sys.executable, "-m", "venv", "--without-pip", venv_dir, cwd=venv_dir)
    assert done.returncode == 0, done.stdout
    done = run(
        sys.executable,
        "-m",
        "pip",
        "--python",
        venv_dir / "bin" / "python",
        "install",
        "--no-deps",
        "--no-index",
        "--quiet",
        wheel,
        cwd=venv_dir,
    )
    assert done.returncode == 0, done.stdout
    (site,) = venv_dir.glob("lib/python3*/site-packages")
    (site / "lent.pth").write_text(sysconfig.get_path("purelib") + "\n")
    return venv_dir


@pytest.fixture
def project(tmp_path) -> Path:
    """Return a folder that contains only a feature."""
    (tmp_path / "features").mkdir()
    (tmp_path / "features" / "mine.feature").write_text(FEATURE)
    return tmp_path


def installed_files(venv_dir: Path) -> dict[Path, int]:
    """Return the modification time of each file of the installed package, without bytecode."""
    (site,) = venv_dir.glob("lib/python3*/site-packages")
    return {
        path: path.stat().st_mtime_ns for path in (site / "fenceline").rglob("*") if "__pycache__" not in path.parts
    }


def test_the_wheel_contains_all_tracked_files_and_only_the_fenceline_package(wheel):
    names = {name for name in zipfile.ZipFile(wheel).namelist() if ".dist-info/" not in name}
    tracked = subprocess.run(
        ["git", "ls-files", *PARTS], cwd=CHECKOUT, capture_output=True, text=True, check=False
    ).stdout
    expected = {
        PARTS[part] + rest
        for part, _, rest in (line.partition("/") for line in tracked.splitlines())
        if not (CHECKOUT / part / rest).is_symlink()
    }
    if not expected:  # not in a clone
        expected = {
            f"{name}{path.relative_to(CHECKOUT / part)}"
            for part, name in PARTS.items()
            for path in (CHECKOUT / part).rglob("*")
            if path.is_file() and "__pycache__" not in path.parts
        }
    assert expected - names == set()
    assert {name for name in names if not name.startswith("fenceline/")} == set()


def test_the_installed_package_is_the_one_imported(venv_dir, project):
    done = run(
        venv_dir / "bin" / "python",
        "-c",
        "import fenceline, fenceline.steps; print(fenceline.__file__)\nprint(fenceline.steps.__file__)",
        cwd=project,
    )
    assert [line.startswith(str(venv_dir)) for line in done.stdout.splitlines()] == [True, True], done.stdout


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("--help", "usage: fenceline"),
        ("topology list", "web-iscsi "),
        ("topology check web-iscsi", "2 cluster nodes"),
        ("cluster fault list", "power-off"),
        ("cluster status", "no cluster is up"),
    ],
)
def test_the_command_works(venv_dir, project, arguments, expected):
    done = run(venv_dir / "bin" / "fenceline", *arguments.split(), cwd=project, FENCELINE_STATE=str(project / "state"))
    assert expected in done.stdout, done.stdout


def test_the_image_key_equals_that_of_the_checkout(venv_dir, project):
    """Otherwise every user would have to build the guest image again."""
    done = run(
        venv_dir / "bin" / "python",
        "-c",
        "from fenceline.machines.image.guest_image import recipe_key; print(recipe_key())",
        cwd=project,
    )
    assert done.stdout.strip() == recipe_key()


def test_a_feature_of_the_project_is_collected(venv_dir, project):
    done = run(venv_dir / "bin" / "python", "-m", "pytest", "--collect-only", "-q", cwd=project)
    assert done.returncode == 0 and "features/mine.feature::test_a_node_loses_its_power" in done.stdout, done.stdout


def test_a_scenario_leaves_its_run_in_the_project_and_nothing_in_the_package(venv_dir, project):
    """The project's conftest.py replaces the machines with a fake cluster."""
    (project / "conftest.py").write_text(CONFTEST)
    before = installed_files(venv_dir)
    done = run(
        venv_dir / "bin" / "python",
        "-m",
        "pytest",
        "-q",
        "--driver=uml",
        cwd=project,
        PYTHONPATH=str(CHECKOUT),
        FENCELINE_STATE=str(project / "state"),
    )
    assert done.returncode == 0 and "1 passed" in done.stdout, done.stdout
    (folder,) = (project / "reports" / "runs").iterdir()
    assert (folder / "verdict.json").is_file() and (project / "reports" / "history.sqlite").is_file()
    assert installed_files(venv_dir) == before
    for arguments in (["judge", folder.name], ["report"]):
        done = run(venv_dir / "bin" / "fenceline", *arguments, cwd=project / "features")
        assert "no run " not in done.stdout and "Traceback" not in done.stdout, done.stdout
    assert (project / "reports" / "history.html").is_file()
    assert installed_files(venv_dir) == before
