"""Invariant: no node is fenced twice for one fault, and only one side of a network partition is fenced."""

from __future__ import annotations

import math
from collections.abc import Iterable
from itertools import pairwise

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.fencing import FENCE_RACE, LOSSY_LINKS
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import Cause, Split, causes_of
from fenceline.judge.timeline.fencings import Fencing, describe_fencing, describe_shutdown, fencings
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import PoweredOff, View, is_self_shutdown
from fenceline.model.verdict import CheckResult, ExemptionUse, Harm

#: If more membership losses than this are expected, they cannot be distinguished from a fencing loop.
_MAX_EXPECTED_LOSSES = 100.0


@invariant(
    "one fault, one fencing",
    harm=Harm.INTERRUPTION,
    order=160,
    violated_when=(
        "A node was fenced twice for the same fault, or the survivor of a network partition was fenced too after the "
        "other side had been. Or a node that had already been off for a fault rebooted or shut down by itself again."
    ),
)
def one_fault_one_fencing(history: History) -> CheckResult:
    """Check that no node is fenced again without a new fault, and that the survivor of a split is not fenced for it.

    "fenced only for cause" reports fencings that have no cause at all.
    """
    tally, causes = Tally("one fault, one fencing", manual_changes(history)), causes_of(history)
    judged = [fencing for fencing in fencings(history) if fencing.requested_ns >= history.first_fault_ns]
    for index, fencing in enumerate(judged):
        _judge_fencing(history, tally, fencing, judged[:index])
    for node in history.topology.service_nodes:
        for before, stop in pairwise(history.of(PoweredOff, node, Span(end_ns=history.end_ns))):
            has_new_fault = any(before.t_ns < cause.span.start_ns <= stop.t_ns for cause in causes.faults)
            if is_self_shutdown(stop) and not has_new_fault and causes.explains_stop(node, stop.t_ns):
                since = f"though no fault had begun since it went off at {history.at(before.t_ns)}"
                tally.fail(
                    stop.t_ns,
                    f"{describe_shutdown(history, stop, again=True)}, {since}",
                    before,
                    stop,
                    kind="shut-down-again",
                    nodes=(node,),
                )
    reason = f"no node was fenced twice for the same fault (fencings: {len(judged)})" if judged else ""
    return tally.result(reason, otherwise="no running node was fenced after a fault")


def _judge_fencing(history: History, tally: Tally, fencing: Fencing, earlier: list[Fencing]) -> None:
    causes, node, ns = causes_of(history), fencing.node, fencing.requested_ns
    targeting, splits = causes.targeting_faults(node, ns), causes.splits_against(node, ns)
    degrading = causes.link_degrading_faults(node, ns)
    last = first(other for other in reversed(earlier) if other.node == node)
    if last and fencing.was_off:
        return  # a device may confirm more than once that a node is off
    if last and causes.was_forgotten(node, Span(last.at_ns, ns)):
        return  # no member knows of the first fencing, so this is a startup fencing
    if not (targeting or splits or degrading):
        if last and _is_same_quorum_loss(history, fencing, last):
            reason = f"for lack of quorum, which it had not regained since it was fenced at {history.at(last.at_ns)}"
            reason = f"{node} was fenced again at {history.at(fencing.at_ns)} {reason}"
            tally.fail(
                fencing.at_ns, reason, *last.events, *fencing.events, kind="fenced-again-without-quorum", nodes=(node,)
            )
    elif any(last is None or cause.span.start_ns > last.at_ns for cause in targeting):
        return
    elif degrading:
        _judge_loss_rate(history, tally, fencing, earlier, degrading)
    else:
        conflicts = [_conflicting_fencings(split, fencing, last, earlier) for split in splits] or [
            [last] if last else []
        ]
        if all(conflicts):
            races = (others for others in conflicts if all(other is not last and ns <= other.at_ns for other in others))
            uses = (
                use for others in races for use in FENCE_RACE.over(history, fencing.span, nodes=[node, others[-1].node])
            )
            _report(history, tally, fencing, conflicts[0][-1], (splits or targeting)[0].title, uses)


def _report(
    history: History, tally: Tally, fencing: Fencing, before: Fencing, cause: str, unless: Iterable[ExemptionUse]
) -> None:
    how = (
        " was fenced again"
        if before.node == fencing.node
        else f", which had survived the fencing of {before.node}, was fenced"
    )
    reason = (
        f"{fencing.node}{how} at {history.at(fencing.at_ns)}, because of {cause}, for which {before.node} had been "
        f"fenced at {history.at(before.at_ns)}"
    )
    tally.fail(
        fencing.at_ns,
        reason,
        *before.events,
        *fencing.events,
        unless=unless,
        kind="fenced-again" if before.node == fencing.node else "survivor-fenced",
        nodes=(fencing.node,),
    )


def _conflicting_fencings(
    split: Split, fencing: Fencing, last: Fencing | None, earlier: list[Fencing]
) -> list[Fencing]:
    """Return the earlier fencings for ``split``, if one hit the same node or they leave no side intact."""
    if last is not None and last.at_ns >= split.cut_ns:
        return [last]
    before = [other for other in earlier if other.requested_ns >= split.cut_ns and split.may_exclude(other.node)]
    gone = {other.node for other in before} | {fencing.node}
    return before if all(gone & side for side in split.sides) else []


def _is_same_quorum_loss(history: History, fencing: Fencing, last: Fencing) -> bool:
    """Return whether ``fencing`` is for the same loss of quorum as ``last``. A node must not reset itself in a loop."""
    faults = causes_of(history).quorum_removing_faults(fencing.node, fencing.requested_ns)
    had_quorum = any(
        view.quorate for view in history.of(View, fencing.node, Span(last.at_ns + 1, fencing.requested_ns))
    )
    return bool(faults) and not had_quorum and all(cause.span.start_ns <= last.at_ns for cause in faults)


def _judge_loss_rate(
    history: History, tally: Tally, fencing: Fencing, earlier: list[Fencing], faults: list[Cause]
) -> None:
    span = Span(min(cause.span.start_ns for cause in faults), fencing.requested_ns)
    count = 1 + sum(other.requested_ns >= span.start_ns for other in earlier)
    explained = _max_explained_fencings(faults, span.seconds)
    if count > 1:
        reason = (
            f"{describe_fencing(history, fencing)}, fencing {count} in {span.seconds:.0f} s of {faults[0].title}: the "
            f"loss rate explains at most {explained} in that time"
        )
        uses = LOSSY_LINKS.over(history, span, faults[0].title, nodes=[fencing.node]) if count <= explained else []
        tally.fail(fencing.at_ns, reason, *fencing.events, unless=uses, kind="fenced-too-often", nodes=(fencing.node,))


def _max_explained_fencings(faults: list[Cause], seconds: float) -> float:
    """Return how many fencings the packet loss explains within ``seconds``: the 99.9 % Poisson quantile.

    There is no limit if a fault does not declare how often per minute members lose each other.
    """
    rates = [cause.impact.losses_per_minute for cause in faults]
    mean = 2 * sum(rates) * seconds / 60  # measured counts ranged from half to twice the predicted ones
    if not all(rates) or mean > _MAX_EXPECTED_LOSSES:
        return math.inf
    count, chance = 0, math.exp(-mean)
    tail = 1 - chance
    while tail > 0.001:
        count += 1
        chance *= mean / count
        tail -= chance
    return max(count, 1)
