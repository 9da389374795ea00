"""The contract of ``machines.protocol.Machine``, tested on UML, libvirt, virtual time and the other tests' fake.

A stub program replaces the UML kernel, in virtual time too, and a few bytes of real-mode code replace QEMU's. Each
writes "B" to its console when it has booted, and then writes to its agent's line for as long as it executes.
"""

from __future__ import annotations

import itertools
import os
import shutil
import signal
import stat
import subprocess
import sys
import tempfile
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import MachineError
from fenceline.host import process, rootless
from fenceline.journal.journal import Journal, open_entries
from fenceline.machines.protocol import DriverContext, Power
from fenceline.machines.uml.driver import UmlDriver
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.driver import VirtualDriver
from fenceline.machines.virtual.kernel_build import VirtualKernel
from fenceline.machines.virtual.network.fabric import VirtualFabric
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from tests.clocks import WAIT_TIMEOUT_S
from tests.fabrics import skip_unless
from tests.fakes import FakeMachine, fake_image
from tests.machines.contract_helpers import (
    DOMAIN_TYPE,
    NETWORK,
    NODE,
    fabric,  # noqa: F401  (a fixture)
    libvirt_rig,  # noqa: F401  (a fixture)
    spec,
)

pytestmark = pytest.mark.integration

#: Two processes in one group, each writing the time to the agent's line. A panic kills them.
UML_KERNEL = """#!/usr/bin/python3 -S
import os, shutil, socket, sys, threading, time
shutil.rmtree("uml", ignore_errors=True)
os.mkdir("uml")
mconsole = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
mconsole.bind("uml/mconsole")
threading.Thread(target=lambda: b"sysrq c" in mconsole.recv(4096) and os._exit(1)).start()
print("B", flush=True)
line = next(int(word.rpartition(":")[2]) for word in sys.argv if word.startswith("ssl0=null,fd:"))
os.fork()
while True:
    os.write(line, b"%d\\n" % time.monotonic_ns())
    time.sleep(0.002)
"""
#: The same in virtual time: it requests a turn every 2 ms, and writes the time to its first console through vhost-user.
#: It runs no commands, so it does not panic by itself.
VIRTUAL_KERNEL = """#!/usr/bin/python3 -S
import mmap, os, socket, struct, sys, time
print("B", flush=True)
if not os.fork():
    time.sleep(600)
def connected(path):
    made = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    made.connect(path)
    return made
_, number, path = next(word for word in sys.argv if word.startswith("time-travel=")).split(":")
console = next(word for word in sys.argv if word.startswith("virtio_uml.device=") and word.endswith(":3"))
calendar, message = connected(path), struct.Struct("<IIQ")
calendar.sendall(message.pack(1, 1, int(number)))
data, fds, _, _ = socket.recv_fds(calendar, message.size, 2)
words = memoryview(mmap.mmap(fds[0], 0)).cast("Q")
mine = (4096 + 128 * message.unpack(data)[2]) // 8
device, header = connected(console.split("=")[1][:-2]), struct.Struct("<III")
def tell(request, payload=b"", fds=()):
    socket.send_fds(device, [header.pack(request, 9, len(payload)) + payload], fds)
    return device.recv(4096)[header.size:]
memfd = os.memfd_create("guest", os.MFD_ALLOW_SEALING)
os.ftruncate(memfd, 1 << 16)
memory = mmap.mmap(memfd, 1 << 16)
tell(2, tell(1))
tell(16, tell(15))
tell(5, struct.pack("<IIQQQQ", 1, 0, 0, 1 << 16, 0, 0), [memfd])
for ring in (0, 1):
    tell(8, struct.pack("<II", ring, 64))
    tell(10, struct.pack("<II", ring, 0))
    tell(9, struct.pack("<IIQQQQ", ring, 0, 4096 * ring, 4096 * ring + 2048, 4096 * ring + 1024, 0))
    tell(18, struct.pack("<II", ring, 1))
memory[4096 + 1024] = 1  # no interrupt
count = 0
while True:
    said = b"%d\\n" % words[2]
    memory[32768:32768 + len(said)] = said
    struct.pack_into("<QIHH", memory, 4096, 32768, len(said), 0, 0)
    count += 1
    struct.pack_into("<H", memory, 4096 + 1024 + 2, count % 65536)
    tell(35, struct.pack("<II", 1, 0))
    words[mine + 1], words[mine] = words[2] + 2000000, 1 << 32 | 1
    calendar.sendall(message.pack(3, 2, 0))
    while message.unpack(calendar.recv(message.size))[0] != 6:
        pass
    words[mine] = 1
"""


class MachineRig:
    """One machine, its events and its guest's output, on ``clock``. ``has_guest`` is false if it runs no guest."""

    def __init__(self, has_guest: bool, clock=HOST_CLOCK) -> None:
        self.has_guest, self.clock = has_guest, clock
        self.reported: list[tuple[str, str, int, dict]] = []
        self.machine = None
        self.driver = None
        self._stream: int | None = None
        self._output = b""

    def listen(self, *event) -> None:
        self.reported.append(event)

    def events_of(self) -> list[str]:
        return [kind for _, kind, _, _ in self.reported]

    def stamp(self, kind: str) -> int:
        """Return the time of the last event of ``kind``."""
        return [stamp for _, event_kind, stamp, _ in self.reported if event_kind == kind][-1]

    def start(self) -> None:
        self.machine.start()
        self.follow()

    def follow(self) -> None:
        """Open the guest's agent stream since the last start."""
        self.close_stream()
        if self.has_guest:
            self._stream = self.machine.agent_stream()

    def close_stream(self) -> None:
        if self._stream is not None:
            self._stream.close()
        self._stream, self._output = None, b""

    def read(self) -> bytes | None:
        """Return all data that has arrived, or None at the end of the stream."""
        while True:
            try:
                chunk = self._stream.read(2**20)
            except BlockingIOError:
                return self._output
            if not chunk:
                return None
            self._output += chunk

    def executes(self) -> None:
        """Wait for new output from the guest."""
        if self.has_guest:
            before = len(self.read())
            self.until(lambda: len(self.read()) > before)

    def assert_silent(self) -> None:
        """Check that the guest is silent for a while. Earlier output may still be in transit."""

        def is_silent() -> bool:
            before = self.read()
            self.clock.sleep(0.3)
            return self.read() == before

        if self.has_guest:
            self.until(is_silent)

    def output_times(self) -> list[int]:
        """Return the times at which the guest wrote, if it knows them. Drain the stream first."""
        return [int(line) for line in self._output.split(b"\n")[:-1] if line.isdigit()]

    def until(self, condition, within: float = WAIT_TIMEOUT_S) -> None:
        deadline = self.clock.now() + within
        while not condition():
            assert self.clock.now() < deadline, "did not happen"
            self.clock.sleep(0.005)


def script(path: Path, text: str) -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(path.stat().st_mode | stat.S_IXUSR)
    return path


@pytest.fixture
def virtual_rig():
    """A powered-off machine in virtual time."""
    if shutil.which("gcc") is None:
        pytest.skip("gcc is not installed")
    folder = Path(tempfile.mkdtemp(prefix="fl-", dir="/dev/shm"))  # short, for sockets
    clock = VirtualClock(seed=5)
    fabric = VirtualFabric(clock, load_topology("web-iscsi"), seed=5)
    journal = Journal(folder / "journal.jsonl")
    environment = MachineRig(True, clock)
    try:
        (folder / "rootfs.ext4").write_bytes(bytes(2**20))
        kernel = script(folder / "linux", VIRTUAL_KERNEL)
        environment.driver = VirtualDriver(
            DriverContext(
                SimpleNamespace(rootfs=folder / "rootfs.ext4"), fabric, journal, environment.listen, folder, clock
            ),
            VirtualKernel(kernel, "7.2", "k"),
        )
        environment.machine = environment.driver.create(spec(folder, fabric))
        yield environment
        environment.machine.close()
    finally:
        fabric.close()
        journal.close(remove=True)
        shutil.rmtree(folder)


@pytest.fixture(params=["uml", "libvirt", "virtual", "fake"])
def rig(request, tmp_path):
    if request.param == "virtual":
        environment = request.getfixturevalue("virtual_rig")
        yield environment
        environment.close_stream()
        return
    environment = MachineRig(request.param != "fake")
    if request.param == "fake":
        log = EventLog()
        log.listeners.append(lambda event: environment.listen(event.node, event.kind, event.t_ns, event.data))
        environment.machine = FakeMachine(NODE, load_topology("web-iscsi"), log)
        environment.machine.state = Power.OFF
        yield environment
    elif request.param == "uml":
        fabric = request.getfixturevalue("fabric")
        skip_unless("uml_mconsole")
        (tmp_path / "rootfs.ext4").touch()
        script(tmp_path / "uml" / "linux.uml", UML_KERNEL)
        image = fake_image(tmp_path, uml_is_seccomp=False)
        environment.driver = UmlDriver(DriverContext(image, fabric, fabric._journal, environment.listen, tmp_path))
        environment.machine = environment.driver.create(spec(tmp_path, fabric))
        yield environment
        environment.machine.close()
    else:
        shared = request.getfixturevalue("libvirt_rig")
        shared.listen, environment.driver = environment.listen, shared.driver
        environment.machine = shared.driver.create(spec(tmp_path, shared.fabric))
        yield environment
        environment.machine.close()
        # The next test's machine has the same name, and does not know about this one.
        environment.until(lambda: not environment.machine.host.connection.listAllDomains())
    environment.close_stream()


@pytest.mark.parametrize("rig", ["uml", "libvirt", "virtual"], indirect=True)
@pytest.mark.parametrize("operation", ["start", "power_off"])
def test_ctrl_c_while_the_power_changes_leaves_nothing_to_reap(rig, operation, monkeypatch):
    journal = rig.machine.context.journal
    before = open_entries(journal.path)
    if operation == "power_off":
        rig.start()
    owner, name = (journal, "_write") if operation == "start" else (rig.machine, "_cut_power")
    original = getattr(owner, name)

    def interrupted(*arguments):
        setattr(owner, name, original)
        result = original(*arguments)
        signal.raise_signal(signal.SIGTERM)
        return result

    monkeypatch.setattr(owner, name, interrupted)
    handler = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            getattr(rig.machine, operation)()
    finally:
        signal.signal(signal.SIGTERM, handler)
    rig.machine.power_off()
    assert [entry for entry in open_entries(journal.path) if entry.id not in journal.undone] == before


def test_a_machine_is_off_until_it_is_started(rig):
    assert rig.machine.power() is Power.OFF and rig.reported == []
    before = rig.clock.now_ns()
    rig.start()
    after = rig.clock.now_ns()
    assert rig.machine.power() is Power.ON and rig.events_of() == ["power.on"]
    assert before <= rig.stamp("power.on") <= after
    rig.executes()
    assert all(rig.stamp("power.on") <= output_ns for output_ns in rig.output_times())  # before that it did not execute


@pytest.mark.parametrize("rig", ["libvirt"], indirect=True)
def test_qemu_uses_kvm_only_for_that_domain_type(rig):
    rig.start()
    (pid,) = rig.machine.processes()
    assert f"-accel\0{'kvm' if DOMAIN_TYPE == 'kvm' else 'tcg'}\0" in cmdline(str(pid))


@pytest.mark.parametrize("rig", ["libvirt"], indirect=True)
def test_a_qemu_that_dies_with_its_launcher_leaves_no_zombies(rig):
    rig.start()
    group = os.getpgid(*rig.machine.processes())
    members = process.group_members(group)
    process.kill_group(group)
    rig.until(lambda: not any(Path(f"/proc/{pid}").exists() for pid in members))


def test_the_emulator_is_where_the_apparmor_profile_of_libvirtd_allows_scripts(libvirt_rig):
    assert libvirt_rig.driver._daemon.emulator.is_relative_to("/etc/libvirt/hooks")


def test_qemu_starts_in_a_user_namespace(tmp_path):
    skip_unless("ip", "nft", "libvirtd", "qemu-system-x86_64", "qemu-img")
    if obstacles := rootless.obstacles():
        pytest.skip(obstacles[0])
    test = f"{__file__}::{test_qemu_uses_kvm_only_for_that_domain_type.__name__}"
    subprocess.run(
        rootless.in_user_namespace([sys.executable, "-m", "pytest", test, f"--basetemp={tmp_path.parent / 'u'}"]),
        env={"PATH": os.environ["PATH"], rootless.INSIDE_VARIABLE: "1"},
        timeout=WAIT_TIMEOUT_S,
        check=True,
    )


def test_a_running_machine_cannot_be_started_again(rig):
    rig.start()
    with pytest.raises(MachineError, match="rs-01 is running already"):
        rig.machine.start()
    rig.machine.pause()
    with pytest.raises(MachineError, match="rs-01 is running already"):
        rig.machine.start()
    assert rig.events_of() == ["power.on", "power.paused"]


def test_a_power_cut_stops_the_guest(rig):
    rig.start()
    rig.executes()
    before = rig.clock.now_ns()
    stamp = rig.machine.power_off("fence")
    assert before <= stamp <= rig.clock.now_ns() and rig.machine.power() is Power.OFF
    assert rig.reported[-1][1:] == ("power.off", stamp, {"why": "fence"})
    if rig.has_guest:
        rig.until(lambda: rig.read() is None)  # its stream ends with it
        assert all(output_ns <= stamp for output_ns in rig.output_times())  # after that nothing executed
    assert rig.machine.power_off("again") == stamp and rig.events_of() == ["power.on", "power.off"]


def test_a_paused_guest_does_not_execute_until_resumed(rig):
    rig.start()
    rig.executes()
    rig.machine.pause()
    assert rig.machine.power() is Power.PAUSED
    rig.assert_silent()
    assert all(output_ns <= rig.stamp("power.paused") for output_ns in rig.output_times())
    rig.machine.pause()
    rig.machine.resume()
    assert rig.machine.power() is Power.ON
    rig.executes()
    slept = (rig.stamp("power.paused"), rig.stamp("power.resumed"))
    assert not [output_ns for output_ns in rig.output_times() if slept[0] < output_ns < slept[1]]
    rig.machine.resume()
    assert rig.events_of() == ["power.on", "power.paused", "power.resumed"]


def test_the_power_of_a_paused_machine_can_be_cut(rig):
    rig.start()
    rig.machine.pause()
    rig.machine.power_off()
    assert rig.machine.power() is Power.OFF
    rig.start()
    assert rig.machine.power() is Power.ON
    rig.executes()


def test_a_reset_is_a_power_cut_and_a_start(rig):
    rig.start()
    rig.executes()
    rig.machine.reset("fence")
    assert rig.machine.power() is Power.ON
    assert [(kind, data) for _, kind, _, data in rig.reported] == [
        ("power.on", {}),
        ("power.off", {"why": "fence"}),
        ("power.on", {}),
    ]
    if rig.has_guest:
        rig.until(lambda: rig.read() is None)
    rig.follow()
    rig.executes()
    if rig.has_guest:
        rig.until(lambda: rig.machine.spec.console.read_text().count("B") == 2)  # one file across all boots


def test_only_a_machine_that_is_off_can_be_reinstalled(rig, tmp_path):
    (tmp_path / "newer.ext4").write_bytes(b"newer".ljust(2**20, b"\0"))
    present = getattr(rig.machine, "image", SimpleNamespace())
    newer = SimpleNamespace(**vars(present) | {"rootfs": tmp_path / "newer.ext4", "folder": tmp_path})
    rig.start()
    with pytest.raises(MachineError, match="rs-01 is running: its system can't be replaced"):
        rig.machine.reinstall(newer)
    rig.machine.power_off()
    if isinstance(rig.driver, UmlDriver):  # a real kernel creates this file
        (tmp_path / NODE / "root.cow").touch()
    rig.machine.reinstall(newer)
    assert rig.machine.image is newer and not list(tmp_path.glob(f"{NODE}/root.*"))
    if rig.clock is not HOST_CLOCK:
        assert rig.machine.disk(0).medium.read(0, 5) == b"newer"
    rig.start()
    rig.executes()


def test_a_panic_stops_the_guest(rig):
    rig.start()
    rig.executes()
    if rig.has_guest:
        rig.until(lambda: "B" in rig.machine.spec.console.read_text())
    rig.machine.panic()
    assert rig.machine.power() is Power.OFF and rig.reported[-1][1] == "power.off"
    assert rig.reported[-1][3] == {"why": "panic"}
    if rig.has_guest:
        rig.until(lambda: rig.read() is None)
        assert all(output_ns <= rig.stamp("power.off") for output_ns in rig.output_times())
    rig.start()
    rig.executes()
    assert rig.events_of() == ["power.on", "power.off", "power.on"]


def test_a_panic_is_reported_while_the_console_still_waits_for_a_reply(rig, monkeypatch):
    """Otherwise the node would seem to hold its address for seconds after the takeover."""
    if not hasattr(rig.machine, "_sysrq"):
        pytest.skip("only uml has this console")
    rig.start()
    rig.until(lambda: "B" in rig.machine.spec.console.read_text())
    seen = []

    def console(letter):
        os.kill(rig.machine.processes()[0], signal.SIGKILL)
        rig.until(lambda: "power.off" in rig.events_of())
        seen.append(letter)

    monkeypatch.setattr(rig.machine, "_sysrq", console)
    rig.machine.panic()
    assert seen == ["c"]


def test_a_paused_machine_cannot_panic(rig):
    rig.start()
    rig.machine.pause()
    with pytest.raises(MachineError, match="rs-01 is paused: it can't panic"):
        rig.machine.panic()
    assert rig.machine.power() is Power.PAUSED


@pytest.mark.parametrize("action", ["pause", "resume", "panic"])
def test_operations_on_a_machine_that_is_off_fail(rig, action):
    with pytest.raises(MachineError, match="rs-01 is off"):
        getattr(rig.machine, action)()
    assert rig.machine.power() is Power.OFF and rig.reported == []


def test_cables_can_be_unplugged_and_plugged_in(rig):
    cable, other = rig.machine.link(NETWORK), rig.machine.link("heartbeat")
    rig.start()
    cable.down()
    cable.down()
    assert not cable.is_up() and other.is_up()
    rig.machine.reset()
    assert not cable.is_up() and other.is_up()  # cutting twice is harmless
    cable.up()
    cable.up()
    assert cable.is_up() and other.is_up()
    link_events = [(kind, data) for _, kind, _, data in rig.reported if kind.startswith("link")]
    assert [link_events[0], link_events[-1]] == [("link.down", {"network": NETWORK}), ("link.up", {"network": NETWORK})]
    with pytest.raises(MachineError, match="rs-01 is not plugged into storage-2"):
        rig.machine.link("storage-2")


def test_timestamps_never_go_back(rig):
    begin = rig.clock.now_ns()
    rig.start()
    for step in (
        rig.machine.pause,
        rig.machine.resume,
        rig.machine.reset,
        rig.machine.pause,
        rig.machine.power_off,
        rig.machine.start,
        rig.machine.power_off,
    ):
        step()
    stamps = [begin, *(stamp for _, _, stamp, _ in rig.reported), rig.clock.now_ns()]
    assert all(earlier <= later for earlier, later in itertools.pairwise(stamps))
    assert rig.events_of() == [
        "power.on",
        "power.paused",
        "power.resumed",
        "power.off",
        "power.on",
        "power.paused",
        "power.off",
        "power.on",
        "power.off",
    ]


def with_boot_delay(rig, seconds: float) -> None:
    """Recreate the machine with a boot delay of ``seconds``, after one earlier boot."""
    rig.machine.close()
    rig.machine = rig.driver.create(replace(rig.machine.spec, boot_time=seconds))
    rig.machine.start()
    assert rig.events_of() == ["power.on"], "the first time is not held"
    rig.machine.power_off()
    rig.reported.clear()


@pytest.mark.parametrize("rig", ["uml", "libvirt", "virtual"], indirect=True)
def test_a_boot_delay_postpones_the_start(rig):
    with_boot_delay(rig, 0.3)
    before = rig.clock.now_ns()
    with rig.machine.lock:  # keeps the delayed start from running during the check
        rig.machine.start()
        assert rig.machine.power() is Power.ON, "as its fencing device says"
        assert rig.events_of() == []
        with pytest.raises(MachineError, match="running already"):
            rig.machine.start()
    rig.until(lambda: rig.events_of() == ["power.on"])
    assert rig.stamp("power.on") - before >= 0.3e9
    with rig.machine.lock:
        rig.machine.reset()
        assert rig.events_of() == ["power.on", "power.off"] and rig.machine.power() is Power.ON
    rig.until(lambda: rig.events_of()[2:] == ["power.on"])


@pytest.mark.parametrize("rig", ["uml", "libvirt", "virtual"], indirect=True)
def test_a_power_cut_cancels_the_boot_delay(rig):
    with_boot_delay(rig, 600)
    rig.machine.start()
    rig.machine.power_off("fence")
    assert rig.machine.power() is Power.OFF and rig.events_of() == [], "nothing had executed"
    rig.machine.start()
    assert rig.machine.power() is Power.ON
    rig.machine.close()
    assert rig.machine.power() is Power.OFF and rig.events_of() == []


@pytest.mark.parametrize("rig", ["uml", "libvirt", "virtual"], indirect=True)
def test_a_watchdog_resets_a_machine_that_hangs(rig):
    rig.start()
    rig.reported.clear()
    with rig.machine.lock:  # keeps a busy host from triggering the watchdog
        rig.machine.pause(0.5)
        rig.machine.resume()
    rig.machine.pause(0.6)  # the previous watchdog was cancelled
    before = rig.stamp("power.paused")
    rig.until(lambda: "power.on" in rig.events_of())
    assert rig.events_of() == ["power.paused", "power.resumed", "power.paused", "power.off", "power.on"]
    assert {"why": "watchdog"} in [data for _, kind, _, data in rig.reported if kind == "power.off"]
    assert rig.stamp("power.off") - before >= 0.6e9


@pytest.mark.parametrize("panics", [False, True])
def test_a_kernel_that_hangs_or_panics_during_a_watchdog_reset_is_reset(virtual_rig, panics):
    rig = virtual_rig
    rig.start()
    rig.clock.sleep(3)
    assert rig.events_of() == ["power.on"]
    with rig.machine.spec.console.open("ab") as console:
        console.write(b"[   20.6] softdog: Initiating system reboot\n")
    if panics:
        rig.machine.panic()
    rig.clock.sleep(3)
    assert rig.events_of() == ["power.on", "power.off", "power.on"]
    assert rig.reported[1][3] == {"why": "watchdog"}
    rig.close_stream()


def test_a_closed_machine_leaves_nothing_behind(rig):
    rig.start()
    folder = getattr(rig.machine, "spec", SimpleNamespace(folder=None)).folder
    rig.machine.close()
    rig.machine.close()
    assert rig.machine.power() is Power.OFF
    assert not [
        pid
        for pid in os.listdir("/proc")
        if pid.isdigit()
        and folder is not None
        and process.start_time(int(pid)) is not None
        and str(folder) in cmdline(pid)
    ]


def cmdline(pid: str) -> str:
    try:
        return Path(f"/proc/{pid}/cmdline").read_text(errors="replace")
    except OSError:
        return ""
