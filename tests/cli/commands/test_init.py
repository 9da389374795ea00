"""The project that ``fenceline init`` creates works unchanged: its feature runs, and its CI files call valid
commands."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
from datetime import date
from pathlib import Path

import pytest
import yaml

from fenceline.chaos.findings.baseline import load_baseline
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.plan import load_plan
from fenceline.chaos.profile import load_profile
from fenceline.cli import main, make_parser
from fenceline.cli.commands.init import CI
from fenceline.host.packages import host_packages
from fenceline.model.load import load_topology
from tests.plugin_helpers import CHECKOUT, CONFTEST

#: A fake cluster has no cables. Fail at that step, so that the scenario does not wait for fencing.
NO_CABLES = """
from fenceline.faults.network.cables import NetworkCut

def _no_cable(*_):
    raise FaultError("a fake cluster has no cables")

NetworkCut.inject = _no_cable
"""
ALWAYS = {"features/first.feature", "topologies/my-web.yaml", "pytest.ini", ".gitignore"}


@pytest.fixture
def new_project(tmp_path, capsys):
    """Return a function that creates a project and returns its folder."""

    def make(*arguments: str) -> Path:
        assert main(["init", str(tmp_path / "new"), *arguments]) == 0
        capsys.readouterr()
        return tmp_path / "new"

    return make


def files(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()}


def run_pytest(folder: Path, command: list[str], **environment: str) -> subprocess.CompletedProcess:
    """Run pytest with the arguments ``command`` in the project. A plugin outside the project supplies fake clusters."""
    outside = folder.parent / "outside"
    outside.mkdir(exist_ok=True)
    (outside / "fakes_for_init.py").write_text(CONFTEST + NO_CABLES)
    inherited = {key: value for key, value in os.environ.items() if key != "PYTEST_ADDOPTS"}
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "fakes_for_init", *command],
        cwd=folder,
        text=True,
        timeout=600,
        env={
            **inherited,
            "PYTHONPATH": f"{outside}:{CHECKOUT}",
            "FENCELINE_STATE": str(folder.parent / "state"),
            **environment,
        },
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        check=False,
    )


def commands(text: str) -> list[list[str]]:
    """Return the arguments of each call of fenceline or pytest in a CI file."""
    calls = re.findall(r"\b(?:fenceline|pytest) [a-z-][^\n')>]*", text)
    return [shlex.split(line) for line in calls if "github.io" not in line]


# -- the files --- ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("ci", CI)
def test_no_file_has_a_path_of_this_host(tmp_path, ci):
    assert main(["init", str(tmp_path), "--ci", ci]) == 0
    texts = [path.read_text() for path in tmp_path.rglob("*") if path.is_file()]
    assert not any(str(path) in text for text in texts for path in (CHECKOUT, tmp_path, "@DOCS@"))


def test_a_project(new_project):
    assert files(new_project()) == ALWAYS


@pytest.mark.parametrize("service", CI)
def test_a_project_with_ci(new_project, service):
    folder = new_project("--ci", service)
    assert files(folder) == ALWAYS | {CI[service][0], "nightly.yaml", "baseline.yaml"}
    assert load_baseline(folder / "baseline.yaml", date.min).entries == ()
    assert "@" not in re.sub(r"actions/[a-z/-]+@", "", (folder / CI[service][0]).read_text())


@pytest.mark.integration
@pytest.mark.parametrize("other_pytest", ["", "#!/bin/sh\nexit 9\n"])
def test_the_next_commands_work_if_only_fenceline_is_on_the_path(tmp_path, monkeypatch, capsys, other_pytest):
    """That is how uv and pipx install it."""
    (programs := tmp_path / "bin").mkdir()
    (programs / "fenceline").symlink_to(Path(sys.executable).with_name("fenceline"))
    if other_pytest:
        (programs / "pytest").write_text(other_pytest)
        (programs / "pytest").chmod(0o755)
    monkeypatch.setenv("PATH", str(programs))
    assert main(["init", str(tmp_path / "my tests")]) == 0
    cd, doctor, _, test = (line.partition("#")[0] for line in capsys.readouterr().err.splitlines()[1:5])
    assert doctor.split() == ["fenceline", "doctor"]
    done = subprocess.run(f"{cd} && {test} --collect-only -q", shell=True, capture_output=True, text=True, timeout=120)
    assert "1 test collected" in done.stdout, done.stdout + done.stderr


@pytest.mark.integration
def test_the_hint_about_fencing_leaves_a_scenario_that_runs(tmp_path):
    assert main(["init", str(tmp_path)]) == 0
    topology = tmp_path / "topologies/my-web.yaml"
    assert "`method: none`" in topology.read_text()
    topology.write_text(topology.read_text().replace("  method: ipmi", "  method: none"))
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert "1 test collected" in done.stdout, done.stdout


def test_the_default_folder_is_the_current_one(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["init"]) == 0
    output = capsys.readouterr()
    assert files(tmp_path) == ALWAYS == set(output.out.split())
    assert "fenceline doctor" in output.err


@pytest.mark.parametrize("name", [*sorted(ALWAYS), "Jenkinsfile"])
def test_nothing_is_overwritten(tmp_path, capsys, name):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text("mine")
    assert main(["init", str(tmp_path), "--ci", "jenkins"]) == 1
    output = capsys.readouterr().err
    assert f"{tmp_path} already has {name}; nothing was written" in output and output.count("\n") == 1
    assert files(tmp_path) == {name} and (tmp_path / name).read_text() == "mine"


def test_all_existing_files_are_reported_together(new_project, capsys):
    folder = new_project()
    assert main(["init", str(folder)]) == 1
    output = capsys.readouterr().err
    assert all(name in output for name in ALWAYS)


def test_existing_pytest_settings_are_not_hidden(tmp_path, capsys):
    (tmp_path / "pyproject.toml").write_text("[tool.pytest.ini_options]\naddopts = '-q'\n")
    assert main(["init", str(tmp_path)]) == 1
    assert "pyproject.toml (pytest.ini would hide its pytest settings)" in capsys.readouterr().err
    (tmp_path / "pyproject.toml").write_text("[project]\nname = 'x'\n")
    assert main(["init", str(tmp_path)]) == 0


def test_an_unknown_ci_service_is_refused(capsys):
    with pytest.raises(SystemExit):
        main(["init", "--ci", "cron"])
    assert "invalid choice: 'cron'" in capsys.readouterr().err


# -- it works --------------------------------------------------------------------------------------------------


def test_its_topology_is_web_iscsi_on_servers(new_project, monkeypatch, capsys):
    folder = new_project()
    monkeypatch.chdir(folder / "features")
    assert main(["topology", "check", "my-web"]) == 0
    topology = load_topology(str(folder / "topologies" / "my-web.yaml"))
    assert topology.hardware == "server" and topology.stack.dc_deadtime == 20
    assert topology.services == load_topology("web-iscsi").services


@pytest.mark.integration
def test_its_feature_is_collected_and_run(new_project):
    folder = new_project()
    done = run_pytest(folder, ["--collect-only", "-q"])
    assert "features/first.feature::test_heartbeat_cut_triggers_fence_then_relocate" in done.stdout, done.stdout
    done = run_pytest(folder, ["-q", "--fenceline-driver=uml"])
    # It fails because a fake cluster has no cables, and not because a step is unknown.
    assert "unknown step" not in done.stdout and "1 failed" in done.stdout, done.stdout
    assert len(list((folder / "reports" / "runs").iterdir())) == 1


# -- CI --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("service", CI)
def test_the_commands_of_a_ci_file_are_valid(new_project, service):
    folder = new_project("--ci", service)
    calls = commands((folder / CI[service][0]).read_text())
    fenceline_calls = [arguments[1:] for arguments in calls if arguments[0] == "fenceline"]
    assert {" ".join(arguments) for arguments in fenceline_calls} >= {
        "image build --project",
        "doctor",
        "runs trend --markdown",
        "runs trend --accept",
        "runs trend --fail-on-regression",
        "report --allure allure-results",
    }
    for arguments in fenceline_calls:
        assert callable(make_parser().parse_args([re.sub(r"\$\w+", "77", argument) for argument in arguments]).run)
    assert [arguments[:7] for arguments in fenceline_calls if arguments[0] == "chaos"] == [
        ["chaos", "nightly", "nightly.yaml", "--baseline", "baseline.yaml", "--alluredir", "allure-results"]
    ]
    runs = [arguments[1:] for arguments in calls if arguments[0] == "pytest"]
    assert len(runs) == 2 and all(
        {"--junitxml=junit.xml", "--alluredir=allure-results"} <= {*arguments} for arguments in runs
    )
    (nightly,) = (
        arguments for arguments in runs if any(argument.startswith("--fenceline-repeat=") for argument in arguments)
    )
    assert any(argument.startswith("--fenceline-seed=$") for argument in nightly)


@pytest.mark.integration
@pytest.mark.parametrize("service", CI)
def test_the_nightly_pytest_command_runs_as_written(new_project, service):
    folder = new_project("--ci", service)
    *_, nightly = (
        arguments
        for arguments in commands((folder / CI[service][0]).read_text())
        if "--fenceline-repeat=12" in arguments
    )
    arguments = [re.sub(r"\$\w+", "77", argument) for argument in nightly[1:]]
    done = run_pytest(folder, [*arguments, "-q", "--fenceline-repeat=5"])  # fewer, to save time
    assert "5 failed" in done.stdout, done.stdout  # fake clusters have no cables
    assert (folder / "junit.xml").is_file() and list((folder / "allure-results").glob("*-result.json"))
    runs = list((folder / "reports" / "runs").iterdir())
    # The repetitions use consecutive seeds, starting at the given one.
    assert sorted(json.loads((run / "run.json").read_text())["seed"] for run in runs) == [77, 78, 79, 80, 81]


@pytest.mark.parametrize("service", CI)
def test_ci_names_its_drivers_and_caches_the_kernel_of_the_campaign(new_project, service):
    folder = new_project("--ci", service)
    text = (folder / CI[service][0]).read_text()
    assert load_plan(folder / "nightly.yaml", lambda: ["my-web"]).driver == "virtual"
    assert all("--fenceline-driver=uml" in arguments for arguments in commands(text) if arguments[0] == "pytest")
    assert text.index("fenceline kernel build") < text.index("fenceline chaos")
    assert ("-v fenceline-cache:/var/cache/fenceline" if service == "jenkins" else ".fenceline/kernels") in text


def test_the_nightly_plan_generates_a_schedule(new_project):
    folder = new_project("--ci", "github")
    plan = load_plan(folder / "nightly.yaml", lambda: ["my-web"])
    (topology,) = plan.topologies
    profile, seed = plan.model_copy(update={"seed": 77}).episode_settings(topology, 0)
    schedule = ScheduleGenerator(load_topology(topology, [folder / "topologies"]), load_profile(profile)).generate(
        seed, plan.length
    )
    assert topology == "my-web" and schedule.actions
    assert seed != plan.episode_settings(topology, 0)[1]


def test_github(new_project):
    folder = new_project("--ci", "github")
    workflow = yaml.safe_load((folder / ".github/workflows/fenceline.yml").read_text())
    assert set(workflow[True]) == {"push", "pull_request", "schedule", "workflow_dispatch"}  # YAML reads "on" as True
    job = workflow["jobs"]["features"]
    steps = job["steps"]
    assert job["container"]["options"] == "--privileged" and job["env"]["FENCELINE_HOST"]
    assert set(host_packages()) <= set(shlex.split(steps[1]["run"]))
    # In a container, github.workspace is the host's path. actions/cache saves nothing if the job fails.
    assert 'echo "FENCELINE_CACHE=$PWD/.fenceline" >> "$GITHUB_ENV"' in steps[1]["run"]
    step_names = [step.get("uses") or step["run"] for step in steps]
    restored, built, saved = (
        step_names.index("actions/cache/restore@v4"),
        step_names.index("fenceline image build --project"),
        step_names.index("actions/cache/save@v4"),
    )
    assert (
        restored
        < built
        < saved
        < next(number for number, arguments in enumerate(step_names) if arguments.startswith("pytest"))
    )
    cache = steps[restored]["with"]
    assert cache == steps[saved]["with"]
    assert cache["path"] == ".fenceline/images" and "steps.image.outputs.key" in cache["key"]
    upload = steps[-1]
    assert upload["if"] == "always()" and upload["with"]["path"].split() == [
        "junit.xml",
        "allure-results",
        "reports",
    ]


def test_gitlab(new_project):
    jobs = yaml.safe_load((new_project("--ci", "gitlab") / ".gitlab-ci.yml").read_text())
    common = jobs[".fenceline"]
    assert set(host_packages()) <= set(shlex.split(common["before_script"][1]))
    assert common["artifacts"]["paths"] == ["junit.xml", "allure-results", "reports"]
    assert common["artifacts"]["reports"] == {"junit": "junit.xml"} and common["artifacts"]["when"] == "always"
    assert [(cache["paths"], cache["when"]) for cache in common["cache"]] == [
        ([".fenceline/images"], "always"),
        ([".fenceline/kernels"], "always"),
        (["reports/history.sqlite", "reports/allure.history.jsonl"], "always"),
    ]
    # Otherwise a push to a branch with a merge request starts two pipelines.
    assert jobs["workflow"]["rules"] == [
        {"if": '$CI_PIPELINE_SOURCE == "merge_request_event"', "when": "never"},
        {"when": "always"},
    ]
    rules = {name: jobs[name]["rules"][0]["if"] for name in ("features", "nightly", "chaos")}
    assert rules == {
        "features": '$CI_PIPELINE_SOURCE != "schedule"',
        "nightly": '$CI_PIPELINE_SOURCE == "schedule"',
        "chaos": '$CI_PIPELINE_SOURCE == "schedule"',
    }
    assert all(jobs[name]["extends"] == ".fenceline" for name in rules)


def test_jenkins(new_project):
    """Check the text only, because Jenkins is not installed."""
    text = (new_project("--ci", "jenkins") / "Jenkinsfile").read_text()
    assert text.count("{") == text.count("}") and text.count("(") == text.count(")")
    assert set(host_packages()) <= set(text.split("install -y")[1].split("'")[0].split())
    assert "}" not in text.partition("chaos nightly")[0].rpartition("catchError {")[2], "a finding skips --accept"
    # Jenkins keeps the workspace between builds.
    assert text.index("rm -rf junit.xml allure-results reports/runs") < text.index("bin/pytest")
    assert text.index('cp -r "$HISTORY/."') < text.index("bin/pytest") < text.index("cp reports/history.sqlite")
    assert "junit 'junit.xml, " in text and "triggers { cron(" in text and "TimerTrigger" in text
