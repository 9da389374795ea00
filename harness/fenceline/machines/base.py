"""Power and link handling that the machines of all drivers share."""

from __future__ import annotations

import contextlib
import threading

from fenceline.core.clock import Flag
from fenceline.core.errors import FencelineError, HostError, MachineError
from fenceline.core.interrupts import uninterrupted
from fenceline.machines.boot_delay import BootDelay
from fenceline.machines.console import FileTail, shutdown_reason
from fenceline.machines.image.guest_image import GuestImage
from fenceline.machines.kernel_process import RESET_STATUS
from fenceline.machines.protocol import DriverContext, Link, MachineSpec, Power


class Cable:
    """The ``Link`` of one network card. It delegates to its machine."""

    def __init__(self, machine: MachineBase, network: str) -> None:
        self._machine, self._network = machine, network

    def down(self) -> None:
        self._machine.set_plugged(self._network, False)

    def up(self) -> None:
        self._machine.set_plugged(self._network, True)

    def is_up(self) -> bool:
        return self._machine.is_plugged(self._network)


class MachineBase:
    """Base class for implementations of ``protocol.Machine``, which documents the public methods.

    A driver implements the hooks that start, power off, suspend and continue a machine. Each hook is called with the
    lock held, and only in a state in which it applies.
    """

    def __init__(self, spec: MachineSpec, context: DriverContext) -> None:
        self.spec, self.context = spec, context
        self.image = spec.image or context.image
        self.lock = threading.RLock()
        self._boot_delay = BootDelay(spec.boot_time, self.lock, spec.name, context.clock)
        self._is_paused = False
        self._watchdog_cancelled: Flag | None = None  # set to stop the watchdog that runs during a pause
        self._stopped_at_ns = 0
        spec.folder.mkdir(parents=True, exist_ok=True)

    @property
    def name(self) -> str:
        return self.spec.name

    # Hooks for drivers

    def _has_power(self) -> bool:
        """Return whether the machine is running or paused."""
        raise NotImplementedError

    def _start(self) -> None:
        """Start the machine and emit power.on. Raise HostError or MachineError if it does not start."""
        raise NotImplementedError

    def _cut_power(self) -> int:
        """Cut the power, and return the time (ns) by which the machine had stopped executing."""
        raise NotImplementedError

    def _suspend(self) -> None:
        """Stop the CPUs, and return when none of them executes."""
        raise NotImplementedError

    def _continue(self) -> None:
        """Let the CPUs execute again."""
        raise NotImplementedError

    def _clean_up_boot(self) -> None:
        """Release the resources of a boot that has ended, and close its entries in the journal of host changes."""
        raise NotImplementedError

    def _replace_system(self, image: GuestImage) -> None:
        """Discard all changes to the system disk, so that the next start boots ``image``."""
        raise NotImplementedError

    # Power

    def start(self) -> None:
        with self.lock:
            if self.power() is not Power.OFF:
                raise MachineError(f"{self.name} is running already")
            if not self._boot_delay.defer(self._start):
                self._start()

    def skip_boot_delay(self, min_off_s: float) -> float:
        with self.lock:
            if self.context.clock.now_ns() - self._stopped_at_ns < min_off_s * 1e9:
                return 0.0
            if (skipped_s := self._boot_delay.cancel()) is not None:
                # If the start fails, the machine stays off. The caller that waits for it reports the failure.
                with contextlib.suppress(FencelineError):
                    self._start()
            return skipped_s or 0.0

    def power_off(self, why: str = "power_off") -> int:
        with self.lock, uninterrupted():  # the teardown would skip a machine that is only half off
            self._boot_delay.cancel()
            return self._record_power_off(why, self._cut_power()) if self._has_power() else self._stopped_at_ns

    def _record_power_off(self, why: str, stamp_ns: int) -> int:
        """Record and emit that the machine stopped at ``stamp_ns``, and return that time."""
        self._clean_up_boot()
        self._clear_pause()
        self._stopped_at_ns = stamp_ns
        self.emit("power.off", stamp_ns, why=why)
        return stamp_ns

    def _handle_kernel_exit(self, status: int, console: FileTail | None, default_reason: str = "crash") -> None:
        """Record that a User-Mode Linux kernel exited with ``status``, and restart the machine if that was a reset.

        The event's ``why`` is "sysrq" after SysRq-b, and for any reset that left no message on the console.
        """
        why = shutdown_reason(console, "sysrq" if status == RESET_STATUS else default_reason)
        self._record_power_off(why, self.context.clock.now_ns())
        if status == RESET_STATUS or why in ("watchdog", "sysrq"):  # the kernel may panic during such a reset
            with contextlib.suppress(FencelineError):  # if the start fails, the log already shows the machine as off
                self.start()

    def reset(self, why: str = "reset") -> None:
        with self.lock:
            self.power_off(why)
            self.start()

    def reinstall(self, image: GuestImage) -> None:
        with self.lock:
            if self.power() is not Power.OFF:
                raise MachineError(f"{self.name} is running: its system can't be replaced")
            self._replace_system(image)
            self.image = image

    def pause(self, watchdog: float = 0.0) -> None:
        with self.lock:
            self._require_power()
            if not self._is_paused:
                self._suspend()
                self._is_paused = True
                self.emit("power.paused", self.context.clock.now_ns())
                if watchdog:
                    cancelled = self._watchdog_cancelled = Flag(self.context.clock)
                    self.context.clock.thread(lambda: self._run_watchdog(cancelled, watchdog), f"watchdog-{self.name}")

    def _run_watchdog(self, cancelled: Flag, seconds: float) -> None:
        """Reset the machine unless ``cancelled`` is set within ``seconds``."""
        if cancelled.wait(seconds):
            return
        with self.lock:
            if self._watchdog_cancelled is cancelled:
                # If the restart fails, the machine stays off. The caller that waits for it reports the failure.
                with contextlib.suppress(HostError, MachineError):
                    self.reset("watchdog")

    def _clear_pause(self) -> None:
        """Mark the machine as not paused, and stop its watchdog."""
        self._is_paused = False
        cancelled, self._watchdog_cancelled = self._watchdog_cancelled, None
        if cancelled is not None:
            cancelled.set()

    def resume(self) -> None:
        with self.lock:
            self._require_power()
            if self._is_paused:
                stamp_ns = self.context.clock.now_ns()
                self._continue()
                self._clear_pause()
                self.emit("power.resumed", stamp_ns)

    # Operations that need simulated hardware

    def slow_down(self, slowness: float) -> None:
        raise self._unsupported("its CPU")

    def fail_sectors(self, disk: int, sectors: range) -> None:
        raise self._unsupported("its disks")

    def write_back_disks(self) -> None:
        pass

    def tear_writes(self, survival_probability: float) -> None:
        raise self._unsupported("its disks")

    def _unsupported(self, hardware: str) -> MachineError:
        return MachineError(
            f"{self.name} does not run in virtual time, so the harness cannot control {hardware}; try another --driver"
        )

    def _require_power(self) -> None:
        if not self._has_power():
            raise MachineError(f"{self.name} is off")

    def _require_running(self) -> None:
        self._require_power()
        if self._is_paused:
            raise MachineError(f"{self.name} is paused: it can't panic")

    def power(self) -> Power:
        with self.lock:
            return self._power()

    def _power(self) -> Power:
        if self._boot_delay.is_pending:
            return Power.ON
        if not self._has_power():
            return Power.OFF
        return Power.PAUSED if self._is_paused else Power.ON

    def link(self, network: str) -> Link:
        if network not in [nic.network for nic in self.spec.nics]:
            raise MachineError(f"{self.name} is not plugged into {network}")
        return Cable(self, network)

    def set_plugged(self, network: str, plugged: bool) -> None:
        """Connect or disconnect the cable in ``network`` and emit the event, whether the machine is on or off.

        This implementation acts on the switch's side; a driver may do more.
        """
        self.context.fabric.set_link(self.name, network, plugged)
        self.emit("link.up" if plugged else "link.down", self.context.clock.now_ns(), network=network)

    def is_plugged(self, network: str) -> bool:
        """Return whether the cable in ``network`` is connected."""
        return self.context.fabric.link_is_up(self.name, network)

    def emit(self, kind: str, stamp_ns: int, **data: str | int) -> None:
        """Report an event of this machine to the driver's listener."""
        self.context.listener(self.name, kind, stamp_ns, data)
