"""Faults of any process or systemd unit, which a scenario names. They are injected inside the guest.

Fenceline does not know what such a process is for. So it may interrupt any service, and its node may be fenced.
"""

from __future__ import annotations

import re
import shlex
import zlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import fault
from fenceline.faults.claims import Claim, OneShot, guest_claim
from fenceline.faults.node import GuestFault, lost_power_since
from fenceline.faults.parameters import Choice, Text
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Process, by name", "inside the guest", "SIGCONT is sent, or a unit that has stayed down is started")

_MAX_NAME_BYTES = 15  # of a process's name in Linux
_NOT_RUNNING, _EXIT_TIMEOUT_S = 3, 3.0


@dataclass(frozen=True)
class _NamedFault(GuestFault):
    """Base class of faults that signal the processes ``named``. A file on the node keeps their pids."""

    named: Annotated[str, Text(), "a process's name, the start of its command line (* is any text), or a unit"]
    kind: Annotated[str, Choice(("process", "unit")), "what is named"] = "process"
    not_in_chaos: ClassVar[str] = "only a scenario knows which process matters"
    samples: ClassVar[tuple[str, ...]] = ("node={active} named=iscsid ?iscsi",)

    def __post_init__(self) -> None:
        if not self.named.partition("*")[0].strip():
            raise ValueError("named: is empty, or starts with *")

    def impact(self, topology: Topology) -> Impact:
        return Impact(disturbed=frozenset(topology.services)) | common_impacts.may_be_fenced(topology, self.node)

    @property
    def _file(self) -> str:
        return f"/run/fenceline-{self.name}-{zlib.crc32(f'{self.kind} {self.named}'.encode()):08x}"

    @property
    def _list_pids(self) -> str:
        """A shell command that prints the pids."""
        if self.kind == "unit":
            unit = self.named if self.named.endswith(".service") else f"{self.named}.service"
            pattern = shlex.quote(f"/{_escaped(unit)}(/|$)")
            return f"grep -lsE -e {pattern} /proc/[0-9]*/cgroup | cut -d/ -f3"
        start = shlex.quote(f"^([^ ]*/)?{'.*'.join(map(_escaped, self.named.split('*')))}( |:|$)")
        by_name = f"pgrep -x -- {shlex.quote(_escaped(self.named))} || "
        return (by_name if len(self.named.encode()) <= _MAX_NAME_BYTES else "") + f"pgrep -f -- {start}"

    def _signal(self, cluster: ClusterHandle, commands: str) -> None:
        """Run the shell ``commands`` with the pids in $p."""
        find = f'p=$({self._list_pids}); [ -n "$p" ] || exit {_NOT_RUNNING}; echo $p >{self._file}'
        result = cluster.session(self.node).run(f"{find}; {commands}", within=15, check=False)
        if result.status == _NOT_RUNNING:
            raise FaultError(f"no {self.kind} {self.named!r} runs on {self.node}")

    def _states(self, cluster: ClusterHandle, list_pids: str = "") -> str:
        """Return the state letter of each listed process, by default of the signalled ones. Zombies have none."""
        pids = list_pids or f"cat {self._file}"
        command = f"for p in $({pids}); do sed 's/.*) \\(.\\).*/\\1/' /proc/$p/stat; done 2>/dev/null; true"
        return "".join(self._run(cluster, command).split()).replace("Z", "")


def _escaped(text: str) -> str:
    """Return ``text`` as an extended regular expression that matches only itself."""
    return re.sub(r"[][\\.^$*+?(){}|]", r"\\\g<0>", text)


@fault
@dataclass(frozen=True)
class ProcessKill(OneShot, _NamedFault):
    """Kills all processes on ``node`` that have the name ``named``, or whose command line starts with it, with SIGKILL.
    With the ``kind`` unit, it kills all processes of that systemd unit.
    """

    name: ClassVar[str] = "process-kill"
    samples: ClassVar[tuple[str, ...]] = _NamedFault.samples
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the process named <named> is killed on <node>"),
        StepText("the unit <named> is killed on <node>", kind="unit"),
    )

    def inject(self, cluster: ClusterHandle) -> None:
        units = r"for q in $p; do sed -n 's|.*/system.slice.*/\([^/]*\.service\)$|\1|p' /proc/$q/cgroup; done | sort -u"
        self._signal(cluster, f"{units} >{self._file}.units; kill -STOP $p; kill -KILL $p")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        try:
            cluster.poll(lambda: not self._states(cluster), _EXIT_TIMEOUT_S, f"{self.named} to end", FaultError)
        except FencelineError:
            if not lost_power_since(cluster, self.node, since_ns):
                raise
            return {"process": f"gone with {self.node}"}
        return {"process": "gone"}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        """Return the command that starts the units of the processes, unless the cluster decides where those run."""
        daemons = (daemon for service in cluster.topology.services.values() for daemon in service.daemons)
        managed = [daemon.agent.partition(":")[2] for daemon in daemons if cluster.topology.stack.manages_resources]
        others = "".join(f" -e {shlex.quote(unit.removesuffix('.service') + '.service')}" for unit in managed)
        start = f"grep -svxF -e ''{others} {self._file}.units | xargs -r systemctl start --no-block"
        return f"{start}; rm -f {self._file} {self._file}.units"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"healed_by": "the start of its unit, unless that runs or the cluster manages it"}


@fault
@dataclass(frozen=True)
class ProcessHang(_NamedFault):
    """Like ``process-kill``, but it makes the processes hang, with SIGSTOP."""

    name: ClassVar[str] = "process-hang"
    samples: ClassVar[tuple[str, ...]] = _NamedFault.samples
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the process named <named> hangs on <node>"),
        StepText("the unit <named> hangs on <node>", kind="unit"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the process named <named> resumes on <node>"),
        StepText("the unit <named> resumes on <node>"),
    )

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the daemon {self.named}", self.node, ends_with_power=True)})

    def inject(self, cluster: ClusterHandle) -> None:
        self._signal(cluster, "kill -STOP $p")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        def are_stopped() -> bool:
            return set(self._states(cluster)) == {"T"}

        cluster.poll(are_stopped, _EXIT_TIMEOUT_S, f"all processes of {self.named} to stop", FaultError)
        return {"processes": "stopped"}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return f"[ ! -e {self._file} ] || kill -CONT $(cat {self._file}) 2>/dev/null; rm -f {self._file}"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        if "T" in (states := self._states(cluster, self._list_pids)):
            raise FaultError(f"{self.named} on {self.node} is still stopped")
        return {"states": states}
