"""Machines in virtual time: User-Mode Linux kernels whose time is the calendar's; see ``protocol.Machine``."""

from __future__ import annotations

import contextlib
from dataclasses import replace
from pathlib import Path

from fenceline.core.clock import SECOND
from fenceline.core.errors import FencelineError, MachineError
from fenceline.guest.seed import Seed
from fenceline.host import process
from fenceline.machines.base import MachineBase
from fenceline.machines.console import SOFTDOG_MESSAGE, FileTail
from fenceline.machines.image.guest_image import GuestImage
from fenceline.machines.protocol import DriverContext, MachineSpec, Power
from fenceline.machines.virtual.build import VirtualKernel
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.console import Console
from fenceline.machines.virtual.disk import Disk, Medium
from fenceline.machines.virtual.machine import Kernel
from fenceline.machines.virtual.nic import NetworkCard
from fenceline.machines.virtual.place import Place
from fenceline.machines.virtual.seeded import seed_of, seeded_library
from fenceline.machines.virtual.session import CommandLine, ConsoleSession, seed_shell
from fenceline.machines.virtual.stream import LineStream
from fenceline.machines.virtual.work import PROFILES

_OWN_DISKS = 2  # root and seed
_PANIC_WITHIN = 10.0  # s that a kernel may take to panic
_LOOK_NS = 500_000_000  # between two looks at what the watchdog says
_SKEW = 0.2  # s that a machine takes longer to begin at most, as the seed will have it


class VirtualMachine(MachineBase):
    """One virtual machine; see ``protocol.Machine``. Every stamp is exact; a guest's card sees its cable come and
    go."""

    def __init__(self, spec: MachineSpec, context: DriverContext, kernel: VirtualKernel, number: int,
                 seed: int, line: CommandLine) -> None:
        self._skew = seed_of(seed, spec.name, 0) / 2**64 * _SKEW
        super().__init__(replace(spec, boot_time=spec.boot_time + self._skew) if spec.boot_time else spec, context)
        self._clock: VirtualClock = context.clock
        self._seed, self._boots = seed, 0
        self._panics = False
        self._written = 0.0  # of the disks' caches, at the next end of the power
        self._entry: int | None = None
        self._said: FileTail | None = None
        self._stream = LineStream(self._clock)
        self.line = line
        self._media = [Medium(self.image.rootfs), Medium(spec.seed), *map(Medium, spec.disks)]
        self._kernel = self._make(kernel.binary, number)

    def _make(self, binary: Path, number: int) -> Kernel:
        calendar, folder, fabric = self._clock.calendar, self.spec.folder, self.context.fabric
        devices: list = [Disk(calendar, f"{self.name}.vd{letter}", folder / f"vd{letter}", medium)
                         for letter, medium in zip("abcdefghijklmnop", self._media, strict=False)]
        for nic in self.spec.nics:
            card = NetworkCard(calendar, f"{self.name}.{nic.network}", folder / f"net-{nic.network}",
                               fabric.switches[nic.network], nic.mac)
            fabric.cards[self.name, nic.network] = card
            devices.append(card)
        devices.append(Console(calendar, f"{self.name}.agent", folder / "hvc0", self._stream.heard))
        self.line.console = Console(calendar, f"{self.name}.shell", folder / "hvc1", self.line.heard)
        devices.append(self.line.console)
        return Kernel(calendar, binary, self.name, number, folder, self.spec.console, devices, self.spec.memory,
                      work=PROFILES[fabric.topology.work])

    @property
    def pid(self) -> int | None:
        """Its kernel's process on the host; None while it is off."""
        return self._kernel.kernel_pid

    def disk(self, number: int) -> Disk:
        """Its disk ``number``, from 0: root, seed, and what follows."""
        return self._kernel.disks()[number]

    def start(self) -> None:
        if not self._boots:  # later it is part of what a power-on takes
            self._clock.sleep(self._skew)
        super().start()

    def _start(self) -> None:
        self._boots += 1
        self._stream = LineStream(self._clock)
        self._kernel.devices[-2].heard = self._stream.heard
        self._said = FileTail(self.spec.console)
        stamp = self._clock.now_ns()
        self._kernel.power_on({"LD_PRELOAD": str(seeded_library()),
                               "FENCELINE_SEED": str(seed_of(self._seed, self.name, self._boots))},
                              lambda: self._gone(self._boots))
        pid = self._kernel.pid
        self._entry = self.context.journal.begin("process", pid=pid, start_time=process.start_time(pid), group=True)
        self.emit("power.on", stamp)
        self._look_at_watchdog(self._boots)

    def _look_at_watchdog(self, boot: int, had_fired: bool = False) -> None:
        """In the calendar's turn, again and again: a softdog that fires in the middle of a program's work has its
        kernel hang ("BUG: scheduling while atomic") in place of ending. Who says so and is there still is reset."""
        if boot != self._boots or self._kernel.place is None:
            return
        fired = self._said.contains(SOFTDOG_MESSAGE)
        if fired and had_fired:
            self._clock.thread(lambda: self._reset_hung(boot), f"watchdog-{self.name}")
        else:
            self._clock.calendar.after(_LOOK_NS, lambda: self._look_at_watchdog(boot, fired))

    def _reset_hung(self, boot: int) -> None:
        with self.lock:
            if boot == self._boots and self._has_power():
                with contextlib.suppress(FencelineError):  # it stays off, which is told
                    self.reset("watchdog")

    def _gone(self, boot: int) -> None:
        """Its kernel ended by itself. In the calendar's turn: what follows from that is a thread's."""
        self._clock.thread(lambda: self._look_after(boot), f"end-of-{self.name}")

    def _look_after(self, boot: int) -> None:
        with self.lock:
            if boot != self._boots or self._kernel.pid is None:
                return
            status = self._kernel.reap()
            self._lose_caches()
            self._handle_kernel_exit(status, self._said, "panic" if self._panics else "crash")

    def _has_power(self) -> bool:
        return self._kernel.pid is not None

    def _cut_power(self) -> int:
        self._kernel.power_off()
        self._lose_caches()
        return self._clock.now_ns()

    def _clean_up_boot(self) -> None:
        self.line.gone()
        self._stream.end()
        if self._entry is not None:
            self.context.journal.done(self._entry)
            self._entry = None

    def _lose_caches(self) -> None:
        """What was not flushed is gone, but for what reached the disks all the same."""
        written, self._written = self._written, 0.0
        found = [disk.lose_cache(written, f"{self._seed} {self._boots}") for disk in self._kernel.disks()]
        if written:
            lost, kept = (sum(counts) for counts in zip(*found, strict=True))
            self.emit("disk.torn", self._clock.now_ns(), lost=lost, written=kept)

    def tear_writes(self, written: float) -> None:
        with self.lock:
            self._require_power()
            self._written = written
            self.power_off()

    def fail_sectors(self, disk: int, sectors: range) -> None:
        self._kernel.disks()[_OWN_DISKS + disk].bad = sectors

    def _replace_system(self, image: GuestImage) -> None:
        self._media[0].close()
        self._media[0] = self.disk(0).medium = Medium(image.rootfs)

    def pause(self, watchdog: float = 0.0) -> None:
        if (place := self._kernel.place) is not None:
            # what it has done ahead of the calendar, it did before it stood still
            self._clock.calendar.pause(place)
            self._clock.sleep((place.local - self._clock.now_ns()) / SECOND)
        super().pause(watchdog)

    def _suspend(self) -> None:
        self._clock.calendar.pause(self._kernel.place)

    def _continue(self) -> None:
        self._clock.calendar.resume(self._kernel.place)

    def slow_down(self, slowness: float) -> None:
        self._kernel.slow(slowness)

    def _require_power(self) -> None:
        if self._kernel.place is None:  # it is about to be told that its kernel ended
            raise MachineError(f"{self.name} is off")

    def panic(self) -> None:
        self._require_running()
        boot, self._panics = self._boots, True
        with contextlib.suppress(FencelineError):  # a kernel that panicked does not answer
            ConsoleSession(self.line).run("echo c >/proc/sysrq-trigger", within=_PANIC_WITHIN, check=False)
        with self.lock:
            self._panics = False
            if self._boots == boot and self._kernel.pid is not None:
                self._record_power_off("panic", self._cut_power())

    def power(self) -> Power:
        # without the lock: who holds it may wait for his turn in this world, and who asks may have it
        return self._power()

    def processes(self) -> tuple[int, ...]:
        """None that matter: what the host does meanwhile has no part in this time."""
        return ()

    def agent_stream(self) -> LineStream:
        return self._stream

    def close(self) -> None:
        self.power_off()
        for device in self._kernel.devices:
            device.close()
        for medium in self._media:
            medium.close()


class VirtualDriver:
    """Makes virtual machines; see ``protocol.Driver``."""

    name = "virtual"
    slowdown = 1.0
    #: its guests boot in 0.5 s, and would be back before Corosync missed them: Pacemaker shoots them once more for it
    boot_time = 4.0

    def __init__(self, context: DriverContext, kernel: VirtualKernel, seed: int = 0) -> None:
        self._context, self._kernel, self._seed = context, kernel, seed
        self._machines: list[VirtualMachine] = []
        self._lines: dict[str, CommandLine] = {}
        self._clock: VirtualClock = context.clock
        self._clock.calendar.computed = self._computed
        self._said_burst: dict[str, int] = {}  # when (ns), by machine
        self._clock.calendar.listen(context.folder / "clock")

    def _computed(self, place: Place) -> None:
        """Told once a second: a burst of 10 s is charged a hundred times."""
        now = self._clock.now_ns()
        if now - self._said_burst.get(place.name, -SECOND) >= SECOND:
            self._said_burst[place.name] = now
            self._context.listener(place.name, "burst", now, {})

    def seed(self, seed: Seed) -> None:
        """What a machine needs of its seed to be one of ours."""
        seed_shell(seed)

    def session(self, node: str) -> ConsoleSession:
        """Commands in ``node``, which may be yet to be made."""
        return ConsoleSession(self._lines.setdefault(node, CommandLine(self._clock, node)))

    def create(self, spec: MachineSpec) -> VirtualMachine:
        line = self._lines.setdefault(spec.name, CommandLine(self._clock, spec.name))
        machine = VirtualMachine(spec, self._context, self._kernel, len(self._machines) + 1, self._seed, line)
        self._machines.append(machine)
        return machine

    def close(self) -> None:
        """Powers every machine off."""
        for machine in self._machines:
            machine.close()
