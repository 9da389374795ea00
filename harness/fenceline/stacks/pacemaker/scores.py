"""The finite scores that place a service.

Pacemaker adds up the scores of a group's resources and of colocated resources. The sum must stay below INFINITY
(1,000,000), or else it ties with the constraint of a move, and the move has no effect (Pacemaker Explained, "Scores").
"""

#: The difference between consecutive nodes of an ordered failover domain.
PREFERENCE_STEP = 100
#: Outweighs every preference in a failover domain of up to 100 nodes.
NO_FAILBACK_STICKINESS = 100 * PREFERENCE_STEP
