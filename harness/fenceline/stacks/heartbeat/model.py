"""The plug-in of the Heartbeat stack, which connects its settings with the code that validates and runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, cast

from fenceline.model.stack import STACKS
from fenceline.model.topology_view import TopologyView
from fenceline.stacks.heartbeat.settings import HeartbeatSettings

if TYPE_CHECKING:
    from fenceline.model.installation.configuration import Configuration
    from fenceline.model.topology import Topology


class Heartbeat(HeartbeatSettings):
    """Heartbeat 3 without a resource manager (``crm no``): ha.cf and haresources."""

    def problems(self, topology: TopologyView) -> list[str]:
        from fenceline.stacks.heartbeat.validation import problems

        return problems(cast("Topology", topology))

    def configurations(self, topology: Topology) -> list[Configuration]:
        from fenceline.stacks.heartbeat.configuration import HeartbeatConfiguration

        return [HeartbeatConfiguration(topology)]

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.stacks.heartbeat.diagnosis import HeartbeatDiagnosis

        return HeartbeatDiagnosis(failure)

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline.stacks.heartbeat.stack import HeartbeatStack

        return HeartbeatStack(cast("Topology", topology), sessions, bmc_password, is_reachable)


STACKS.register("heartbeat", Heartbeat)
