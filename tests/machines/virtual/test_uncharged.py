"""The meter for the computing that virtual time leaves out."""

from __future__ import annotations

import os
import subprocess
import sys
from types import SimpleNamespace

import pytest

from fenceline.host.process import user_time_of_children_s
from fenceline.machines.virtual import uncharged


def test_only_computing_beyond_the_charges_counts_and_small_amounts_add_up(monkeypatch):
    client, user_s = SimpleNamespace(is_alive=True, charged_ns=0), [5.0]
    monkeypatch.setattr(uncharged, "_INTERVAL_S", 0)
    monkeypatch.setattr(uncharged, "user_time_of_children_s", lambda pid: user_s[0])
    meter = uncharged.ComputeMeter(client, 1)

    def after(computed_s: float, charged_s: float) -> float:
        user_s[0] += computed_s
        client.charged_ns += round(charged_s * 1e9)
        return meter.take_uncharged_s()

    periods = [(1, 3), (3, 1), (0.03, 0), (0.03, 0), (0, 0)]
    assert [after(*period) for period in periods] == pytest.approx([0, 2, 0, 0.06, 0])


def test_the_user_time_of_a_child_counts_while_it_runs_and_after_it_has_exited():
    program = "import os\nwhile os.times().user < 0.2: sum(range(10000))\nprint(flush=True)\ninput()"
    before_s = user_time_of_children_s(os.getpid())
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        assert user_time_of_children_s(os.getpid()) - before_s > 0.15
        child.communicate(b"\n", timeout=60)
    assert user_time_of_children_s(os.getpid()) - before_s > 0.15
