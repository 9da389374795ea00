"""Confirms the pause of a virtual machine by the silence of its agent."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.core.errors import FaultError
from fenceline.faults.base import is_event, wait_for_event
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.node import confirm_silent
from fenceline.model.event import Paused, Resumed

_TICK_INTERVAL_S = 0.25  # Fenceline's agent in each guest sends a tick, a sign of life, at this interval
_TICK_LATENCY_S = 1.0  # time that a tick may take from the guest to the event log


class TickObserver:
    """Implements ``PowerObserver``."""

    def expect_shutdown(self, node: str) -> None:
        """Do nothing: the driver reports why a machine stopped."""

    def confirm_paused(self, cluster: ClusterHandle, node: str, since_ns: int, brief_s: float = 0.0) -> dict[str, Any]:
        wait_for_event(cluster, is_event(Paused, node), 5, f"{node} to be paused", since_ns)
        if brief_s:
            return self._confirm_past_pause(cluster, node, since_ns, brief_s)
        confirm_silent(cluster, node, 0.6)
        return {"agent": "silent for 0.6 s"}

    def _longest_gap_s(self, cluster: ClusterHandle, node: str, since_ns: int) -> float:
        """Return the longest gap, in seconds, between the node's tick and pause events since ``since_ns``."""
        times_ns = [
            event.t_ns
            for event in cluster.log.events()
            if event.kind in ("tick", "power.paused") and event.node == node and event.t_ns >= since_ns
        ]
        return max(((after - before) / 1e9 for before, after in zip(times_ns, times_ns[1:], strict=False)), default=0.0)

    def _confirm_past_pause(self, cluster: ClusterHandle, node: str, since_ns: int, seconds: float) -> dict[str, Any]:
        """Wait until the guest resumes, and return evidence that it did not run for ``seconds``.

        Raises:
            FaultError: If its agent ticked during that time.
        """
        wait_for_event(cluster, is_event(Resumed, node), seconds + 5, f"{node} to resume", since_ns)
        min_gap_s = seconds - _TICK_INTERVAL_S / 2
        with contextlib.suppress(FaultError):
            cluster.poll(
                lambda: self._longest_gap_s(cluster, node, since_ns) >= min_gap_s,
                _TICK_LATENCY_S,
                "the gap in its ticks",
                FaultError,
            )
        gap = self._longest_gap_s(cluster, node, since_ns)
        if gap < min_gap_s:
            raise FaultError(f"not confirmed: {node}'s agent was silent for {gap:.2f} s at most, not for {seconds:g} s")
        return {"agent": f"silent for {gap:.2f} s"}
