"""The parts of the simulation that need no kernel: fabric, sockets, agent streams and commands."""

from __future__ import annotations

import base64
import errno
import json
import os
import selectors
import socket
import struct
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.core.errors import ClusterError, HostError, MachineError, Timeout
from fenceline.host import process
from fenceline.machines.drivers import make_driver
from fenceline.machines.network.measurement import Watch
from fenceline.machines.network.sockets import ArpFrames, TcpTo
from fenceline.machines.virtual import console_session, seeded_random, shell
from fenceline.machines.virtual.agent_stream import LineStream
from fenceline.machines.virtual.console_session import CommandChannel, ConsoleSession
from fenceline.machines.virtual.network.capture import PcapFile
from fenceline.machines.virtual.network.fabric import VirtualFabric
from fenceline.machines.virtual.network.host import Host
from fenceline.machines.virtual.time_travel import MESSAGE, TimeTravelClient
from fenceline.model.addressing import address, bmc_address
from fenceline.model.load import load_topology
from tests.machines.virtual.simulation_helpers import (
    Card,
    clock,  # noqa: F401  (a fixture)
    fabric,  # noqa: F401  (a fixture)
)

ROOT = Path(__file__).parents[3]


@pytest.fixture
def cards(fabric):
    return [Card(fabric, node, "service") for node in ("rs-01", "rs-02")]


def test_a_machine_answers_arp_where_its_cable_is_in(fabric, cards, clock):
    assert fabric.answers_arp("rs-01", "service", 2.0)
    cards[0].answers = False
    started_at = clock.now()
    assert not fabric.answers_arp("rs-01", "service", 2.0)
    assert clock.now() - started_at == pytest.approx(2, abs=0.01)


def test_lost_links_are_lost_one_way_and_counted_on_both_ends(fabric, cards, clock):
    watches = [
        Watch(fabric.tap("rs-01", "service"), fabric.mac("rs-01", "service"), fabric.mac("rs-02", "service")),
        Watch(fabric.tap("rs-02", "service"), fabric.mac("rs-01", "service")),
        Watch(fabric.tap("rs-01", "service"), fabric.mac("rs-02", "service")),
    ]

    def talk():
        for _ in range(100):
            cards[0].send()
            cards[1].send()

    assert fabric.count_frames(watches, 1.0, talk) == [100, 100, 100]
    fabric.drop_frames("split", [("service", "rs-01", "rs-02")])
    assert fabric.has_rules("split") and not fabric.has_rules("spl")
    assert fabric.count_frames(watches, 1.0, talk) == [100, 0, 100]
    fabric.remove_rules("split")
    assert not fabric.has_rules("split")
    fabric.drop_frames("some", [("service", "rs-01", "rs-02")], percent=40)
    sent, received, _ = fabric.count_frames(watches, 1.0, talk)
    assert sent == 100 and 40 < received < 80


def test_arp_on_the_wire_is_seen_with_its_time_and_our_own_is_not(fabric, cards, clock):
    wire, cable = fabric.frames("service", ArpFrames()), fabric.frames("service", ArpFrames(), "rs-02")
    assert wire.read() is None and not wire.ready() & selectors.EVENT_READ
    wire.send(b"\xff" * 6 + wire.mac + bytes.fromhex("08060001"))
    clock.sleep(1)
    cards[0].send(body=bytes.fromhex("08060001"))
    cards[0].send()
    cards[1].send(body=bytes.fromhex("08060002"))
    clock.sleep(1)
    frame, when = wire.read()
    assert frame[6:12] == cards[0].mac and when == 10**9
    assert wire.read()[0][6:12] == cards[1].mac and wire.read() is None
    assert cable.read()[0][6:12] == cards[1].mac and cable.read() is None
    wire.close()
    cable.close()
    assert not fabric.switches["service"].taps


def test_frame_filters():
    to_target = bytes(12) + b"\x08\x00\x45" + bytes(8) + b"\x06" + bytes(10) + struct.pack("!HH", 9, 3260)
    assert TcpTo((3260, 2049)).matches(to_target) and not TcpTo((80, 2049)).matches(to_target)
    assert not ArpFrames().matches(to_target) and ArpFrames().matches(bytes(12) + b"\x08\x06")


def test_a_bmc_receives_datagrams_and_replies(fabric, clock):
    bmc_ip = str(bmc_address(fabric.topology, "rs-01"))
    sock, poller = fabric.udp_socket(bmc_ip, 623), clock.poller()
    poller.add(sock, print, selectors.EVENT_READ)
    peer = Host(
        clock.calendar,
        fabric.switches["management"],
        "52:54:00:00:00:77",
        [str(address(fabric.topology, "rs-01", "management"))],
    )
    received = []
    peer.listen(peer.addresses[0], 4000, lambda *what: received.append(what))
    peer.send_datagram(peer.addresses[0], 4000, bmc_ip, 623, b"ping")
    assert poller.poll(5) == [(sock, print)]
    data, client = sock.recvfrom(100, socket.MSG_DONTWAIT)
    assert (data, client[1]) == (b"ping", 4000)
    with pytest.raises(BlockingIOError):
        sock.recvfrom(100, socket.MSG_DONTWAIT)
    sock.sendto(b"pong", client)
    clock.sleep(1)
    assert received == [(bmc_ip, 623, b"pong")]
    poller.close()
    with pytest.raises(HostError, match="no simulated network has the address 10.9.9.9"):
        fabric.udp_socket("10.9.9.9", 623)


def test_a_connection_to_an_absent_host_times_out_in_virtual_time(fabric, clock):
    with fabric.tcp_socket() as sock:
        sock.settimeout(3)
        started_at = clock.now()
        with pytest.raises(TimeoutError):
            sock.connect((str(address(fabric.topology, "rs-01", "service")), 80))
        assert clock.now() - started_at == pytest.approx(3, abs=0.01)
    sock = fabric.tcp_socket()
    assert sock.connect_ex(("203.0.113.1", 80)) == errno.ENETUNREACH


def test_a_poller_is_woken_and_gives_up_in_time(clock):
    poller = clock.poller()
    assert poller.poll(2) == [] and clock.now() == 2
    clock.thread(poller.wake, "waker")
    assert poller.poll(10) == [] and clock.now() == 2


def test_an_agents_line_is_read_as_it_comes_and_ends_with_its_machine(clock):
    stream = LineStream(clock)
    with pytest.raises(BlockingIOError):
        stream.read(10)
    stream.feed(b"tick\n")
    assert stream.read(3) == b"tic" and stream.ready()
    stream.end()
    assert stream.read(10) == b"k\n" and stream.read(10) == b""


def test_a_capture_has_virtual_timestamps_and_rotates_when_full(fabric, cards, clock, tmp_path):
    capture = PcapFile(
        clock.calendar, fabric.switches["service"], tmp_path / "made" / "s.pcap", snap_length=40, size=200
    )
    clock.sleep(1.5)
    for _ in range(4):
        cards[0].send()
    capture.stop()
    capture.stop()
    data = (tmp_path / "made" / "s.pcap0").read_bytes()
    assert struct.unpack_from("<IIII", data, 24) == (1_800_000_001, 500_000_000, 40, 60)
    assert (tmp_path / "made" / "s.pcap1").exists()


class Line:
    """A fake guest end of a command channel."""

    def __init__(self, clock):
        self.output = []
        self.line = CommandChannel(clock, "rs-01", self)
        self.session = ConsoleSession(self.line)

    def write(self, data):
        self.output.append(json.loads(data))

    def answer(self, number, status=0, out=b"", err=b""):
        self.line.feed(
            (
                json.dumps(
                    {
                        "id": number,
                        "status": status,
                        "out": base64.b64encode(out).decode(),
                        "err": base64.b64encode(err).decode(),
                    }
                )
                + "\n"
            ).encode()
        )


def test_a_command_waits_for_the_machine_and_returns_its_result(clock):
    end = Line(clock)
    clock.calendar.at(10**9, lambda: end.line.feed(b'garbage\n{"id": 0}\n'))
    clock.calendar.at(3 * 10**9, lambda: end.answer(1, 0, b"out", b"err"))
    result = end.session.run(["echo", "a b"], text="in")
    assert end.output == [{"id": 1, "command": "echo 'a b'", "input": "in"}]
    assert (result.status, result.out, result.err, result.seconds) == (0, "out", "err", 3)


def test_a_failed_timed_out_or_lost_command_is_reported(clock):
    end = Line(clock)
    with pytest.raises(MachineError, match="its console shell is not ready"):
        end.session.run("true", within=2)
    end.line.feed(b'{"id": 0}\n')
    clock.calendar.after(5, lambda: end.answer(1, 3, err=b"no such thing"))
    with pytest.raises(ClusterError, match="gave 3"):
        end.session.run("false")
    with pytest.raises(Timeout, match="did not end within 4 s"):
        end.session.run("sleep", within=4)
    clock.calendar.after(5, end.line.on_power_off)
    with pytest.raises(MachineError, match="connection was lost"):
        end.session.run("reboot")
    with pytest.raises(Timeout):
        end.session.wait(1)


def test_a_cancelled_command_is_abandoned(clock):
    end = Line(clock)
    end.line.feed(b'{"id": 0}\n')
    with pytest.raises(MachineError, match="`sleep 1000` was cancelled"):
        end.session.run("sleep 1000", within=600, is_cancelled=lambda: clock.now() > 5)
    assert clock.now() < 10


def test_a_machine_that_starts_no_process_is_retried(clock):
    end = Line(clock)
    end.line.feed(b'{"id": 0}\n')
    clock.calendar.after(10**9, lambda: end.answer(1, 126, err=b"can't start new thread"))
    clock.calendar.after(3 * 10**9, lambda: end.answer(2, 0))
    assert end.session.wait(20) == pytest.approx(3)


def test_the_guest_shell_survives_a_failure_to_start_a_thread(monkeypatch):
    near, far = socket.socketpair()

    def refuse(self):
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(shell.threading.Thread, "start", refuse)
    with near, far:
        near.sendall(b'{"id": 1, "command": "true", "input": null}\n{"id": 2, "command": "true", "input": null}\n')
        near.shutdown(socket.SHUT_WR)
        shell.Shell(far.fileno()).run()
        replies = [json.loads(line) for line in near.recv(10000).splitlines()]
    assert [(reply["id"], reply.get("status")) for reply in replies] == [(0, None), (1, 126), (2, 126)]


def test_the_guest_shell_runs_commands(tmp_path):
    """The real program, on a pseudo terminal."""
    import pty

    ours, theirs = pty.openpty()
    import tty

    tty.setraw(theirs)
    program = Path(console_session.__file__).with_name("shell.py")
    process = subprocess.Popen([sys.executable, str(program), os.ttyname(theirs)])
    try:
        with os.fdopen(ours, "rb+", buffering=0) as line:

            def read_output():
                data = b""
                while not data.endswith(b"\n"):
                    data += line.read(1)
                return json.loads(data)

            assert read_output() == {"id": 0}
            for number, command in ((1, "cat; echo err >&2; exit 3"), (2, "echo $LOGNAME")):
                line.write((json.dumps({"id": number, "command": command, "input": "in"}) + "\n").encode())
                replies = read_output()
                expected = (1, 3, b"in", b"err\n") if number == 1 else (2, 0, b"root\n", b"")
                assert (
                    replies["id"],
                    replies["status"],
                    base64.b64decode(replies["out"]),
                    base64.b64decode(replies["err"]),
                ) == expected
    finally:
        process.kill()
        process.wait()
        os.close(theirs)


def test_random_numbers_come_from_the_seed(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path))
    library = seeded_random.seeded_library()
    assert library == seeded_random.seeded_library() and library.parent.parent == tmp_path

    def random_output(seed):
        code = "import ctypes; b = ctypes.create_string_buffer(16); ctypes.CDLL(None).getrandom(b, 16, 0); print(b.raw)"
        environment = {"LD_PRELOAD": str(library), "FENCELINE_SEED": str(seed)}
        return subprocess.run(
            [sys.executable, "-c", code], env=environment, capture_output=True, text=True, check=True
        ).stdout

    assert random_output(1) == random_output(1) != random_output(2)
    assert (
        seeded_random.kernel_seed(1, "rs-01", 1)
        != seeded_random.kernel_seed(1, "rs-01", 2)
        != seeded_random.kernel_seed(2, "rs-01", 1)
    )


def test_a_simulation_stays_on_one_cpu_until_it_ends(fabric, clock):
    before = os.sched_getaffinity(0)
    fabric.create()
    assert len(os.sched_getaffinity(0)) == 1
    fabric.close()
    fabric.close()
    assert os.sched_getaffinity(0) == before


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="one CPU")
def test_a_simulation_chooses_an_unused_cpu(fabric, clock, monkeypatch):
    """Regression: three simulations with even pids shared one CPU while the other was idle."""
    busy_cpu = sorted(os.sched_getaffinity(0))[os.getpid() % len(os.sched_getaffinity(0))]
    other = subprocess.Popen(["sleep", "100"], process_group=0)
    try:
        os.sched_setaffinity(other.pid, {busy_cpu})
        monkeypatch.setattr(os, "listdir", lambda _: [str(other.pid)])
        clock.pin_cpus()
        assert busy_cpu not in os.sched_getaffinity(0)
    finally:
        monkeypatch.undo()
        clock.end()
        other.kill()
        other.wait()


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="one CPU")
def test_zombies_of_an_earlier_simulation_do_not_occupy_a_cpu(fabric, clock, monkeypatch):
    """Regression: a simulation avoided its predecessor's CPU, whose processes had exited but were not yet reaped."""
    free, busy_cpu = sorted(os.sched_getaffinity(0))[:2]
    code = "import os, sys; os.sched_setaffinity(0, {int(sys.argv[1])}); print(flush=True); sys.stdin.read()"
    *ended, other = [
        subprocess.Popen([sys.executable, "-c", code, str(cpu)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for cpu in (free, free, busy_cpu)
    ]
    try:
        for child in (*ended, other):
            child.stdout.readline()
        for child in ended:
            child.stdin.close()
            os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        monkeypatch.setattr(os, "listdir", lambda _: [str(child.pid) for child in (*ended, other)])
        clock.pin_cpus()
        assert os.sched_getaffinity(0) == {free}
    finally:
        monkeypatch.undo()
        clock.end()
        other.stdin.close()
        for child in (*ended, other):
            child.wait()
            child.stdout.close()


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="one CPU")
def test_simulations_that_begin_together_do_not_share_a_cpu():
    """Regression: two pytest workers each looked before the other had chosen, and a suite took twice as long."""
    script = (
        "import os, sys; from fenceline.host.process import pin_to_one_cpu; pids = sys.stdin.readline(); "
        "os.listdir = lambda _: pids.split()  # hide all other processes\n"
        "pin_to_one_cpu(); print(*os.sched_getaffinity(0), flush=True); sys.stdin.readline()"
    )
    simulations = [
        subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        for _ in range(2)
    ]
    try:
        for child in simulations:
            print(*(other.pid for other in simulations), file=child.stdin, flush=True)
        assert len({child.stdout.readline() for child in simulations}) == 2
    finally:
        for child in simulations:
            child.communicate("end\n", timeout=60)


def test_the_machines_on_a_spare_cpu_do_not_drive_other_simulations_onto_the_busy_one(monkeypatch):
    """Regression: beside sixteen nodes, a second simulation shared the first CPU, and took ten times as long."""
    affinities = {1: {0, 1}, 10: {0}} | {pid: {1} for pid in range(11, 19)}
    with monkeypatch.context() as patch:
        patch.setattr(os, "listdir", lambda _: list(map(str, affinities)))
        patch.setattr(os, "sched_getaffinity", affinities.get)
        patch.setattr(os, "getpgid", lambda pid: 10)
        patch.setattr(process, "parent", lambda pid: 1 if pid == 10 else 10)
        patch.setattr(process, "start_time", lambda pid: 1)
        counts = process._pinned_counts({0, 1})
    assert 0 < counts[1] < counts[0]


def test_a_missing_kernel_says_how_to_build_it(monkeypatch, tmp_path):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path))
    with pytest.raises(HostError, match="fenceline kernel build"):
        make_driver("virtual", None)


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="one CPU")
@pytest.mark.parametrize(
    ("name", "side_by_side", "others", "workers"),
    [
        ("web-iscsi", None, 0, None),
        ("web-iscsi", True, 0, True),
        ("web-16", None, 0, True),
        ("web-16", False, 0, None),
        ("web-16", None, 1, False),
    ],
)
def test_many_machines_run_in_parallel_on_the_spare_cpus(clock, monkeypatch, name, side_by_side, others, workers):
    topology, calls = load_topology(name).model_copy(update={"parallel_machines": side_by_side}), []
    monkeypatch.setattr(process, "_pinned_counts", lambda ours: dict.fromkeys(sorted(ours), others))
    monkeypatch.setattr(clock.calendar, "side_by_side", lambda tick, cpus: calls.append(cpus))
    try:
        VirtualFabric(clock, topology, 1).create()
        assert [bool(cpus) for cpus in calls] == ([] if workers is None else [workers])
        assert not any(os.sched_getaffinity(0).intersection(cpus) for cpus in calls)
    finally:
        clock.end()


def test_a_kernel_cannot_truncate_the_memory_that_it_shares_with_the_calendar():
    connection, kernel = socket.socketpair()
    client = TimeTravelClient(1, "node-1", connection, 0, 0, lambda: None)
    client.acknowledge_start(0)
    with kernel:
        memory, log = socket.recv_fds(kernel, MESSAGE.size, 2)[1]
    client.close()
    os.close(log)
    with os.fdopen(memory, "r+b") as file, pytest.raises(PermissionError):
        file.truncate(0)
