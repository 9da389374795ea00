"""Bounds on the difference between a node's clock and the controller's (Cristian's algorithm)."""

from __future__ import annotations

from dataclasses import dataclass

#: The clocks' rates differ by at most this. NTP slews the controller's clock by up to 500 ppm (adjtimex(2)).
_MAX_DRIFT = 0.001


@dataclass(frozen=True, slots=True)
class ClockOffset:
    """When the node's clock showed ``node_ns``, the controller's was ahead by ``low_ns`` to ``high_ns``."""

    node_ns: int
    low_ns: int
    high_ns: int

    @staticmethod
    def measured(sent_ns: int, node_ns: int, received_ns: int) -> ClockOffset:
        """Return the offset for a reading ``node_ns`` that was requested and received at the controller's times."""
        return ClockOffset(node_ns, sent_ns - node_ns, received_ns - node_ns)

    def at(self, node_ns: int) -> ClockOffset:
        """Return the bounds at another time, widened by the possible drift."""
        drift_ns = round(abs(node_ns - self.node_ns) * _MAX_DRIFT)
        return ClockOffset(node_ns, self.low_ns - drift_ns, self.high_ns + drift_ns)

    def combined(self, later: ClockOffset) -> tuple[ClockOffset, ClockOffset]:
        """Return the bounds for the time between this measurement and a ``later`` one, and those for afterwards.

        If the two contradict each other, a clock jumped in between, as that of a paused virtual machine may.
        """
        earlier = self.at(later.node_ns)
        lows, highs = (earlier.low_ns, later.low_ns), (earlier.high_ns, later.high_ns)
        if max(lows) > min(highs):
            return ClockOffset(later.node_ns, min(lows), max(highs)), later
        both = ClockOffset(later.node_ns, max(lows), min(highs))
        return both, both

    def convert(self, node_ns: int) -> tuple[int, int]:
        """Return the latest time on the controller's clock that ``node_ns`` can be, and the error bound."""
        bounds = self.at(node_ns)
        return node_ns + bounds.high_ns, bounds.high_ns - bounds.low_ns
