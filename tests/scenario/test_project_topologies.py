"""The image key and the nightly plan follow the project."""

from __future__ import annotations

from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.core.project import current_project
from fenceline.scenario import project_topologies

FEATURE, TOPOLOGY = Path("features/first.feature"), Path("topologies/my-web.yaml")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    main(["init"])
    capsys.readouterr()


@pytest.mark.parametrize(
    ("path", "old", "new", "is_changed"),
    [
        (TOPOLOGY, "token: 1s", "token: 2s", False),
        (TOPOLOGY, "\nnodes:", "\nguest: {packages: [jq]}\nnodes:", True),
        (TOPOLOGY, "rs-02: {}", "rs-02: {guest: {release: trixie}}", True),
        (FEATURE, "is answering", 'is answering, with\n"""\nguest: {packages: [jq]}\n"""', True),
        (FEATURE, "my-web", "web-nfs-heartbeat", True),
    ],
)
def test_the_image_key_changes_with_the_guests(capsys, path, old, new, is_changed):
    main(["image", "key", "--project"])
    path.write_text(path.read_text().replace(old, new))
    main(["image", "key", "--project"])
    before, after = capsys.readouterr().out.split()
    assert (before != after) is is_changed


def test_the_sample_is_tested_only_until_the_features_name_another_topology():
    FEATURE.write_text(FEATURE.read_text().replace("my-web", "shop"))
    assert project_topologies.tested_topology_names(current_project()) == ["shop"]
    TOPOLOGY.with_stem("db").touch()
    Path("test_db.py").write_text('@pytest.mark.fenceline("db")')
    assert project_topologies.tested_topology_names(current_project()) == ["db", "shop"]
    Path("test_db.py").unlink()
    FEATURE.unlink()
    assert project_topologies.tested_topology_names(current_project()) == ["db", "my-web"]


def test_a_malformed_feature_is_named(capsys):
    FEATURE.write_text("Scenario: without a feature")
    assert main(["image", "key", "--project"]) == 1
    assert "first.feature:1: this is not Gherkin" in capsys.readouterr().err
