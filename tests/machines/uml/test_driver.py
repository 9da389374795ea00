"""The UML driver, with a script in place of the kernel: it needs neither root nor an image.

The scripts reach into the test's folder and processes, so they run without the sandbox. test_contract.py runs the
driver with it.
"""

from __future__ import annotations

import os
import threading
import time
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.bring_up.guests import versions_in
from fenceline.core.errors import HostError, MachineError
from fenceline.core.trust import NO_SANDBOX
from fenceline.guest.seed import SeedDisk
from fenceline.host import process
from fenceline.journal.journal import Journal, open_entries
from fenceline.machines.console import last_lines
from fenceline.machines.protocol import DriverContext, MachineSpec, Nic, Power
from fenceline.machines.uml.driver import UmlDriver
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.fakes import fake_image, read_chunk

#: Prints its arguments, ticks once on its agent's line, and keeps running with a child.
KERNEL = """#!/bin/bash
echo "$@"
for word; do case $word in ssl0=null,fd:*) echo tick >&"${word##*:}" ;; esac; done
sleep 1000 &
echo "child $!"
wait
"""


class Fabric:
    def __init__(self):
        self.cut = set()

    def command(self, arguments):
        return arguments

    def set_link(self, node, network, up):
        (self.cut.discard if up else self.cut.add)((node, network))

    def link_is_up(self, node, network):
        return (node, network) not in self.cut


@pytest.fixture
def rig(tmp_path, monkeypatch):
    monkeypatch.setenv(NO_SANDBOX.variable, "1")
    kernel = tmp_path / "uml" / "linux.uml"
    kernel.parent.mkdir()
    kernel.write_text(KERNEL)
    kernel.chmod(0o755)
    image = fake_image(tmp_path)
    events = []
    journal = Journal(tmp_path / "journal.jsonl")

    def listen(*event):
        events.append(event)
        if event[1] == "power.paused":
            environment.stopped()

    context = DriverContext(image, Fabric(), journal, listen, tmp_path)
    driver = UmlDriver(context)
    environment = SimpleNamespace(
        driver=driver, events=events, journal=journal, context=context, image=image, kernel=kernel, stopped=lambda: None
    )
    yield environment
    driver.close()
    journal.close(remove=True)


@pytest.fixture
def machine(rig, tmp_path):
    nics = (Nic("heartbeat", "52:54:00:fe:00:0b", "br0", "t0n0"), Nic("service", "52:54:00:fe:01:0b", "br1", "t0n1"))
    return rig.driver.create(
        MachineSpec(
            "rs-01",
            256 * 2**20,
            nics,
            tmp_path / "rs-01.seed",
            tmp_path / "rs-01",
            tmp_path / "rs-01.log",
            (tmp_path / "lun.raw",),
        )
    )


def reported(rig):
    return [(event[1], event[3]) for event in rig.events]


def running_entry(rig):
    (entry,) = open_entries(rig.journal.path)
    return entry


def test_the_kernels_command_line(machine, rig, tmp_path):
    arguments = machine.command(7)
    assert arguments[0] == str(rig.kernel)
    assert {
        "mem=256M",
        "seccomp=on",
        f"ubd0={tmp_path}/rs-01/root.cow,{tmp_path}/rootfs.ext4",
        f"ubd1r={tmp_path}/rs-01.seed",
        f"ubd2={tmp_path}/lun.raw",
        "root=/dev/ubda",
        "con0=fd:0,fd:1",
        "ssl0=null,fd:7",
        "umid=uml",
        f"uml_dir={tmp_path}/rs-01",
        "net.ifnames=0",
    } <= set(arguments)
    cards = [argument for argument in arguments if argument.startswith("vec")]
    assert [card.partition(",depth")[0] for card in cards] == [
        "vec0:transport=tap,ifname=t0n0,mac=52:54:00:fe:00:0b",
        "vec1:transport=tap,ifname=t0n1,mac=52:54:00:fe:01:0b",
    ]


def test_the_compiled_kernel_is_booted_if_selected_and_recorded_in_the_run(machine, rig, monkeypatch):
    compiled = SimpleNamespace(binary=Path("/cache/linux"), source="7.2.13-1", recipe="abc")
    monkeypatch.setattr("fenceline.machines.virtual.kernel_build.find_kernel", lambda: compiled)
    rig.image.packages.write_text("")
    assert machine.command(7)[0] == str(rig.kernel), "that it is there is not enough"
    monkeypatch.setenv("FENCELINE_UML_KERNEL", "own")
    assert machine.command(7)[0] == "/cache/linux"
    assert versions_in(rig.image, "uml") == {"image": "k", "kernel": "7.2.13-1 abc"}
    for driver, is_own in ((UmlDriver(rig.context), True), (rig.driver, False)):
        driver.configure_guest(seed := SeedDisk())
        assert ("/usr/local/sbin/modprobe" in seed.files) is (driver.boot_time > 0) is is_own


@pytest.mark.parametrize(("choice", "words"), [("own", "fenceline kernel build"), ("mine", "expected debian or own")])
def test_a_missing_selected_kernel_is_an_error(machine, monkeypatch, choice, words):
    monkeypatch.setattr("fenceline.machines.virtual.kernel_build.find_kernel", lambda: None)
    monkeypatch.setenv("FENCELINE_UML_KERNEL", choice)
    with pytest.raises(HostError, match=f"FENCELINE_UML_KERNEL={choice}: .*{words}"):
        machine.start()


def test_a_kernel_without_seccomp(machine, rig):
    rig.image.facts["uml_is_seccomp"] = False
    assert "seccomp=on" not in machine.command(7)


def test_start_and_power_cut(machine, rig):
    assert machine.power() is Power.OFF and machine.agent_stream() is None
    before = time.monotonic_ns()
    machine.start()
    assert machine.power() is Power.ON
    entry = running_entry(rig)
    pid = entry.undo["pid"]
    assert entry.kind == "process" and entry.undo["group"] and process.is_same_process(pid, entry.undo["start_time"])
    eventually(lambda: "child" in machine.spec.console.read_text())
    members = process.group_members(pid)
    assert len(members) == 2
    stamp = machine.power_off("fence")
    assert machine.power() is Power.OFF
    assert process.group_members(pid) == []  # the whole group, at once
    assert reported(rig) == [("power.on", {}), ("power.off", {"why": "fence"})]
    assert before < rig.events[0][2] <= rig.events[1][2] == stamp <= time.monotonic_ns()
    assert open_entries(rig.journal.path) == []
    assert machine.power_off() == stamp and len(rig.events) == 2  # a second power_off does nothing


def test_the_kernel_gets_the_console_but_not_the_environment(machine, monkeypatch, rig):
    monkeypatch.setenv("SECRET", "x")
    rig.kernel.write_text("#!/bin/sh\nenv; echo done; exec sleep 1000\n")
    machine.start()
    eventually(lambda: "done" in machine.spec.console.read_text())
    assert "SECRET" not in machine.spec.console.read_text()


def test_the_agent_stream_is_readable(machine):
    machine.start()
    first = machine.agent_stream()
    assert read_chunk(first) == b"tick\n"
    machine.power_off()
    assert read_chunk(first) == b""  # it ends with the machine
    first.close()
    machine.start()
    second = machine.agent_stream()
    assert read_chunk(second) == b"tick\n"
    second.close()


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to go before others")
def test_a_machine_started_by_an_observer_thread_has_normal_priority(machine, rig):
    """Regression: a fenced node always came back with the observers' nice value of -15."""
    loop = ObserverLoop(EventLog())
    try:
        nice = []
        loop.call(lambda: nice.append(os.getpriority(os.PRIO_PROCESS, threading.get_native_id())))
        assert nice == [-15]
        loop.call(machine.start)
        eventually(lambda: "child" in machine.spec.console.read_text())
        members = process.group_members(running_entry(rig).undo["pid"])
        assert len(members) == 2
        assert {os.getpriority(os.PRIO_PROCESS, pid) for pid in members} == {
            os.getpriority(os.PRIO_PROCESS, os.getpid())
        }
        loop.call(lambda: nice.append(os.getpriority(os.PRIO_PROCESS, threading.get_native_id())))
        assert nice == [-15, -15]
    finally:
        loop.stop()


@pytest.mark.parametrize("is_storage_host", [False, True])
def test_a_machine_is_pinned_to_one_cpu_unless_it_is_a_storage_host(machine, is_storage_host):
    machine.spec = replace(machine.spec, is_storage_host=is_storage_host)
    machine.start()
    assert len(os.sched_getaffinity(*machine.processes())) == (len(os.sched_getaffinity(0)) if is_storage_host else 1)


def test_start_twice_is_an_error(machine):
    machine.start()
    with pytest.raises(MachineError, match="rs-01 is running already"):
        machine.start()
    machine.pause()
    with pytest.raises(MachineError, match="rs-01 is running already"):
        machine.start()


def test_reset(machine, rig):
    machine.start()
    pid = running_entry(rig).undo["pid"]
    machine.reset("fence")
    assert running_entry(rig).undo["pid"] != pid
    assert reported(rig) == [("power.on", {}), ("power.off", {"why": "fence"}), ("power.on", {})]


def state_of(pid):
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def test_pause_and_resume(machine, rig):
    machine.start()
    pid = running_entry(rig).undo["pid"]
    eventually(lambda: len(process.group_members(pid)) == 2)
    stopped = []
    rig.stopped = lambda: stopped.append({state_of(member) for member in process.group_members(pid)})
    machine.pause()
    assert machine.power() is Power.PAUSED
    assert stopped == [{"T"}]  # at the time of the event
    machine.pause()
    machine.resume()
    machine.resume()
    assert machine.power() is Power.ON
    eventually(lambda: "T" not in {state_of(member) for member in process.group_members(pid)})
    assert [kind for kind, _ in reported(rig)] == ["power.on", "power.paused", "power.resumed"]


def test_the_power_of_a_paused_machine_can_be_cut(machine, rig):
    machine.start()
    machine.pause()
    machine.power_off("fence")
    assert machine.power() is Power.OFF
    machine.start()
    assert machine.power() is Power.ON


@pytest.mark.parametrize("action", ["pause", "resume", "panic"])
def test_operations_on_a_machine_that_is_off_fail(machine, rig, action):
    with pytest.raises(MachineError, match="rs-01 is off"):
        getattr(machine, action)()
    assert machine.power() is Power.OFF and rig.events == []


def test_a_kernel_that_ends_by_itself_has_crashed(machine, rig):
    rig.kernel.write_text("#!/bin/sh\nsleep 1000 & exit 1\n")  # and leaves a child
    machine.start()
    pid = rig.events and rig.context.journal and open_entries(rig.journal.path)
    eventually(lambda: machine.power() is Power.OFF)
    eventually(lambda: len(rig.events) == 2)
    assert reported(rig)[1] == ("power.off", {"why": "crash"})
    assert open_entries(rig.journal.path) == []
    for entry in pid:
        assert process.group_members(entry.undo["pid"]) == []


@pytest.mark.parametrize("words", ["Power down", "System halted"])  # as `poweroff` and `halt` in a guest end it
def test_a_kernel_that_was_shut_down_from_inside_has_not_crashed(machine, rig, words):
    rig.kernel.write_text(f"#!/bin/sh\necho '[   12.3] reboot: {words}'\n")
    machine.start()
    eventually(lambda: len(rig.events) == 2)
    assert reported(rig)[1] == ("power.off", {"why": "poweroff"}) and machine.power() is Power.OFF
    machine.start()


#: Resets itself once, and keeps running on its second boot.
RESETS = """#!/bin/bash
[ -e {mark} ] && exec sleep 1000
touch {mark}
echo "{words}"
exec {folder}/reset
"""


@pytest.mark.parametrize(
    ("words", "why"),
    [
        # UML 7.2.7's last messages: after softdog, a clean reboot, and an SBD poison pill.
        ("softdog: Initiating system reboot", "watchdog"),
        ("reboot: Restarting system", "reboot"),
        ("watchdog: watchdog1: watchdog did not stop!\nsysrq: Resetting", "sysrq"),
    ],
)
def test_a_kernel_that_resets_itself_is_seen_and_starts_again(machine, rig, tmp_path, words, why):
    machine.spec.console.write_text("softdog: Initiating system reboot\n")  # from an earlier boot
    rig.kernel.write_text(RESETS.format(mark=tmp_path / "mark", words=words, folder=tmp_path))
    machine.start()
    eventually(lambda: len(rig.events) == 3)
    assert reported(rig) == [("power.on", {}), ("power.off", {"why": why}), ("power.on", {})]
    assert machine.power() is Power.ON and running_entry(rig).undo["pid"]


@pytest.mark.parametrize(
    ("words", "why"), [("softdog: Initiating system reboot", "watchdog"), ("sysrq: Resetting", "sysrq")]
)
def test_a_kernel_that_panics_during_a_reset_starts_again(machine, rig, tmp_path, words, why):
    rig.kernel.write_text(RESETS.format(mark=tmp_path / "mark", words=words, folder=tmp_path / "nowhere"))
    machine.start()
    eventually(lambda: len(rig.events) == 3)
    assert reported(rig) == [("power.on", {}), ("power.off", {"why": why}), ("power.on", {})]


def test_the_kernels_argv0_is_the_reset_script(machine, rig):
    """UML resets itself by executing its argv[0]."""
    rig.kernel.unlink()
    rig.kernel.symlink_to("/usr/bin/tail")  # a binary, because a script's argv[0] would be its interpreter
    machine.command = lambda pipe: [str(rig.kernel), "-f", "/dev/null"]
    machine.start()
    pid = running_entry(rig).undo["pid"]
    eventually(lambda: Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")[1:3] == [b"-f", b"/dev/null"])
    assert Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")[0].decode() == f"{rig.context.folder}/reset"


def test_a_missing_kernel_is_an_error(machine, rig):
    rig.kernel.unlink()
    with pytest.raises(HostError, match="can't start .*linux.uml"):
        machine.start()
    assert machine.power() is Power.OFF and open_entries(rig.journal.path) == [] and rig.events == []


@pytest.fixture
def mconsole(tmp_path, monkeypatch):
    """Replace uml_mconsole with a script."""
    folder = tmp_path / "bin"
    folder.mkdir()

    def install(text):
        (folder / "uml_mconsole").write_text("#!/bin/sh\n" + text)
        (folder / "uml_mconsole").chmod(0o755)
        monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")

    return install


def test_panic(machine, rig, mconsole):
    machine.start()
    pid = running_entry(rig).undo["pid"]
    (watcher,) = (thread for thread in threading.enumerate() if thread.name == "uml-rs-01")
    mconsole(f'echo "$@" > {machine.spec.folder}/asked; kill -9 {pid}')
    machine.panic()
    assert machine.power() is Power.OFF
    assert (machine.spec.folder / "asked").read_text() == f"{machine.spec.folder}/uml/mconsole sysrq c\n"
    assert reported(rig)[-1] == ("power.off", {"why": "panic"})
    assert process.group_members(pid) == []
    watcher.join(WAIT_TIMEOUT_S)
    # it is not reported again
    assert not watcher.is_alive() and [kind for kind, _ in reported(rig)].count("power.off") == 1


def test_a_panic_request_without_effect_is_an_error(machine, rig, mconsole, monkeypatch):
    machine.start()
    mconsole("echo 'no such console' >&2; exit 1")
    monkeypatch.setattr(process, "wait_exit", lambda pid, within: False)
    with pytest.raises(MachineError, match="rs-01 did not panic within 10 s: no such console"):
        machine.panic()
    monkeypatch.undo()
    assert machine.power() is Power.ON


def test_missing_uml_mconsole_is_a_host_error(machine, monkeypatch, tmp_path):
    machine.start()
    monkeypatch.setattr("fenceline.machines.uml.driver.search_path", lambda: str(tmp_path))
    with pytest.raises(HostError, match="uml_mconsole is not installed"):
        machine.panic()


def test_cables(machine, rig):
    cable = machine.link("service")
    assert cable.is_up()
    cable.down()
    cable.down()
    assert not cable.is_up() and machine.link("heartbeat").is_up()
    cable.up()
    assert cable.is_up()
    assert reported(rig) == [("link.down", {"network": "service"})] * 2 + [("link.up", {"network": "service"})]
    with pytest.raises(MachineError, match="rs-01 is not plugged into storage"):
        machine.link("storage")


def test_close_may_be_repeated_and_leaves_nothing(machine, rig):
    machine.start()
    pid = running_entry(rig).undo["pid"]
    rig.driver.close()
    rig.driver.close()
    assert process.group_members(pid) == [] and open_entries(rig.journal.path) == []
    assert machine.agent_stream() is None


def test_console_tail(tmp_path):
    path = tmp_path / "x.log"
    assert last_lines(path, "console") == f"(no console at {path})"
    path.write_bytes(b"".join(b"line %d\r\n" % number for number in range(10_000)) + b"\xff\n")
    lines = last_lines(path, "console", 3).splitlines()
    assert lines == [f"last lines of {path}:", "  line 9998", "  line 9999", "  \ufffd"]


def kinds(rig):
    return [event[1] for event in rig.events]
