"""The generated GitHub workflow: actionlint accepts it, and its commands carry the history from night to night."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from fenceline.cli import main
from fenceline.report import history
from tests.plugin_helpers import CHECKOUT, CONFTEST

pytestmark = pytest.mark.integration

WORKFLOW = ".github/workflows/fenceline.yml"
#: These steps need a real host, and the chaos campaign has its own tests.
SKIPPED = re.compile(r"apt-get|fenceline (image|kernel|doctor|chaos)")
FEATURE = """\
Feature: Nightly
  @away
  Scenario: It fails over
    Given the topology "my-web" is up and "web" is answering

  @verdict-FAIL
  Scenario: It mounts twice
    Given the topology "my-web" is up and "web" is answering
"""


@pytest.fixture
def project(tmp_path, capsys) -> Path:
    assert main(["init", str(tmp_path / "project"), "--ci", "github"]) == 0
    (tmp_path / "project/features/first.feature").write_text(FEATURE)
    (tmp_path / "project/conftest.py").write_text(CONFTEST)
    return tmp_path / "project"


@pytest.mark.skipif(shutil.which("actionlint") is None, reason="no actionlint: see script/install-test-tools")
def test_actionlint_accepts_the_workflow(project):
    def errors() -> str:
        return subprocess.run(["actionlint", WORKFLOW], cwd=project, capture_output=True, text=True, check=False).stdout

    assert errors() == ""
    (project / WORKFLOW).write_text((project / WORKFLOW).read_text().replace("github.run_id", "github.runid"))
    assert "runid" in errors()


def run_night(project: Path, number: int, cache: Path) -> Path:
    """Run the workflow's steps for a scheduled run in a fresh checkout. ``cache`` stands for actions/cache."""
    checkout = shutil.copytree(project, project.with_name(f"night-{number}"))
    variables = os.environ | {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(CHECKOUT),
        "FENCELINE_STATE": str(checkout / "state"),
        "GITHUB_ACTIONS": "true",
        "GITHUB_RUN_NUMBER": str(number),
        "GITHUB_RUN_ID": str(9000 + number),
        "GITHUB_STEP_SUMMARY": str(checkout / "summary.md"),
    }
    for step in yaml.safe_load((checkout / WORKFLOW).read_text())["jobs"]["features"]["steps"]:
        if "run" in step and not SKIPPED.search(step["run"]) and not re.search("NIGHTLY !=|inputs", step.get("if", "")):
            done = subprocess.run(["bash", "-ec", step["run"]], cwd=checkout, env=variables, timeout=900, check=False)
            assert done.returncode == step["run"].startswith("pytest")  # one scenario fails
        elif "history" in step.get("with", {}).get("key", ""):
            is_save = "cache/save" in step["uses"]
            assert (
                step.get("if") == "always()"
                if is_save
                else step["with"]["key"].startswith(step["with"]["restore-keys"])
            )
            source, target = (checkout, cache) if is_save else (cache, checkout)
            for name in (name for name in step["with"]["path"].split() if is_save or (source / name).exists()):
                (target / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(source / name, target / name)
    return checkout


@pytest.mark.skipif(shutil.which("npm") is None, reason="no npm: apt-get install nodejs npm")
@pytest.mark.timeout(1800)
def test_the_third_night_knows_the_first_two(project, tmp_path):
    # Fewer repetitions save time. test_init.py checks the generated number.
    (project / WORKFLOW).write_text(re.sub(r"(?<=--fenceline-repeat=)\d+", "5", (project / WORKFLOW).read_text()))
    for number in (1, 2, 3):
        night = run_night(project, number, tmp_path / "cache")
    series = history.by_series(history.load(night / "reports/history.sqlite"))
    assert {key.scenario: len(runs) for key, runs in series.items()} == {"It fails over": 15, "It mounts twice": 15}
    assert [run.build_number for run in next(iter(series.values()))] == sorted("123" * 5)
    assert "**1 of 2 scenarios did not pass" in (night / "summary.md").read_text()
    assert "budget 30 s" in (night / "reports/history.html").read_text()
    assert re.search(r'<body[^>]*><a href="history.html"', (night / "reports/allure.html").read_text())
    nights = [json.loads(line) for line in (night / "reports/allure.history.jsonl").read_text().splitlines()]
    assert len(nights) == 3 and len({frozenset(entry["testResults"]) for entry in nights}) == 1  # the same history ids
    results = night / "allure-results"
    assert json.loads((results / "executor.json").read_text())["buildOrder"] == 3
    assert re.search(r"uml on .*, seed 3\n.*pacemaker 2.1.5", (results / "environment.properties").read_text())
    categories = json.loads((results / "categories.json").read_text())
    details = (json.loads(path.read_text()).get("statusDetails", {}) for path in results.glob("*-result.json"))
    assert {
        category["name"]
        for detail in details
        for category in categories
        if re.fullmatch(category["messageRegex"], detail.get("message", ""))
    } == {"FAIL: single mount"}
