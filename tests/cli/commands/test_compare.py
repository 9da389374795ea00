"""``fenceline compare`` with a real pytest, whose scenarios only write a verdict."""

import json

import pytest

from fenceline.cli import main
from fenceline.core.trust import ALLOW_PATH
from fenceline.model.load import TOPOLOGY_DIR, read_topology_file
from fenceline.model.setting_paths import merged

pytestmark = pytest.mark.integration

CONFTEST = """
import json, pathlib, tempfile
import pytest
from fenceline.model.load import load_topology
from fenceline.scenario.options import project_of

@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.when == "call" and hasattr(item, "folder"):
        report.fenceline_run_folder = item.folder
    return report

@pytest.fixture
def fenceline_context():
    return None

@pytest.fixture
def fenceline(request):
    config, item = request.config, request.node
    folders, seed = project_of(config).topologies, config.getoption("fenceline_seed")
    is_after = config.getoption("fenceline_set") or load_topology("web-iscsi", folders).stack.token == 7
    with open(config.rootpath / "calls", "a") as calls:
        print(item.name, "after" if is_after else "before", seed, file=calls)

    def save(before, after, verdict="PASS"):
        seconds = (after if is_after else before) + seed % 7 / 100
        incident = {"service": "web", "start_ns": 0, "end_ns": 1, "seconds": seconds, "plus_minus": 0.1}
        item.folder = tempfile.mkdtemp(dir=config.getoption("fenceline_runs_dir"))
        pathlib.Path(item.folder, "run.json").write_text("{}")
        saved = {"verdict": verdict, "reason": "why", "incidents": [incident]}
        pathlib.Path(item.folder, "verdict.json").write_text(json.dumps(saved))

    return save
"""
TESTS = """
import pytest
from fenceline.scenario.result_output import FAILOVER_PROPERTY

pytestmark = pytest.mark.fenceline("web-iscsi")

def test_same(fenceline):
    fenceline(10, 10)

def test_slower(fenceline):
    fenceline(10, 14)

def test_skipped(fenceline):
    pytest.skip("not today")

def test_unjudged(fenceline):
    pass

def test_error_after_a_pass(fenceline, request):
    fenceline(10, 10)
    request.addfinalizer(lambda: 1 / 0)

@pytest.mark.fenceline("web-iscsi", gates=["p50=1s"])
def test_gate(fenceline, request):
    fenceline(10, 10)
    request.node.user_properties.append((FAILOVER_PROPERTY, ("", "", 10.0, True, 10.0)))
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    for name, text in {"pytest.ini": "[pytest]\n", "conftest.py": CONFTEST, "test_cluster.py": TESTS}.items():
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(ALLOW_PATH.variable, "")
    monkeypatch.setattr("fenceline.cli.commands.compare.interrupt_on_termination", lambda: None)
    return tmp_path


def compare(*arguments):
    return main(["compare", "--set", "stack.token=7s", "-o", "reports/out", *arguments])


def test_only_a_slower_scenario_gets_more_seeds_and_finished_runs_are_kept(project, capfd):
    assert compare("-k", "same or slower", "--no-rollout") == 1
    calls = [line.split() for line in (project / "calls").read_text().splitlines()]
    seeds = {side: [(name, seed) for name, each, seed in calls if each == side] for side in ("before", "after")}
    assert seeds["before"] == seeds["after"]
    assert [name for name, _ in seeds["after"]] == ["test_same", "test_slower", "test_slower"]
    assert "web is down 4.00 s longer" in capfd.readouterr().out
    assert compare("-k", "same or slower", "--no-rollout", "--tolerance", "5s") == 0
    assert len((project / "calls").read_text().splitlines()) == len(calls)
    assert "The way there was NOT tested" in (project / "reports/out/compare.html").read_text()


def test_the_same_scenarios_run_on_the_topology_of_another_folder(project, tmp_path_factory, capfd):
    (topologies := tmp_path_factory.mktemp("an edit") / "topologies").mkdir()
    (topologies.parent / "pytest.ini").write_text("[pytest]\n")
    raw = merged(read_topology_file(TOPOLOGY_DIR / "web-iscsi.yaml"), {"stack": {"token": "7s"}})
    (topologies / "web-iscsi.yaml").write_text(json.dumps(raw))
    assert main(["compare", "--after", str(topologies.parent), "-k", "same", "--no-rollout"]) == 0
    assert (project / "calls").read_text() == "test_same before 1\ntest_same after 1\n"
    assert "-> 7s" in capfd.readouterr().out


def test_whatever_was_not_judged_to_pass_is_not_safe(project, capfd):
    assert compare("-k", "not slower") == 3
    output = capfd.readouterr().out
    for line in (
        "test_skipped: undecided: after the change, it is skipped: Skipped: not today",
        "test_unjudged: undecided: after the change, it is BROKEN: no run was judged",
        "test_error_after_a_pass: undecided: after the change, it is BROKEN: ZeroDivisionError",
        "test_gate: fails on both sides",
        "web-iscsi: node by node: undecided",  # the fake has no cluster
        "web-iscsi: a power cut while the versions are mixed: undecided",
    ):
        assert line in output


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "name the change"),
        (["--after", "nowhere"], "it has no topologies"),
        (["--deb", "a.deb"], "neither a package"),
        (["--set", "stack.token=7s", "-k", "nothing_like_it"], "no scenario was selected"),
        (["--set", f"description={json.dumps('other')}"], "alters nothing in web-iscsi"),
    ],
)
def test_a_mistake_is_refused_before_anything_runs(project, capfd, arguments, message):
    assert main(["compare", *arguments]) == 2
    assert message in capfd.readouterr().err and not (project / "calls").exists()
