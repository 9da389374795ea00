"""A run's Allure attachments hold its evidence, and stay small however large the run is."""

from __future__ import annotations

from pathlib import Path

import pytest

from fenceline.report.attachments import MAX_LOGS_BYTES, MAX_PICTURE_BYTES, MAX_VIEWER_BYTES, save_evidence


@pytest.fixture
def run_folder(tmp_path: Path) -> Path:
    folder = tmp_path / "run"
    (folder / "logs/rs-01").mkdir(parents=True)
    (folder / "report.html").write_text("<p>the viewer")
    (folder / "timeline.svg").write_text("<svg><text>the timeline</text></svg>")
    (folder / "logs/rs-01/pacemaker.log").write_text("fence\n")
    (folder / "logs/rs-01/empty.log").touch()
    return folder


def evidence(run: Path, has_passed: bool = False) -> dict[str, bytes]:
    results = run.with_name("results")
    return {each["name"]: (results / each["source"]).read_bytes() for each in save_evidence(run, results, has_passed)}


def test_the_logs_are_attached_unless_the_run_passed(run_folder):
    passed = evidence(run_folder, has_passed=True)
    assert list(passed) == ["run viewer", "timeline"]
    assert passed["run viewer"].startswith(b"<p>the viewer") and b"the timeline" in passed["timeline"]
    assert evidence(run_folder) == passed | {"logs/rs-01/pacemaker.log": b"fence\n"}


def test_a_run_that_left_no_files_has_no_evidence(tmp_path):
    assert evidence(tmp_path / "deleted") == {}


@pytest.mark.parametrize("count", [3, 500])
def test_large_logs_share_one_limit_and_keep_their_ends(run_folder, count):
    for number in range(count):
        (run_folder / f"logs/rs-01/{number}.log").write_text("a line\n" * 5000 + "the last line\n")
    logs = {name: text for name, text in evidence(run_folder).items() if name.startswith("logs/")}
    assert logs.pop("logs/rs-01/pacemaker.log") == b"fence\n"
    assert 0.9 * MAX_LOGS_BYTES < sum(map(len, logs.values())) < 1.1 * MAX_LOGS_BYTES
    for name, text in logs.items():
        assert name.endswith(" (end)") and text.startswith(b"(the end of 35014 bytes")
        assert text.endswith(b"a line\nthe last line\n")


def test_a_large_viewer_and_picture_stay_in_the_run_folder(run_folder):
    (run_folder / "report.html").write_text("x" * (MAX_VIEWER_BYTES + 1))
    (run_folder / "timeline.svg").write_text(f"<svg><text>{'x' * MAX_PICTURE_BYTES}</text></svg>")
    ((name, note),) = evidence(run_folder, has_passed=True).items()
    assert name == "run viewer (in the run folder)" and b"larger than 2 MiB" in note


@pytest.mark.parametrize("name", ["report.html", "logs/rs-01/pacemaker.log"])
def test_a_link_out_of_the_run_folder_is_not_followed(run_folder, tmp_path, name):
    (tmp_path / "private").write_text("PRIVATE")
    (run_folder / name).unlink()
    (run_folder / name).symlink_to(tmp_path / "private")
    assert b"PRIVATE" not in b"".join(evidence(run_folder).values())
