"""Invariant: the cluster stack stops cleanly on request. A rolling upgrade depends on that."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.judge.check_results import Tally, TimeLimit
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import FaultStage
from fenceline.model.impact import Impact
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "stack stops on request",
    order=215,
    violated_when=(
        "An administrator stopped the cluster stack on a member, and 90 s later it was still running, although no "
        "other fault was active and the member had not been fenced. The same applies to a shutdown that hangs, to a "
        "member that does not rejoin after an upgrade, and to a switchover or a standby that a stack without "
        "constraints accepts and does not complete. The result is UNKNOWN if another fault was active, or if your own "
        "configuration may allow more time; a generated action is then not judged. A command that the cluster refuses "
        "makes the run INVALID."
    ),
)
def stack_stops_on_request(history: History) -> CheckResult:
    """Check that the stack stops on request. A member on which a resource cannot stop must be fenced."""
    tally = Tally("stack stops on request")
    for record, given_up in ignored_commands(history):
        waited = Span(record.begin.t_ns, given_up.t_ns)
        reason = (
            f"{record.title}: requested at {history.at(waited.start_ns)}, the cluster had not done it "
            f"{waited.seconds:.1f} s later ({given_up.reason})"
        )
        if doubt := _doubt(history, record, waited):
            if not record.begin.is_generated:  # a schedule also asks for what its other faults make impossible
                tally.add(Verdict.UNKNOWN, waited, f"{reason}, but {doubt}", record.begin)
            continue
        # A healthy cluster needs at most half of the time for which the harness waits.
        tally.check_limit(
            history,
            TimeLimit(waited.start_ns, waited.seconds / 2),
            waited.end_ns,
            reason,
            record.begin,
            kind="command-ignored",
            nodes=tuple(record.begin.targets),
        )
    was_requested = any(record.impact.left and record.confirmed_ns for record in fault_records(history))
    return tally.result(
        "every requested stop was carried out" if was_requested else "", otherwise="no stop was requested"
    )


def ignored_commands(history: History) -> Iterator[tuple[FaultRecord, FaultStage]]:
    """Yield each command that the cluster accepted and did not complete, and when the harness gave up."""
    for record in fault_records(history):
        if record.unconfirmed and record.unconfirmed.was_ignored:
            yield record, record.unconfirmed


def _doubt(history: History, record: FaultRecord, waited: Span) -> str:
    """Return why the cluster may not be to blame, or "". A step's shell command only sets up what is tested."""
    if history.topology.stack.runs_own_configuration:
        return "the cluster's own configuration may allow more time"
    for cause in causes_of(history).during(waited):
        is_other_fault = cause.record is not record and cause.record.begin.fault != COMMAND
        if is_other_fault and cause.impact != Impact():
            return f"{cause.title} may have hindered it"
    return ""
