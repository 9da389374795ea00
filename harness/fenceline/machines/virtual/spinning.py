"""Notices a simulated machine whose CPU is never idle. Each of its seconds may cost the host ten.

The charged virtual time alone decides when the guest is asked for its busy program, so the run stays reproducible. The
host's time decides only when the user is told, and when the run is given up.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from pathlib import PurePosixPath

from fenceline.core.clock import HOST_CLOCK, SECOND, Clock
from fenceline.core.errors import FencelineError
from fenceline.core.terminal import printable
from fenceline.machines.virtual.calendar import RunawayError
from fenceline.machines.virtual.console_session import ConsoleSession

#: A machine is busy if its work takes this share of the time at normal speed.
_BUSY_SHARE = 0.75
#: The guest is asked each time that it has been busy for this much longer.
_QUERY_NS = 5 * SECOND
#: The real time of a busy stretch after which the user is told, and after which the run ends.
_NOTICE_S, _LIMIT_S = 20.0, 300.0
#: A longer real time between two checks is no computing: somebody has stopped a replay.
_LONGEST_PERIOD_S = 30.0
_MAX_NAME_LENGTH = 60
#: Prints the program that uses half of the CPU for a second. See proc_pid_stat(5): utime and stime.
_FIND_BUSY_PROGRAM = """
import contextlib, glob, os, time
def ticks():
    times = {}
    for folder in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError):
            fields = open(folder + "/stat").read().rpartition(")")[2].split()
            times[folder] = int(fields[11]) + int(fields[12])
    return times
before = ticks()
time.sleep(1)
for folder, used in ticks().items():
    if used - before.get(folder, used) > os.sysconf("SC_CLK_TCK") / 2:
        print(open(folder + "/cmdline").read().split("\\0")[0] or open(folder + "/comm").read())
"""


class SpinWatch:
    """Watches one boot of the machine of ``session``. ``notice`` prints a line for the user."""

    def __init__(self, clock: Clock, session: ConsoleSession, notice: Callable[[str], None]) -> None:
        self._clock, self._session, self._notice = clock, session, notice
        self._checked_ns, self._checked_real_s, self._charged_ns = clock.now_ns(), HOST_CLOCK.now(), 0
        self._end_stretch()

    def _end_stretch(self) -> None:
        self._busy_ns, self._next_query_ns = 0, _QUERY_NS
        self._real_s = 0.0
        self._program = ""

    def check(self, charged_ns: int, slowness: float) -> None:
        """Note the sum of the machine's charges. This runs as a calendar job.

        An idle period takes as much off the busy time as a busy one adds, so a short pause does not start it anew.

        Raises:
            RunawayError: If the machine has been busy for too long, in real time.
        """
        period_ns, work_ns = self._clock.now_ns() - self._checked_ns, (charged_ns - self._charged_ns) / slowness
        self._real_s += min(HOST_CLOCK.now() - self._checked_real_s, _LONGEST_PERIOD_S)
        self._checked_ns, self._checked_real_s, self._charged_ns = self._clock.now_ns(), HOST_CLOCK.now(), charged_ns
        self._busy_ns += period_ns if work_ns >= _BUSY_SHARE * period_ns else -period_ns
        if self._busy_ns <= 0:
            self._end_stretch()
        if self._real_s >= _LIMIT_S:
            raise RunawayError(f"{self._description}: use the driver uml or libvirt")
        if self._busy_ns >= self._next_query_ns:
            self._next_query_ns += _QUERY_NS
            self._clock.thread(self._report, f"spinning-{self._session.node}")

    @property
    def _description(self) -> str:
        subject = f"{self._program} has" if self._program else "programs have"
        busy = f"{subject} kept the CPU of {self._session.node} busy for {self._busy_ns / SECOND:.0f} s"
        return f"{busy}, which took {self._real_s:.0f} s to simulate"

    def _report(self) -> None:
        output = ""
        with contextlib.suppress(FencelineError):  # the machine may lose its power, or be too busy to answer
            output = self._session.run("python3 -", within=_QUERY_NS / SECOND, text=_FIND_BUSY_PROGRAM).out
        program = output.strip().partition(" ")[0].removesuffix(":")  # a title such as "postgres: walsender 0/15"
        self._program = printable(PurePosixPath(program).name[:_MAX_NAME_LENGTH])
        if self._real_s >= _NOTICE_S:
            self._notice(f"{self._description}; the run is given up after {_LIMIT_S:.0f} s")
