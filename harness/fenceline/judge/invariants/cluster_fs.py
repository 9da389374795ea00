"""Invariants: a cluster file system freezes until a lost node is fenced, and every node reads the same data."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.invariants.durability import without_records
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import Ended, History
from fenceline.judge.timeline.node_losses import Loss, member_losses, was_member
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: Corosync notifies all listeners at once, but the lock manager of a busy guest may react this much later.
LOCK_MANAGER_DELAY_NS = SECOND


def cluster_fs_losses(history: History) -> list[tuple[str, Loss]]:
    """Return (service, loss) for each loss of a member that had a cluster file system mounted, in time order.

    A node that was seen to unmount the file system has left cleanly.
    """
    result = []
    for name, service in history.topology.services.items():
        filesystem = service.filesystem
        if filesystem is not None and filesystem.mountpoint in history.topology.cluster_mountpoints:
            result += [
                (name, loss)
                for loss in member_losses(history)
                if _had_mounted(history, filesystem.mountpoint, loss.lost, loss.seen)
            ]
    return sorted(result, key=lambda entry: entry[1].seen.t_ns)


@invariant(
    "cluster file system freezes",
    order=120,
    safety=True,
    violated_when=(
        "After losing a node that had the cluster file system mounted, a survivor acknowledged a write before that "
        "node was fenced. The lost node counts as fenced when it is really off and its fence device or an operator "
        "has confirmed that, or when it is powered on again. Writes sent within 1 s of the loss are ignored."
    ),
)
def freeze_until_fenced(history: History) -> CheckResult:
    """Check that a survivor acknowledges no record until the lost node is fenced or powered on again.

    The client appends numbered records to a file. Each append needs a new lock, so none can succeed while the lock
    manager is stopped. Records sent within 1 s of the loss are ignored, because the lock manager may not know of it
    yet.
    """
    tally = Tally("cluster file system freezes")
    if not history.topology.cluster_mountpoints:
        return tally.result("not judged: there is no cluster file system")
    notes = []
    for name, loss in cluster_fs_losses(history):
        begin_ns, until_ns = loss.seen.t_ns + LOCK_MANAGER_DELAY_NS, loss.until_ns(history)
        acks = [
            event
            for event in history.by_kind.get("append", ())
            if event.data.get("ok") and event.data.get("service") == name and event.data.get("from") == loss.survivor
        ]
        premature = [event for event in acks if event.data["sent_ns"] > begin_ns and event.t_ns < until_ns]
        if premature:
            how = "before it was fenced" if loss.fenced_ns is not None else "though it was never fenced"
            tally.add(
                Verdict.FAIL,
                premature[0].t_ns,
                f"{loss.survivor} acknowledged {len(premature)} records of {name} from "
                f"{history.at(premature[0].t_ns)} to {history.at(premature[-1].t_ns)}: it had lost {loss.lost} at "
                f"{history.at(loss.seen.t_ns)}, and kept writing {how}",
                loss.seen,
                *premature[:5],
            )
        else:
            notes.append(_freeze_note(history, loss, acks))
    return tally.result("; ".join(notes) or "no node was lost that had it mounted")


def _freeze_note(history: History, loss: Loss, acks: list[Event]) -> str:
    before_ns = max((event.t_ns for event in acks if event.t_ns <= loss.seen.t_ns), default=None)
    after_ns = min((event.t_ns for event in acks if event.data["sent_ns"] > loss.seen.t_ns), default=None)
    last_ns = max((event.t_ns for event in acks if after_ns is None or event.t_ns < after_ns), default=before_ns)
    if last_ns is None:
        return f"{loss.survivor} wrote nothing before it lost {loss.lost}"
    if after_ns is None:
        return f"{loss.survivor} froze when it lost {loss.lost}, and wrote no more"
    return f"{loss.survivor} froze for {(after_ns - last_ns) / SECOND:.3f} s when it lost {loss.lost}"


def _had_mounted(history: History, mountpoint: str, node: str, loss: Event) -> bool:
    """Return whether ``node`` may still have had the file system mounted when it was lost."""
    first_ns = loss.t_ns - loss.late_ns
    for interval in history.facts.get(("mount", mountpoint), ()):
        if interval.node != node or interval.start.earliest_ns > first_ns:
            continue
        if interval.end is None or interval.end.latest_ns >= first_ns:
            return True
        # A mount that ended with the power was never released, unless the node has been a member again since.
        if interval.ended is not Ended.RELEASED and not was_member(history, node, interval.end.latest_ns, first_ns):
            return True
    return False


@invariant(
    "same on every node",
    order=130,
    safety=True,
    violated_when=(
        "Two nodes returned different contents for the same file on a cluster file system: the later read did not "
        "begin with the data of the earlier read."
    ),
)
def same_on_every_node(history: History) -> CheckResult:
    """Check that all nodes read the same ledger: each read is a prefix of the next.

    The ledger is the file to which the test client appends numbered records.
    """
    tally = Tally("same on every node")
    notes = []
    for name, service in history.topology.services.items():
        if service.active != "all":
            continue
        reads = sorted(
            (event for event in history.by_kind.get("ledger.read", ()) if event.data.get("service") == name),
            key=lambda event: event.data["sent_ns"],
        )
        for earlier, later in zip(reads, reads[1:], strict=False):
            earlier_records, later_records = earlier.data.get("records") or [], later.data.get("records") or []
            position = next(
                (index for index, record in enumerate(earlier_records) if later_records[index : index + 1] != [record]),
                None,
            )
            if position is not None:
                actual = later_records[position] if position < len(later_records) else "nothing"
                tally.add(
                    Verdict.FAIL,
                    later.t_ns,
                    f"the ledger of {name} differs: read through "
                    f"{earlier.data.get('from')} at {history.at(earlier.t_ns)}, line {position + 1} is "
                    f"{earlier_records[position]}, and "
                    f"through {later.data.get('from')} at {history.at(later.t_ns)} it is {actual}",
                    without_records(earlier),
                    without_records(later),
                )
        nodes = sorted({str(event.data.get("from")) for event in reads})
        if reads:
            notes.append(f"{name}, read {len(reads)} times through {', '.join(nodes)}, was the same")
    return tally.result("; ".join(notes) or "not judged: no shared ledger was read")
