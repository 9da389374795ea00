"""The standby takes over: a service does not wait for the node that it was lost with."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.agreed import expected_outages, is_expected
from fenceline.judge.causes import Causes, outsiders
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.check_results import Tally
from fenceline.judge.fit import could_run, had_failed
from fenceline.judge.timeline.history import OFF, History
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline, impairment_spans
from fenceline.judge.losses import SAID_NS
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.ownership import Interruption, LostBy, interruptions, ownership_keys
from fenceline.model.event import Event
from fenceline.model.fencing import SBD
from fenceline.model.verdict import CheckResult, Verdict

#: So long after a pill was taken for swallowed its sender may need until it begins with the services.
_TAKING_NS = 10 * SECOND


@invariant("standby takes over", order=180,
         violated_when="a service whose machine went off came back only with it, though another node was fit to run it "
                "all the time, however short that was; or its node might not run it for longer than noticing and "
                "answering may take, and nobody else did")
def standby_takes_over(history: History) -> CheckResult:
    """A service whose machine went off does not start there again before another node had it, where one was fit
    to run it throughout; however short that was: a real machine needs minutes to boot. UNKNOWN where the other one was
    starting it when its failover domain took it back: who gets there first is no promise.

    Fit is who may run it, executes, is a quorate member that no fault has lost or made unfit, and has noticed that the
    other one is gone. Who only paused, or was out of service, is waited for where that took no longer than noticing and
    answering may.
    """
    tally = Tally("standby takes over", outsiders(history))
    when, causes = impairment_timeline(history), Causes(history)
    expected = expected_outages(history)
    taken, notes = 0, []
    for name in history.topology.services:
        if name in expected:
            notes.append(f"the outage of {name} is expected")
        found = list(interruptions(history, name))
        for one in found:
            if is_expected(history, name, one.begin_ns):
                continue
            was_off = one.how is LostBy.OFF or _was_off(history, one)
            was_out = not was_off and one.new_owner == one.old_owner and _was_out(history, when, one, causes.answer_ns)
            if not (was_off or was_out or one.how is LostBy.PAUSED):
                continue
            if one.new_owner != one.old_owner:
                taken += one.new_owner is not None
                continue
            if not was_off and one.end_ns - one.begin_ns <= causes.answer_ns:
                continue
            fit = next((told for told in _fit(history, when, one, was_out)
                        if not (was_out and had_failed(history, causes, found, told[0], one))), None)
            if fit is None:
                continue
            node, noticed = fit
            since_ns = _since_the_pill(history, one, node, noticed)
            if since_ns is not None and since_ns <= 0:
                notes.append(f"{one.old_owner} was back before anybody might have taken {name} over")
                continue
            doubt = _drawn_back(history, one, node) or (
                f"; but {one.old_owner} was a member again {since_ns / SECOND:.1f} s after anybody might have taken it over"
                if since_ns is not None and since_ns < _TAKING_NS else "")
            also = f" and had noticed at {history.at(noticed.t_ns)}" if noticed else ""
            tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, one.begin_ns, f"{name} was lost with {one.old_owner} at "
                      f"{history.at(one.begin_ns)} and came back only with it, at {history.at(one.end_ns)}, though "
                      f"{node} was fit to run it all the time{also}{doubt}", *one.events, noticed)
    notes.append(f"{taken} takeovers" if taken else "nothing had to be taken over")
    return tally.result("; ".join(notes))


def _was_off(history: History, one: Interruption) -> bool:
    return any(interval.value == OFF and one.begin_ns <= interval.start.latest_ns <= (one.end_ns or history.log_end_ns)
               for interval in history.power.get(one.old_owner, ()))


def _was_out(history: History, when: list[tuple[int, Impairment]], one: Interruption, for_ns: int) -> bool:
    """Whether the node that had the service might not run it for longer than ``for_ns`` since it lost it, and had
    nothing of it left then: it was in standby, without its cluster software, or known to be cut off. Not where the
    cluster was to leave it alone."""
    states = list(impairment_spans(when, one.begin_ns, one.end_ns))
    if any(one.service in now.impact.unmanaged or (one.service, one.old_owner) in now.impact.unmanaged_on
           for _, _, now in states):
        return False
    last_ns = max((until_ns for _, until_ns, now in states
                   if one.old_owner in now.impact.lost | now.impact.left | now.impact.unfit
                   or (one.service, one.old_owner) in now.impact.unfit_for), default=one.begin_ns)
    gone_ns = one.begin_ns + for_ns
    return last_ns > gone_ns and not any(held.node == one.old_owner and held.covers(gone_ns)
                                         for key in ownership_keys(history, one.service) for held in history.facts.get(key, ()))


def _since_the_pill(history: History, one: Interruption, node: str, noticed: Event | None) -> int | None:
    """How long (ns) after ``msgwait``, before which nobody may take over with SBD, ``node`` had the old one for a
    member again; None: that is no question here."""
    fencing = history.topology.fencing
    if fencing.method != SBD or noticed is None:
        return None
    back = next((event.t_ns for event in history.by_kind.get("quorum", ()) if event.node == node
                 and noticed.t_ns < event.t_ns <= one.end_ns and one.old_owner in (event.data.get("members") or ())), None)
    return None if back is None else back - noticed.t_ns - round(fencing.sbd.message_wait * SECOND)


def _drawn_back(history: History, one: Interruption, node: str) -> str:
    """Where ``node`` was at it when the old one, which the failover domain goes back to, was a member again, or began
    just then, as the cluster had told it to: words that say so. What had failed on ``node`` by then is given up."""
    domain = history.topology.services[one.service].domain
    if not (domain.failback and domain.prefers(one.old_owner, node)):
        return ""
    boots = [event.t_ns for event in history.by_kind.get("power.on", ())
             if event.node == one.old_owner and one.begin_ns < event.t_ns <= one.end_ns]
    back = next((event for event in history.by_kind.get("quorum", ()) if boots and event.node == node
                 and max(boots) < event.t_ns <= one.end_ns and one.old_owner in (event.data.get("members") or ())), None)
    if back is None or not any(held.node == node and one.begin_ns < held.start.latest_ns < one.end_ns
                               and (held.end is None or held.end.latest_ns > back.t_ns)
                               for key in ownership_keys(history, one.service) for held in history.facts.get(key, ())):
        return ""
    return (f"; but {node} was at it when {one.old_owner}, to which its failover domain goes back, was a member again "
            f"at {history.at(back.t_ns)}")


def _fit(history: History, when: list[tuple[int, Impairment]], one: Interruption,
         was_out: bool) -> Iterator[tuple[str, Event | None]]:
    """Who could have run it from ``one.begin_ns`` to ``one.end_ns``, and what shows that it had noticed the loss."""
    for node in could_run(history, when, one):
        if was_out or history.topology.stack.moves_addresses_only:
            yield node, None  # who is out of service may be a member still, and VRRP knows none
            continue
        if one.old_owner not in history.topology.cluster_nodes:
            yield from ((node, noticed) for noticed in _given_up(history, one)[:1])
            continue
        told = [event for event in history.by_kind.get("quorum", ())
                if event.node == node and event.t_ns < one.end_ns]
        known = [event for event in told if event.t_ns <= one.begin_ns][-1:]
        noticed = next((event for event in (*known, *(event for event in told if event.t_ns > one.begin_ns))
                        if one.old_owner not in (event.data.get("members") or ())), None)
        if noticed is not None:
            yield node, noticed


def _given_up(history: History, one: Interruption) -> list[Event]:
    """What shows that the cluster missed a remote node, which is in no membership: it wanted to fence it, or asked its
    device to. Until then it tries to connect again, and who is back by then goes on."""
    return [event for event in history.between(one.begin_ns - SAID_NS, one.end_ns)
            if event.kind == "unclean" and event.data.get("target") == one.old_owner
            or event.kind == "bmc.request" and event.node == one.old_owner and event.data.get("action") in CUTTING]
