"""Loads on attached nodes. They are small programs, since a real node rarely has stress-ng."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from fenceline.attach.agent import LEASE_S, VOLATILE_FOLDER
from fenceline.attach.backend.effect import NodeEffect, key_of
from fenceline.attach.machine import AttachedMachine
from fenceline.core.errors import FaultError
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.built.loads import RT_LIMIT
from fenceline.faults.cluster_handle import ClusterHandle, Effect
from fenceline.faults.node import wait_until_reachable

#: An overload starves the agent too. It must end well within the lease.
_MAX_OVERLOAD_S = LEASE_S / 2
_MIN_WRITTEN_KIB = 8192


@dataclass(frozen=True)
class _Load(NodeEffect):
    machine: AttachedMachine
    seconds: float

    def _program(self, cluster: ClusterHandle) -> str:
        """Return a shell script that causes the load."""
        raise NotImplementedError

    @property
    def _pid_file(self) -> str:
        return f"{VOLATILE_FOLDER}/{key_of(self)}.pid"

    def _undo_script(self) -> str:
        return f"[ ! -s {self._pid_file} ] || pkill -KILL -s $(cat {self._pid_file}); [ $? -le 1 ]"

    def inject(self, cluster: ClusterHandle) -> None:
        self.machine.agent.hold(key_of(self), self._undo_script())
        script = f"echo $$ >{self._pid_file}; {self._program(cluster)}; rm {self._pid_file}"
        self.machine.session.run(f"setsid bash -c {shlex.quote(script)} </dev/null >/dev/null 2>&1 &")

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.machine.name, self.seconds)
        self.machine.agent.undo(key_of(self))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        wait_until_reachable(cluster, self.machine.name)
        if self.machine.session.run(f"[ -s {self._pid_file} ] && pgrep -s $(cat {self._pid_file})", check=False).ok:
            raise FaultError(f"the load still runs on {self.machine.name}")
        return {"load": "gone"}


class _Cpu(_Load):
    def refusal(self) -> str | None:
        return f"it may last {_MAX_OVERLOAD_S:g} s at most" if self.seconds > _MAX_OVERLOAD_S else None

    def _undo_script(self) -> str:
        # Killing the program would keep it from restoring the limit.
        return f"timeout 15 sh -c 'while [ -e {self._pid_file} ]; do sleep 0.2; done'"

    def _program(self, cluster: ClusterHandle) -> str:
        self.machine.watch.may_stall_until_s = cluster.clock.now() + self.seconds + 1
        read_clock = "read now _ </proc/uptime; now=${now/./}"  # in centiseconds; $SECONDS may be a second early
        spin = "for ((n = 0; n < 20000; n++)); do :; done"  # a system call may let other processes run
        loops = (
            f"{read_clock}; end=$((now + {round(100 * self.seconds)})); "
            f"for i in $(seq $(nproc)); do while {read_clock}; ((now < end)); do {spin}; done & done; wait"
        )
        return (
            f"limit=$(cat {RT_LIMIT}); sleep 0.3; echo -1 >{RT_LIMIT}; "
            f"chrt -f 99 bash -c {shlex.quote(loops)}; echo $limit >{RT_LIMIT}"
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        watch = self.machine.watch
        cluster.poll(lambda: not watch.is_answering(0.8), _MAX_OVERLOAD_S, f"{self.machine.name} to stall", FaultError)
        return {"relay": "not scheduled for 0.8 s"}


@dataclass(frozen=True)
class _Memory(_Load):
    percent: float

    def _program(self, cluster: ClusterHandle) -> str:
        program = (
            f"import os, select; size = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') * {self.percent:g}; "
            f"data = b'x' * int(size / 100); select.select([], [], [], {self.seconds:g})"
        )
        # The OOM killer should take this process first.
        return f'echo 1000 >/proc/self/oom_score_adj; "$PYTHON" -S -c {shlex.quote(program)}'

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        def is_taken() -> bool:
            shares = self.machine.session.run(f"ps -o %mem= -s $(cat {self._pid_file})", check=False).out.split()
            return sum(map(float, shares)) >= 0.9 * self.percent

        cluster.poll(is_taken, min(20.0, self.seconds), f"{self.percent:g} % of the memory to be taken", FaultError)
        return {"percent": self.percent}


@dataclass(frozen=True)
class _Disk(_Load):
    workers: int

    def _program(self, cluster: ClusterHandle) -> str:
        program = (
            "import os, tempfile; file = tempfile.TemporaryFile(dir='/var/tmp'); data = os.urandom(1 << 24)\n"
            "while True: os.pwrite(file.fileno(), data, 0); os.fsync(file.fileno())"
        )
        writer = f'timeout --foreground {self.seconds:g} "$PYTHON" -S -c {shlex.quote(program)}'
        return f"for i in $(seq {self.workers}); do {writer} & done; wait"

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        def written_kib() -> int:
            counter = self.machine.session.run("grep '^pgpgout ' /proc/vmstat").out.split()[-1]
            return int(counter) if counter.isdecimal() else 0

        goal_kib = written_kib() + _MIN_WRITTEN_KIB
        cluster.poll(
            lambda: written_kib() >= goal_kib, self.seconds, f"{self.machine.name} to write to its disk", FaultError
        )
        return {"written_kib": _MIN_WRITTEN_KIB}


@dataclass(frozen=True)
class NodeLoads:
    """Implements ``Loads``."""

    nodes: Mapping[str, AttachedMachine]

    def cpu(self, node: str, seconds: float) -> Effect:
        return _Cpu(self.nodes[node], seconds)

    def memory(self, node: str, seconds: float, percent: float) -> Effect:
        return _Memory(self.nodes[node], seconds, percent)

    def disk(self, node: str, seconds: float, workers: int) -> Effect:
        return _Disk(self.nodes[node], seconds, workers)
