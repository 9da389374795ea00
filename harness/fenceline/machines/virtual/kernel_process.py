"""The host process of a simulated machine: a User-Mode Linux kernel in time-travel mode, with its devices."""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from fenceline.core.errors import HostError, MachineError
from fenceline.host import process
from fenceline.host.sandbox import Sandbox, program_pid
from fenceline.machines.kernel_process import start_kernel, write_reset_script
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.devices.disk import Disk
from fenceline.machines.virtual.devices.vhost import Device
from fenceline.machines.virtual.seeded_random import seeded_library
from fenceline.machines.virtual.time_travel import TimeTravelClient, shared_file
from fenceline.machines.virtual.uncharged import ComputeMeter
from fenceline.machines.virtual.work_costs import PROFILES, WorkCosts


class _BootedKernel:
    """A kernel in its own sandbox. ``pid`` leads its process group."""

    leads_group = True

    def __init__(self, child: subprocess.Popen) -> None:
        self._child, self.pid = child, child.pid

    @property
    def kernel_pid(self) -> int:
        return program_pid(self.pid)

    def cut_power(self) -> None:
        process.kill_group(self.pid)
        self._child.wait()

    def wait(self) -> int:
        status = self._child.wait(process.SIGNAL_TIMEOUT_S)
        with contextlib.suppress(MachineError):
            process.kill_group(self.pid)  # children of a kernel that died
        return status


class _ForkedKernel:
    """A copy of a kernel, in its template's sandbox and process group. Its wait status will arrive on ``status``."""

    leads_group = False

    def __init__(self, pid: int, status: socket.socket) -> None:
        self.pid = self.kernel_pid = pid
        self._started, self._status = process.start_time(pid), status
        status.settimeout(process.SIGNAL_TIMEOUT_S)

    def cut_power(self) -> None:
        self._status.close()
        process.kill(self.pid, self._started)  # its children die with it

    def wait(self) -> int:
        wait_status = int.from_bytes(self._status.recv(4), sys.byteorder) & 0xFFFF
        self.cut_power()
        return os.WEXITSTATUS(wait_status) if os.WIFEXITED(wait_status) else -os.WTERMSIG(wait_status)


class KernelProcess:
    """Starts and stops the kernel of one machine.

    Args:
        calendar: The simulation's scheduler.
        number: The machine's number in the simulation.
        folder: The machine's private folder.
        console: The file that receives its console output.
        memory: Its memory in bytes.
        work: The virtual time that its work costs.
    """

    def __init__(
        self,
        calendar: Calendar,
        binary: Path,
        name: str,
        number: int,
        folder: Path,
        console: Path,
        devices: Sequence[Device],
        memory: int,
        work: WorkCosts = PROFILES["free"],
    ) -> None:
        self.calendar, self.binary, self.name, self.number = calendar, binary, name, number
        self.folder, self.console, self.devices, self.memory = folder, console, list(devices), memory
        self.arguments = work.arguments()
        self.slowness = 1.0
        self.client: TimeTravelClient | None = None
        self.meter: ComputeMeter | None = None  # of the latest boot
        self._process: _BootedKernel | _ForkedKernel | None = None
        for device in self.devices:
            device.plug_into(number)
        folder.mkdir(parents=True, exist_ok=True)
        self._reset_script = write_reset_script(folder)

    def command(self) -> list[str]:
        """Return the kernel's command line.

        It feeds the guest's random numbers, so it must be the same in every run. That is why paths are relative to
        ``folder``.
        """
        devices = [
            f"virtio_uml.device={os.path.relpath(device.path, self.folder)}:{device.virtio_id}"
            for device in self.devices
        ]
        return [
            str(self.binary),
            f"mem={self.memory // 2**20}M",
            "seccomp=on",
            f"time-travel=ext:{self.number}:{os.path.relpath(self.calendar.require_path, self.folder)}",
            *devices,
            "root=/dev/vda",
            "rw",
            "rootfstype=ext4",
            "quiet",
            "con=null",
            "con0=null,fd:1",
            "ssl=null",
            f"umid={self.name}",
            "uml_dir=.",
            "net.ifnames=0",
            "panic=0",
            "virtio_net.napi_tx=0",  # no interrupt for each frame that was sent
            *self.arguments,
        ]

    @property
    def pid(self) -> int | None:
        """The process to kill to cut the power, with its group if it ``leads_group``; None while the power is off."""
        return None if self._process is None else self._process.pid

    @property
    def leads_group(self) -> bool:
        """Whether the machine has a process group of its own. A copy shares its template's."""
        return self._process is not None and self._process.leads_group

    @property
    def kernel_pid(self) -> int | None:
        """The kernel's own process, for a debugger; None while the power is off."""
        return None if self._process is None else self._process.kernel_pid

    def power_on(self, environment: dict[str, str], on_exit: Callable[[], None]) -> None:
        """Start the kernel, and run it until it first waits for the scheduler.

        ``on_exit`` is called by the scheduler if the kernel exits by itself. The process must then be collected with
        ``reap``.

        Raises:
            HostError: If the kernel cannot be started.
            MachineError: If it exits at once, or never gets that far.
        """
        library = seeded_library()
        # The guest writes nothing on the host: its folder is in memory, with only the sockets of its devices in it.
        access = Sandbox(
            cached=[library],
            scratch=[self.folder],
            workdir=self.folder,
            environment={"HOME": ".", "LD_PRELOAD": str(library), **environment},
            writable=[self.calendar.require_path, *(device.path for device in self.devices)],
        )
        try:
            with (
                self.console.open("ab") as console,
                process.ordinary_priority(),
                self.calendar.cpus.pinned_for(self.number),
            ):
                # A new group but not a new session: the host's scheduler divides a CPU among sessions, so the running
                # machine would wait for those that are waiting for it.
                child = start_kernel(
                    self.command(),
                    self._reset_script,
                    self.memory,
                    access,
                    stdout=console,
                    stderr=subprocess.STDOUT,
                    process_group=0,
                )
        except OSError as error:
            raise HostError(f"can't start {self.binary}: {error.strerror}") from error
        self._process = _BootedKernel(child)

        def on_disconnect() -> None:
            self.client = None
            on_exit()

        self.client = self.calendar.start(
            self.number, self.name, on_disconnect, lambda: child.poll() is None, self.slowness
        )
        if self.client.is_alive:
            self._watch_cpu_time(self.client, self._process.kernel_pid)
        else:
            self.client = None

    def leave_template(self, folder: Path, console: Path) -> None:
        """In a forked process, continue with a copy of the kernel if it runs, and with this ``folder`` and ``console``.

        Raises:
            MachineError: If the kernel cannot be copied.
        """
        self.folder, self.console = folder, console
        folder.mkdir()
        self._reset_script = write_reset_script(folder)
        for device in self.devices:
            device.move_to(folder)
        template, self._process = self._process, None
        if template is None:
            return
        if self.client is None or not self.client.is_alive:
            raise MachineError(f"{self.name} can't be copied, because its kernel is just exiting")
        try:
            self._process = self._fork(self.client)
        except OSError as error:
            raise MachineError(f"{self.name} can't be copied: {error}") from error

    def _fork(self, client: TimeTravelClient) -> _ForkedKernel:
        with contextlib.ExitStack() as theirs:
            memory = shared_file("fenceline-memory", self.memory)
            theirs.callback(os.close, memory)
            status, their_status = socket.socketpair()
            console = theirs.enter_context(self.console.open("ab"))
            ends = [their_status, *(end for device in self.devices for end in device.reconnect(memory))]
            descriptors = [console.fileno(), *(theirs.enter_context(end).fileno() for end in ends)]
            self.calendar.unwatch(client.connection)
            pid = client.fork(memory, descriptors)
        self.calendar.watch(client.connection, client.receive, self.number)
        self._watch_cpu_time(client, pid)
        return _ForkedKernel(pid, status)

    def _watch_cpu_time(self, client: TimeTravelClient, kernel_pid: int) -> None:
        # Under seccomp, each address space of the guest is a child of the kernel's process.
        client.processes = lambda: [kernel_pid, *process.children(kernel_pid)]
        self.meter = ComputeMeter(client, kernel_pid)

    def slow(self, slowness: float) -> None:
        """Make all work take ``slowness`` times as long. The setting survives power cycles."""
        self.slowness = slowness
        if self.client is not None and self.client.is_alive:
            self.client.slow(slowness)

    def power_off(self) -> None:
        """Cut the power: kill the processes, remove the machine from the calendar, unplug its devices. Idempotent."""
        child, self._process = self._process, None
        if child is not None:
            child.cut_power()
        client, self.client = self.client, None
        if client is not None:
            self.calendar.drop(client)
        for device in self.devices:
            device.unplug()

    def reap(self) -> int:
        """Clean up after a kernel that exited by itself, and return its exit status.

        Raises:
            MachineError: If the process still exists after a minute of real time.
        """
        child = self._process
        if child is None:
            return 0
        try:
            status = child.wait()
        except (subprocess.TimeoutExpired, TimeoutError) as error:
            raise MachineError(f"the kernel of {self.name} closed its connection but did not exit") from error
        self._process = None
        for device in self.devices:
            device.unplug()
        return status

    def disks(self) -> list[Disk]:
        """Return its disks in order."""
        return [device for device in self.devices if isinstance(device, Disk)]
