"""Notices a simulated machine whose CPU is never idle. Each of its seconds costs the host several.

Only the charged virtual time decides, so a run does not depend on the host.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from pathlib import PurePosixPath

from fenceline.core.clock import SECOND, Clock
from fenceline.core.errors import FencelineError
from fenceline.core.terminal import printable
from fenceline.machines.virtual.calendar import RunawayError
from fenceline.machines.virtual.console_session import ConsoleSession

#: A machine is busy if its work takes this share of the time at normal speed.
_BUSY_SHARE = 0.75
#: The user is told each time that a machine has been busy for this much longer. At the limit, the run ends.
NOTICE_NS, LIMIT_NS = 5 * SECOND, 30 * SECOND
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
        self._checked_ns, self._charged_ns = clock.now_ns(), 0
        self._busy_ns, self._next_notice_ns = 0, NOTICE_NS
        self._program = ""

    def check(self, charged_ns: int, slowness: float) -> None:
        """Note the sum of the machine's charges. This runs as a calendar job.

        An idle period takes as much off the busy time as a busy one adds, so a short pause does not start it anew.

        Raises:
            RunawayError: If the machine has been busy for ``LIMIT_NS``.
        """
        period_ns, work_ns = self._clock.now_ns() - self._checked_ns, (charged_ns - self._charged_ns) / slowness
        self._checked_ns, self._charged_ns = self._clock.now_ns(), charged_ns
        self._busy_ns += period_ns if work_ns >= _BUSY_SHARE * period_ns else -period_ns
        if self._busy_ns <= 0:
            self._busy_ns, self._next_notice_ns, self._program = 0, NOTICE_NS, ""
        if self._busy_ns >= LIMIT_NS:
            raise RunawayError(f"{self._description}, which is too slow to simulate: use the driver uml or libvirt")
        if self._busy_ns >= self._next_notice_ns:
            self._next_notice_ns += NOTICE_NS
            self._clock.thread(self._report, f"spinning-{self._session.node}")

    @property
    def _description(self) -> str:
        subject = f"{self._program} has" if self._program else "programs have"
        return f"{subject} kept the CPU of {self._session.node} busy for {self._busy_ns / SECOND:.0f} s"

    def _report(self) -> None:
        output = ""
        with contextlib.suppress(FencelineError):  # the machine may lose its power, or be too busy to answer
            output = self._session.run("python3 -", within=NOTICE_NS / SECOND, text=_FIND_BUSY_PROGRAM).out
        self._program = printable(PurePosixPath(output.strip()).name[:_MAX_NAME_LENGTH])
        self._notice(f"the simulation is slow: {self._description}; the run ends at {LIMIT_NS / SECOND:.0f} s")
