"""The history of the episodes, and the report of their coverage."""

from __future__ import annotations

from collections import Counter

import pytest

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.profile import load_profile
from fenceline.model.verdict import Verdict
from fenceline.report.coverage import coverage_svg, coverage_text


@pytest.fixture
def generator(web):
    return ScheduleGenerator(web, load_profile("everything"), title="everything")


def test_the_history_keeps_the_injections(tmp_path, generator):
    path, base = tmp_path / "history.sqlite", generator.generate(1, 60)
    outcome = Outcome(
        Verdict.PASS,
        "kept",
        folder="/a",
        hits=(("fencing", "stun", "serves", "disk-full+hang"),),
        trace=("steady", "fencing"),
    )
    with open_chaos_history(path) as history:
        history.record(base, outcome, "2026-01-01")
        history.record(base, outcome, "2026-01-01")  # one episode counts once
    with open_chaos_history(path) as history:
        assert history.coverage_counts() == history.coverage_counts("web-iscsi") == {("fencing", "stun", "serves"): 1}
        assert history.coverage_counts("ledger-drbd") == {}


# --- coverage ---------------------------------------------------------------------------------------------------------

COUNTS = Counter(
    {("steady", "stun", "serves"): 7, ("fencing", "stun", "stands by"): 1, ("steady", "hang", "serves"): 2}
)


def test_coverage_lists_hit_and_missed_faults():
    text = coverage_text(COUNTS, ["steady", "fencing", "electing"], ["stun", "hang", "panic"])
    assert "10 hits of 2 faults in 2 states; 3 of 9 pairs of state and fault\n" in text
    assert "9 on the active node" in text
    assert "2 of 2 pairs" in coverage_text(COUNTS, ["steady", "fencing"], ["stun"])
    assert "never hit, of 3 faults that can be generated: 1\n  panic" in text
    assert "only hit in the steady state: hang" in text
    assert any(line.split() == ["electing", "0", "0", "-"] for line in text.splitlines())


def test_coverage_is_drawn_as_svg():
    svg = coverage_svg(COUNTS, ["steady", "fencing"], ["stun", "panic"])
    assert svg.startswith("<svg") and "stun, fencing: 1 on the standby" in svg and "panic, steady: never" in svg
