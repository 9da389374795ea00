"""Exemptions for a service that cannot run. The faults must not be survivable, and the log must show an obstacle."""

from __future__ import annotations

from fenceline.judge.exemptions.registry import Exemption, exempt_times
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import IntervalSet
from fenceline.judge.timeline.obstacles import Kind, observed_obstacles
from fenceline.model.verdict import ExemptionUse

MACHINES_DOWN = Exemption(
    Kind.MACHINES.value,
    "A service may stop, and in a generated schedule may be down, while it has no node, storage host or real server.",
    "Each such machine is off, paused, booting, in standby or out of the cluster, or has a stale replica.",
)
NO_QUORUM = Exemption(
    Kind.QUORUM.value,
    "A service may stop, and in a generated schedule may be down, while the faults leave no partition with quorum.",
    "No running member reports quorum. For a stop: its node does not, and faults explain every missing member.",
)
UNMANAGED = Exemption(
    Kind.UNMANAGED.value,
    "The cluster need not stop an unmanaged service, or fence in maintenance mode. In a generated schedule it need "
    "not recover such a service.",
    "The cluster's latest status shows maintenance mode, or an unmanaged resource of this service.",
)
FENCING_WAITS = Exemption(
    Kind.FENCING.value,
    "A fencing may be late while a fault hinders it. In a generated schedule, so may a takeover.",
    "The cluster has decided to fence, its fencing delay has passed, and it does not consider the node fenced yet. "
    "The service was on that node, had stopped or failed, or answered again when the fencing was over.",
)
START_WAITS = Exemption(
    Kind.START.value,
    "In a generated schedule, a service may be down while its faults keep it from starting, or delay its start.",
    "A start or stop is under way, or the last start has failed.",
)
_BY_NAME = {each.name: each for each in (MACHINES_DOWN, NO_QUORUM, UNMANAGED, FENCING_WAITS, START_WAITS)}


def obstacle_exemptions(history: History, service: str, unsurvivable: IntervalSet) -> list[ExemptionUse]:
    """Return the parts of the ``unsurvivable`` times in which the log shows an obstacle to ``service``."""
    uses: list[ExemptionUse] = []
    for obstacle in observed_obstacles(history, service) if unsurvivable else ():
        for span in (obstacle.times & unsurvivable) - exempt_times(uses):
            uses += _BY_NAME[obstacle.kind].over(history, span, obstacle.text, service=service)
    return uses
