"""Faults of quorum and tie-breaking: the quorum device, the expected votes, and ping nodes."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import OnCluster, fault, wait_for_reaction
from fenceline.faults.boot import is_up_after_boot
from fenceline.faults.claims import Claim
from fenceline.faults.network.bridge_rule import BridgeRule
from fenceline.faults.parameters import Count, Pinged
from fenceline.faults.process.hang import process_ages
from fenceline.faults.step_text import StepText
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model.addressing import CLIENT_NAME, ping_address
from fenceline.model.impact import Impact
from fenceline.model.stack_protocols import NeedsPingReplies, pinged_hosts
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Quorum", "on the quorum device, with corosync-quorumtool, or in the network", "the change is reverted")

_NOTICE_TIMEOUT_S = 30.0  # time until every member must have noticed the change
_EXPECTED_VOTES_LINE = re.compile(r"^Expected votes:\s*(\d+)", re.MULTILINE)
# corosync-quorumtool lists the quorum device as node 0. The second column is its votes.
_QUORUM_DEVICE_LINE = re.compile(r"^\s*0\s+(\d+)\s.*Qdevice", re.MULTILINE)


def parse_expected(text: str) -> int | None:
    """Return the expected votes in the output of ``corosync-quorumtool -s``, or None if they are missing."""
    match = _EXPECTED_VOTES_LINE.search(text)
    return int(match[1]) if match else None


def parse_device_votes(text: str) -> int | None:
    """Return the votes of the quorum device in the output of ``corosync-quorumtool -s``, or None if there is no
    device."""
    match = _QUORUM_DEVICE_LINE.search(text)
    return int(match[1]) if match else None


def quorum_status(cluster: ClusterHandle, node: str) -> str:
    # The exit status is 2 without quorum.
    return cluster.session(node).run(["corosync-quorumtool", "-s"], within=20, check=False).out


def _running_members(cluster: ClusterHandle) -> list[str]:
    return [node for node in cluster.topology.cluster_nodes if cluster.is_running(node)]


def _wait_for_all_members(cluster: ClusterHandle, parse: Any, is_expected: Any, description: str) -> dict[str, Any]:
    """Wait until the parsed quorum status of every running member is as expected, and return the values by node.

    Raises:
        FaultError: If that takes more than 30 s.
    """
    values: dict[str, Any] = {}

    def all_agree() -> bool:
        values.update({node: parse(quorum_status(cluster, node)) for node in _running_members(cluster)})
        return bool(values) and all(is_expected(value) for value in values.values())

    try:
        cluster.poll(all_agree, _NOTICE_TIMEOUT_S, description, FaultError)
    except FaultError as error:
        raise FaultError(f"{error.message}; they report {values}") from error
    return values


@fault
@dataclass(frozen=True)
class QuorumDeviceStop(OnCluster):
    """Stops corosync-qnetd on the quorum device, so that no partition gets its vote."""

    name: ClassVar[str] = "quorum-device-stop"
    needs: ClassVar[tuple[str, ...]] = ("quorum device",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the quorum device stops"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the quorum device is started again"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the quorum device", getattr(topology.stack.quorum, "device", None))})

    def _systemctl(self, cluster: ClusterHandle, action: str) -> None:
        device = getattr(cluster.topology.stack.quorum, "device", None)
        if device is None:
            raise FaultError(f"{cluster.topology.name} has no quorum device")
        if is_up_after_boot(cluster, device):
            cluster.session(device).run(["systemctl", action, "corosync-qnetd.service"], within=40)

    def impact(self, topology: Topology) -> Impact:
        return Impact(quorum_device=True)

    def inject(self, cluster: ClusterHandle) -> None:
        self._systemctl(cluster, "stop")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        device = cluster.topology.stack.quorum.device
        assert device is not None  # inject has checked it
        if cluster.is_running(device) and process_ages(cluster, device, "corosync-qnetd"):
            raise FaultError(f"not confirmed: corosync-qnetd still runs on {device}")

        def is_vote_gone() -> bool:
            return not any(parse_device_votes(quorum_status(cluster, node)) for node in _running_members(cluster))

        return {"corosync-qnetd": "gone", "vote_is_gone": wait_for_reaction(cluster, is_vote_gone, _NOTICE_TIMEOUT_S)}

    def heal(self, cluster: ClusterHandle) -> None:
        self._systemctl(cluster, "start")

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {
            "device_votes": _wait_for_all_members(
                cluster, parse_device_votes, bool, "every member to have the quorum device's vote again"
            )
        }


@fault
@dataclass(frozen=True)
class ExpectedVotes(OnCluster):
    """Sets Corosync's expected votes to ``votes``, as an administrator might by mistake. If the value is too high, the
    cluster loses quorum too early.
    """

    votes: Annotated[
        int,
        Count(1, 64, "votes"),
        "the new value (Corosync refuses some values that would leave the members without a majority)",
    ]
    name: ClassVar[str] = "expected-votes"
    not_in_chaos: ClassVar[str] = (
        "it redefines quorum, so the topology no longer says which partition must run the services"
    )
    samples: ClassVar[tuple[str, ...]] = ("votes=5",)
    needs: ClassVar[tuple[str, ...]] = ("quorum",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster is told to expect <votes> votes"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster is told the right number of votes"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the expected votes")})

    def incompatibility(self, topology: Topology) -> str | None:
        return None if topology.stack.on_corosync else f"{topology.name} has no corosync that counts votes"

    def _set_votes(self, cluster: ClusterHandle, votes: int) -> None:
        members = _running_members(cluster)
        if not cluster.topology.stack.on_corosync or not members:
            raise FaultError(f"{cluster.topology.name} has no corosync that counts votes")
        cluster.session(members[0]).run(["corosync-quorumtool", "-e", str(votes)], within=20)

    def _configured_votes(self, cluster: ClusterHandle) -> int:
        return cluster.topology.expected_votes

    def impact(self, topology: Topology) -> Impact:
        return Impact(votes=self.votes)

    def inject(self, cluster: ClusterHandle) -> None:
        self._set_votes(cluster, self.votes)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return {
            "expected_votes": _wait_for_all_members(
                cluster, parse_expected, lambda votes: votes == self.votes, f"every member to expect {self.votes} votes"
            )
        }

    def heal(self, cluster: ClusterHandle) -> None:
        self._set_votes(cluster, self._configured_votes(cluster))

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        is_ours = f"corosync-quorumtool -s | grep -qE '^Expected votes: +{self.votes} *$'"
        script = f"! {is_ours} || corosync-quorumtool -e {self._configured_votes(cluster)}"
        return dict.fromkeys(_running_members(cluster), script)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        configured = self._configured_votes(cluster)
        return {
            "expected_votes": _wait_for_all_members(
                cluster,
                parse_expected,
                lambda votes: votes == configured,
                f"every member to expect {configured} votes again",
            )
        }


@fault
@dataclass(frozen=True)
class PingLost(BridgeRule):
    """Drops all pings to the ping node ``pinged``, a machine that the members ping to test their connectivity. Its
    other traffic is not affected.
    """

    pinged: Pinged
    name: ClassVar[str] = "ping-lost"
    samples: ClassVar[tuple[str, ...]] = ("pinged=client ?ping",)  # "?ping": only for topologies with ping nodes
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the ping node <pinged> answers no ping"),)

    @property
    def targets(self) -> tuple[str, ...]:
        return () if self.pinged == CLIENT_NAME else (self.pinged,)

    @property
    def _table(self) -> str:
        return f"fl_ping_{self.pinged.replace('-', '_')}"

    def _address(self, cluster: ClusterHandle) -> str:
        topology = cluster.topology
        ip = ping_address(topology, self.pinged) if self.pinged in (CLIENT_NAME, *topology.nodes) else None
        if ip is None:
            raise FaultError(
                f"{self.pinged!r} is in no network that all members share; there are {CLIENT_NAME}, "
                f"{', '.join(topology.nodes)}"
            )
        return str(ip)

    def impact(self, topology: Topology) -> Impact:
        # All members lose the ping node equally, so none is preferred. A location rule may still exclude them all,
        # but that is the configuration's choice: the nodes could serve, so the downtime counts.
        if not isinstance(topology.stack, NeedsPingReplies):
            return Impact()
        return Impact(disturbed=topology.stack.stopped_without(topology, {self.pinged}))

    def chaos_exclusion(self, topology: Topology) -> str | None:
        return None if self.pinged in pinged_hosts(topology.stack) else "the members do not ping that machine"

    def tolerated_s(self, topology: Topology) -> float:
        """Return the seconds for which the stack tolerates a missing ping node."""
        return topology.stack.ping_loss_timeout_s if isinstance(topology.stack, NeedsPingReplies) else 0.0

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.fabric.drop_packets(self._table, [Drop(Packets("ping", to=self._address(cluster)))])

    def _ping_replies(self, cluster: ClusterHandle) -> dict[str, int]:
        """Send four pings from each running member, and return the number of replies by node."""
        command = ping_command(self._address(cluster), 4, 0.2)
        replies = {}
        for node in _running_members(cluster):
            try:
                replies[node] = parse_ping(cluster.session(node).run(command, within=20, check=False).out).received
            except (ValueError, FencelineError) as error:
                raise FaultError(f"{node} can't ping: {error}") from error
        return replies

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        replies = self._ping_replies(cluster)
        if any(replies.values()) or not replies:
            raise FaultError(f"not confirmed: {self.pinged} still answers pings: {replies}")
        return {"answers_to_4_pings": replies}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError(f"the rule that drops the pings of {self.pinged} is still there")
        replies = self._ping_replies(cluster)
        if not all(replies.values()):
            raise FaultError(f"{self.pinged} does not answer pings: {replies}")
        return {"answers_to_4_pings": replies}
