"""The faults that an attached cluster offers, and when it refuses them. None destroys data or configuration."""

from __future__ import annotations

import itertools
from typing import Protocol

from fenceline.attach.backend.effect import NodeEffect, key_of
from fenceline.attach.backend.packet_filter import NodeRules
from fenceline.attach.backend.shaper import NodeShaper
from fenceline.attach.machine import AttachedMachine
from fenceline.attach.settings import FILE, AttachSettings
from fenceline.attach.stop import StopSwitch
from fenceline.core.errors import FaultError, RunStopped
from fenceline.faults.admin.commands import Move
from fenceline.faults.base import Fault, FaultControl, HasEffect
from fenceline.faults.cluster_handle import ChangesConfiguration, ClusterHandle
from fenceline.faults.machine.crash import PowerOff
from fenceline.faults.machine.restart import PowerOffSeveral, Reset
from fenceline.faults.network.cables import CutOneByOne
from fenceline.faults.network.traffic import NodeTraffic
from fenceline.faults.process.hang import DaemonHang, DaemonRespawnLoop, ServiceHang, service_daemon
from fenceline.faults.process.kill import DaemonKill, ServiceKill
from fenceline.faults.process.named import ProcessHang, ProcessKill
from fenceline.faults.state import ActiveFault
from fenceline.stacks.attached import AttachedStack, RestoresConfiguration

_STOP = "stop the cluster software with systemctl"
_PAUSE = "stop its processes with SIGSTOP, and drop its traffic except SSH"
_DROP = "drop packets with firewall rules, except SSH"
_NETEM = "add the queueing discipline netem to its interface"
#: {name of an offered fault: what is done to its targets}, for a dry run and the reference.
LIVE_FAULTS = {
    "move": "add a location constraint with the score INFINITY",
    "ban": "add a location constraint with the score -INFINITY",
    "standby": "set the node attribute standby",
    "node-maintenance": "set the node attribute maintenance",
    "maintenance": "set the property maintenance-mode",
    "service-stopped": "set the service's target-role to Stopped",
    "expected-votes": "corosync-quorumtool -e",
    "software-stop": _STOP,
    "start-interrupted": _STOP,
    "near-quorum": _STOP,
    "component-stop": "stop or kill one unit of the cluster software with systemctl",
    "power-off": "switch it off with its fence agent; without one, reboot it with SysRq b and hold its boot",
    "power-off-several": "switch them off with their fence agents; without any, use SysRq b and hold their boots",
    "reset": "switch it off and on with its fence agent; without one, reboot it at once with SysRq b",
    "panic": "crash its kernel with SysRq c",
    "shutdown": "systemctl poweroff",
    "reboot": "systemctl poweroff, and then switch it on with its fence agent",
    "hang": _PAUSE,
    "stun": _PAUSE,
    "stun-again": _PAUSE,
    "network-cut": _DROP,
    "firewall": _DROP,
    "port-shut": _DROP,
    "partition": _DROP,
    "one-way": _DROP,
    "partition-bridge": _DROP,
    "partition-ring": _DROP,
    "packet-drop": _DROP,
    "packet-size-drop": _DROP,
    "drbd-link-cut": _DROP,
    "link-flap": "add and remove firewall rules in turn",
    "cut-one-by-one": "drop packets with firewall rules on one node after the other, except SSH",
    "vip-removed": "remove the VIP with ip addr",
    "packet-delay": _NETEM,
    "packet-damage": _NETEM,
    "packet-loss-bursts": _NETEM,
    "packet-hold": _NETEM,
    "daemon-kill": "kill the daemon with SIGKILL",
    "daemon-respawn-loop": "kill the daemon with SIGKILL twice a second",
    "daemon-hang": "stop the daemon with SIGSTOP",
    "service-kill": "kill the application with SIGKILL, or stop it with systemctl or SIGTERM",
    "process-kill": "kill the named processes with SIGKILL",
    "process-hang": "stop the named processes with SIGSTOP",
    "filesystem-freeze": "fsfreeze -f",
    "service-hang": "stop the application with SIGSTOP",
    "agent-fails": "mount a wrapper over the resource agent, which fails the action",
    "agent-slow": "mount a wrapper over the resource agent, which delays the action",
    "mount-busy": "start a process that keeps the file system busy",
    "file-exhaustion": "set fs.file-max to 1",
    "cpu-overload": "run a real-time busy loop on each CPU",
    "memory-pressure": "start a process that takes the memory",
    "io-load": "start processes that rewrite and flush 16 MiB each, in nameless files in /var/tmp",
}


class LiveCluster(ClusterHandle, Protocol):
    """What this module uses of ``fenceline.attach.cluster.AttachedCluster``."""

    nodes: dict[str, AttachedMachine]
    settings: AttachSettings
    attached_stack: AttachedStack
    stop_switch: StopSwitch


def leaves_off(fault: Fault) -> bool:
    """Return whether a fence device must switch the targets of ``fault`` on afterwards."""
    return isinstance(fault, PowerOff | PowerOffSeveral)


def stranding_reason(cluster: LiveCluster, nodes: set[str]) -> str | None:
    """Return why nothing could switch the members on again if ``nodes`` were all off, or None."""
    switches = (node.switch for node in cluster.nodes.values())
    if set(cluster.nodes) - nodes or any(switch and switch.runs_on_controller for switch in switches):
        return None
    return f"no member would be left to switch the others on: give the nodes a `power` section in {FILE}"


def _power_refusal(fault: Fault, cluster: LiveCluster) -> str | None:
    if lacking := [node for node in fault.targets if cluster.nodes[node].switch is None]:
        if type(fault) in (PowerOff, PowerOffSeveral, Reset) and len(lacking) == len(fault.targets):  # with SysRq
            return None
        return f"no fence agent is known that switches {lacking[0]}: give it a `power` section in {FILE}"
    return stranding_reason(cluster, {*fault.targets, *itertools.filterfalse(cluster.is_running, cluster.nodes)})


def _start_refusal(daemon: str, cluster: LiveCluster) -> str | None:
    return None if cluster.attached_stack.start_script(daemon) else f"{FILE} does not say how to `start` {daemon} again"


def _refusal(fault: Fault, cluster: LiveCluster) -> str | None:
    if leaves_off(fault):
        return _power_refusal(fault, cluster)
    if isinstance(fault, ChangesConfiguration) and not isinstance(cluster.stack, RestoresConfiguration):
        return f"{cluster.stack.name} has no command for it that leaves its configuration as it is"
    if type(fault) is Move and isinstance(cluster.stack, RestoresConfiguration):
        return cluster.stack.move_refusal(fault.service, fault.node)
    if isinstance(fault, ServiceHang) and str(cluster.settings.services[fault.service].probe).startswith("tcp:"):
        return f"a stopped process still accepts connections: give {fault.service} another probe than tcp:// in {FILE}"
    if isinstance(fault, DaemonKill | DaemonRespawnLoop):
        return _start_refusal(fault.daemon, cluster)
    if isinstance(fault, ServiceKill | ServiceHang) and not cluster.settings.services[fault.service].process:
        return f"{FILE} names no process of {fault.service}"
    if isinstance(fault, ServiceKill) and not cluster.topology.stack.manages_resources:
        return _start_refusal(service_daemon(cluster, fault.service).name, cluster)
    if isinstance(fault, HasEffect) and isinstance(effect := fault.effect(cluster), NodeEffect):
        return effect.refusal()
    if isinstance(fault, CutOneByOne):
        return next(filter(None, (_refusal(cut, cluster) for cut in fault.cuts())), None)
    if isinstance(fault, NodeTraffic):
        return NodeShaper(cluster.nodes, cluster.settings).refusal(cluster, fault.node, fault.network)
    return None


def live_refusal(fault: Fault, cluster: LiveCluster) -> str | None:
    """Return why ``fault`` cannot be injected into the attached ``cluster``, or None if it can."""
    if fault.name not in LIVE_FAULTS:
        return f"the fault {fault.name} is not offered on an attached cluster"
    if others := [node for node in fault.targets if node not in cluster.nodes]:
        return f"{others[0]} is not a member, and faults are injected only into members"
    try:
        reason = _refusal(fault, cluster)
    except FaultError as error:
        reason = error.message
    return reason and f"{fault.name}: {reason}"


def describe(fault: Fault, cluster: LiveCluster) -> str:
    """Return what ``fault``, which ``live_refusal`` allows, would do to which machine."""
    if isinstance(fault, HasEffect) and isinstance(effect := fault.effect(cluster), NodeRules):
        return effect.describe(cluster.settings.firewall)
    text = f"{', '.join(fault.targets) or 'the cluster'}: {LIVE_FAULTS[fault.name]}"
    if leaves_off(fault):
        switches = dict.fromkeys(str(cluster.nodes[node].switch or "SysRq b") for node in fault.targets)
        return f"{text} (power: {', '.join(switches)})"
    if isinstance(fault, ServiceKill | ServiceHang):
        return f"{text} (process: {cluster.settings.services[fault.service].process})"
    if isinstance(fault, ProcessKill | ProcessHang):
        return f"{text} ({fault.kind}: {fault.named})"
    if isinstance(fault, DaemonKill | DaemonRespawnLoop | DaemonHang):
        return f"{text} (process: {fault.daemon})"
    return text


class LiveFaultControl(FaultControl):
    """Injects only the offered faults, and none after the run was stopped."""

    _cluster: LiveCluster

    def inject(self, fault: Fault, generated: bool = False) -> ActiveFault:
        """See ``FaultControl.inject``. Raise ``RunStopped`` if the run was stopped."""
        switch = self._cluster.stop_switch
        switch.interrupt()
        if switch.reason:
            raise RunStopped(switch.reason)
        active = super().inject(fault, generated)
        for node in self._cluster.nodes.values():
            node.agent.note_injected(key_of(fault))
        return active

    def _heal_and_confirm(self, active: ActiveFault) -> dict[str, object]:
        for node in self._cluster.nodes.values():
            node.agent.require_safe_to_undo(key_of(active.fault))
        evidence = super()._heal_and_confirm(active)
        for node in self._cluster.nodes.values():
            node.agent.drop(key_of(active.fault))
        return evidence

    def refusal_reason(self, fault: Fault) -> str | None:
        if reason := self._cluster.stop_switch.reason:
            return f"the run is stopped, because {reason}"
        return live_refusal(fault, self._cluster) or super().refusal_reason(fault)
