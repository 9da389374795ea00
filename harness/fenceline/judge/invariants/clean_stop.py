"""Invariant: the cluster stack stops cleanly on request. A rolling upgrade depends on that."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.judge.check_results import Tally, TimeLimit
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import FaultStage
from fenceline.model.impact import Impact
from fenceline.model.verdict import CheckResult


@invariant(
    "stack stops on request",
    order=215,
    violated_when=(
        "An administrator stopped the cluster stack on a member, and 90 s later it was still running, although no "
        "other fault was active and the member had not been fenced. The same applies to a shutdown that hangs, to a "
        "member that does not rejoin after an upgrade, and to a switchover that a stack without constraints refuses "
        "or does not carry out."
    ),
)
def stack_stops_on_request(history: History) -> CheckResult:
    """Check that the stack stops on request. A member on which a resource cannot stop must be fenced."""
    tally = Tally("stack stops on request", manual_changes(history))
    for record, given_up in ignored_commands(history):
        waited = Span(record.begin.t_ns, given_up.t_ns)
        reason = (
            f"{record.title}: requested at {history.at(waited.start_ns)}, the cluster had not done it "
            f"{waited.seconds:.1f} s later ({given_up.reason})"
        )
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
    """Yield each command of an administrator that was not carried out, with the event in which the harness gave up.

    If another fault was active or had just ended, or the user's own configuration may have longer timeouts, the cluster
    is not to blame. The run is then INVALID, because the fault was never confirmed.
    """
    if history.topology.stack.runs_own_configuration:
        return
    for record in fault_records(history):
        if record.unconfirmed and record.unconfirmed.was_ignored:
            causes = causes_of(history).during(Span(record.begin.t_ns, record.unconfirmed.t_ns))
            if all(cause.record is record or cause.impact == Impact() for cause in causes):
                yield record, record.unconfirmed
