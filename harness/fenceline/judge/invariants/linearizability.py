"""Invariant: each key of a database behaves like a single register, for the reads that are declared linearizable."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from itertools import chain
from typing import TypeVar

from fenceline.judge.check_results import Tally
from fenceline.judge.linearization import Call, is_linearizable
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.registers import OK, WRITE, databases, describe_operation, reads_with, registers_of
from fenceline.model.event import RegisterOperation
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Harm, Verdict

T = TypeVar("T")


@invariant(
    "linearizability",
    harm=Harm.STALE_READ,
    order=86,
    safety=True,
    step_text="the history was linearizable",
    needs=("guarantees",),
    evidence=(Evidence.CLIENT_WRITES,),
    violated_when=(
        "No order of the writes to a key, and of the reads that `guarantees` declares `linearizable`, both respects "
        "their times and lets each read return the latest value. A write without a reply may or may not have happened."
    ),
)
def linearizability(history: History) -> CheckResult:
    """Check each key separately, which is enough because linearizability is local (Herlihy and Wing, 1990)."""
    tally, count = Tally("linearizability"), 0
    for name, guarantees in databases(history):
        for register in registers_of(history, name):
            reads = reads_with(register, guarantees, lambda declared: declared.linearizable)
            count += len(reads)
            operations = [*register.writes.values(), *reads]
            result = _is_linearizable(operations) if reads else True
            if result is None:
                tally.add(
                    Verdict.UNKNOWN, history.end_ns, f"the history of {name} has too many possible orders to check"
                )
            elif not result:
                proof = _smallest_violation(operations)
                listed = "; ".join(describe_operation(history, operation) for operation in proof)
                tally.fail(
                    proof[-1].t_ns,
                    f"no order explains these operations on one key of {name}: {listed}",
                    *proof,
                    kind="no-valid-order",
                    service=name,
                )
    reason = f"{count} reads and all writes have a valid order" if count else ""
    return tally.result(reason, otherwise="no read that is declared linearizable succeeded")


def _step(value: int | None, operation: RegisterOperation) -> tuple[bool, int | None]:
    return operation.action == WRITE or operation.value == value, operation.value


def _is_linearizable(operations: list[RegisterOperation]) -> bool | None:
    # Values are unique. So an indeterminate write took effect before the first read of its value ended, and one that
    # nobody read can be left out. Otherwise each would double the search.
    first_read_ns: dict[int | None, int] = {}
    for read in (operation for operation in operations if operation.action != WRITE):
        first_read_ns[read.value] = min(read.t_ns, first_read_ns.get(read.value, read.t_ns))
    calls = [
        Call(entry, entry.sent_ns, entry.t_ns if entry.result == OK else max(entry.sent_ns, first_read_ns[entry.value]))
        for entry in operations
        if entry.result == OK or entry.value in first_read_ns
    ]
    initial: int | None = None
    return is_linearizable(calls, initial, _step)


def _smallest_violation(operations: list[RegisterOperation]) -> list[RegisterOperation]:
    """Return a few of ``operations`` that are not linearizable either.

    Removing a read, or a write together with its reads, cannot make a valid history invalid.
    """
    by_value: dict[int | None, list[RegisterOperation]] = defaultdict(list)
    for operation in sorted(operations, key=lambda operation: operation.sent_ns):
        by_value[operation.value].append(operation)
    groups = _shrink(list(by_value.values()), lambda kept: _is_linearizable(list(chain(*kept))) is False)
    writes = [operation for operation in chain(*groups) if operation.action == WRITE]
    reads = [operation for operation in chain(*groups) if operation.action != WRITE]
    reads = _shrink(reads, lambda kept: _is_linearizable([*writes, *kept]) is False)
    return sorted([*writes, *reads], key=lambda operation: operation.t_ns)


def _shrink(items: list[T], is_violation: Callable[[list[T]], bool]) -> list[T]:
    """Remove ever smaller runs of ``items``, the last first, as long as the rest is a violation."""
    size = len(items)
    while size > 1:
        size = (size + 1) // 2
        for start in reversed(range(0, len(items), size)):
            if is_violation(rest := items[:start] + items[start + size :]):
                items = rest
    return items
