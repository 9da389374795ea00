"""Invariant: the resources of a group run on the same node."""

from __future__ import annotations

from itertools import combinations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import IntervalSet, touching_pairs
from fenceline.judge.timeline.resources import describe_start, resource_groups
from fenceline.model.verdict import CheckResult

#: If resources of a group are on two nodes for this long, observation delays cannot explain it.
MAX_SPLIT_NS = SECOND


@invariant(
    "group together",
    order=100,
    violated_when="The resources of a group were split over two nodes for one second or more.",
)
def group_together(history: History) -> CheckResult:
    """Check that the resources of a single-node service are never split over two nodes."""
    tally, services = Tally("group together", manual_changes(history)), history.topology.services
    groups = {name: keys for name, keys in resource_groups(history.topology).items() if services[name].active == "one"}
    for name, keys in groups.items():
        for key, other_key in combinations(keys, 2):
            pairs = touching_pairs(history.held(key), history.held(other_key))
            together = IntervalSet(held.possible & other.possible for held, other in pairs if held.node == other.node)
            for held, other in pairs:
                apart = IntervalSet([history.logged(held.certain & other.certain)]) - together
                for span in (span for span in apart if span.length_ns >= MAX_SPLIT_NS):
                    reason = (
                        f"{name} was split over two nodes {history.from_to(span)}: {held.node} {describe_start(key)}, "
                        f"but {other.node} {describe_start(other_key)}"
                    )
                    tally.fail(
                        span,
                        reason,
                        *held.events,
                        *other.events,
                        kind="split",
                        service=name,
                        nodes=(held.node, other.node),
                    )
    reason = f"never split over two nodes: the resources of {', '.join(groups)}" if groups else ""
    return tally.result(reason, otherwise="no group that the cluster keeps together")
