"""Compares the violations in saved runs with the baseline of script/nightly, as a campaign would."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.findings.baseline import load_baseline
from fenceline.chaos.findings.violations import violations_of
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.cli.commands.baseline import today
from fenceline.judge.verdict import judge, load_run
from fenceline.model.verdict import Verdict
from tests.corpus import ROOT, runs

BASELINE = ROOT / "nightly" / "baseline.yaml"


def summarize(paths: Sequence[Path]) -> CampaignSummary:
    """Judge the corpus archives or run folders in ``paths``, and return them as one campaign."""
    episodes = [_episode(number, path) for number, path in enumerate(paths)]
    options = [f"--baseline={BASELINE.relative_to(ROOT)}"]
    return CampaignSummary("corpus", episodes, load_baseline(BASELINE, today()), accept_options=options)


def _episode(number: int, path: Path) -> Episode:
    events, topology = load_run(path) if path.is_dir() else runs.load(path)
    # An episode expects no violation, but a known-bad scenario does.
    events = [event for event in events if not (event.kind == "expect" and "invariant" in event.data)]
    judgement = judge(events, topology)
    violations = violations_of(judgement, events, topology) if judgement.verdict is Verdict.FAIL else ()
    broken = tuple(dict.fromkeys(violation.invariant for violation in violations))
    outcome = Outcome(judgement.verdict, judgement.reason, broken, str(path), violations=violations)
    return Episode(number, f"topology: {topology.name}", "", outcome, 0.0)
