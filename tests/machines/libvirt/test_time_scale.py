"""The time scale: the option, the clock, and QEMU's clock that follows it."""

from __future__ import annotations

import argparse
import os
import subprocess
import threading
import time
from types import SimpleNamespace

import pytest

from fenceline.core import clock as clock_module
from fenceline.core.clock import HOST_CLOCK, HostClock, paced
from fenceline.core.errors import HostError
from fenceline.machines.drivers import make_clock, parse_time_scale
from fenceline.machines.libvirt import time_scale


@pytest.mark.parametrize("text", ["0.5", "101", "nan", "inf", "fast", ""])
def test_a_bad_time_scale_is_refused(text):
    with pytest.raises(argparse.ArgumentTypeError, match="from 1 to 100"):
        parse_time_scale(text)


@pytest.mark.parametrize(("driver", "uri"), [("uml", None), ("virtual", None), ("libvirt", "qemu:///system")])
def test_a_time_scale_is_never_silently_ignored(driver, uri):
    with pytest.raises(HostError, match="leave out --time-scale"):
        make_clock(driver, uri, time_scale=5)


def test_readings_and_waits_are_scaled_together(monkeypatch):
    host = SimpleNamespace(now_s=100.0)
    host.time = host.monotonic = lambda: host.now_s
    host.monotonic_ns = lambda: int(host.now_s * 1e9)
    host.sleep = lambda seconds: setattr(host, "now_s", host.now_s + seconds)
    monkeypatch.setattr(clock_module, "time", host)
    clock, changed = HostClock(4), threading.Condition()
    changed.wait = host.sleep
    start_s, start_ns, start_of_day = clock.now(), clock.now_ns(), clock.time_of_day()
    clock.sleep(2)
    clock.wait(changed, 1)
    assert host.now_s == 112
    assert (clock.now() - start_s, clock.now_ns() - start_ns, clock.time_of_day() - start_of_day) == (3, 3e9, 3)


def test_only_emulated_machines_get_fewer_probes():
    assert paced(0.02, HOST_CLOCK) == 0.02 < paced(0.02, HostClock(5))


@pytest.mark.skipif(not time_scale.LIBFAKETIME.exists(), reason="needs libfaketime")
def test_a_program_with_the_environment_for_qemu_follows_the_clock():
    clock = HostClock(10)
    clock.set_time_of_day(1_000_000_000)
    start_s = time.monotonic()
    output = subprocess.check_output(
        ["sh", "-c", "sleep 0.05; date +%s"], env=os.environ | time_scale.qemu_environment(clock)
    )
    assert time.monotonic() - start_s >= 0.5
    assert 1_000_000_000 - 1 <= int(output) <= 1_000_000_000 + time.monotonic() - start_s
