"""Faults inside a guest: which scripted answers of the guest confirm them."""

from __future__ import annotations

import itertools
import time
from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError, MachineError
from fenceline.faults import make_fault
from fenceline.faults.background import worker_of
from fenceline.faults.built import BUILT
from fenceline.faults.machine import clock
from fenceline.faults.machine.clock import _SET_TICK_SCRIPT
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology, parse_topology
from fenceline.observe.log import EventLog
from tests.clocks import FakeClock
from tests.faults.faults_helpers import heal
from tests.faults.guest_effects_helpers import Guest
from tests.model.sample import raw


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr(clock, "_DRIFT_WINDOW_S", 0.1)  # here reading a clock takes microseconds
    settings = raw(
        fencing={"method": "sbd", "sbd": {"luns": ["sbd"]}}, storage__iscsi__luns__1={"name": "sbd", "filesystem": None}
    )
    topology, log = parse_topology(settings, "web-iscsi with sbd"), EventLog()
    guests = {node: Guest(log, node) for node in topology.nodes}
    for guest in guests.values():
        guest.answers("date +%s.%N", lambda: f"{time.time():.6f}")

    def poll(condition, within, what, error):
        if not condition():
            raise error(f"waited {within:g} s for {what}")
        return 0.0

    class Faults:
        active = ()

    for node in topology.nodes:  # the agent ticks continuously
        log.record("guest", node, "tick", {}, t_ns=2**62)
    return SimpleNamespace(
        backend=BUILT,
        topology=topology,
        log=log,
        clock=log.clock,
        guests=guests,
        session=guests.__getitem__,
        poll=poll,
        boot_deadline=1.0,
        is_running=lambda node: True,
        faults=Faults(),
        machine=lambda node: SimpleNamespace(power=lambda: Power.ON),
        stack=SimpleNamespace(name="pacemaker", daemons={"corosync": "corosync"}),
    )


MEMINFO, STARTED_AT = "/proc/meminfo", time.monotonic()
CASES = [
    # fault, parameters, text in the command, answer of a healthy guest, answer of a faulty guest
    ("memory-pressure", {"percent": 50}, MEMINFO, {"out": "500000\n0\n1000\n"}, {"out": "500000\n0\n200\n240000\n"}),
    ("memory-pressure", {"percent": 90}, MEMINFO, {"out": "500000\n0\n"}, {"out": "500000\n1\n"}),
    (
        "cpu-load",
        {"percent": 80},
        "/proc/stat",
        {"out": "cpu 0 0 0 0 0 0 0 0\ncpu 20 0 0 80 0 0 0 0\n2\n"},
        {"out": "cpu 0 0 0 0 0 0 0 0\ncpu 75 0 5 20 0 0 0 0\n2\n"},
    ),
    ("io-load", {}, "/proc/diskstats", {"out": "1000\n1200\n"}, {"out": "1000\n90000\n"}),
    ("disk-full", {"disk": "logs"}, "-probe", {}, {"status": 1, "err": "write error: No space left on device"}),
    (
        "disk-full",
        {"disk": "service"},
        "-probe",
        {"status": 1, "err": "Read-only file system"},
        {"status": 1, "err": "write error: No space left on device"},
    ),
    ("file-exhaustion", {}, "setpriv", {}, {"status": 2, "err": "Too many open files in system"}),
    ("process-exhaustion", {}, "/bin/true", {}, {"out": MachineError("no SSH")}),
    (
        "clock-step",
        {"seconds": 60},
        "date +%s",
        {"out": lambda: f"{time.time():.6f}"},
        {"out": lambda: f"{time.time() + 60:.6f}"},
    ),
    (
        "clock-step",
        {"seconds": "-1min"},
        "date +%s",
        {"out": lambda: f"{time.time() + 60:.6f}"},
        {"out": lambda: f"{time.time() - 60:.6f}"},
    ),
    (
        "clock-drift",
        {"percent": 8},
        "date +%s",
        {"out": lambda: f"{time.time():.6f}"},
        {"out": lambda: f"{time.time() + 0.08 * (time.monotonic() - STARTED_AT):.6f}"},
    ),
    ("daemon-hang", {"daemon": "corosync"}, "/stat", {"out": "S\nT\n"}, {"out": "T\nT\n"}),
    ("service-hang", {"service": "web"}, "python3 -S -", {"status": 1}, {"out": "T T\n"}),
    ("service-hang", {"service": "web"}, "python3 -S -", {"out": "S T\n"}, {"out": "T T\n"}),
    ("session-logout", {}, "iscsi_session", {"out": "LOGGED_IN\n"}, {"out": ""}),
    ("fence-watchdog-dead", {}, "python3 -S -", {"out": "3\n"}, {"out": "65535\n"}),
    (
        "daemon-respawn-loop",
        {"daemon": "corosync"},
        "pgrep -x corosync; sleep",
        {"out": "900\n900\n"},
        {"out": "900\n950\n950\n1001\n"},
    ),
    ("session-reset", {}, "ss -Htn", {"out": "10.71.3.11:41000\n"}, {"out": "10.71.3.11:41002\n"}),
    ("session-reset", {}, "ss -Htn", {"out": "10.71.3.11:41000\n"}, {"out": ""}),
    ("daemon-respawn-loop", {"daemon": "corosync"}, "ps -o etimes=", {"out": "70\n"}, {"out": ""}),
    ("dns-gone", {}, "getent hosts", {"out": "4000000\n"}, {"out": "2004000000\n"}),
]


@pytest.mark.parametrize(
    ("name", "parameters", "part", "healthy", "broken"),
    CASES,
    ids=[f"{case[0]}-{number}" for number, case in enumerate(CASES)],
)
def test_fault_is_confirmed_only_by_its_effect(cluster, name, parameters, part, healthy, broken):
    fault = make_fault(name, node="rs-01", **parameters)
    guest = cluster.guests["rs-01"]
    guest.answers("fenceline-iscsi-before", out="10.71.3.11:41000\n")
    guest.answers("ps -o etimes=", out="70\n")
    guest.answers(part, **healthy)
    with pytest.raises(FaultError):
        fault.confirm(cluster, 0)
    guest.answers(part, **broken)
    assert fault.confirm(cluster, 0)


@pytest.mark.parametrize(
    ("name", "parameters", "part", "healed", "left"),
    [
        ("memory-pressure", {}, "pgrep -c", {"out": "0"}, {"out": "2"}),
        ("disk-full", {"disk": "service"}, "[ -e", {"status": 1}, {"status": 0}),
        ("file-exhaustion", {}, "setpriv", {}, {"status": 2, "err": "Too many open files in system"}),
        ("process-exhaustion", {}, "cat /proc/sys/kernel/threads-max", {"out": "3900"}, {"out": "20"}),
        (
            "clock-step",
            {},
            "date +%s",
            {"out": lambda: f"{time.time():.6f}"},
            {"out": lambda: f"{time.time() + 5:.6f}"},
        ),
        ("daemon-hang", {"daemon": "corosync"}, "/stat", {"out": "S\n"}, {"out": "T\n"}),
        ("session-logout", {}, "iscsi_session", {"out": "LOGGED_IN\n"}, {"out": "FAILED\n"}),
        ("fence-watchdog-dead", {}, "python3 -S -", {"out": "5\n"}, {"out": "65535\n"}),
        ("daemon-respawn-loop", {"daemon": "corosync"}, "ps -o etimes=", {"out": "      7\n"}, {"out": "      0\n"}),
        ("daemon-respawn-loop", {"daemon": "corosync"}, "ps -o etimes=", {"out": "      7\n"}, {"out": ""}),
        ("session-reset", {}, "iscsi_session", {"out": "LOGGED_IN\n"}, {"out": "FAILED\n"}),
        ("dns-gone", {}, "getent hosts", {"out": "4000000\n"}, {"out": "2004000000\n"}),
        (
            "clock-strobe",
            {"period": 0.1},
            "date +%s",
            {"out": lambda: f"{time.time():.6f}"},
            {"out": lambda: f"{time.time() + 60:.6f}"},
        ),
    ],
)
def test_fault_is_healed_only_when_its_effect_is_gone(cluster, name, parameters, part, healed, left):
    fault = make_fault(name, node="rs-01", **parameters)
    for guest in cluster.guests.values():
        guest.answers(part, **healed)
    cluster.guests["rs-01"].answers(part, **left)
    with pytest.raises(FaultError):
        fault.confirm_healed(cluster)
    cluster.guests["rs-01"].answers(part, **healed)
    assert fault.confirm_healed(cluster)


def slow_clock(seconds):
    """Return a correct clock that answers after the given delay."""

    def out():
        time.sleep(seconds)
        return f"{time.time():.6f}"

    return out


def test_drift_is_unconfirmed_if_the_guest_answers_too_slowly(cluster, monkeypatch):
    monkeypatch.setattr(clock, "_DRIFT_TIMEOUT_S", 0.2)
    cluster.guests["rs-01"].answers("date +%s", out=slow_clock(0.02))
    fault = make_fault("clock-drift", node="rs-01", percent=5)
    for confirm in (lambda: fault.confirm(cluster, 0), lambda: fault.confirm_healed(cluster)):
        with pytest.raises(FaultError, match="the drift of the clock of rs-01 is still uncertain"):
            confirm()


def test_offset_is_unconfirmed_if_the_guest_answers_too_slowly(cluster, monkeypatch):
    monkeypatch.setattr(clock, "_MAX_OFFSET_ERROR_S", 0.004)
    cluster.guests["rs-01"].answers("date +%s", out=slow_clock(0.01))
    with pytest.raises(FaultError, match="the clock of rs-01 can't be read"):
        make_fault("clock-step", node="rs-01", seconds=2).confirm(cluster, 0)


def test_clock_is_compared_with_the_run_clock(cluster):
    cluster.clock = FakeClock(now_ns=1_800_000_000_000_000_000)  # in virtual time the date differs from the host's
    cluster.guests["rs-01"].answers("date +%s", out="1800000060.000000")
    assert make_fault("clock-step", node="rs-01", seconds=60).confirm(cluster, 0)["offset_s"] == 60


def test_target_stop_is_seen_by_every_initiator(cluster):
    fault = make_fault("target-stop")
    fault.inject(cluster)
    assert "echo 0 >" in cluster.guests["san-01"].asked[-1]
    cluster.guests["rs-01"].answers("iscsi_session", out="FAILED\n")
    cluster.guests["rs-02"].answers("iscsi_session", out="LOGGED_IN\n")
    with pytest.raises(FaultError):
        fault.confirm(cluster, 0)
    cluster.guests["rs-02"].answers("iscsi_session", out="FREE\n")
    assert fault.confirm(cluster, 0)
    with pytest.raises(FaultError):
        fault.confirm_healed(cluster)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("memory-pressure", {"percent": 0}, "above 0"),
        ("memory-pressure", {"seconds": "1h"}, "to 600"),
        ("io-load", {"workers": 33}, "from 1 to 32"),
        ("disk-full", {"disk": "tmp"}, "not one of logs, service"),
        ("clock-step", {"seconds": 0}, "from 2 to 86400"),
        ("clock-step", {"seconds": 1}, "from 2 to 86400"),
        ("clock-step", {"seconds": "-2000000"}, "-86400"),
        ("clock-drift", {"percent": 11}, "from 2 to 10"),
        ("clock-drift", {"percent": 1}, "from 2 to 10"),
        ("clock-strobe", {"seconds": 2}, "from 3"),
        ("clock-strobe", {"period": 0}, "from 0.1"),
        ("slow-boot", {"seconds": 0}, "from 1"),
        ("packet-hold", {"network": "heartbeat", "period": 9}, "to 5"),
        ("packet-loss-bursts", {"network": "heartbeat", "percent": 90}, "at most 80"),
        ("packet-loss-bursts", {"network": "heartbeat", "percent": 80, "burst": 2}, "at least 4"),
        ("packet-loss-bursts", {"network": "heartbeat", "percent": 70, "burst": 2}, "at least 2.34"),
        ("packet-loss-bursts", {"network": "heartbeat", "burst": 0.5}, "from 1 to 20"),
        ("process-exhaustion", {"seconds": 0}, "from 1"),
    ],
)
def test_out_of_range_parameters_are_refused(name, parameters, message):
    with pytest.raises(FaultError, match=message):
        make_fault(name, node="rs-01", **parameters)


def test_missing_objects_are_errors(cluster):
    with pytest.raises(FaultError, match="no daemon 'cman'"):
        make_fault("daemon-hang", node="rs-01", daemon="cman").inject(cluster)
    with pytest.raises(FaultError, match="no service 'mail'"):
        make_fault("service-hang", node="rs-01", service="mail").inject(cluster)
    with pytest.raises(FaultError, match="no service 'mail'"):
        make_fault("vip-stranger", service="mail").inject(cluster)
    cluster.guests["rs-01"].answers("pkill -SIGSTOP", status=1)
    with pytest.raises(FaultError, match="does not run"):
        make_fault("daemon-hang", node="rs-01", daemon="corosync").inject(cluster)


def test_tick_is_at_its_offset_in_struct_timex():
    import ctypes

    class Timex(ctypes.Structure):
        _fields_ = [
            ("modes", ctypes.c_uint),
            ("offset", ctypes.c_long),
            ("freq", ctypes.c_long),
            ("maxerror", ctypes.c_long),
            ("esterror", ctypes.c_long),
            ("status", ctypes.c_int),
            ("constant", ctypes.c_long),
            ("precision", ctypes.c_long),
            ("tolerance", ctypes.c_long),
            ("tv_sec", ctypes.c_long),
            ("tv_usec", ctypes.c_long),
            ("tick", ctypes.c_long),
        ]

    assert f'pack_into("q", raw, {Timex.tick.offset},' in _SET_TICK_SCRIPT
    assert 'pack_into("I", raw, 0, 0x4000)' in _SET_TICK_SCRIPT


def test_properties_are_set_and_restored(cluster):
    name, value, opposite = "maintenance", "true", "false"
    namespace = {}
    cluster.stack.set_property = namespace.__setitem__
    cluster.stack.property = cluster.stack.original_property = namespace.get
    cluster.stack.delete_property = namespace.pop
    cluster.state = lambda: SimpleNamespace(maintenance=namespace["maintenance-mode"] == value)
    fault = make_fault(name)
    with pytest.raises(FaultError, match="not confirmed"):
        fault.confirm(cluster, 0)
    fault.inject(cluster)
    assert list(namespace.values()) == [value] and fault.confirm(cluster, 0)
    with pytest.raises(FaultError, match="still"):
        fault.confirm_healed(cluster)
    fault.heal(cluster)
    assert list(namespace.values()) == [opposite] and fault.confirm_healed(cluster)
    assert worker_of(cluster, fault) is None


def test_watchdog_fault_needs_an_open_watchdog(cluster):
    with pytest.raises(FaultError, match="no SBD on rs-01 has a watchdog open"):
        make_fault("fence-watchdog-dead", node="rs-01").inject(cluster)
    cluster.topology = load_topology("web-iscsi")
    with pytest.raises(FaultError, match="web-iscsi is not fenced by sbd"):
        make_fault("fence-watchdog-dead", node="rs-01").inject(cluster)


def test_strobe_jumps_ahead_and_back(cluster):
    fault, guest = make_fault("clock-strobe", node="rs-01", seconds=60), cluster.guests["rs-01"]
    readings = itertools.count()

    def poll(condition, within, what, error):
        if not any(condition() for _ in range(8)):
            raise error(what)

    cluster.poll = poll
    for always in (0, 60):
        guest.answers("date +%s.%N", lambda always=always: f"{time.time() + always:.6f}")
        with pytest.raises(FaultError, match="to jump ahead and back"):
            fault.confirm(cluster, 0)
    guest.answers("date +%s.%N", lambda: f"{time.time() + 60 * (next(readings) % 3 == 0):.6f}")
    seen = fault.confirm(cluster, 0)
    assert seen["ahead"] >= 2 and seen["right"] >= 2


def test_fencing_confirms_a_respawn_loop(cluster):
    fault = make_fault("daemon-respawn-loop", node="rs-01", daemon="corosync")
    cluster.guests["rs-01"].answers("corosync", out=MachineError("gone"))
    with pytest.raises(MachineError):
        fault.confirm(cluster, 0)
    cluster.log.record("machine", "rs-01", "power.off", {"why": "fence"})
    assert fault.confirm(cluster, 0)


def test_session_reset_needs_a_connection(cluster):
    cluster.guests["rs-01"].answers("python3 -S -", out="0\n")
    with pytest.raises(FaultError, match="rs-01 has no connection to the target"):
        make_fault("session-reset", node="rs-01").inject(cluster)


@pytest.mark.parametrize("name", ["_STROBE_SCRIPT", "_SHUT_DOWN_SCRIPT", "_TIMEOUT_SCRIPT", "_SET_TICK_SCRIPT"])
def test_scripts_for_the_guest_are_python(name):
    from fenceline.faults.fencing import watchdog
    from fenceline.faults.machine import clock
    from fenceline.faults.storage import iscsi

    source = next(getattr(module, name) for module in (clock, iscsi, watchdog) if hasattr(module, name))
    compile(source, name, "exec")


def test_healing_starts_a_daemon_that_is_not_respawned(cluster):
    heal(cluster, make_fault("daemon-respawn-loop", node="rs-01", daemon="corosync"))
    *_, undo, start = cluster.guests["rs-01"].asked
    assert "kill -KILL -- -$(cat /run/fenceline-respawn-corosync.pid)" in undo
    assert start == "systemctl --no-block start corosync pacemaker"


@pytest.mark.parametrize("slow", [0.0, -3.0])
def test_clock_step_is_relative_to_the_guest_clock(cluster, slow):
    """A guest may take seconds to start the command, so an absolute time would be stale."""
    guest = cluster.guests["rs-01"]
    guest.answers("date +%s.%N", lambda: f"{time.time() + slow:.6f}")
    make_fault("clock-step", node="rs-01", seconds=60).inject(cluster)
    (line,) = [line for line in guest.asked if "clock_settime" in line]
    assert float(line.split()[-1]) == pytest.approx(60 - slow, abs=0.9)  # the required precision of a clock reading


def test_a_logout_may_lose_its_connection_only_with_the_machine(cluster, monkeypatch):
    monkeypatch.setattr("fenceline.faults.storage.iscsi._POWER_OFF_TIMEOUT_S", 0.05)
    fault = make_fault("session-logout", node="rs-01")
    cluster.guests["rs-01"].answers("--logout", status=-1)
    with pytest.raises(FaultError, match="--logout gave -1"):
        fault.inject(cluster)

    def crash() -> str:
        cluster.log.record("power", "rs-01", "power.off", {"why": "crash"})
        return ""

    cluster.guests["rs-01"].answers("--logout", crash, status=-1)
    fault.inject(cluster)
