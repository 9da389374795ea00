"""Virtual machine resources: the guest program under the host's QEMU, the seed, and the QMP watch."""

from __future__ import annotations

import contextlib
import json
import queue
import re
import shutil
import socket
import subprocess
import threading
from xml.etree import ElementTree as ET

import pytest

from fenceline.applications.seeding import agent_parameters, seed_daemon
from fenceline.applications.virtual_machine import machine
from fenceline.applications.virtual_machine.program import program
from fenceline.applications.virtual_machine.watch import MachineWatch, parse
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import TopologyError, load_topology, parse_topology
from tests.checks import assert_shell, free_port
from tests.clocks import WAIT_TIMEOUT_S, eventually

TOPOLOGY = load_topology("kvm-machines")
GUEST = TOPOLOGY.services["guest-1"]


def http_request(port: int, request: str, within: float = WAIT_TIMEOUT_S) -> str:
    with socket.create_connection(("127.0.0.1", port), within) as sock:
        sock.sendall(request.encode())
        return b"".join(iter(lambda: sock.recv(65536), b"")).decode()


@contextlib.contextmanager
def running(folder, port, *qemu_options, cable=None, drive=""):
    """Run a machine from the disks in ``folder``. Its port 80 is ``port``, or its frames go to the socket ``cable``."""
    disks = [
        f"file={folder / name},format=raw,if=virtio,readonly={readonly}{drive}"
        for name, readonly in (("image", "off"), ("host", "on"))
    ]
    qemu = subprocess.Popen(
        [
            "qemu-system-x86_64",
            "-accel",
            "tcg",
            "-M",
            "pc",
            "-m",
            "32",
            "-nodefaults",
            "-display",
            "none",
            "-netdev",
            f"socket,id=n,fd={cable.fileno()}" if cable else f"user,id=n,hostfwd=tcp:127.0.0.1:{port}-:80",
            "-device",
            "virtio-net-pci,netdev=n,romfile=,rx_queue_size=1024",  # the size that Debian 13's QEMU reports
            "-drive",
            disks[0],
            "-drive",
            disks[1],
            *qemu_options,
        ],
        pass_fds=[cable.fileno()] if cable else [],
    )
    try:
        yield
    finally:
        qemu.kill()
        qemu.wait()


def wait_until(condition) -> None:
    """Wait until ``condition`` holds, ignoring errors while QEMU does not listen yet."""

    def holds():
        with contextlib.suppress(OSError):
            return condition()

    eventually(holds)


@pytest.fixture
def disks(tmp_path):
    if shutil.which("qemu-system-x86_64") is None:
        pytest.skip("there is no QEMU")
    image = bytearray(program().ljust(4 << 20, b"\0"))
    settings = b"10.0.2.15 80 1\n"
    image[100 * 512 : 100 * 512 + len(settings)] = settings
    (tmp_path / "image").write_bytes(image)
    (tmp_path / "host").write_bytes(bytes(512))
    return tmp_path


@pytest.mark.integration
def test_machine_keeps_acknowledged_writes_and_names_its_host(disks):
    port, records = free_port(), []
    for host in ("host-01", "host-02"):
        (disks / "host").write_bytes(f"{host}\n".encode().ljust(512, b"\0"))
        with running(disks, port):
            wait_until(lambda host=host: f"X-Node: {host}\r\n" in http_request(port, "GET / HTTP/1.0\r\n\r\n"))
            for _ in range(100):
                number = len(records) + 1
                assert http_request(port, f"POST /append HTTP/1.0\r\nContent-Length: 3\r\n\r\n{number}").startswith(
                    "HTTP/1.0 200 "
                )
                records.append(f"{number} {host} {(number - 1) % 100 + 1}")
            # more than one packet
            assert http_request(port, "GET /ledger HTTP/1.0\r\n\r\n").partition("\r\n\r\n")[2].splitlines() == records


@pytest.mark.integration
def test_a_request_that_is_retransmitted_after_a_restart_is_not_executed_again(disks):
    from scapy.layers.inet import IP, TCP
    from scapy.layers.l2 import Ether

    def exchange(sock, body=b"", **fields):
        addresses = Ether(src="52:54:00:00:00:01", dst="52:54:00:12:34:56") / IP(src="10.0.2.2", dst="10.0.2.15")
        sock.send(bytes(addresses / TCP(sport=40000, dport=80, **fields) / body))
        while TCP not in (reply := Ether(sock.recv(2048))):
            pass
        return reply[TCP]

    (disks / "host").write_bytes(b"host-01\n".ljust(512, b"\0"))
    flags, acknowledged = [], None
    for _ in range(2):
        ours, theirs = socket.socketpair(type=socket.SOCK_DGRAM)
        with ours, theirs, running(disks, None, cable=theirs):
            ours.settimeout(WAIT_TIMEOUT_S)
            ours.recv(2048)  # it announces its address
            acknowledged = acknowledged or exchange(ours, flags="S", seq=100).seq + 1
            request = b"POST /append HTTP/1.0\r\nContent-Length: 1\r\n\r\n7"
            flags.append(str(exchange(ours, request, flags="PA", seq=101, ack=acknowledged).flags))
    assert flags == ["FPA", "R"]


@pytest.mark.integration
def test_a_slow_read_of_the_ledger_holds_up_no_probe(disks):
    from scapy.layers.inet import IP, TCP
    from scapy.layers.l2 import Ether

    with (disks / "image").open("r+b") as image:
        image.seek(2048 * 512)
        image.writelines(f"{number} host-01 {number}\n".encode().ljust(512, b"\0") for number in range(1, 1001))
    (disks / "host").write_bytes(b"host-01\n".ljust(512, b"\0"))
    addresses = Ether(src="52:54:00:00:00:01", dst="52:54:00:12:34:56") / IP(src="10.0.2.2", dst="10.0.2.15")
    ours, theirs = socket.socketpair(type=socket.SOCK_DGRAM)
    with ours, theirs, running(disks, None, cable=theirs, drive=",throttling.iops-read=10"):
        ours.settimeout(WAIT_TIMEOUT_S)
        ours.recv(2048)  # it announces its address
        for port, path in ((1, "/ledger"), (1, "/ledger"), (2, "/")):
            request = f"GET {path} HTTP/1.0\r\n\r\n".encode()
            ours.send(bytes(addresses / TCP(sport=port, dport=80, flags="PA", seq=101, ack=1) / request))
        replies = [Ether(ours.recv(2048))[TCP] for _ in range(2)]
    assert [reply.dport for reply in replies] == [2, 1]
    assert b"\r\n\r\n1 host-01 1\n2 host-01 2\n" in bytes(replies[1].payload)


def qmp_command(monitor, name: str, arguments=None):
    """Send a QMP command to the socket ``monitor`` and return the result (see QEMU's docs/interop/qmp-spec)."""
    with socket.socket(socket.AF_UNIX) as sock, sock.makefile() as lines:
        sock.settimeout(WAIT_TIMEOUT_S)
        sock.connect(str(monitor))
        sock.sendall(
            json.dumps({"execute": "qmp_capabilities"}).encode()
            + json.dumps({"execute": name, "arguments": arguments or {}}).encode()
        )
        answers = (message for message in map(json.loads, lines) if message.keys() & {"return", "error"})
        return [next(answers), next(answers)][1]["return"]


@pytest.mark.integration
def test_memory_written_during_a_migration_arrives(disks):
    """Regression: without ``empty_tlb``, eight pages were stale after each migration, and QEMU exited."""
    port, old, new = free_port(), disks / "old", disks / "new"
    with (
        running(disks, port, "-qmp", f"unix:{old},server=on,wait=off"),
        running(disks, free_port(), "-qmp", f"unix:{new},server=on,wait=off", "-S", "-incoming", "defer"),
    ):
        wait_until(lambda: http_request(port, "GET / HTTP/1.0\r\n\r\n") and qmp_command(new, "query-status"))
        qmp_command(new, "migrate-incoming", {"uri": f"unix:{disks}/way"})
        # in several rounds
        qmp_command(old, "migrate-set-parameters", {"max-bandwidth": 4_000_000, "downtime-limit": 15})
        qmp_command(old, "migrate", {"uri": f"unix:{disks}/way"})

        def has_arrived() -> bool:
            with contextlib.suppress(TimeoutError):
                http_request(port, "POST /append HTTP/1.0\r\nContent-Length: 1\r\n\r\n1", 0.2)
            return qmp_command(new, "query-status")["status"] == "paused"

        wait_until(has_arrived)
        for monitor in old, new:
            qmp_command(monitor, "pmemsave", {"val": 0, "size": 2 << 20, "filename": f"{monitor}.memory"})
    source_memory, target_memory = (disks / "old.memory").read_bytes(), (disks / "new.memory").read_bytes()
    assert [
        hex(at)
        for at in range(0, len(source_memory), 4096)
        if source_memory[at : at + 4096] != target_memory[at : at + 4096]
    ] == []


def test_only_machine_services_get_the_libvirt_files():
    seed, other = SeedDisk(), SeedDisk()
    for name in TOPOLOGY.services:
        seed_daemon(seed, TOPOLOGY, name)
    seed_daemon(other, load_topology("kvm-ocfs2"), "guest-1")
    assert "/etc/libvirt/hooks/qemu" in seed.files and "/etc/libvirt/hooks/qemu" not in other.files
    assert sum("libvirtd" in line for line in seed.late) == 1  # one for all machines
    assert agent_parameters(TOPOLOGY, "guest-2")["config"] == "/etc/fenceline/machines/guest-2.xml"
    for text in (seed.files["/etc/libvirt/hooks/qemu"][0], "\n".join(seed.setup)):
        assert_shell(text)


def test_each_machine_has_its_own_identity():
    first, second = (
        ET.fromstring(machine.domain_xml(name, TOPOLOGY.services[name])) for name in ("guest-1", "guest-2")
    )
    for path in ("uuid", "name", "devices/interface/mac", "devices/disk/source"):
        assert ET.tostring(first.find(path)) != ET.tostring(second.find(path))
    assert first.find("devices/interface/mac").get("address") == "52:54:01:a8:57:c9"
    assert first.find("devices/disk/source").get("file") == "/srv/images/guest-1.img"


@pytest.mark.parametrize(
    ("service", "change", "words"),
    [
        ("guest-1", {"group": GUEST.model_dump(mode="json", exclude_unset=True)["group"][1:]}, "needs exactly one vip"),
        (
            "guest-1",
            {
                "group": [
                    {"kind": "vip", "address": "192.168.87.201"},
                    {"kind": "daemon", "name": "ledger", "agent": "ocf:heartbeat:VirtualDomain"},
                ]
            },
            "set document_root to the folder of its disk image",
        ),
    ],
)
def test_invalid_machine_service_is_rejected(service, change, words):
    raw = TOPOLOGY.model_dump(mode="json", exclude_unset=True)
    raw["services"][service] |= change
    with pytest.raises(TopologyError, match=re.escape(words)):
        parse_topology(raw, "x")


@pytest.mark.parametrize(
    ("line", "runs"),
    [
        ('{"QMP": {"version": {}}}', None),
        ('{"return": {}}', None),
        ('{"event": "RESUME", "timestamp": {}}', True),
        ('{"return": {"running": false, "status": "inmigrate"}}', False),
        ('{"event": "STOP"}', False),
        ('{"return": {"running": true, "status": "running"}}', True),
        ('{"event": "NIC_RX_FILTER_CHANGED"}', None),
    ],
)
def test_parse_qmp_messages(line, runs):
    assert parse(line) is runs


def test_incoming_machine_counts_as_running_only_after_resume(tmp_path):
    """Also, a machine whose QEMU was killed stops counting as running."""
    reports: queue.Queue[bool] = queue.Queue()

    def report(runs):
        reports.put(runs)
        if not runs:
            raise EOFError  # or the watch would keep reconnecting during later tests

    def watch():
        with contextlib.suppress(EOFError):
            MachineWatch("guest-1", report, str(tmp_path)).run()

    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(tmp_path / "guest-1"))
        server.listen()
        threading.Thread(target=watch, daemon=True).start()
        monitor, _ = server.accept()
        with monitor:
            monitor.sendall(b'{"QMP": {}}\n{"return": {}}\n{"return": {"running": false, "status": "inmigrate"}}\n')
            with pytest.raises(queue.Empty):
                reports.get(timeout=0.2)
            monitor.sendall(b'{"event": "RESUME"}\n')
            assert reports.get(timeout=WAIT_TIMEOUT_S) is True
        assert reports.get(timeout=WAIT_TIMEOUT_S) is False


def test_an_emulated_machine_is_probed_less_often_than_a_process():
    assert (GUEST.probe_interval_s, load_topology("web-iscsi").services["web"].probe_interval_s) == (0.05, None)
