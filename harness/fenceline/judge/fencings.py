"""Who was fenced, and whether for a reason: nobody whom no fault made a legitimate victim, and nobody twice for one.

``healthy_cluster_fences_nobody`` looks at the time before the first fault, these two at all that follows.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.core.clock import SECOND
from fenceline.judge.causes import DECIDING_S, Cause, Causes, Split, outsiders
from fenceline.judge.exclusive import BMC_TOLERANCE_NS, CUTTING
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.judge.losses import losses
from fenceline.judge.moves import stood_still
from fenceline.judge.noticed import was_noticed
from fenceline.judge.registry import invariant
from fenceline.judge.starving import not_run
from fenceline.model.event import Event, is_self_shutdown
from fenceline.model.verdict import CheckResult, Verdict

#: Members that lose each other more often than this, on average, can't be told from a loop.
_MANY = 100.0


@dataclass(frozen=True, slots=True)
class Fencing:
    """``node`` was made safe at ``at_ns``; ``asked_ns`` is when its device was first asked to. ``off`` tells that it
    was off already, so that the device had only to say so."""

    node: str
    at_ns: int
    asked_ns: int
    events: tuple[Event, ...]
    off: bool = False


def fencings(history: History) -> list[Fencing]:
    """Every fencing of the log, in order."""
    found = []
    for event in history.fencing_events():
        asked = _asked(history, event) if event.kind == "power.off" else None
        found.append(Fencing(event.node, event.t_ns, asked.t_ns if asked else event.t_ns,
                             (asked, event) if asked else (event,)))
    for event in history.by_kind.get("bmc.done", ()):
        if event.node is None or event.data.get("action") not in CUTTING or not event.data.get("ok"):
            continue
        if not any(one.node == event.node and one.asked_ns - BMC_TOLERANCE_NS <= event.t_ns
                   and one.at_ns + history.topology.fencing.timeout * SECOND >= event.t_ns for one in found):
            found.append(Fencing(event.node, event.t_ns, event.t_ns, (event,), off=True))
    return sorted(found, key=lambda one: one.at_ns)


def _asked(history: History, cut: Event) -> Event | None:
    """The first of the requests that led to ``cut``: since the node last ran anew, and not longer ago than a fencing
    may take. Of who reset itself as it was told to, the pill that another one wrote last."""
    sbd = history.topology.fencing.sbd
    if sbd is not None and cut.data.get("why") == "sysrq":
        since_ns = cut.t_ns - round(sbd.message_wait * SECOND)
        return next((event for event in reversed(history.by_kind.get("write", ())) if event.node != cut.node
                     and event.data.get("lun") in sbd.luns and since_ns <= event.t_ns <= cut.t_ns), None)
    begin_ns = cut.t_ns - round(history.topology.fencing.timeout * SECOND)
    on_ns = max((event.t_ns for event in history.by_kind.get("power.on", ())
                 if event.node == cut.node and event.t_ns < cut.t_ns), default=begin_ns)
    return next((event for event in history.by_kind.get("bmc.request", ()) if event.node == cut.node
                 and event.data.get("action") in CUTTING and max(begin_ns, on_ns) <= event.t_ns <= cut.t_ns), None)


@invariant("fenced only for cause", order=150,
         violated_when="after the first fault, somebody was fenced (or a fencing device asked to) whom no fault in force"
                " made a legitimate victim; or rebooted or shut down from inside without one")
def fenced_only_for_cause(history: History) -> CheckResult:
    """From the first fault on, nobody is fenced whom no fault in force, or healed just before, made a legitimate
    victim; no fencing device is asked to, and nobody reboots or shuts down by itself. UNKNOWN where the host itself had
    made it look like one.

    Legitimate is who is lost by a fault, or named by it as one that may be fenced (``Cost``), and in a split who is not
    on a side that may go on: where the cut is alike for both, either. Who lost its power for that is legitimate until
    it is a quorate member again. So is who could not stop its cluster file system, which had frozen for another node;
    who left in maintenance with it mounted, or was still away when that ended; and who was unclean for a fault while it
    was alone, until a peer has had the time to fence it.
    """
    tally = Tally("fenced only for cause")
    first_ns = history.first_fault_ns()
    causes = Causes(history)
    judged = []
    done = fencings(history)
    for one in done:
        if first_ns is None or one.asked_ns < first_ns:
            continue
        judged.append(one.node)
        returned = _had_returned(history, causes, one, done)
        if (returned or not causes.may_have_fenced(one.node, one.asked_ns)) and not stood_still(
                history, one.node, one.asked_ns):
            doubt = not_run(history, one.asked_ns)
            why = returned or _why_not(causes, one.node, one.asked_ns)
            tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, one.at_ns, f"{one.node} was fenced at "
                      f"{history.at(one.at_ns)}{why}{doubt}", *one.events)
    for event in history.by_kind.get("bmc.request", ()):
        if (event.data.get("action") in CUTTING and event.node is not None and first_ns is not None
                and event.t_ns >= first_ns and not causes.may_have_fenced(event.node, event.t_ns)
                and not any(one.node == event.node and one.asked_ns <= event.t_ns <= one.at_ns for one in done)):
            doubt = not_run(history, event.t_ns)
            tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, event.t_ns, f"{event.data.get('from', 'somebody')} "
                      f"asked the fencing device of {event.node} for \"{event.data['action']}\" at "
                      f"{history.at(event.t_ns)}{_why_not(causes, event.node, event.t_ns)}{doubt}", event)
    for event in history.by_kind.get("power.off", ()):
        if (is_self_shutdown(event) and event.node in history.topology.service_nodes and first_ns is not None
                and first_ns <= event.t_ns <= history.end_ns and not causes.took(event.node, event.t_ns)):
            did = "rebooted" if event.data["why"] == "reboot" else "shut down"
            tally.add(Verdict.FAIL, event.t_ns, f"{event.node} {did} at {history.at(event.t_ns)}, told to from inside"
                      f"{_why_not(causes, event.node, event.t_ns)}", event)
    return tally.result(f"each had a cause: {', '.join(judged)}" if judged else "nobody was fenced after a fault")


def _had_returned(history: History, causes: Causes, one: Fencing, done: list[Fencing]) -> str:
    """Words that say so where ``one`` is for nothing: its node had been off, or missed, for a fault that was over, and
    was a member again for all others for longer than an order of before could be under way. What was fenced for that
    fault already, ``one_fault_one_fencing`` judges."""
    missed = [(loss.seen.t_ns, loss.back_ns) for loss in losses(history) if loss.lost == one.node and loss.back_ns]
    gone_ns, back_ns = max((span for span in (*causes.away.get(one.node, ()), *missed) if span[1] < one.asked_ns),
                           key=lambda span: span[1], default=(0, 0))
    order_ns = causes.answer_ns - round(DECIDING_S * SECOND)
    near = [cause for cause in causes.faults if cause.begin_ns <= one.asked_ns and cause.until_ns >= gone_ns]
    # who was never off may have a stop that fails yet, or be shot by who could not do it before
    is_pending = (gone_ns, back_ns) in missed and any(
        one.node in cause.cost.victims or cause.cost.disarmed or cause.cost.unfenceable or cause.cost.devices_out
        for cause in near)
    if (not gone_ns or is_pending or one.asked_ns <= max(gone_ns + causes.answer_ns, back_ns + order_ns)
            or any(cause.record.ended_ns is None or cause.record.ended_ns > back_ns + order_ns for cause in near)
            or any(cause.cost.affects_only_fencing or cause.cost.slower_s or cause.cost.fencing_slower for cause in near)
            or any(other is not one and other.node == one.node and gone_ns <= other.at_ns < one.at_ns for other in done)
            or was_noticed(history, one.node, back_ns + order_ns, one.asked_ns)):
        return ""
    return f", though it had been back since {history.at(back_ns)}, and nothing had befallen it since"


def _why_not(causes: Causes, node: str, ns: int) -> str:
    """What was in force, and is no reason."""
    titles = [cause.title for cause in causes.in_force(ns)]
    if not titles:
        return ", with no fault in force"
    return f", for which {' and '.join(dict.fromkeys(titles))} is no reason"


@invariant("one fault, one fencing", order=160,
         violated_when="somebody was fenced twice for one fault, or who had survived the fencing of a split was fenced "
                "over it; or a node that had been off for a fault rebooted or shut down by itself once more")
def one_fault_one_fencing(history: History) -> CheckResult:
    """Nobody is fenced again without a fault that began since, and who survived the fencing of a split is not fenced
    over it.

    Two whose orders crossed in a split, each given before the other one was off, have raced: neither survived. Where
    heartbeats are lost now and then each loss is a new reason, as often as that explains. What has no cause at all is
    told by ``fenced_only_for_cause``.
    """
    tally = Tally("one fault, one fencing", outsiders(history))
    causes = Causes(history)
    first_ns = history.first_fault_ns()
    done: list[Fencing] = []
    for one in fencings(history):
        if first_ns is None or one.asked_ns < first_ns:
            continue
        targeting = causes.targeting(one.node, one.asked_ns)
        splitting = causes.splitting(one.node, one.asked_ns)
        straining = causes.straining(one.node, one.asked_ns)
        last = next((other for other in reversed(done) if other.node == one.node), None)
        done.append(one)
        if last is not None and not one.off and not (targeting or splitting or straining) and _is_stranded_again(
                history, causes, one, last):
            tally.add(Verdict.FAIL, one.at_ns, f"{one.node} was fenced again at {history.at(one.at_ns)}, for a quorum "
                      f"that it had lost before it was fenced at {history.at(last.at_ns)}, and not had since",
                      *last.events, *one.events)
        if not (targeting or splitting or straining) or (one.off and last is not None):
            continue  # of who is off, a device may say so more than once
        if any(last is None or cause.begin_ns > last.at_ns for cause in targeting):
            continue
        if straining:
            # as long as heartbeats are lost now and then, each time is a new one
            since_ns = min(cause.begin_ns for cause in straining)
            often = 1 + sum(other.asked_ns >= since_ns for other in done[:-1])
            explained = _explained(straining, one.asked_ns - since_ns)
            if often > explained:
                tally.add(Verdict.FAIL, one.at_ns, f"{one.node} was fenced at {history.at(one.at_ns)}, fencing {often} "
                          f"in {(one.asked_ns - since_ns) / SECOND:.0f} s of {straining[0].title}: by what is "
                          f"lost, members lose each other at most {explained} times in that", *one.events)
            continue
        told = [_survived(split, one, last, done[:-1]) for split in splitting]
        if None in told:
            continue
        before = told[0] if told else last
        title = splitting[0].title if told else targeting[0].title
        again = (f"{one.node} was fenced again at {history.at(one.at_ns)}" if before.node == one.node else
                 f"{one.node}, which had survived the fencing of {before.node}, was fenced at {history.at(one.at_ns)}")
        tally.add(Verdict.FAIL, one.at_ns, f"{again}, over {title}, for which {before.node} had been fenced at "
                  f"{history.at(before.at_ns)}", *before.events, *one.events)
    for event, before in _ended_again(history, causes):
        did = "rebooted" if event.data["why"] == "reboot" else "shut down"
        tally.add(Verdict.FAIL, event.t_ns, f"{event.node} {did} again at {history.at(event.t_ns)}, told to from "
                  f"inside, though nothing had befallen it since it went off at {history.at(before.t_ns)}", before,
                  event)
    return tally.result(f"{len(done)} fencings, none of them for a fault that had cost one already" if done
                         else "nobody was fenced after a fault")


def _ended_again(history: History, causes: Causes) -> Iterator[tuple[Event, Event]]:
    """Each time that a node rebooted or shut down by itself for what it had been off for already, and when that was."""
    last: dict[str | None, Event] = {}
    for event in history.events_of("power.off"):
        before, last[event.node] = last.get(event.node), event
        if (before is not None and is_self_shutdown(event) and event.node in history.topology.service_nodes
                and event.t_ns <= history.end_ns and causes.took(event.node, event.t_ns)
                and not any(before.t_ns < cause.begin_ns <= event.t_ns for cause in causes.faults)):
            yield event, before


def _is_stranded_again(history: History, causes: Causes, one: Fencing, last: Fencing) -> bool:
    """Whether ``one`` is for the same lack of quorum as ``last``: nothing new was in force, and it has had none since.
    Who boots without waits for it, and does not reset itself again and again."""
    stranding = causes.stranding(one.node, one.asked_ns)
    return bool(stranding) and all(cause.begin_ns <= last.at_ns for cause in stranding) and not any(
        event.node == one.node and event.data["quorate"] and last.at_ns < event.t_ns <= one.asked_ns
        for event in history.by_kind.get("quorum", ()))


def _explained(straining: list[Cause], for_ns: int) -> float:
    """How many fencings what is lost explains within ``for_ns``, but for a chance of one in a thousand. Without a limit
    where one of the faults doesn't say how often members lose each other."""
    if any(not cause.cost.apart_a_minute for cause in straining):
        return math.inf
    # the formula was seen to say half as many and twice as many as came
    mean = 2 * sum(cause.cost.apart_a_minute for cause in straining) * for_ns / SECOND / 60
    if mean > _MANY:
        return math.inf
    times, chance = 0, math.exp(-mean)
    beyond = 1 - chance
    while beyond > 0.001:
        times += 1
        chance *= mean / times
        beyond -= chance
    return max(times, 1)


def _survived(split: Split, one: Fencing, last: Fencing | None, done: list[Fencing]) -> Fencing | None:
    """Which fencing over ``split`` speaks against ``one``; None if none does."""
    if last is not None and last.at_ns >= split.cut_ns:
        return last
    before = [other for other in done if other.asked_ns >= split.cut_ns and split.may_cost(other.node)]
    gone = {other.node for other in before} | {one.node}
    if any(not gone & side for side in split.sides) or all(one.asked_ns <= other.at_ns for other in before):
        return None
    return before[-1]
