"""Invariant: a cluster file system freezes until a lost node is fenced."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.membership import cluster_fs_losses, known_stopped_ns, unknown_span
from fenceline.judge.timeline.records import writes_to
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Harm

#: Corosync notifies all listeners at once, but the lock manager of a busy guest may react this much later.
LOCK_MANAGER_DELAY_NS = SECOND


@invariant(
    "cluster file system freezes",
    harm=Harm.TWO_OWNERS,
    order=120,
    safety=True,
    evidence=(Evidence.CLIENT_WRITES,),
    violated_when=(
        "After losing a node that had the cluster file system mounted, a survivor acknowledged a write before that "
        "node was fenced. The lost node counts as fenced when it is really off and its fence device or an operator "
        "has confirmed that, or when it is powered on again. Writes sent within 1 s of the loss are ignored."
    ),
)
def freeze_until_fenced(history: History) -> CheckResult:
    """Check that a survivor acknowledges no record until the lost node is fenced or powered on again.

    Each append needs a new lock, so none can succeed while the lock manager is stopped.
    """
    tally, notes = Tally("cluster file system freezes"), []
    for name, loss in cluster_fs_losses(history):
        frozen = unknown_span(history, loss).widened(-LOCK_MANAGER_DELAY_NS)
        acknowledged = [write for write in writes_to(history, name) if write.ok and write.sender == loss.survivor]
        premature = [write for write in acknowledged if write.sent_ns > frozen.start_ns and write.t_ns < frozen.end_ns]
        if premature:
            how = "before it was fenced" if known_stopped_ns(history, loss) < FOREVER else "though it was never fenced"
            reason = (
                f"{loss.survivor} acknowledged {len(premature)} records of {name} "
                f"{history.from_to(Span(premature[0].t_ns, premature[-1].t_ns))}: it had lost {loss.lost} at "
                f"{history.at(loss.seen.t_ns)}, and kept writing {how}"
            )
            tally.fail(
                Span(premature[0].t_ns, premature[-1].t_ns),
                reason,
                loss.seen,
                *premature[:5],
                kind="wrote-before-fencing",
                service=name,
                nodes=(loss.survivor, loss.lost),
            )
        resumed_ns = first_ns(write for write in acknowledged if write.sent_ns > loss.seen.t_ns)
        if earlier := [write.t_ns for write in acknowledged if write.t_ns < resumed_ns]:
            how_long = "for good" if resumed_ns == FOREVER else f"for {Span(earlier[-1], resumed_ns).seconds:.3f} s"
            notes.append(f"{loss.survivor} froze {how_long} when it lost {loss.lost}")
    has_one = bool(history.topology.cluster_mountpoints)
    otherwise = "no writing node lost a peer that had it mounted" if has_one else "no cluster file system"
    return tally.result("; ".join(notes), otherwise=otherwise)
