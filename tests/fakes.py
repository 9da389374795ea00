"""A cluster without machines: it remembers what it was told, and does what a test makes it do.

Whatever can be the real thing is: the event log, the journal, the fault control, and the methods of ``Cluster`` that
need no machine.
"""

from __future__ import annotations

import contextlib
import secrets
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from fenceline.cluster.cluster import Cluster
from fenceline.cluster.guests import Guests
from fenceline.cluster.logs import GuestLogs
from fenceline.cluster.services import Services
from fenceline.cluster.waits import Waits
from fenceline.core.errors import ClusterError, FencelineError, MachineError
from fenceline.core.progress import Progress
from fenceline.core.wait import POLL_INTERVAL_S, poll_until
from fenceline.faults import FaultControl
from fenceline.fencing.bmc import BmcMode
from fenceline.guest.ssh import Result
from fenceline.journal.journal import Journal
from fenceline.machines.image.guest_image import GuestImage
from fenceline.machines.protocol import AgentStream, Power
from fenceline.machines.network.bridge_rules import BridgeRules
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.scenario.pool import ClusterPool
from fenceline.scenario.run import Run, RunInfo
from fenceline.scenario.context import ScenarioContext
from tests.clocks import PATIENCE, World
from tests.fakestack import FakeStack


def heard(stream: AgentStream) -> bytes:
    """What ``stream`` says next; b"" at its end."""
    end = time.monotonic() + PATIENCE
    while True:
        try:
            return stream.read(2**20)
        except BlockingIOError:
            assert time.monotonic() < end, "nothing came"
            time.sleep(0.005)


def fake_image(folder: Path, key: str = "k", **facts: Any) -> GuestImage:
    """A finished guest image in ``folder``, whatever is there of it."""
    told = {"uml_kernel_version": "7.2.7", "uml_is_seccomp": True, "uml_package": "7.2um1"} | facts
    return GuestImage(key, folder / "rootfs.ext4", folder / "vmlinuz", None, folder / "packages.txt", told)


class FakeLink:
    def __init__(self, machine: FakeMachine, network: str) -> None:
        self.machine, self.network = machine, network

    def down(self) -> None:
        self.machine.cut.add(self.network)
        self._told("link.down")

    def up(self) -> None:
        if self.machine.stuck != "link":
            self.machine.cut.discard(self.network)
        self._told("link.up")

    def _told(self, kind: str) -> None:
        if self.machine.stuck != "quiet":
            self.machine.log.record("fabric", self.machine.name, kind, {"network": self.network})

    def is_up(self) -> bool:
        return self.network not in self.machine.cut


class FakeMachine:
    """A machine that tells the log of its power, as the drivers do (tests/machines/test_contract.py). ``stuck`` names
    what it does not do, or does only in words: "quiet" (nothing is told to the log), "link", "start"."""

    def __init__(self, name: str, topology: Topology, log: EventLog) -> None:
        self.name, self.topology, self.log = name, topology, log
        self.state = Power.ON
        self.cut: set[str] = set()
        self.calls: list[str] = []
        self.stuck = ""
        self._stopped_at = 0

    def _told(self, kind: str, **data: Any) -> int:
        stamp = self.log.clock.now_ns()
        if self.stuck != "quiet":
            self.log.record("machine", self.name, kind, data, stamp)
        return stamp

    def _running(self) -> None:
        if self.state is Power.OFF:
            raise MachineError(f"{self.name} is off")

    def power(self) -> Power:
        return self.state

    def processes(self) -> tuple[int, ...]:
        return ()

    def agent_stream(self) -> AgentStream | None:
        return None

    def start(self) -> None:
        self.calls.append("start")
        if self.stuck == "start":
            raise MachineError(f"{self.name} does not start")
        if self.state is not Power.OFF:
            raise MachineError(f"{self.name} is running already")
        self.state = Power.ON
        self._told("power.on")

    def power_off(self, why: str = "power_off") -> int:
        self.calls.append(f"power_off {why}")
        if self.state is not Power.OFF:
            self.state = Power.OFF
            self._stopped_at = self._told("power.off", why=why)
        return self._stopped_at

    def reset(self, why: str = "reset") -> None:
        self.power_off(why)
        self.start()

    def reinstall(self, image: Any) -> None:
        self.calls.append("reinstall")
        if self.state is not Power.OFF:
            raise MachineError(f"{self.name} is running: its system can't be replaced")
        self.image = image

    def pause(self, watchdog: float = 0.0) -> None:
        self.calls.append(f"pause {watchdog:g}" if watchdog else "pause")
        self._running()
        if self.state is Power.ON:
            self.state = Power.PAUSED
            self._told("power.paused")

    def resume(self) -> None:
        self.calls.append("resume")
        self._running()
        if self.state is Power.PAUSED:
            self.state = Power.ON
            self._told("power.resumed")

    def panic(self) -> None:
        self.calls.append("panic")
        self._running()
        if self.state is Power.PAUSED:
            raise MachineError(f"{self.name} is paused: it can't panic")
        self.state = Power.OFF
        self._stopped_at = self._told("power.off", why="panic")

    def close(self) -> None:
        self.power_off()

    def link(self, network: str) -> FakeLink:
        if network not in self.topology.networks_of(self.name):
            raise MachineError(f"{self.name} is not plugged into {network}")
        return FakeLink(self, network)


class FakeSession:
    """What a node answers to commands: ``answer`` gets the command and returns a status, or (status, output), or
    raises."""

    def __init__(self, node: str) -> None:
        self.node = node
        self.commands: list[Any] = []
        self.answer: Callable[[Any], Any] = lambda command: 0

    def wait(self, within: float) -> float:
        return 0.0

    def run(self, command: Any, within: float = 30.0, check: bool = True, text: str | None = None) -> Result:
        self.commands.append(command)
        given = self.answer(command)
        status, out = given if isinstance(given, tuple) else (given, "")
        if check and status:
            raise ClusterError(f"{self.node}: `{command}` gave {status}", out)
        return Result(str(command), status, out, "", 0.0)


class FakeFabric(BridgeRules):
    """``arp``: who answers ARP where, as (node, network); None: whoever's cable is in. ``commands``: what was run in
    it; ``run`` is given ``answer``'s word."""

    namespace = "fl-00000000"
    is_on_host = True

    def __init__(self, cluster: FakeCluster) -> None:
        self.cluster = cluster
        self.arp: set[tuple[str, str]] | None = None
        self.commands: list[tuple[tuple[str, ...], str | None]] = []
        self.answer: Callable[[list[str]], str] = lambda arguments: ""
        self.prefix: list[str] = []

    def answers_arp(self, node: str, network: str, within: float) -> bool:
        if self.arp is not None:
            return (node, network) in self.arp
        return self.cluster.is_running(node) and self.cluster.machine(node).link(network).is_up()

    def tap(self, node: str, network: str) -> str:
        topology = self.cluster.topology
        return f"t{list(topology.nodes).index(node)}n{list(topology.networks).index(network)}"

    def queues(self, node: str, network: str) -> frozenset[str]:
        return frozenset()

    def has_device(self, name: str) -> bool:
        return False

    def command(self, arguments: list[str]) -> list[str]:
        return [*self.prefix, *arguments]

    def run(self, arguments: list[str], text: str | None = None) -> str:
        self.commands.append((tuple(arguments), text))
        return self.answer(arguments)


class FakeObserver:
    """The capture, the ledger and the client: they do nothing; ``broken`` makes their end fail. The client asks
    ``services``: what it got, a test says."""

    services: tuple[str, ...] = ()

    def __init__(self) -> None:
        self.broken: Exception | None = None

    def start(self, folder: Path) -> None:
        """Nothing."""

    def stop(self) -> None:
        if self.broken is not None:
            raise self.broken


class FakePdus:
    """Power distribution units that only remember who is dead."""

    def __init__(self) -> None:
        self.dead: set[str] = set()

    def set_dead(self, unit: str, dead: bool) -> None:
        (self.dead.add if dead else self.dead.discard)(unit)

    def reset(self, node: str) -> None:
        pass


class FakeBmcs:
    def __init__(self) -> None:
        self.modes: dict[str, BmcMode] = {}

    def set_mode(self, node: str, mode: BmcMode) -> None:
        self.modes[node] = mode

    def mode(self, node: str) -> BmcMode:
        return self.modes.get(node, BmcMode.NORMAL)


class FakeAgents:
    """They tell what a test put into the ``cluster``'s ``quorum``, ``drbd`` and ``holdings``."""

    def __init__(self, cluster: FakeCluster) -> None:
        self.cluster = cluster

    def quorum_of(self, node: str) -> dict | None:
        return self.cluster.quorum[node]

    def drbd_of(self, node: str, resource: str) -> dict:
        return self.cluster.drbd[node]

    def holdings_of(self, node: str) -> list[str]:
        return self.cluster.holdings.get(node, [])

    def locked_out_nodes(self, host: str) -> list[tuple[str, str]]:
        return []


class FakeServices(Services):
    """Whether one answers, a test says (``cluster.answering``)."""

    def is_answering(self, service: str) -> bool:
        return self._cluster.answering[service]


class FakeWaits(Waits):
    def routed_replies(self, within: float) -> None:
        pass

    def healthy(self, within: float) -> float:
        cluster = self._cluster
        return cluster.poll(lambda: not cluster.problems(), within, f"a whole cluster; {cluster.problems()}")


class FakeCluster:
    """The cluster; the attributes say what is the case."""

    machine = Cluster.machine
    is_running = Cluster.is_running
    power_on = Cluster.power_on
    state = Cluster.state
    _scaled = Cluster._scaled
    problems = Cluster.problems

    def __init__(self, topology: Topology, log: EventLog, consoles: Path, options: Any = None,
                 progress: Progress | None = None) -> None:
        self.topology, self.log, self.consoles, self.clock = topology, log, consoles, log.clock
        self.lines: list[str] = []
        self.progress = progress or Progress(self.lines.append)
        self.calls: list[str] = []
        self.machines = {node: FakeMachine(node, topology, log) for node in topology.nodes}
        self.sessions = {node: FakeSession(node) for node in topology.nodes}
        self.fabric = FakeFabric(self)
        self.bmcs = FakeBmcs()
        self.pdus = FakePdus()
        self.capture, self.append_client, self.client = FakeObserver(), FakeObserver(), FakeObserver()
        self.driver = SimpleNamespace(name="uml", slowdown=1.0, boot_time=0.0)
        self.bmc_password = "secret"
        self.owners = {service: topology.preferred_nodes(service)[0] for service in topology.services}
        self.stack = FakeStack(self)
        self.agents, self.services, self.waits = FakeAgents(self), FakeServices(self), FakeWaits(self)
        self.guest_logs = GuestLogs(self)
        self.quorum: dict[str, dict | None] = {
            node: {"quorate": True, "members": list(topology.cluster_nodes)} for node in topology.cluster_nodes}
        self.holdings: dict[str, list[str]] = {}
        self.drbd: dict[str, dict] = {
            node: {"role": role, "connection": "Connected", "disk": "UpToDate", "peer_disk": "UpToDate",
                   "replication": "Established", "kib": 0}
            for node, role in zip(topology.cluster_nodes, ("Primary", "Secondary"), strict=False)}
        self.answering: dict[str, bool] = dict.fromkeys(topology.services, True)
        self.boot_deadline = topology.boot_deadline
        self.journal = Journal(consoles.parent / f"{secrets.token_hex(4)}.jsonl")
        self.faults = FaultControl(self)
        # one for each kind of guest; nothing of it is read
        self.guests = Guests(topology, (), self.progress,
                             lambda _, guest: fake_image(consoles.parent, key=guest.model_dump_json()))

    def up(self) -> None:
        self.calls.append("up")

    def down(self) -> None:
        self.calls.append("down")
        self.journal.close(remove=True)

    def baseline(self) -> None:
        self.calls.append("baseline")
        self.log.record("machine", self.topology.cluster_nodes[0], "power.on", {"baseline": True})

    def versions(self) -> dict[str, str]:
        return {"pacemaker": "2.1.5"}

    def session(self, node: str) -> FakeSession:
        self.machine(node)
        return self.sessions[node]

    def poll(self, condition: Callable[[], bool], within: float, what: str,
             error: type[FencelineError] = ClusterError, backoff: float = 0.0, interval_s: float = POLL_INTERVAL_S) -> float:
        """As the real one, but for a long time it looks less often."""
        return poll_until(self.clock, condition, within, what, lambda text, waited: error(text),
                     interval_s=max(again, within / 50), backoff=rarer)


@contextlib.contextmanager
def make_cluster(topology: Topology, folder: Path, log: EventLog | None = None) -> Iterator[FakeCluster]:
    """A fake cluster with its journal in ``folder``, in a time of its own (``tests.clocks.World``), unless ``log`` has
    another."""
    with contextlib.ExitStack() as undo:
        if log is None:
            log = EventLog(clock=World())
            undo.callback(log.clock.end)
        cluster = FakeCluster(topology, log, folder / "consoles")
        undo.callback(cluster.journal.close, remove=True)
        yield cluster


def make_scene(cluster: FakeCluster, folder: Path, service: str) -> ScenarioContext:
    """A scene in which ``cluster`` has just been brought up; its last fault is now."""
    pool = ClusterPool(None, cluster.progress)
    pool.log = cluster.log
    pool._cluster = cluster
    run = Run(folder, RunInfo("a test", "x.feature:1", (), 1, "uml"), cluster.log)
    run.topology = cluster.topology
    scene = ScenarioContext(run, pool)
    scene._cluster = cluster
    scene._assign_roles(cluster.topology, service)
    scene.moments.mark_fault()
    return scene
