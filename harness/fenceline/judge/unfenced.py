"""Who was lost is fenced, also where it ran nothing: nobody knows what it does, and the next loss may need it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.causes import Causes, outsiders
from fenceline.judge.exemptions.survivability import unfenceable_nodes
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import OFF, ON, History, resource_keys
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.timeline.impairment import Impairment, fencing_within_s, impairment_timeline, impairments_during, impairment_spans
from fenceline.judge.liveness import slowdown
from fenceline.judge.losses import (
    SAID_NS,
    Loss,
    fenced_by_word,
    losses,
    lost_remotes,
    stopped_ns,
    was_member,
)
from fenceline.judge.registry import invariant
from fenceline.judge.remotes import CONNECTION_S
from fenceline.model.impact import Impact
from fenceline.model.fencing import SBD
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult

#: After so many failures Pacemaker does not try again at once; and so long (s) they take at least where a device does
#: not answer.
_ATTEMPTS, _GIVEN_UP_S = 10, 60.0


@invariant("lost member is fenced", order=145,
         violated_when="a member with quorum missed another one, which a fault had taken from it, for longer than noticing "
                "and fencing may take, and that one was neither fenced nor back (by heartbeat: one that had services). "
                "That time begins anew when the cluster has quorum again, may see to its services again, or a fencing "
                "device works again that a fault had kept from it for less than a minute")
def lost_member_is_fenced(history: History) -> CheckResult:
    """Whom a member with quorum misses is fenced, or back, within the time that a fencing may take
    (``fencing_within_s``): also a standby, whose loss costs no client anything."""
    tally = Tally("lost member is fenced", outsiders(history))
    if not _fences(history.topology):
        return tally.result("not judged: nobody is fenced for being lost")
    for loss, begin_ns, due_ns in unfenced(history):
        end_ns = history.log_end_ns
        if end_ns <= due_ns:
            continue
        allowed_s = (due_ns - begin_ns) / SECOND
        verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, (end_ns - begin_ns) / SECOND,
                                      allowed_s)
        _, refused = fenced_by_word(history, loss.lost, begin_ns, end_ns)
        since = ("" if begin_ns == loss.seen.t_ns else
                 f" from {history.at(begin_ns)} on, when nothing was in the way any more")
        tally.add(verdict, begin_ns, f"{loss.survivor}, which had quorum, missed {loss.lost} from "
                  f"{history.at(loss.seen.t_ns)} on, and nobody fenced it within {allowed_s:.1f} s"
                  f"{since}{refused}{doubt}",
                  loss.seen)
    lost = sorted({loss.lost for loss in _found(history)})
    return tally.result(f"of {', '.join(lost)}, nobody was left unfenced" if lost else "no member was lost")


def unfenced(history: History) -> Iterator[tuple[Loss, int, int]]:
    """Each member that was not fenced in its time, with the moments (ns) from which on somebody who missed it had to,
    without a break, and when it was due; the log may end before that."""
    if not _fences(history.topology):
        return
    causes, when, found = Causes(history), impairment_timeline(history), _found(history)
    soon_ns = round(fencing_within_s(history.topology) * SECOND)
    for loss in found:
        if loss.back_ns is not None and loss.back_ns <= loss.seen.t_ns + soon_ns:
            continue  # a cable that comes and goes makes thousands of them
        if not causes.may_have_fenced(loss.lost, loss.seen.t_ns) or _left_later(history, causes, loss):
            continue
        if history.topology.stack.spares_idle and not _had_services(history, loss):
            continue
        for begin_ns, end_ns in _able(history, loss, when):
            due_ns = begin_ns + _allowed_ns(history, loss, begin_ns, found, when)
            until_ns = min(due_ns, history.log_end_ns)
            if end_ns < until_ns:
                continue
            if not (_is_safe(history, loss, until_ns) or _is_given_up(history, loss, until_ns, when)):
                yield loss, begin_ns, due_ns
            break


def _found(history: History) -> tuple[Loss, ...]:
    return *losses(history), *lost_remotes(history)


def _fences(topology: Topology) -> bool:
    return topology.fencing.method != "none"


def _had_services(history: History, loss: Loss) -> bool:
    """Whether the lost one had a part of some service when it was last heard."""
    since_ns = stopped_ns(history, loss.lost, loss.seen)
    keys = (key for service in history.topology.services.values() for key in resource_keys(service))
    return any(held.node == loss.lost and held.start.latest_ns <= loss.seen.t_ns
               and (held.end is None or held.end.latest_ns >= since_ns) for key in keys
               for held in history.facts.get(key, ()))


def _left_later(history: History, causes: Causes, loss: Loss) -> bool:
    """Whether the lost one had been fenced, and a member again, and nothing has befallen it since: it left by itself,
    as who hears that it was fenced does. That it is missing, ``whole_again`` tells."""
    last_ns = max((event.t_ns for event in history.fencing_events() if event.node == loss.lost
                   and event.t_ns < loss.seen.t_ns and was_member(history, loss.lost, event.t_ns, loss.seen.t_ns)),
                  default=None)
    return last_ns is not None and not any(
        last_ns < ns <= loss.seen.t_ns for ns in (*(cause.begin_ns for cause in causes.faults),
                                                  *(split.cut_ns for split in causes.splits)))


def _allowed_ns(history: History, loss: Loss, begin_ns: int, found: Iterable[Loss],
                when: list[tuple[int, Impairment]]) -> int:
    """How long the fencing may take: without ``concurrent-fencing``, which is off by default, Pacemaker fences those
    who are missed one after the other."""
    missed = {other.lost for other in found if other.survivor == loss.survivor
              and other.seen.t_ns <= begin_ns < other.until_ns(history)} | {loss.lost}
    costs = [now.impact for _, now in impairments_during(when, begin_ns, history.log_end_ns)]
    slower_s = max(cost.slower_s + sum(seconds for node, seconds in cost.fencing_slower if node in missed)
                   for cost in costs)
    if loss.lost not in history.topology.cluster_nodes:
        slower_s += CONNECTION_S
    return round((len(missed) * fencing_within_s(history.topology) + slower_s) * slowdown(history) * SECOND)


def _able(history: History, loss: Loss, when: list[tuple[int, Impairment]]) -> Iterator[tuple[int, int]]:
    """From when until when (ns) who missed the other one had to have it fenced: it ran, had quorum, and nothing in
    force put that off. Who gets quorum later, or is let go, has to do it then."""
    node, since_ns, last_ns = loss.survivor, loss.seen.t_ns, history.log_end_ns
    breaks = [(ns, until_ns) for ns, until_ns, now in impairment_spans(when, since_ns, last_ns)
              if _is_put_off(history.topology, loss, now.impact)]
    for good, found in ((ON, history.running_intervals(node)), (True, history.quorum.get(node, ()))):
        held = [one for one in found if one.value == good]
        breaks += zip([since_ns, *(one.end.latest_ns if one.end else last_ns for one in held)],
                      [*(one.start.latest_ns for one in held), last_ns], strict=True)
    begin_ns = since_ns
    for from_ns, until_ns in sorted(breaks):
        if until_ns <= begin_ns:
            continue
        if from_ns > begin_ns:
            yield begin_ns, from_ns
        begin_ns = until_ns
    if begin_ns < last_ns:
        yield begin_ns, last_ns


def _is_safe(history: History, loss: Loss, until_ns: int) -> bool:
    """Whether the lost one was fenced until then, had started anew, or was back. With SBD nobody says so of one that
    does not run: the pill for it is all that there is to see."""
    begin_ns = stopped_ns(history, loss.lost, loss.seen)
    return (loss.back_ns is not None and loss.back_ns <= until_ns
            or fenced_by_word(history, loss.lost, begin_ns, until_ns)[0]
            or any(off.value == OFF and begin_ns <= off.start.latest_ns and off.end is not None
                   and off.end.latest_ns <= until_ns for off in history.power.get(loss.lost, ()))
            or any(loss.lost in record.impact.said_off and begin_ns <= (record.injected_ns or 0) <= until_ns
                   for record in fault_records(history))
            or SBD in history.topology.fencing.devices
            and not history.ran_throughout(loss.lost, loss.seen.t_ns, until_ns)
            and _is_poisoned(history, loss, until_ns))


def _is_poisoned(history: History, loss: Loss, until_ns: int) -> bool:
    """Whether another member wrote on a disk for pills since; true where there is none, nobody watched, or the log was
    thinned (``quiet``): a late pill may have been taken for a repetition."""
    luns = history.topology.fencing.sbd.luns
    writes = history.by_kind.get("write", ())
    return not luns or not writes or "quiet" in history.by_kind or any(
        event.data.get("lun") in luns and event.node != loss.lost
        and loss.seen.t_ns - loss.seen.late_ns - SAID_NS <= event.t_ns <= until_ns for event in writes)


def _is_put_off(topology: Topology, loss: Loss, cost: Impact) -> bool:
    """Whether nobody can ask ``loss.survivor`` to see to the fencing while ``cost`` is in force."""
    return (loss.survivor in cost.lost | cost.left | cost.victims or loss.lost in cost.said_off
            or bool(cost.unmanaged or cost.unmanaged_on) or _fails(topology, loss, cost))


def _fails(topology: Topology, loss: Loss, cost: Impact) -> bool:
    """Whether ``cost`` lets the fencing fail, or that of another one who is lost, which may come first."""
    return (loss.survivor in cost.disarmed
            or not unfenceable_nodes(topology, cost).isdisjoint({loss.lost, *cost.lost}))


def _is_given_up(history: History, loss: Loss, until_ns: int, when: list[tuple[int, Impairment]]) -> bool:
    """Whether there was no reason for the fencing, or it had failed so often that Pacemaker leaves it at that for a
    quarter of an hour (``stonith-max-attempts``, ``cluster-recheck-interval``)."""
    states = list(impairment_spans(when, loss.seen.t_ns, until_ns))
    failing_ns = sum(end_ns - max(ns, loss.seen.t_ns) for ns, end_ns, now in states
                     if _fails(history.topology, loss, now.impact))
    refused = sum(event.data.get("action") in CUTTING and not event.data.get("ok") and event.node == loss.lost
                  and loss.seen.t_ns <= event.t_ns <= until_ns for event in history.by_kind.get("bmc.done", ()))
    return (any(loss.lost in now.impact.left for _, _, now in states) or failing_ns > _GIVEN_UP_S * SECOND
            or failing_ns > 0 and refused >= _ATTEMPTS)
