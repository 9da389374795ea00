"""Invariant: with ``survivor: serving``, the side that runs the services survives an even split."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby, islice

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fencings import fencings
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.ownership import interruptions, owner_at
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Harm


@invariant(
    "serving side survives",
    needs_known_stack=True,
    harm=Harm.INTERRUPTION,
    order=190,
    violated_when=(
        "In a network partition that either side could survive, the side that ran the services was fenced or had a "
        "service interrupted. This applies only to topologies with `survivor: serving`."
    ),
)
def serving_side_survives(history: History) -> CheckResult:
    """Check that the serving side survives a split in which several sides may, if all services are on one of them."""
    tally, judged = Tally("serving side survives", manual_changes(history)), []
    if history.topology.survivor != "serving":
        return tally.result("", otherwise="the topology does not say which side survives a split")
    splits = causes_of(history).splits
    names = [name for name, service in history.topology.services.items() if service.active == "one"]
    for _, stages in groupby((split for split in splits if len(split.sides) > 1), lambda split: split.id):
        split = next(stages)
        owners = {name: node for name in names if (node := owner_at(history, name, split.span.start_ns))}
        leaving = impact_at(history, split.span.start_ns).left
        owners = {name: node for name, node in owners.items() if node not in leaving}
        if owners and any(side.issuperset(owners.values()) for side in split.sides):
            judged.append(f"{', '.join(sorted(owners.values()))} in {split.title}")
            span = Span(split.span.start_ns, max(other.span.end_ns for other in splits if other.id == split.id))
            # The consequences of the first harm are not reported separately.
            for kind, node, at_ns, harm, events in islice(_harm(history, span, owners), 1):
                tally.fail(
                    at_ns,
                    f"{harm} because of {split.title}, which its side could have survived",
                    *events,
                    kind=kind,
                    nodes=(node,),
                )
    reason = f"the serving side survived: {'; '.join(judged)}" if judged else ""
    return tally.result(reason, otherwise="there was no split with all services on one side")


def _harm(
    history: History, span: Span, owners: dict[str, str]
) -> Iterator[tuple[str, str, int, str, Sequence[Event | None]]]:
    for fencing in fencings(history):
        services = ", ".join(name for name, node in owners.items() if node == fencing.node)
        if services and fencing.requested_ns in span:
            harm = f"{fencing.node}, which had {services}, was fenced at {history.at(fencing.at_ns)}"
            yield "fenced", fencing.node, fencing.at_ns, harm, fencing.events
    for name, node in owners.items():
        for stop in (stop for stop in interruptions(history, name) if stop.old_owner == node and stop.start_ns in span):
            yield (
                "interrupted",
                node,
                stop.start_ns,
                f"{name} was interrupted on {node} at {history.at(stop.start_ns)}",
                [stop.event],
            )
