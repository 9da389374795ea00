"""The plug-in of the Patroni stack, which connects its settings with the code that runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, cast

from fenceline.model.stack import STACKS
from fenceline.model.topology_view import TopologyView
from fenceline.stacks.patroni.settings import PatroniSettings

if TYPE_CHECKING:
    from fenceline.model.installation.configuration import Configuration
    from fenceline.model.topology import Topology


class Patroni(PatroniSettings):
    """Patroni, with etcd on every member. The PostgreSQL instance that holds the leader key is the primary."""

    @classmethod
    def live_settings(cls, session: Any, document: Mapping[str, Any]) -> str:
        from fenceline.stacks.patroni.provisioned import live_settings

        return live_settings(session, document)

    def configurations(self, topology: Topology) -> list[Configuration]:
        from fenceline.stacks.patroni.configuration import PatroniConfiguration

        return [PatroniConfiguration(topology)]

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.stacks.patroni.diagnosis import PatroniDiagnosis

        return PatroniDiagnosis(failure)

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline.stacks.patroni.stack import PatroniStack

        return PatroniStack(cast("Topology", topology), sessions, is_reachable)


STACKS.register("patroni", Patroni)
