"""Loads in our guests, which have stress-ng and Python.

No load computes without calling the kernel. Virtual time would not charge for that, and the host could not tell it from
the computing of an application (``machines.virtual.uncharged``).
"""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.node import GuestFault, MachineFault, confirm_silent, wait_for_tick
from fenceline.machines.protocol import Power

# Limits the CPU time of real-time tasks (95 % by default; -1 means no limit). Some kernels lack this file, or do not
# allow writing to it.
RT_LIMIT = "/proc/sys/kernel/sched_rt_runtime_us"
_SECTOR_BYTES = 512
_MIN_LOAD_BYTES_PER_S = 2**20  # a lower write rate does not count as an I/O load
_MIN_LOAD_SHARE = 0.7  # of the wanted CPU load; a sample of one second has only 100 ticks
#: Matches the command line of a load.
_PROCESSES = "^(stress-ng|python3 -S -c .*share)"
#: Reads the clock on each CPU for a share of every 100 ms. The arguments are the duration in seconds, and that share.
_SPIN = """
import os, sys, time
seconds, share = map(float, sys.argv[1:])
end = time.monotonic() + seconds
any(os.fork() == 0 for _ in range(os.cpu_count() - 1))
while (begun := time.monotonic()) < end:
    while time.monotonic() < begun + 0.1 * share: pass
    if share < 1: time.sleep(0.1 * (1 - share))
"""


def _spin_command(seconds: float, percent: float) -> str:
    return f"python3 -S -c {shlex.quote(_SPIN)} {seconds:g} {percent / 100:g}"


@dataclass(frozen=True)
class _Load(GuestFault):
    """Runs a program in its own process group. The group id is kept in a file in /run."""

    seconds: float

    @property
    def _pid_file(self) -> str:
        return f"/run/fenceline-{self.name}.pid"

    def _start(self, cluster: ClusterHandle, command: str) -> None:
        """Start ``command``. That fails if this fault's load is already running."""
        script = shlex.quote(f"echo $$ > {self._pid_file}; exec {command}")
        self._run(cluster, f"[ ! -e {self._pid_file} ] || exit 3; setsid sh -c {script} </dev/null >/dev/null 2>&1 &")

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return (
            f"[ -e {self._pid_file} ] || exit 0; g=$(cat {self._pid_file}); kill -KILL -- -$g 2>/dev/null; "
            f"for i in 1 2 3 4 5 6 7 8 9; do pgrep -g $g >/dev/null || break; sleep 0.2; done; "
            f"rm -f {self._pid_file}"
        )

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        count = cluster.session(self.node).run(["pgrep", "-cf", _PROCESSES], within=20, check=False).out.strip()
        if count != "0":
            raise FaultError(f"{count} processes of the load are left on {self.node}")
        return {"load": "gone"}


@dataclass(frozen=True)
class _Memory(_Load):
    percent: float
    name = "memory-pressure"

    def inject(self, cluster: ClusterHandle) -> None:
        total_kib = int(
            self._run(
                cluster,
                "awk '$1 == \"oom_kill\" {print $2}' /proc/vmstat > /run/fenceline-oom; "
                "sed -n 's/^MemTotal: *\\([0-9]*\\) kB/\\1/p' /proc/meminfo",
            )
        )
        # Write to the pages immediately. Under UML, each zero page that is only read is a separate mapping on the host,
        # which kills the process beyond 65530 mappings (vm.max_map_count).
        self._start(
            cluster,
            "stress-ng --quiet --vm 1 --vm-keep --vm-populate --vm-method write64 --vm-hang 0 "
            f"--vm-bytes {total_kib * self.percent / 100:.0f}k --timeout {self.seconds:.0f}s",
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        evidence: dict[str, int] = {}

        def is_taken() -> bool:
            # Print the total memory, the OOM kills since the injection, and the resident memory of each process.
            output = self._run(
                cluster,
                "sed -n 's/^MemTotal: *\\([0-9]*\\) kB/\\1/p' /proc/meminfo; "
                "awk -v o=$(cat /run/fenceline-oom) '$1 == \"oom_kill\" {print $2 - o}' /proc/vmstat; "
                # A process may have exited since pgrep listed it.
                "for p in $(pgrep stress-ng); do cat /proc/$p/status 2>/dev/null; done "
                "| awk '/^Rss(Anon|Shmem):/ {print $2}'",
            )
            total_kib, oom_kills, *resident_kib = (int(number) for number in output.split())
            evidence.update(total_kib=total_kib, taken_kib=sum(resident_kib), oom_kills=oom_kills)
            # An OOM kill also confirms the fault: more memory was requested than exists.
            return oom_kills > 0 or sum(resident_kib) >= 0.9 * total_kib * self.percent / 100

        try:
            cluster.poll(is_taken, min(20.0, self.seconds), "memory to be taken", FaultError)
        except FencelineError as error:
            raise FaultError(
                f"not confirmed: {self.percent:g} % of the memory of {self.node} is not taken: {evidence}; "
                f"{error.message}"
            ) from error
        return evidence


@dataclass(frozen=True)
class _Disk(_Load):
    workers: int
    name = "io-load"

    def inject(self, cluster: ClusterHandle) -> None:
        self._start(
            cluster,
            f"stress-ng --quiet --hdd {self.workers} --hdd-bytes 64m --hdd-opts fsync --temp-path /var/tmp "
            f"--timeout {self.seconds:.0f}s",
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # Read the sectors written to the root disk (field 10 of /proc/diskstats) twice, 1 s apart.
        output = self._run(
            cluster,
            'r=\'$2 ~ /^[0-9]+$/ && ($3 == "ubda" || $3 == "vda") {print $10}\'; '
            'awk "$r" /proc/diskstats; sleep 1; awk "$r" /proc/diskstats',
        )
        before, after = (int(number) for number in output.split())
        written_bytes = (after - before) * _SECTOR_BYTES
        if written_bytes < _MIN_LOAD_BYTES_PER_S:
            raise FaultError(f"not confirmed: {self.node} wrote {written_bytes} bytes in 1 s only")
        return {"written_bytes_s": written_bytes}


@dataclass(frozen=True)
class BusyCpu(_Load):
    """A load of ordinary priority that keeps each CPU busy for ``percent`` of the time."""

    percent: float
    name = "cpu-load"

    def inject(self, cluster: ClusterHandle) -> None:
        self._start(cluster, _spin_command(self.seconds, self.percent))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # Read the CPUs' times twice, 1 s apart. The fourth and fifth are idle and iowait (proc_stat(5)).
        output = self._run(
            cluster, f"sleep 0.5; head -n 1 /proc/stat; sleep 1; head -n 1 /proc/stat; pgrep -cf '{_PROCESSES}' || true"
        )
        before, after, (workers,) = ([int(n) for n in line.removeprefix("cpu").split()] for line in output.splitlines())
        ticks = [later - earlier for earlier, later in zip(before[:8], after[:8], strict=True)]
        busy_percent = 100 * (sum(ticks) - ticks[3] - ticks[4]) / max(sum(ticks), 1)
        if not workers or busy_percent < _MIN_LOAD_SHARE * self.percent:
            raise FaultError(
                f"not confirmed: the CPU of {self.node} is {busy_percent:.0f} % busy with {workers} processes of "
                f"the load, {self.percent:g} % wanted"
            )
        return {"busy_percent": round(busy_percent)}


@dataclass(frozen=True)
class _Cpu(MachineFault):
    seconds: float

    def inject(self, cluster: ClusterHandle) -> None:
        # Delay the start briefly, so that this command can still return.
        cluster.session(self.node).run(
            f"[ ! -w {RT_LIMIT} ] || echo -1 > {RT_LIMIT}; "
            f"(sleep 0.3; exec chrt -f 99 {_spin_command(self.seconds, 100)}) </dev/null >/dev/null 2>&1 &",
            within=10,
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # Fenceline's agent in the guest sends regular "ticks", which stop when it gets no CPU time. Since Linux
        # 6.12 it still runs once a second. The load may need a second or two to load its libraries.
        confirm_silent(cluster, self.node, 0.8, within=5)
        if cluster.machine(self.node).power() is Power.PAUSED:
            raise FaultError(f"not confirmed: {self.node} is paused, not overloaded")
        return {"agent": "not scheduled for 0.8 s"}

    def heal(self, cluster: ClusterHandle) -> None:
        wait_for_tick(cluster, self.node, self.seconds + cluster.boot_deadline)
        wait_until_booted(cluster, self.node)
        # Restore the kernel's default: real-time tasks get 950 ms of every second.
        cluster.session(self.node).run(
            f'[ "$(cat {RT_LIMIT} 2>/dev/null)" != -1 ] || echo 950000 > {RT_LIMIT}', within=30
        )


class StressLoads:
    """Implements ``Loads``."""

    cpu, memory, disk = _Cpu, _Memory, _Disk
