"""Invariant: the client of an NFS server keeps its locks when the server restarts or moves.

The client machine holds a lock on the export and tests it once a second (the event ``nfs.lock``). A client that reboots
takes a new lock and reports no loss.
"""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.leases import LEASE_EXPIRED, nfs_client_isolated
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER, Edge, Span
from fenceline.judge.timeline.records import writes_to
from fenceline.judge.timeline.resources import resource_keys
from fenceline.model.event import LockTest
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Verdict

#: The client renews its lease with each test of the lock, so the lease may be this old when the client is cut off.
_RENEWAL_S = 1.0
#: The lock must have been tested at most this long before the last acknowledged write.
_MAX_SILENCE_NS = 5 * SECOND


@invariant(
    "NFS locks survive",
    order=135,
    evidence=(Evidence.CLIENT_LOCKS,),
    violated_when=(
        "The client of an NFS server lost its file lock, although it had not been paused or cut off from the server "
        "for as long as its lease (`grace`). The result is UNKNOWN if that lasted at least half as long, or if the "
        "client could write again but its lock was not tested."
    ),
)
def nfs_locks_survive(history: History) -> CheckResult:
    """Check that no NFS client lost its lock, except by letting its lease expire (RFC 8881, section 8.4.3)."""
    tally, notes = Tally("NFS locks survive", manual_changes(history)), []
    for name, service in history.topology.services.items():
        client = service.nfs_client.node if service.nfs_client else None
        tests = [test for test in history.of(LockTest, client) if test.service == name]
        losses = [_judge_loss(history, tally, tests, index) for index, test in enumerate(tests) if test.state == "lost"]
        notes += losses or ([f"{client} kept its lock on {name}"] if tests else [])
        due_ns = _test_due_ns(history, name) if client else FOREVER
        if due_ns < FOREVER and all(Edge.of(test).earliest_ns < due_ns for test in tests):
            reason = f"{client} wrote to {name} after {history.at(due_ns)}, but its lock was not tested from then on"
            tally.add(Verdict.UNKNOWN, due_ns, reason, *tests[-1:])
    return tally.result("; ".join(notes), otherwise="no NFS client held a lock")


def _judge_loss(history: History, tally: Tally, tests: list[LockTest], index: int) -> str:
    """Judge the failed test number ``index``, and return its description."""
    loss = tests[index]
    lease_s = history.topology.services[loss.service].builtin_daemon.grace
    # The last good test may have been reported only after a pause, so look back to the one before it.
    since = Span(tests[index - 2].t_ns if index >= 2 else history.start_ns, loss.t_ns)
    isolations = nfs_client_isolated(history, loss.service, loss.node) & [since]
    longest = max(isolations, key=lambda span: span.length_ns, default=Span(0, 0))
    reason = f"{loss.node} lost its lock on {loss.service} by {history.at(loss.t_ns)} ({loss.error})"
    reason += f", after {longest.seconds:.1f} s without contact; its lease is {lease_s:g} s" if isolations else ""
    has_expired = longest.seconds >= lease_s - _RENEWAL_S
    uses = LEASE_EXPIRED.over(history, longest, service=loss.service, nodes=[loss.node]) if has_expired else []
    # TCP doubles the time between retransmissions, so contact may resume twice as late as the network.
    may_have_expired = not has_expired and 2 * longest.seconds >= lease_s - _RENEWAL_S
    verdict = Verdict.UNKNOWN if may_have_expired else Verdict.FAIL
    tally.add(
        verdict,
        loss.t_ns,
        reason,
        *tests[max(index - 1, 0) : index + 1],
        unless=uses,
        kind="lock-lost",
        service=loss.service,
        nodes=(loss.node,),
    )
    return reason


def _test_due_ns(history: History, name: str) -> int:
    """Return the time after which the log must show a test of the lock, or FOREVER if the client could never write."""
    written_ns = max((write.t_ns for write in writes_to(history, name) if write.ok), default=None)
    if written_ns is None:
        return FOREVER
    starts_ns = (held.start.earliest_ns for held in history.held_any(resource_keys(history.topology.services[name])))
    return max([written_ns - _MAX_SILENCE_NS, *(ns for ns in starts_ns if ns <= written_ns)])
