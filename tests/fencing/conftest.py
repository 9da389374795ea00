"""A rack of BMCs in a private fabric, connected to fake machines that record their calls."""

from __future__ import annotations

import os
import subprocess
import threading
from pathlib import Path

import pytest

from fenceline.fencing.bmc import BmcMode, BmcRack
from fenceline.machines.network.fabric import Fabric
from fenceline.machines.protocol import Power
from fenceline.model.addressing import bmc_address
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from tests.clocks import WAIT_TIMEOUT_S, now_ns
from tests.fabrics import real_fabric, skip_unless

#: How often ipmitool retries, once a second.
MAX_RETRIES = 100
TOPOLOGY = Path(__file__).parents[2] / "topologies" / "web-iscsi.yaml"


class FakeMachine:
    """A fake machine for the rack. ``start`` blocks until ``may_start`` is set; ``broken`` makes its driver fail."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = Power.ON
        self.calls: list[str] = []
        self.may_start = threading.Event()
        self.may_start.set()
        self.broken = False
        self.started = threading.Event()

    def power(self) -> Power:
        return self.state

    def power_off(self, why: str = "power_off") -> int:
        self.calls.append(f"power_off {why}")
        if self.broken:
            raise RuntimeError("the driver is gone")
        self.state = Power.OFF
        return now_ns()

    def start(self) -> None:
        self.calls.append("start")
        if self.broken:
            raise RuntimeError("the driver is gone")
        self.may_start.wait(WAIT_TIMEOUT_S)
        self.state = Power.ON
        self.started.set()


class Bench:
    """The rack, its log, its machines, and a client in the fabric."""

    def __init__(self, fabric: Fabric, topology, rack: BmcRack, log: EventLog, machines) -> None:
        self.fabric, self.topology, self.rack, self.log, self.machines = fabric, topology, rack, log, machines

    def client(self, node: str, *arguments: str, password: str = "", tries: int = MAX_RETRIES) -> tuple[int, str]:
        """Return ipmitool's exit status and output."""
        result = subprocess.run(
            self.fabric.command(
                [
                    "ipmitool",
                    "-I",
                    "lanplus",
                    "-H",
                    str(bmc_address(self.topology, node)),
                    "-U",
                    "fenceline",
                    "-E",
                    "-N",
                    "1",
                    "-R",
                    str(tries),
                    *arguments,
                ]
            ),
            env={"IPMI_PASSWORD": password or "secret", "PATH": os.environ["PATH"]},
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
            check=False,
        )
        return result.returncode, result.stdout + result.stderr

    def power(self, node: str, action: str, **options) -> tuple[int, str]:
        return self.client(node, "chassis", "power", action, **options)

    def reported(self, kind: str) -> list[tuple[str | None, dict]]:
        return [(event.node, event.data) for event in self.log.events() if event.kind == kind]


@pytest.fixture(scope="module")
def shared_bench():
    skip_unless("ip", "ipmitool")
    topology = load_topology(TOPOLOGY).model_copy(update={"hardware": "virtual-machine"})  # it cuts at once
    log = EventLog()
    machines = {node: FakeMachine(node) for node in topology.cluster_nodes}
    with real_fabric(topology) as fabric:
        rack = BmcRack(fabric, topology, log, "secret", machines)
        try:
            yield Bench(fabric, topology, rack, log, machines)
        finally:
            rack.close()


@pytest.fixture
def bench(shared_bench):
    for node, machine in shared_bench.machines.items():
        shared_bench.rack.set_mode(node, BmcMode.NORMAL)
        FakeMachine.__init__(machine, node)
    shared_bench.log.switch(None)
    yield shared_bench
    is_broken = any(machine.broken for machine in shared_bench.machines.values())
    assert bool(shared_bench.reported("broken")) is is_broken
