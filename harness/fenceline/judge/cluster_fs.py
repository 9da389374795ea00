"""A cluster file system freezes rather than diverges: nothing is written by locks that a lost node may hold until it
was fenced, and every node reads the same."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import Ended, History
from fenceline.judge.ledger import without_records
from fenceline.judge.timeline.node_losses import Loss, member_losses, was_member
from fenceline.judge.registry import invariant
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: Corosync tells all who listen at the same time; the lock manager of a busy guest may act on it so much later (ns).
STOPPING_NS = SECOND


def cluster_fs_losses(history: History) -> list[tuple[str, Loss]]:
    """Every loss of a member that had a cluster file system mounted, as each node that stayed one saw it, in order, and
    the service with that file system. A node that was seen to unmount it has left in peace."""
    found = []
    for name, service in history.topology.services.items():
        part = service.filesystem
        if part is not None and part.mountpoint in history.topology.cluster_mountpoints:
            found += [(name, loss) for loss in member_losses(history)
                      if _had_mounted(history, part.mountpoint, loss.lost, loss.seen)]
    return sorted(found, key=lambda one: one[1].seen.t_ns)


@invariant("cluster file system freezes", order=120, safety=True,
         violated_when="a node that lost another one, which had the cluster file system mounted, acknowledged a record "
                "before that one was fenced: really off, and its device or the operator said so, or switched on "
                "again. Judged by the ledger, each of whose records needs a new lock; records sent within 1 s of "
                "the loss are left out")
def freeze_until_fenced(history: History) -> CheckResult:
    """No record is acknowledged by a node that lost another one before that one was fenced, or switched on again.

    Judged by records that needed a lock that nobody held: the ledger sees to that. What was sent within 1 s of the
    loss is left out: the lock manager need not have heard of it.
    """
    tally = Tally("cluster file system freezes")
    if not history.topology.cluster_mountpoints:
        return tally.result("not judged: there is no cluster file system")
    notes = []
    for name, loss in cluster_fs_losses(history):
        begin_ns, until_ns = loss.seen.t_ns + STOPPING_NS, loss.until_ns(history)
        acks = [event for event in history.by_kind.get("append", ()) if event.data.get("ok")
                and event.data.get("service") == name and event.data.get("from") == loss.survivor]
        bad = [event for event in acks if event.data["sent_ns"] > begin_ns and event.t_ns < until_ns]
        if bad:
            how = "before it was fenced" if loss.fenced_ns is not None else "though it was never fenced"
            tally.add(Verdict.FAIL, bad[0].t_ns, f"{loss.survivor} acknowledged {len(bad)} records of {name} "
                      f"from {history.at(bad[0].t_ns)} to {history.at(bad[-1].t_ns)}: it had lost {loss.lost} at "
                      f"{history.at(loss.seen.t_ns)}, and went on {how}", loss.seen, *bad[:5])
        else:
            notes.append(_note(history, loss, acks))
    return tally.result("; ".join(notes) or "no node was lost that had it mounted")


def _note(history: History, loss: Loss, acks: list[Event]) -> str:
    before = max((event.t_ns for event in acks if event.t_ns <= loss.seen.t_ns), default=None)
    after = min((event.t_ns for event in acks if event.data["sent_ns"] > loss.seen.t_ns), default=None)
    last = max((event.t_ns for event in acks if after is None or event.t_ns < after), default=before)
    if last is None:
        return f"{loss.survivor} wrote nothing before it lost {loss.lost}"
    if after is None:
        return f"{loss.survivor} froze when it lost {loss.lost}, and wrote no more"
    return f"{loss.survivor} froze for {(after - last) / SECOND:.3f} s when it lost {loss.lost}"


def _had_mounted(history: History, mountpoint: str, node: str, loss: Event) -> bool:
    """Whether ``node`` may still have had it mounted when it was lost: it was off then, or has not said otherwise."""
    first_ns = loss.t_ns - loss.late_ns
    for interval in history.facts.get(("mount", mountpoint), ()):
        if interval.node != node or interval.start.earliest_ns > first_ns:
            continue
        if interval.end is None or interval.end.latest_ns >= first_ns:
            return True
        # what ended with the power was never given back; unless that was long ago, and it was a member since
        if interval.ended is not Ended.RELEASED and not was_member(history, node, interval.end.latest_ns, first_ns):
            return True
    return False


@invariant("same on every node", order=130, safety=True,
         violated_when="a shared ledger, read through two nodes, was not the same, or the later reading did not begin "
                "with the earlier one")
def same_everywhere(history: History) -> CheckResult:
    """What was read of a shared ledger through one node is what was read through the others: the earlier reading is the
    beginning of the later one."""
    tally = Tally("same on every node")
    notes = []
    for name, service in history.topology.services.items():
        if service.active != "all":
            continue
        reads = sorted((event for event in history.by_kind.get("ledger.read", ())
                        if event.data.get("service") == name), key=lambda event: event.data["sent_ns"])
        for earlier, later in zip(reads, reads[1:], strict=False):
            one, other = earlier.data.get("records") or [], later.data.get("records") or []
            at = next((index for index, record in enumerate(one) if other[index:index + 1] != [record]), None)
            if at is not None:
                there = other[at] if at < len(other) else "nothing"
                tally.add(Verdict.FAIL, later.t_ns, f"the ledger of {name} differs: read through "
                          f"{earlier.data.get('from')} at {history.at(earlier.t_ns)}, line {at + 1} is {one[at]}, and "
                          f"through {later.data.get('from')} at {history.at(later.t_ns)} it is {there}",
                          without_records(earlier), without_records(later))
        through = sorted({str(event.data.get("from")) for event in reads})
        if reads:
            notes.append(f"{name}, read {len(reads)} times through {', '.join(through)}, was the same")
    return tally.result("; ".join(notes) or "not judged: no shared ledger was read")
