"""Faults of IPMI fence devices, injected in the virtual BMC (baseboard management controller) of a node.

Several are confirmed with the "chassis identify" command. It lights the machine's identification lamp, which shows
harmlessly whether, when and on which machine the BMC acts. The lamp is the event ``bmc.lamp``, and its key ``by`` names
the node whose BMC lit it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import OnNode, fault, wait_for_event
from fenceline.faults.claims import Claim, PowerOf
from fenceline.faults.node import wait_for_tick
from fenceline.faults.parameters import Node, Seconds
from fenceline.faults.step_text import StepText
from fenceline.fencing.bmc import BmcMode
from fenceline.fencing.client import IpmiResult, query_bmc
from fenceline.impacts import common_impacts
from fenceline.model.event import DeviceReply, Lamp
from fenceline.model.fencing import IPMI
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Fencing",
    "from outside, in the virtual BMC",
    "the BMC works normally again, and a node that it left off is switched on",
)

_LAMP_TIMEOUT_S = 1.0  # time from the BMC's answer until the lamp must be on


@dataclass(frozen=True)
class _DeviceFault(OnNode):
    """Base class of faults that put a BMC into a faulty mode. A BMC has one mode at a time."""

    affected_part: ClassVar[str] = "fencing device"
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the fencing device of <node> works again"),)
    needs: ClassVar[tuple[str, ...]] = ("BMC", "program ipmitool")

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the fencing device of {self.node}")})

    @property
    def mode(self) -> BmcMode:
        """The BMC's mode while the fault is active."""
        raise NotImplementedError

    def inject(self, cluster: ClusterHandle) -> None:
        if self.node not in cluster.topology.service_nodes:
            raise FaultError(f"{self.node} has no fencing device; {', '.join(cluster.topology.service_nodes)} have")
        cluster.bmcs.set_mode(self.node, self.mode)

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.bmcs.set_mode(self.node, BmcMode.NORMAL)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        answer, lit_node = _identify(cluster, self.node)
        if not answer.ok:
            raise FaultError(f"the BMC of {self.node} does not answer ipmitool: {answer.text}")
        if lit_node != self.node:
            raise FaultError(
                f"the BMC of {self.node} is not wired to it: it lights the lamp of {lit_node or 'no machine'}"
            )
        return {"ipmitool": "answers", "lamp": lit_node, "answered_s": round(answer.seconds, 3)}


def _identify(cluster: ClusterHandle, node: str) -> tuple[IpmiResult, str | None]:
    """Send "identify" to a node's BMC. Return its answer, and the machine whose lamp lit up, if any."""
    start_ns = cluster.clock.now_ns()
    answer = query_bmc(cluster, node, "identify")
    if not answer.ok:
        return answer, None
    try:
        event, _ = cluster.log.wait_for(
            lambda event: isinstance(event, Lamp) and event.by == node,
            _LAMP_TIMEOUT_S,
            f"the lamp that the BMC of {node} lights",
            start_ns,
        )
    except Timeout:
        return answer, None
    return answer, event.node


@fault
@dataclass(frozen=True)
class FenceDeviceDead(_DeviceFault):
    """Makes the BMC of ``node`` stop answering."""

    name: ClassVar[str] = "fence-device-dead"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the fencing device of <node> stops answering", given="the fencing device of <node> does not answer"),
    )
    mode: ClassVar[BmcMode] = BmcMode.SILENT

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.fence_device_failed(topology, self.node, IPMI)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if query_bmc(cluster, self.node, "power", "status").ok:
            raise FaultError(f"not confirmed: the BMC of {self.node} still answers ipmitool")
        return {"ipmitool": "no answer"}


@fault
@dataclass(frozen=True)
class FenceDeviceSlow(_DeviceFault):
    """Makes the BMC of ``node`` execute and answer each command ``seconds`` late."""

    seconds: Annotated[float, Seconds(0.1, 120), "delay of each command"] = 10.0
    name: ClassVar[str] = "fence-device-slow"
    samples: ClassVar[tuple[str, ...]] = ("node={active} seconds=2", "node={active} seconds=10")
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the fencing device of <node> becomes <seconds> slow",
            given="the fencing device of <node> is <seconds> slow",
        ),
    )

    @property
    def mode(self) -> BmcMode:
        return BmcMode.SLOW(self.seconds)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.fence_device_delayed(topology, self.node, self.seconds)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        answer = query_bmc(cluster, self.node, "power", "status", timeout_s=self.seconds + 2)
        if not answer.ok or answer.seconds < self.seconds:
            raise FaultError(
                f"not confirmed: the BMC of {self.node} answered after {answer.seconds:.2f} s: {answer.text}"
            )
        return {"ipmitool": "answers", "answered_s": round(answer.seconds, 3)}


@fault
@dataclass(frozen=True)
class FenceDevicePassword(_DeviceFault):
    """Makes the BMC of ``node`` reject the password that the cluster uses."""

    name: ClassVar[str] = "fence-device-password"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the fencing device of <node> begins to refuse the password",
            given="the fencing device of <node> refuses the password",
        ),
    )
    mode: ClassVar[BmcMode] = BmcMode.WRONG_PASSWORD

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.fence_device_failed(topology, self.node, IPMI)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        answer = query_bmc(cluster, self.node, "power", "status")
        # Distinguish a rejection from silence: ipmitool complains about the HMAC only if the BMC answered its login.
        if answer.ok or "HMAC" not in answer.text:
            raise FaultError(f"not confirmed: the BMC of {self.node} does not refuse the password: {answer.text}")
        return {"ipmitool": answer.text}


@fault
@dataclass(frozen=True)
class FenceDeviceLies(_DeviceFault):
    """Makes the BMC of ``node`` report success for every command, and the requested power state, without doing
    anything.
    """

    name: ClassVar[str] = "fence-device-lies"
    not_in_chaos: ClassVar[str] = "every takeover trusts the fence device, so this fault causes double mounts"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            'the fencing device of <node> begins to answer "off" without cutting power',
            given='the fencing device of <node> answers "off" without cutting power',
        ),
    )
    mode: ClassVar[BmcMode] = BmcMode.LIES

    def impact(self, topology: Topology) -> Impact:
        # The cluster believes that fencing succeeded and carries on. The fault affects safety, not availability.
        return Impact()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # Do not test with "off": the judge would take the harness's own command for a fencing action.
        answer, lit_node = _identify(cluster, self.node)
        if not answer.ok:
            raise FaultError(f"not confirmed: the BMC of {self.node} does not answer: {answer.text}")
        if lit_node is not None:
            raise FaultError(f"not confirmed: the BMC of {self.node} executed the command, on {lit_node}")
        return {"ipmitool": answer.text, "lamp": f"dark for {_LAMP_TIMEOUT_S:g} s"}


@fault
@dataclass(frozen=True)
class FenceDeviceEarly(_DeviceFault):
    """Makes the BMC of ``node`` report success immediately, but execute each command ``seconds`` later."""

    seconds: Annotated[float, Seconds(1, 120), "time between the answer and the action"] = 10.0
    name: ClassVar[str] = "fence-device-early"
    not_in_chaos: ClassVar[str] = "until the power is really cut, a node that takes over is a second writer"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            'the fencing device of <node> begins to answer "off" <seconds> before it cuts the power',
            given='the fencing device of <node> answers "off" <seconds> before it cuts the power',
        ),
    )

    @property
    def mode(self) -> BmcMode:
        return BmcMode.EARLY(self.seconds)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        start_ns = cluster.clock.now_ns()
        answer = query_bmc(cluster, self.node, "identify")
        if not answer.ok:
            raise FaultError(f"not confirmed: the BMC of {self.node} does not answer: {answer.text}")
        # The lamp is delayed like a power cut. The wait starts at the answer.
        waited = wait_for_event(
            cluster,
            lambda event: isinstance(event, Lamp) and event.by == self.node,
            self.seconds + _LAMP_TIMEOUT_S,
            f"the lamp that the BMC of {self.node} lights",
            start_ns,
        )
        if waited < self.seconds / 2:
            raise FaultError(
                f"not confirmed: the BMC of {self.node} answered {waited:.2f} s before it acted, not {self.seconds:g} s"
            )
        return {"ipmitool": answer.text, "answered_s": round(answer.seconds, 3), "lamp_after_s": round(waited, 3)}

    def impact(self, topology: Topology) -> Impact:
        """Return no impact, so that the judge does not excuse a takeover that comes before the power is cut."""
        return Impact()


@dataclass(frozen=True)
class _LatentDeviceFault(_DeviceFault):
    """Base class of modes that only take effect on a power cut. They are confirmed by the mode that the BMC logs."""

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        start_ns = cluster.clock.now_ns()
        answer, lit_node = _identify(cluster, self.node)
        if not answer.ok or lit_node != self.node:
            raise FaultError(f"not confirmed: the BMC of {self.node} does not execute commands: {answer.text}")
        modes = [
            event.mode or BmcMode.NORMAL.kind
            for event in cluster.log.events()
            if isinstance(event, DeviceReply) and event.node == self.node and event.t_ns >= start_ns
        ]
        if set(modes) != {self.mode.kind}:
            raise FaultError(
                f"not confirmed: the BMC of {self.node} behaves as {', '.join(modes) or 'nothing'}, not as "
                f"{self.mode.kind}"
            )
        return {"ipmitool": answer.text, "lamp": lit_node, "behaves": self.mode.kind}


@fault
@dataclass(frozen=True)
class FenceDeviceGentle(_LatentDeviceFault):
    """Makes the BMC of ``node`` press the ACPI power button instead of cutting the power. It cuts the power only if the
    node is still on after ``seconds``.
    """

    seconds: Annotated[float, Seconds(1, 600), "time that the node gets to shut down"] = 30.0
    name: ClassVar[str] = "fence-device-gentle"
    not_in_chaos: ClassVar[str] = "this is a fixed property of a device, not an event"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the fencing device of <node> begins to shut it down gently, and to cut its power after <seconds>",
            given="the fencing device of <node> shuts it down gently, and cuts its power after <seconds>",
        ),
    )

    @property
    def mode(self) -> BmcMode:
        return BmcMode.GENTLE(self.seconds)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.fencing_slower([self.node], self.seconds)


@fault
@dataclass(frozen=True)
class FenceDeviceOnNodeSupply(_LatentDeviceFault):
    """Makes the BMC of ``node`` share the node's power supply, so that it stops answering when the node loses power."""

    name: ClassVar[str] = "fence-device-on-node-supply"
    not_in_chaos: ClassVar[str] = "this is a fixed property of the wiring, and has no effect until the power fails"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the fencing device of <node> is plugged into the power supply of its node",
            given="the fencing device of <node> loses its power with its node",
        ),
    )
    mode: ClassVar[BmcMode] = BmcMode.ON_NODE_SUPPLY

    def impact(self, topology: Topology) -> Impact:
        """Return no impact: such a cluster needs a second fencing level, so the judge excuses no outage."""
        return Impact()


@fault
@dataclass(frozen=True)
class FenceDeviceLeavesOff(_LatentDeviceFault):
    """Makes the BMC of ``node`` cut the power on request, but never switch it on again."""

    name: ClassVar[str] = "fence-device-leaves-off"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the fencing device of <node> begins to leave it off", given="the fencing device of <node> leaves it off"
        ),
    )
    mode: ClassVar[BmcMode] = BmcMode.LEAVES_OFF

    def restores(self, topology: Topology) -> list[PowerOf]:
        return [PowerOf(self.node)]  # the cluster cannot switch it on

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if cluster.faults.state.keeping_down(self.node):
            return super().confirm_healed(cluster)
        waited = wait_for_tick(cluster, self.node, cluster.boot_deadline)
        return {**super().confirm_healed(cluster), "ran_after_s": round(waited, 3)}

    def impact(self, topology: Topology) -> Impact:
        """Return the impact, which depends on the fencing action.

        A reboot never succeeds: fence_ipmilan polls for the power to be on (every 1.2 s) until Pacemaker gives up. The
        action "off" is not affected.
        """
        return (
            common_impacts.fence_device_failed(topology, self.node, IPMI)
            if topology.fencing.action == "reboot"
            else Impact()
        )


@fault
@dataclass(frozen=True)
class FenceDeviceWrongNode(_DeviceFault):
    """Wires the BMC of ``node`` to the power of ``other``, so that fencing ``node`` switches off the wrong machine."""

    other: Annotated[Node, "the node that is switched off instead"]
    name: ClassVar[str] = "fence-device-wrong-node"
    not_in_chaos: ClassVar[str] = "the target keeps running while it counts as fenced, which causes double mounts"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the fencing device of <node> is rewired to the power of <other>",
            given="the fencing device of <node> is wired to the power of <other>",
        ),
    )

    def __post_init__(self) -> None:
        if self.node == self.other:
            raise ValueError(f"other: {self.other} is the node itself")

    @property
    def targets(self) -> tuple[str, ...]:
        # The other node is a target too, because this fault may get it switched off.
        return (self.node, self.other)

    @property
    def mode(self) -> BmcMode:
        return BmcMode.WRONG_NODE(self.other)

    def impact(self, topology: Topology) -> Impact:
        # The cluster believes that the node is fenced, and carries on with the remaining nodes.
        return Impact(victims=frozenset({self.other}))

    def inject(self, cluster: ClusterHandle) -> None:
        if self.other not in cluster.topology.cluster_nodes:
            raise FaultError(
                f"no node {self.other!r} with a fencing device; {', '.join(cluster.topology.cluster_nodes)} have one"
            )
        super().inject(cluster)

    def restores(self, topology: Topology) -> list[PowerOf]:
        return [PowerOf(self.other)]  # it may have been fenced by mistake

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        waited = wait_for_tick(cluster, self.other, cluster.boot_deadline) if cluster.is_running(self.other) else None
        return {**super().confirm_healed(cluster), "other_ran_after_s": waited and round(waited, 3)}

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        answer, lit_node = _identify(cluster, self.node)
        if lit_node != self.other:
            raise FaultError(
                f"not confirmed: the BMC of {self.node} lights the lamp of {lit_node or 'no machine'}, not that of "
                f"{self.other}: {answer.text}"
            )
        return {"ipmitool": answer.text, "lamp": lit_node}
