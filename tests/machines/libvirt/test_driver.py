"""The driver on libvirt's test driver, ``test:///default``, which needs neither root nor QEMU."""

import os
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

libvirt = pytest.importorskip("libvirt")

from fenceline.core.errors import HostError, MachineError  # noqa: E402
from fenceline.journal.journal import Journal, open_entries  # noqa: E402
from fenceline.machines.libvirt import daemon as libvirtd  # noqa: E402
from fenceline.machines.libvirt import support as libvirt_run  # noqa: E402
from fenceline.machines.libvirt.driver import LibvirtDriver, undefine_domain  # noqa: E402
from fenceline.machines.libvirt.kind import Libvirt  # noqa: E402
from fenceline.machines.protocol import DriverContext, MachineSpec, Nic, Power  # noqa: E402
from tests.clocks import eventually  # noqa: E402
from tests.fakes import read_chunk  # noqa: E402

FAKE = "test:///default"


class FakeFabric:
    namespace = "fl-00000000"

    def __init__(self):
        self.ports = {}

    def set_link(self, node, network, up):
        self.ports[node, network] = up

    def link_is_up(self, node, network):
        return self.ports.get((node, network), True)


@pytest.fixture
def rig(tmp_path, monkeypatch):
    """A driver on the test connection, the events that its listener got, and its libvirt callbacks by event id."""
    callbacks = {}
    register = libvirt.virConnect.domainEventRegisterAny
    monkeypatch.setattr(
        libvirt.virConnect,
        "domainEventRegisterAny",
        lambda connection, domain, event, *callback: (
            callbacks.setdefault(event, callback[0]),
            register(connection, domain, event, *callback),
        )[1],
    )
    image = SimpleNamespace(
        rootfs=tmp_path / "rootfs", qemu_kernel=tmp_path / "vmlinuz", qemu_initrd=None, boots_itself=False, facts={}
    )
    events = []
    journal = Journal(tmp_path / "journal.jsonl")
    context = DriverContext(image, FakeFabric(), journal, lambda *event: events.append(event), tmp_path)
    driver = LibvirtDriver(context, FAKE)
    yield SimpleNamespace(
        driver=driver, events=events, journal=journal, folder=tmp_path, context=context, callbacks=callbacks
    )
    driver.close()
    journal.close(remove=True)


@pytest.fixture
def machine(rig):
    nic = Nic("service", "52:54:00:fe:01:0b", "br1", "t0n1")
    return rig.driver.create(
        MachineSpec(
            "rs-01",
            256 * 2**20,
            (nic,),
            rig.folder / "rs-01.seed",
            rig.folder / "rs-01",
            rig.folder / "rs-01.log",
        )
    )


def kinds(rig):
    return [kind for _, kind, _, _ in rig.events]


def test_a_name_that_libvirt_is_about_to_release_is_waited_for(machine, monkeypatch):
    real, refused = libvirt.virConnect.createXML, iter([True, True, False])

    def create(*words):
        if next(refused):
            raise libvirt.libvirtError("operation failed: domain 'x' is already being removed")
        return real(*words)

    monkeypatch.setattr(libvirt.virConnect, "createXML", create)
    machine.start()
    assert machine.power() is Power.ON and next(refused, None) is None


def test_the_driver_names_the_command_that_lists_its_machines(rig):
    assert rig.driver.list_command == "virsh -c test:///default list"


def test_start_and_power_off_are_reported(rig, machine):
    assert machine.power() is Power.OFF
    before = time.monotonic_ns()
    machine.start()
    assert machine.power() is Power.ON
    stamp = machine.power_off("fence")
    assert machine.power() is Power.OFF
    assert before <= rig.events[0][2] <= stamp <= time.monotonic_ns()
    assert [(event[0], event[1], event[3]) for event in rig.events] == [
        ("rs-01", "power.on", {}),
        ("rs-01", "power.off", {"why": "fence"}),
    ]


def test_power_off_twice_returns_the_first_stamp(rig, machine):
    machine.start()
    assert machine.power_off() == machine.power_off()
    assert kinds(rig) == ["power.on", "power.off"]


def test_start_twice_is_an_error(machine):
    machine.start()
    with pytest.raises(MachineError, match="running already"):
        machine.start()


def test_pause_and_resume(rig, machine):
    machine.start()
    machine.pause()
    machine.pause()
    assert machine.power() is Power.PAUSED
    machine.resume()
    machine.resume()
    assert machine.power() is Power.ON
    assert kinds(rig) == ["power.on", "power.paused", "power.resumed"]


@pytest.mark.parametrize("action", ["pause", "resume", "panic"])
def test_operations_on_a_machine_that_is_off_fail(machine, action):
    with pytest.raises(MachineError, match="is off"):
        getattr(machine, action)()


def test_reset_is_a_power_cut_and_a_start(rig, machine):
    machine.start()
    machine.reset("fence")
    assert machine.power() is Power.ON
    assert kinds(rig) == ["power.on", "power.off", "power.on"]


def test_a_machine_that_ends_by_itself_has_crashed(rig, machine):
    machine.start()
    machine.boot.domain.destroy()
    eventually(lambda: machine.power() is Power.OFF)
    assert rig.events[-1][1:2] + rig.events[-1][3:] == ("power.off", {"why": "crash"})
    machine.start()  # its name is free again


def test_a_machine_that_was_shut_down_from_inside_has_not_crashed(rig, machine):
    machine.start()
    with machine.spec.console.open("a") as console:
        console.write("reboot: Power down\n")
    machine.boot.domain.destroy()
    eventually(lambda: machine.power() is Power.OFF)
    assert rig.events[-1][1:2] + rig.events[-1][3:] == ("power.off", {"why": "poweroff"})


@pytest.mark.parametrize(
    ("words", "why"),
    [
        # Linux 6.1's last messages on QEMU: after softdog, a clean reboot, and an SBD poison pill.
        ("softdog: Initiating system reboot", "watchdog"),
        ("reboot: Restarting system", "reboot"),
        ("sysrq: Resetting", "sysrq"),
    ],
)
def test_a_guest_that_resets_itself_is_seen_and_starts_again(rig, machine, words, why):
    machine.spec.console.write_text("softdog: Initiating system reboot\n")  # from an earlier boot
    machine.start()
    first = machine.agent_stream()
    with machine.spec.console.open("a") as console:
        console.write(f"{words}\n")
    # The test driver has no such event, so send the one that libvirt sends for QEMU.
    rig.callbacks[libvirt.VIR_DOMAIN_EVENT_ID_REBOOT](None, machine.boot.domain, None)
    eventually(lambda: len(rig.events) == 3)
    assert [(event[1], event[3]) for event in rig.events] == [
        ("power.on", {}),
        ("power.off", {"why": why}),
        ("power.on", {}),
    ]
    assert machine.power() is Power.ON
    assert read_chunk(first) == b""  # the new boot has a new agent stream
    first.close()


def test_a_reset_of_a_machine_that_is_already_off_is_ignored(rig, machine):
    machine.start()
    run = machine.boot
    machine.power_off("fence")
    machine.handle_reset(run)
    assert kinds(rig) == ["power.on", "power.off"] and machine.power() is Power.OFF


def test_an_exited_qemu_is_reaped_without_the_hosts_init(machine):
    """libvirt keeps the domain name until then. Regression: a fenced node did not start for two minutes."""
    machine.start()
    child = os.posix_spawn("/bin/true", ["true"], {})
    machine._watch(libvirt_run.Boot(machine.boot.domain, machine.boot.console), child)
    with pytest.raises(ProcessLookupError):
        os.kill(child, 0)


def test_a_power_off_by_the_harness_is_reported_once(rig, machine):
    for _ in range(3):
        machine.start()
        machine.power_off()
    eventually(rig.driver._stop_events.empty)
    assert kinds(rig) == ["power.on", "power.off"] * 3


def test_agent_stream_is_new_at_every_start_and_ends_with_the_machine(machine):
    machine.start()
    first = machine.agent_stream()
    with (machine.spec.folder / "agent").open("wb") as guest:
        guest.write(b'{"kind": "tick"}\n')
    assert read_chunk(first) == b'{"kind": "tick"}\n'
    machine.power_off()
    assert read_chunk(first) == b""
    machine.start()
    with (machine.spec.folder / "agent").open("wb") as guest:
        guest.write(b"second")
    second = machine.agent_stream()
    assert read_chunk(second) == b"second"
    assert read_chunk(first) == b""
    first.close()
    second.close()


def test_a_cable_stays_unplugged_across_a_reset(rig, machine):
    machine.start()
    cable = machine.link("service")
    assert cable.is_up()
    cable.down()
    assert not cable.is_up()
    assert 'state="down"' in machine.xml()
    machine.reset()
    assert not cable.is_up()
    cable.up()
    assert 'state="up"' in machine.xml()
    assert [event[3] for event in rig.events if event[1].startswith("link")] == [{"network": "service"}] * 2


def test_an_unknown_cable_is_an_error(machine):
    with pytest.raises(MachineError, match="not plugged into storage"):
        machine.link("storage")


def test_close_leaves_nothing(rig, machine):
    machine.start()
    rig.driver.close()
    rig.driver.close()
    assert machine.power() is Power.OFF
    assert not machine.spec.folder.exists()
    assert not open_entries(rig.journal.path)


def test_an_unreachable_libvirt_is_a_host_error(rig):
    with pytest.raises(HostError, match="can't connect"):
        LibvirtDriver(rig.context, "qemu+unix:///system?socket=/nonexistent")


def test_missing_programs_are_named_with_the_command_that_installs_them(monkeypatch):
    monkeypatch.setattr(libvirtd.shutil, "which", lambda name, path=None: None if name != "qemu-img" else "/bin/x")
    with pytest.raises(HostError, match="apt-get install libvirt-daemon qemu-system-x86"):
        libvirtd.require_programs()


def test_a_path_too_long_for_a_socket_is_refused_before_anything_is_made(rig, monkeypatch):
    monkeypatch.setattr(libvirtd, "require_programs", lambda: None)
    folder = rig.folder / ("x" * 100)
    with pytest.raises(HostError, match="set TMPDIR"):
        libvirtd.Libvirtd(rig.context.fabric, rig.journal, folder).start()
    assert not folder.exists()
    assert not open_entries(rig.journal.path)


def test_undefine_domain_ignores_a_missing_domain():
    undefine_domain(FAKE, "rs-01", "6c9b4d0e-6ac5-5ac4-b9fc-000000000001")


def test_the_domain_of_a_killed_run_is_removed(machine):
    machine.start()
    Libvirt().remove({"uri": FAKE, "name": machine.domain_name, "uuid": machine.uuid})
    assert machine.domain_name not in [domain.name() for domain in machine.host.connection.listAllDomains()]


def test_a_missing_qemu_process_is_reported_with_its_log(tmp_path):
    (tmp_path / "log/qemu").mkdir(parents=True)
    (tmp_path / "log/qemu/rs-01.log").write_text("cannot allocate memory")
    assert "cannot allocate memory" in libvirtd.Libvirtd.qemu_log(SimpleNamespace(folder=tmp_path), "rs-01")


@pytest.mark.parametrize(
    ("action", "arguments"), [("slow_down", [2]), ("fail_sectors", [0, range(8)]), ("tear_writes", [0.5])]
)
def test_faults_of_simulated_hardware_are_refused(machine, action, arguments):
    with pytest.raises(MachineError, match="try another --driver"):
        getattr(machine, action)(*arguments)


def test_undefine_domain_refuses_another_name():
    connection = libvirtd.open_connection(FAKE)
    uuid = connection.lookupByName("test").UUIDString()
    connection.close()
    with pytest.raises(HostError, match="refused"):
        undefine_domain(FAKE, "rs-01", uuid)


def test_qemus_own_base_image_is_copied_once(tmp_path):
    rootfs = tmp_path / "rootfs.ext4"
    rootfs.write_bytes(b"base")
    copy = libvirt_run.base_image(rootfs)
    assert copy == tmp_path / "rootfs.qemu.ext4"
    written = copy.stat().st_mtime_ns
    assert libvirt_run.base_image(rootfs).stat().st_mtime_ns == written
    assert sorted(path.name for path in tmp_path.iterdir()) == ["rootfs.ext4", "rootfs.qemu.ext4"]


def test_a_failing_tool_is_a_host_error(tmp_path):
    with pytest.raises(HostError, match="can't copy"):
        libvirt_run.copy_file(tmp_path / "nothing", Path(tmp_path / "target"))
