"""Invariant: one node of a database at a time acknowledges writes."""

from __future__ import annotations

from bisect import bisect_right
from itertools import pairwise, takewhile

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.registers import OK, WRITE, databases, describe_operation, operations_of
from fenceline.model.event import RegisterOperation
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Harm, Verdict


@invariant(
    "single primary",
    harm=Harm.TWO_OWNERS,
    order=82,
    safety=True,
    step_text="there were never two primaries",
    needs=("guarantees",),
    evidence=(Evidence.CLIENT_WRITES,),
    violated_when=(
        "A node acknowledged a write between two writes that another node acknowledged in one session, without an "
        "error in between. This does not apply if `guarantees` has `single_primary: false`, as for Galera."
    ),
)
def single_primary(history: History) -> CheckResult:
    """Check that no other node acknowledges a write while one session keeps writing to a node.

    A demotion ends the sessions or rejects their writes. So a session's unbroken series of acknowledged writes shows
    that its node was a primary throughout, and a switchover and back cannot be mistaken for two primaries.
    """
    tally, notes = Tally("single primary"), []
    for name in (name for name, guarantees in databases(history) if guarantees.single_primary):
        operations = operations_of(history, name)
        writes = sorted(filter(_is_acknowledged, operations), key=lambda write: write.sent_ns)
        if unnamed := first(write for write in writes if write.node is None):
            tally.add(Verdict.UNKNOWN, unnamed.t_ns, f"a server of {name} did not give the name of a node", unnamed)
            continue
        for client in sorted({operation.client for operation in operations}):
            # Successful reads do not interrupt a series.
            own = (
                entry for entry in operations if entry.client == client and (entry.action, entry.result) != ("read", OK)
            )
            for before, after in pairwise(own):
                is_series = _is_acknowledged(before) and _is_acknowledged(after)
                if is_series and (rival := _rival_between(writes, before, after)):
                    listed = "; ".join(describe_operation(history, write) for write in (before, rival, after))
                    reason = f"{before.node} and {rival.node} both acknowledged writes of {name}: {listed}"
                    tally.fail(
                        rival.t_ns,
                        reason,
                        before,
                        rival,
                        after,
                        kind="two-primaries",
                        service=name,
                        nodes=(str(before.node), str(rival.node)),
                    )
        if writes:
            notes.append(f"{name}: {len(writes)} writes were acknowledged, by one node at a time")
    return tally.result("; ".join(notes), otherwise="no database with guarantees.single_primary acknowledged a write")


def _is_acknowledged(operation: RegisterOperation) -> bool:
    return operation.action == WRITE and operation.result == OK


def _rival_between(
    writes: list[RegisterOperation], before: RegisterOperation, after: RegisterOperation
) -> RegisterOperation | None:
    """Return one of ``writes`` that another node executed entirely between ``before`` and ``after``."""
    start = bisect_right(writes, before.t_ns, key=lambda write: write.sent_ns)
    later = takewhile(
        lambda write: write.sent_ns < after.sent_ns, (writes[index] for index in range(start, len(writes)))
    )
    return first(write for write in later if write.node != before.node and write.t_ns < after.sent_ns)
