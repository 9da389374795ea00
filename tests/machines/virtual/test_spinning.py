"""A machine that is never idle is named, and ends the run."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.clock import SECOND
from fenceline.core.errors import MachineError
from fenceline.machines.virtual import spinning
from fenceline.machines.virtual.calendar import RunawayError


class Machine:
    def __init__(self, output="/usr/lib/pacemaker/pacemaker-controld\n"):
        self.now_ns = self.charged_ns = 0
        self.output, self.notices = output, []
        clock = SimpleNamespace(now_ns=lambda: self.now_ns, thread=lambda work, name: work())
        self.watch = spinning.SpinWatch(clock, SimpleNamespace(node="node1", run=self.run), self.notices.append)

    def run(self, command, **options):
        if self.output is None:
            raise MachineError("node1 is off")
        return SimpleNamespace(out=self.output)

    def works(self, seconds, share, slowness=1.0):
        for _ in range(seconds):
            self.now_ns += SECOND
            self.charged_ns += round(share * SECOND)
            self.watch.check(self.charged_ns, slowness)


def test_a_spinning_program_is_named_and_then_ends_the_run():
    machine = Machine()
    machine.works(5, 1.0)
    assert machine.notices == [
        "the simulation is slow: pacemaker-controld has kept the CPU of node1 busy for 5 s; the run ends at 30 s"
    ]
    machine.works(24, 1.0)
    with pytest.raises(RunawayError, match=r"^pacemaker-controld has kept the CPU of node1 busy for 30 s"):
        machine.works(1, 1.0)


def test_short_pauses_do_not_start_the_limit_anew():
    machine = Machine()
    with pytest.raises(RunawayError):
        for _ in range(5):
            machine.works(9, 1.0)
            machine.works(1, 0.0)


@pytest.mark.parametrize(("share", "slowness"), [(0.5, 1.0), (1.0, 20.0)], ids=["half idle", "slowed by a fault"])
def test_a_machine_that_is_cheap_to_simulate_may_go_on(share, slowness):
    machine = Machine()
    machine.works(600, share, slowness)
    assert machine.notices == []


@pytest.mark.parametrize("output", ["", None], ids=["many programs", "no answer"])
def test_no_program_is_named_that_was_not_seen(output):
    machine = Machine()
    machine.works(6, 1.0)
    machine.output = output
    machine.works(4, 1.0)
    assert "programs have kept the CPU of node1 busy for 10 s" in machine.notices[-1]
