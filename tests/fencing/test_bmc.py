"""The virtual BMCs, tested with the tools that clusters use."""

from __future__ import annotations

import contextlib
import os
import select
import shutil
import socket
import subprocess
import threading
from types import SimpleNamespace

import pytest

from fenceline.core.clock import HostClock
from fenceline.core.errors import FencelineError
from fenceline.fencing.bmc import BmcMode
from fenceline.machines.protocol import Power
from fenceline.model.addressing import bmc_address
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.fencing.conftest import MAX_RETRIES

FIRST, OTHER = "rs-01", "rs-02"


class BlockingClock(HostClock):
    """The host's clock, but every sleep lasts until ``proceed`` is set."""

    def __init__(self) -> None:
        super().__init__()
        self.proceed = threading.Event()

    def sleep(self, seconds: float) -> None:
        assert self.proceed.wait(WAIT_TIMEOUT_S)


@pytest.fixture
def later(bench, monkeypatch):
    """Capture the rack's delayed actions. ``seconds`` lists their delays, and ``comes`` runs the next one."""
    due = []
    loop = bench.rack._loop
    monkeypatch.setattr(loop, "later", lambda seconds, action: due.append((seconds, action)))

    class Later:
        seconds = property(lambda self: [seconds for seconds, _ in due])

        def expect_next_event(self) -> None:
            loop.call_soon(due.pop(0)[1])

    return Later()


def test_status_is_right(bench):
    code, out = bench.power(FIRST, "status")
    assert (code, out.strip()) == (0, "Chassis Power is on")
    bench.machines[FIRST].state = Power.OFF
    assert bench.power(FIRST, "status")[1].strip() == "Chassis Power is off"


def test_a_paused_machine_is_on(bench):
    bench.machines[FIRST].state = Power.PAUSED
    assert "is on" in bench.power(FIRST, "status")[1]


def test_off_cuts_the_power_of_this_node_only_and_is_logged(bench):
    assert bench.power(FIRST, "off")[0] == 0
    assert bench.machines[FIRST].calls == ["power_off fence"]
    assert bench.machines[OTHER].calls == []
    assert bench.reported("bmc.request") == [
        (FIRST, {"action": "off", "sender": bench.reported("bmc.request")[0][1]["sender"]})
    ]
    assert bench.reported("bmc.done") == [(FIRST, {"action": "off", "ok": True})]


def test_a_slow_start_delays_neither_the_answer_nor_the_other_bmc(bench):
    bench.machines[FIRST].state = Power.OFF
    bench.machines[FIRST].may_start.clear()
    assert bench.power(FIRST, "on")[0] == 0
    assert bench.power(OTHER, "status")[1].strip() == "Chassis Power is on"
    assert bench.power(FIRST, "status")[1].strip() == "Chassis Power is off"
    bench.machines[FIRST].may_start.set()
    assert bench.machines[FIRST].started.wait(WAIT_TIMEOUT_S)
    bench.log.wait_for(lambda e: e.kind == "bmc.done" and e.data["action"] == "on", WAIT_TIMEOUT_S, "the start")


def test_reset_is_a_cut_and_a_start(bench):
    assert bench.power(FIRST, "reset")[0] == 0
    assert bench.machines[FIRST].started.wait(WAIT_TIMEOUT_S)
    assert bench.machines[FIRST].calls == ["power_off fence", "start"]


def test_a_server_keeps_running_briefly_after_its_bmc_acknowledges(bench, monkeypatch):
    """So two nodes that fence each other at the same time both die."""
    monkeypatch.setattr(bench.rack, "_cut_time_s", 4.0)
    monkeypatch.setattr(bench.log, "clock", BlockingClock())
    assert [bench.power(node, "off")[0] for node in (FIRST, OTHER)] == [0, 0]
    assert "is on" in bench.power(FIRST, "status")[1] and bench.machines[FIRST].calls == []
    bench.log.clock.proceed.set()
    for node in (FIRST, OTHER):
        bench.log.wait_for(
            lambda e, node=node: e.kind == "bmc.done" and (e.node, e.data["action"]) == (node, "off"),
            WAIT_TIMEOUT_S,
            "the cut",
        )
        assert bench.machines[node].calls == ["power_off fence"]


def test_cycle_of_a_machine_that_is_off_is_refused(bench):
    bench.machines[FIRST].state = Power.OFF
    assert bench.power(FIRST, "cycle")[0] != 0
    assert bench.machines[FIRST].calls == []
    assert bench.reported("bmc.done")[-1][1]["ok"] is False


def test_a_driver_failure_is_reported_to_the_client(bench):
    bench.machines[FIRST].broken = True
    assert bench.power(FIRST, "off")[0] != 0
    assert bench.reported("bmc.done") == [(FIRST, {"action": "off", "ok": False, "error": "the driver is gone"})]
    (broken,) = bench.reported("broken")
    assert f"could not switch {FIRST} (off): the driver is gone" in broken[1]["reason"]


def test_a_start_that_fails_after_the_reply_breaks_the_run(bench):
    bench.machines[FIRST].state, bench.machines[FIRST].broken = Power.OFF, True
    assert bench.power(FIRST, "on")[0] == 0
    bench.log.wait_for(lambda e: e.kind == "bmc.done" and not e.data["ok"], WAIT_TIMEOUT_S, "the end of the start")
    (broken,) = bench.reported("broken")
    assert f"could not switch {FIRST} (on)" in broken[1]["reason"]


def test_a_wrong_password_is_refused(bench):
    assert bench.power(FIRST, "off", password="guess", tries=2)[0] != 0
    assert bench.machines[FIRST].calls == []


@pytest.mark.integration
def test_silent_mode_ignores_requests_until_it_ends(bench):
    bench.rack.set_mode(FIRST, BmcMode.SILENT)
    assert bench.power(FIRST, "off", tries=1)[0] != 0
    assert bench.machines[FIRST].calls == []
    assert bench.reported("bmc.request") == []
    assert bench.power(OTHER, "status")[0] == 0
    bench.rack.set_mode(FIRST, BmcMode.NORMAL)
    assert bench.power(FIRST, "status")[0] == 0


def test_wrong_password_mode(bench):
    bench.rack.set_mode(FIRST, BmcMode.WRONG_PASSWORD)
    assert bench.power(FIRST, "off", tries=2)[0] != 0
    assert bench.machines[FIRST].calls == []
    bench.rack.set_mode(FIRST, BmcMode.NORMAL)
    assert bench.power(FIRST, "off")[0] == 0


def test_lying_mode_reports_off_without_cutting_the_power(bench):
    bench.rack.set_mode(FIRST, BmcMode.LIES)
    assert "is on" in bench.power(FIRST, "status")[1]
    assert bench.power(FIRST, "off")[0] == 0
    assert "is off" in bench.power(FIRST, "status")[1]
    assert bench.machines[FIRST].calls == []
    assert (FIRST, {"action": "off", "ok": True, "mode": "lies"}) in bench.reported("bmc.done")
    bench.rack.set_mode(FIRST, BmcMode.NORMAL)
    assert "is on" in bench.power(FIRST, "status")[1]


def test_early_mode_reports_off_at_once_and_cuts_later(bench, later):
    bench.rack.set_mode(FIRST, BmcMode.EARLY(1.5))
    assert bench.power(FIRST, "off")[0] == 0
    assert "is off" in bench.power(FIRST, "status")[1] and bench.machines[FIRST].calls == []
    assert bench.reported("bmc.done")[0] == (FIRST, {"action": "off", "ok": True, "mode": "early"})
    assert bench.power(FIRST, "on")[0] == 0  # like fence_ipmilan: power on as soon as the status is off
    assert "is on" in bench.power(FIRST, "status")[1]
    assert later.seconds == [1.5, 1.5]
    later.expect_next_event()
    eventually(lambda: bench.machines[FIRST].calls == ["power_off fence"], "the cut")
    later.expect_next_event()
    assert bench.machines[FIRST].started.wait(WAIT_TIMEOUT_S)
    assert bench.machines[FIRST].calls == ["power_off fence", "start"]
    assert [data["action"] for _, data in bench.reported("bmc.done")].count("off") == 1
    bench.machines[FIRST].state = Power.OFF
    # Once all acknowledged actions have run, it reports the real state again.
    eventually(lambda: "is off" in bench.power(FIRST, "status")[1])


@pytest.fixture
def buttons(bench):
    """Record whose power button was pressed. A machine in ``obeys`` then switches itself off."""
    pressed, obeys = [], set()

    def press(node):
        pressed.append((node, bench.rack.has_pressed(node)))
        if node in obeys:
            bench.machines[node].state = Power.OFF

    bench.rack._press = press
    yield SimpleNamespace(pressed=pressed, obeys=obeys)
    bench.rack._press = lambda node: None


def test_gentle_mode_lets_the_machine_shut_down(bench, buttons):
    buttons.obeys.add(FIRST)
    bench.rack.set_mode(FIRST, BmcMode.GENTLE(2 * WAIT_TIMEOUT_S))
    assert bench.power(FIRST, "cycle")[0] == 0
    assert bench.machines[FIRST].started.wait(WAIT_TIMEOUT_S)
    assert buttons.pressed == [(FIRST, True)] and not bench.rack.has_pressed(FIRST)


@pytest.mark.integration
def test_gentle_mode_cuts_the_power_of_a_machine_that_ignores_the_button(bench, buttons, monkeypatch):
    monkeypatch.setattr(bench.log, "clock", BlockingClock())
    bench.rack.set_mode(FIRST, BmcMode.GENTLE(1))
    assert bench.power(FIRST, "off")[0] == 0
    assert "is on" in bench.power(FIRST, "status")[1] and bench.machines[FIRST].calls == []
    bench.log.clock.proceed.set()
    bench.log.wait_for(lambda e: e.kind == "bmc.done" and e.data["action"] == "off", WAIT_TIMEOUT_S, "the cut")
    assert bench.machines[FIRST].calls == ["power_off fence"] and buttons.pressed == [(FIRST, True)]


@pytest.mark.integration
def test_a_bmc_on_the_node_supply_is_dead_after_a_power_cut(bench):
    bench.rack.set_mode(FIRST, BmcMode.ON_NODE_SUPPLY)
    assert bench.power(FIRST, "off")[0] == 0  # fencing does not interrupt the supply
    bench.log.record("machine", FIRST, "power.off", {"why": "fence"})
    assert "is off" in bench.power(FIRST, "status")[1]
    assert bench.power(FIRST, "on")[0] == 0 and bench.machines[FIRST].started.wait(WAIT_TIMEOUT_S)
    bench.log.record("machine", FIRST, "power.off", {"why": "power_off"})
    bench.machines[FIRST].state = Power.OFF
    assert bench.power(FIRST, "status", tries=1)[0] != 0
    assert bench.power(OTHER, "status")[0] == 0
    bench.machines[FIRST].state = Power.ON
    assert "is on" in bench.power(FIRST, "status")[1]
    # Regression: a node that was fenced during its boot delay left its BMC dead for good.
    assert bench.power(FIRST, "off")[0] == 0
    assert "is off" in bench.power(FIRST, "status")[1]


@pytest.mark.parametrize("action", ["cycle", "reset", "off"])
def test_leaves_off_mode_never_restores_the_power(bench, action):
    bench.rack.set_mode(FIRST, BmcMode.LEAVES_OFF)
    assert bench.power(FIRST, action)[0] == 0
    assert bench.power(FIRST, "on")[0] == 0
    assert "is off" in bench.power(FIRST, "status")[1]
    assert bench.machines[FIRST].calls == ["power_off fence"]


@pytest.mark.integration
def test_slow_mode_acts_once_and_does_not_delay_other_bmcs(bench, later, monkeypatch):
    bench.rack.set_mode(FIRST, BmcMode.SLOW(3))
    endpoint, received = bench.rack._devices[FIRST].endpoint, []
    receive = endpoint.receive
    monkeypatch.setattr(endpoint, "receive", lambda: (received.append(1), receive()))
    client = subprocess.Popen(
        bench.fabric.command(
            [
                "ipmitool",
                "-I",
                "lanplus",
                "-H",
                str(bmc_address(bench.topology, FIRST)),
                "-U",
                "fenceline",
                "-E",
                "-N",
                "1",
                "-R",
                str(MAX_RETRIES),
                "chassis",
                "power",
                "off",
            ]
        ),
        env={"IPMI_PASSWORD": "secret", "PATH": os.environ["PATH"]},
        stdout=subprocess.PIPE,
    )
    eventually(lambda: later.seconds == [3], "the request")
    before = len(received)
    assert bench.power(OTHER, "status")[0] == 0 and bench.machines[FIRST].calls == []
    eventually(lambda: len(received) > before, "ipmitool to ask again, after a second")
    later.expect_next_event()
    client.communicate(timeout=WAIT_TIMEOUT_S)
    assert client.returncode == 0
    assert later.seconds == []  # it was the same request
    assert bench.machines[FIRST].calls == ["power_off fence"]


def test_wired_to_the_wrong_node(bench):
    bench.rack.set_mode(FIRST, BmcMode.WRONG_NODE(OTHER))
    assert bench.power(FIRST, "off")[0] == 0
    assert bench.machines[FIRST].calls == []
    assert bench.machines[OTHER].calls == ["power_off fence"]


def test_a_mode_for_a_node_without_a_bmc_is_refused(bench):
    with pytest.raises(FencelineError, match="san-01.*has no BMC"):
        bench.rack.set_mode("san-01", BmcMode.SILENT)
    with pytest.raises(FencelineError, match="nobody"):
        bench.rack.set_mode(FIRST, BmcMode.WRONG_NODE("nobody"))


def test_malformed_packets_are_ignored(bench):
    with bench.fabric.entered():
        sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    address = (str(bmc_address(bench.topology, FIRST)), 623)
    with sock:
        for noise in (
            b"",
            b"x",
            b"\x06\x00\xff\x07" + b"\x06" * 20,
            b"\x06\x00\xff\x07\x06\x10" + bytes(12),
            b"\x06\x00\xff\x07\x06\x12" + bytes(40),
            b"\x06\x00\xff\x06\x00\x00\x11\xbe\x80\x00\x00\x00",
        ):
            sock.sendto(noise, address)
    assert bench.power(FIRST, "status")[0] == 0
    assert not bench.reported("broken")


class Relay:
    """Sends what arrives at a port of the fabric's loopback on to a BMC, always from the same source port."""

    def __init__(self, bench) -> None:
        with bench.fabric.entered():
            self.inside = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self.outside = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.inside.bind(("127.0.0.1", 0))
        self.outside.bind(("0.0.0.0", 0))
        self.port = self.inside.getsockname()[1]
        self.bmc, self.client, self.ended = ("", 0), ("", 0), False
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self) -> None:
        while not self.ended:
            for sock in select.select([self.inside, self.outside], [], [], 0.1)[0]:
                packet, peer = sock.recvfrom(4096)
                if sock is self.inside:
                    self.client = peer
                    self.outside.sendto(packet, self.bmc)
                else:
                    self.inside.sendto(packet, self.client)

    def close(self) -> None:
        self.ended = True
        self.thread.join()
        self.inside.close()
        self.outside.close()


def test_one_source_port_for_two_bmcs_does_not_mix_them_up(bench):
    """Ephemeral ports are reused, and a client that died leaves its session open."""
    with contextlib.closing(Relay(bench)) as relay:
        for node, action in ((FIRST, "status"), (OTHER, "off"), (FIRST, "status"), (OTHER, "status")):
            relay.bmc = (str(bmc_address(bench.topology, node)), 623)
            done = subprocess.run(
                bench.fabric.command(
                    [
                        "ipmitool",
                        "-I",
                        "lanplus",
                        "-H",
                        "127.0.0.1",
                        "-p",
                        str(relay.port),
                        "-U",
                        "fenceline",
                        "-E",
                        "-N",
                        "1",
                        "-R",
                        str(MAX_RETRIES),
                        "chassis",
                        "power",
                        action,
                    ]
                ),
                env={"IPMI_PASSWORD": "secret", "PATH": os.environ["PATH"]},
                capture_output=True,
                text=True,
                timeout=WAIT_TIMEOUT_S,
                check=False,
            )
            assert done.returncode == 0, done.stderr
    assert bench.machines[FIRST].calls == []
    assert bench.machines[OTHER].calls == ["power_off fence"]
    assert [node for node, _ in bench.reported("bmc.request")] == [FIRST, OTHER, FIRST, OTHER]


def test_fence_ipmilan_reboots(bench):
    if shutil.which("fence_ipmilan") is None:
        pytest.skip("fence_ipmilan is not installed")
    done = subprocess.run(
        bench.fabric.command(
            [
                "fence_ipmilan",
                "--lanplus",
                "-a",
                str(bmc_address(bench.topology, FIRST)),
                "-l",
                "fenceline",
                "-p",
                "secret",
                "-o",
                "reboot",
                "--power-wait",
                "0",
                "--power-timeout",
                "60",
                "--shell-timeout",
                "60",
                "--login-timeout",
                "60",
            ]
        ),
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert bench.machines[FIRST].calls == ["power_off fence", "start"]
