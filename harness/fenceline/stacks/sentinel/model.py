"""The plug-in of the Redis Sentinel stack, which connects its settings with the code that runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, cast

from fenceline.model.stack import STACKS
from fenceline.model.topology_view import TopologyView
from fenceline.stacks.sentinel.settings import SentinelSettings

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


class Sentinel(SentinelSettings):
    """Redis, with a Sentinel on every member. A majority of the Sentinels promotes a replica."""

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.stacks.sentinel.diagnosis import SentinelDiagnosis

        return SentinelDiagnosis(failure)

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline.stacks.sentinel.stack import SentinelStack

        return SentinelStack(cast("Topology", topology), sessions, is_reachable)


STACKS.register("sentinel", Sentinel)
