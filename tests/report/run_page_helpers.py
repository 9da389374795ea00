"""What test_run_page.py shares with other tests."""

from __future__ import annotations

from pathlib import Path

from fenceline.model.load import dump_topology
from tests.report import sample


def save(folder: Path, events: list) -> Path:
    (folder / "consoles").mkdir()
    (folder / "consoles" / "rs-01 <x>.log").write_text("boot\n")
    (folder / "events.jsonl").write_text("".join(entry.to_json() + "\n" for entry in events))
    (folder / "topology.yaml").write_text(dump_topology(sample.web_iscsi()))
    return folder
