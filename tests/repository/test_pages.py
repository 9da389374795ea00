"""The documentation works: the tutorial's commands, the example plug-in and the generated command reference.

No test here starts machines. The commands from ``up`` to ``down`` get the fake cluster of tests/fakecluster.py. The
tutorial's first pytest run gets that of tests/test_plugin.py, and the later ones only collect. Installation
(see tests/repository/test_package.py) and the image build are skipped. mkdocs checks the links inside docs/.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from fenceline.cli import main, make_parser
from fenceline.faults import make_fault
from tests.cli.commands.cluster_helpers import fake_clusters  # noqa: F401  (a fixture)
from tests.fakecluster import ROOT
from tests.installed import write_metadata
from tests.plugin_helpers import CONFTEST
from tools.reference import commands as command_reference

DOCS = ROOT / "docs"
TUTORIAL = (DOCS / "tutorial.md").read_text()
EXTEND = (DOCS / "how-to" / "extend.md").read_text()
#: Output that the tutorial shows, in order. These commands may fail.
EXPECTED_OUTPUT = [
    ("fenceline doctor", "drivers that work: "),
    ("pytest", "1 failed"),  # the fake cluster has no network that could be cut
    ('fenceline runs judge "$(ls reports/runs | tail -n 1)"', "verdict "),
    ("fenceline topology check shop", "services.web.group.1.address: 192.168.98.244 is not in the service network"),
    (
        "pytest --collect-only -q features/shop.feature",
        'unknown step: Then "web" relocates to the standby within 30 secnds\n'
        '    misspelt: "secnds" should be "seconds"',
    ),
    ("pytest features/shop.feature -k power", "1 test collected"),
    ("pytest features/shop.feature --fenceline-repeat 5", "5 tests collected"),
]


PLUGIN_CHECK = """
import json, sys
from fenceline.faults import FAULTS, make_fault
from fenceline.scenario.feature_checks import feature_problems
from pathlib import Path
from pytest_bdd.feature import get_feature
from tests.fakes import make_cluster
from tests.judge.logs import green
from fenceline.judge.verdict import judge
from fenceline.model.load import load_topology
from fenceline.model.declared_daemons import DAEMONS
from fenceline.machines.drivers import make_driver, resolve_driver_name
assert DAEMONS["redis"]["port"] == 6379
assert resolve_driver_name("auto") != "servers" and make_driver("servers", None).boot_time == 90
path = Path("blink.feature")
assert feature_problems(path, get_feature(".", path.name), ()) == []
with make_cluster(load_topology("web-iscsi"), Path.cwd()) as cluster:
    active = cluster.faults.inject(make_fault("blink", node="rs-01"))
    cluster.faults.heal(active)
    print(json.dumps(active.evidence))
for seconds, wanted in ((0.2, "PASS"), (2, "FAIL")):
    log = green().add(2, "machine", "rs-01", "power.paused").add(2 + seconds, "machine", "rs-01", "power.resumed")
    result, = (result for result in judge(log.events, log.topology).results if result.check == "short blinks")
    assert result.verdict == wanted, result
"""


def blocks(page: str, language: str) -> list[str]:
    """Return the untitled code blocks of ``language``."""
    return re.findall(rf"^```{language}\n(.*?)^```$", page, re.M | re.S)


def commands(page: str) -> list[str]:
    return [line.partition("  #")[0].strip() for block in blocks(page, "sh") for line in block.splitlines() if line]


def titled_blocks(page: str) -> dict[str, str]:
    """Return the code blocks that have a file name as their title."""
    return dict(re.findall(r'^```\w+ title="(\S+)"\n(.*?)^```$', page, re.M | re.S))


def plugin_files() -> dict[str, str]:
    """Return the files of the example plug-in."""
    return {name: text for name, text in titled_blocks(EXTEND).items() if not name.startswith("tests/")}


@pytest.fixture
def shell(tmp_path):
    """Return a function that runs a shell command with this environment's programs on the PATH."""
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "fakes_for_pages.py").write_text(CONFTEST)
    environment = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "FENCELINE_STATE": str(tmp_path / "state"),
        "PYTHONPATH": f"{tmp_path / 'outside'}:{ROOT}",
    }

    def run(line: str, cwd: Path, **extra: str) -> subprocess.CompletedProcess:
        return subprocess.run(
            ["bash", "-c", line],
            cwd=cwd,
            env={**environment, **extra},
            text=True,
            timeout=600,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )

    return run


@pytest.mark.integration
def test_the_tutorial_works_from_start_to_finish(tmp_path, shell, monkeypatch, capfd, fake_clusters):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    (feature,) = blocks(TUTORIAL, "gherkin")
    expected = list(EXPECTED_OUTPUT)
    for line in commands(TUTORIAL):
        words = shlex.split(line)
        if words[0] == "cd":
            monkeypatch.chdir(words[1])
        elif line == "fenceline image build":
            assert make_parser().parse_args(words[1:]).run
        elif words[:2] == ["fenceline", "cluster"]:
            if words[3:4] == ["inject"]:  # the fake cluster supports only its own fault
                make_fault(words[4], **dict(argument.split("=") for argument in words[5:]))
                words[4] = "itch"
            assert main(words[1:]) == 0, (line, capfd.readouterr())
        else:
            fakes = "-p fakes_for_pages --fenceline-driver=uml" + ("" if line == "pytest" else " --collect-only")
            done = shell(line, Path.cwd(), PYTEST_ADDOPTS=fakes)
            if expected and expected[0][0] == line:
                assert expected.pop(0)[1] in done.stdout, (line, done.stdout)
            else:
                assert done.returncode == 0, (line, done.stdout)
        if line.endswith("topology list"):
            Path("features/shop.feature").write_text(feature)
    assert expected == []


@pytest.mark.integration
def test_the_example_plugin_is_found_and_works(tmp_path, shell):
    """The files are laid out like an installed package: modules next to the metadata with the entry points."""
    parts = plugin_files()
    for name, text in parts.items():
        (tmp_path / "site" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "site" / name).write_text(text)
    write_metadata(tmp_path / "site", tomllib.loads(parts["pyproject.toml"])["project"])
    (feature,) = blocks(EXTEND, "gherkin")
    (tmp_path / "blink.feature").write_text(feature)
    path = f"{tmp_path / 'site'}:{tmp_path / 'outside'}:{ROOT}"
    done = shell(f"python -c {shlex.quote(PLUGIN_CHECK)}", tmp_path, PYTHONPATH=path)
    assert done.returncode == 0 and json.loads(done.stdout.splitlines()[-1]) == {"running": True}, done.stdout
    done = shell("pytest --collect-only -q blink.feature", tmp_path, PYTHONPATH=path)
    assert "blink.feature::test_a_blink_is_tolerated" in done.stdout, done.stdout
    assert "blink" in shell("fenceline cluster fault list", tmp_path, PYTHONPATH=path).stdout
    nodes = "".join(
        f"  node {{\n    name: n{number}\n    nodeid: {number}\n    ring0_addr: 10.0.0.{number}\n  }}\n"
        for number in range(1, 10)
    )
    (tmp_path / "corosync.conf").write_text(f"totem {{\n  version: 2\n}}\nnodelist {{\n{nodes}}}\n")
    done = shell("fenceline lint corosync.conf", tmp_path, PYTHONPATH=path)
    assert "the cluster has 9 nodes" in done.stdout, done.stdout


@pytest.mark.integration
def test_the_example_code_works_in_a_conftest(tmp_path, shell):
    parts = plugin_files()
    (tmp_path / "conftest.py").write_text(
        "".join(parts[f"fenceline_blink/{name}.py"] for name in ("faults", "invariants", "steps"))
    )
    (tmp_path / "blink.feature").write_text(*blocks(EXTEND, "gherkin"))
    done = shell("pytest --collect-only -q blink.feature", tmp_path)
    assert "blink.feature::test_a_blink_is_tolerated" in done.stdout, done.stdout


@pytest.mark.parametrize("page", ["README.md", "CONTRIBUTING.md"])
def test_links_of_top_level_pages_exist(page):
    links = re.findall(r"\]\((?!https?:)([^)#]+)", (ROOT / page).read_text())
    assert [link for link in links if not (ROOT / link).exists()] == []


def test_source_files_that_pages_name_exist():
    text = EXTEND + (DOCS / "explanation" / "architecture.md").read_text()
    paths = re.findall(r"`((?:harness|steps|tests)/[\w/]+\.\w+)`", text)
    assert paths and [path for path in paths if not (ROOT / path).exists()] == []


@pytest.mark.parametrize("columns", ["40", "200"])
def test_the_command_reference_is_current(monkeypatch, columns):
    """argparse's layout differs between Python versions, so other versions compare only the headings."""
    monkeypatch.setenv("COLUMNS", columns)
    saved, current = (DOCS / "reference" / "commands.md").read_text(), command_reference.page()
    if sys.version_info[:2] != (3, 11):
        saved, current = (re.findall(r"^#.*", page, re.M) for page in (saved, current))
    assert saved == current, "run script/docs"
