"""The plug-in of the Pacemaker stack, which connects its settings with the code that validates and runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, cast

from fenceline.model.stack import STACKS
from fenceline.model.topology_view import TopologyView
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.stacks.pacemaker.settings import PacemakerSettings

if TYPE_CHECKING:
    from fenceline.model.installation.configuration import Configuration
    from fenceline.model.topology import Topology


class Pacemaker(PacemakerSettings):
    """Pacemaker on Corosync."""

    def resource_of(self, topology: TopologyView, service: str, resource: Any) -> str | None:
        from fenceline.stacks.pacemaker.cib import resource_name

        settings = cast("Topology", topology).services[service]
        if self.runs_own_configuration:
            return None
        # If the service is a virtual machine, its VIP has no resource of its own: it comes and goes with the machine.
        return resource_name(
            service,
            settings.builtin_daemon if is_virtual_machine(settings) and resource.kind == "vip" else resource,
            settings.group,
        )

    def configurations(self, topology: Topology) -> list[Configuration]:
        from fenceline.stacks.pacemaker.cib_configuration import CibConfiguration
        from fenceline.stacks.pacemaker.corosync_configuration import CorosyncConfiguration

        return [CorosyncConfiguration(topology), CibConfiguration(topology)]

    def problems(self, topology: TopologyView) -> list[str]:
        from fenceline.stacks.pacemaker.validation import problems

        return problems(cast("Topology", topology))

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.stacks.pacemaker.diagnosis.causes import PacemakerDiagnosis

        return PacemakerDiagnosis(failure)

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline.stacks.pacemaker.stack import PacemakerStack

        return PacemakerStack(cast("Topology", topology), sessions, bmc_password, is_reachable)

    def attach(
        self, topology: TopologyView, sessions: Mapping[str, Any], is_reachable: Callable[[str], bool], site: Any
    ) -> Any:
        from fenceline.stacks.pacemaker.attached import AttachedPacemaker

        return AttachedPacemaker(cast("Topology", topology), sessions, is_reachable, site)


STACKS.register("pacemaker", Pacemaker)
