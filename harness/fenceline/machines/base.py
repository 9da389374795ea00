"""What the machines of all drivers share: their power and their cables, and what is told of both."""

from __future__ import annotations

import contextlib
import threading

from fenceline.core.clock import Flag
from fenceline.core.errors import FencelineError, HostError, MachineError
from fenceline.machines.console import FileTail, why_ended
from fenceline.machines.hold import Hold
from fenceline.machines.image import GuestImage
from fenceline.machines.kernel_process import RESET_STATUS
from fenceline.machines.protocol import DriverContext, Link, MachineSpec, Power


class Cable:
    """The cable of one network card, as the machine pulls it."""

    def __init__(self, machine: MachineBase, network: str) -> None:
        self._machine, self._network = machine, network

    def down(self) -> None:
        self._machine.set_plugged(self._network, False)

    def up(self) -> None:
        self._machine.set_plugged(self._network, True)

    def is_up(self) -> bool:
        return self._machine.is_plugged(self._network)


class MachineBase:
    """A part of every ``protocol.Machine``. A driver says how its machines are started (``_start``), cut off,
    suspended and continued; each is called with the lock held, and only where that is possible."""

    def __init__(self, spec: MachineSpec, context: DriverContext) -> None:
        self.spec, self.context = spec, context
        self.image = spec.image or context.image
        self.lock = threading.RLock()
        self._hold = Hold(spec.boot_time, self.lock, spec.name, context.clock)
        self._is_paused = False
        self._fed: Flag | None = None  # set: what a watchdog waits for while it is paused
        self._stopped_at = 0  # ns
        spec.folder.mkdir(parents=True, exist_ok=True)

    @property
    def name(self) -> str:
        return self.spec.name

    # -- the driver's part ---------------------------------------------------------------------------------

    def _has_power(self) -> bool:
        """Whether it executes, or is paused."""
        raise NotImplementedError

    def _start(self) -> None:
        """Starts it and tells so. Raises HostError or MachineError: it does not start."""
        raise NotImplementedError

    def _cut(self) -> int:
        """Takes the power away; returns the stamp (ns) by which it had stopped executing."""
        raise NotImplementedError

    def _suspend(self) -> None:
        """Returns when none of its CPUs executes any more."""
        raise NotImplementedError

    def _continue(self) -> None:
        """Its CPUs execute again."""
        raise NotImplementedError

    def _forget(self) -> None:
        """It has ended: there is nothing to undo any more."""
        raise NotImplementedError

    def _new_system(self, image: GuestImage) -> None:
        """What was written over the image of its system is gone; the next start is one of ``image``."""
        raise NotImplementedError

    # -- what follows from it ------------------------------------------------------------------------------

    def start(self) -> None:
        with self.lock:
            if self.power() is not Power.OFF:
                raise MachineError(f"{self.name} is running already")
            if not self._hold.puts_off(self._start):
                self._start()

    def power_off(self, why: str = "power_off") -> int:
        with self.lock:
            self._hold.end()
            return self._ended(why, self._cut()) if self._has_power() else self._stopped_at

    def _ended(self, why: str, stamp: int) -> int:
        """Writes down and tells that it stopped at ``stamp`` (ns); returns that."""
        self._forget()
        self._goes_on()
        self._stopped_at = stamp
        self.tell("power.off", stamp, why=why)
        return stamp

    def _kernel_ended(self, status: int, console: FileTail | None, otherwise: str = "crash") -> None:
        """Its User-Mode Linux has ended by itself, with the exit ``status``: tells why, and starts again what reset."""
        why = why_ended(console, "sysrq" if status == RESET_STATUS else otherwise)
        self._ended(why, self.context.clock.now_ns())
        if status == RESET_STATUS or why == "watchdog":  # its kernel may panic in the middle of that reset
            with contextlib.suppress(FencelineError):  # it stays off, which is told
                self.start()

    def reset(self, why: str = "reset") -> None:
        with self.lock:
            self.power_off(why)
            self.start()

    def reinstall(self, image: GuestImage) -> None:
        with self.lock:
            if self.power() is not Power.OFF:
                raise MachineError(f"{self.name} is running: its system can't be replaced")
            self._new_system(image)
            self.image = image

    def pause(self, watchdog: float = 0.0) -> None:
        with self.lock:
            self._must_have_power()
            if not self._is_paused:
                self._suspend()
                self._is_paused = True
                self.tell("power.paused", self.context.clock.now_ns())
                if watchdog:
                    fed = self._fed = Flag(self.context.clock)
                    self.context.clock.thread(lambda: self._bite(fed, watchdog), f"watchdog-{self.name}")

    def _bite(self, fed: Flag, seconds: float) -> None:
        """Resets it when ``fed`` was not set for ``seconds``."""
        if fed.wait(seconds):
            return
        with self.lock:
            if self._fed is fed:
                with contextlib.suppress(HostError, MachineError):  # it stays off, which whoever waits for it tells
                    self.reset("watchdog")

    def _goes_on(self) -> None:
        """It is paused no more."""
        self._is_paused = False
        fed, self._fed = self._fed, None
        if fed is not None:
            fed.set()

    def resume(self) -> None:
        with self.lock:
            self._must_have_power()
            if self._is_paused:
                stamp = self.context.clock.now_ns()
                self._continue()
                self._goes_on()
                self.tell("power.resumed", stamp)

    # -- what only a machine has whose hardware is ours ----------------------------------------------------

    def slow(self, slowness: float) -> None:
        raise self._not_ours("its CPU")

    def spoil(self, disk: int, sectors: range) -> None:
        raise self._not_ours("its disks")

    def tear(self, written: float) -> None:
        raise self._not_ours("its disks")

    def _not_ours(self, what: str) -> MachineError:
        return MachineError(f"nobody here has a say in what becomes of {what}: {self.name} is no machine in virtual "
                            "time; try another --driver")

    def _must_have_power(self) -> None:
        if not self._has_power():
            raise MachineError(f"{self.name} is off")

    def _must_be_able_to_panic(self) -> None:
        self._must_have_power()
        if self._is_paused:
            raise MachineError(f"{self.name} is paused: it can't panic")

    def power(self) -> Power:
        with self.lock:
            return self._power()

    def _power(self) -> Power:
        if self._hold.is_holding:
            return Power.ON
        if not self._has_power():
            return Power.OFF
        return Power.PAUSED if self._is_paused else Power.ON

    def link(self, network: str) -> Link:
        if network not in [nic.network for nic in self.spec.nics]:
            raise MachineError(f"{self.name} is not plugged into {network}")
        return Cable(self, network)

    def set_plugged(self, network: str, plugged: bool) -> None:
        """Puts its cable in ``network`` in or out, whether the machine is on or off, and tells so. Here on the switch's
        side; a driver may do more."""
        self.context.fabric.set_link(self.name, network, plugged)
        self.tell("link.up" if plugged else "link.down", self.context.clock.now_ns(), network=network)

    def is_plugged(self, network: str) -> bool:
        """Whether its cable in ``network`` is in."""
        return self.context.fabric.link_is_up(self.name, network)

    def tell(self, kind: str, stamp: int, **data: str) -> None:
        """Tells the driver's listener."""
        self.context.listener(self.name, kind, stamp, data)
