"""Whether the cluster does what its administrator tells it: who can't stop it in order can't upgrade it either."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.causes import Causes, manual_change_spans
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.registry import invariant
from fenceline.model.impact import Impact
from fenceline.model.verdict import CheckResult


@invariant("stops when told", order=215,
         violated_when="an administrator had the cluster software of a member stop, and 90 s later it still ran, though no "
                "other fault was in force, and nobody had fenced the member for that")
def stops_when_told(history: History) -> CheckResult:
    """A cluster that is well stops in order when it is told to: what can't stop on a member gets that one fenced. Not
    judged where another fault was in force, or just over, nor of a cluster's own configuration, whose agents may have
    longer."""
    tally = Tally("stops when told", manual_change_spans(history))
    for record in left_undone(history):
        begin_ns, end_ns = record.begin.t_ns, record.given_up_ns or history.log_end_ns
        seconds = (end_ns - begin_ns) / SECOND
        # half of the time would do for a cluster that is well
        verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, seconds, seconds / 2)
        tally.add(verdict, begin_ns, f"{record.title}: told to at {history.at(begin_ns)}, the cluster had not done it "
                  f"{seconds:.1f} s later ({record.unconfirmed}){doubt}", record.begin)
    return tally.result("it did what it was told")


def left_undone(history: History) -> list[FaultRecord]:
    """The faults that were orders to the cluster which it did not carry out, though nothing kept it from that."""
    undone = [record for record in fault_records(history) if record.given_up_ns is not None]
    if not undone or history.topology.stack.runs_own_configuration:
        return []
    others = [cause for cause in Causes(history).faults if cause.impact != Impact()]
    return [record for record in undone if not any(
        cause.record.id != record.id and cause.begin_ns <= record.given_up_ns and cause.until_ns >= record.begin.t_ns
        for cause in others)]
