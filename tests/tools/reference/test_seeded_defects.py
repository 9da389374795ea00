"""Tests of the matrix of seeded defects: caught, missed, clean and false alarm."""

from __future__ import annotations

import json

import pytest

from fenceline.model.load import dump_topology
from tests.judge.logs import B, Log, green
from tools.reference.seeded_defects import matrix, page


def save(base, name, log: Log, *tags: str):
    folder = base / name
    folder.mkdir(parents=True)
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in log.events))
    (folder / "topology.yaml").write_text(dump_topology(log.topology))
    (folder / "run.json").write_text(json.dumps({"scenario": name.rstrip("0123456789"), "tags": list(tags)}))
    return folder


def twice() -> Log:
    return green().mount(6, B).mount(6.5, B, False)


@pytest.mark.parametrize(
    ("log", "tags", "answer", "is_right"),
    [
        (twice, ("known_bad",), "| single mount, ", True),
        (lambda: twice().expect_break("single mount"), ("known_bad",), "| single mount, ", True),
        (green, ("known_bad",), "**missed in 1 of 1 runs**", False),
        (green, (), "1 runs, 0 unexpected violations", True),
        (twice, (), "Unexpected violation: run", False),
    ],
)
def test_a_row_classifies_its_run(tmp_path, log, tags, answer, is_right):
    (row,) = matrix([save(tmp_path, "run", log(), *tags)])
    assert row.is_correct is is_right
    assert answer in page([row])
    assert row.failures.get("single mount", 0) == (log is not green)


def test_runs_of_one_scenario_share_a_row_and_broken_runs_are_ignored(tmp_path):
    save(tmp_path, "bad1", twice(), "known_bad")
    save(tmp_path, "bad2", green(), "known_bad")
    save(tmp_path, "died", Log().baseline())
    save(tmp_path, "broken", green().add(9, "scenario", None, "broken", reason="no space"))
    (tmp_path / "empty").mkdir()
    rows = matrix(sorted(tmp_path.iterdir()))
    assert [(row.scenario, row.runs, row.caught) for row in rows] == [("bad", 2, 1)]
    assert "1 defects in 2 runs, 1 missed; 0 clean scenarios" in page(rows)
