"""Which nodes were eligible to take over an interrupted service."""

from __future__ import annotations

from fenceline.impacts.survivability import find_obstacle
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.ownership import Interruption


def eligible_nodes(history: History, interruption: Interruption, span: Span) -> list[str]:
    """Return the members other than the old owner that could have run the service throughout ``span``.

    Such a member is in the failover domain, was running and quorate all the time, and no active fault made it
    ineligible. The most preferred member comes first.
    """
    topology, name = history.topology, interruption.service
    impacts = [entry.impact for entry in impairments(history, span.widened(1, 1))]
    if any(find_obstacle(topology, name, impact, False) for impact in impacts):
        return []
    return [
        node
        for node in topology.preferred_nodes(name)
        if node != interruption.old_owner
        and not any(impact.bars(name, node) for impact in impacts)
        and history.ran_throughout(node, span)
        and any(quorate.includes(span) for quorate in history.quorate(node))
    ]
