"""The check that the event log is complete enough to support a verdict.

The evidence comes from the observer (the harness's client, which probes each service) and from an agent in each guest.
A gap in it gives BROKEN (the harness failed), INVALID (a precondition did not hold) or UNKNOWN, and never FAIL.
"""

from __future__ import annotations

from collections import Counter

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Causes
from fenceline.judge.exemptions.host_starvation import starvation_remark
from fenceline.judge.invariants.clean_stop import ignored_commands
from fenceline.judge.invariants.healthy_cluster import healthy_cluster_fences_nobody
from fenceline.judge.timeline.fault_records import (
    fault_records,
    scheduled_end_ns,
    serves_clients,
    targets_were_powered_off,
)
from fenceline.judge.timeline.history import OFF, ON, History
from fenceline.judge.timeline.requests import client_stalls, requests_of
from fenceline.model.event import is_self_shutdown
from fenceline.model.verdict import CheckResult, Verdict

#: A pause of the client's probes up to this length is always tolerated.
STALL_NS = SECOND
#: A longer pause than this is never tolerated. Between the two limits, a pause must be short compared with the smallest
#: failover budget. A pause within an observed outage adds to that outage's error bound.
MAX_STALL_NS = 5 * SECOND
#: How long a client waits for a reply.
REQUEST_TIMEOUT_NS = SECOND
#: If the last probe ended longer than this before the end, the log does not show the final state.
TAIL_NS = 10 * SECOND
#: A guest that reports this long after its power was cut was not off: buffered reports arrive sooner.
PIPE_DRAIN_NS = SECOND
#: If an agent is silent for longer than this, the resources on its node are unknown.
SILENCE_NS = 10 * SECOND


def check_evidence(history: History) -> CheckResult:
    """Check that the log is usable.

    The harness did not fail, and the cluster became ready. Every fault took effect (in a chaos episode, at least one
    did), and the topology's boot commands (``rc_local``) succeeded. The clients probed without a long pause, and every
    member's agent reported.
    """
    tally = Tally("evidence")
    is_fencing_loop = _is_in_fencing_loop(history)
    for event in history.events_of("broken"):
        if is_fencing_loop and event.data.get("awaited"):
            continue  # a wait for the cluster timed out, which the fencing loop explains
        tally.add(
            Verdict.BROKEN,
            event.t_ns,
            f"{event.data.get('reason', 'no reason given')} (at {history.at(event.t_ns)})",
            event,
        )
    for event in history.events_of("rc.failed"):
        tally.add(
            Verdict.INVALID,
            event.t_ns,
            f"a command in the rc_local of {event.node} failed: `{event.data['command']}` exited with status "
            f"{event.data['status']}, so its effect may be missing. If the command is allowed to fail, append `|| "
            "true`",
            event,
        )
    if not history.by_kind.get("scenario.end"):
        tally.add(
            Verdict.BROKEN,
            history.log_end_ns,
            "the log is incomplete: the harness was killed or could no longer write to it",
        )
    if history.ready_ns() is None and not is_fencing_loop:
        tally.add(Verdict.INVALID, history.start_ns, "the cluster was never ready")
    _judge_faults(history, tally)
    _judge_chaos(history, tally)
    _judge_clients(history, tally)
    _judge_guests(history, tally)
    count = len(history.by_kind.get("reply", ()))
    return tally.result(f"{len(history.events)} events, including {count} replies to clients")


def _is_in_fencing_loop(history: History) -> bool:
    """Return whether the cluster never became ready because it repeatedly fenced a member without any fault.

    Unless the host starved a member of CPU time, that is the cluster's own failure, which the invariant "healthy
    cluster fences nobody" reports.
    """
    if history.ready_ns() is not None or history.first_fault_ns() is not None:
        return False
    fencing_counts = Counter(
        event.node for event in history.fencing_events() if not starvation_remark(history, event.t_ns)
    )
    return any(count > 1 for count in fencing_counts.values())


def _judge_faults(history: History, tally: Tally) -> None:
    ignored = ignored_commands(history)
    for record in fault_records(history):
        if record.confirmed_ns is not None and record.unconfirmed is None:
            end_ns = scheduled_end_ns(record)
            is_cut_short = end_ns is not None and record.healed_ns is None and end_ns > history.end_ns
            if end_ns is not None and is_cut_short and not targets_were_powered_off(history, record):
                tally.add(
                    Verdict.UNKNOWN,
                    history.end_ns,
                    f"the log ends while {record.title} is still active; it lasts until {history.at(end_ns)}",
                    record.begin,
                )
            continue
        if record in ignored:
            continue  # it took effect, and the invariant "stack stops on request" reports the result
        if record.begin.data.get("drawn"):
            continue  # a fault that chaos generated may stay unconfirmed; _judge_chaos requires one confirmed fault
        detail = f": {record.unconfirmed}" if record.unconfirmed else ""
        tally.add(
            Verdict.INVALID,
            record.begin.t_ns,
            f"the fault {record.title}, begun at {history.at(record.begin.t_ns)}, was never confirmed{detail}",
            record.begin,
        )


def _judge_chaos(history: History, tally: Tally) -> None:
    """Require that at least one generated fault took effect, unless the cluster failed before the first fault."""
    for event in history.events_of("chaos"):
        generated = [record for record in fault_records(history) if record.begin.data.get("drawn")]
        if (
            not any(record.confirmed_ns is not None for record in generated)
            and healthy_cluster_fences_nobody(history).verdict is not Verdict.FAIL
        ):
            tally.add(
                Verdict.INVALID,
                event.t_ns,
                f"none of the {event.data.get('actions', 0)} actions of the chaos episode that began at "
                f"{history.at(event.t_ns)} was confirmed to take effect",
                event,
            )


def _judge_clients(history: History, tally: Tally) -> None:
    budgets = [service.failover_budget for service in history.topology.services.values()]
    tolerated_ns = min(max(STALL_NS, min(budgets, default=0.0) * SECOND / 4), MAX_STALL_NS)
    for event in history.events_of("observer.stall"):
        length_ns = float(event.data.get("seconds", 0)) * SECOND
        if length_ns > tolerated_ns and event.t_ns <= history.end_ns:
            tally.add(
                Verdict.BROKEN,
                event.t_ns,
                f"the observer was stalled for {length_ns / SECOND:.1f} s until {history.at(event.t_ns)}",
                event,
            )
    ready_ns = history.ready_ns() or history.start_ns
    for name, service in history.topology.services.items():
        if not serves_clients(service):
            continue
        requests = requests_of(history, name)
        if not requests:
            tally.add(Verdict.INVALID, history.start_ns, f"no client probed {name}: without load nothing is proven")
            continue
        total_ns = 0.0
        for begin_ns, length_ns in client_stalls(requests, STALL_NS):
            # The last request may still be waiting for its reply, and is then missing from the log.
            length_ns = min(length_ns, history.log_end_ns - REQUEST_TIMEOUT_NS - begin_ns)
            length_ns -= _thinned_ns(history, "services", name, begin_ns, begin_ns + length_ns)
            if length_ns <= STALL_NS or begin_ns + length_ns <= ready_ns:
                continue
            total_ns += length_ns
            if length_ns > tolerated_ns:
                tally.add(
                    Verdict.BROKEN,
                    begin_ns,
                    f"the observer was stalled for {length_ns / SECOND:.1f} s from {history.at(begin_ns)}: it did "
                    f"not probe {name}",
                )
        if total_ns > service.failover_budget * SECOND:
            tally.add(
                Verdict.BROKEN,
                history.end_ns,
                f"the observer did not probe {name} for {total_ns / SECOND:.1f} s in total, which is more than the "
                f"budget of {service.failover_budget:g} s",
            )
        last_ns = max(request.t_ns for request in requests)
        if history.end_ns - last_ns > TAIL_NS:
            tally.add(
                Verdict.BROKEN,
                last_ns,
                f"the observer was stalled for {(history.end_ns - last_ns) / SECOND:.1f} s at the end: it last "
                f"probed {name} at {history.at(last_ns)}",
            )
        first_ns = min(request.sent_ns for request in requests)
        fault_ns = history.first_fault_ns()
        if fault_ns is not None and first_ns > fault_ns:
            tally.add(
                Verdict.INVALID, fault_ns, f"no client probed {name} before the first fault, at {history.at(fault_ns)}"
            )


def _judge_guests(history: History, tally: Tally) -> None:
    last_heard_ns: dict[str, int] = {}
    for event in history.events:
        if event.source == "guest" and event.node is not None and event.t_ns <= history.end_ns:
            last_heard_ns[event.node] = event.t_ns
    causes = Causes(history)
    for node in history.power:
        _judge_power(history, tally, node, causes)
    if history.by_kind.get("tick"):  # a tick is an agent's periodic sign of life
        _judge_silences(history, tally, causes)
    for node in history.topology.cluster_nodes:
        if node not in last_heard_ns:
            tally.add(
                Verdict.INVALID,
                history.start_ns,
                f"nothing was heard from the agent of {node}: its resources are unknown",
            )
            continue
        running = next(
            (
                interval
                for interval in history.power.get(node, ())
                if interval.value == ON and interval.covers(history.end_ns)
            ),
            None,
        )
        # A node that has not reported since power-on is still booting, and holds nothing.
        if running is not None and last_heard_ns[node] >= running.start.latest_ns:
            silent_ns = history.end_ns - last_heard_ns[node]
            if silent_ns > SILENCE_NS and history.by_kind.get("tick"):
                tally.add(
                    Verdict.UNKNOWN,
                    last_heard_ns[node],
                    f"the agent of {node} was silent for the last {silent_ns / SECOND:.1f} s while its machine was "
                    "running: its resources are unknown",
                )


def _judge_silences(history: History, tally: Tally, causes: Causes) -> None:
    """Report long silences of an agent on a running machine, unless an active fault explains them.

    Resources may have started and stopped unobserved during such a silence.
    """
    last_heard_ns: dict[str, int] = {}
    for event in history.events:
        node = event.node
        if event.t_ns > history.end_ns or node not in history.topology.cluster_nodes:
            continue
        if event.kind.startswith("power."):
            last_heard_ns.pop(node, None)
        elif event.source == "guest":
            begin_ns = last_heard_ns.get(node, event.t_ns)
            silent_ns = event.t_ns - begin_ns
            if (
                silent_ns > SILENCE_NS
                and silent_ns - _thinned_ns(history, "nodes", node, begin_ns, event.t_ns) > SILENCE_NS
                and not any(causes.explains_stop(node, ns) for ns in (begin_ns + SECOND, event.t_ns))
            ):
                tally.add(
                    Verdict.UNKNOWN,
                    begin_ns,
                    f"the agent of {node} was silent for {(event.t_ns - begin_ns) / SECOND:.1f} s from "
                    f"{history.at(begin_ns)} while its machine was running: its resources at that time are unknown",
                    event,
                )
            last_heard_ns[node] = event.t_ns


def _thinned_ns(history: History, category: str, name: str, begin_ns: int, end_ns: int) -> int:
    """Return how much of the span was thinned out of the log while ``name`` was reporting or being probed.

    A long log drops repetitive events, and records a ``quiet`` event in their place. ``category`` is "nodes" or
    "services", a key of that event.
    """
    return sum(
        max(0, min(end_ns, event.t_ns) - max(begin_ns, event.data["since_ns"]))
        for event in history.by_kind.get("quiet", ())
        if name in event.data[category]
    )


def _judge_power(history: History, tally: Tally, node: str, causes: Causes) -> None:
    """Check that a machine is silent while it is off, and that it crashes only because of an active fault.

    A reboot or shutdown from inside the guest is not a crash, unless it happens before the cluster is ready.
    """
    fault_ns, ready_ns = history.first_fault_ns(), history.ready_ns()
    for interval in history.power[node]:
        event = interval.start.event
        if interval.value != OFF or event is None:
            continue
        why = event.data.get("why")
        is_before_ready = ready_ns is None or event.t_ns < ready_ns
        is_before_faults = event.t_ns <= history.end_ns and (fault_ns is None or event.t_ns < fault_ns)
        has_crashed = why == "crash" or (is_self_shutdown(event) and is_before_ready)
        if has_crashed and is_before_faults:
            tally.add(
                Verdict.BROKEN,
                event.t_ns,
                f"the machine {node} stopped by itself at {history.at(event.t_ns)}, before any fault",
                event,
            )
        elif why in ("crash", "panic") and event.t_ns <= history.end_ns and not causes.explains_stop(node, event.t_ns):
            tally.add(
                Verdict.BROKEN,
                event.t_ns,
                f"the machine {node} stopped by itself at {history.at(event.t_ns)} ({why}), and no fault explains that",
                event,
            )
        until_ns = history.log_end_ns if interval.end is None else interval.end.earliest_ns - 1
        late_event = next(
            (
                other
                for other in history.between(event.t_ns + PIPE_DRAIN_NS + 1, until_ns)
                if other.node == node and other.source == "guest"
            ),
            None,
        )
        if late_event is not None:
            tally.add(
                Verdict.BROKEN,
                late_event.t_ns,
                f"{node} was reported off since {history.at(event.t_ns)}, but its agent sent an event at "
                f"{history.at(late_event.t_ns)}",
                event,
                late_event,
            )
