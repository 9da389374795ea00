"""Collecting the evidence that confirmed each fault from run folders."""

from __future__ import annotations

import json

import pytest

from fenceline.faults import FAULTS
from tools.reference import fault_evidence
from tools.reference.fault_evidence import examples_in_run, format_evidence, gather, load

HANG = [
    {"kind": "fault.begin", "data": {"id": 1, "fault": "hang", "params": {"node": "rs-01"}}},
    {"kind": "tick", "data": {}},
    {"kind": "fault.confirmed", "data": {"id": 1, "evidence": {"agent": "silent for 0.6 s"}}},
]


def run(folder, events, begun="2026-01-01T00:00:00+00:00", kernel="7.2.7", driver="uml"):
    folder.mkdir(parents=True)
    (folder / "run.json").write_text(
        json.dumps(
            {"scenario": "S", "begun": begun, "versions": {"kernel": kernel}, "driver": "auto", "driver_used": driver}
        )
    )
    (folder / "events.jsonl").write_text("".join(json.dumps(event) + "\n" for event in events))
    return folder


def test_confirmed_fault_is_recorded(tmp_path):
    examples = examples_in_run(run(tmp_path / "r", HANG))
    assert examples["hang uml"]["evidence"] == {"agent": "silent for 0.6 s"}
    assert examples["hang uml"]["kernel"] == "7.2.7" and examples["hang uml"]["params"] == {"node": "rs-01"}


def test_example_is_keyed_by_the_driver_used(tmp_path):
    assert list(examples_in_run(run(tmp_path / "r", HANG, driver="libvirt", kernel="6.1.0-56-amd64"))) == [
        "hang libvirt"
    ]
    assert examples_in_run(run(tmp_path / "none", HANG, driver=None)) == {}


def test_unconfirmed_fault_is_not_recorded(tmp_path):
    unconfirmed = {"kind": "fault.unconfirmed", "data": {"id": 1, "reason": "it ticks"}}
    assert examples_in_run(run(tmp_path / "r", [HANG[0], unconfirmed])) == {}


def test_missing_or_truncated_run_is_tolerated(tmp_path):
    assert examples_in_run(tmp_path / "none") == {}
    folder = run(tmp_path / "r", HANG)
    with (folder / "events.jsonl").open("a") as file:
        file.write('{"kind":"fault.heal')
    assert "hang uml" in examples_in_run(folder)


def test_latest_example_wins(tmp_path, monkeypatch):
    monkeypatch.setattr(fault_evidence, "FILE", tmp_path / "known.json")
    late = [HANG[0], {"kind": "fault.confirmed", "data": {"id": 1, "evidence": {"agent": "late"}}}]
    run(tmp_path / "runs" / "a", late, "2026-02-01T00:00:00+00:00")
    run(tmp_path / "runs" / "b", HANG)
    assert gather([tmp_path / "runs"])["hang uml"]["evidence"] == {"agent": "late"}
    (tmp_path / "known.json").write_text(json.dumps({"hang uml": {"begun": "2027", "evidence": "newer"}}))
    assert gather([tmp_path / "runs"])["hang uml"]["evidence"] == "newer"


@pytest.mark.parametrize(
    ("evidence", "line"), [({"a": 1, "b": {"c": [1, 2]}}, "a 1, b c 1/2"), ({"x": []}, "x none"), ("a\n b", "a b")]
)
def test_evidence_is_formatted_as_one_line(evidence, line):
    assert format_evidence(evidence) == line


def test_record_names_only_existing_faults():
    assert load() and {key.split()[0] for key in load()} <= set(FAULTS)


def test_main_adds_to_the_record(tmp_path, monkeypatch):
    monkeypatch.setattr(fault_evidence, "FILE", tmp_path / "known.json")
    (tmp_path / "known.json").write_text(json.dumps({"panic uml": {"begun": "2026", "evidence": "old"}}))
    run(tmp_path / "runs" / "a", HANG)
    monkeypatch.setattr("sys.argv", ["x", str(tmp_path / "runs")])
    assert fault_evidence.main() == 0
    assert list(load()) == ["hang uml", "panic uml"]
