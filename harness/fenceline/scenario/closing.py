"""How a scenario ends: what is open is waited for, then the faults are healed and the cluster becomes whole again.

All of it stands in the scenario's log, so that it is judged: ``settled``, ``healing``, ``whole`` (see
``fenceline.model.event``).
"""

from __future__ import annotations

import contextlib
import math
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from fenceline.cluster.waits import try_cleanup
from fenceline.core.clock import SECOND
from fenceline.core.errors import ClusterError, FencelineError, Timeout
from fenceline.faults.cluster_software import configuration_digests
from fenceline.judge.timeline.history import History, build_history
from fenceline.judge.liveness import slowdown
from fenceline.judge.timeline.outages import outages
from fenceline.judge.registry import all_invariants
from fenceline.judge.timeline.requests import SLOW_NS
from fenceline.judge.reservations import shut_out
from fenceline.judge.settling import Matter, open_matters, tells, unshown_matters
from fenceline.judge.timeline.cluster_status import FAILED_ACTION
from fenceline.judge.verdict import judge
from fenceline.machines.protocol import Power
from fenceline.model.event import Event
from fenceline.model.fencing import SCSI
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.model.verdict import VIOLATED_AS_EXPECTED, Judgement, Verdict
from fenceline.observe.log import EventLog
from fenceline.stacks.capabilities import capabilities_of

#: The log is looked through no more often than this (s): the observers share the interpreter with us.
_LOOK_AGAIN_S = 0.25
#: Nor before this part of the time waited so far: the longer the log, the more work a look is.
_RARER = 0.1
#: So many times more a service that stops answering during a look is waited for, and what is put off: that which
#: does so for ever has been judged by then.
_LOOK_AGAIN_AT_MOST = 10
#: What happened before a look may reach the log so much (s) after it: an agent's word takes its way.
_COMES_LATE_S = 0.5
#: A matter is waited for until so long (ns) after it was due. In virtual time the log would end in that very
#: nanosecond, in which nobody is late yet (seen: a service that never went back "may yet").
_OVERDUE_NS = 1_000_000
#: A machine that stays off for so long (s) is switched on by nobody else.
_LEFT_OFF_S = 5.0
#: After a Then that failed nobody is held up by what is decided later than this (s): a disk that takes seconds for
#: every write gives an outage a quarter of an hour (seen).
_HELD_UP_S = 120.0
#: Who is asked for the cluster's state meanwhile is asked again after this (s): no event tells that it changed.
_ASK_AGAIN_S = 2.0
#: The next look at whether all is whole is so many s later, and after this part of the time waited so far: each asks
#: the cluster's tools, and where it is long in getting whole they were most of the work.
_WHOLE_AGAIN_S, _WHOLE_RARER = 0.4, 0.03


def settle(log: EventLog, topology: Topology, say: Callable[[str], Any], after: str = "steps",
           has_failed: bool = False, ask: Callable[[], Any] | None = None) -> float:
    """Waits until nothing is open in ``log`` any more (``fenceline.judge.settling``), ``after`` the ``steps`` or the
    ``healing``; returns the seconds it took. Where one of the steps ``has_failed``, what is due much later is left
    open. ``ask`` has the cluster's state recorded, where what is open can be seen by that alone."""
    begun = log.clock.now()
    waited: list[str] = []
    again = _LOOK_AGAIN_AT_MOST
    due: dict[str, set[int]] = defaultdict(set)
    while True:
        looked = log.clock.now()
        if ask is not None:
            with contextlib.suppress(FencelineError):  # that it could not tell is in the log
                ask()
        history = build_history(log.events(), topology)
        matters = open_matters(history, log.clock.now_ns() - _OVERDUE_NS)
        for matter in matters:
            due[matter.what].add(matter.due_ns // SECOND)
        matters = [matter for matter in matters if len(due[matter.what]) <= _LOOK_AGAIN_AT_MOST]
        if has_failed:
            last_ns = (begun + _HELD_UP_S * slowdown(history)) * 1e9
            matters = [matter for matter in matters if matter.due_ns <= last_ns]
        if not matters:
            if again == 0 or not _falls_silent(log, history):
                break
            again -= 1
            continue
        for matter in matters:
            if matter.what not in waited:
                waited.append(matter.what)
                say(f"waiting until it has settled: {matter.what}")
        now = log.clock.now()
        _await_news(log, matters, looked, max(_LOOK_AGAIN_S, 2 * (now - looked), _RARER * (now - begun)),
                    math.inf if ask is None else _ASK_AGAIN_S)
    seconds = log.clock.now() - begun
    log.record("scenario", None, "settled", {"seconds": round(seconds, 3), "waited_for": waited, "after": after})
    return seconds


def let_show(log: EventLog, topology: Topology, say: Callable[[str], Any]) -> None:
    """Waits until the faults so far have shown what they do. Whoever asks before that how things went is told of the
    cluster as it was before them: nobody was fenced, nothing interrupted."""
    waited: set[str] = set()
    while True:
        looked = log.clock.now()
        matters = unshown_matters(build_history(log.events(), topology), log.clock.now_ns())
        if not matters:
            return
        for what in sorted({matter.what for matter in matters} - waited):
            say(f"waiting: {what}")
        waited |= {matter.what for matter in matters}
        _await_news(log, matters, looked, max(_LOOK_AGAIN_S, 2 * (log.clock.now() - looked)), math.inf)


def _falls_silent(log: EventLog, history: History) -> bool:
    """Whether a service that answered at the end of ``history`` has not since: to look through a long log takes a busy
    host seconds (seen: 8 s, in which an outage began)."""
    away = {outage.service for outage in outages(history) if outage.end_ns is None}
    last = {event.data["service"]: event for event in log.events()
            if event.kind == "reply" and event.t_ns > history.log_end_ns}
    return any(name not in away and not (event.data["ok"] and event.t_ns - event.data["sent_ns"] <= SLOW_NS)
               for name, event in last.items())


def _await_news(log: EventLog, matters: list[Matter], looked: float, pause: float, longest: float) -> None:
    """Waits for something that may change the picture of ``matters`` that was had at ``looked`` (s), but no less than
    ``pause`` s, or for a matter to be due; for no longer than ``longest`` s, unless the pause is."""
    begun_ns = log.clock.now_ns()
    left = max(0.0, (min(matter.due_ns for matter in matters) + _OVERDUE_NS - begun_ns) / 1e9)
    left = min(left, max(pause, longest))
    log.clock.sleep(min(pause, left))
    left -= (log.clock.now_ns() - begun_ns) / 1e9
    since_ns = round((looked - _COMES_LATE_S) * 1e9)
    with contextlib.suppress(Timeout):
        log.wait_for(lambda event: tells(event, matters), max(0.0, left), "news", since_ns)


def undecided_without(events: list[Event], topology: Topology) -> str | None:
    """Why it is pointless to heal after the log so far and to ask whether the cluster is whole; None if it isn't.

    A promise that was broken, expected or not, decides the run, and may have left what only an administrator mends.
    """
    later = {one.name for one in all_invariants() if one.needs_healing}
    so_far = [event for event in events if event.kind != "expect" or event.data.get("break") not in later]
    end_ns = max((event.t_ns for event in so_far), default=0)
    found = judge([*so_far, Event(end_ns, "scenario", None, "scenario.end")], topology)
    if found.verdict in (Verdict.PASS, Verdict.UNKNOWN) and not _expected_breaks(found):
        return None
    broken = _expected_breaks(found)
    if broken:
        return f"{', '.join(broken)} was broken, as the scenario expected"
    return f"the run was {found.verdict} before ({found.reason.partition(':')[0]})"


def _expected_breaks(found: Judgement) -> list[str]:
    return [finding.check for finding in found.results if finding.reason.startswith(VIOLATED_AS_EXPECTED)]


def become_whole(cluster: Any) -> bool:
    """Heals every fault, does what an administrator would do beside it, and waits until ``cluster`` is whole; returns
    whether it is. What could not be healed, and what is missing in the end, is told in the log.

    Beside: a machine that its fencing left off is switched on, one that lost its disks to it is rebooted, and failures
    are cleaned up once everything runs again by itself; before that only where the topology wants an administrator to
    do it: a recovery policy that disables, or no fencing.
    """
    log: EventLog = cluster.log
    log.record("scenario", None, "healing", {"faults": [active.fault.name for active in cluster.faults.active]})
    if cluster.faults.heal_all() and (not _first_member_comes(cluster) or cluster.faults.heal_all()):
        return False
    ending = _Ending(cluster)
    begun = log.clock.now()
    topology = cluster.topology
    within = topology.boot_time + (topology.boot_deadline + topology.form_deadline) * cluster.driver.slowdown
    ending.wait(within)
    if ending.problems and (resync_s := sum(kind.resync_s(cluster) for kind in storage_kinds_in(topology))):
        # how long that takes is a matter of the disk's size; what has waited for it is done afterwards
        more = math.ceil(resync_s + topology.stack.action_timeout_s)
        within += more
        ending.wait(more)
    log.record("scenario", None, "whole", {
        "seconds": round(log.clock.now() - begun, 3), "within": within, "problems": ending.problems,
        "switched_on": ending.switched_on, "rebooted": ending.rebooted, "cleaned": ending.cleaned})
    return not ending.problems


def _first_member_comes(cluster: Any) -> bool:
    """Whether no member is online, and one comes in time. What takes a command of the cluster to heal has to wait for
    that, where all members have only just got their power back."""
    def is_one_online() -> bool:
        with contextlib.suppress(ClusterError):
            return bool(cluster.stack.state().online())
        return False

    if is_one_online():
        return False
    with contextlib.suppress(ClusterError):
        cluster.poll(is_one_online, cluster.topology.form_deadline * cluster.driver.slowdown, "a member to be online",
                     backoff=_WHOLE_RARER)
        return True
    return False


@dataclass
class _Ending:
    """The way to a whole cluster: what is missing yet, and what had to be done by hand."""

    cluster: Any
    problems: list[str] = field(default_factory=list)
    switched_on: list[str] = field(default_factory=list)
    rebooted: list[str] = field(default_factory=list)
    cleaned: list[str] = field(default_factory=list)
    _off_since: dict[str, float] = field(default_factory=dict)

    def wait(self, within: float) -> None:
        """Until nothing is missing any more, ``within`` s at most."""
        with contextlib.suppress(ClusterError):  # what is missing is told
            self.cluster.poll(self.is_whole, within, "the cluster to be whole again", backoff=_WHOLE_RARER,
                              interval_s=_WHOLE_AGAIN_S)

    def is_whole(self) -> bool:
        """Looks, and does what is to be done; whether nothing is missing any more."""
        self._switch_on()
        self._reboot()
        self.problems = self.cluster.problems()
        failures = [problem for problem in self.problems if problem.startswith(FAILED_ACTION)]
        if failures and not self.cleaned and (len(failures) == len(self.problems) or self._is_left_to_people()):
            self._clean_up(failures)
            return False
        if not self.problems:
            # it is a member, and nothing fails: what it can't do shows when it has to take over
            self.problems = [f"{node} is shut out of its disks" for node in self._shut_out()]
        if not self.problems:
            self.problems = _configuration_problems(self.cluster)
        return not self.problems

    def _is_left_to_people(self) -> bool:
        topology = self.cluster.topology
        return topology.fencing.method == "none" or any(
            service.recovery in ("disable", "restart-disable") for service in topology.services.values())

    def _clean_up(self, failures: list[str]) -> None:
        if try_cleanup(self.cluster):
            self.cleaned = [failure.removeprefix(FAILED_ACTION) for failure in failures]

    def _switch_on(self) -> None:
        cluster = self.cluster
        patience = 0.0 if cluster.topology.fencing.action == "off" else _LEFT_OFF_S * cluster.driver.slowdown
        now = cluster.clock.now()
        for node, machine in cluster.machines.items():
            if machine.power() is not Power.OFF:
                self._off_since.pop(node, None)
            elif now - self._off_since.setdefault(node, now) >= patience \
                    and node not in self.switched_on:
                cluster.power_on(node)
                self.switched_on.append(node)

    def _reboot(self) -> None:
        """Who was fenced from its disks, and not let in again, goes on without its cluster software: it was told of its
        own fencing."""
        cluster = self.cluster
        for node, since_ns in self._shut_out().items():
            if cluster.clock.now_ns() - since_ns > _LEFT_OFF_S * 1e9 and node not in self.rebooted:
                cluster.machines[node].reset()
                self.rebooted.append(node)

    def _shut_out(self) -> dict[str, int]:
        """Who runs and may not write to its disks, since when (ns)."""
        cluster = self.cluster
        if SCSI not in cluster.topology.fencing.devices:
            return {}
        return {node: since_ns for node, since_ns in shut_out(cluster.log.events()).items() if cluster.is_running(node)}


def _configuration_problems(cluster: Any) -> list[str]:
    if "configuration" not in capabilities_of(cluster.topology):
        return []
    try:
        digests = configuration_digests(cluster)
    except FencelineError as error:
        return [error.message]
    if len(set(digests.values())) <= 1:
        return []
    return ["the nodes' configurations differ: " + ", ".join(
        f"{node} {digest[:12]}" for node, digest in digests.items())]
