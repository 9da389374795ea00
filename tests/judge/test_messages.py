"""Messages are for people: verdicts and baseline matches depend only on typed fields."""

from __future__ import annotations

import ast
import itertools

import pytest

from fenceline.chaos.findings.incidents import findings_of
from fenceline.diagnosis.result_text import violations
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge import History, judge
from fenceline.judge.verdict import judge_history
from fenceline.model.verdict import CheckResult, ExemptionUse, Problem
from tests.corpus import ROOT, runs
from tests.judge.logs import green, topology


def scramble_messages(monkeypatch) -> None:
    """Give every message of the judge a new and misleading text."""
    numbers = itertools.count()
    for cls, name in (Problem, "message"), (CheckResult, "reason"), (ExemptionUse, "detail"):

        def init(self, *args, original=cls.__init__, attribute=name, **kwargs):
            original(self, *args, **kwargs)
            object.__setattr__(self, attribute, f"violated as expected: from {next(numbers)}.000 s to the end")

        monkeypatch.setattr(cls, "__init__", init)


def decisions(events, topology):
    judgement = judge(events, topology)
    results = [(result.check, result.verdict, result.at_ns, result.is_unobservable) for result in judgement.results]
    violated = [result.check for result in violations(judgement)]
    return judgement.verdict, judgement.is_clean, judgement.incidents, results, violated


@pytest.mark.parametrize(
    "pattern",
    [
        "known-bad/lvs-keepalived-a-paused-master-takes-the-vip-back-despite",
        "known-bad/lvs-keepalived-mismatched-virtual-router-ids",
        "selected/ledger-iscsi-chaos-everything",
        "selected/haproxy-keepalived-chaos-everything",
        "selected/redis-sentinel-a-switchover",
    ],
)
def test_scrambled_messages_change_no_verdict_and_no_baseline_match(pattern, monkeypatch):
    archive = min(runs.RUNS.glob(f"{pattern}*"))

    def outcome():
        history = History(*runs.load(archive))
        run = RunRecord(archive, history, judge_history(history), list(history.decisions), [], {})
        return decisions(*runs.load(archive)), [(finding.key, finding.violations) for finding in findings_of(run)]

    before = outcome()
    scramble_messages(monkeypatch)
    assert outcome() == before


def test_scrambled_messages_do_not_change_what_is_observable(monkeypatch):
    attached = topology().model_copy(update={"attached": True})
    events = green(attached).expect_break("durability").events
    before = decisions(events, attached)
    scramble_messages(monkeypatch)
    assert decisions(events, attached) == before


def test_every_violation_that_a_shipped_check_reports_has_a_kind():
    """Otherwise a baseline that accepts one violation of an invariant would accept its others too."""

    def lacks_kind(call: ast.Call) -> bool:
        text = ast.unparse(call).removeprefix("self.").removeprefix("_")
        is_report = text.startswith(("tally.fail", "tally.check_", "tally.add("))
        never_fails = text.startswith(tuple(f"tally.add(Verdict.{name}," for name in ("UNKNOWN", "INVALID", "BROKEN")))
        return is_report and not never_fails and not any(keyword.arg in ("kind", None) for keyword in call.keywords)

    sources = {path: text for path in (ROOT / "harness").rglob("*.py") if "tally." in (text := path.read_text())}
    calls = (
        (path, node) for path in sources for node in ast.walk(ast.parse(sources[path])) if isinstance(node, ast.Call)
    )
    assert [f"{path}:{call.lineno}" for path, call in calls if lacks_kind(call)] == []
