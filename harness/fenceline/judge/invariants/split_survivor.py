"""Invariant: with ``survivor: serving``, the side that runs the services survives an even split."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Causes, Split, manual_change_spans
from fenceline.judge.invariants.fencing_causes import fencings
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.ownership import interruptions, owner_at
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "serving side survives",
    order=190,
    violated_when=(
        "In a network partition that either side could survive, the side that ran the services was fenced or had a "
        "service interrupted. This applies only to topologies with `survivor: serving`."
    ),
)
def serving_side_survives(history: History) -> CheckResult:
    """Check that the serving side survives a split, if the topology has ``survivor: serving``.

    This applies if several sides may survive and all services are on one of them. No node that runs a service may be
    fenced for the split, and no service may be interrupted.
    """
    tally = Tally("serving side survives", manual_change_spans(history))
    if history.topology.survivor != "serving":
        return tally.result("not judged: the topology does not say which side survives a split")
    causes = Causes(history)
    splits: dict[str, Split] = {}
    for split in causes.splits:
        if len(split.sides) > 1:
            splits.setdefault(split.id, split)
    judged = []
    for split in splits.values():
        serving = _service_owners(history, split)
        if serving:
            judged.append(f"{', '.join(sorted(serving.values()))} in {split.title}")
            _judge_split(history, causes, tally, split, serving)
    return tally.result(
        f"the serving side survived: {'; '.join(judged)}"
        if judged
        else "there was no split with all services on one side"
    )


def _service_owners(history: History, split: Split) -> dict[str, str]:
    """Return the owner of each service when ``split`` began. The result is empty unless all owners are on one side."""
    owners = {
        name: node
        for name, service in history.topology.services.items()
        if service.active == "one" and (node := owner_at(history, name, split.begin_ns)) is not None
    }
    return owners if any(set(owners.values()) <= side for side in split.sides) else {}


def _judge_split(history: History, causes: Causes, tally: Tally, split: Split, serving: dict[str, str]) -> None:
    until_ns = max(other.until_ns for other in causes.splits if other.id == split.id)
    for fencing in fencings(history):
        if fencing.node in serving.values() and split.begin_ns <= fencing.requested_ns <= until_ns:
            services = ", ".join(name for name, node in serving.items() if node == fencing.node)
            tally.add(
                Verdict.FAIL,
                fencing.at_ns,
                f"{fencing.node}, which had {services}, was fenced at {history.at(fencing.at_ns)} because of "
                f"{split.title}, which its side could have survived",
                *fencing.events,
            )
            return  # the consequences are not reported separately
    for name, node in serving.items():
        for interruption in interruptions(history, name):
            if interruption.old_owner == node and split.begin_ns <= interruption.begin_ns <= until_ns:
                tally.add(
                    Verdict.FAIL,
                    interruption.begin_ns,
                    f"{name} was interrupted on {node} at {history.at(interruption.begin_ns)} because of "
                    f"{split.title}, which its side could have survived",
                    *interruption.events,
                )
                return
