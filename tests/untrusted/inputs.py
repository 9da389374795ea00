"""Builders of topology files and run folders, as somebody else might send them."""

from __future__ import annotations

import json
from pathlib import Path

import yaml

from fenceline.model.event import Event
from fenceline.model.load import TOPOLOGY_DIR
from fenceline.model.setting_paths import merged

SECRET = "the host's secret"


def write_topology(path: Path, changes: dict | None = None, base: str = "web-iscsi") -> Path:
    """Write the shipped topology ``base``, with ``changes`` merged in, to ``path``."""
    path.parent.mkdir(parents=True, exist_ok=True)
    raw = yaml.safe_load((TOPOLOGY_DIR / f"{base}.yaml").read_text())
    path.write_text(yaml.safe_dump(merged(raw, changes or {}), sort_keys=False))
    return path


def write_run(folder: Path, changes: dict | None = None, text: str = "text", **facts) -> Path:
    """Write a finished run of web-iscsi with one fault. ``text`` is used for all its names and messages."""
    write_topology(folder / "topology.yaml", changes)
    events = [
        ("scenario.begin", {"version": 1, "name": text, "origin": text, "tags": [text], "seed": 7}),
        ("ready", {"service": "web"}),
        ("fault.begin", {"id": 1, "fault": "power-off", "params": {"node": "rs-01"}, "impact": {}}),
        ("fault.injected", {"id": 1}),
        ("fault.confirmed", {"id": 1}),
        ("step", {"text": text, "status": "failed", "error": text}),
        (text, {}),
        ("scenario.end", {}),
    ]
    (folder / "events.jsonl").write_text(
        "".join(
            Event(second * 10**9, "scenario", text if kind == text else None, kind, data).to_json() + "\n"
            for second, (kind, data) in enumerate(events)
        )
    )
    (folder / "run.json").write_text(
        json.dumps(
            {
                "scenario": text,
                "origin": "features/a.feature::test_a",
                "tags": [],
                "seed": 7,
                "driver": "virtual",
                "topology": "web-iscsi",
                "begun": text,
                "host": text,
                "host_kernel": text,
                "code": "0" * 12,
                "versions": {text: text},
            }
            | facts
        )
    )
    outage = {
        "service": text,
        "seconds": 1,
        "plus_minus": 0,
        "end_ns": 1,
        "phases": [{"name": text, "seconds": 1, "plus_minus": 0}],
    }
    (folder / "verdict.json").write_text(
        json.dumps(
            {
                "verdict": "PASS",
                "reason": text,
                "incidents": [outage],
                "figures": {"seconds": 7},
            }
        )
    )
    return folder
