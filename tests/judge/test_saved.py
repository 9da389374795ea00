"""Saved real runs must give exactly the saved verdict.json.

After an intended change, run ``python -m tests.judge.test_saved`` to update the files, and review the diff.
"""

from __future__ import annotations

import lzma
from pathlib import Path

import pytest

from fenceline.judge.verdict import judge_folder, judgement_to_json

SAVED = sorted(path.parent for path in Path(__file__).with_name("saved").glob("*/events.jsonl.xz"))


def verdict_json(saved: Path, folder: Path) -> str:
    (folder / "events.jsonl").write_bytes(lzma.decompress((saved / "events.jsonl.xz").read_bytes()))
    (folder / "topology.yaml").write_bytes((saved / "topology.yaml").read_bytes())
    return judgement_to_json(judge_folder(folder))


@pytest.mark.parametrize("saved", SAVED, ids=lambda path: path.name)
def test_a_saved_run_reproduces_its_verdict(saved, tmp_path):
    assert verdict_json(saved, tmp_path) == (saved / "verdict.json").read_text()


if __name__ == "__main__":
    import tempfile

    for saved_run in SAVED:
        with tempfile.TemporaryDirectory() as folder:
            (saved_run / "verdict.json").write_text(verdict_json(saved_run, Path(folder)))
