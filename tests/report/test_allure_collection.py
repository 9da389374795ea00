"""A feature file that pytest refuses is a broken result in Allure, until it is repaired."""

import os
import subprocess
import sys

import pytest

from fenceline.cli import main
from fenceline.report.allure_files import read_results

pytestmark = pytest.mark.integration
GOOD = 'Feature: Office\n  Scenario: Up\n    Given the topology "web-iscsi" is up and "web" is answering\n'
BAD = f"{GOOD}    When nothing of the kind happens\n"


@pytest.fixture
def features(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pytest.ini").write_text("[pytest]\nfenceline_features = features\n")
    (tmp_path / "features").mkdir()
    return tmp_path / "features"


def session(features, *options):
    """Collect the project without running a scenario, and return the results."""
    command = [sys.executable, "-m", "pytest", "--alluredir=allure-results", "-k", "no_such_test", *options]
    subprocess.run(command, env=os.environ | {"PYTEST_ADDOPTS": ""}, capture_output=True, timeout=600, check=False)
    return list(read_results(features.parent / "allure-results").values())


@pytest.mark.parametrize("options", [(), ("-n", "2")])
def test_a_refused_feature_is_broken_until_it_is_collected(features, options):
    (features / "office.feature").write_text(BAD)
    for _ in range(2):
        (result,) = session(features, *options)
        assert (result["status"], result["fullName"]) == ("broken", "features/office.feature")
        assert "nothing of the kind" in result["statusDetails"]["message"]
    (features / "other.feature").write_text(GOOD)
    assert session(features, "features/other.feature") == [result]
    (features / "office.feature").write_text(GOOD)
    assert session(features, *options) == []


def test_a_misnamed_feature_and_a_folder_are_broken_until_they_are_repaired(features):
    (features / "office.features").write_text(GOOD)
    (features / "db").mkdir()
    (features / "db/conftest.py").write_text("import no_such_module")
    assert {result["fullName"] for result in session(features)} == {"features/office.features", "features/db"}
    (features / "office.features").rename(features / "office.feature")
    (features / "db/conftest.py").write_text("")
    assert session(features) == []


def test_another_project_gets_no_result_and_loads_no_report(features, tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    (features / "test_broken.py").write_text("import no_such_module")
    (tmp_path / "conftest.py").write_text(
        "import sys\ndef pytest_unconfigure(): open('loaded', 'w').write(' '.join(sys.modules))"
    )
    assert session(features) == []
    assert "fenceline.report.allure" not in (tmp_path / "loaded").read_text()


def test_the_report_shows_it_even_without_any_run(features, tools, tmp_path, monkeypatch):
    (features / "office.feature").write_text(BAD)
    session(features)
    monkeypatch.setenv("LOOK", str(tmp_path / "given"))
    assert main(["report"]) == 1
    assert (tmp_path / "reports/allure.html").exists() and "nothing of the kind" in (tmp_path / "given").read_text()
