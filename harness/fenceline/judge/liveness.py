"""Whether the services were back when they had to be."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, replace

from fenceline.core.clock import SECOND
from fenceline.judge.agreed import expected_outages, owed
from fenceline.judge.causeless import judge_causes, judge_each_node
from fenceline.judge.causes import Causes
from fenceline.judge.exemptions.survivability import affects_service, legitimate_victims, exemption_reason, spans_nodes
from fenceline.judge.exemptions.survivability import surviving_partitions as quorate_parts
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.timeline.fault_records import fault_records, serves_clients
from fenceline.judge.check_results import TRUSTED_LATE_NS, Tally
from fenceline.judge.timeline.history import OFF, ON, History
from fenceline.judge.exemptions.host_load import NEGLIGIBLE_S, host_delay_s
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline, impairments_during
from fenceline.judge.losses import fenced_by_word
from fenceline.judge.timeline.outages import exceeds_client_outages, outages, write_outages
from fenceline.judge.partly import judge_partly
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.requests import LONG_GAP_NS, availability_requests
from fenceline.judge.timeline.ownership import first_owned_ns, interruptions, ownership_keys, was_interrupted
from fenceline.model import common_impacts
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Outage, Verdict

#: A service whose last answer is older than this (ns) at the end is not known to answer.
_FRESH_NS = 2 * SECOND
#: An outage is waited for so much (ns) longer than its budget, that no error leaves open whether it was kept.
BEYOND_NS = SECOND // 2


@invariant("liveness at the end", order=230,
         violated_when="an outage that the faults in force did not excuse was longer than the service's "
                "`failover_budget` (and what the faults say that things take longer), or those after one fault "
                "were so together; or it was longer than 2 s, or several were so together, and there was no fault that "
                "they came of. So is it where a service answered, and acknowledged none of the records that it was "
                "sent. It is away, too, while no node has all its parts, whether clients ask for those or not, and so "
                "is, for some, one that fails a part of what it is asked all the time")
def liveness(history: History) -> CheckResult:
    """Every outage was within its service's ``failover_budget``, and what the faults in force then say that things take
    longer, and so was every time without an acknowledged record; and every service answered at the end. Unless too
    little was left to run it (then it is not demanded, and the reason says so), or the scenario expects the outage,
    from the first fault until the cluster is whole again.

    A service that nothing could run for a while must be back, once that is over, within the time that forming the
    cluster may take plus the budget. The outages between one fault (or the healing of one) and the next keep within one
    budget together; one that costs nothing begins nothing new.
    """
    tally = Tally("liveness at the end")
    found, without_record, without_part = outages(history), write_outages(history), apart(history)
    expected = expected_outages(history)
    when, causes = impairment_timeline(history), Causes(history)
    notes = []
    for name, service in history.topology.services.items():
        if not serves_clients(service):
            notes += _judge_unasked(history, tally, name, without_part, when)
            continue
        mine = owed(history, (outage for outage in found if outage.service == name))
        if name in expected:
            notes.append(f"the outage of {name} is expected" + (f" ({expected[name]})" if expected[name] else ""))
            if not mine:
                continue
        excuses = [excuse for outage in mine if (excuse := _judge_outage(history, tally, outage, when))]
        notes += [f"{name} is not demanded: {excuse}" for excuse in dict.fromkeys(excuses)]
        _judge_together(history, tally, mine, when)
        judge_causes(history, tally, mine, causes, when, slowdown(history))
        for outage in owed(history, (outage for outage in without_record if outage.service == name)):
            _judge_outage(history, tally, outage, when, "acknowledged no record")
        for outage in owed(history, (outage for outage in without_part if outage.service == name)):
            _judge_outage(history, tally, outage, when, "was whole on no node")
        if service.active == "all" and name not in expected:
            judge_each_node(history, tally, name, causes, slowdown(history))
        if name not in expected:
            judge_partly(history, tally, name, when, slowdown(history))
        _judge_last(history, tally, name)
        longest = max((outage.seconds for outage in mine), default=None)
        if longest is None:
            notes.append(f"{name} had no outage")
        elif not excuses:
            notes.append(f"{name} was back within {longest:.3f} s, budget {service.failover_budget:g} s")
    return tally.result("; ".join(notes) or "there is no service that clients could ask")


def apart(history: History) -> list[Outage]:
    """The times in which no node had all parts of a service, since the cluster was ready: the outages of one that no
    client can ask (a file system and an address, and a daemon that the cluster does not start). Of another one those in
    which its clients were answered, and a node was seen to have a part only: they ask at one of several addresses."""
    found = []
    for name, service in history.topology.services.items():
        if service.active != "one" or not ownership_keys(history, name):
            continue
        ready_ns, since_ns = history.ready_ns() or history.start_ns, first_owned_ns(history, name)
        lacking = [(ready_ns, since_ns, None, None)] if since_ns != ready_ns else []
        lacking += [(one.begin_ns, one.end_ns, one.old_owner, one.new_owner) for one in interruptions(history, name)]
        for begin_ns, until_ns, old, new in lacking:
            end_ns = history.end_ns if until_ns is None else until_ns
            outage = Outage(name, begin_ns, until_ns, (end_ns - begin_ns) / SECOND, 2 * TRUSTED_LATE_NS / SECOND,
                            owner_before=old, owner_after=new)
            if begin_ns < end_ns and (not serves_clients(service) or (
                    exceeds_client_outages(history, outage) and _is_there_in_part(history, name, end_ns))):
                found.append(outage)
    return found


def _is_there_in_part(history: History, name: str, end_ns: int) -> bool:
    """Whether a node had a part of the service ``name`` until ``end_ns``, so that it is known what it lacked."""
    return any(held.start.latest_ns < end_ns and (held.end is None or held.end.latest_ns >= end_ns)
               and history.power_at(held.node, end_ns - 1) == ON
               for key in ownership_keys(history, name) for held in history.facts.get(key, ()))


def _judge_unasked(history: History, tally: Tally, name: str, found: list[Outage],
                   when: list[tuple[int, Impairment]]) -> list[str]:
    """Judges those of ``found`` that are of the service ``name``; returns what is to be said of them."""
    mine = owed(history, (outage for outage in found if outage.service == name))
    excuses = [excuse for outage in mine if (excuse := _judge_outage(history, tally, outage, when, "was on no node"))]
    if excuses:
        return [f"{name} is not demanded: {excuse}" for excuse in dict.fromkeys(excuses)]
    return [f"{name}, which no client can ask, was on a node again within {max(outage.seconds for outage in mine):.3f} "
            f"s, budget {history.topology.services[name].failover_budget:g} s"] if mine else []


def _judge_outage(history: History, tally: Tally, outage: Outage, when: list[tuple[int, Impairment]],
                  lacked: str = "did not answer") -> str | None:
    """Judges one outage, in which the service ``lacked`` what it owes; returns why it is not demanded to have been
    short, if so."""
    end_ns = outage.end_ns or history.end_ns
    stretches = list(_stretches(history, outage, end_ns, when))
    excuse = next((why for _, _, why in stretches if why), None)
    for index, (begin_ns, until_ns, why) in enumerate(stretches):
        if why:
            continue
        last = index == len(stretches) - 1
        limit_s = _limit_s(history, outage, begin_ns if index else None, when)
        _judge_stretch(history, tally, outage, begin_ns, until_ns, limit_s, last, lacked)
    return excuse


def due_ns(history: History, outage: Outage, when: list[tuple[int, Impairment]]) -> int | None:
    """By when (ns) an ``outage`` that goes on has used its budget up, beyond any error; None while it is excused."""
    stretches = list(_stretches(history, outage, outage.end_ns or history.end_ns, when))
    begin_ns, _, why = stretches[-1]
    if why:
        return None
    limit_s = _limit_s(history, outage, begin_ns if len(stretches) > 1 else None, when)
    return begin_ns + round((limit_s + outage.plus_minus) * SECOND) + BEYOND_NS


def _limit_s(history: History, outage: Outage, excused_ns: int | None, when: list[tuple[int, Impairment]]) -> float:
    """How long (s) a stretch of ``outage`` may last: what was excused before, until ``excused_ns``, has to come up
    anew."""
    budget_s = (history.topology.services[outage.service].failover_budget
                + _slower_s(outage, outage.end_ns or history.end_ns, when))
    return budget_s if excused_ns is None else budget_s + _recovery_s(history, outage, excused_ns, when)


def slowdown(history: History) -> float:
    """How much slower than real ones the scenario's machines are."""
    return next((float(event.data.get("slowdown", 1)) for event in history.events_of("ready")), 1.0)


def _not_fenced(history: History, outage: Outage, until_ns: int) -> str:
    """Words for a cluster that missed the node which had the service, and waits for its fencing; empty where it does
    not."""
    topology, node = history.topology, outage.owner_before
    if topology.fencing.method == "none" or node not in topology.service_nodes:
        return ""
    is_missed = any(event.node != node and event.data.get("quorate") and node not in (event.data.get("members") or ())
                    and outage.start_ns <= event.t_ns <= until_ns for event in history.by_kind.get("quorum", ()))
    is_fenced, refused = fenced_by_word(history, node, outage.start_ns, until_ns)
    return f"; {node}, which had it, was missed and never fenced{refused}" if is_missed and not is_fenced else ""


def _judge_stretch(history: History, tally: Tally, outage: Outage, begin_ns: int, until_ns: int, limit_s: float,
                   last: bool, lacked: str) -> None:
    seconds = (until_ns - begin_ns) / SECOND
    is_open = outage.end_ns is None and last
    begun = f"{outage.service} {lacked} from {history.at(begin_ns)}"
    until = "to the end" if is_open else f"to {history.at(until_ns)}"
    took_s = host_delay_s(history.events_of("host.waited"), begin_ns, until_ns)
    if seconds - outage.plus_minus - took_s > limit_s:
        host = f"; the host took {took_s:.1f} s of them" if took_s >= NEGLIGIBLE_S else ""
        tally.add(Verdict.FAIL, begin_ns, f"{begun} {until}: {seconds:.3f} s, budget {limit_s:g} s{host}"
                                          f"{_not_fenced(history, outage, until_ns)}")
    elif seconds - outage.plus_minus > limit_s:
        tally.add(Verdict.UNKNOWN, begin_ns, f"{begun} {until}: {seconds:.3f} s, budget {limit_s:g} s; but for "
                  f"{took_s:.1f} s of them machines that had something to do waited for a CPU of the host")
    elif is_open:
        tally.add(Verdict.UNKNOWN, begin_ns, f"{begun} to the end; the log ends after {seconds:.3f} s, before its "
                  f"budget of {limit_s:g} s was used up")
    elif seconds > limit_s:
        tally.add(Verdict.UNKNOWN, begin_ns, f"{begun} for {seconds:.3f} s, budget {limit_s:g} s, which the error of "
                  f"{outage.plus_minus:.3f} s leaves open")


def _judge_together(history: History, tally: Tally, mine: list[Outage], when: list[tuple[int, Impairment]]) -> None:
    """Several outages of a service in the wake of one fault are one loss for its clients, each within the budget or
    not."""
    harmless = {record.id for record in fault_records(history) if record.impact == Impact()}
    begun = sorted({event.t_ns for event in history.events_of("fault.begin", "fault.healed")
                    if str(event.data.get("id")) not in harmless})
    incidents: dict[int, list[Outage]] = defaultdict(list)
    for outage in mine:
        end_ns = outage.end_ns or history.end_ns
        if not any(why for _, _, why in _stretches(history, outage, end_ns, when)):
            # it begins with the last answer, which is before the fault
            incidents[bisect_right(begun, outage.start_ns + LONG_GAP_NS)].append(outage)
    for several in incidents.values():
        first, last = several[0], several[-1]
        seconds, error = (sum(getattr(outage, what) for outage in several) for what in ("seconds", "plus_minus"))
        limit_s = history.topology.services[first.service].failover_budget + max(
            _slower_s(outage, outage.end_ns or history.end_ns, when) for outage in several)
        if len(several) < 2 or seconds <= limit_s:
            continue
        took_s = sum(host_delay_s(history.events_of("host.waited"), outage.start_ns, outage.end_ns or history.end_ns)
                     for outage in several)
        host = f"; the host took {took_s:.1f} s of them" if took_s >= NEGLIGIBLE_S else ""
        tally.add(Verdict.FAIL if seconds - error - took_s > limit_s else Verdict.UNKNOWN, first.start_ns,
                  f"{first.service} did not answer {len(several)} times from {history.at(first.start_ns)} to "
                  f"{history.at(last.end_ns or history.end_ns)}, after one fault: {seconds:.3f} s together (error "
                  f"{error:.3f} s), budget {limit_s:g} s{host}")


def _stretches(history: History, outage: Outage, end_ns: int, when: list[tuple[int, Impairment]],
               ) -> Iterable[tuple[int, int, str | None]]:
    """The outage cut where it began or ceased to be excused: (from, to, why it is excused or None)."""
    excuse = _Excuse(history.topology, outage, was_interrupted(history, outage.service, outage.start_ns, end_ns),
                     _unclean(history, outage.start_ns, end_ns))
    (_, now), *later = impairments_during(when, outage.start_ns, end_ns)
    begin_ns, current = outage.start_ns, excuse.of(now)
    for at_ns, impairment in later:
        why = excuse.of(impairment)
        if (why is None) != (current is None):
            yield begin_ns, at_ns, current
            begin_ns, current = at_ns, why
    yield begin_ns, end_ns, current


def _slower_s(outage: Outage, end_ns: int, when: list[tuple[int, Impairment]]) -> float:
    """For how much longer it may have taken, by what was in force at any time of it."""
    return max(impairment.impact.slower_s for _, impairment in impairments_during(when, outage.start_ns, end_ns))


@dataclass(slots=True)
class _Excuse:
    """Why an outage is excused, while its time is gone through."""

    topology: Topology
    outage: Outage
    stopped: bool      # some of the service had, and has to be started
    unclean: frozenset[str]  # whom the cluster wanted to fence
    hit: bool = False  # something befell what the service ran on, since the outage began

    def of(self, now: Impairment) -> str | None:
        """Why the service can't be expected to run ``now``, with what is in force; None if it must."""
        name, topology = self.outage.service, self.topology
        owner = self.outage.owner_before
        nodes = topology.preferred_nodes(name) if owner is None or spans_nodes(topology, name) else [owner]
        victims = legitimate_victims(topology, now.damage_only)
        self.hit = self.hit or any(affects_service(topology, name, node, now.damage_only, victims) for node in nodes)
        # who may be fenced, and can't be, holds the cluster up only where it wants to
        cost = replace(now.impact, victims=now.impact.victims & self.unclean)
        why = exemption_reason(topology, name, cost, stays_in_place=not (self.hit or self.stopped))
        left_alone = name in now.impact.unmanaged or any((name, node) in now.impact.unmanaged_on for node in nodes)
        if why is None and self.hit and left_alone:
            why = "the cluster was told to leave it alone"
        return f"{why} (in force: {', '.join(now.faults)})" if why and now.faults else why


def _unclean(history: History, begin_ns: int, end_ns: int) -> frozenset[str]:
    """Whom the cluster wanted to fence from ``begin_ns`` to ``end_ns``, or before that and had not yet. Where nobody
    was told of it (another stack, an older log), that is not known: anybody."""
    if "unclean.watch" not in history.by_kind:
        return frozenset(history.topology.service_nodes)
    wanted = set()
    for event in history.events_of("unclean", "bmc.request", "power.off"):
        if event.t_ns - event.late_ns > end_ns:
            continue
        if event.kind == "power.off" and event.t_ns <= begin_ns:
            wanted.discard(event.node)
        elif event.kind == "unclean":
            wanted.add(event.data["target"])
        elif event.kind == "bmc.request" and event.data.get("action") in CUTTING:
            wanted.add(event.node)
    return frozenset(wanted)


def _recovery_s(history: History, outage: Outage, excused_ns: int, when: list[tuple[int, Impairment]]) -> float:
    """What may pass (s) after an excuse, which ended at ``excused_ns``, beside the budget. What was begun in vain takes
    its time to fail: a check and a stop, or the fencing of one who could not be fenced. Where the quorum had been lost,
    that is begun when it is there again, and until then ``form_deadline`` is given; as it is where a storage host had
    been off (that it boots, the excuse has waited for); one that hung goes on where it was."""
    topology = history.topology
    states = [impairment.impact for _, impairment in impairments_during(when, outage.start_ns, outage.end_ns or history.end_ns)]
    hosts, slower = set(topology.nodes_with("storage")), slowdown(history)
    deadline_s = topology.form_deadline * slower
    if any(hosts & (cost.lost | cost.left) for cost in states) and any(
            off.value == OFF and off.start.latest_ns < (outage.end_ns or history.end_ns)
            and (off.end is None or off.end.latest_ns > outage.start_ns)
            for host in hosts for off in history.power.get(host, ())):
        return deadline_s
    in_vain_s = slower * max(common_impacts.MONITOR_TIMEOUT_S + topology.stack.action_timeout_s,
                             topology.fencing.timeout * len(topology.fencing.effective_levels))
    if all(quorate_parts(topology, cost) for cost in states):
        return in_vain_s
    formed_ns = history.first_quorate_ns(excused_ns)
    return min(deadline_s, ((history.log_end_ns if formed_ns is None else formed_ns) - excused_ns) / SECOND + in_vain_s)


def _judge_last(history: History, tally: Tally, service: str) -> None:
    requests = availability_requests(history, service)
    last_ns = max((request.t_ns for request in requests), default=history.start_ns)
    if history.end_ns - last_ns > _FRESH_NS:
        tally.add(Verdict.UNKNOWN, last_ns, f"whether {service} answered at the end is not known: the last request "
                  f"ended at {history.at(last_ns)}, {(history.end_ns - last_ns) / SECOND:.1f} s before")
