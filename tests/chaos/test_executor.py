"""Running a schedule: timed actions, anchored actions and skipped actions."""

from __future__ import annotations

import contextlib
import dataclasses
import time
from pathlib import Path
from typing import Any, ClassVar
from unittest.mock import Mock

import pytest

from fenceline.bring_up.cluster import ClusterOptions
from fenceline.chaos.episode import EpisodeRunner
from fenceline.chaos.executor import ScheduleExecutor, run_chaos
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import InterruptedAfterVerdict
from fenceline.chaos.schedule import SCHEDULE_FILE, ScheduleError, load_schedule, parse_schedule
from fenceline.core.errors import ClusterError, CommandIgnored, FaultError
from fenceline.core.progress import Progress
from fenceline.faults.base import FAULTS, OnNode, fault
from fenceline.faults.claims import OneShot
from fenceline.judge.check_results import Tally
from fenceline.judge.evidence import _judge_chaos, _judge_faults
from fenceline.judge.timeline.history import History
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from fenceline.scenario.pool import ClusterPool
from tests.clocks import WAIT_TIMEOUT_S
from tests.fakes import FakeCluster, make_cluster, make_context
from tests.judge.logs import A, B, Log


@pytest.fixture
def tickle():
    """Register a fault that only leaves events. Yield the set of nodes on which it has no effect."""
    unaffected: set[str] = set()

    @fault
    @dataclasses.dataclass(frozen=True)
    class Tickle(OnNode):
        """``node`` is tickled."""

        name: ClassVar[str] = "tickle"

        def impact(self, topology: Any) -> Impact:
            return Impact()

        def inject(self, cluster: Any) -> None:
            pass

        def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
            if self.node in unaffected:
                raise FaultError(f"{self.node} does not laugh")
            return {"laughs": True}

        def heal(self, cluster: Any) -> None:
            pass

        def confirm_healed(self, cluster: Any) -> dict[str, Any]:
            return {}

    yield unaffected
    FAULTS._items.pop("tickle")
    FAULTS._sources.pop("tickle")


def schedule(*actions: dict, length: float = 20.0):
    return parse_schedule({"topology": "web-iscsi", "service": "web", "length": length, "actions": list(actions)}, "x")


def event_data(context, kind: str) -> list[dict]:
    return [event.data for event in context.run.log.events() if event.kind == kind]


def record_reply(context, node: str) -> None:
    context.run.log.record(
        "client",
        node,
        "reply",
        {"service": "web", "ok": True, "sent_ns": context.clock.now_ns(), "sender": node, "status": 200, "error": None},
    )


def test_actions_are_injected_and_healed_on_time(context, tickle):
    executor = ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": A}, "at": 0.3, "for": 0.2},
            {"fault": "tickle", "with": {"node": B}, "at": 0.1, "for": 0.1},
        ),
    )
    executor.run()
    start = next(event.t_ns for event in context.run.log.events() if event.kind == "chaos")
    nodes = {
        event.data["id"]: event.data["targets"][0] for event in context.run.log.events() if event.kind == "fault.begin"
    }
    at = {
        (event.kind, nodes[event.data["id"]]): (event.t_ns - start) / 1e9
        for event in context.run.log.events()
        if event.kind in ("fault.begin", "fault.confirmed", "fault.healed")
    }
    # These are lower bounds. Any further delay depends on the host.
    assert at["fault.begin", B] >= 0.1 and at["fault.healed", B] >= at["fault.confirmed", B] + 0.1
    assert at["fault.begin", A] >= 0.3 and at["fault.healed", A] >= at["fault.confirmed", A] + 0.2
    assert executor.confirmed == 2 and not context.cluster.faults.active


@pytest.mark.parametrize(
    ("off", "duration", "running_at_heal"),
    [
        pytest.param(A, {"for": 2}, [True], id="same node"),
        pytest.param(B, {"for": 2}, [False], id="other node"),
        pytest.param(A, {"for": 60}, [True], id="off until the schedule ends"),
        pytest.param(A, {}, [], id="stays off"),
    ],
)
def test_healing_waits_while_a_later_fault_keeps_the_machine_off(
    context, tickle, monkeypatch, off, duration, running_at_heal
):
    """Healing inside a guest switches it on, as in the corpus's run cases/services-3-chaos-everything-b69777."""
    for method in ("confirm", "confirm_healed"):
        monkeypatch.setattr(FAULTS["power-off"], method, lambda *_: {})
    running = []
    monkeypatch.setattr(FAULTS["tickle"], "heal", lambda _, cluster: running.append(cluster.is_running(off)))
    actions = (
        {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 1},
        {"fault": "power-off", "with": {"node": off}, "at": 0.5} | duration,
    )
    ScheduleExecutor(context, schedule(*actions, length=5)).run()
    assert running == running_at_heal


@pytest.mark.parametrize(("stage", "target"), [("inject", A), ("heal", A), ("heal", B)])
@pytest.mark.parametrize(("duration", "healed"), [({}, set()), ({"for": 2}, {"1", "2"})])
def test_a_fault_that_is_cut_short_by_a_power_cut_does_not_end_it(
    context, tickle, monkeypatch, stage, target, duration, healed
):
    """Regression: the node came back and ended an outage that the cluster could not end, which gave PASS."""

    def need_the_node(_, cluster):
        if not cluster.is_running(A):
            raise FaultError(f"{A} does not answer")

    def lose_connection(_, cluster):
        monkeypatch.setattr(FAULTS["tickle"], "heal", need_the_node)
        cluster.clock.sleep(1)
        raise FaultError("the connection was lost")

    for method in ("confirm", "confirm_healed"):
        monkeypatch.setattr(FAULTS["power-off"], method, lambda *_: {})
    monkeypatch.setattr(FAULTS["tickle"], stage, lose_connection)
    actions = (
        {"fault": "tickle", "with": {"node": target}, "at": 0, "for": 0.1},
        {"fault": "power-off", "with": {"node": A}, "at": 0.5} | duration,
    )
    ScheduleExecutor(context, schedule(*actions, length=5)).run()
    assert {data["id"] for data in event_data(context, "fault.healed")} == healed
    assert context.cluster.is_running(A) is bool(duration)


def test_healing_waits_for_an_older_fault_that_cuts_the_power_later(context, tickle, monkeypatch):
    for method in ("confirm", "confirm_healed"):
        monkeypatch.setattr(FAULTS["power-off-several"], method, lambda *_: {})
    monkeypatch.setattr(FAULTS["tickle"], "heal", lambda _, cluster: None)
    actions = (
        {"fault": "power-off-several", "with": {"nodes": [B, A], "interval": 1}, "at": 0},
        {"fault": "tickle", "with": {"node": A}, "at": 0.5, "for": 1},
    )
    ScheduleExecutor(context, schedule(*actions, length=3)).run()
    assert not context.cluster.is_running(A)
    assert not context.cluster.faults.heal_all() and not event_data(context, "fault.unhealed")


@pytest.mark.parametrize(("heals_all", "left"), [(False, [A]), (True, [])])
def test_an_action_without_a_duration_stays_active_unless_all_are_healed(context, tickle, heals_all, left):
    ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": A}, "at": 0.1},
            {"fault": "tickle", "with": {"node": B}, "at": 0.1, "for": 0.1},
            length=0.5,
        ),
        heals_all=heals_all,
    ).run()
    assert [active.fault.node for active in context.cluster.faults.active] == left


@pytest.mark.parametrize("is_declared", [True, False])
def test_a_slow_healing_is_awaited_if_the_fault_declares_a_timeout(context, tickle, monkeypatch, is_declared):
    """Regression: the verdict was BROKEN because a replica was still resynchronising after four minutes."""
    monkeypatch.setattr(FAULTS["tickle"], "heal", lambda self, cluster: cluster.clock.sleep(300))
    if is_declared:
        monkeypatch.setattr(FAULTS["tickle"], "heal_timeout_s", lambda self, cluster: 300.0, raising=False)
    with contextlib.nullcontext() if is_declared else pytest.raises(ClusterError, match="did not end"):
        ScheduleExecutor(context, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.1, "for": 0.1})).run()


def test_an_anchored_action_waits_for_its_moment(context, tickle):
    context.run.log.listeners.append(
        lambda event: (
            event.kind == "fault.confirmed"
            and event.data["id"] == "1"
            and context.run.log.record("bmc", A, "bmc.request", {"action": "off"})
        )
    )
    ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": A}, "at": 0.1, "for": 0.1},
            {"fault": "tickle", "with": {"node": B}, "after": "fencing starts", "delay": 0.1, "for": 0.1},
        ),
    ).run()
    assert [data["targets"] for data in event_data(context, "fault.begin")] == [[A], [B]]
    assert event_data(context, "anchor")[0]["wanted_s"] == 0.1


def test_a_moment_that_never_comes_is_harmless(context, tickle):
    ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": A}, "at": 0.1, "for": 0.1},
            {"fault": "tickle", "with": {"node": B}, "after": "fencing starts", "for": 0.1},
            length=2.0,
        ),
    ).run()
    assert len(event_data(context, "fault.begin")) == 1 and not event_data(context, "fault.unconfirmed")


def test_the_active_node_is_resolved_at_injection(context, tickle):
    record_reply(context, B)
    ScheduleExecutor(
        context, schedule({"fault": "tickle", "with": {"node": "the node that serves now"}, "at": 0.1, "for": 0.1})
    ).run()
    assert event_data(context, "fault.begin")[0]["targets"] == [B]
    assert event_data(context, "chaos.hit")[0]["roles"] == {B: "serves"}


def test_impossible_actions_are_skipped_with_a_reason(context, tickle):
    context.cluster.machines[A].power_off()
    ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": "the node that serves now"}, "at": 0, "for": 0.1},
            {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1},
            {"fault": "hang", "with": {"node": B}, "at": 0, "for": 0.1},
        ),
        lambda name: "this host has no pause" if name == "hang" else None,
    ).run()
    assert {(data["number"], data["reason"]) for data in event_data(context, "chaos.skipped")} == {
        (0, "no node is running web now"),
        (1, "rs-01 is not running"),
        (2, "this host has no pause"),
    }
    assert not event_data(context, "fault.begin")


def test_an_action_that_was_not_converted_is_skipped(context, tickle):
    action = {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1, "not_converted": "it has no meaning"}
    ScheduleExecutor(context, schedule(action)).run()
    assert [data["reason"] for data in event_data(context, "chaos.skipped")] == ["it has no meaning"]


def test_a_move_to_the_active_node_is_skipped(context):
    record_reply(context, B)
    ScheduleExecutor(
        context, schedule({"fault": "move", "with": {"service": "web", "node": B}, "at": 0.1, "for": 0.1})
    ).run()
    assert [data["reason"] for data in event_data(context, "chaos.skipped")] == ["rs-02 is already the active node"]


def test_the_second_of_two_conflicting_actions_is_skipped(context, tickle):
    ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.5},
            {"fault": "tickle", "with": {"node": A}, "at": 0.2, "for": 0.1},
        ),
    ).run()
    assert "already holds tickle" in event_data(context, "chaos.skipped")[0]["reason"]


def test_an_ineffective_fault_is_recorded_and_healed(context, tickle):
    tickle.add(A)
    executor = ScheduleExecutor(context, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1}))
    executor.run()
    assert event_data(context, "fault.unconfirmed") and event_data(context, "fault.healed") and executor.confirmed == 0


def test_a_botched_command_counts_as_an_effect(context, tickle, monkeypatch):
    monkeypatch.setattr(FAULTS["tickle"], "confirm", Mock(side_effect=CommandIgnored("it hangs")))
    executor = ScheduleExecutor(context, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1}))
    executor.run()
    assert executor.confirmed == 1


def test_a_healing_that_fails_under_another_fault_is_repeated_when_that_has_ended(context, tickle, monkeypatch):
    def heal(fault, cluster):
        if cluster.faults.active_by_name("file-exhaustion"):
            raise ClusterError("Too many open files in system")

    monkeypatch.setattr(FAULTS["tickle"], "heal", heal)
    for method in ("confirm", "confirm_healed"):
        monkeypatch.setattr(FAULTS["file-exhaustion"], method, Mock(return_value={}))
    actions = (
        {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.2},
        {"fault": "file-exhaustion", "with": {"node": A}, "at": 0.1, "for": 0.3},
    )
    ScheduleExecutor(context, schedule(*actions)).run()
    assert [data["id"] for data in event_data(context, "fault.unhealed")] == ["1"]
    assert [data["id"] for data in event_data(context, "fault.healed")] == ["2", "1"]


def test_a_bug_in_a_fault_breaks_the_run(context, tickle, monkeypatch):
    monkeypatch.setattr(FAULTS["tickle"], "inject", lambda self, cluster: 1 / 0)
    ScheduleExecutor(context, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1})).run()
    assert "ZeroDivisionError" in event_data(context, "broken")[0]["reason"]


def test_an_interrupt_does_not_wait_for_healing(context, tickle, monkeypatch):
    executor = ScheduleExecutor(
        context, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 60}, length=60)
    )

    def interrupted(*_: Any) -> None:
        context.run.log.wait_for(lambda event: event.kind == "fault.confirmed", WAIT_TIMEOUT_S, "a fault")
        raise KeyboardInterrupt

    monkeypatch.setattr(executor, "_wait", interrupted)
    start = context.clock.now()
    with pytest.raises(KeyboardInterrupt):
        executor.run()
    assert not event_data(context, "fault.healed") and context.clock.now() - start < 60  # all threads have ended


@pytest.mark.parametrize(("silent", "invalid"), [((), False), ((A,), False), ((A, B), True)])
def test_an_episode_is_invalid_if_no_action_took_effect(context, tickle, silent, invalid):
    tickle.update(silent)
    ScheduleExecutor(
        context,
        schedule(
            {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1},
            {"fault": "tickle", "with": {"node": B}, "at": 0, "for": 0.1},
        ),
    ).run()
    tally = Tally("evidence")
    history = History(context.run.log.events(), context.cluster.topology)
    _judge_faults(history, tally)
    assert tally.result("well").verdict is Verdict.PASS
    _judge_chaos(history, tally)
    result = tally.result("well")
    assert (result.verdict is Verdict.INVALID) is invalid
    assert not invalid or "none of the actions of the chaos" in result.reason


def test_a_cluster_that_collapses_before_any_fault_fails():
    """Regression: the verdict was INVALID because every action was skipped after both nodes had reset themselves."""
    log = Log().baseline().ready().add(1, "scenario", None, "chaos").off(2, A).end(60)
    tally = Tally("evidence")
    _judge_chaos(History(log.events, log.topology), tally)
    assert tally.result("well").verdict is Verdict.PASS
    assert log.check("healthy cluster fences nobody").verdict is Verdict.FAIL


# --- as a step, and as an episode ---- -------------------------------------------------------------------------------


def test_the_chaos_step_generates_runs_and_saves_a_schedule(context, tickle, tmp_path, monkeypatch):
    monkeypatch.setattr("fenceline.scenario.pool.local_environment", lambda driver: None)
    monkeypatch.setattr("fenceline.scenario.pool.unmet_requirements", lambda names, where: [])
    profile = tmp_path / "mine.yaml"
    profile.write_text(
        "faults: {tickle: 1}\ninterval: [100ms, 300ms]\nduration: [100ms, 200ms]\n"
        "share_during_failover: 0\nshare_on_active_node: 0\n"
    )
    run_chaos(context, str(profile), 1.0, 7)
    generated = load_schedule(context.run.folder / SCHEDULE_FILE)
    assert generated.seed == 7 and len(generated.actions) >= 2
    assert len(event_data(context, "chaos.hit")) + len(event_data(context, "chaos.skipped")) == len(generated.actions)
    tickle.update((A, B))
    with pytest.raises(FaultError, match="took effect"):
        run_chaos(context, str(profile), 1.0, 8)


def test_an_episode_is_a_judged_run(tickle, tmp_path, monkeypatch):
    """Use the real pool, context and judge with fake machines, which no client probes."""
    monkeypatch.setattr("fenceline.scenario.pool.BuiltCluster", FakeCluster)
    lines: list[str] = []
    runner = EpisodeRunner(
        ClusterPool(ClusterOptions("uml"), Progress(lines.append)),
        tmp_path / "runs",
        history=tmp_path / "history.sqlite",
    )
    outcome = runner.run(schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1}), "a test")
    assert outcome.verdict is Verdict.INVALID and "no client probed" in outcome.reason
    assert outcome.confirmed == 1 and [hit[1] for hit in outcome.hits] == ["tickle"]
    folder = Path(outcome.folder)
    assert load_schedule(folder / SCHEDULE_FILE).actions[0].fault == "tickle" and (folder / "verdict.json").exists()
    assert load_schedule(folder / SCHEDULE_FILE).driver == "uml"  # the one that ran it
    with open_chaos_history(tmp_path / "history.sqlite") as history:
        assert [row[3] for row in history.episodes()] == ["INVALID"]


def test_ctrl_c_after_the_verdict_loses_no_outcome(tickle, tmp_path, monkeypatch):
    monkeypatch.setattr("fenceline.scenario.pool.BuiltCluster", FakeCluster)
    monkeypatch.setattr(EpisodeRunner, "_release", Mock(side_effect=KeyboardInterrupt))
    runner = EpisodeRunner(ClusterPool(ClusterOptions("uml"), Progress(print)), tmp_path / "runs")
    with pytest.raises(KeyboardInterrupt) as caught:
        runner.run(schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1}), "a test")
    runner.pool.close()
    assert isinstance(caught.value, InterruptedAfterVerdict) and caught.value.outcome.confirmed == 1


def test_an_invalid_schedule_builds_no_cluster(tmp_path, monkeypatch):
    monkeypatch.setattr("fenceline.scenario.pool.BuiltCluster", None)
    with pytest.raises(ScheduleError, match="no node 'rs-09'"):
        EpisodeRunner(ClusterPool(ClusterOptions("uml"), Progress(print)), tmp_path / "runs").run(
            schedule({"fault": "stun", "with": {"node": "rs-09"}, "at": 0}), "a test"
        )
    assert not (tmp_path / "runs").exists()


# --- in virtual time --------------------------------------------------------------------------------------------------


def run_in_simulation(web, folder) -> tuple[list[tuple], float]:
    """Run an hour-long schedule in virtual time. Return its events and the real seconds that it took."""
    clock, start = VirtualClock(7), time.monotonic()
    folder.mkdir()
    try:
        with make_cluster(web, folder, EventLog(clock=clock)) as cluster:
            context = make_context(cluster, folder, "web")
            context.run.log.listeners.append(
                lambda event: (
                    event.kind == "fault.confirmed"
                    and event.node is None
                    and event.data["id"] == "1"
                    and context.run.log.record("bmc", A, "bmc.request", {"action": "off"})
                )
            )
            ScheduleExecutor(
                context,
                schedule(
                    {"fault": "tickle", "with": {"node": A}, "at": 600, "for": 1200.5},
                    {"fault": "tickle", "with": {"node": B}, "at": 601, "for": 10},
                    {"fault": "tickle", "with": {"node": B}, "after": "fencing starts", "delay": 0.2, "for": 0.3},
                    length=3600.0,
                ),
            ).run()
            return [
                (event.t_ns, event.kind, event.node, event.data)
                for event in context.run.log.events()
                if event.source in ("fault", "scenario", "bmc")
            ], time.monotonic() - start
    finally:
        clock.end()


def test_in_virtual_time_an_hour_passes_quickly_and_exactly(web, tmp_path, tickle):
    events, elapsed_s = run_in_simulation(web, tmp_path / "a")
    at = {(kind, data["id"]): t_ns for t_ns, kind, _, data in events if kind in ("fault.begin", "fault.healed")}
    assert at["fault.begin", "1"] == 600 * 10**9 and at["fault.begin", "3"] == 601 * 10**9
    assert at["fault.begin", "2"] == 600_200_000_000  # 200 ms after the fencing, to the nanosecond
    assert (at["fault.healed", "1"], at["fault.healed", "2"]) == (1_800_500_000_000, 600_500_000_000)
    assert elapsed_s < 3600 / 2


def test_in_virtual_time_the_same_schedule_gives_the_same_log(web, tmp_path, tickle):
    assert run_in_simulation(web, tmp_path / "a")[0] == run_in_simulation(web, tmp_path / "b")[0]


def test_a_schedule_with_permanent_faults_runs_for_its_full_length(web, tmp_path, tickle):
    elapsed_s = []
    for is_permanent in (False, True):
        clock, folder = VirtualClock(7), tmp_path / str(is_permanent)
        folder.mkdir()
        with make_cluster(web, folder, EventLog(clock=clock)) as cluster:
            ScheduleExecutor(
                make_context(cluster, folder, "web"),
                schedule({"fault": "tickle", "with": {"node": A}, "at": 1, "for": 2}, length=60.0).model_copy(
                    update={"full_length": is_permanent}
                ),
            ).run()
            elapsed_s.append(clock.now())
        clock.end()
    assert elapsed_s[0] < 10 and elapsed_s[1] == 60


def test_an_action_after_the_end_of_the_schedule_is_reported(context, tickle):
    ScheduleExecutor(context, schedule({"fault": "tickle", "with": {"node": A}, "at": 3}, length=1)).run()
    assert event_data(context, "chaos.skipped")


def test_a_kill_without_a_duration_is_not_healed_at_once(context, tickle, monkeypatch):
    """On keepalived, healing restarts the application, so that the cluster would have nothing to do."""
    monkeypatch.setitem(FAULTS._items, "tickle", type("Kill", (OneShot, FAULTS["tickle"]), {}))
    executor = ScheduleExecutor(context, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.1}))
    executor.run()
    assert executor.confirmed == 1 and not event_data(context, "fault.healed")
