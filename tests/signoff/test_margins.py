"""A margin that the phase of the heartbeat could use up is accepted only when runs have covered that phase."""

from dataclasses import replace

import pytest

from fenceline.cli.commands.acceptance import _cover_phases
from fenceline.judge import judge
from fenceline.judge.timeline.intervals import to_ns
from fenceline.scenario.heartbeat_phase import heartbeat_interval_s, start_delay_s
from fenceline.signoff import suite
from tests.judge.logs import green
from tests.signoff.helpers import failing, report_of, save_run, subject_of

#: What run.json says of a run in virtual time.
SIMULATED = {"trace_hash": "0", "seed": 1}


def with_margin(share):
    """Return a passing run whose RTO exceeds its downtime by ``share`` of the heartbeat's interval."""
    log = green()
    downtime_s = judge(log.events, log.topology).incidents[0].counted_s
    budget_s = round(downtime_s + share * heartbeat_interval_s(log.topology), 3)
    services = {"web": log.topology.services["web"].model_copy(update={"failover_budget": budget_s})}
    log.topology = log.topology.model_copy(update={"services": services})
    return log


def delayed(event, delay_ns):
    sent = {"sent_ns": event.data["sent_ns"] + delay_ns} if "sent_ns" in event.data else {}
    return replace(event, t_ns=event.t_ns + delay_ns, data=event.data | sent)


def save_repetitions(subject, runs, share, count, is_spread=True, **facts):
    for repetition in range(1, count + 1):
        log = with_margin(share)
        delay_s = start_delay_s(log.topology, repetition) if is_spread else 0.0
        log.events = [delayed(event, to_ns(delay_s)) for event in log.events]
        save_run(subject, runs, "Cut", log, repetition=repetition, start_delay_s=delay_s, **facts)


@pytest.mark.parametrize(
    ("share", "count", "options", "status"),
    [
        (1.1, 1, {}, 0),
        (0.9, 1, {}, 2),
        (0.9, 1, SIMULATED, 2),
        (0.3, 4, SIMULATED, 0),
        (0.2, 4, SIMULATED, 2),
        (0.6, 4, {}, 0),
        (0.3, 4, {}, 2),  # in real time, nothing shows which phases the runs have met
        (0.9, 4, {"is_spread": False}, 2),
        (0.9, 4, {"is_spread": False, **SIMULATED}, 2),
    ],
    ids=str,
)
def test_the_untried_phases_must_fit_into_the_margin(root, share, count, options, status):
    subject, runs = subject_of(root, "Cut", name="web-iscsi"), root / "reports/runs"
    save_repetitions(subject, runs, share, count, **options)
    report = report_of(subject, runs)
    assert report.decision.exit_status == status, report.summary
    assert ("another phase of the heartbeat" in report.first_page) is bool(status)


@pytest.mark.parametrize(
    ("share", "has_failure", "counts"), [(1.1, False, []), (0.2, False, [8]), (0.05, False, [8, 32]), (0.2, True, [])]
)
def test_the_command_repeats_a_scenario_until_its_margin_is_decided(root, monkeypatch, share, has_failure, counts):
    def run_scenarios(project, scenarios, runs, options):
        assert [scenario.title for scenario in scenarios] == ["Cut"]
        asked.append(int(options[0].removeprefix("--fenceline-repeat=")))
        save_repetitions(subject, runs, share, min(asked[-1], 8), **SIMULATED)

    subject, folder, asked = subject_of(root, "Cut", "Hang", name="web-iscsi"), root / "reports/acceptance-1", []
    save_repetitions(subject, folder / "runs", share, 1, **SIMULATED)
    save_run(subject, folder / "runs", "Hang", failing() if has_failure else green())
    monkeypatch.setattr(suite, "run_scenarios", run_scenarios)
    _cover_phases(subject, folder, [])
    assert asked == counts


@pytest.mark.parametrize(("interval_s", "status"), [(0.0, 0), (16.0, 2)])
def test_the_interval_of_a_health_check_must_fit_into_the_margin_too(root, interval_s, status):
    subject, runs = subject_of(root, "Cut", name="web-iscsi"), root / "reports/runs"
    save_repetitions(subject, runs, 2.0, 1, phase_interval_s=interval_s)
    assert report_of(subject, runs).decision.exit_status == status
