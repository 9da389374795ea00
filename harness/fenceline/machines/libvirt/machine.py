"""One machine run by libvirt: a transient domain, so that nothing of it is left once it has stopped."""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import threading
import uuid
from collections.abc import Callable, Iterator
from dataclasses import replace

import libvirt

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError, MachineError
from fenceline.core.wait import Deadline
from fenceline.host.sandbox import Sandbox, program_pid
from fenceline.host import process
from fenceline.machines.base import MachineBase
from fenceline.machines.console import FileTail, shutdown_reason
from fenceline.machines.image import GuestImage
from fenceline.machines.libvirt.domain import DomainSettings, domain_xml, interface_xml, is_plugged
from fenceline.machines.libvirt.kvm import DEVICE
from fenceline.machines.libvirt.run import (
    STOP_LIMIT,
    Boot,
    Hypervisors,
    base_image,
    machine_errors,
    make_overlay,
)
from fenceline.machines.libvirt.sandboxed import LAUNCHER_VARIABLE, write_launcher
from fenceline.machines.protocol import AgentStream, FileStream, MachineSpec, Nic

_PANIC_LIMIT = 10.0  # seconds, times the driver's slowdown
_PANIC_WORDS = b"Kernel panic - not syncing"
_AGENT_BUFFER = 2**20  # bytes


class LibvirtMachine(MachineBase):
    """One domain; see ``protocol.Machine``. A cable is pulled on both ends: the guest's card loses its carrier, and the
    switch's port goes down. One that is out stays out over ``power_off`` and ``reset``."""

    def __init__(self, spec: MachineSpec, host: Hypervisors) -> None:
        super().__init__(spec, host.context)
        self.host = host
        self.run: Boot | None = None
        self.last: Boot | None = None  # the present run, or the one that libvirt may not have forgotten yet
        self._stream: int | None = None
        self._held_end: int | None = None
        self._unplugged: set[str] = set()
        self.domain_name = f"{host.context.fabric.namespace}-{spec.name}"
        self.uuid = str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{self.domain_name}.fenceline"))
        self.overlay = spec.folder / "root.qcow2"
        self._agent = spec.folder / "agent"
        self._launcher = spec.folder / "launcher"

    def xml(self) -> str:
        """The domain as the next ``start`` will make it."""
        image = self.image
        return domain_xml(self.spec, DomainSettings(
            name=self.domain_name, uuid=self.uuid, hypervisor=self.host.kind, kernel=image.qemu_kernel,
            initrd=image.qemu_initrd, overlay=self.overlay, agent=self._agent, emulator=self._emulator(),
            unplugged=frozenset(self._unplugged),
            environment={LAUNCHER_VARIABLE: str(self._launcher)} if self.host.daemon else {}))

    def _emulator(self) -> str:
        # the user's own libvirt confines QEMU as it is configured to
        if self.host.daemon is not None:
            return str(self.host.daemon.emulator)
        return shutil.which("qemu-system-x86_64") or "/usr/bin/qemu-system-x86_64"

    def _access(self) -> Sandbox:
        """The files that QEMU opens by itself. libvirt opens the taps and the serial lines for it."""
        image = self.image
        system = Sandbox(readable=[image.rootfs]) if image.boots_itself else Sandbox(
            cached=[base_image(image.rootfs), *filter(None, [image.qemu_kernel, image.qemu_initrd])])
        return replace(system, writable=[self.overlay, self.spec.seed, *self.spec.disks],
                       devices=[DEVICE] if self.host.kind == "kvm" else [])

    # -- start and stop ------------------------------------------------------------------------------------

    def _start(self) -> None:
        if self.host.kind != "test" and not self.overlay.exists():
            image = self.image
            base = image.rootfs if image.boots_itself else base_image(image.rootfs)
            make_overlay(self.overlay, base, image.facts["format"] if image.boots_itself else "raw")
        if self.host.daemon is not None:
            write_launcher(self._launcher, self.spec.memory, self._access())
        self._open_agent()
        with self._launch_errors(f"{self.name} does not start"):
            self.launch(lambda: self.host.connection.createXML(self.xml(), self._start_flags))
            stamp = self.context.clock.now_ns()
            if self._start_flags:
                self.run.domain.resume()
        self.emit("power.on", stamp)

    @property
    def _start_flags(self) -> int:
        # paused, so that the journal knows of QEMU before the guest executes, and the stamp is close; libvirt ends
        # the domain when our connection goes, so even a harness that dies before the journal knows leaves none
        if self.host.kind == "test":
            return 0
        return libvirt.VIR_DOMAIN_START_PAUSED | libvirt.VIR_DOMAIN_START_AUTODESTROY

    def _open_agent(self) -> None:
        """A new FIFO for the agent's lines: the old stream is closed."""
        self.close_agent()
        self._agent.unlink(missing_ok=True)
        os.mkfifo(self._agent, 0o600)
        # without O_NONBLOCK opening would wait for QEMU to open the other end
        self._stream = os.open(self._agent, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        # held for as long as the machine is on: the stream's reader would see its end before QEMU has opened it
        self._held_end = os.open(self._agent, os.O_WRONLY | os.O_CLOEXEC)
        os.set_blocking(self._stream, True)
        # a full pipe would stall the guest's serial port; the agent's bursts fit into a megabyte
        with contextlib.suppress(OSError):
            fcntl.fcntl(self._stream, fcntl.F_SETPIPE_SZ, _AGENT_BUFFER)

    def close_agent(self) -> None:
        """Closes both ends of ours."""
        for fd in (self._stream, self._held_end):
            if fd is not None:
                os.close(fd)
        self._stream = self._held_end = None

    def launch(self, create: Callable[[], libvirt.virDomain]) -> None:
        """Makes the domain with ``create`` and journals what undoes it. ``libvirtError`` passes through."""
        host, journal = self.host, self.context.journal
        self._wait_until_forgotten()
        console, entries = FileTail(self.spec.console), []
        if host.daemon is None and host.kind != "test":
            entries.append(journal.begin("domain", uri=host.uri, name=self.domain_name, uuid=self.uuid))
        try:
            run = Boot(self._created(create), console, entries=entries)
        except BaseException:
            for entry in entries:
                journal.done(entry)
            raise
        self.run = self.last = run
        if host.daemon is not None:
            launcher = host.daemon.qemu_pid(self.domain_name)
            run.pid = program_pid(launcher)
            run.started = process.start_time(run.pid)
            entries.append(journal.begin("process", pid=run.pid, start_time=run.started, group=False))
            threading.Thread(target=self._watch, args=(run, launcher), name=f"qemu-{self.name}", daemon=True).start()

    def _created(self, create: Callable[[], libvirt.virDomain]) -> libvirt.virDomain:
        """What ``create`` makes, as soon as libvirt has given the name free: it tells of an end a little earlier."""
        deadline = Deadline(HOST_CLOCK, process.SIGNAL_TIMEOUT_S)
        while True:
            try:
                return create()
            except libvirt.libvirtError as error:
                if "already being removed" not in str(error) or deadline.has_passed:
                    raise
            HOST_CLOCK.sleep(0.01)

    def _watch(self, run: Boot, launcher: int) -> None:
        """Tells of a QEMU that ended by itself, sooner than libvirt does. Its ``launcher`` ends with it."""
        while not process.wait_exit(launcher, 3600, reap=True):
            pass
        self.ended_by_itself(run, "crash", self.context.clock.now_ns())

    @contextlib.contextmanager
    def _launch_errors(self, what: str) -> Iterator[None]:
        """A launch that failed half-way leaves nothing."""
        daemon = self.host.daemon
        try:
            with machine_errors(what, lambda: daemon.qemu_log(self.domain_name) if daemon else ""):
                yield
        except BaseException:
            if self.run is not None:
                self._cut_power()
                self._clean_up_boot()
            raise

    def _has_power(self) -> bool:
        return self.run is not None

    def _cut_power(self) -> int:
        run = self.run
        if run.pid is not None:
            # libvirt's own destroy asks QEMU to quit, which flushes, and waits for it
            process.kill(run.pid, run.started)
            stamp = self.context.clock.now_ns()
        else:
            with contextlib.suppress(libvirt.libvirtError):  # it may have ended by itself
                run.domain.suspend()
            stamp = self.context.clock.now_ns()
            with contextlib.suppress(libvirt.libvirtError):
                run.domain.destroy()
        return stamp

    def _replace_system(self, image: GuestImage) -> None:
        self.overlay.unlink(missing_ok=True)  # made anew by the next start

    def _wait_until_forgotten(self) -> None:
        """Until libvirt has noticed that the last run is over: only then is the domain's name free. Nobody but the
        next start waits for it."""
        last = self.last
        if last is not None and not last.gone.wait(STOP_LIMIT):
            try:
                last.domain.destroy()
            except libvirt.libvirtError as error:
                if error.get_error_code() != libvirt.VIR_ERR_NO_DOMAIN:
                    raise MachineError(f"libvirt does not notice that {self.name} is off: {error}") from error
        self.last = None

    def _clean_up_boot(self) -> None:
        run = self.run
        while run.entries:  # what it had in the journal has gone with its process
            self.context.journal.done(run.entries.pop())
        self.run = None
        if self._held_end is not None:  # now the stream's reader sees its end
            os.close(self._held_end)
            self._held_end = None

    # -- while it runs -------------------------------------------------------------------------------------

    def _suspend(self) -> None:
        with machine_errors(f"{self.name} does not pause"):
            self.run.domain.suspend()

    def _continue(self) -> None:
        with machine_errors(f"{self.name} does not resume"):
            self.run.domain.resume()

    def panic(self) -> None:
        """By a non-maskable interrupt, which ``unknown_nmi_panic`` makes fatal; power goes when the kernel has said
        that it panicked, so the machine is off afterwards, as one of UML is."""
        with self.lock:
            self._require_running()
            run = self.run
            console = FileTail(self.spec.console)
            with machine_errors(f"{self.name} can't be given an NMI"):
                run.domain.injectNMI()
            limit = _PANIC_LIMIT * self.host.slowdown
            deadline = Deadline(self.context.clock, limit)
            while not (run.panicked.wait(0.02) or console.contains(_PANIC_WORDS)):
                if run.gone.is_set():
                    break
                if deadline.has_passed:
                    raise MachineError(f"{self.name} did not panic within {limit:g} s of an NMI: "
                                       "is kernel.unknown_nmi_panic off in the guest?")
            self._record_power_off("panic", self._cut_power())

    def processes(self) -> tuple[int, ...]:
        run = self.run
        return () if run is None or run.pid is None else (run.pid,)

    def agent_stream(self) -> AgentStream | None:
        return None if self._stream is None else FileStream(self._stream)

    # -- cables --------------------------------------------------------------------------------------------

    def set_plugged(self, network: str, plugged: bool) -> None:
        with self.lock:
            if self.run is not None and self.host.kind != "test":
                with machine_errors(f"{self.name}'s cable in {network} can't be moved"):
                    self.run.domain.updateDeviceFlags(interface_xml(self._nic(network), plugged),
                                                      libvirt.VIR_DOMAIN_AFFECT_LIVE)
            (self._unplugged.discard if plugged else self._unplugged.add)(network)
            super().set_plugged(network, plugged)

    def is_plugged(self, network: str) -> bool:
        """Whether it is in on both ends: read back from libvirt and the fabric."""
        with self.lock:
            card = True
            if self.run is not None:
                with machine_errors(f"{self.name}'s cards can't be read"):
                    card = is_plugged(self.run.domain.XMLDesc(), self._nic(network).mac)
            return card is not False and super().is_plugged(network)

    def _nic(self, network: str) -> Nic:
        return next(nic for nic in self.spec.nics if nic.network == network)

    # -- what libvirt tells --------------------------------------------------------------------------------

    def ended_by_itself(self, run: Boot, why: str, stamp: int) -> None:
        """libvirt says that ``run`` stopped, or its kernel panicked, at ``stamp`` (ns); of no meaning if we did it."""
        with self.lock:
            if self.run is not run:
                return
            if why == "panic":  # its CPUs may still spin
                stamp = self._cut_power()
            self._record_power_off(shutdown_reason(run.console, why) if why == "crash" else why, stamp)

    def reset_itself(self, run: Boot) -> None:
        """libvirt says that the guest of ``run`` reset itself. What boots in that QEMU now is cut off and started anew,
        so that this is an end and a start like others, with a new agent's stream."""
        with self.lock:
            if self.run is not run:
                return
            why = shutdown_reason(run.console, "sysrq")
            self._record_power_off(why, self._cut_power())
            with contextlib.suppress(HostError, MachineError):  # the machine stays off, which is told
                self.start()

    def close(self) -> None:
        with self.lock:
            self.power_off()
            self.close_agent()
            self._agent.unlink(missing_ok=True)
            self._launcher.unlink(missing_ok=True)
            self.overlay.unlink(missing_ok=True)
            with contextlib.suppress(OSError):  # what others put there is theirs
                self.spec.folder.rmdir()
