"""A QEMU machine under libvirt. Its domain is transient, so nothing remains of it after it stops.

The journal is the run's list of undo actions, with which ``fenceline reap`` cleans up after a killed run.
The agent is Fenceline's observer in the guest, not QEMU's guest agent. The launcher is a script that starts QEMU in the
sandbox. The hypervisor kind "test" is libvirt's mock driver, which runs no QEMU.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import threading
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

import libvirt

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError, MachineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.wait import Deadline
from fenceline.host import process
from fenceline.host.sandbox import Sandbox, program_pid
from fenceline.machines.base import MachineBase
from fenceline.machines.console import FileTail, shutdown_reason
from fenceline.machines.image.guest_image import GuestImage
from fenceline.machines.libvirt.domain import DomainSettings, domain_xml, interface_xml, is_plugged, memory_snapshot_xml
from fenceline.machines.libvirt.elf_kernel import uncompressed_kernel
from fenceline.machines.libvirt.kvm import DEVICE
from fenceline.machines.libvirt.sandboxed import LAUNCHER_VARIABLE, write_launcher
from fenceline.machines.libvirt.support import (
    STOP_TIMEOUT_S,
    Boot,
    HypervisorConnection,
    base_image,
    copy_file,
    machine_errors,
    make_overlay,
    uefi_firmware,
)
from fenceline.machines.libvirt.time_scale import qemu_environment
from fenceline.machines.protocol import AgentStream, FileStream, MachineSpec, Nic

_PANIC_TIMEOUT_S = 10.0
_PANIC_MESSAGE = b"Kernel panic - not syncing"
_AGENT_BUFFER_BYTES = 2**20


class LibvirtMachine(MachineBase):
    """One domain; see ``protocol.Machine``.

    A cable is cut at both ends: the guest's card loses its carrier, and the switch port goes down. It stays cut across
    ``power_off`` and ``reset``.
    """

    def __init__(self, spec: MachineSpec, host: HypervisorConnection) -> None:
        super().__init__(spec, host.context)
        self.host = host
        self.boot: Boot | None = None  # None while the machine is off
        self.last_boot: Boot | None = None  # the current boot, or the previous one while libvirt may still know it
        self._agent_read_fd: int | None = None
        self._agent_write_fd: int | None = None
        self._unplugged: set[str] = set()
        # A private libvirtd has no other domains, and a saved machine can be restored only under its old name.
        self.domain_name = spec.name if host.daemon else f"{host.context.fabric.namespace}-{spec.name}"
        self.uuid = str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{self.domain_name}.fenceline"))
        self.overlay = spec.folder / "root.qcow2"
        self._agent = spec.folder / "agent"  # the FIFO for the guest agent's serial port
        self._launcher = spec.folder / "launcher"

    def xml(self) -> str:
        """Return the domain XML for the next ``start``."""
        image = self.image
        return domain_xml(
            self.spec,
            DomainSettings(
                name=self.domain_name,
                uuid=self.uuid,
                hypervisor=self.host.kind,
                kernel=self._kernel(),
                initrd=image.qemu_initrd,
                overlay=self.overlay,
                agent=self._agent,
                emulator=self._emulator(),
                unplugged=frozenset(self._unplugged),
                environment={LAUNCHER_VARIABLE: str(self._launcher)} if self.host.daemon else {},
                firmware=uefi_firmware() if image.facts.get("firmware") == "uefi" else None,
            ),
        )

    def _kernel(self) -> Path | None:
        kernel = self.image.qemu_kernel
        return uncompressed_kernel(kernel) if kernel and self.host.kind == "qemu" else kernel

    def _emulator(self) -> str:
        # The user's own libvirt confines QEMU according to its configuration.
        if self.host.daemon is not None:
            return str(self.host.daemon.emulator)
        return shutil.which("qemu-system-x86_64") or "/usr/bin/qemu-system-x86_64"

    def _sandbox_grants(self) -> Sandbox:
        """Return a sandbox with the files that QEMU opens itself. libvirt opens the taps and serial lines for it."""
        spec = self.spec
        return Sandbox(
            cached=[*filter(None, [None if spec.root_disk else self._base(), self._kernel(), self.image.qemu_initrd])],
            writable=[spec.root_disk or self.overlay, spec.seed_disk, *spec.disks, *filter(None, [spec.cloud_seed])],
            devices=[DEVICE] if self.host.kind == "kvm" else [],
        )

    def _base(self) -> Path:
        """Return the raw disk below the overlay. That of a cloud image is the one which provisioning has written."""
        return self.image.rootfs if self.image.boots_itself else base_image(self.image.rootfs)

    # Start and stop

    def _start(self) -> None:
        if self.host.kind != "test" and not (self.spec.root_disk or self.overlay.exists()):
            make_overlay(self.overlay, self._base())
        self._prepare_launch()
        with self._launch_errors(f"{self.name} does not start"):
            self.launch(lambda: self.host.connection.createXML(self.xml(), self._start_flags))
            stamp_ns = self.context.clock.now_ns()
            if self._start_flags:
                self._current_boot.domain.resume()
        self.emit("power.on", stamp_ns)

    def _prepare_launch(self) -> None:
        if self.host.daemon is not None:
            environment = qemu_environment(self.context.clock)
            write_launcher(self._launcher, self.spec.memory, self._sandbox_grants(), environment)
        self._open_agent()

    @property
    def _start_flags(self) -> int:
        # Start paused, so that QEMU is in the journal before the guest executes and the timestamp is accurate. With
        # autodestroy, libvirt stops the domain when the connection closes, even if the harness dies before journaling
        # it.
        if self.host.kind == "test":
            return 0
        return libvirt.VIR_DOMAIN_START_PAUSED | libvirt.VIR_DOMAIN_START_AUTODESTROY

    def _open_agent(self) -> None:
        """Create a new FIFO for the agent's lines, and close the old stream."""
        self.close_agent()
        self._agent.unlink(missing_ok=True)
        os.mkfifo(self._agent, 0o600)
        # Without O_NONBLOCK, the open would block until QEMU opens the other end.
        self._agent_read_fd = os.open(self._agent, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        # Hold a write end while the machine is on, or the reader would see end of file before QEMU opens the FIFO.
        self._agent_write_fd = os.open(self._agent, os.O_WRONLY | os.O_CLOEXEC)
        os.set_blocking(self._agent_read_fd, True)
        # A full pipe would stall the guest's serial port. The agent's bursts fit into a megabyte.
        with contextlib.suppress(OSError):
            fcntl.fcntl(self._agent_read_fd, fcntl.F_SETPIPE_SZ, _AGENT_BUFFER_BYTES)

    def close_agent(self) -> None:
        """Close both of this process's ends of the agent's FIFO."""
        for fd in (self._agent_read_fd, self._agent_write_fd):
            if fd is not None:
                os.close(fd)
        self._agent_read_fd = self._agent_write_fd = None

    def launch(self, create: Callable[[], libvirt.virDomain]) -> None:
        """Create the domain by calling ``create``, and journal its undo actions. ``libvirtError`` is not caught."""
        host, journal = self.host, self.context.journal
        self._wait_for_previous_domain()
        console, entries = FileTail(self.spec.console), []
        if host.daemon is None and host.kind != "test":
            entries.append(journal.begin("domain", uri=host.uri, name=self.domain_name, uuid=self.uuid))
        try:
            boot = Boot(self._create_when_name_is_free(create), console, entries=entries)
        except BaseException:
            for entry in entries:
                journal.done(entry)
            raise
        self.boot = self.last_boot = boot
        if host.daemon is not None:
            launcher = host.daemon.qemu_pid(self.domain_name)
            boot.pid = program_pid(launcher)
            boot.started = process.start_time(boot.pid)
            with uninterrupted():
                entries.append(journal.begin("process", pid=boot.pid, start_time=boot.started, group=False))
                threading.Thread(
                    target=self._watch, args=(boot, launcher), name=f"qemu-{self.name}", daemon=True
                ).start()

    def _create_when_name_is_free(self, create: Callable[[], libvirt.virDomain]) -> libvirt.virDomain:
        """Call ``create``, and retry until the domain name is free.

        libvirt reports that a domain has stopped before it releases the name.
        """
        deadline = Deadline(HOST_CLOCK, process.SIGNAL_TIMEOUT_S)
        while True:
            try:
                return create()
            except libvirt.libvirtError as error:
                if "already being removed" not in str(error) or deadline.has_passed:
                    raise
            HOST_CLOCK.sleep(0.01)

    def _watch(self, boot: Boot, launcher: int) -> None:
        """Report a QEMU that exits by itself, sooner than libvirt does. Its ``launcher`` exits with it."""
        while not process.wait_exit(launcher, 3600, reap=True):
            pass
        self.handle_stop(boot, "crash", self.context.clock.now_ns())
        process.reap_group(launcher)  # this process has adopted those that outlived the launcher

    @contextlib.contextmanager
    def _launch_errors(self, message: str) -> Iterator[None]:
        """Clean up after a launch that fails part-way, and translate libvirt's errors."""
        daemon = self.host.daemon
        try:
            with machine_errors(message, lambda: daemon.qemu_log(self.domain_name) if daemon else ""):
                yield
        except BaseException:
            if self.boot is not None:
                self._cut_power()
                self._clean_up_boot()
            raise

    def _has_power(self) -> bool:
        return self.boot is not None

    @property
    def _current_boot(self) -> Boot:
        """The boot of a machine that is known to be powered on."""
        assert self.boot is not None
        return self.boot

    def _cut_power(self) -> int:
        boot = self._current_boot
        if boot.pid is not None:
            # libvirt's destroy would ask QEMU to quit, which flushes its caches.
            process.kill(boot.pid, boot.started)
            stamp_ns = self.context.clock.now_ns()
        else:
            with contextlib.suppress(libvirt.libvirtError):  # it may have ended by itself
                boot.domain.suspend()
            stamp_ns = self.context.clock.now_ns()
            with contextlib.suppress(libvirt.libvirtError):
                boot.domain.destroy()
        return stamp_ns

    def _replace_system(self, image: GuestImage) -> None:
        self.overlay.unlink(missing_ok=True)  # the next start recreates it

    def _wait_for_previous_domain(self) -> None:
        """Wait until libvirt has noticed the end of the previous boot, which frees the domain's name."""
        last = self.last_boot
        if last is not None and not last.gone.wait(STOP_TIMEOUT_S):
            try:
                last.domain.destroy()
            except libvirt.libvirtError as error:
                if error.get_error_code() != libvirt.VIR_ERR_NO_DOMAIN:
                    raise MachineError(f"libvirt does not notice that {self.name} is off: {error}") from error
        self.last_boot = None

    def _clean_up_boot(self) -> None:
        boot = self._current_boot
        while boot.entries:  # the journaled resources ended with the process
            self.context.journal.done(boot.entries.pop())
        self.boot = None
        if self._agent_write_fd is not None:  # now the reader sees end of file
            os.close(self._agent_write_fd)
            self._agent_write_fd = None

    # While running

    def _suspend(self) -> None:
        with machine_errors(f"{self.name} does not pause"):
            self._current_boot.domain.suspend()

    def _continue(self) -> None:
        with machine_errors(f"{self.name} does not resume"):
            self._current_boot.domain.resume()

    def panic(self) -> None:
        """Inject an NMI, which ``unknown_nmi_panic`` makes fatal.

        The power is cut once the kernel has reported the panic, so the machine ends up off, as in User-Mode Linux.
        """
        with self.lock:
            self._require_running()
            boot = self._current_boot
            console = FileTail(self.spec.console)
            with machine_errors(f"{self.name} can't be given an NMI"):
                boot.domain.injectNMI()
            deadline = Deadline(self.context.clock, _PANIC_TIMEOUT_S)
            while not (boot.panicked.wait(0.02) or console.contains(_PANIC_MESSAGE)):
                if boot.gone.is_set():
                    break
                if deadline.has_passed:
                    raise MachineError(
                        f"{self.name} did not panic within {_PANIC_TIMEOUT_S:g} s of an NMI: "
                        "is kernel.unknown_nmi_panic off in the guest?"
                    )
            self._record_power_off("panic", self._cut_power())

    def processes(self) -> tuple[int, ...]:
        boot = self.boot
        return () if boot is None or boot.pid is None else (boot.pid,)

    def agent_stream(self) -> AgentStream | None:
        return None if self._agent_read_fd is None else FileStream(self._agent_read_fd)

    # Snapshots

    def _saved_disks(self, folder: Path) -> dict[Path, Path]:
        """Return {disk: its copy in ``folder``} for the disks that the guest writes to."""
        disks = (self.overlay, *self.spec.disks)
        return {disk: folder / f"{self.name}.disk{number}" for number, disk in enumerate(disks)}

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        """Stop the CPUs during the block. Unlike ``pause`` this is no event: all other machines are stopped too."""
        with self.lock:
            self._require_running()
            self._suspend()
            try:
                yield
            finally:
                self._continue()

    def save(self, folder: Path) -> None:
        """Save the memory and the disks of the ``suspended`` machine in ``folder``."""
        with machine_errors(f"{self.name} can't be saved"):
            self._current_boot.domain.snapshotCreateXML(
                memory_snapshot_xml(self.xml(), folder / f"{self.name}.memory"),
                libvirt.VIR_DOMAIN_SNAPSHOT_CREATE_NO_METADATA,
            )
        for disk, copy in self._saved_disks(folder).items():
            copy_file(disk, copy)

    def load(self, folder: Path) -> None:
        """Load the state that ``save`` wrote to ``folder``. The CPUs stay stopped until ``run_loaded``."""
        for disk, copy in self._saved_disks(folder).items():
            copy_file(copy, disk)
        connection = self.host.connection

        def restore() -> libvirt.virDomain:
            connection.restoreFlags(str(folder / f"{self.name}.memory"), self.xml(), libvirt.VIR_DOMAIN_SAVE_PAUSED)
            return connection.lookupByUUIDString(self.uuid)

        with self.lock:
            self._prepare_launch()
            with self._launch_errors(f"{self.name} can't be restored"):
                self.launch(restore)

    def run_loaded(self) -> None:
        """Start the CPUs after ``load``."""
        with self.lock:
            self._require_power()
            stamp_ns = self.context.clock.now_ns()
            self._continue()
            self.emit("power.on", stamp_ns)

    # Cables

    def set_plugged(self, network: str, plugged: bool) -> None:
        with self.lock:
            if self.boot is not None and self.host.kind != "test":
                with machine_errors(f"{self.name}: can't change the link state in {network}"):
                    self.boot.domain.updateDeviceFlags(
                        interface_xml(self._nic(network), plugged), libvirt.VIR_DOMAIN_AFFECT_LIVE
                    )
            (self._unplugged.discard if plugged else self._unplugged.add)(network)
            super().set_plugged(network, plugged)

    def is_plugged(self, network: str) -> bool:
        """Return whether both libvirt and the virtual switch report the cable as connected."""
        with self.lock:
            is_card_plugged: bool | None = True
            if self.boot is not None:
                with machine_errors(f"{self.name}'s cards can't be read"):
                    is_card_plugged = is_plugged(self.boot.domain.XMLDesc(), self._nic(network).mac)
            return is_card_plugged is not False and super().is_plugged(network)

    def _nic(self, network: str) -> Nic:
        return next(nic for nic in self.spec.nics if nic.network == network)

    # Events from libvirt

    def handle_stop(self, boot: Boot, why: str, stamp_ns: int) -> None:
        """Record that ``boot`` stopped or panicked at ``stamp_ns``. Do nothing if the harness stopped it."""
        with self.lock:
            if self.boot is not boot:
                return
            if why == "panic":  # its CPUs may still spin
                stamp_ns = self._cut_power()
            self._record_power_off(shutdown_reason(boot.console, why) if why == "crash" else why, stamp_ns)

    def handle_reset(self, boot: Boot) -> None:
        """Handle a reset by the guest of ``boot``.

        That QEMU is killed and a new one is started, so the reset looks like any other stop and start and gets a new
        agent stream.
        """
        with self.lock:
            if self.boot is not boot:
                return
            why = shutdown_reason(boot.console, "sysrq")
            self._record_power_off(why, self._cut_power())
            # If the start fails, the log already shows the machine as off.
            with contextlib.suppress(HostError, MachineError):
                self.start()

    def close(self) -> None:
        with self.lock:
            self.power_off()
            self.close_agent()
            self._agent.unlink(missing_ok=True)
            self._launcher.unlink(missing_ok=True)
            self.overlay.unlink(missing_ok=True)
            with contextlib.suppress(OSError):  # keep files that others put there
                self.spec.folder.rmdir()
