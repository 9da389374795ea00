"""Faults of a service's start and stop actions: a resource agent that fails or is slow, and a busy mount."""

from __future__ import annotations

import contextlib
import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import fault
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.node import GuestFault
from fenceline.faults.parameters import Choice, Seconds, Service
from fenceline.faults.step_text import StepText
from fenceline.impacts.common_impacts import action_slowed
from fenceline.model.impact import Impact
from fenceline.stacks.capabilities import agent_file

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Resource agents",
    "inside the guest",
    "the resource agent is restored, or the process that holds the mount is killed; a reboot does the same",
)

_ACTIONS, _CHECKS = ("start", "stop"), ("monitor", "probe")
#: The wrapper leaves a file of this name if it fails an action, or is killed while it delays one.
_FAILED = "failed"
_COPY_FOLDER = "resource.d/original"  # as deep as in /usr/lib/ocf, because PAF finds its modules in ../../lib
_WRAPPER_STATUS = 42  # exit status of the wrapper for "fenceline", a made-up action that tests the wrapper
_TIMEOUT_STATUS = 124  # exit status of timeout(1) when the command takes too long
_PROBE_TIMEOUT_S = 2  # time that this test waits for a slow agent
_KILL_HOLDER_S = 5.0  # time that an agent needs to find and kill a process that keeps a mount busy


@dataclass(frozen=True)
class _AgentFault(GuestFault):
    """Base class of faults that replace a service's resource agent with a wrapper.

    The wrapper is bind-mounted over the agent, so a reboot removes it.
    """

    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the resource agent of <service> works again on <node>"),)

    service: Service
    action: Annotated[str, Choice(_ACTIONS), "the agent's action"] = "stop"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the agent of {self.service}", self.node)})

    def _effect(self) -> str:
        """Return the shell code that the wrapper runs for the action. ``$r`` is the exit status to fail with."""
        raise NotImplementedError

    def _agent_path(self, cluster: ClusterHandle) -> str:
        settings = cluster.topology.services.get(self.service)
        has_agents = not cluster.topology.stack.runs_everywhere
        file = agent_file(settings) if settings is not None and has_agents else None
        if file is None:
            raise FaultError(
                f"no service {self.service!r} with an agent that starts and stops it in {cluster.topology.name}"
            )
        return file

    @property
    def _folder(self) -> str:
        return f"/run/fenceline-agent-{self.service}"

    def _wrapper_script(self, file: str, topology: Topology) -> str:
        # Pacemaker passes the resource's name; under other stacks an agent has only one resource. If the cluster runs a
        # user's own configuration, the name is unknown, so all resources with this agent are affected.
        resource_pattern = (
            "*" if topology.stack.runs_own_configuration else f"{self.service}-daemon*|{self.service}-resource*"
        )
        return f"""#!/bin/sh
case ${{OCF_RESOURCE_INSTANCE:-{self.service}-daemon}} in
{resource_pattern})
    action=$1  # a probe is a monitor that does not recur
    [ "$1-${{OCF_RESKEY_CRM_meta_interval:-0}}" != monitor-0 ] || action=probe
    case $action in
    {self.action}) r=1; f={self._folder}/{_FAILED}.$$; true 2>/dev/null >$f; {self._effect()}; rm -f $f ;;
    fenceline) r={_WRAPPER_STATUS}; {self._effect()}; exit {_WRAPPER_STATUS} ;;
    esac ;;
esac
copy={self._folder}/{_COPY_FOLDER}/{file.rpartition("/")[2]}
[ -e $copy ] || exec {file} "$@"  # the fault was healed during the delay
exec $copy "$@"
"""

    def inject(self, cluster: ClusterHandle) -> None:
        file, folder = self._agent_path(cluster), self._folder
        wrapper = shlex.quote(self._wrapper_script(file, cluster.topology))
        # The folder gets a file system of its own, because /run is usually mounted with noexec.
        result = cluster.session(self.node).run(
            f"! grep -q ' {file} ' /proc/mounts || exit 3; mkdir -p {folder} && "
            f"mount -t tmpfs -o mode=755 fenceline {folder} && mkdir -p {folder}/{_COPY_FOLDER} && "
            f"cp -p {file} {folder}/{_COPY_FOLDER}/ && ln -sfn /usr/lib/ocf/lib {folder}/lib && "
            f"printf %s {wrapper} > {folder}/program && chmod 755 {folder}/program && "
            f"mount --bind {folder}/program {file}",
            within=20,
            check=False,
        )
        if not result.ok:
            raise FaultError(
                f"the agent of {self.service} on {self.node} has such a fault already"
                if result.status == 3
                else f"the agent of {self.service} on {self.node} can't be replaced: {result.err.strip()}"
            )

    def _probe(self, cluster: ClusterHandle) -> tuple[int, float]:
        """Call the agent with an action that only the wrapper knows. Return the exit status and the seconds taken."""
        command = f"timeout {_PROBE_TIMEOUT_S} {self._agent_path(cluster)} fenceline >/dev/null 2>&1"
        output = self._run(cluster, f"B=$(date +%s%N); {command}; echo $? $(($(date +%s%N) - B))").split()
        status, elapsed_ns = int(output[0]), int(output[1])
        return status, elapsed_ns / 1e9

    def _undo_command(self, cluster: ClusterHandle) -> str:
        paths = self._agent_path(cluster), self._folder
        unmounts = (f"! grep -q ' {path} ' /proc/mounts || umount -l {path} || exit 1; " for path in paths)
        return f"{''.join(unmounts)}rm -rf {self._folder}"

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        has_failed = _FAILED in self._run(cluster, f"ls {self._folder} 2>/dev/null || true")
        super().heal(cluster)
        # The cluster retries a failed resource only after a cleanup, but a cleanup also hides what other faults did.
        if has_failed and cluster.topology.stack.manages_resources:
            with contextlib.suppress(FencelineError):
                # In a user's own configuration, the wrapper fails all resources that have this agent.
                cluster.stack.cleanup(
                    self.node, None if cluster.topology.stack.runs_own_configuration else self.service
                )

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        status, _ = self._probe(cluster)
        if status in (_WRAPPER_STATUS, _TIMEOUT_STATUS):
            raise FaultError(f"the agent of {self.service} on {self.node} is still replaced")
        return {"agent": "its own"}


@fault
@dataclass(frozen=True)
class AgentFails(_AgentFault):
    """Makes the resource agent of ``service`` on ``node`` fail the ``action`` without performing it. A probe is the
    single monitor with which Pacemaker looks for the resource on a node that joins.
    """

    action: Annotated[str, Choice((*_ACTIONS, *_CHECKS)), "the agent's action"] = "stop"
    name: ClassVar[str] = "agent-fails"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} service={service} action=stop",
        "node={standby} service={service} action=start",
        "node={active} service={service} action=monitor",
        "node={standby} service={service} action=probe",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the <action:start|stop|monitor|probe> of <service> begins to fail on <node>",
            given="the <action:start|stop|monitor|probe> of <service> fails on <node>",
        ),
    )
    needs: ClassVar[tuple[str, ...]] = ("agent {service}",)

    def chaos_exclusion(self, topology: Topology) -> str | None:
        is_check = self.action in _CHECKS
        return "a monitor or probe that keeps failing interrupts the service again and again" if is_check else None

    def incompatibility(self, topology: Topology) -> str | None:
        is_unchecked = self.action in _CHECKS and not topology.stack.manages_resources
        return f"{topology.stack.kind} runs no {self.action} of a resource" if is_unchecked else None

    def _effect(self) -> str:
        return "exit $r"

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        status, seconds = self._probe(cluster)
        if status != _WRAPPER_STATUS:
            raise FaultError(
                f"not confirmed: the agent of {self.service} on {self.node} is not replaced (it exited with {status} "
                f"after {seconds:.2f} s)"
            )
        return {"agent": f"fails after {seconds:.2f} s"}

    def impact(self, topology: Topology) -> Impact:
        """Return the impact. A failed stop gets the node fenced; after another failure it cannot run the service."""
        if self.action != "stop":
            return Impact(ineligible_for=frozenset({(self.service, self.node)}))
        return Impact(victims=frozenset({self.node}), disturbed=frozenset({self.service}))


@fault
@dataclass(frozen=True)
class AgentSlow(_AgentFault):
    """Delays the ``action`` (start or stop) of the resource agent of ``service`` on ``node`` by ``seconds``."""

    seconds: Annotated[float, Seconds(0.5, 600), "extra time for the action"] = 10.0
    name: ClassVar[str] = "agent-slow"
    samples: ClassVar[tuple[str, ...]] = (
        "node={standby} service={service} action=start seconds=10",
        "node={active} service={service} action=stop seconds=2min",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the <action:start|stop> of <service> begins to take <seconds> longer on <node>",
            given="the <action:start|stop> of <service> takes <seconds> longer on <node>",
        ),
    )
    needs: ClassVar[tuple[str, ...]] = ("agent {service}",)

    def _effect(self) -> str:
        return f"sleep {self.seconds:g}"

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        status, seconds = self._probe(cluster)
        if status not in (_WRAPPER_STATUS, _TIMEOUT_STATUS) or seconds < min(self.seconds, _PROBE_TIMEOUT_S):
            raise FaultError(
                f"not confirmed: the agent of {self.service} on {self.node} ended with {status} after {seconds:.2f} s"
            )
        return {"agent": "ends" if status == _WRAPPER_STATUS else "still at it", "after_s": round(seconds, 2)}

    def impact(self, topology: Topology) -> Impact:
        """Return the impact: a slower failover, or a failed action if the delay reaches the action's timeout."""
        timeout = topology.stack.action_timeout_s
        if self.seconds < timeout:
            return action_slowed(self.service, self.node, self.action, self.seconds)
        delay = Impact(reaction_s=timeout)
        if self.action == "start":
            return delay | Impact(ineligible_for=frozenset({(self.service, self.node)}))
        return delay | Impact(victims=frozenset({self.node}), disturbed=frozenset({self.service}))


# A descriptor in an unreceived socket message belongs to no process, so a search of /proc does not find it. The kernel
# still keeps the mount busy, as it does for an export, a loop device or a swap file.
_HIDDEN_HOLDER_SCRIPT = """\
import os, socket, sys, time
mine, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
fd = os.open(sys.argv[1], os.O_RDONLY)
socket.send_fds(mine, [b"x"], [fd])
os.close(fd)
open(sys.argv[2], "w").write(str(os.getpid()))
while True:
    time.sleep(3600)
"""
# umount2(2) with MNT_EXPIRE fails with EBUSY on a busy mount. On an idle mount it fails with EAGAIN and leaves it
# mounted.
_IS_BUSY_SCRIPT = (
    "import ctypes, sys; c = ctypes.CDLL(None, use_errno=True); c.umount2(sys.argv[1].encode(), 4); "
    "print(ctypes.get_errno())"
)
_EBUSY = 16


@fault
@dataclass(frozen=True)
class MountBusy(GuestFault):
    """Keeps the file system of ``service`` busy on ``node``, so that it cannot be unmounted. The holder is either a
    process, which the resource agent can find and kill, or the kernel (as with an export or a loop device), which it
    cannot.
    """

    service: Annotated[Service, "must have a file system"]
    by: Annotated[str, Choice(("process", "kernel")), "what holds the mount"] = "process"
    name: ClassVar[str] = "mount-busy"
    on_serving_node: ClassVar[bool | None] = True
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} service={service} by=process",
        "node={active} service={service} by=kernel",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("a process keeps the mount of <service> busy on <node>"),
        StepText("the kernel keeps the mount of <service> busy on <node>", by="kernel"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("nothing keeps the mount of <service> busy on <node> any more"),
    )
    needs: ClassVar[tuple[str, ...]] = ("mount {service}",)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the mount of {self.service}", self.node, ends_with_power=True)})

    def _mountpoint(self, cluster: ClusterHandle) -> str:
        settings = cluster.topology.services.get(self.service)
        if settings is None or settings.filesystem is None:
            raise FaultError(f"no service {self.service!r} with a file system in {cluster.topology.name}")
        return settings.filesystem.mountpoint

    @property
    def _pid_file(self) -> str:
        return f"/run/fenceline-busy-{self.service}.pid"

    def inject(self, cluster: ClusterHandle) -> None:
        mountpoint, pid_file = shlex.quote(self._mountpoint(cluster)), self._pid_file
        program = (
            "sh -c " + shlex.quote(f"echo $$ > {pid_file}; cd {mountpoint} && exec sleep 1000000")
            if self.by == "process"
            else f"python3 -S -c {shlex.quote(_HIDDEN_HOLDER_SCRIPT)} {mountpoint} {pid_file}"
        )
        result = cluster.session(self.node).run(
            f"[ ! -e {pid_file} ] || exit 3; mountpoint -q {mountpoint} || exit 4; cd /; rm -f {pid_file}; "
            f"setsid {program} </dev/null >/dev/null 2>&1 & "
            f"for i in $(seq 100); do [ -s {pid_file} ] && exit 0; sleep 0.05; done; exit 5",
            within=20,
            check=False,
        )
        if not result.ok:
            raise FaultError(
                {
                    3: f"something keeps {mountpoint} busy on {self.node} already",
                    4: f"{mountpoint} is not mounted on {self.node}",
                }.get(result.status, f"nothing could be started on {self.node}: {result.err.strip()}")
            )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        mountpoint = shlex.quote(self._mountpoint(cluster))
        lines = self._run(
            cluster,
            f"python3 -S -c {shlex.quote(_IS_BUSY_SCRIPT)} {mountpoint}; fuser -m {mountpoint} "
            f"2>/dev/null; echo; cat {self._pid_file} 2>/dev/null",
        ).splitlines()
        # The three lines are umount's errno, the pids that fuser finds, and the holder's pid. Some may be missing.
        errno, users, pid = [*(line.strip() for line in lines), "", "", ""][:3]
        is_visible, should_be_visible = pid in users.split(), self.by == "process"
        if errno != str(_EBUSY) or not pid or is_visible != should_be_visible:
            raise FaultError(
                f"not confirmed: {mountpoint} on {self.node}: errno {errno or 'none'}, used by "
                f"{users or 'nobody'}, kept busy by {pid or 'nobody'}"
            )
        return {"umount": "EBUSY", "fuser": "sees it" if is_visible else "does not see it"}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        # The resource agent may have killed the holder long ago, and another process may have its pid.
        return (
            f"p=$(cat {self._pid_file} 2>/dev/null); rm -f {self._pid_file}; "
            "grep -qsaE '^sleep.1000000|send_fds' /proc/$p/cmdline && kill -KILL $p; true"
        )

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        if not cluster.session(self.node).run(f"[ ! -e {self._pid_file} ]", within=20, check=False).ok:
            raise FaultError(f"the process that keeps the mount of {self.service} busy on {self.node} is still running")
        return {"process": "gone"}

    def impact(self, topology: Topology) -> Impact:
        """Return the impact.

        The agent kills a process within seconds. If the kernel holds the mount, the stop times out and the node is
        fenced.
        """
        if self.by == "process":
            return action_slowed(self.service, self.node, "stop", _KILL_HOLDER_S)
        delay = Impact(reaction_s=topology.stack.action_timeout_s)
        return delay | Impact(victims=frozenset({self.node}), disturbed=frozenset({self.service}))
