"""Live faults of a whole machine: power, crashes and pauses."""

from __future__ import annotations

import contextlib
import math
from typing import Any, cast

from fenceline.attach.faults.base import LiveCluster, LiveFault, live
from fenceline.attach.settings import FILE
from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.machine import crash, restart, stun
from fenceline.faults.node import lost_power_since


def stranding_reason(cluster: LiveCluster, nodes: set[str]) -> str | None:
    """Return why nothing could switch the members on again if ``nodes`` were all off, or None."""
    switches = (node.switch for node in cluster.nodes.values())
    if set(cluster.nodes) - nodes or any(switch and switch.runs_on_controller for switch in switches):
        return None
    return f"no member would be left to switch the others on: give the nodes a `power` section in {FILE}"


class LeavesOff(LiveFault):
    """A fault after which a fence device must switch its targets on."""

    def refusal(self, cluster: LiveCluster) -> str | None:
        targets = cast(Any, self).targets
        if lacking := [node for node in targets if cluster.nodes[node].switch is None]:
            return f"no fence agent is known that switches {lacking[0]}: give it a `power` section in {FILE}"
        return stranding_reason(cluster, {*targets, *(node for node in cluster.nodes if not cluster.is_running(node))})

    def describe(self, cluster: LiveCluster) -> str:
        switches = dict.fromkeys(str(cluster.nodes[node].switch) for node in cast(Any, self).targets)
        return f"{super().describe(cluster)} (power: {', '.join(switches)})"


@live
class PowerOff(LeavesOff, crash.PowerOff):
    procedure = "switch it off with its fence agent"


@live
class PowerOffSeveral(LeavesOff, restart.PowerOffSeveral):
    procedure = "switch them off with their fence agents"


@live
class Reset(LeavesOff, restart.Reset):
    procedure = "switch it off and on with its fence agent; without one, reboot it at once with SysRq b"

    def refusal(self, cluster: LiveCluster) -> str | None:
        return super().refusal(cluster) if cluster.nodes[self.node].switch else None


@live
class Panic(LeavesOff, crash.Panic):
    procedure = "crash its kernel with SysRq c"


class _ShutsDown(LeavesOff):
    node: str

    def apply(self, cluster: LiveCluster) -> None:
        cluster.session(self.node).wait(cluster.boot_deadline)
        cluster.nodes[self.node].expect_stop("poweroff")
        cluster.nodes[self.node].watch.may_stall_until_s = math.inf
        super().apply(cluster)


@live
class Shutdown(_ShutsDown, restart.Shutdown):
    procedure = "systemctl poweroff"


@live
class Reboot(_ShutsDown, restart.Reboot):
    procedure = "systemctl poweroff, and then switch it on with its fence agent"


class _Pauses(LiveFault):
    procedure = "stop its processes with SIGSTOP, and drop its traffic except SSH"
    node: str

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        machine, process = cluster.nodes[self.node], cluster.topology.stack.first_process
        with contextlib.suppress(FencelineError):  # a watchdog may reset it meanwhile
            states = machine.session.run(["ps", "-o", "state=", "-C", process]).out.split()
            if set(states) == {"T"}:
                return {process: "stopped"}
        is_over = any(
            event.kind == "power.resumed" and event.node == self.node and event.t_ns > since_ns
            for event in cluster.log.complete_events()
        )
        if is_over or lost_power_since(cluster, self.node, since_ns):
            return {process: "was sent SIGSTOP; the pause ended before that could be seen"}
        raise FaultError(f"not confirmed: {process} on {self.node} is not stopped")


@live
class Hang(_Pauses, crash.Hang):
    pass


@live
class Stun(_Pauses, stun.Stun):
    pass


@live
class RepeatedStun(_Pauses, stun.RepeatedStun):
    pass
