"""A schedule played on a scene: in time, by moments, and with what it leaves out."""

from __future__ import annotations

import contextlib
import dataclasses
import time
from pathlib import Path
from typing import Any, ClassVar

import pytest

from fenceline.chaos.episode import EpisodeRunner
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.executor import ScheduleExecutor, run_chaos
from fenceline.chaos.schedule import SCHEDULE, ScheduleError, load_schedule, parse_schedule
from fenceline.cluster.cluster import ClusterOptions
from fenceline.core.errors import ClusterError, FaultError
from fenceline.core.progress import Progress
from fenceline.faults.base import FAULTS, OnNode, fault
from fenceline.judge.evidence import _judge_chaos, _judge_faults
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import build_history
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from fenceline.scenario.pool import ClusterPool
from tests.clocks import PATIENCE
from tests.fakes import FakeCluster, make_cluster, make_scene
from tests.judge.logs import A, B, Log


@pytest.fixture
def tickle():
    """A fault that leaves a trace and nothing else; ``deaf`` nodes don't feel it."""
    deaf: set[str] = set()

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
            if self.node in deaf:
                raise FaultError(f"{self.node} does not laugh")
            return {"laughs": True}

        def heal(self, cluster: Any) -> None:
            pass

        def confirm_healed(self, cluster: Any) -> dict[str, Any]:
            return {}
    yield deaf
    FAULTS._items.pop("tickle")
    FAULTS._sources.pop("tickle")


def schedule(*actions: dict, length: float = 20.0):
    return parse_schedule({"topology": "web-iscsi", "service": "web", "length": length, "actions": list(actions)}, "x")


def told(stage, kind: str) -> list[dict]:
    return [event.data for event in stage.run.log.events() if event.kind == kind]


def answers(stage, node: str) -> None:
    stage.run.log.record("client", node, "reply", {
        "service": "web", "ok": True, "sent_ns": stage.clock.now_ns(), "from": node, "status": 200, "error": None})


def test_each_is_done_at_its_time_and_healed_after_its_time(stage, tickle):
    player = ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.3, "for": 0.2},
                                    {"fault": "tickle", "with": {"node": B}, "at": 0.1, "for": 0.1}))
    player.run()
    begun = next(event.t_ns for event in stage.run.log.events() if event.kind == "chaos")
    nodes = {event.data["id"]: event.data["targets"][0] for event in stage.run.log.events()
             if event.kind == "fault.begin"}
    at = {(event.kind, nodes[event.data["id"]]): (event.t_ns - begun) / 1e9 for event in stage.run.log.events()
          if event.kind in ("fault.begin", "fault.confirmed", "fault.healed")}
    # no sooner; how much later, the host decides
    assert at["fault.begin", B] >= 0.1 and at["fault.healed", B] >= at["fault.confirmed", B] + 0.1
    assert at["fault.begin", A] >= 0.3 and at["fault.healed", A] >= at["fault.confirmed", A] + 0.2
    assert player.confirmed == 2 and not stage.cluster.faults.active


@pytest.mark.parametrize(("heals_all", "left"), [(False, [A]), (True, [])])
def test_one_without_a_time_stays_for_the_scene_to_settle_with(stage, tickle, heals_all, left):
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.1},
                           {"fault": "tickle", "with": {"node": B}, "at": 0.1, "for": 0.1}, length=0.5),
           heals_all=heals_all).run()
    assert [active.fault.node for active in stage.cluster.faults.active] == left


@pytest.mark.parametrize("is_said", [True, False])
def test_a_long_healing_is_waited_for_where_its_fault_says_so(stage, tickle, monkeypatch, is_said):
    """Seen: BROKEN, as a replica was still being filled after four minutes."""
    monkeypatch.setattr(FAULTS["tickle"], "heal", lambda self, cluster: cluster.clock.sleep(300))
    if is_said:
        monkeypatch.setattr(FAULTS["tickle"], "heal_timeout_s", lambda self, cluster: 300.0, raising=False)
    with contextlib.nullcontext() if is_said else pytest.raises(ClusterError, match="did not end"):
        ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.1, "for": 0.1})).run()


def test_a_moment_is_waited_for(stage, tickle):
    stage.run.log.listeners.append(
        lambda event: event.kind == "fault.confirmed" and event.data["id"] == 1 and stage.run.log.record(
            "bmc", A, "bmc.request", {"action": "off"}))
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.1, "for": 0.1},
                           {"fault": "tickle", "with": {"node": B}, "after": "fencing starts", "delay": 0.1,
                            "for": 0.1})).run()
    assert [one["targets"] for one in told(stage, "fault.begin")] == [[A], [B]]
    assert told(stage, "anchor")[0]["wanted_s"] == 0.1


def test_a_moment_that_never_comes_spoils_nothing(stage, tickle):
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0.1, "for": 0.1},
                           {"fault": "tickle", "with": {"node": B}, "after": "fencing starts", "for": 0.1},
                           length=2.0)).run()
    assert len(told(stage, "fault.begin")) == 1 and not told(stage, "fault.unconfirmed")


def test_whoever_serves_then_is_hit(stage, tickle):
    answers(stage, B)
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": "the node that serves now"}, "at": 0.1,
                            "for": 0.1})).run()
    assert told(stage, "fault.begin")[0]["targets"] == [B]
    assert told(stage, "chaos.hit")[0]["roles"] == {B: "serves"}


def test_what_can_not_be_done_is_left_out_and_told(stage, tickle):
    stage.cluster.machines[A].power_off()
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": "the node that serves now"}, "at": 0, "for": 0.1},
                           {"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1},
                           {"fault": "hang", "with": {"node": B}, "at": 0, "for": 0.1}),
           lambda name: "this host has no pause" if name == "hang" else None).run()
    assert {(one["number"], one["reason"]) for one in told(stage, "chaos.skipped")} == {
        (0, "nobody serves web now"), (1, "rs-01 is not running"), (2, "this host has no pause")}
    assert not told(stage, "fault.begin")


def test_a_move_to_where_the_service_is_is_left_out(stage):
    answers(stage, B)
    ScheduleExecutor(stage, schedule({"fault": "move", "with": {"service": "web", "node": B}, "at": 0.1, "for": 0.1})).run()
    assert [one["reason"] for one in told(stage, "chaos.skipped")] == ["rs-02 serves already"]


def test_two_that_want_the_same_the_second_is_left_out(stage, tickle):
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.5},
                           {"fault": "tickle", "with": {"node": A}, "at": 0.2, "for": 0.1})).run()
    assert "has tickle" in told(stage, "chaos.skipped")[0]["reason"]


def test_one_without_effect_is_healed_and_told(stage, tickle):
    tickle.add(A)
    player = ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1}))
    player.run()
    assert told(stage, "fault.unconfirmed") and told(stage, "fault.healed") and player.confirmed == 0


def test_a_mistake_in_a_fault_breaks_the_run(stage, tickle, monkeypatch):
    monkeypatch.setattr(FAULTS["tickle"], "inject", lambda self, cluster: 1 / 0)
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1})).run()
    assert "ZeroDivisionError" in told(stage, "broken")[0]["reason"]


def test_who_interrupts_it_does_not_wait_for_its_healing(stage, tickle, monkeypatch):
    player = ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 60}, length=60))

    def interrupted(*_: Any) -> None:
        stage.run.log.wait_for(lambda event: event.kind == "fault.confirmed", PATIENCE, "a fault")
        raise KeyboardInterrupt
    monkeypatch.setattr(player, "_wait", interrupted)
    begun = stage.clock.now()
    with pytest.raises(KeyboardInterrupt):
        player.run()
    assert not told(stage, "fault.healed") and stage.clock.now() - begun < 60  # all have ended


@pytest.mark.parametrize(("silent", "invalid"), [((), False), ((A,), False), ((A, B), True)])
def test_it_is_invalid_where_nothing_took_effect(stage, tickle, silent, invalid):
    tickle.update(silent)
    ScheduleExecutor(stage, schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1},
                           {"fault": "tickle", "with": {"node": B}, "at": 0, "for": 0.1})).run()
    tally = Tally("evidence")
    history = build_history(stage.run.log.events(), stage.cluster.topology)
    _judge_faults(history, tally)
    assert tally.result("well").verdict is Verdict.PASS
    _judge_chaos(history, tally)
    found = tally.result("well")
    assert (found.verdict is Verdict.INVALID) is invalid
    assert not invalid or "of the 2 actions of the chaos" in found.reason


def test_a_cluster_that_fell_apart_before_any_fault_has_failed_all_the_same():
    """Seen: INVALID, as every action was left out after both nodes had reset themselves."""
    log = Log().baseline().ready().add(1, "scenario", None, "chaos", actions=5).off(2, A).end(60)
    tally = Tally("evidence")
    _judge_chaos(build_history(log.events, log.topology), tally)
    assert tally.result("well").verdict is Verdict.PASS
    assert log.check("healthy cluster fences nobody").verdict is Verdict.FAIL


# --- by a sentence, and as an episode -------------------------------------------------------------------------------


def test_the_sentence_draws_plays_and_leaves_its_schedule(stage, tickle, tmp_path, monkeypatch):
    monkeypatch.setattr("fenceline.chaos.executor.local_environment", lambda driver: None)
    monkeypatch.setattr("fenceline.chaos.executor.unmet_requirements", lambda names, where: [])
    profile = tmp_path / "mine.yaml"
    profile.write_text("faults: {tickle: 1}\nrest: [100ms, 300ms]\nlasts: [100ms, 200ms]\nanchored: 0\nmoving: 0\n")
    run_chaos(stage, str(profile), 1.0, 7)
    drawn = load_schedule(stage.run.folder / SCHEDULE)
    assert drawn.seed == 7 and len(drawn.actions) >= 2
    assert len(told(stage, "chaos.hit")) + len(told(stage, "chaos.skipped")) == len(drawn.actions)
    tickle.update((A, B))
    with pytest.raises(FaultError, match="took effect"):
        run_chaos(stage, str(profile), 1.0, 8)


def test_an_episode_is_a_run_whose_verdict_says_what_was_proven(tickle, tmp_path, monkeypatch):
    """The pool's, the scene's and the judge's own path, on machines that are fakes: nobody asks them anything."""
    monkeypatch.setattr("fenceline.scenario.pool.Cluster", FakeCluster)
    lines: list[str] = []
    scene = EpisodeRunner(ClusterPool(ClusterOptions("uml"), Progress(lines.append)), tmp_path / "runs",
                  history=tmp_path / "history.sqlite")
    outcome = scene.run(schedule({"fault": "tickle", "with": {"node": A}, "at": 0, "for": 0.1}), "a test")
    assert outcome.verdict is Verdict.INVALID and "no client asked" in outcome.reason
    assert outcome.confirmed == 1 and [hit[1] for hit in outcome.hits] == ["tickle"]
    folder = Path(outcome.folder)
    assert load_schedule(folder / SCHEDULE).actions[0].fault == "tickle" and (folder / "verdict.json").exists()
    with open_chaos_history(tmp_path / "history.sqlite") as memory:
        assert [row[3] for row in memory.episodes()] == ["INVALID"]


def test_a_schedule_that_does_not_fit_builds_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr("fenceline.scenario.pool.Cluster", None)
    with pytest.raises(ScheduleError, match="no node 'rs-09'"):
        EpisodeRunner(ClusterPool(ClusterOptions("uml"), Progress(print)), tmp_path / "runs").run(
            schedule({"fault": "stun", "with": {"node": "rs-09"}, "at": 0}), "a test")
    assert not (tmp_path / "runs").exists()


# --- in virtual time --------------------------------------------------------------------------------------------------


def played_in_a_world(web, folder) -> tuple[list[tuple], float]:
    """What the log has of an hour in a virtual world, with the seconds that it took really."""
    clock, begun = VirtualClock(7), time.monotonic()
    folder.mkdir()
    try:
        with make_cluster(web, folder, EventLog(clock=clock)) as cluster:
            scene = make_scene(cluster, folder, "web")
            scene.run.log.listeners.append(
                lambda event: event.kind == "fault.confirmed" and event.node is None and event.data["id"] == 1
                and scene.run.log.record("bmc", A, "bmc.request", {"action": "off"}))
            ScheduleExecutor(scene, schedule({"fault": "tickle", "with": {"node": A}, "at": 600, "for": 1200.5},
                                   {"fault": "tickle", "with": {"node": B}, "at": 601, "for": 10},
                                   {"fault": "tickle", "with": {"node": B}, "after": "fencing starts", "delay": 0.2,
                                    "for": 0.3}, length=3600.0)).run()
            return [(event.t_ns, event.kind, event.node, event.data) for event in scene.run.log.events()
                    if event.source in ("fault", "scenario", "bmc")], time.monotonic() - begun
    finally:
        clock.end()


def test_in_a_virtual_world_an_hour_passes_at_once_and_exactly(web, tmp_path, tickle):
    events, took = played_in_a_world(web, tmp_path / "a")
    at = {(kind, data["id"]): t_ns for t_ns, kind, _, data in events if kind in ("fault.begin", "fault.healed")}
    assert at["fault.begin", 1] == 600 * 10**9 and at["fault.begin", 3] == 601 * 10**9
    assert at["fault.begin", 2] == 600_200_000_000  # 200 ms after the fencing, to the nanosecond
    assert (at["fault.healed", 1], at["fault.healed", 2]) == (1_800_500_000_000, 600_500_000_000)
    assert took < 3600 / 2


def test_in_a_virtual_world_the_same_schedule_has_the_same_log(web, tmp_path, tickle):
    assert played_in_a_world(web, tmp_path / "a")[0] == played_in_a_world(web, tmp_path / "b")[0]


def test_one_that_stays_is_not_over_before_its_length(web, tmp_path, tickle):
    took = []
    for stays in (False, True):
        clock, folder = VirtualClock(7), tmp_path / str(stays)
        folder.mkdir()
        with make_cluster(web, folder, EventLog(clock=clock)) as cluster:
            ScheduleExecutor(make_scene(cluster, folder, "web"), schedule(
                {"fault": "tickle", "with": {"node": A}, "at": 1, "for": 2}, length=60.0).model_copy(
                    update={"stays": stays})).run()
            took.append(clock.now())
        clock.end()
    assert took[0] < 10 and took[1] == 60
