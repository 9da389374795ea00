"""The plug-in of the keepalived stack, which connects its settings with the code that validates and runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, cast

from fenceline.model.stack import STACKS
from fenceline.model.topology_view import TopologyView
from fenceline.stacks.keepalived.settings import Extra, KeepalivedSettings

if TYPE_CHECKING:
    from fenceline.model.installation.configuration import Configuration
    from fenceline.model.topology import Topology

__all__ = ["Extra", "Keepalived"]  # Extra.__module__ names this module, so pickle looks for it here


class Keepalived(KeepalivedSettings):
    """keepalived with one VRRP instance per service. Priorities and preemption follow the service's failover domain."""

    def problems(self, topology: TopologyView) -> list[str]:
        from fenceline.stacks.keepalived.validation import problems

        return problems(cast("Topology", topology))

    def configurations(self, topology: Topology) -> list[Configuration]:
        from fenceline.stacks.keepalived.configuration import KeepalivedConfiguration

        return [KeepalivedConfiguration(topology)]

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.stacks.keepalived.diagnosis import KeepalivedDiagnosis

        return KeepalivedDiagnosis(failure)

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline.stacks.keepalived.own import OwnKeepalived
        from fenceline.stacks.keepalived.stack import KeepalivedStack

        kind = OwnKeepalived if self.runs_own_configuration else KeepalivedStack
        return kind(cast("Topology", topology), sessions, is_reachable)

    def attach(
        self, topology: TopologyView, sessions: Mapping[str, Any], is_reachable: Callable[[str], bool], site: Any
    ) -> Any:
        from fenceline.stacks.keepalived.attached import AttachedKeepalived

        return AttachedKeepalived(cast("Topology", topology), sessions, is_reachable, site)


STACKS.register("keepalived", Keepalived)
