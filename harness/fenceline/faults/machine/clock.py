"""Clock steps and clock drift, injected inside the guest."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.core.wait import pause
from fenceline.faults.base import fault
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.node import GuestFault
from fenceline.faults.parameters import Number, Seconds
from fenceline.faults.step_text import StepContext, StepText
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Time", "inside the guest", "the clock is set to the host's time and rate")

_DRIFT_WINDOW_S = 2.0  # the measurement is extended by this time until it is precise enough
_MAX_DRIFT_ERROR_PERCENT = 0.9  # with the tolerance of 1 % added, this is still below the smallest drift of 2 %
_DRIFT_TIMEOUT_S = 60.0
_MAX_OFFSET_ERROR_S = 0.9  # with the tolerance of 1 s added, this is still below the smallest step of 2 s
_NOMINAL_TICK_US = 10000  # the kernel's tick length when the clock runs at the right rate
_STROBE_PID = "/run/fenceline-clock-strobe.pid"
# Each jump is relative to the current time, so the time between jumps is not lost.
_STROBE_SCRIPT = """\
import sys, time
step, period = float(sys.argv[1]), float(sys.argv[2])
while True:
    for way in (step, -step):
        time.clock_settime(time.CLOCK_REALTIME, time.time() + way)
        time.sleep(period)
"""
# Also relative, so that a slow start of the command does not set a stale time.
_SHIFT_SCRIPT = "import sys, time; time.clock_settime(time.CLOCK_REALTIME, time.time() + float(sys.argv[1]))"
# Sets the tick length, in microseconds, with adjtimex(2). In the 208-byte struct timex of 64-bit Linux, modes is at
# offset 0 (0x4000 is ADJ_TICK) and tick is at offset 88.
_SET_TICK_SCRIPT = """\
import ctypes, struct, sys
raw = bytearray(208)
struct.pack_into("I", raw, 0, 0x4000)
struct.pack_into("q", raw, 88, int(sys.argv[1]))
buffer = ctypes.create_string_buffer(bytes(raw), 208)
libc = ctypes.CDLL(None, use_errno=True)
sys.exit(0 if libc.adjtimex(buffer) >= 0 else ctypes.get_errno())
"""


def clock_offset(cluster: ClusterHandle, node: str) -> tuple[float, float]:
    """Return how far a node's clock is ahead of the run's clock, and the error bound, both in seconds.

    The clock is read up to three times.

    Raises:
        FaultError: If the node answers so slowly that an offset of 2 s could not be detected.
    """
    best_offset_s, best_error_s = 0.0, float("inf")
    for _ in range(3):
        before = cluster.clock.time_of_day()
        node_time = float(cluster.session(node).run(["date", "+%s.%N"], within=20).out)
        after = cluster.clock.time_of_day()
        error_s = (after - before) / 2
        if error_s < best_error_s:
            best_offset_s, best_error_s = node_time - (before + after) / 2, error_s
        if best_error_s <= _MAX_OFFSET_ERROR_S:
            return best_offset_s, best_error_s
    raise FaultError(f"the clock of {node} can't be read precisely: the node takes {2 * best_error_s:.1f} s to answer")


@dataclass(frozen=True)
class _ClockFault(GuestFault):
    """Base class of faults that change the clock of ``node``."""

    def impact(self, topology: Topology) -> Impact:
        # A wrong clock is no excuse for the cluster: no node may be fenced, and no service interrupted.
        return Impact()

    claimed_resource: ClassVar[str] = "the clock"

    def _check_offset(self, cluster: ClusterHandle, seconds: float) -> tuple[bool, dict[str, float]]:
        """Return whether the clock is ahead by ``seconds``, within 1 s plus the measurement error, and the evidence."""
        offset, error = clock_offset(cluster, self.node)
        return abs(offset - seconds) <= 1.0 + error, {"offset_s": round(offset, 3), "plus_minus_s": round(error, 3)}

    def _shift_command(self, cluster: ClusterHandle, seconds: float) -> str:
        """Return a command that puts the clock ``seconds`` ahead of the run's clock."""
        offset, _error = clock_offset(cluster, self.node)
        return f"python3 -S -c {shlex.quote(_SHIFT_SCRIPT)} {seconds - offset:.3f}"

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return self._shift_command(cluster, 0.0)

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        is_right, evidence = self._check_offset(cluster, 0.0)
        if not is_right:
            raise FaultError(f"the clock of {self.node} is {evidence['offset_s']:.1f} s off")
        return evidence


def _signed_seconds(context: StepContext, arguments: Mapping[str, Any]) -> float:
    return arguments["seconds"] if arguments["way"] == "forward" else -arguments["seconds"]


@fault
@dataclass(frozen=True)
class ClockStep(_ClockFault):
    """Makes the clock of ``node`` jump forward by ``seconds``, or back if the value is negative."""

    seconds: Annotated[float, Seconds(2, 86400, signed=True), "size of the jump"] = 60.0
    name: ClassVar[str] = "clock-step"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the clock of <node> jumps <way:forward|back> by <seconds>", seconds=_signed_seconds),
    )

    def inject(self, cluster: ClusterHandle) -> None:
        self._run(cluster, self._shift_command(cluster, self.seconds))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        has_jumped, evidence = self._check_offset(cluster, self.seconds)
        if not has_jumped:
            raise FaultError(
                f"not confirmed: the clock of {self.node} is {evidence['offset_s']:.2f} s ahead, not {self.seconds:g} s"
            )
        return evidence


def _signed_percent(context: StepContext, arguments: Mapping[str, Any]) -> float:
    return arguments["percent"] if arguments["way"] == "fast" else -arguments["percent"]


@fault
@dataclass(frozen=True)
class ClockDrift(_ClockFault):
    """Makes the clock of ``node`` run ``percent`` too fast, or too slow if the value is negative."""

    percent: Annotated[float, Number(2, 10, "%", signed=True), "rate error"] = 5.0
    name: ClassVar[str] = "clock-drift"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the clock of <node> runs <percent> % too <way:fast|slow>", percent=_signed_percent),
    )

    def _set_tick(self, cluster: ClusterHandle, tick_us: int) -> None:
        cluster.session(self.node).run(["python3", "-S", "-", str(tick_us)], within=20, text=_SET_TICK_SCRIPT)

    def inject(self, cluster: ClusterHandle) -> None:
        self._set_tick(cluster, round(_NOMINAL_TICK_US * (1 + self.percent / 100)))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        drift, error = self._measure_drift(cluster)
        if abs(drift - self.percent) > 1.0 + error:
            raise FaultError(
                f"not confirmed: the clock of {self.node} runs {drift:.2f} % too fast, give or take "
                f"{error:.2f}, not {self.percent:g} %"
            )
        return {"percent": round(drift, 2), "plus_minus": round(error, 2)}

    def _measure_drift(self, cluster: ClusterHandle) -> tuple[float, float]:
        """Return the drift and its error bound, both in percent.

        Raises:
            FaultError: If the node answers too slowly for a precise measurement.
        """
        start_s = cluster.clock.now()
        first_offset, first_error = clock_offset(cluster, self.node)
        while True:
            pause(cluster.clock, _DRIFT_WINDOW_S)  # a drift shows only over time
            last_offset, last_error = clock_offset(cluster, self.node)
            elapsed_s = cluster.clock.now() - start_s
            drift = 100 * (last_offset - first_offset) / elapsed_s
            drift_error = 100 * (first_error + last_error) / elapsed_s
            if drift_error <= _MAX_DRIFT_ERROR_PERCENT:
                return drift, drift_error
            if elapsed_s > _DRIFT_TIMEOUT_S:
                raise FaultError(
                    f"the drift of the clock of {self.node} is still uncertain after {elapsed_s:.0f} s: {drift:.2f} "
                    f"%, give or take {drift_error:.2f}"
                )

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        self._set_tick(cluster, _NOMINAL_TICK_US)
        super().heal(cluster)

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        drift, error = self._measure_drift(cluster)
        if abs(drift) > 1.0 + error:
            raise FaultError(f"the clock of {self.node} still runs {drift:.2f} % too fast")
        return {**super()._confirm_undone(cluster), "percent": round(drift, 2)}


@fault
@dataclass(frozen=True)
class ClockStrobe(_ClockFault):
    """Makes the clock of ``node`` jump ahead by ``seconds`` and back again, with one jump every ``period``."""

    seconds: Annotated[float, Seconds(3, 3600), "size of each jump"] = 60.0
    period: Annotated[float, Seconds(0.1, 30), "time between two jumps"] = 0.5
    name: ClassVar[str] = "clock-strobe"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the clock of <node> jumps ahead by <seconds> and back, every <period>"),
    )

    def inject(self, cluster: ClusterHandle) -> None:
        self._run(
            cluster,
            f"[ ! -e {_STROBE_PID} ] || exit 3; setsid python3 -S -c {shlex.quote(_STROBE_SCRIPT)} "
            f"{self.seconds:g} {self.period:g} </dev/null >/dev/null 2>&1 & echo $! > {_STROBE_PID}",
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        readings = {"ahead": 0, "right": 0}  # how often the clock was seen ahead, and at the correct time

        def has_seen_both() -> bool:
            readings["ahead"] += self._check_offset(cluster, self.seconds)[0]
            readings["right"] += self._check_offset(cluster, 0.0)[0]
            return all(count >= 2 for count in readings.values())

        cluster.poll(
            has_seen_both, 20 + 4 * self.period, f"the clock of {self.node} to jump ahead and back", FaultError
        )
        return readings

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        self._run(
            cluster,
            f"[ ! -e {_STROBE_PID} ] || {{ kill -KILL $(cat {_STROBE_PID}) 2>/dev/null; rm -f {_STROBE_PID}; }}",
        )
        super().heal(cluster)

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        pause(cluster.clock, min(self.period, 2.0))  # give a surviving strobe process time to make another jump
        return super()._confirm_undone(cluster)
