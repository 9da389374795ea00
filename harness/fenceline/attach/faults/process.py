"""Live faults of processes and resources on one node."""

from __future__ import annotations

import shlex
from typing import Any, cast

from fenceline.attach.agent import LEASE_S, VOLATILE_FOLDER
from fenceline.attach.faults.base import LiveCluster, LiveFault, MayGoUnnoticed, live, with_cleanup
from fenceline.attach.settings import FILE
from fenceline.core.errors import FaultError
from fenceline.faults.machine import exhaustion
from fenceline.faults.node import prepare_for_heal
from fenceline.faults.process import hang, kill, resource_agent

#: An overload starves the agent too. It must end well within the lease.
_MAX_OVERLOAD_S = LEASE_S / 2
_MIN_WRITTEN_KIB = 8192


class _OfDaemon(LiveFault):
    node: str
    daemon: str

    def _start_script(self, cluster: LiveCluster) -> str:
        return cluster.attached_stack.start_script(self.daemon) or ""

    def refusal(self, cluster: LiveCluster) -> str | None:
        return None if self._start_script(cluster) else f"{FILE} does not say how to `start` {self.daemon} again"


@live
class DaemonKill(_OfDaemon, kill.DaemonKill):
    procedure = "kill the daemon with SIGKILL"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return {self.node: self._start_script(cluster)}


@live
class DaemonRespawnLoop(_OfDaemon, hang.DaemonRespawnLoop):
    procedure = "kill the daemon with SIGKILL twice a second"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return {self.node: f"({self._undo_command(cluster)}); {self._start_script(cluster)}"}


@live
class DaemonStop(LiveFault, hang.DaemonStop):
    procedure = "stop the daemon with SIGSTOP"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return {self.node: f"pkill -CONT -x {self._process_name(cluster)}; true"}


class _OfApplication(LiveFault):
    node: str
    service: str

    def refusal(self, cluster: LiveCluster) -> str | None:
        return None if cluster.settings.services[self.service].process else f"{FILE} names no process of {self.service}"


@live
class ServiceKill(_OfApplication, MayGoUnnoticed, kill.ServiceKill):
    procedure = "kill the application with SIGKILL"

    def _start_script(self, cluster: LiveCluster) -> str | None:
        if cluster.topology.stack.manages_resources:
            return "true"
        return cluster.attached_stack.start_script(hang.service_daemon(cluster, self.service).name)

    def refusal(self, cluster: LiveCluster) -> str | None:
        if reason := super().refusal(cluster):
            return reason
        return None if self._start_script(cluster) else f"{FILE} does not say how to `start` {self.service} again"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return {self.node: f"{self._start_script(cluster)}; {super().undo_scripts(cluster)[self.node]}"}


@live
class ServiceStop(_OfApplication, hang.ServiceStop):
    procedure = "stop the application with SIGSTOP"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        daemon, python = hang.service_daemon(cluster, self.service), cluster.nodes[self.node].session.relay.python
        command = [python, "-S", "-c", hang.SERVICE_PROCESSES.read_text(), daemon.process_name, str(daemon.port)]
        return {self.node: with_cleanup(cluster, f"{shlex.join(command)} SIGCONT; true")}


class _UndoneByCommand(LiveFault):
    """A ``GuestFault`` whose own command undoes it."""

    node: str

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return {self.node: with_cleanup(cluster, cast(Any, self)._undo_command(cluster))}


@live
class AgentFails(_UndoneByCommand, resource_agent.AgentFails):
    procedure = "mount a wrapper over the resource agent, which fails the action"


@live
class AgentSlow(_UndoneByCommand, resource_agent.AgentSlow):
    procedure = "mount a wrapper over the resource agent, which delays the action"


@live
class MountBusy(_UndoneByCommand, resource_agent.MountBusy):
    procedure = "start a process that keeps the file system busy"


@live
class FileExhaustion(_UndoneByCommand, exhaustion.FileExhaustion):
    procedure = "set fs.file-max to 1"

    def _undo_command(self, cluster: Any) -> str:
        return f"{{ {super()._undo_command(cluster)}; }} && rm -f /run/fenceline-files"


class _Load(LiveFault):
    """A background program, in the place of stress-ng, which a real node rarely has."""

    node: str
    seconds: float

    def _program(self, cluster: LiveCluster) -> str:
        """Return a shell script that causes the load."""
        raise NotImplementedError

    @property
    def _pid_file(self) -> str:
        return f"{VOLATILE_FOLDER}/{self.key}.pid"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return {self.node: f"[ ! -s {self._pid_file} ] || pkill -KILL -s $(cat {self._pid_file}); true"}

    def apply(self, cluster: LiveCluster) -> None:
        script = f"echo $$ >{self._pid_file}; {self._program(cluster)}; rm {self._pid_file}"
        cluster.session(self.node).run(f"setsid bash -c {shlex.quote(script)} </dev/null >/dev/null 2>&1 &")

    def heal(self, cluster: Any) -> None:
        if prepare_for_heal(cluster, self.node, self.seconds):
            cluster.nodes[self.node].agent.undo(self.key)

    def _confirm_undone(self, cluster: Any) -> dict[str, Any]:
        if (
            cluster.session(self.node)
            .run(f"[ -s {self._pid_file} ] && pgrep -s $(cat {self._pid_file})", check=False)
            .ok
        ):
            raise FaultError(f"the load still runs on {self.node}")
        return {"load": "gone"}


@live
class CpuOverload(_Load, kill.CpuOverload):
    procedure = "run a real-time busy loop on each CPU"

    def refusal(self, cluster: LiveCluster) -> str | None:
        return f"it may last {_MAX_OVERLOAD_S:g} s at most" if self.seconds > _MAX_OVERLOAD_S else None

    def _program(self, cluster: LiveCluster) -> str:
        cluster.nodes[self.node].watch.may_stall_until_s = cluster.clock.now() + self.seconds + 1
        loops = f"for i in $(seq $(nproc)); do while ((SECONDS < {self.seconds:.0f})); do :; done & done; wait"
        return (
            f"limit=$(cat {kill.RT_LIMIT}); sleep 0.3; echo -1 >{kill.RT_LIMIT}; "
            f"chrt -f 99 bash -c {shlex.quote(loops)}; echo $limit >{kill.RT_LIMIT}"
        )

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        # Killing the program would keep it from restoring the limit.
        return {self.node: f"timeout 15 sh -c 'while [ -e {self._pid_file} ]; do sleep 0.2; done'"}

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        watch = cluster.nodes[self.node].watch
        cluster.poll(lambda: not watch.is_answering(0.8), _MAX_OVERLOAD_S, f"{self.node} to stall", FaultError)
        return {"relay": "not scheduled for 0.8 s"}


@live
class MemoryPressure(_Load, exhaustion.MemoryPressure):
    procedure = "start a process that takes the memory"

    def _program(self, cluster: LiveCluster) -> str:
        program = (
            f"import os, select; size = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') * {self.percent:g}; "
            f"data = b'x' * int(size / 100); select.select([], [], [], {self.seconds:g})"
        )
        # The OOM killer should take this process first.
        return f'echo 1000 >/proc/self/oom_score_adj; "$PYTHON" -S -c {shlex.quote(program)}'

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        def is_taken() -> bool:
            shares = cluster.session(self.node).run(f"ps -o %mem= -s $(cat {self._pid_file})", check=False).out.split()
            return sum(map(float, shares)) >= 0.9 * self.percent

        cluster.poll(is_taken, min(20.0, self.seconds), f"{self.percent:g} % of the memory to be taken", FaultError)
        return {"percent": self.percent}


@live
class IoLoad(_Load, exhaustion.IoLoad):
    procedure = "start processes that rewrite and flush 16 MiB each, in nameless files in /var/tmp"

    def _program(self, cluster: LiveCluster) -> str:
        program = (
            "import os, tempfile; file = tempfile.TemporaryFile(dir='/var/tmp'); data = os.urandom(1 << 24)\n"
            "while True: os.pwrite(file.fileno(), data, 0); os.fsync(file.fileno())"
        )
        writer = f'timeout --foreground {self.seconds:g} "$PYTHON" -S -c {shlex.quote(program)}'
        return f"for i in $(seq {self.workers}); do {writer} & done; wait"

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        def written_kib() -> int:
            counter = cluster.session(self.node).run("grep '^pgpgout ' /proc/vmstat").out.split()[-1]
            return int(counter) if counter.isdecimal() else 0

        goal_kib = written_kib() + _MIN_WRITTEN_KIB
        cluster.poll(lambda: written_kib() >= goal_kib, self.seconds, f"{self.node} to write to its disk", FaultError)
        return {"written_kib": _MIN_WRITTEN_KIB}
