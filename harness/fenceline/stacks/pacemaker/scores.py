"""The finite scores that place a service.

Pacemaker adds up the scores of a group's resources and of colocated resources. The sum must stay below INFINITY
(1,000,000), or else it ties with the constraint of a move, and the move has no effect (Pacemaker Explained, "Scores").
"""

from __future__ import annotations

from fenceline.model.topology import Service

#: The difference between consecutive nodes of an ordered failover domain.
PREFERENCE_STEP = 100
#: Outweighs every preference in a failover domain of up to 100 nodes.
NO_FAILBACK_STICKINESS = 100 * PREFERENCE_STEP


def outweighing_score(service: Service) -> int:
    """Return a score that moves ``service`` in spite of its stickiness and its failover domain."""
    # Each file system may need one more resource, which activates its disk.
    resources = len(service.group) + len(service.filesystems)
    return (resources + 2) * NO_FAILBACK_STICKINESS
