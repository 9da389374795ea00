"""Predicates about the clients' writes: who acknowledges them, and whether they survive."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice, pairwise

from fenceline.judge.expectations import invariants
from fenceline.judge.expectations.clients import (
    good_replies,
    injected_ns,
    is_answering,
    last_return_ns,
    latest_onset_ns,
    returned,
)
from fenceline.judge.expectations.predicates import Mode, Observation, Watch, predicate
from fenceline.judge.invariants.cluster_fs_freeze import LOCK_MANAGER_DELAY_NS
from fenceline.judge.timeline.fault_records import COMMAND
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.membership import cluster_fs_losses, unknown_span
from fenceline.judge.timeline.records import missing_from, reads_of, recovery_point, writes_to
from fenceline.judge.timeline.requests import WRITES
from fenceline.model.event import Expectation, FaultBegin, ReadBack, Ready, RegisterResult, View, is_event
from fenceline.model.verdict import Harm

_RECORDS = ("records {service}",)


# -- acknowledged writes --


@predicate("acknowledges", Mode.EVENTUALLY, Watch.EFFECTS, Harm.DOWNTIME, _RECORDS, ends_phase=True)
def acknowledges(history: History, window: Expectation, service: str, count: int) -> Observation:
    """The service acknowledges `count` records after the last fault, and after any outage."""
    since_ns = max(last_return_ns(history, window, service), injected_ns(history, window))
    writes = {write.id: write for write in good_replies(history, service, since_ns, WRITES)}
    what, at_ns = (
        f"{count} more acknowledged records of {service}",
        first_ns(islice(writes.values(), max(count, 1) - 1, None)),
    )
    return (
        returned(what, at_ns) if at_ns < FOREVER else Observation(what, detail=f"{len(writes)} since the last outage")
    )


def _register_writes(history: History, service: str) -> Iterator[RegisterResult]:
    """Yield the writes through the VIP that were acknowledged. Their ``node`` was a primary."""
    is_write = is_event(RegisterResult, service=service, action="write", result="ok", recipient=None)
    return (write for write in history.of(RegisterResult) if is_write(write) and write.node)


@predicate("promoted", Mode.EVENTUALLY, harm=Harm.DOWNTIME, needs=("replicas",), ends_phase=True)
def promoted(history: History, window: Expectation, service: str, node: str | None = None) -> Observation:
    """Another node than before the actions, `node` if given, takes writes through the VIP."""
    writes = list(_register_writes(history, service))
    old = first(write.node for write in reversed(writes) if write.t_ns <= window.earliest_ns)
    old = old or first(ready.roles.get("the primary") for ready in history.of(Ready))
    what = f"a write to {node or f'another node than {old}'}"
    if old is None:
        return Observation("a promotion", doubt="no node had taken a write before the fault")
    if node == old:
        return Observation(what, detail=f"{node} was the primary already")
    later = (write for write in writes if write.sent_ns > window.earliest_ns and write.node != old)
    return Observation.of_first(what, (write for write in later if node in (None, write.node)))


@predicate("follows", Mode.EVENTUALLY, Watch.EFFECTS, Harm.NO_RECOVERY, ("replicas",), ends_phase=True)
def follows(history: History, window: Expectation, service: str, node: str) -> Observation:
    """A client of `node` reads a value that the present primary has taken since the last outage."""
    writes = list(_register_writes(history, service))
    primary = first(write.node for write in reversed(writes) if write.t_ns <= window.t_ns)
    # The old primary may take writes for a while after the fault.
    others_ns = (write.t_ns for write in writes if write.node != primary and write.t_ns <= window.t_ns)
    since_ns = max([last_return_ns(history, window, service), injected_ns(history, window), *others_ns])
    values = {write.value for write in writes if write.sent_ns > since_ns and write.node == primary != node}
    reads = filter(
        is_event(RegisterResult, service=service, action="read", result="ok"), history.of(RegisterResult, node)
    )
    what = f"a new write of the primary, read on {node}"
    return Observation.of_first(what, (read for read in reads if read.value in values))


# -- lost writes --


def _reads(history: History, window: Expectation, service: str) -> list[ReadBack]:
    """Return the step's own reads of the records."""
    return [read for read in reads_of(history, service) if window.begun_ns <= read.sent_ns and read.t_ns <= window.t_ns]


@predicate("loses at most", Mode.ALWAYS, Watch.REST, Harm.DATA_LOSS, _RECORDS, reads_back=True)
def loses_at_most(history: History, window: Expectation, service: str, count: int = 0) -> Observation:
    """At most `count` acknowledged records are lost, even if an RPO or DRBD's protocol allows more."""
    what = f"at most {count} records of {service} lost" if count else f"no record of {service} lost"
    reads = _reads(history, window, service)
    seen = invariants.holds(history, window, "durability")
    if reads and len(lost := missing_from(history, reads[-1])) > count:
        detail = f"{len(lost)} acknowledged records of {service} are lost, at most {count} may be"
        return Observation(what, window.t_ns, detail)
    return replace(seen, what=what, doubt=seen.doubt or ("" if reads or seen.at_ns else "they could not be read"))


@predicate("loses records", Mode.EVENTUALLY, needs=_RECORDS, reads_back=True)
def loses_records(history: History, window: Expectation, service: str, node: str | None = None) -> Observation:
    """Some acknowledged records are lost. If `node` is given, it has acknowledged all of them."""
    what, reads = f"lost records of {service}", _reads(history, window, service)
    lost = missing_from(history, reads[-1]) if reads else []
    others = sorted({str(write.sender) for write in lost} - {node}) if node else []
    if not lost:
        return Observation(what, detail="none is lost" if reads else "the records could not be read")
    if others:
        return Observation(what, detail=f"of {len(lost)}, some were acknowledged by {', '.join(others)}")
    return Observation(f"{len(lost)} {what}", window.t_ns)


@predicate("RPO at most", Mode.ALWAYS, Watch.REST, Harm.DATA_LOSS, ("guarantees",), reads_back=True)
def rpo_at_most(history: History, window: Expectation, service: str, limit_s: float) -> Observation:
    """The acknowledged writes that are lost span at most `limit_s`."""
    what = f"an RPO of {service} of at most {limit_s:g} s"
    point = _reads(history, window, service) and recovery_point(invariants.until(history, window.t_ns), service)
    if not point:
        return Observation(what, doubt="its records could not be read back")
    if point["seconds"] <= limit_s and (limit_s > 0 or not point["writes"]):
        return Observation(what)
    detail = f"{service} lost {point['writes']} acknowledged writes in {point['seconds']:.2f} s"
    return Observation(what, window.t_ns, detail)


# -- cluster file systems --


@predicate("written again", Mode.EVENTUALLY, harm=Harm.DOWNTIME, ends_phase=True)
def written_again(history: History, window: Expectation, service: str, node: str) -> Observation:
    """`node` acknowledges a record after its lock manager has noticed the loss of another node."""
    what = f"{service} written through {node}"
    faults = history.of(FaultBegin, during=Span(window.earliest_ns, window.begun_ns))
    views = history.of(View, node, Span(end_ns=window.t_ns))
    losses_ns = [view.t_ns for before, view in pairwise(views) if before.members - view.members]
    # A healing or a manual fencing comes after the loss.
    is_new = any(not (fault.impact.assumed_fenced or fault.fault == COMMAND) for fault in faults)
    loss_ns = first(ns for ns in losses_ns if ns >= window.earliest_ns) if is_new else first(losses_ns[::-1])
    if loss_ns is None:
        return Observation(what, detail=f"{node} did not lose another node")
    writes = good_replies(history, service, max(loss_ns + LOCK_MANAGER_DELAY_NS, window.earliest_ns), WRITES)
    return Observation.of_first(what, (write for write in writes if write.sender == node))


@predicate("frozen", Mode.ALWAYS, Watch.REST)
def frozen(history: History, window: Expectation, service: str, node: str) -> Observation:
    """The application on `node` answers but acknowledges no record, once its lock manager has seen a change."""
    what, view = f"{service} frozen on {node}", first(history.of(View, node, Span(window.since_ns, window.begun_ns)))
    since_ns = view.t_ns + LOCK_MANAGER_DELAY_NS if view else latest_onset_ns(history, window, service)
    writes = [write for write in writes_to(history, service) if since_ns < write.t_ns and write.sent_ns <= window.t_ns]
    for write in (write for write in writes if write.ok and write.sender == node and write.sent_ns > since_ns):
        return Observation(what, write.t_ns, f"{service} is not frozen on {node}: record {write.id} was acknowledged")
    watch_ns = max(since_ns, window.begun_ns) + to_ns(window.seconds or 0)
    # The absence of acknowledgements proves nothing unless a record was sent to this node.
    if not any(write.recipient == node for write in writes):
        return Observation(what, window.t_ns, f"no record was sent to {node}, so nothing froze", watch_ns=watch_ns)
    if not is_answering(history, window, service, node):
        return Observation(what, window.t_ns, f"{service} was not answered by {node}")
    return Observation(what, watch_ns=watch_ns)


@predicate("froze until fencing", Mode.ALWAYS)
def froze_until_fencing(history: History, window: Expectation) -> Observation:
    """A node with a cluster file system was lost, and a survivor was given records but froze until the fencing."""
    seen = invariants.holds(history, window, "cluster file system freezes", may_be_vacuous=True)
    past = invariants.until(history, window.t_ns)
    losses = cluster_fs_losses(past)
    if seen.at_ns is not None or seen.doubt:
        return seen
    if not losses:
        return Observation(seen.what, window.t_ns, "no node with a cluster file system was lost: nothing had to freeze")
    for service, loss in losses:
        attempts = (write for write in writes_to(history, service) if write.recipient == loss.survivor)
        if any(Span(write.sent_ns, write.t_ns).overlaps(unknown_span(past, loss)) for write in attempts):
            return seen
    service, loss = losses[0]
    detail = f"{loss.survivor} was given no record of {service} after it lost {loss.lost}: nothing shows that it froze"
    return Observation(seen.what, window.t_ns, detail)


@predicate("reads the same", Mode.ALWAYS, Watch.REST, reads_back=True)
def reads_the_same(history: History, window: Expectation, service: str) -> Observation:
    """The same records are read through every node."""
    readers = {read.sender for read in _reads(history, window, service)}
    if missing := [node for node in history.topology.cluster_nodes if node not in readers]:
        detail = f"the records of {service} could not be read through {', '.join(missing)}"
        return Observation("same on every node", window.t_ns, detail)
    return invariants.holds(history, window, "same on every node")


@predicate("reads differ", Mode.EVENTUALLY, reads_back=True)
def reads_differ(history: History, window: Expectation, service: str) -> Observation:
    """The nodes return different records."""
    return replace(invariants.violated(history, window, "same on every node"), what=f"different records of {service}")
