"""Invariant: the cluster stack stops cleanly on request. A rolling upgrade depends on that."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Causes, manual_change_spans
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History
from fenceline.model.impact import Impact
from fenceline.model.verdict import CheckResult


@invariant(
    "stack stops on request",
    order=215,
    violated_when=(
        "An administrator stopped the cluster stack on a member, and 90 s later it was still running, although no "
        "other fault was active and the member had not been fenced."
    ),
)
def stack_stops_on_request(history: History) -> CheckResult:
    """Check that a healthy cluster's stack stops on request. A member on which a resource cannot stop must be fenced.

    The cluster is exempt if another fault was active or had just ended. So is a cluster that runs the user's
    configuration files instead of generated ones, because its resource agents may have longer timeouts.
    """
    tally = Tally("stack stops on request", manual_change_spans(history))
    for record in ignored_commands(history):
        begin_ns, end_ns = record.begin.t_ns, record.given_up_ns or history.log_end_ns
        seconds = (end_ns - begin_ns) / SECOND
        # ``seconds`` is how long the harness waited before it gave up. A healthy cluster needs at most half of that.
        verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, seconds, seconds / 2)
        tally.add(
            verdict,
            begin_ns,
            f"{record.title}: requested at {history.at(begin_ns)}, the cluster had not done it {seconds:.1f} s later "
            f"({record.unconfirmed}){doubt}",
            record.begin,
        )
    return tally.result("the cluster carried out every command")


def ignored_commands(history: History) -> list[FaultRecord]:
    """Return the administrative commands that the cluster did not carry out, although no other fault hindered it.

    The only command that is recorded as not carried out is a request to stop the stack.
    """
    given_up = [(record, record.given_up_ns) for record in fault_records(history) if record.given_up_ns is not None]
    if not given_up or history.topology.stack.runs_own_configuration:
        return []
    others = [cause for cause in Causes(history).faults if cause.impact != Impact()]
    return [
        record
        for record, given_up_ns in given_up
        if not any(
            cause.record.id != record.id and cause.begin_ns <= given_up_ns and cause.until_ns >= record.begin.t_ns
            for cause in others
        )
    ]
