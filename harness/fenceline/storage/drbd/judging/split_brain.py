"""Invariant: the replicas of a DRBD resource never diverge."""

from __future__ import annotations

from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.model.event import Drbd, DrbdDisk, is_split_brain
from fenceline.model.verdict import CheckResult, Harm, Verdict

#: The disk states of a replica that cannot be the newest: its resync did not finish, or its peer continued without it.
_STALE = frozenset({"Inconsistent", "Outdated"})
#: The disk and connection events of one state change are reported within this time of each other.
_SAME_CHANGE_NS = SECOND


@invariant(
    "no split brain",
    harm=Harm.DATA_LOSS,
    order=30,
    safety=True,
    step_text="no replica had a history of its own",
    needs=("DRBD",),
    violated_when=(
        "The replicas of a DRBD resource diverged: DRBD called its `split-brain` handlers, or an Inconsistent or "
        "Outdated replica was forced to UpToDate without its peer."
    ),
)
def no_split_brain(history: History) -> CheckResult:
    """Check that DRBD never reported a split brain, and that no stale replica was forced to UpToDate.

    A split brain that an after-split-brain policy resolves counts too, because some writes are discarded.
    """
    tally, names = Tally("no split brain"), [drbd.name for drbd in history.topology.storage.drbd]
    for name in names:
        events = [event for event in history.of(Drbd) if event.resource == name]
        if reports := [event for event in events if is_split_brain(event)]:
            nodes = " and ".join(sorted({report.node for report in reports}))
            reason = f"the replicas of {name} had diverged when they connected at {history.at(reports[0].t_ns)}"
            tally.fail(reports[0].t_ns, f"{reason}, as DRBD on {nodes} reports", *reports, kind="split-brain")
        for node in history.topology.cluster_nodes:
            _judge_promotions(history, tally, [event for event in events if event.node == node])
        if history.is_ready and not events:
            tally.add(Verdict.UNKNOWN, history.ready_ns, f"no node reported the state of {name}")
    return tally.result(f"no split brain: {', '.join(names)}" if names else "", otherwise="no DRBD")


def _judge_promotions(history: History, tally: Tally, replica_events: list[Drbd]) -> None:
    """Report each time that a stale replica became UpToDate while it was disconnected.

    This is allowed before the cluster is ready, when the initial primary has to be chosen.
    """
    for before, event in pairwise(event for event in replica_events if isinstance(event, DrbdDisk)):
        stale_state = _state_before_promotion(before, event)
        is_promotion = stale_state and before.replication == event.replication
        if not (is_promotion and event.replication == "Off" and history.is_ready and event.t_ns > history.ready_ns):
            continue
        links = [link for link in replica_events if link.connection and link.t_ns <= event.t_ns + _SAME_CHANGE_NS]
        nearby = [link for link in links if link.t_ns >= event.t_ns - _SAME_CHANGE_NS] + links[-1:]
        if all(link.connection != "Connected" for link in nearby):
            reason = (
                f"{event.node} forced its replica of {event.resource} to UpToDate at {history.at(event.t_ns)}, without "
                f"its peer, though it was {stale_state} since {history.at(before.t_ns)}"
            )
            tally.fail(event.t_ns, reason, before, event, kind="promoted-stale", nodes=(event.node,))


def _state_before_promotion(before: DrbdDisk, after: DrbdDisk) -> str:
    """Return the stale state that a volume has left for UpToDate between two events, or ""."""
    changes = [(before.disk, after.disk)]
    changes += [(before.volumes.get(volume, ""), disk) for volume, disk in after.volumes.items()]
    return next((str(old) for old, new in changes if old in _STALE and new == "UpToDate"), "")
