"""``fenceline tune`` on a model of a cluster, whose failover takes 2.2 tokens and 5 s."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import pairwise
from xml.etree import ElementTree

import pytest

from fenceline.chaos.episode import first_reaction, last_failover
from fenceline.chaos.experiment import OutOfTime, Trials, trial_seed
from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.outcome import Failover, Outcome, Reaction
from fenceline.chaos.schedule import Schedule, topology_of
from fenceline.chaos.tuning import report
from fenceline.chaos.tuning.candidates import TuningError, by_timeout, named
from fenceline.chaos.tuning.search import Tuning, UndecidedError
from fenceline.cli import main, make_parser
from fenceline.cli.commands.tune import _real_time_folder, _tuning
from fenceline.core.project import current_project
from fenceline.judge.timeline.history import History
from fenceline.model.load import load_topology
from fenceline.model.units import parse_duration
from fenceline.model.verdict import Incident, Verdict
from fenceline.stacks.keepalived.config import keepalived_conf
from tests.judge.logs import A, B, Log, ns

Change = Callable[[Schedule, Outcome], Outcome]


class Model(Trials):
    """A pause above the token gets the node fenced. ``change`` may alter each outcome."""

    def __init__(self, change: Change = lambda schedule, outcome: outcome) -> None:
        super().__init__()
        self.change, self.asked = change, []

    def outcomes(self, schedules: Sequence[Schedule], can_wait: bool = False) -> list[Outcome]:
        self.asked += schedules
        return [self.change(schedule, self._outcome(schedule)) for schedule in schedules]

    def finished(self, schedules):
        return [(schedule, None) for schedule in schedules]

    def _outcome(self, schedule: Schedule) -> Outcome:
        token_s, actions = token_of(schedule), schedule.actions
        fatal = (
            number
            for number, action in enumerate(actions)
            if action.fault in ("power-off", "network-cut")
            or (action.fault == "stun" and action.parameters["seconds"] > token_s)
        )
        number = next(fatal, None)
        return Outcome(
            Verdict.PASS,
            "",
            confirmed=len(actions),
            last_failover=Failover(2.2 * token_s + 5, 0.0, (("detect", 2.2 * token_s), ("fence", 5.0))),
            reaction=None if number is None else Reaction(number, "rs-01 was fenced"),
        )


def token_of(schedule: Schedule) -> float:
    return topology_of(schedule).stack.token


def tuning_of(*options: str, topology: str = "web-iscsi") -> Tuning:
    return _tuning(make_parser().parse_args(["tune", topology, "--seeds", "2", *options]), current_project())


def proposed(*options: str, change: Change = lambda schedule, outcome: outcome) -> tuple[str, ...] | None:
    row = tuning_of(*options).study(Model(change), "virtual")
    return row and row.settings


def failed(outcome: Outcome, invariant: str = "single mount") -> Outcome:
    finding = Finding((Violation(invariant),), "fence-race")
    return replace(outcome, verdict=Verdict.FAIL, reason=invariant, violated=(invariant,), findings=(finding,))


def is_split(schedule: Schedule) -> bool:
    return schedule.actions[0].fault == "network-cut"


def is_check(schedule: Schedule) -> bool:
    return len(schedule.actions) > 1 and schedule.actions[-1].fault == "power-off"


def test_the_longest_timeout_that_meets_the_rto_is_proposed():
    tuning, model = tuning_of("--rto", "15s"), Model()
    row = tuning.study(model, "virtual")
    assert row.settings == ("stack.token=4s",) and (row.pause_s, row.fatal_pause_s) == (2.6, 5.3)
    assert "  - stack.token: 1s\n  + stack.token: 4s\n" in "\n".join(report.conclusion(tuning, row))
    assert [cells[-1] for cells in report.table(tuning, row)[1:]].count("proposed") == 1
    assert "token=4s" in "".join(ElementTree.fromstring(report.plot_svg(tuning, row)).itertext())

    searched = {each.seed for each in model.asked if not (is_check(each) or is_split(each))}
    checks = [each for each in model.asked if is_check(each)]
    assert searched.isdisjoint(each.seed for each in checks) and all(each.boot_seed is None for each in checks)
    assert [each.driver for each in checks] == ["auto", "virtual", "virtual"]


def test_settings_that_meet_both_demands_are_kept():
    assert proposed("--rto", "15s", "--pause", "0.5s") == ()


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (("--rto", "10s", "--pause", "3s"), "The RTO is met with token=2s, but rs-01 was fenced after a pause of 3 s"),
        (("--rto", "4s", "--pause", "0.5s"), "Its longest phases: fence 5.0 s"),
    ],
)
def test_an_impossible_demand_is_refused(options, words):
    tuning = tuning_of(*options)
    assert tuning.study(Model(), "virtual") is None
    assert words in "\n".join(report.conclusion(tuning, None))


@pytest.mark.parametrize("is_hit", [is_split, is_check, lambda schedule: schedule.driver != "virtual"])
def test_a_check_that_is_too_slow_leads_to_a_shorter_timeout(is_hit):
    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        return (
            replace(outcome, last_failover=Failover(15.1)) if is_hit(schedule) and token_of(schedule) == 4 else outcome
        )

    assert proposed("--rto", "15s", change=change) == ("stack.token=3s",)


@pytest.mark.parametrize("is_hit", [is_check, lambda schedule: schedule.driver != "virtual"])
def test_a_failover_for_noise_in_a_check_rejects_the_proposal(is_hit):
    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        return replace(outcome, reaction=Reaction(0, "rs-02 was fenced")) if is_hit(schedule) else outcome

    assert proposed("--rto", "15s", change=change) is None


@pytest.mark.parametrize("is_hit", [is_split, is_check, lambda schedule: len(schedule.actions) == 1])
def test_a_timeout_that_is_unsafe_is_never_proposed(is_hit):
    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        return failed(outcome) if is_hit(schedule) and token_of(schedule) != 1 else outcome

    assert proposed("--rto", "15s", change=change) is None


def test_a_split_that_is_unsafe_anyway_is_named():
    tuning = tuning_of("--rto", "15s")
    row = tuning.study(Model(lambda schedule, outcome: failed(outcome) if is_split(schedule) else outcome), "virtual")
    assert "with the present settings too: single mount" in "\n".join(report.conclusion(tuning, row))


@pytest.mark.parametrize(("old_harm", "is_proposed"), [("single mount", True), ("recovery", False)])
def test_a_race_that_the_present_settings_lose_with_another_seed_is_named(old_harm, is_proposed):
    tuning = tuning_of("--rto", "15s")
    lost_seed = trial_seed(tuning.base.seed, 1001)

    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        if not is_split(schedule):
            return outcome
        if token_of(schedule) == 1:
            return failed(outcome, old_harm) if schedule.seed == lost_seed else outcome
        return failed(outcome)

    row = tuning.study(Model(change), "virtual")
    assert bool(row and row.old_harm) is is_proposed


def test_scatter_and_the_error_of_measurement_count_against_the_rto():
    def scattered(schedule: Schedule, outcome: Outcome) -> Outcome:
        return replace(outcome, last_failover=Failover(outcome.last_failover.seconds - 2 * (schedule.seed == 1)))

    def inexact(schedule: Schedule, outcome: Outcome) -> Outcome:
        return replace(outcome, last_failover=replace(outcome.last_failover, error_s=2))

    assert proposed("--rto", "15s", change=scattered) == proposed("--rto", "15s", change=inexact) == ("stack.token=3s",)


def test_a_power_cut_comes_at_any_phase_of_the_advertisements():
    candidate = tuning_of("--rto", "5s", topology="release/tune/keepalived-defaults.yaml").candidate(())
    cuts_s = sorted(candidate.power_cut(number, 3).schedule.actions[0].at % 1 for number in range(3))
    assert [later - earlier for earlier, later in pairwise(cuts_s)] == pytest.approx([1 / 3, 1 / 3], abs=0.02)
    last_two = (candidate.check(seed).schedule.actions[-2:] for seed in range(30))
    assert {int((cut.at - pause.at) % 1 * 4) for pause, cut in last_two} == {0, 1, 2, 3}


def test_the_failover_is_the_longest_incident_of_the_last_action():
    def incident(start_s: int, end_s: int | None, seconds: float) -> Incident:
        return Incident("web", ns(start_s), end_s and ns(end_s), seconds, 0.1, uncharged_s=0.4)

    actions = Log().add(30, "scenario", None, "chaos.hit", number=0).add(50, "scenario", None, "healing").events
    noise, cut, other = incident(1, 21, 20), incident(29, 38, 9), incident(31, 33, 2)
    assert last_failover([noise, cut, other], actions) == Failover(9, 0.5)
    assert last_failover([noise], actions) is None and last_failover([incident(1, None, 50)], actions).needed_healing
    assert last_failover([cut, incident(45, 51, 6)], actions).needed_healing


@pytest.mark.parametrize("is_hit", [is_split, is_check, lambda schedule: len(schedule.actions) == 1])
def test_a_service_that_returns_only_with_the_lost_node_meets_no_rto(is_hit):
    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        return replace(outcome, last_failover=Failover(9, needed_healing=True)) if is_hit(schedule) else outcome

    assert proposed("--rto", "15s", change=change) is None


@pytest.mark.parametrize(
    "fields", [{"confirmed": 0}, {"verdict": Verdict.UNKNOWN, "reaction": None}, {"verdict": Verdict.BROKEN}]
)
@pytest.mark.parametrize("is_hit", [is_check, is_split, lambda schedule: schedule.full_length])
def test_a_run_that_decides_nothing_gives_no_proposal(fields, is_hit):
    with pytest.raises(UndecidedError):
        proposed("--rto", "15s", change=lambda schedule, each: replace(each, **fields) if is_hit(schedule) else each)


def test_only_runs_of_the_workers_driver_are_asked_for():
    tuning, trials = tuning_of("--rto", "15s"), Trials()
    assert trials.wanted_by(lambda trials: tuning.study(trials, "uml")) == [] and tuning.next_driver == "virtual"
    assert len(trials.wanted_by(lambda trials: tuning.study(trials, "virtual"))) == 4
    with pytest.raises(OutOfTime):
        tuning.study(trials, "virtual")


def test_a_pause_that_was_survived_by_luck_is_not_called_safe():
    tuning = tuning_of("--rto", "10s", "--pause", "3.5s")
    assert tuning.study(Model(lambda _, outcome: replace(outcome, reaction=None)), "virtual") is None
    assert "a pause above 3.4 s causes a failover" in tuning.rows["stack.token=2s",].noise_problem


def slow_on_a_busy_host(*tokens_s: float) -> Change:
    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        is_slow = schedule.driver != "virtual" and (not tokens_s or token_of(schedule) in tokens_s)
        return replace(outcome, last_failover=Failover(15.1), starved_s=3.0) if is_slow else outcome

    return change


def test_a_slow_failover_on_a_busy_host_leads_to_a_shorter_timeout_but_to_no_refusal():
    assert proposed("--rto", "15s", change=slow_on_a_busy_host(4)) == ("stack.token=3s",)
    with pytest.raises(UndecidedError, match=r"too slow in real time: 15\.1 s, but a machine waited 3 s"):
        proposed("--rto", "15s", change=slow_on_a_busy_host())


@pytest.mark.parametrize("fields", [{"starved_s": 3.0}, {"verdict": Verdict.UNKNOWN}])
def test_a_failover_on_a_busy_host_is_inconclusive(fields):
    def change(schedule: Schedule, outcome: Outcome) -> Outcome:
        return outcome if schedule.driver == "virtual" else replace(outcome, reaction=Reaction(0, "moved"), **fields)

    with pytest.raises(UndecidedError):
        proposed("--rto", "15s", change=change)


def test_runs_in_real_time_that_decided_nothing_are_repeated(tmp_path, monkeypatch):
    def undecided(tuning, folder, args):
        _real_time_folder(folder).mkdir()
        raise UndecidedError(Outcome(Verdict.UNKNOWN, "busy"))

    monkeypatch.setattr("fenceline.cli.commands.tune._run", undecided)
    monkeypatch.setattr("fenceline.cli.commands.tune.interrupt_on_termination", lambda: None)
    assert main(["tune", "web-iscsi", "--rto", "15s", "-o", str(tmp_path)]) == 3
    assert _real_time_folder(tmp_path).name == "real-time-1"


def test_no_candidate_makes_patroni_drop_its_watchdog():
    tuning = tuning_of("--rto", "30s", topology="pgsql-patroni")
    assert tuning.is_valid(("stack.loop_wait=15s", "stack.retry_timeout=2s"))
    assert not tuning.is_valid(("stack.loop_wait=16s", "stack.retry_timeout=2s"))


def test_named_values_are_measured_even_if_the_present_ones_do():
    assert proposed("--rto", "20s", "--pause", "0.5s", "--vary", "stack.token=5s") == ("stack.token=5s",)
    assert tuning_of("--rto", "30s", "--vary", "stack.ttl", topology="pgsql-patroni").named[0] == ("stack.ttl=40s",)
    assert named(load_topology("web-iscsi"), ["stack.consensus=2s", "services.web.group.0.monitor=2s"])


def test_of_values_that_do_equally_well_the_longest_is_proposed():
    options = "--vary", "stack.token=2s", "--vary", "storage.iscsi.replacement_timeout=1s,4s"
    assert proposed("--rto", "15s", *options) == ("stack.token=2s", "storage.iscsi.replacement_timeout=4s")


def test_a_watchdog_limits_the_safe_pause():
    assert tuning_of("--rto", "30s", topology="web-iscsi-sbd").candidate(("stack.token=4s",)).safe_pause_s == 4


def test_a_check_that_fails_at_its_first_timeout_limits_the_safe_pause_until_tune_lengthens_it():
    tuning = tuning_of("--rto", "30s", topology="haproxy-keepalived")
    assert tuning.candidate(("stack.advert_interval=5s",)).safe_pause_s == 0.5
    candidates = by_timeout(tuning.candidate(()).topology, False, pause_s=2)
    assert all("stack.check_timeout=3s" in settings for settings in candidates)
    longer = tuning.candidate(("stack.advert_interval=5s", "stack.check_timeout=3s"))
    assert longer.safe_pause_s == 2.5 and keepalived_conf(longer.topology, "lb1").count("    timeout 3\n") == 1
    assert tuning.candidate(("stack.advert_interval=5s", "stack.check=process")).safe_pause_s == 10


def test_a_resource_may_be_varied_beside_one_with_files():
    assert tuning_of("--rto", "30s", "--vary", "services.orders.group.0.monitor=2s", topology="orders-drbd").named


def test_named_values_are_all_measured():
    assert proposed("--rto", "20s", "--vary", "stack.token=2.5s,5.5s,9s") == ("stack.token=5.5s",)
    assert len(named(load_topology("web-iscsi"), ["stack.token"])) == 5


@pytest.mark.parametrize(
    "option",
    [
        "fencing.delay.rs-01=0s",
        "stack.properties.stonith-timeout=1s",
        "stack.safety_margin=0s",
        "stack.parameters.commit_delay=1s",
        "services.web.failover_budget=1h",
        "boot_time=0s",
        "stack.secauth=false",
        "stack.tokn",
        "stack.config=1s",
        "services.web.group.2.records.rpo=60s",
        "services.web.group.2.probe_interval=5s",
        "stack.corosync.totem.token=1s",
    ],
)
def test_only_timeouts_that_protect_no_data_may_be_named(option):
    with pytest.raises(TuningError, match="--vary"):
        named(load_topology("web-iscsi"), [option])


def test_the_storage_is_tuned_only_if_its_phases_are_long():
    def waiting(schedule: Schedule, outcome: Outcome) -> Outcome:
        """The promotion cannot end before DRBD has noticed."""
        topology = topology_of(schedule)
        phases = {"detect": 2.2 * topology.stack.token, "fence": 2.0}
        phases["storage"] = max(0.0, topology.storage.drbd[0].ping_int - sum(phases.values()))
        return replace(outcome, last_failover=Failover(sum(phases.values()), 0.0, tuple(phases.items())))

    def settings_for(rto: str) -> tuple[str, ...]:
        tuning = tuning_of("--rto", rto, "--pause", "0", topology="release/tune/drbd-defaults.yaml")
        return tuning.study(Model(waiting), "virtual").settings

    assert settings_for("7s")[:2] == ("stack.token=2s", "storage.drbd.0.timeout=2s")
    assert settings_for("11s") == ()


def test_patroni_keeps_the_limits_of_its_manual():
    stack = load_topology("pgsql-patroni").stack.model_copy(update={"loop_wait": 10, "retry_timeout": 10})
    assert stack.with_timeout(15) == {} and stack.with_timeout(20) == {"ttl": 20, "loop_wait": 2, "retry_timeout": 9}


@pytest.mark.parametrize(("ttl", "loop_wait"), [(25, 5), (30, 10), (60, 10)])
def test_patroni_keeps_its_patience_with_etcd_where_the_ttl_allows(ttl, loop_wait):
    stack = load_topology("pgsql-patroni").stack.model_copy(update={"loop_wait": 10, "retry_timeout": 10})
    assert stack.with_timeout(ttl) == {"ttl": ttl, "loop_wait": loop_wait, "retry_timeout": 10}


def test_the_service_starts_on_the_node_that_is_fenced_last():
    assert (
        tuning_of("--rto", "30s", topology="ledger-drbd").candidate(()).topology.preferred_nodes("ledger")[0] == "node2"
    )


@pytest.mark.parametrize("options", [["--pause", "0.1s"], ["--vary", "stack.token=1ms"], ["--service", "none"]])
def test_bad_input_is_refused_before_anything_runs(options, capsys):
    assert main(["tune", "web-iscsi", "--rto", "15s", *options]) == 2
    assert capsys.readouterr().err.splitlines()[-1].strip()


@pytest.mark.parametrize(
    ("react", "expected"),
    [
        (lambda log: log, None),
        (lambda log: log.bmc(7, B).off(7.1, B), Reaction(0, "rs-02 was fenced")),
        (lambda log: log.bmc(7, B, ok=False), Reaction(0, "the fencing of rs-02 was requested")),
        (lambda log: log.off(12, A, "watchdog"), Reaction(1, "rs-01 was fenced")),
        (lambda log: log.off(12, A, "reboot"), Reaction(1, "rs-01 shut down")),
        (lambda log: log.vip(11, B).vip(11.1, B, False), 1),
        (lambda log: log.listen(6, A, False).listen(8, A), 0),
    ],
)
def test_the_first_reaction_belongs_to_the_last_action_before_it(react, expected):
    log = Log().baseline().ready()
    react(log.add(5, "scenario", None, "chaos.hit", number=0).add(10, "scenario", None, "chaos.hit", number=1))
    reaction = first_reaction(History(sorted(log.end(20).events, key=lambda event: event.t_ns), log.topology))
    assert (reaction.action if isinstance(expected, int) else reaction) == expected


def test_no_generated_value_is_below_the_manuals_limit():
    named = tuning_of("--rto", "30s", "--vary", "stack.ttl", topology="pgsql-patroni").named
    assert min(parse_duration(each.partition("=")[2]) for settings in named for each in settings) >= 20


def test_a_proposal_must_survive_the_loss_of_each_site():
    def lose_site_c(schedule, outcome):
        return failed(outcome, "durability") if schedule.actions[-1].parameters.get("site") == "C" else outcome

    options = "--rto", "60s", "--vary", "stack.token=3s"
    assert "each site" in "".join(tuning_of(*options, topology="ledger-stretched").study(Model(), "virtual").checks)
    tuning = tuning_of(*options, topology="ledger-stretched")
    assert tuning.study(Model(lose_site_c), "virtual") is None
    assert "the loss of site C violates durability" in tuning.rows[()].failure_problem
