"""Invariant: the cluster answers status queries. Otherwise it is useless even if its machines are healthy."""

from __future__ import annotations

from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, TimeLimit
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import faults_during
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impaired_times
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import UnansweredQuery
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict

#: If two status queries are further apart than this, nothing is known about the time between them.
_MAX_QUERY_GAP_NS = 30 * SECOND
#: The default failover budget, used for a topology without services.
_DEFAULT_BUDGET_S = 45.0


@invariant(
    "cluster answers",
    order=210,
    needs_status=True,
    violated_when=(
        "No member answered a status query for longer than the longest `failover_budget`, although a working member "
        "was left and reachable over SSH. The result is UNKNOWN if a member was unreachable."
    ),
)
def cluster_answers(history: History) -> CheckResult:
    """Check that status queries are answered within the longest ``failover_budget``, while a working member is left.

    A member that the harness could not reach does not count against the cluster.
    """
    tally, members, longest_s = Tally("cluster answers", manual_changes(history)), history.topology.cluster_nodes, 0.0
    all_down = impaired_times(history, lambda impact: (impact.lost | impact.left).issuperset(members))
    for queries in _silences(history):
        span = Span(max(queries[0].asked_ns or queries[0].t_ns, history.ready_ns), queries[-1].t_ns)
        span &= Span(max((down.end_ns for down in all_down & [span]), default=span.start_ns))
        longest_s = max(longest_s, span.seconds)
        slower_s = sum(record.impact.slower_s for record in faults_during(history, span))
        limit = TimeLimit(span.start_ns, status_timeout_s(history.topology), undecided_s=slower_s)
        unreachable = ", ".join(sorted({node for query in queries for node in query.unreachable}))
        reason = (
            f"no member reported the cluster's status {history.from_to(span)}, {span.seconds:.1f} s, budget "
            f"{limit.seconds:g} s: {', '.join(sorted({node for query in queries for node in query.nodes}))} could be "
            "reached and did not answer"
        )
        if unreachable and span.end_ns > limit.due_ns:
            tally.add(Verdict.UNKNOWN, span.start_ns, f"{reason}; {unreachable} could not be reached", *queries)
        else:
            tally.check_limit(history, limit, span.end_ns, reason, *queries, kind="no-status")
    if longest_s:
        return tally.result(f"the cluster reported its status within {longest_s:.1f} s")
    reason = "the cluster answered every status query" if history.has("state") else ""
    return tally.result(reason, otherwise="the cluster's status was not queried")


def status_timeout_s(topology: Topology) -> float:
    """Return for how many seconds a cluster may fail to report its status: the longest failover budget."""
    return max((service.failover_budget for service in topology.services.values()), default=_DEFAULT_BUDGET_S)


def _silences(history: History) -> list[list[UnansweredQuery]]:
    """Return the runs of consecutive status queries that no member answered."""
    silences: list[list[UnansweredQuery]] = []
    for before, query in pairwise([None, *history.events_of("state", "state.unknown")]):
        if isinstance(query, UnansweredQuery):
            if (
                not isinstance(before, UnansweredQuery)
                or (query.asked_ns or query.t_ns) - before.t_ns > _MAX_QUERY_GAP_NS
            ):
                silences.append([])
            silences[-1].append(query)
    return silences
