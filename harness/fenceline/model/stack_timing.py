"""The times after which a stack reacts, from which the judge and the schedules derive their waits."""

from __future__ import annotations

from typing import ClassVar

from fenceline.model.strict import Strict
from fenceline.model.topology_view import TopologyView


class StackTiming(Strict):
    """A stack defines the first two properties. The others follow from them, unless it knows better."""

    #: The timeout in seconds for starting or stopping a resource.
    action_timeout_s: ClassVar[float] = 40.0

    @property
    def member_timeout_s(self) -> float:
        """Seconds that a member may be silent before the others declare it dead."""
        raise NotImplementedError

    @property
    def notice_s(self) -> float:
        """Seconds until the others agree that a silent member is gone, or until a failed health check takes effect."""
        raise NotImplementedError

    @property
    def takeover_timeout_s(self) -> float:
        """Seconds that the active node may be silent before another may take over."""
        return self.member_timeout_s

    @property
    def safe_pause_s(self) -> float:
        """Seconds for which the active node may pause even if its next heartbeat was just due."""
        return self.takeover_timeout_s / 2

    @property
    def detection_s(self) -> float:
        """Seconds until the others agree that a silent member is gone. Unlike ``notice_s``, this need not cover
        health checks."""
        return self.notice_s

    @property
    def forming_s(self) -> float | None:
        """The longest time to form a new membership, in seconds. None if the stack has no membership."""
        return None

    @property
    def handover_s(self) -> float:
        """Seconds for which two nodes may both have an address while it moves."""
        return 0.0

    def timeouts_s(self, topology: TopologyView) -> tuple[float, ...]:
        """Return the timeouts in seconds at which the stack's reaction to a fault changes."""
        return self.member_timeout_s, self.notice_s

    def placement_s(self, topology: TopologyView, service: str) -> float:
        """Return the seconds after a member's return or a repair within which the stack may move ``service`` back."""
        # A former primary comes back as a replica.
        return 0.0 if topology.is_replicated(service) else self.notice_s
