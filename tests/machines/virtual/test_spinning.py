"""A machine that is never idle is named, and ends the run."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.clock import SECOND
from fenceline.core.errors import MachineError
from fenceline.machines.virtual import spinning
from fenceline.machines.virtual.calendar import RunawayError


class Machine:
    output = "/usr/lib/pacemaker/pacemaker-controld\n"

    def __init__(self, monkeypatch):
        self.now_ns = self.charged_ns = self.real_s = self.queries = 0
        self.notices = []
        monkeypatch.setattr(spinning, "HOST_CLOCK", SimpleNamespace(now=lambda: self.real_s))
        clock = SimpleNamespace(now_ns=lambda: self.now_ns, thread=lambda work, name: work())
        self.watch = spinning.SpinWatch(clock, SimpleNamespace(node="node1", run=self.run), self.notices.append)

    def run(self, command, **options):
        self.queries += 1
        if self.output is None:
            raise MachineError("node1 is off")
        return SimpleNamespace(out=self.output)

    def works(self, seconds, share=1.0, slowness=1.0, real_s=10):
        for _ in range(seconds):
            self.now_ns += SECOND
            self.real_s += real_s
            self.charged_ns += round(share * SECOND)
            self.watch.check(self.charged_ns, slowness)


@pytest.fixture
def machine(monkeypatch):
    return Machine(monkeypatch)


def test_a_spinning_program_is_named_and_then_ends_the_run(machine):
    machine.works(5)
    assert machine.notices == [
        "pacemaker-controld has kept the CPU of node1 busy for 5 s, which took 50 s to simulate; "
        "the run is given up after 300 s"
    ]
    machine.works(24)
    with pytest.raises(RunawayError, match=r"^pacemaker-controld has kept the CPU of node1 busy for 30 s"):
        machine.works(1)


def test_a_process_that_has_set_its_title_is_named_by_its_first_word(machine):
    machine.output = "postgres: walsender streaming 0/1542D78\n"
    machine.works(5)
    assert machine.notices[0].startswith("postgres has kept")


def test_short_pauses_do_not_start_the_limit_anew(machine):
    with pytest.raises(RunawayError):
        for _ in range(4):
            machine.works(9)
            machine.works(1, share=0.0)


@pytest.mark.parametrize(("share", "slowness"), [(0.5, 1.0), (1.0, 20.0)], ids=["half idle", "slowed by a fault"])
def test_a_machine_that_does_little_work_may_go_on_however_slow_the_host_is(machine, share, slowness):
    machine.works(600, share, slowness)
    assert (machine.notices, machine.queries) == ([], 0)


@pytest.mark.parametrize("real_s", [0.1, 0.7, 4])
def test_a_busy_minute_that_is_cheap_to_simulate_may_go_on_and_is_the_same_on_any_host(machine, real_s):
    machine.works(60, real_s=real_s)
    assert machine.queries == 12


def test_a_replay_may_stop_while_a_program_spins(machine):
    machine.works(1, real_s=3600)
    machine.works(4)
    assert "which took 70 s" in machine.notices[-1]


@pytest.mark.parametrize("output", ["", None], ids=["many programs", "no answer"])
def test_no_program_is_named_that_was_not_seen(machine, output):
    machine.works(6)
    machine.output = output
    machine.works(4)
    assert "programs have kept the CPU of node1 busy for 10 s" in machine.notices[-1]
