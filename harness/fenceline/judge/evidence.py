"""Whether the log can carry a verdict at all."""

from __future__ import annotations

from collections import Counter

from fenceline.core.clock import SECOND
from fenceline.judge.causes import Causes
from fenceline.judge.faultlog import ends_ns, fault_records, serves_clients, was_off
from fenceline.judge.findings import Tally
from fenceline.judge.healthy import healthy_cluster_fences_nobody
from fenceline.judge.history import OFF, ON, History
from fenceline.judge.orders import left_undone
from fenceline.judge.requests import requests_of, stalls
from fenceline.judge.starving import not_run
from fenceline.model.event import left_by_itself
from fenceline.model.verdict import CheckResult, Verdict

#: For so long (ns) the client may be kept from asking, whatever the budgets ...
STALL_NS = SECOND
#: ... and for so long at most. In between, what could be missed is short beside the budget that it would count against;
#: of an outage that is seen, the time in which nobody asked is a part of its error.
MOST_NS = 5 * SECOND
#: So long (ns) a client waits for an answer.
PATIENCE_NS = SECOND
#: A log whose last questions are older than this (ns) does not say how it ended.
TAIL_NS = 10 * SECOND
#: A guest that is heard so long (ns) after its power was cut was not off: its pipe is drained in an instant.
AFTERLIFE_NS = SECOND
#: An agent that was silent for so long (ns) at the end has left what its node held unknown.
SILENCE_NS = 10 * SECOND


def evidence(history: History) -> CheckResult:
    """The log is usable: nothing of the harness broke, the cluster was ready, every fault took effect (of those that
    chaos drew, at least one), so did what a topology's ``rc_local`` plants, clients asked without a pause and every
    member's agent was heard."""
    tally = Tally("evidence")
    shot = _shoots_itself(history)
    for event in history.kinds("broken"):
        if shot and event.data.get("awaited"):
            continue
        tally.add(Verdict.BROKEN, event.t_ns, f"{event.data.get('reason', 'no reason given')} "
                  f"(at {history.at(event.t_ns)})", event)
    for event in history.kinds("rc.failed"):
        tally.add(Verdict.INVALID, event.t_ns, f"a line of the rc_local of {event.node} failed: "
                  f"`{event.data['command']}` ended with status {event.data['status']}, so that what it was to do may "
                  "be missing. Where it may fail, write `|| true` after it", event)
    if not history.by_kind.get("scenario.end"):
        tally.add(Verdict.BROKEN, history.log_end_ns, "the log has no end: whoever wrote it was killed, or could not "
                  "write any more")
    if history.ready_ns() is None and not shot:
        tally.add(Verdict.INVALID, history.start_ns, "the cluster was never ready")
    _judge_faults(history, tally)
    _judge_chaos(history, tally)
    _judge_clients(history, tally)
    _judge_guests(history, tally)
    count = len(history.by_kind.get("reply", ()))
    return tally.finding(f"{len(history.events)} events, {count} of them answers to clients")


def _shoots_itself(history: History) -> bool:
    """Whether the cluster never was ready as a member of it was fenced again and again, though there was no fault and
    the host ran them all: that is the cluster's own doing, and "healthy cluster fences nobody" tells it."""
    if history.ready_ns() is not None or history.first_fault_ns() is not None:
        return False
    times = Counter(event.node for event in history.fenced() if not not_run(history, event.t_ns))
    return any(count > 1 for count in times.values())


def _judge_faults(history: History, tally: Tally) -> None:
    undone = left_undone(history)
    for record in fault_records(history):
        if record.confirmed_ns is not None and record.unconfirmed is None:
            end_ns = ends_ns(record)
            if end_ns is not None and record.healed_ns is None and end_ns > history.end_ns and not was_off(
                    history, record):
                tally.add(Verdict.UNKNOWN, history.end_ns, f"the log ends while {record.title} is in force, which "
                          f"lasts to {history.at(end_ns)}", record.begin)
            continue
        if record in undone:
            continue  # it took effect, and "stops when told" tells what became of it
        if record.begin.data.get("drawn"):
            continue  # its cost excuses as if it were in force: what it may have done is owed by nobody
        why = f": {record.unconfirmed}" if record.unconfirmed else ""
        tally.add(Verdict.INVALID, record.begin.t_ns, f"the fault {record.title}, begun at "
                  f"{history.at(record.begin.t_ns)}, was never confirmed{why}", record.begin)


def _judge_chaos(history: History, tally: Tally) -> None:
    """Of many faults some may find nothing to do; where none took effect, nothing was tried. A cluster that fell apart
    before the first one needed none."""
    for event in history.kinds("chaos"):
        drawn = [record for record in fault_records(history) if record.begin.data.get("drawn")]
        if (not any(record.confirmed_ns is not None for record in drawn)
                and healthy_cluster_fences_nobody(history).verdict is not Verdict.FAIL):
            tally.add(Verdict.INVALID, event.t_ns, f"of the {event.data.get('actions', 0)} actions of the chaos that "
                      f"began at {history.at(event.t_ns)} none was confirmed to take effect", event)


def _judge_clients(history: History, tally: Tally) -> None:
    budgets = [service.failover_budget for service in history.topology.services.values()]
    hidden_ns = min(max(STALL_NS, min(budgets, default=0.0) * SECOND / 4), MOST_NS)
    for event in history.kinds("observer.stall"):
        length_ns = float(event.data.get("seconds", 0)) * SECOND
        if length_ns > hidden_ns and event.t_ns <= history.end_ns:
            tally.add(Verdict.BROKEN, event.t_ns, f"the observer was stalled for {length_ns / SECOND:.1f} s until "
                      f"{history.at(event.t_ns)}", event)
    ready_ns = history.ready_ns() or history.start_ns
    for name, service in history.topology.services.items():
        if not serves_clients(service):
            continue
        requests = requests_of(history, name)
        if not requests:
            tally.add(Verdict.INVALID, history.start_ns, f"no client asked {name}: without load nothing is proven")
            continue
        together_ns = 0.0
        for begin_ns, length_ns in stalls(requests, STALL_NS):
            # what was asked last may still wait for its answer, and is not in the log
            length_ns = min(length_ns, history.log_end_ns - PATIENCE_NS - begin_ns)
            length_ns -= _left_out_ns(history, "services", name, begin_ns, begin_ns + length_ns)
            if length_ns <= STALL_NS or begin_ns + length_ns <= ready_ns:
                continue
            together_ns += length_ns
            if length_ns > hidden_ns:
                tally.add(Verdict.BROKEN, begin_ns, f"the observer was stalled for {length_ns / SECOND:.1f} s from "
                          f"{history.at(begin_ns)}: it did not ask {name}")
        if together_ns > service.failover_budget * SECOND:
            tally.add(Verdict.BROKEN, history.end_ns, f"the observer did not ask {name} for {together_ns / SECOND:.1f} "
                      f"s in all, which is more than its budget of {service.failover_budget:g} s")
        last_ns = max(request.t_ns for request in requests)
        if history.end_ns - last_ns > TAIL_NS:
            tally.add(Verdict.BROKEN, last_ns, f"the observer was stalled for {(history.end_ns - last_ns) / SECOND:.1f}"
                      f" s at the end: it asked {name} for the last time at {history.at(last_ns)}")
        first_ns = min(request.sent_ns for request in requests)
        fault_ns = history.first_fault_ns()
        if fault_ns is not None and first_ns > fault_ns:
            tally.add(Verdict.INVALID, fault_ns, f"no client asked {name} before the first fault, at "
                      f"{history.at(fault_ns)}")


def _judge_guests(history: History, tally: Tally) -> None:
    heard: dict[str, int] = {}
    for event in history.events:
        if event.source == "guest" and event.node is not None and event.t_ns <= history.end_ns:
            heard[event.node] = event.t_ns
    causes = Causes(history)
    for node in history.power:
        _judge_power(history, tally, node, causes)
    if history.by_kind.get("tick"):
        _judge_silences(history, tally, causes)
    for node in history.topology.cluster_nodes:
        if node not in heard:
            tally.add(Verdict.INVALID, history.start_ns, f"nothing was heard from the agent of {node}: what it held "
                      "is not known")
            continue
        running = next((interval for interval in history.power.get(node, ())
                        if interval.value == ON and interval.covers(history.end_ns)), None)
        # one that has not spoken since it was switched on is still booting, and holds nothing
        if running is not None and heard[node] >= running.start.latest_ns:
            silent_ns = history.end_ns - heard[node]
            if silent_ns > SILENCE_NS and history.by_kind.get("tick"):
                tally.add(Verdict.UNKNOWN, heard[node], f"the agent of {node} was silent for the last "
                          f"{silent_ns / SECOND:.1f} s, while its machine executed: what it held is not known")


def _judge_silences(history: History, tally: Tally, causes: Causes) -> None:
    """An agent that is not heard for long, though its machine executes, may have missed what came and went; unless a
    fault in force explains it."""
    last: dict[str, int] = {}
    for event in history.events:
        node = event.node
        if event.t_ns > history.end_ns or node not in history.topology.cluster_nodes:
            continue
        if event.kind.startswith("power."):
            last.pop(node, None)
        elif event.source == "guest":
            begin_ns = last.get(node, event.t_ns)
            if (event.t_ns - begin_ns > SILENCE_NS
                    and event.t_ns - begin_ns - _left_out_ns(history, "nodes", node, begin_ns, event.t_ns) > SILENCE_NS
                    and not any(causes.took(node, ns) for ns in (begin_ns + SECOND, event.t_ns))):
                tally.add(Verdict.UNKNOWN, begin_ns, f"the agent of {node} was silent for "
                          f"{(event.t_ns - begin_ns) / SECOND:.1f} s from {history.at(begin_ns)} on, while its machine "
                          "executed: what it held then is not known", event)
            last[node] = event.t_ns


def _left_out_ns(history: History, whose: str, name: str, begin_ns: int, end_ns: int) -> int:
    """For how long (ns) of that time ``name`` was heard, or asked, as it says of itself, though the log has little of
    it."""
    return sum(max(0, min(end_ns, event.t_ns) - max(begin_ns, event.data["since_ns"]))
               for event in history.by_kind.get("quiet", ()) if name in event.data[whose])


def _judge_power(history: History, tally: Tally, node: str, causes: Causes) -> None:
    """A machine that is off says nothing, and none dies unless a fault in force has to do with it. One that was told to
    reboot or shut down from inside did not die; unless it was to come up."""
    fault_ns, ready_ns = history.first_fault_ns(), history.ready_ns()
    for interval in history.power[node]:
        event = interval.start.event
        if interval.value != OFF or event is None:
            continue
        why = event.data.get("why")
        if (why == "crash" or (left_by_itself(event) and (ready_ns is None or event.t_ns < ready_ns))) and (
                event.t_ns <= history.end_ns and (fault_ns is None or event.t_ns < fault_ns)):
            tally.add(Verdict.BROKEN, event.t_ns, f"the machine {node} stopped by itself at "
                      f"{history.at(event.t_ns)}, before any fault", event)
        elif why in ("crash", "panic") and event.t_ns <= history.end_ns and not causes.took(node, event.t_ns):
            tally.add(Verdict.BROKEN, event.t_ns, f"the machine {node} stopped by itself at "
                      f"{history.at(event.t_ns)} ({why}), of which no fault is the cause", event)
        until_ns = history.log_end_ns if interval.end is None else interval.end.earliest_ns - 1
        spoke = next((other for other in history.between(event.t_ns + AFTERLIFE_NS + 1, until_ns)
                      if other.node == node and other.source == "guest"), None)
        if spoke is not None:
            tally.add(Verdict.BROKEN, spoke.t_ns, f"{node} was said to be off since {history.at(event.t_ns)}, but its "
                      f"agent spoke at {history.at(spoke.t_ns)}", event, spoke)
