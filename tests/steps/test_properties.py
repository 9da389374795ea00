"""Properties of all Then steps, on a scripted cluster and with the verdict of the closed log.

A step that fails must not pass after a wait, a read-only command or another Then step was inserted before it. Nor must
it pass with a shorter deadline, or if the cluster reacts later.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Callable
from dataclasses import dataclass
from types import SimpleNamespace

import pytest

from fenceline import events
from fenceline.core.errors import CheckFailed, Undecided
from fenceline.judge import History
from fenceline.judge.expectations.decision import outcomes
from fenceline.model.verdict import Verdict
from fenceline.observe.node_logs import NodeLogs
from fenceline.scenario.windows import Change
from fenceline.stacks.state import MemberState, ResourceState
from fenceline.steps import (
    append_workload,
    assertions,
    clients,
    cluster_fs,
    commands,
    databases,
    directors,
    drbd,
    everyday,
    failover,
    interruptions,
    ipv6,
    ownership,
    remote_nodes,
    waiting,
    workloads,
)
from tests.fakes import make_cluster, make_context
from tests.judge import logs
from tests.steps.colours import echo_markers, invariant_holds, then_steps
from tests.steps.invariants_helpers import BROKEN

A, B = logs.A, logs.B
NODE_A, NODE_B = f"node {A}", f"node {B}"
DEADLINE = object()
_PROBE_INTERVAL_S = 0.2


class World:
    """A cluster that reports its state and answers its clients. ``owner`` is None during an outage."""

    services = ("web",)

    def __init__(self, context) -> None:
        self.context, self.cluster, self.log = context, context.cluster, context.run.log
        self.owner: str | None = A
        self.is_frozen, self.error, self.output = False, "no answer within 1 s", "old"
        self.records: dict[str, list] = {A: [], B: []}
        self._numbers = itertools.count(1)
        self.cluster.append_client = self
        self.cluster.stack.fail_count = lambda resource, node: int(self.output == "new")
        self.log.node_logs = NodeLogs(context.run.folder, self.cluster.topology.stack.log_format, self.log)
        self.log.add(events.Ready(service="web"))
        for node in self.cluster.topology.nodes:
            echo_markers(context, node)
        for node in (A, B):
            session = self.cluster.sessions[node]
            session.answer = functools.partial(self._answer, node, session.answer)
        for node in (A, B):
            self.view(node, A, B)
        self.hold(A)
        self.connect(A)

    def _answer(self, node: str, echo, command: str) -> tuple[int, str]:
        if "marker" in command:
            return echo(command)
        if "df " in command:
            return 0, "df /dev/root 1000 400 600 40% /\n"
        return (int(self.output == "busy"), self.output) if node == B else (0, "old")

    def tick(self) -> None:
        """Record one request of each kind."""
        owner, number, now_ns = self.owner, next(self._numbers), self.log.clock.now_ns()
        request = {"service": "web", "ok": owner is not None, "sender": owner, "sent_ns": now_ns}
        for cls in (events.Reply, events.RoutedReply):
            self.log.add(cls(**request, error=None if owner else self.error))
        is_written = owner is not None and not self.is_frozen
        self.log.add(events.Append(**request | {"ok": is_written}, id=number, recipient=owner, error=self.error))
        for node in self.cluster.topology.nodes:
            self.log.add(events.Tick(node=node))
        for node in self.records if is_written else ():
            self.records[node].append([number, owner, number])
            operation = {"service": "web", "client": 1, "key": 1, "value": number, "sent_ns": now_ns, "result": "ok"}
            self.log.add(events.RegisterResult(node=node, action="write" if node == owner else "read", **operation))

    def read_back(self, service: str) -> None:
        for node, records in self.records.items():
            read = {"sender": node, "recipient": node, "records": list(records), "sent_ns": self.log.clock.now_ns()}
            self.log.add(events.RecordsRead(node=node, service=service, **read))

    def hold(self, node: str, present: bool = True) -> None:
        self.log.add(events.Mount(node=node, mountpoint=logs.MOUNT, mounted=present))
        self.log.add(events.Address(node=node, ip=logs.VIP, present=present))
        self.log.add(events.Listen(node=node, port=80, present=present))
        self.cluster.holdings[node] = [f"address {logs.VIP}"] * present

    def view(self, node: str, *members: str, quorate: bool = True) -> None:
        self.log.add(events.View(node=node, quorate=quorate, members=frozenset(members)))
        self.cluster.quorum[node] = {"quorate": quorate, "members": list(members)}

    def connect(self, holder: str) -> None:
        """Make ``holder`` the member with the connection to a remote node, which the storage host stands for."""
        self.cluster.owners["web"], self.cluster.stack.changes = holder, {}
        remote = ResourceState(logs.SAN, "ocf:pacemaker:remote", "Started", (holder,), True, False, True)
        self.cluster.stack.changes = {"resources": (*self.cluster.stack.state().resources, remote)}
        self.cluster.state()

    def line(self, text: str) -> None:
        self.log.node_logs.lines.record("corosync", B, "log", {"line": text})

    # -- what may happen --

    def go_down(self) -> None:
        self.owner, self.cluster.answering["web"] = None, False

    def stop(self) -> None:
        self.go_down()
        self.hold(A, present=False)

    def serve(self, node: str = B) -> None:
        self.owner, self.cluster.answering["web"] = node, True
        self.hold(node)
        self.connect(node)

    def move(self) -> None:
        self.stop()
        self.serve()

    def blip(self) -> None:
        self.go_down()
        self.log.clock.soon(1.5, self.serve, A)

    def excursion(self) -> None:
        self.move()
        self.log.clock.soon(0.6, lambda: (self.hold(B, present=False), self.serve(A)))

    def refuse(self) -> None:
        self.error = "Connection refused"
        self.blip()

    def fence(self, node: str = A) -> None:
        self.cluster.machines[node].power_off("fence")

    def lose_quorum(self) -> None:
        for node in (A, B):
            self.view(node, node, quorate=False)

    def regain_quorum(self) -> None:
        self.cluster.stack.changes.pop("members", None)
        for node in (A, B):
            self.view(node, A, B)

    def leave(self) -> None:
        self.lose_quorum()
        self.cluster.stack.changes["members"] = (MemberState(A, online=True),)

    def lose_member(self) -> None:
        self.is_frozen = True
        self.log.add(events.Mount(node=B, mountpoint=logs.MOUNT, mounted=True))
        self.view(A, A)

    def thaw(self) -> None:
        self.is_frozen = False

    def lose_records(self, *nodes: str) -> None:
        for node in nodes or (A, B):
            del self.records[node][:8]

    def choose_standby(self) -> None:
        self.cluster.stack.synchronous_replicas = lambda primary: frozenset({B})

    def fail_monitor(self) -> None:
        self.cluster.stack.changes["failures"] = ("web_monitor_5000 on rs-01: not running",)

    def synchronize(self) -> None:
        for node in (A, B):
            self.log.add(events.DrbdConnection(node=node, resource="r0", connection="Connected"))
            self.log.add(events.DrbdDisk(node=node, resource="r0", disk="UpToDate", peer_disk="UpToDate"))
            self.log.add(events.DrbdBacklog(node=node, resource="r0", kib=0))


class BusyWorld(World):
    """A world with a workload, and a client that keeps its connection."""

    def __init__(self, context) -> None:
        super().__init__(context)
        now_ns = self.log.clock.now_ns()
        self.rate, self.latency_ms, self.connected_ns, self.is_hanging = 200, 1, now_ns, False
        self.cluster.workloads = SimpleNamespace(services={"shop": "web"})
        facts = {"started_ns": now_ns, "since_ns": now_ns, "rate": 200, "throughput": 200, "timeout_s": 1}
        self.log.add(events.WorkloadBegin(node=logs.SAN, workload="shop", service="web", **facts))

    def tick(self) -> None:
        super().tick()
        clock, count = self.log.clock, round(self.rate * _PROBE_INTERVAL_S)
        rows = [[clock.ago(step / self.rate), self.latency_ms * 10**6, None, "", ""] for step in range(count, 0, -1)]
        facts = {"until_ns": clock.now_ns(), "error_ns": 0, "operations": rows, "problems": []}
        self.log.add(events.WorkloadOperations(workload="shop", **facts))
        if not self.is_hanging:
            self.report("answered")

    def report(self, state: str, **facts) -> None:
        facts |= {"state": state, "connected_ns": self.connected_ns}
        self.log.add(events.KeptConnection(service="web", client="busy", **facts))

    def slow_down(self) -> None:
        self.rate = 20

    def speed_up(self) -> None:
        self.rate = 200

    def lag(self) -> None:
        self.latency_ms = 80

    def hang(self) -> None:
        self.is_hanging = True
        self.report("overdue", due_ns=self.log.clock.now_ns(), is_acknowledged=True)

    def reset(self) -> None:
        self.report("reset")
        self.connected_ns, self.is_hanging = self.log.clock.now_ns(), False


def emits(cls: type[events.Event], **fields) -> Callable[[World], object]:
    return lambda world: world.log.add(cls(node=B, **fields))


def prints(text: str) -> Callable[[World], object]:
    return lambda world: setattr(world, "output", text)


def nothing(world: World) -> None:
    pass


@dataclass
class Case:
    """A Then step with its arguments. ``at_fault`` happens with the fault, and ``later`` some time after it.

    A step with a ``DEADLINE`` passes if ``later`` comes early. Any other passes if it never comes, or with
    ``is_wanted`` if it does.
    """

    step: Callable
    arguments: tuple = ()
    later: Callable[[World], object] = World.serve
    at_fault: Callable[[World], object] = nothing
    is_wanted: bool = False
    is_cluster_fs: bool = False
    world: type[World] = World
    shorter_deadline_s: float = 0.5


def takeover(step: Callable, *arguments) -> Case:
    return Case(step, (*arguments, DEADLINE), World.serve, World.stop)


PROMOTION = emits(events.DrbdRole, resource="r0", role="Primary")
DUPLICATE = emits(events.DuplicateAddress, ip="fd00::1")
SECOND_MOUNT = emits(events.Mount, mountpoint=logs.MOUNT, mounted=True)
CASES = [
    takeover(assertions.relocates, "web", NODE_B),
    takeover(assertions.answers, "web"),
    takeover(assertions.has_recovered),
    takeover(failover.fails_over, "web", None),
    takeover(ownership.has_vip, NODE_B, "web"),
    takeover(ownership.is_mounted, NODE_B, "web"),
    takeover(ownership.is_mounted_only, NODE_B, "web"),
    takeover(everyday.one_vip_owner, "web"),
    takeover(everyday.one_mount, "web"),
    takeover(ownership.runs_on, "web", NODE_B),
    takeover(everyday.one_owner, "web"),
    takeover(append_workload.more_records_acknowledged, "2", "web"),
    takeover(clients.answers_routed, "web"),
    takeover(directors.all_answered, "web"),
    takeover(directors.machine_answers, NODE_B, "web"),
    takeover(databases.a_replica_is_promoted),
    takeover(databases.is_promoted, NODE_B),
    takeover(databases.follows, NODE_A),
    takeover(remote_nodes.held_by_another, f"node {logs.SAN}"),
    Case(assertions.restarted_in_place, ("web", NODE_A, DEADLINE), lambda world: world.serve(A), World.stop),
    Case(assertions.is_fenced, (NODE_A, DEADLINE), World.fence),
    Case(assertions.somebody_fenced, (DEADLINE,), World.fence),
    Case(assertions.stops_answering, ("web", DEADLINE), World.go_down),
    Case(assertions.runs_nowhere, ("web", DEADLINE), World.stop),
    Case(assertions.node_stops, (NODE_A, "web", DEADLINE), World.move),
    Case(ownership.lacks_vip, (NODE_A, "web", DEADLINE), World.move),
    Case(ownership.is_not_mounted, (NODE_A, "web", DEADLINE), World.move),
    Case(assertions.loses_quorum, (NODE_A, DEADLINE), World.lose_quorum),
    Case(ownership.cluster_lacks_quorum, (DEADLINE,), World.lose_quorum),
    Case(ownership.node_lacks_quorum, (NODE_A, DEADLINE), World.lose_quorum),
    Case(ownership.cluster_has_quorum, (DEADLINE,), World.regain_quorum, World.lose_quorum),
    Case(ownership.node_has_quorum, (NODE_A, DEADLINE), World.regain_quorum, World.lose_quorum),
    Case(assertions.rejoins, (NODE_B, DEADLINE), World.regain_quorum, World.leave),
    Case(assertions.all_online, (DEADLINE,), World.regain_quorum, World.leave),
    Case(everyday.one_fenced, (DEADLINE,), World.fence),
    Case(drbd.has_role, (NODE_B, "primary", "r0", DEADLINE), PROMOTION),
    Case(assertions.invariant_violated, ("single mount", DEADLINE), SECOND_MOUNT),
    Case(commands.exits_with, ("x", NODE_B, "0", DEADLINE), prints("new"), prints("busy")),
    Case(commands.output_contains, ("x", NODE_B, "contains", "new", DEADLINE), prints("new")),
    Case(commands.fail_count, (logs.SAN, NODE_B, "exactly", "1", DEADLINE), prints("new")),
    Case(commands.log_contains, ("lost", NODE_B, DEADLINE), lambda world: world.line("token lost")),
    Case(databases.synchronous_count, ("1", DEADLINE), World.choose_standby),
    Case(databases.is_synchronous, (NODE_B, DEADLINE), World.choose_standby),
    Case(drbd.in_sync, ("r0", DEADLINE), World.synchronize),
    Case(drbd.becomes_primary, (NODE_B, "r0", DEADLINE), PROMOTION),
    Case(drbd.is_outdated, ("r0", NODE_B, DEADLINE), emits(events.DrbdDisk, resource="r0", disk="Outdated")),
    Case(drbd.split_brain_reported, ("r0", DEADLINE), emits(events.DrbdHandler, resource="r0", helper="split-brain")),
    Case(ipv6.detection_fails, (NODE_B, DEADLINE), DUPLICATE),
    Case(cluster_fs.written_again, ("web", NODE_A, DEADLINE), World.thaw, World.lose_member),
    Case(failover.is_fenced_within_budget, (NODE_A,), World.fence, is_wanted=True),
    Case(append_workload.something_lost, ("web",), World.lose_records, is_wanted=True),
    Case(drbd.lost_by, ("web", NODE_A), World.lose_records, is_wanted=True),
    Case(cluster_fs.reads_differ, ("web",), lambda world: world.lose_records(B), is_wanted=True, is_cluster_fs=True),
    Case(assertions.is_not_fenced, (NODE_A, "2"), World.fence),
    Case(everyday.not_fenced, (NODE_A,), World.fence),
    Case(everyday.at_most_one_fenced, (), lambda world: world.fence(B), World.fence),
    Case(everyday.one_fenced, (), lambda world: world.fence(B), World.fence),
    Case(ownership.never_has_vip, (NODE_B,), World.excursion),
    Case(ownership.is_never_mounted, (NODE_B,), World.excursion),
    Case(everyday.no_failover, (), World.excursion),
    Case(everyday.stays_on, ("web", NODE_A), World.excursion),
    Case(everyday.keeps_quorum, (), World.lose_quorum),
    Case(everyday.no_failed_actions, (), World.fail_monitor),
    Case(everyday.is_healthy, (), World.go_down),
    Case(assertions.nobody_fenced, (), World.fence),
    Case(assertions.nobody_fenced_for, ("2",), World.fence),
    Case(assertions.stays, ("web", NODE_A, "2"), World.excursion),
    Case(directors.only_answers, (NODE_A, "web", "2"), World.excursion),
    Case(assertions.stays_down, ("web", "2"), World.blip, World.go_down),
    Case(assertions.outage_at_most, ("web", "1"), World.blip),
    Case(failover.downtime_at_most, ("1",), World.blip),
    Case(failover.degraded_at_most, ("web", "1"), World.blip),
    Case(interruptions.not_interrupted, ("web",), World.blip),
    Case(clients.only_a_pause, ("web", "9"), World.refuse),
    Case(assertions.survivors_have_quorum, (), World.lose_quorum),
    Case(assertions.same_configuration, (), prints("new")),
    Case(assertions.audited, (), lambda world: world.line("corosync[99]: segfault at 0 ip 00")),
    Case(commands.log_does_not_contain, ("lost",), lambda world: world.line("token lost")),
    Case(failover.no_split_brain, (), SECOND_MOUNT),
    Case(drbd.not_primary, (NODE_B, "r0", "2"), PROMOTION),
    Case(ipv6.detection_never_failed, (), DUPLICATE),
    Case(append_workload.nothing_lost, ("web",), World.lose_records),
    Case(drbd.lost_at_most, ("1", "web"), World.lose_records),
    Case(databases.rpo_at_most, ("web", "0.5"), World.lose_records),
    Case(cluster_fs.reads_the_same, ("web",), lambda world: world.lose_records(B), is_cluster_fs=True),
    Case(cluster_fs.frozen, ("web", NODE_A, "2"), World.thaw, World.lose_member),
    Case(cluster_fs.froze, (), World.thaw, World.lose_member, is_cluster_fs=True),
    Case(
        workloads.throughput_recovers,
        ("90", DEADLINE),
        BusyWorld.speed_up,
        BusyWorld.slow_down,
        world=BusyWorld,
        shorter_deadline_s=2,  # throughput is counted in whole seconds
    ),
    Case(workloads.throughput_stays, ("90",), BusyWorld.slow_down, world=BusyWorld),
    Case(workloads.latency_stays, ("99th", "50"), BusyWorld.lag, world=BusyWorld),
    Case(clients.connections_reset, ("the busy", "web", DEADLINE), BusyWorld.reset, BusyWorld.hang, world=BusyWorld),
    Case(clients.connections_survive, ("the busy", "web"), BusyWorld.reset, world=BusyWorld),
    Case(clients.connections_hang, ("the busy", "web", "2"), BusyWorld.reset, BusyWorld.hang, world=BusyWorld),
]


def harmless(change: Change, context) -> None:
    with context.windows.acting(change):
        pass


#: The cases that wait for the service's return.
RETURNS = [
    case
    for case in CASES
    if case.at_fault is World.stop and case.step not in (remote_nodes.held_by_another, databases.follows)
]
#: {name: (keyword, step)} for the steps that must not help the step after them
INSERTIONS = {
    "wait": ("when", lambda context: waiting.time_passes(context, "7")),
    "command": ("when", lambda context: commands.run_command(context, "crm_mon -1", NODE_A)),
    "Then that waits": ("then", lambda context: drbd.not_primary(context, NODE_A, "r0", "4")),
    "Then about the service": ("then", lambda context: assertions.stays(context, "web", NODE_A, "4")),
    "harmless fault": ("when", functools.partial(harmless, Change.FAULT)),
    "harmless healing": ("when", functools.partial(harmless, Change.HEAL)),
    "Then that looks": ("then", lambda context: commands.exits_with(context, "true", NODE_A, "0", "60")),
}


def verdict(case: Case, folder, later_s: float | None, deadline_s: float = 3, inserted=()) -> Verdict:
    """Run ``case`` with its event ``later_s`` after the fault, or never, and judge its step from the closed log."""
    folder.mkdir()
    with make_cluster(logs.farm() if case.is_cluster_fs else logs.topology(), folder) as cluster:
        context = make_context(cluster, folder, "web")
        world = case.world(context)
        with context.clock.every(_PROBE_INTERVAL_S, world.tick), contextlib.closing(world.log.node_logs):
            context.clock.sleep(2.1)
            with context.steps.running("when", "the fault"), context.windows.acting(Change.FAULT):
                case.at_fault(world)
            if later_s is not None:
                context.clock.soon(later_s, case.later, world)
            # A step without a deadline is about the present, and this cluster has no fault that takes time to show.
            context.clock.sleep(0 if DEADLINE in case.arguments else 1.9)
            for kind, step in (INSERTIONS[name] for name in inserted):
                with context.steps.running(kind, "an inserted step"):
                    step(context)
            with contextlib.suppress(CheckFailed, Undecided), context.steps.running("then", "the step"):
                case.step(context, *(str(deadline_s) if each is DEADLINE else each for each in case.arguments))
            context.clock.sleep(1)
        decided = outcomes(History(world.log.events(), cluster.topology))
    verdicts = {outcome.verdict for expectation, outcome in decided if expectation.text == "the step"}
    return next(each for each in (Verdict.FAIL, Verdict.UNKNOWN, Verdict.PASS) if each in verdicts)


def test_every_then_step_has_a_case():
    assert then_steps() - {case.step.__name__ for case in CASES} <= {
        *BROKEN,
        "no split brain",
        "new owner announces itself",
    }


@pytest.mark.integration
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.step.__name__)
def test_nothing_but_the_cluster_turns_a_failure_into_a_pass(case, tmp_path):
    folders = (tmp_path / str(number) for number in itertools.count())
    has_deadline = DEADLINE in case.arguments
    good_s, bad_s = (1.1, 5.1) if has_deadline else (1.3, None) if case.is_wanted else (None, 1.3)
    assert verdict(case, next(folders), good_s) is Verdict.PASS
    assert verdict(case, next(folders), bad_s) is Verdict.FAIL
    for inserted in (["wait"], ["wait", "command"], ["Then that waits", "command"], ["Then that looks"]):
        assert verdict(case, next(folders), bad_s, inserted=inserted) is not Verdict.PASS, inserted
    if has_deadline:
        assert verdict(case, next(folders), bad_s, deadline_s=case.shorter_deadline_s) is Verdict.FAIL
        assert verdict(case, next(folders), bad_s, inserted=["Then that waits", "harmless fault"]) is not Verdict.PASS
        assert verdict(case, next(folders), 9.1, inserted=["wait"]) is not Verdict.PASS


@pytest.mark.integration
@pytest.mark.parametrize("case", RETURNS, ids=lambda case: case.step.__name__)
def test_a_healing_hides_no_downtime(case, tmp_path):
    assert verdict(case, tmp_path / "open", 5.1, inserted=["Then that waits", "harmless healing"]) is Verdict.FAIL
    assert verdict(case, tmp_path / "over", 5.1, inserted=["wait", "harmless healing"]) is not Verdict.PASS
    assert verdict(case, tmp_path / "good", 5.1, 7, ["Then that waits", "harmless healing"]) is Verdict.PASS


@pytest.mark.parametrize("action", ["harmless fault", "harmless healing"])
def test_an_undisturbed_service_gives_a_fencing_no_more_time(action, tmp_path):
    case = Case(assertions.is_fenced, (NODE_B, DEADLINE), lambda world: world.fence(B))
    assert verdict(case, tmp_path / "late", 5.1, 3, ["Then about the service", action]) is Verdict.FAIL
    assert verdict(case, tmp_path / "good", 5.1, 7, ["Then about the service", action]) is Verdict.PASS


@pytest.mark.integration
@pytest.mark.parametrize("name", BROKEN)
def test_no_inserted_step_hides_a_violation(judged, name):
    context = judged(BROKEN[name][0]())
    # The service of these logs is not where that step expects it.
    for kind, step in (each for name, each in INSERTIONS.items() if name != "Then about the service"):
        with context.steps.running(kind, "an inserted step"):
            step(context)
        with pytest.raises(CheckFailed):
            invariant_holds(name)(context)
