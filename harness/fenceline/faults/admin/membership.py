"""Changes of who has a vote, on a running cluster, in the order in which pcs and crmsh make them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.admin import voters
from fenceline.faults.admin.cluster_software import SOFTWARE, SoftwareStop, wait_joined, wait_stopped
from fenceline.faults.admin.corosync_settings import CLAIMS, CONF, reload_corosync
from fenceline.faults.admin.quorum import parse_device_votes, parse_expected, quorum_status
from fenceline.faults.base import OnCluster, OnNode, fault, wait_until_shown
from fenceline.faults.claims import Claim, UnitOf, guest_claim, software_units
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, membership", "in each member's corosync.conf, which is reloaded", "the part is added again")

_SAVED = "/var/lib/fenceline-corosync.conf"
_RESTORE = f"[ ! -e {_SAVED} ] || {{ cat {_SAVED} >{CONF} && rm {_SAVED} && sync {CONF} /var/lib; }}"
_NOT_IN_CHAOS = "nobody changes the membership while other members are down"
_NOTICE_TIMEOUT_S = 30.0


def _edit(cluster: ClusterHandle, members: Sequence[str], edited: Callable[[str], str]) -> None:
    """Save, change and reload the corosync.conf of ``members``."""
    for node in members:
        session = cluster.session(node)
        try:
            text = edited(session.run(["cat", CONF], within=20).out)
        except ValueError as error:
            raise FaultError(f"{CONF} of {node}: {error}") from error
        session.run(f"cp {CONF} {_SAVED} && cat >{CONF} && sync {CONF} {_SAVED}", within=20, text=text)
    reload_corosync(cluster, members)


def _restore(cluster: ClusterHandle, members: Sequence[str]) -> None:
    for node in members:
        cluster.session(node).wait(cluster.boot_deadline)
        cluster.session(node).run(_RESTORE, within=20)
    reload_corosync(cluster, members)


def _await_votes(cluster: ClusterHandle, members: Sequence[str], expected: int, of_device: int) -> dict[str, Any]:
    def do_all_agree() -> bool:
        states = (quorum_status(cluster, node) for node in members)
        return all((parse_expected(text), parse_device_votes(text) or 0) == (expected, of_device) for text in states)

    wait_until_shown(cluster, do_all_agree, _NOTICE_TIMEOUT_S, f"every member to expect {expected} votes")
    return {"expected_votes": expected}


def _are_two_nodes(topology: Topology, members: Sequence[str]) -> bool:
    """Return whether the tools would switch ``two_node`` on for ``members`` without a quorum device."""
    return len(members) == topology.votes_of(members) == 2 and topology.stack.quorum.auto_tie_breaker is None


@fault
@dataclass(frozen=True)
class MemberRemoved(OnNode):
    """Takes ``node`` out of the cluster, as ``pcs cluster node remove`` does: it stops, loses its configuration, and
    the others forget it. If two members remain, they get ``two_node``. Healing adds it as a new member.
    """

    name: ClassVar[str] = "member-removed"
    samples: ClassVar[tuple[str, ...]] = ("node={standby}",)
    not_in_chaos: ClassVar[str] = _NOT_IN_CHAOS
    needs: ClassVar[tuple[str, ...]] = ("component corosync", "component pacemaker")
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is removed from the cluster"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is added to the cluster"),)

    def incompatibility(self, topology: Topology) -> str | None:
        if self.node not in topology.cluster_nodes or not self._others(topology):
            return f"{self.node} is no member, or the only one"
        return "the votes of its quorum device depend on the members" if topology.device_votes else None

    def _others(self, topology: Topology) -> list[str]:
        return [node for node in topology.cluster_nodes if node != self.node]

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # No claim names a machine: without its configuration, the software stays stopped after a boot.
        units = (Claim(unit, shared=True) for unit in software_units(topology, self.node))
        return CLAIMS | {Claim(guest_claim(SOFTWARE, self.node).resource), *units}

    def restores(self, topology: Topology) -> list[UnitOf]:
        return software_units(topology, self.node)

    def healed_inside(self, topology: Topology) -> Sequence[str]:
        return topology.cluster_nodes

    def impact(self, topology: Topology) -> Impact:
        others = self._others(topology)
        two_node = _are_two_nodes(topology, others)
        return Impact(left=frozenset({self.node}), votes=topology.votes_of(others), two_node=two_node)

    def inject(self, cluster: ClusterHandle) -> None:
        others = self._others(cluster.topology)
        number = cluster.session(self.node).run(["crm_node", "--cluster-id"], within=20).out.strip()
        SoftwareStop((self.node,)).inject(cluster)
        wait_stopped(cluster, self.targets)
        cluster.session(self.node).run(f"mv {CONF} {_SAVED} && rm -f /var/lib/pacemaker/cib/* && sync", within=20)
        two_node = _are_two_nodes(cluster.topology, others)
        _edit(cluster, others, lambda text: voters.with_two_node(voters.without_node(text, number), two_node))
        cluster.session(others[0]).run(["crm_node", "--force", "--remove", self.node], within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        others = self._others(cluster.topology)

        def is_forgotten() -> bool:
            return all(member.name != self.node for member in cluster.stack.state(others[0]).members)

        wait_until_shown(cluster, is_forgotten, _NOTICE_TIMEOUT_S, f"Pacemaker to forget {self.node}")
        return _await_votes(cluster, others, cluster.topology.votes_of(others), 0)

    def heal(self, cluster: ClusterHandle) -> None:
        _restore(cluster, cluster.topology.cluster_nodes)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        joined_after_s, topology = wait_joined(cluster, self.targets), cluster.topology
        return _await_votes(cluster, self.targets, topology.expected_votes, 0) | {"joined_after_s": joined_after_s}


@fault
@dataclass(frozen=True)
class QuorumDeviceRemoved(OnCluster):
    """Takes the quorum device out of the configuration, as ``pcs quorum device remove`` does. Two members get
    ``two_node`` in its place. Healing adds it again.
    """

    name: ClassVar[str] = "quorum-device-removed"
    not_in_chaos: ClassVar[str] = _NOT_IN_CHAOS
    needs: ClassVar[tuple[str, ...]] = ("quorum device",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster's quorum device is removed"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster's quorum device is added"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return CLAIMS

    def healed_inside(self, topology: Topology) -> Sequence[str]:
        return topology.cluster_nodes

    def impact(self, topology: Topology) -> Impact:
        members = topology.cluster_nodes
        return Impact(quorum_device=True, votes=topology.votes_of(members), two_node=_are_two_nodes(topology, members))

    def inject(self, cluster: ClusterHandle) -> None:
        members = cluster.topology.cluster_nodes
        two_node = _are_two_nodes(cluster.topology, members)
        _edit(cluster, members, lambda text: voters.with_two_node(voters.without_device(text), two_node))
        for node in members:
            cluster.session(node).run("systemctl stop corosync-qdevice", within=40)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        members = cluster.topology.cluster_nodes
        return _await_votes(cluster, members, cluster.topology.votes_of(members), 0)

    def heal(self, cluster: ClusterHandle) -> None:
        _restore(cluster, cluster.topology.cluster_nodes)
        command = "systemctl reset-failed corosync-qdevice; systemctl start corosync-qdevice"
        for node in cluster.topology.cluster_nodes:
            if not cluster.faults.state.holder_of(UnitOf(node, "corosync")):  # the start would pull Corosync in
                cluster.session(node).run(command, within=40)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        topology = cluster.topology
        return _await_votes(cluster, topology.cluster_nodes, topology.expected_votes, topology.device_votes)
