"""A flapping link: a cable that is unplugged and plugged back in repeatedly."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.faults.background import start_worker, stop_worker
from fenceline.faults.base import fault
from fenceline.faults.claims import Claim
from fenceline.faults.network.cables import NetworkCut
from fenceline.faults.parameters import Seconds
from fenceline.faults.step_text import StepText

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Network, flapping links",
    "from outside, with rules on the switch ports",
    "the flapping stops and the cables are plugged in",
)


class Phases:
    """The timetable of a link that is down for ``down`` seconds and up for ``up`` seconds in turn.

    Deadlines are absolute, so a phase that starts late on a busy host does not delay the following ones.
    """

    def __init__(self, down: float, up: float) -> None:
        self._lengths = {True: down, False: up}
        self._is_down = False
        self._due: float | None = None

    def next(self) -> bool:
        """Start the next phase, and return whether the link is down in it."""
        self._is_down = not self._is_down
        return self._is_down

    def remaining_s(self, now: float) -> float:
        """Return the seconds left in the current phase. Call it once per phase, after switching the link."""
        self._due = (now if self._due is None else self._due) + self._lengths[self._is_down]
        return max(0.0, self._due - now)


@fault
@dataclass(frozen=True)
class LinkFlap(NetworkCut):
    """Repeatedly unplugs the cables of ``node`` from ``networks`` for ``down``, and plugs them back in for ``up``."""

    down: Annotated[float, Seconds(0.1, 60), "time unplugged"] = 0.5
    up: Annotated[float, Seconds(0.1, 60), "time plugged in"] = 0.5
    name: ClassVar[str] = "link-flap"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} networks={heartbeat-nets}",
        "node={active} networks={service-net}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the <networks> of <node> is down for <down> and up for <up>, again and again"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the <networks> of <node> stops flapping"),)

    @property
    def period(self) -> float:
        """The seconds from one unplugging to the next."""
        return self.down + self.up

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(replace(claim, shared=False) for claim in super().claims(topology))

    def inject(self, cluster: ClusterHandle) -> None:
        cables, phases = self.effect(cluster), Phases(self.down, self.up)

        def switch_links() -> float:
            cables.switch(cluster, phases.next())
            return phases.remaining_s(cluster.clock.now())

        start_worker(cluster, self, switch_links, 0.0)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self.effect(cluster).confirm_flapping(cluster, since_ns, self.down, self.up)

    def heal(self, cluster: ClusterHandle) -> None:
        try:
            stop_worker(cluster, self)
        finally:
            super().heal(cluster)
