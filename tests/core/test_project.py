"""Finding the current project and reading its settings."""

from __future__ import annotations

import pytest

from fenceline.core.project import INPUT_HASHES, ProjectError, current_project, edited_inputs, input_hashes


@pytest.fixture
def root(tmp_path):
    (tmp_path / "features" / "storage").mkdir(parents=True)
    return tmp_path


def test_the_nearest_enclosing_project_wins(root):
    for start in (root, root / "features", root / "features" / "storage"):
        project = current_project(start)
        assert (project.root, project.topologies) == (root, (root / "topologies",))
        assert project.runs == root / "reports" / "runs"


def test_without_a_project_the_folder_itself_is_used(tmp_path):
    (tmp_path / "deep").mkdir()
    assert current_project(tmp_path / "deep").root == tmp_path / "deep"


def test_the_search_starts_in_the_working_directory(root, monkeypatch):
    monkeypatch.chdir(root / "features")
    assert current_project().root == root


@pytest.mark.parametrize(
    ("name", "text", "wanted"),
    [
        ("pytest.ini", "[pytest]\nfenceline_topologies = a 'b c'\n", ("a", "b c")),
        ("pytest.ini", "[pytest]\naddopts = -q %s\n", ("topologies",)),
        ("pyproject.toml", "[tool.pytest.ini_options]\nfenceline_topologies = ['a', 'b']\n", ("a", "b")),
        ("pyproject.toml", "[tool.pytest.ini_options]\nfenceline_topologies = 'a b'\n", ("a", "b")),
        ("pyproject.toml", "[tool.pytest]\nfenceline_topologies = ['a']\n", ("a",)),
        ("pyproject.toml", "[project]\nname = 'x'\n", ("topologies",)),
    ],
)
def test_folders_are_named_as_in_pytest(root, name, text, wanted):
    (root / name).write_text(text)
    assert current_project(root / "features").topologies == tuple(root / folder for folder in wanted)


@pytest.mark.parametrize(("name", "text"), [("pytest.ini", "fenceline_topologies = a\n"), ("pyproject.toml", "[tool")])
def test_invalid_settings_are_reported_with_their_file(root, name, text):
    (root / name).write_text(text)
    with pytest.raises(ProjectError, match=name) as error:
        current_project(root)
    assert "\n" not in error.value.message


def test_only_edited_copies_of_the_input_are_reported(root):
    assert edited_inputs(root) == []
    (root / INPUT_HASHES).parent.mkdir(parents=True)
    (root / INPUT_HASHES).write_text(input_hashes({f"config/{name}": "ä\r\n" for name in ("same", "edited", "gone")}))
    (root / "config/same").write_bytes("ä\r\n".encode())
    (root / "config/edited").write_text("weight -60")
    assert edited_inputs(root) == ["config/edited"]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("pytest.ini", "\ufeff[pytest]\r\nfenceline_topologies = clusters\r\n"),
        (".pytest.ini", "[pytest]\nfenceline_topologies = clusters"),
        ("pytest.toml", '[pytest]\nfenceline_topologies = ["clusters"]'),
        ("tox.ini", "[tox]\n[pytest]\nfenceline_topologies = clusters"),
        ("setup.cfg", "[tool:pytest]\nfenceline_topologies = clusters"),
    ],
)
def test_the_commands_read_each_file_that_pytest_reads(tmp_path, name, text):
    (tmp_path / "pyproject.toml").write_text("[tool.ruff]")
    (tmp_path / name).write_text(text)
    assert current_project(tmp_path).topologies == (tmp_path / "clusters",)


def test_a_setting_that_pytest_would_ignore_is_refused(tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nFenceline-Topologies = clusters")
    with pytest.raises(ProjectError, match="pytest ignores Fenceline-Topologies: write fenceline_topologies"):
        current_project(tmp_path)
