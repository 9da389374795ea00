"""The guest agent: its parsers, its output queue, and the complete program in its own namespaces."""

from __future__ import annotations

import errno
import json
import os
import pty
import queue
import select
import shlex
import shutil
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from fenceline.guest import agent
from fenceline.observe.host import waited_ns
from fenceline.stacks.pacemaker.model import Pacemaker
from tests.clocks import WAIT_TIMEOUT_S

MOUNTINFO = """\
21 1 254:0 / / rw,noatime shared:1 - ext4 /dev/root rw
35 21 8:0 / /srv/www rw,noatime shared:9 - ext4 /dev/disk/by-id/lun\\0401 rw
36 21 0:30 / /srv/my\\040site rw - nfs 10.0.0.1:/x\\134y rw
37 35 8:16 / /srv/www rw - xfs /dev/sdb rw
"""


def listener(port, address="0.0.0.0", inode=7):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    body = struct.pack("!BBBBH2x16s44x", family, 10, 0, 0, port, socket.inet_pton(family, address))
    return struct.pack("=IHHII", 88, 20, 2, 0, 0) + body + struct.pack("=I", inode)


DONE = struct.pack("=IHHIII", 20, 3, 2, 0, 0, 0)


def test_mountinfo():
    mounts = agent.parse_mountinfo(MOUNTINFO, ["/srv/www", "/srv/my site", "/none"])
    assert mounts == {"/srv/www": ("/dev/sdb", "xfs"), "/srv/my site": ("10.0.0.1:/x\\y", "nfs")}
    assert agent.parse_mountinfo(MOUNTINFO, ["/nowhere"]) == {}
    assert agent.parse_mountinfo("35 21 8:0 / /srv/www rw - ext4 /dev/a b rw\n", ["/srv/www"])


@pytest.mark.parametrize("text", ["/dev/sda /srv/www ext4 rw 0 0\n", "35 21 8:0 / /srv/www rw - ext4\n"])
def test_malformed_mountinfo(text):
    with pytest.raises(ValueError):
        agent.parse_mountinfo(text, ["/srv/www"])


def test_a_file_system_is_reported_by_its_uuid_at_any_path_or_none(tmp_path, monkeypatch):
    for name in ("SYSFS", "DEVICES"):
        monkeypatch.setattr(agent, name, str(tmp_path))
    for folder in ("dev/block", "fs/ext4/sdb"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "dev/block/8:16").symlink_to("../../sdb")
    uuid = "01234567-89ab-cdef-0123-456789abcdef"
    subprocess.run(["mkfs.ext4", "-q", "-U", uuid, tmp_path / "sdb", "4M"], check=True)
    root = "21 1 254:0 / / rw - ext4 /dev/root rw\n22 21 254:0 / /srv/www rw - ext4 /dev/root rw\n"
    reports, calls = [], queue.Queue()
    watch = agent.FilesystemWatch(reports.append, lambda *call: calls.put(call))
    watch.set_mounts(agent.parse_block_mounts(root + "37 21 8:16 / /mnt rw - ext4 /dev/alias rw\n", ["/srv/www"]))
    function, *arguments = calls.get(timeout=WAIT_TIMEOUT_S)
    function(*arguments)
    watch.set_mounts(agent.parse_block_mounts(root, ["/srv/www"]))
    watch.check_pathless()
    (tmp_path / "fs/ext4/sdb").rmdir()
    watch.check_pathless()
    assert {report["filesystem"] for report in reports} == {uuid.replace("-", "")}
    changes = [(report["mountpoint"], report["present"]) for report in reports]
    assert changes == [("/mnt", True), ("/mnt", False), ("", True), ("", False)]


def test_the_journal_is_read_and_resumed(tmp_path, monkeypatch):
    entry = {"__CURSOR": "c1", "__MONOTONIC_TIMESTAMP": "2000000", "PRIORITY": "3", "SYSLOG_IDENTIFIER": "shop"}
    variants = [{"MESSAGE": list(b"one\ntwo")}, {"MESSAGE": "Oops", "_TRANSPORT": "kernel"}, {"N_DROPPED": "7"}]
    text = "\n".join(json.dumps(entry | variant) for variant in variants)
    (tmp_path / "journalctl").write_text(f"#!/bin/bash\necho {shlex.quote(text)}\n")
    (tmp_path / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    tail = agent.JournalTail(from_boot=False)
    assert tail.read() == [] and tail.process.wait() == 0
    lines = [Pacemaker.log_format.parse(tail.path, record) for record in tail.read()]
    assert [line.message for line in lines] == ["one", "two", agent.DROP_NOTE.format(7)]
    assert (lines[0].source, lines[0].level, lines[0].clock_s) == ("shop", "error", 2.0)
    assert tail.read() == [] and tail.process.wait() == 0 and "--after-cursor=c1" in tail.process.args


def address_message(kind, ip, index=2, family=socket.AF_INET):
    attributes = struct.pack("=HH4s", 8, 2, socket.inet_aton(ip)) + struct.pack("=HH5s3x", 9, 3, b"eth1\0")
    return struct.pack("=IHHIIBBBBI", 24 + len(attributes), kind, 0, 0, 0, family, 24, 0, 0, index) + attributes


def test_addresses():
    data = (
        address_message(20, "192.168.98.244")
        + address_message(21, "10.0.0.1", 3)
        + address_message(20, "1.1.1.1", family=socket.AF_INET6)
        + struct.pack("=IHHIII", 20, 3, 2, 0, 0, 0)
    )
    assert agent.parse_addresses(data) == [("192.168.98.244", 2, True), ("10.0.0.1", 3, False), None]


def test_malformed_addresses():
    with pytest.raises(ValueError):
        agent.parse_addresses(address_message(20, "192.168.98.244")[:30])


def test_listening():
    assert agent.parse_listening(listener(80) + listener(8080) + DONE, {80, 81, 443}) == ({(80, None)}, True)
    assert agent.parse_listening(listener(81), {80}) == (set(), False)


def ports_in_use(tmp_path, monkeypatch, pipe, listeners: bytes, processes: dict, programs=("mariadbd",)) -> set[int]:
    """Return what the agent sees. ``processes`` is {pid: (name, executable, parent)}, and the first has the socket."""
    monkeypatch.setattr(agent, "PROC", str(tmp_path))
    for pid, (name, executable, parent) in processes.items():
        (tmp_path / f"{pid}/fd").mkdir(parents=True)
        (tmp_path / f"{pid}/stat").write_text(f"{pid} ({name}) S {parent} 0")
        (tmp_path / f"{pid}/exe").symlink_to(f"/usr/sbin/{executable}")
        (tmp_path / f"{pid}/fd/3").symlink_to("socket:[7]" if pid == next(iter(processes)) else "socket:[8]")
    running_agent = agent.Agent({"ports": [80], "programs": {"80": programs} if programs else {}}, pipe[1])
    running_agent._diag.close()
    running_agent._diag = SimpleNamespace(send=len, recv=lambda size: listeners + DONE)
    running_agent.check_ports()
    return running_agent.listening


UNRELATED = {20: ("socat", "socat", 1), 30: ("mariadbd", "mariadbd", 1)}


@pytest.mark.parametrize("address", ["127.0.0.1", "127.0.0.53", "::1", "::ffff:127.0.0.1"])
def test_a_listener_on_loopback_can_be_told_from_the_service(tmp_path, monkeypatch, pipe, address):
    """Regression: an unrelated program on 127.0.0.1:80 of the standby was reported as "nginx ran on two nodes"."""
    assert ports_in_use(tmp_path, monkeypatch, pipe, listener(80, address), UNRELATED) == set()


@pytest.mark.parametrize(
    "processes",
    [
        pytest.param({20: ("mariadbd", "mariadbd", 1)}, id="the application"),
        pytest.param({20: ("mysqld", "mariadbd", 1)}, id="started through a link"),
        pytest.param({20: ("helper", "helper", 10), 10: ("mariadbd", "python3", 1)}, id="its child"),
        pytest.param({1: ("systemd", "systemd", 0)}, id="socket activation"),
        pytest.param({20: ("helper", "helper", 10)}, id="a parent that has just exited"),
        pytest.param({}, id="the kernel"),
    ],
)
def test_a_second_instance_that_listens_only_on_loopback_is_seen(tmp_path, monkeypatch, pipe, processes):
    assert ports_in_use(tmp_path, monkeypatch, pipe, listener(80, "127.0.0.1"), processes) == {80}


@pytest.mark.parametrize("address", ["0.0.0.0", "192.168.98.244", "::", "7f00::1"])
def test_any_program_counts_where_clients_can_reach_it(tmp_path, monkeypatch, pipe, address):
    listeners = listener(80, "127.0.0.1") + listener(80, address)
    assert ports_in_use(tmp_path, monkeypatch, pipe, listeners, UNRELATED) == {80}


def test_any_program_counts_if_the_application_is_not_known(tmp_path, monkeypatch, pipe):
    assert ports_in_use(tmp_path, monkeypatch, pipe, listener(80, "127.0.0.1"), UNRELATED, programs=()) == {80}


def test_malformed_listening_sockets():
    with pytest.raises(ValueError):
        agent.parse_listening(listener(80)[:40], {80})
    refused = struct.pack("=IHHIIi", 20, 2, 0, 0, 0, -errno.ENOENT)
    with pytest.raises(FileNotFoundError, match="CONFIG_INET_DIAG"):
        agent.parse_listening(refused, {80})


def test_the_serial_line():
    assert agent.default_device("processor : 0\nvendor_id : User Mode Linux\n") == "/dev/ttyS0"
    assert agent.default_device("vendor_id : GenuineIntel\n") == "/dev/ttyS1"


@pytest.fixture
def pipe():
    read, write = os.pipe()
    os.set_blocking(read, False)
    os.set_blocking(write, False)
    yield read, write
    os.close(read)
    os.close(write)


def test_a_full_port_never_blocks_and_ticks_go_first(pipe):
    read, write = pipe
    out = agent.Outbox(write)
    for _ in range(20000):
        out.put("tick", {})
    out.put("mount", {"mountpoint": "/srv/www"})
    out.flush()  # would wait for ever if it blocked
    assert out.size <= agent.SOFT_LIMIT + 100
    received = b""
    while out.size:
        received += os.read(read, 1 << 20)
        out.flush()
    received += os.read(read, 1 << 20)
    lines = [json.loads(line) for line in received.splitlines()]
    assert lines[-1]["kind"] == "mount"
    assert not out.lost


def test_an_unread_port_drops_lines_and_reports_it(pipe):
    read, write = pipe
    out = agent.Outbox(write)
    for number in range(20000):
        out.put("mount", {"number": number})
        out.flush()
    assert out.lost
    assert out.size <= agent.HARD_LIMIT
    assert out._lines  # the half-written line is kept intact
    first = os.read(read, 1 << 20)
    out.flush()
    for line in (first + os.read(read, 1 << 20)).splitlines()[:-1]:
        json.loads(line)


def test_a_log_is_followed_through_rotation_and_truncation(tmp_path):
    path = tmp_path / "log"
    path.write_text("old\n")
    tail = agent.LogTail(str(path))
    with path.open("a") as file:
        file.write("one\ntw")
    assert tail.read() == ["one"]
    with path.open("a") as file:
        file.write("o\n")
    path.rename(tmp_path / "log.1")
    path.write_text("three\n")
    assert tail.read() == ["two", "three"]
    path.write_text("4\n")
    assert tail.read() == ["4"]
    missing = agent.LogTail(str(tmp_path / "later"))
    assert missing.read() == []
    (tmp_path / "later").write_text("x" * 4000 + "\n")
    assert missing.read() == ["x" * agent.LOG_LINE_LENGTH + " " + agent.DROP_NOTE.format(1)]


def test_pacemakers_fencing_target_is_reported(tmp_path, pipe):
    _, pattern = Pacemaker.unclean_log
    path = tmp_path / "pacemaker.log"
    path.write_text("")
    running_agent = agent.Agent({"lines": {"unclean": [str(path), pattern]}}, pipe[1])
    head = "Dec 21 08:00:06.100 beta pacemaker-schedulerd[146] "
    path.write_text(
        f"{head}(pe_fence_node) \twarning: Cluster node alpha will be fenced: peer is no longer part of "
        f"the cluster\n{head}(schedule_fencing) \twarning: Scheduling node alpha for fencing\n"
        f"{head}(pe_fence_node) \twarning: Remote node far is unclean: connection is unrecoverable\n"
    )
    running_agent.check_lines()
    assert [json.loads(line) for line in running_agent.out._lines] == [
        {"kind": "unclean", "data": {"target": "alpha", "why": "peer is no longer part of the cluster"}},
        {"kind": "unclean", "data": {"target": "far", "why": "connection is unrecoverable"}},
    ]


@pytest.mark.parametrize(("kind", "is_announced"), [("unclean", True), ("start.begin", False)])
def test_the_watch_for_unclean_nodes_is_announced(tmp_path, pipe, kind, is_announced):
    running_agent = agent.Agent({"lines": {kind: [str(tmp_path / "pacemaker.log"), "x"]}}, pipe[1])
    running_agent.report_all()
    assert ("unclean.watch" in [json.loads(line)["kind"] for line in running_agent.out._lines]) is is_announced


def test_the_begin_of_a_start_or_stop_is_reported(tmp_path, pipe):
    path = tmp_path / "pacemaker.log"
    path.write_text("")
    running_agent = agent.Agent(
        {
            "lines": {
                "stop.begin": [str(path), Pacemaker.stop_log[1]],
                "start.begin": [str(path), Pacemaker.start_log[1]],
            }
        },
        pipe[1],
    )
    head = "Jan 15 08:02:02.348 host-01 pacemaker-execd     [163] (log_execute) \tinfo: executing - rsc:web-resource"
    path.write_text(
        f"{head} action:start call_id:31\n{head} action:monitor call_id:32\n{head} action:stop call_id:41\n"
    )
    running_agent.check_lines()
    assert [json.loads(line) for line in running_agent.out._lines] == [
        {"kind": "start.begin", "data": {"resource": "web-resource"}},
        {"kind": "stop.begin", "data": {"resource": "web-resource"}},
    ]


REGISTERED = """SPC-3 PR Registrations:
iSCSI Node: iqn.2026-01.io.fenceline:web:node1,i,0x00023d000001 Key: 0x00000000ab120001 PRgen: 0x00000001
iSCSI Node: iqn.2026-01.io.fenceline:web:node2,i,0x00023d000001 Key: 0x00000000ab120002 PRgen: 0x00000002
"""
INITIATORS = {f"iqn.2026-01.io.fenceline:web:{node}": node for node in ("node1", "node2")}


def test_registered_keys():
    assert agent.parse_registered(REGISTERED, INITIATORS) == {"node1", "node2"}
    assert agent.parse_registered("SPC-3 PR Registrations:\nNone\n", INITIATORS) == set()
    with pytest.raises(ValueError, match="not a list of registrations"):
        agent.parse_registered("SPC-2 Reservation: iSCSI\n", INITIATORS)


def test_a_preempted_key_is_reported(tmp_path, pipe):
    holder, keys = tmp_path / "res_holder", tmp_path / "res_pr_registered_i_pts"
    running_agent = agent.Agent({"keys": {"disks": {"www": str(tmp_path)}, "initiators": INITIATORS}}, pipe[1])
    running_agent.check_keys()  # the target is still being created
    holder.write_text("No SPC-3 Reservation holder\n")
    keys.write_text("SPC-3 PR Registrations:\nNone\n")
    running_agent.check_keys()
    holder.write_text("SPC-3 Reservation: iSCSI Initiator: iqn.2026-01.io.fenceline:web:node1,i,0x00023d000001\n")
    keys.write_text(REGISTERED)
    running_agent.check_keys()
    keys.write_text("".join(line for line in REGISTERED.splitlines(True) if "node2" not in line))
    running_agent.check_keys()
    running_agent.check_keys()
    reports = [json.loads(line)["data"] for line in running_agent.out._lines]
    assert [(report["node"], report["registered"], report["writes"], report["preempted"]) for report in reports] == [
        ("node1", False, True, False),
        ("node2", False, True, False),
        ("node1", True, True, False),
        ("node2", True, True, False),
        ("node2", False, False, True),
    ]


def test_a_virtual_machine_has_its_address_and_its_port_where_it_runs(pipe, monkeypatch):
    from fenceline.applications.virtual_machine import watch

    monkeypatch.setitem(sys.modules, "machinewatch", watch)  # as the seed puts it beside the agent
    monkeypatch.setattr(watch.MachineWatch, "start", lambda _: None)  # it would outlive the test
    running_agent = agent.Agent({"machines": {"guest-1": {"ip": "192.168.87.201", "port": 8081}}}, pipe[1])

    def take_reports():
        lines = [json.loads(line) for line in running_agent.out._lines]
        running_agent.out._lines.clear()
        return [(line["kind"], line["data"]["present"]) for line in lines if line["kind"] in ("address", "listen")]

    running_agent.report_all()
    assert take_reports() == [("address", False), ("listen", False)]
    running_agent._report_machine("guest-1", True)
    assert take_reports() == [("address", True), ("listen", True)]
    running_agent.report_all()  # report everything again, as after a blocked port
    assert take_reports() == [("address", True), ("listen", True)]


def test_changes_during_a_port_scan_are_reported_first(pipe, monkeypatch):
    """A port and an address are then reported in the order in which they appeared."""
    subject = agent.Agent({"addresses": ["127.0.0.1"], "ports": [1]}, pipe[1])
    monkeypatch.setattr(agent, "parse_listening", lambda _data, _ports: ({(1, None)}, True))
    subject.listening = set()
    subject._request_address_dump()
    subject.check_ports()
    assert [json.loads(line)["kind"] for line in subject.out._lines] == ["address", "listen"]


def test_ports_are_scanned_only_on_kernel_notifications_if_available(pipe, monkeypatch, tmp_path):
    monkeypatch.setattr(agent, "LISTENERS_FILE", str(tmp_path / "listeners"))
    without_reports = agent.Agent({"ports": [1]}, pipe[1])
    (tmp_path / "listeners").touch()
    with_reports = agent.Agent({"ports": [1]}, pipe[1])
    for subject in (without_reports, with_reports):
        subject.check_ports()
    assert without_reports._ports_may_have_changed and not with_reports._ports_may_have_changed
    with_reports._dispatch([(with_reports._listeners, select.POLLPRI)])
    assert with_reports._ports_may_have_changed


class RunningAgent:
    """The agent in network and mount namespaces of its own; its serial port is a pseudo terminal."""

    def __init__(self, tmp_path: Path) -> None:
        self.host, device = pty.openpty()
        self.mountpoint, self.log = tmp_path / "www", tmp_path / "log"
        self.mountpoint.mkdir()
        self.log.write_text("before\n")
        config = tmp_path / "agent.json"
        config.write_text(
            json.dumps(
                {
                    "device": os.ttyname(device),
                    "mountpoints": [str(self.mountpoint)],
                    "ports": [8080],
                    "addresses": ["192.168.98.244"],
                    "logs": {"files": [str(self.log)]},
                    "membership": {"self": "rs-01"},
                }
            )
        )
        program = shutil.copy(agent.__file__, tmp_path)  # as the seed lays them out
        shutil.copy(Pacemaker.membership, tmp_path)
        self.process = subprocess.Popen(
            [
                "unshare",
                "--net",
                "--mount",
                "sh",
                "-c",
                'ip link set lo up; exec "$@"',
                "sh",
                sys.executable,
                "-S",
                program,
                str(config),
            ],
            stderr=subprocess.PIPE,
        )
        os.close(device)
        os.set_blocking(self.host, False)
        self.rest, self.lines = b"", []

    def run(self, *command: str) -> None:
        subprocess.run(["nsenter", "-t", str(self.process.pid), "--net", "--mount", *command], check=True)

    @staticmethod
    def waited() -> float:
        """Return the seconds that this process and its children waited for a host CPU."""
        return sum(waited_ns({"all": [os.getpid()]})["all"].values()) / 1e9

    def wait(self, kind: str, **data) -> float:
        """Read lines up to one of ``kind`` with ``data``. Return the seconds taken, without waits for a host CPU."""
        begin, waited = time.monotonic(), self.waited()
        while time.monotonic() - begin < WAIT_TIMEOUT_S:
            for index, line in enumerate(self.lines):
                if line["kind"] == kind and all(line["data"][key] == value for key, value in data.items()):
                    del self.lines[: index + 1]
                    return time.monotonic() - begin - (self.waited() - waited)
            self.read()
            time.sleep(0.002)
        raise AssertionError(
            f"no {kind} {data}; {self.lines}; {self.process.stderr.read() if self.process.poll() is not None else ''}"
        )

    def read(self) -> None:
        try:
            chunk = os.read(self.host, 65536)
        except OSError:
            return
        assert b"\r" not in chunk, "the port is not raw"
        *complete_lines, self.rest = (self.rest + chunk).split(b"\n")
        self.lines += [json.loads(line) for line in complete_lines]

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.process.stderr.close()
        os.close(self.host)


def soon(within: float, *steps: Callable[[], float]) -> None:
    """Repeat ``steps``, which each return a reporting delay in seconds, until each was once ``within`` the limit.

    The repetition tolerates a host that is busy from time to time.
    """
    best = [float("inf")] * len(steps)
    for _ in range(50):
        best = [min(seconds, step()) for seconds, step in zip(best, steps, strict=True)]
        if max(best) < within:
            return
    raise AssertionError(f"told after {best} s at best")


@pytest.fixture
def running_agent(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("needs root to make namespaces")
    for tool in ("unshare", "nsenter", "ip", "mount"):
        if shutil.which(tool) is None:
            pytest.skip(f"{tool} is not installed")
    running = RunningAgent(tmp_path)
    yield running
    running.close()


def test_without_corosync_there_is_no_quorum(running_agent):
    running_agent.wait("quorum", quorate=False, members=[])
    running_agent.wait("tick")


def test_the_complete_agent(running_agent):
    running_agent.wait("agent.start")
    running_agent.wait("mount", mountpoint=str(running_agent.mountpoint), mounted=False)
    running_agent.wait("listen", port=8080, present=False)
    running_agent.wait("address", ip="192.168.98.244", present=False)
    running_agent.wait("tick")

    def run_and_wait(command: str, kind: str, **data) -> float:
        running_agent.run(*shlex.split(command))
        return running_agent.wait(kind, **data)

    def logged() -> float:
        with running_agent.log.open("a") as file:
            file.write("new\n")
        return running_agent.wait("log.lines", text="new")

    def listened() -> float:
        server = subprocess.Popen(
            [
                "nsenter",
                "-t",
                str(running_agent.process.pid),
                "--net",
                sys.executable,
                "-S",
                "-c",
                "import socket, time; s = socket.create_server(('', 8080)); time.sleep(600)",
            ]
        )
        try:
            running_agent.wait("listen", present=True)
        finally:
            server.kill()
            server.wait()
        return running_agent.wait("listen", present=False)

    soon(
        0.1,
        lambda: run_and_wait(
            f"mount -t tmpfs disk {running_agent.mountpoint}", "mount", mounted=True, source="disk", fstype="tmpfs"
        ),
        lambda: run_and_wait(f"umount {running_agent.mountpoint}", "mount", mounted=False, source="disk"),
    )
    soon(
        0.1,
        lambda: run_and_wait("ip addr add 192.168.98.244/24 dev lo", "address", present=True, device="lo"),
        lambda: run_and_wait("ip addr del 192.168.98.244/24 dev lo", "address", present=False, device="lo"),
    )
    soon(0.1, logged)
    soon(0.3, listened)
    assert running_agent.process.poll() is None


@pytest.mark.parametrize(("length", "end"), [(600, "on fire"), (9000, "[fenceline: 1 lines dropped]")])
def test_the_end_of_a_long_line_can_be_searched_or_counts_as_dropped(length, end):
    [record] = agent.journal_records({"MESSAGE": "x" * length + " on fire", "__MONOTONIC_TIMESTAMP": "1"})
    assert record.endswith(end)


def test_the_leader_is_still_watched_after_the_node_could_start_no_process(monkeypatch):
    call = Mock(side_effect=[0, BlockingIOError(errno.EAGAIN, "fork"), 1, SystemExit])
    monkeypatch.setattr(subprocess, "call", call)
    monkeypatch.setattr(agent, "LEADER_POLL_S", 0)
    reports = []
    with pytest.raises(SystemExit):
        agent.watch_leader("true", reports.append)
    assert [(each["present"], each["timed_out"]) for each in reports] == [(True, False), (False, True), (False, False)]
