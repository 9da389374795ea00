"""Fence agent actions that do not fence, for the rules of Pacemaker and cman."""

from __future__ import annotations

#: A pattern of the actions that only query the device.
QUERY_ACTIONS = "status|monitor|list|list-status|metadata|validate-all"
#: The consequence of using such an action for fencing.
NOT_FENCED = (
    "this action does not power the node off, so it counts as fenced while it still runs, and two nodes write to one "
    "disk"
)
