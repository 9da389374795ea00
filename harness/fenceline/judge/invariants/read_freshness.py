"""Invariants: a read returns a value that is recent enough, and none that is older than the client's previous one."""

from __future__ import annotations

from bisect import bisect_left
from itertools import accumulate

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import to_ns
from fenceline.judge.timeline.registers import OK, Register, databases, describe_operation, reads_with, registers_of
from fenceline.model.event import RegisterOperation
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Harm


@invariant(
    "no stale reads",
    harm=Harm.STALE_READ,
    order=84,
    safety=True,
    step_text="no read was stale",
    needs=("guarantees",),
    evidence=(Evidence.CLIENT_WRITES,),
    violated_when=(
        "A read returned a value although a later write had been acknowledged more than the `max_staleness` of "
        "`guarantees` before it. Or a read returned a value that nobody wrote, or whose write was rejected."
    ),
)
def no_stale_reads(history: History) -> CheckResult:
    """Check the reads for which a ``max_staleness`` is declared. No read at all may return an impossible value."""
    tally, count = Tally("no stale reads"), 0
    for name, guarantees in databases(history):
        for register in registers_of(history, name):
            successors = _Successors(register)
            for read in register.reads:
                write, allowed_s = register.writes.get(read.value), guarantees.reads_at(read.recipient).max_staleness
                if read.value is not None and (write is None or write.sent_ns > read.t_ns):
                    reason = f"{describe_operation(history, read)}, which nobody had written to {name}"
                    tally.fail(read.t_ns, reason, read, kind="unwritten-value", service=name)
                elif allowed_s is not None:
                    count += 1
                    newer = successors.first_after(register.effective_ns[read.value])
                    if newer and (age_ns := read.sent_ns - newer.t_ns) > to_ns(allowed_s):
                        reason = (
                            f"a read of {name} was {age_ns / SECOND:.3f} s stale, and {allowed_s:g} s are allowed: "
                            f"{describe_operation(history, read)} after {describe_operation(history, newer)}"
                        )
                        tally.fail(read.t_ns, reason, write, newer, read, kind="stale-read", service=name)
    reason = f"{count} reads were recent enough" if count else ""
    return tally.result(reason, otherwise="no read with a declared max_staleness succeeded")


class _Successors:
    """An index of the acknowledged writes of ``register``."""

    def __init__(self, register: Register) -> None:
        writes = sorted(
            (write for write in register.writes.values() if write.result == OK), key=lambda write: write.sent_ns
        )
        self._sent_ns = [write.sent_ns for write in writes]
        self._earliest = list(accumulate(reversed(writes), lambda *pair: min(pair, key=lambda write: write.t_ns)))[::-1]

    def first_after(self, ns: int) -> RegisterOperation | None:
        """Return the write that was acknowledged first, of those that were sent after ``ns``."""
        index = bisect_left(self._sent_ns, ns + 1)
        return self._earliest[index] if index < len(self._earliest) else None


@invariant(
    "monotonic reads",
    harm=Harm.STALE_READ,
    order=85,
    safety=True,
    step_text="no client read backwards in time",
    needs=("guarantees",),
    evidence=(Evidence.CLIENT_WRITES,),
    violated_when=(
        "A client whose reads `guarantees` declares `monotonic` read a value, and later an older one: one whose write "
        "had taken effect before the write of the first value was sent."
    ),
)
def monotonic_reads(history: History) -> CheckResult:
    """Check that no client reads a value that is certainly older than one that it has read before."""
    tally, count = Tally("monotonic reads"), 0
    for name, guarantees in databases(history):
        for register in registers_of(history, name):
            # By client: of the writes that it has read, the one that was sent last, and the read.
            newest: dict[int, tuple[RegisterOperation, RegisterOperation]] = {}
            for read in reads_with(register, guarantees, lambda declared: declared.monotonic):
                count += 1
                write, (newer, earlier_read) = register.writes.get(read.value), newest.get(read.client, (None, None))
                if newer and earlier_read and register.effective_ns[read.value] < newer.sent_ns:
                    reason = (
                        f"{name} went back in time: {describe_operation(history, read)} "
                        f"after {describe_operation(history, earlier_read)}"
                    )
                    tally.fail(read.t_ns, reason, write, newer, earlier_read, read, kind="older-value", service=name)
                elif write and (newer is None or write.sent_ns > newer.sent_ns):
                    newest[read.client] = write, read
    reason = f"{count} reads never went back in time" if count else ""
    return tally.result(reason, otherwise="no read that is declared monotonic succeeded")
