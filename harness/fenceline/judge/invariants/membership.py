"""Invariants: the membership settles, and the cluster answers status queries.

A new membership forms when a node leaves or joins. A membership that keeps re-forming without a new cause prevents the
cluster from deciding anything. A cluster that does not answer its own tools is useless even if its machines are
healthy.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice, pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Cause, Causes, Split, manual_change_spans
from fenceline.judge.exemptions.host_load import host_delay_s
from fenceline.judge.exemptions.host_starvation import starvation_remark
from fenceline.judge.exemptions.survivability import connected_partitions
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, slowdown
from fenceline.judge.timeline.impairment import impairment_timeline
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict

#: The number of rounds (token loss plus consensus) that one cause may trigger: the others see a node leave, that node
#: sees itself alone, they merge, and one of these rounds fails and is repeated.
_ROUNDS = 5
#: This many consecutive memberships without a cause are a violation.
_MIN_BURST_LENGTH = 3
#: If two status queries are further apart than this, nothing is known about the time between them.
_MAX_QUERY_GAP_NS = 30 * SECOND
#: The default failover budget, used for a topology without services.
_DEFAULT_BUDGET_S = 45.0


@invariant(
    "membership settles",
    order=200,
    step_text="the membership settled",
    needs=("quorum",),
    violated_when=(
        "The membership kept changing without a cause: three or more memberships formed in a row, or a running node "
        "stayed excluded for longer than the settling time. The settling time is five times the sum of Corosync's "
        "`token` and `consensus` (Heartbeat: `deadtime` and `keepalive`), counted from the last fault, healing, or "
        "change of a machine, cluster stack or link. Active faults extend it by the delay that they declare. Nothing "
        "is required while links are lossy or flapping."
    ),
)
def membership_settles(history: History) -> CheckResult:
    """Check that the membership is stable within ``_ROUNDS`` membership rounds after each cause.

    A cause is a fault, its healing, or a machine, cluster stack or link going down or up. The delay that active faults
    declare is added. The invariant is not required during a fault that makes the membership unstable.
    """
    tally = Tally("membership settles")
    round_s = history.topology.stack.forming_s
    if round_s is None:
        return tally.result(f"{history.topology.stack.kind} has no membership")
    allowed_ns = round(_ROUNDS * round_s * SECOND * slowdown(history))
    cause_spans, causes = _cause_spans(history), Causes(history)
    formed = 0
    for node in history.topology.cluster_nodes:
        changes = _membership_changes(history, node)
        formed = max(formed, len(changes))
        unexplained = [event for event in changes if _is_unexplained(event, cause_spans, allowed_ns)]
        _judge_exclusions(history, tally, node, changes, unexplained, allowed_ns, causes)
        for burst in _bursts(unexplained, allowed_ns):
            if len(burst) < _MIN_BURST_LENGTH:
                continue
            doubt = _host_delay_remark(history, burst)
            period_s = (burst[-1].t_ns - burst[0].t_ns) / SECOND / (len(burst) - 1)
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                burst[0].t_ns,
                f"{node} had {len(burst)} new memberships from {history.at(burst[0].t_ns)} to "
                f"{history.at(burst[-1].t_ns)}, one every {period_s:.1f} s, without a new cause: they had to settle "
                f"within {allowed_ns / SECOND:g} s{doubt}",
                *burst,
            )
    return tally.result(f"at most {formed} memberships were formed, the last ones for a cause")


def _judge_exclusions(
    history: History,
    tally: Tally,
    node: str,
    changes: list[Event],
    unexplained: list[Event],
    allowed_ns: int,
    causes: Causes,
) -> None:
    """Check that ``node`` does not exclude a running member without a cause for longer than the settling time.

    A glitch is over by then, and a lost node should have been fenced. If the final recovery check (the event ``whole``)
    failed, the recovery invariant reports that, and this check ends where the run began to heal its remaining faults.
    """
    checked_until_ns = next(
        (
            event.t_ns
            for event in history.events_of("healing")
            if any(recovery.data.get("problems") for recovery in history.events_of("whole"))
        ),
        history.log_end_ns,
    )
    views = [event for event in history.by_kind.get("quorum", ()) if event.node == node]
    # By identity, because comparing thousands of events by value takes half a minute.
    indexes = {id(event): index for index, event in enumerate(views)}
    for event in changes:
        index = indexes[id(event)]
        before = views[index - 1]
        for gone in sorted(set(before.data["members"]) - set(event.data["members"]) - {node}):
            back = next(
                (
                    view
                    for view in islice(views, index + 1, None)
                    if view.t_ns > event.t_ns and gone in (view.data.get("members") or ())
                ),
                history.events[-1],
            )
            since_ns = _unexplained_since_ns(
                history, causes, (node, gone), event, min(back.t_ns, checked_until_ns), allowed_ns, event in unexplained
            )
            if since_ns is None:
                continue
            doubt = starvation_remark(history, event.t_ns) or _host_delay_remark(history, [event, back])
            since = "" if since_ns == event.t_ns else f" since {history.at(since_ns)}"
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                event.t_ns,
                f"{node} excluded {gone}, which kept running, from {history.at(event.t_ns)} to "
                f"{history.at(back.t_ns)}, without a cause{since}{doubt}",
                event,
            )


def _unexplained_since_ns(
    history: History,
    faults: Causes,
    pair: tuple[str, str],
    exclusion: Event,
    end_ns: int,
    allowed_ns: int,
    began_unexplained: bool,
) -> int | None:
    """Return since when the first node of ``pair`` excluded the second without a cause, for longer than allowed.

    That is the time of ``exclusion`` if ``began_unexplained`` is set, or else the end of a cause. Return None if there
    is no such time, or if one of the nodes went off first and has to rejoin.
    """
    off_ns = min(
        (
            event.t_ns
            for event in history.by_kind.get("power.off", ())
            if event.node in pair and event.t_ns >= exclusion.t_ns
        ),
        default=end_ns,
    )
    causes: tuple[Cause | Split, ...] = (*faults.faults, *faults.splits)
    ends = sorted(
        {cause.until_ns + 1 for cause in causes}
        | {back_ns + faults.reaction_ns + 1 for node in pair for _, back_ns in faults.downtime.get(node, ())}
    )
    for ns in (*([exclusion.t_ns] if began_unexplained else []), *ends):
        if (
            exclusion.t_ns <= ns < min(end_ns, off_ns) - allowed_ns
            and _may_hear(history, faults, pair, ns)
            and all(
                history.ran_throughout(node, ns, ns + allowed_ns) and not faults.explains_stop(node, ns)
                for node in pair
            )
        ):
            return ns
    return None


def _may_hear(history: History, faults: Causes, pair: tuple[str, str], ns: int) -> bool:
    """Return whether the faults active at ``ns`` leave ``pair`` a network on which they hear each other."""
    unheard = frozenset(link for cause in faults.active_at(ns) for link in cause.impact.dead_links)
    return any(
        partition.issuperset(pair) for partition in connected_partitions(history.topology, Impact(dead_links=unheard))
    )


def _membership_changes(history: History, node: str) -> list[Event]:
    """Return the events in which ``node`` saw a new membership, except for the start and stop of its stack."""
    changes = []
    for before, current in pairwise(event for event in history.by_kind.get("quorum", ()) if event.node == node):
        if before.data.get("members") and current.data.get("members") and _membership(before) != _membership(current):
            changes.append(current)
    return changes


def _membership(event: Event) -> tuple[object, ...]:
    return event.data.get("ring"), *sorted(event.data["members"])


def _cause_spans(history: History) -> list[tuple[int, int]]:
    """Return the (start, end) of everything that may change the membership. The settling time follows each end."""
    spans = [(history.start_ns, history.ready_ns() or history.start_ns)]
    spans += [
        (event.t_ns - event.late_ns, event.t_ns)
        for event in history.events_of(
            "power.on",
            "power.off",
            "power.paused",
            "power.resumed",
            "link.down",
            "link.up",
            "agent.start",
            "fault.begin",
            "fault.injected",
            "fault.confirmed",
            "fault.healed",
            "fault.unhealed",
        )
    ]
    for record in fault_records(history):
        impact = record.impact
        begin_ns, healed_ns = record.begin.t_ns, record.ended_ns or history.log_end_ns
        if impact.unstable_membership or impact.lossy_links:
            spans.append((begin_ns, healed_ns + round(impact.slower_s * SECOND)))
        else:
            spans += [(at_ns, at_ns + round(impact.slower_s * SECOND)) for at_ns in (begin_ns, healed_ns)]
    for node in history.topology.cluster_nodes:
        views = [event for event in history.by_kind.get("quorum", ()) if event.node == node]
        spans += [
            (current.t_ns - current.late_ns, current.t_ns)
            for before, current in pairwise(views)
            if bool(before.data.get("members")) != bool(current.data.get("members"))
        ]
    return spans


def _is_unexplained(event: Event, causes: Iterable[tuple[int, int]], allowed_ns: int) -> bool:
    early_ns = event.t_ns - event.late_ns
    return not any(begin_ns <= event.t_ns and early_ns <= until_ns + allowed_ns for begin_ns, until_ns in causes)


def _bursts(events: list[Event], gap_ns: int) -> list[list[Event]]:
    """Group ``events`` into bursts in which neighbours are at most ``gap_ns`` apart."""
    bursts: list[list[Event]] = []
    for event in events:
        if bursts and event.t_ns - bursts[-1][-1].t_ns <= gap_ns:
            bursts[-1].append(event)
        else:
            bursts.append([event])
    return bursts


def _host_delay_remark(history: History, burst: list[Event]) -> str:
    """Return a suffix for the message if members waited so long for a host CPU that they may lose the token, or ""."""
    delay_s = host_delay_s(history.events_of("host.waited"), burst[0].t_ns, burst[-1].t_ns)
    if 2 * delay_s * SECOND >= burst[-1].t_ns - burst[0].t_ns:
        return f"; but machines waited {delay_s:.1f} s for a host CPU"
    return ""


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
    tally = Tally("cluster answers", manual_change_spans(history))
    ready_ns = history.ready_ns() or history.start_ns
    budget_s = status_timeout_s(history.topology) * slowdown(history)
    longest_s = 0.0
    for silence in _silences(history):
        begin_ns = max(int(silence[0].data.get("asked_ns", silence[0].t_ns)), ready_ns)
        begin_ns = max(begin_ns, _all_down_until_ns(history, begin_ns, silence[-1].t_ns))
        seconds = (silence[-1].t_ns - begin_ns) / SECOND
        longest_s = max(longest_s, seconds)
        allowed_s = budget_s + sum(
            record.impact.slower_s
            for record in fault_records(history)
            if record.begin.t_ns <= silence[-1].t_ns and (record.ended_ns or history.log_end_ns) >= begin_ns
        )
        if seconds <= allowed_s:
            continue
        delay_s = host_delay_s(history.events_of("host.waited"), begin_ns, silence[-1].t_ns)
        unreachable = sorted({node for event in silence for node in event.data.get("unreachable", ())})
        queried = sorted({node for event in silence for node in event.data.get("nodes", ())})
        doubt = f"; {', '.join(unreachable)} could not be reached" if unreachable else ""
        if seconds - delay_s <= allowed_s:
            doubt += f"; but machines waited {delay_s:.1f} s for a host CPU"
        tally.add(
            Verdict.UNKNOWN if doubt else Verdict.FAIL,
            begin_ns,
            f"no member reported the cluster's status from {history.at(begin_ns)} to {history.at(silence[-1].t_ns)}, "
            f"{seconds:.1f} s, budget {allowed_s:g} s: {', '.join(queried)} could be reached and did not "
            f"answer{doubt}",
            *silence,
        )
    return tally.result(
        f"the cluster reported its status within {longest_s:.1f} s"
        if longest_s > 0
        else "the cluster answered every status query"
    )


def status_timeout_s(topology: Topology) -> float:
    """Return for how many seconds a cluster may fail to report its status: the longest failover budget."""
    return max((service.failover_budget for service in topology.services.values()), default=_DEFAULT_BUDGET_S)


def _silences(history: History) -> list[list[Event]]:
    """Return the runs of consecutive status queries that no member answered."""
    silences: list[list[Event]] = []
    is_open = False
    for event in history.events_of("state", "state.unknown"):
        if event.kind == "state":
            is_open = False
        elif is_open and int(event.data.get("asked_ns", event.t_ns)) - silences[-1][-1].t_ns <= _MAX_QUERY_GAP_NS:
            silences[-1].append(event)
        else:
            silences.append([event])
            is_open = True
    return silences


def _all_down_until_ns(history: History, begin_ns: int, end_ns: int) -> int:
    """Return the last time within the span at which all members were down or had left, or 0 if there was none."""
    members = set(history.topology.cluster_nodes)
    until_ns = 0
    timeline = impairment_timeline(history)
    for (at_ns, impairment), following in zip(timeline, [*timeline[1:], None], strict=True):
        ended_ns = end_ns if following is None else following[0]
        if members <= impairment.impact.lost | impairment.impact.left and at_ns <= end_ns and ended_ns > begin_ns:
            until_ns = min(ended_ns, end_ns)
    return until_ns
