"""Live faults that an administrator's commands cause."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, ClassVar, cast

from fenceline.attach.faults.base import LiveCluster, LiveFault, live
from fenceline.faults.admin import cluster_software, commands, quorum, service_stop
from fenceline.faults.claims import Claim
from fenceline.model.topology import Topology
from fenceline.stacks.attached import Change, RestoresConfiguration


class _ChangesConfiguration(LiveFault):
    """A change of the cluster's configuration. Every member gets the script that restores it, since any may be lost."""

    change: ClassVar[Change]
    survives_reboot = True

    def _restore_script(self, cluster: LiveCluster) -> str:
        subject = getattr(self, "service", None) or getattr(self, "node", "")
        return cast(RestoresConfiguration, cluster.stack).restore_script(self.change, subject)

    def refusal(self, cluster: LiveCluster) -> str | None:
        if isinstance(cluster.stack, RestoresConfiguration):
            return None
        return f"{cluster.stack.name} has no command for it that leaves its configuration as it is"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return dict.fromkeys(filter(cluster.is_running, cluster.nodes), self._restore_script(cluster))

    def heal(self, cluster: Any) -> None:
        cluster.stack.command(["sh", "-c", self._restore_script(cluster)])


@live
class Move(_ChangesConfiguration, commands.Move):
    procedure, change = "crm_resource --move", "constraints"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(replace(claim, shared=True) for claim in super().claims(topology))


@live
class Ban(_ChangesConfiguration, commands.Ban):
    procedure, change = "crm_resource --ban", "constraints"


@live
class Standby(_ChangesConfiguration, commands.Standby):
    procedure, change = "set the node attribute standby", "standby"


@live
class NodeMaintenance(_ChangesConfiguration, commands.NodeMaintenance):
    procedure, change = "set the node attribute maintenance", "maintenance"


@live
class Maintenance(_ChangesConfiguration, commands.Maintenance):
    procedure, change = "set the property maintenance-mode", "maintenance-mode"


@live
class ServiceStopped(_ChangesConfiguration, service_stop.ServiceStopped):
    procedure, change = "set the service's target-role to Stopped", "target-role"


@live
class ExpectedVotes(LiveFault, quorum.ExpectedVotes):
    procedure = "corosync-quorumtool -e"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        script = f"corosync-quorumtool -e {self._configured_votes(cluster)}"
        return dict.fromkeys(filter(cluster.is_running, cluster.nodes), script)


class _StopsSoftware(LiveFault):
    procedure = "stop the cluster software with systemctl"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        return dict.fromkeys(cast(Any, self).targets or cluster.nodes, cluster.attached_stack.start_script() or "")


@live
class SoftwareStop(_StopsSoftware, cluster_software.SoftwareStop):
    pass


@live
class StartInterrupted(_StopsSoftware, cluster_software.StartInterrupted):
    pass


@live
class NearQuorum(_StopsSoftware, cluster_software.NearQuorum):
    pass


@live
class ComponentStop(_StopsSoftware, cluster_software.ComponentStop):
    procedure = "stop or kill one unit of the cluster software with systemctl"

    def undo_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        unit = f"{self.component}.service"
        unmask = f"systemctl unmask --runtime --quiet {unit}; systemctl reset-failed {unit}"
        return {node: f"{unmask}; {start}" for node, start in super().undo_scripts(cluster).items()}
