"""The plug-in of the declared stack, which connects its settings with the code that runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, cast

from fenceline.model.stack import STACKS
from fenceline.model.topology_view import TopologyView
from fenceline.stacks.declared.settings import DeclaredSettings

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


class Declared(DeclaredSettings):
    """Any software that `provision` installs on every member, and that elects a leader. See how-to/any-service.md."""

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline.stacks.declared.stack import DeclaredStack

        return DeclaredStack(cast("Topology", topology), sessions, is_reachable)


STACKS.register("declared", Declared)
