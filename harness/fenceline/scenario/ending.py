"""The end of a scenario: wait until the run has settled, heal the faults, and wait for the cluster to recover.

A run has settled when no invariant needs further events for its result. The three phases are recorded for the judge in
the events ``settled``, ``healing`` and ``recovery``: see ``fenceline.model.event``.
"""

from __future__ import annotations

import contextlib
import math
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from fenceline.cluster.cluster import Cluster
from fenceline.cluster.waits import try_cleanup
from fenceline.core.clock import HOST_CLOCK, SECOND, Flag, paced
from fenceline.core.errors import ClusterError, FencelineError, Timeout
from fenceline.core.terminal import one_line
from fenceline.core.wait import Deadline
from fenceline.faults.admin.cluster_software import configuration_digests
from fenceline.judge.pending import (
    PendingItem,
    may_change_pending,
    pending_items,
    recoveries_in_progress,
    unseen_effects,
)
from fenceline.judge.registry import all_invariants
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import all_incidents
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.redundancy import skipped_boot_s
from fenceline.judge.timeline.requests import SLOW_NS
from fenceline.judge.timeline.scsi_reservations import locked_out_nodes
from fenceline.judge.verdict import judge
from fenceline.machines.protocol import DelaysBoot, Power
from fenceline.model.cluster_status import FailedAction
from fenceline.model.event import (
    Append,
    BootSkipped,
    Declaration,
    Event,
    Healing,
    PoweredOff,
    Recovery,
    Reply,
    ScenarioEnd,
    Settled,
    events_of,
    good_reply,
    is_event,
)
from fenceline.model.fencing import SCSI
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.model.verdict import Judgement, Verdict
from fenceline.observe.appends import APPEND_TIMEOUT_S
from fenceline.observe.log import EventLog
from fenceline.stacks.capabilities import capabilities_of

#: The shortest time between two scans of the log for what is still pending, in seconds. A scan slows the observers
#: down, because they are threads of the same process.
_MIN_SCAN_INTERVAL_S = 0.25
#: Scans are also at least this fraction of the elapsed time apart, because a longer log takes longer to scan.
_SCAN_BACKOFF = 0.1
#: How many times a wait may be extended because a service stopped answering during a scan, or because a deadline
#: moved. If that keeps happening, the log already has enough evidence of it for the judge.
_MAX_EXTENSIONS = 10
#: Seconds that an event may take to travel from a guest agent to the log.
_EVENT_DELAY_S = 0.5
#: Nanoseconds to wait past a deadline. In virtual time the log would otherwise end exactly at the deadline, when
#: nothing is late yet.
_OVERDUE_NS = 1_000_000
#: Seconds after which a machine that is still off, or still fenced from its disks, is assumed to stay so.
_LEFT_OFF_S = 5.0
_QUICKEST_BOOT_S = 4.0  # that of a virtual machine
#: For how many seconds a recovery that is making progress is watched, although no verdict depends on it.
_MAX_WATCH_S = 300.0
#: The interval in seconds and the backoff of health polls. Each poll runs the cluster's tools, which would be most of
#: the load during a slow recovery.
_HEALTH_POLL_INTERVAL_S, _HEALTH_POLL_BACKOFF = 0.4, 0.03
#: The most seconds between two calls of ``look``, because no event announces what it sees.
_LOOK_INTERVAL_S = 2.0
_PROGRESS_INTERVAL_S = 60.0


def settle(
    log: EventLog,
    topology: Topology,
    progress: Callable[[str], Any],
    after: str = "steps",
    look: Callable[[], Any] | None = None,
    only_effects: bool = False,
) -> float:
    """Wait until nothing is pending in ``log``, and return the seconds waited. Steps and runs all end by this rule.

    Args:
        log: The scenario's event log.
        topology: The cluster under test.
        progress: Receives progress lines.
        after: "steps" or "healing", for the ``settled`` event.
        look: Records in the log what no observer reports. It is called before each scan.
        only_effects: Wait only until the faults have shown, and not for the cluster's reaction.
    """
    start_s = log.clock.now()
    waited_for: list[str] = []
    extensions_left = _MAX_EXTENSIONS
    deadlines: dict[str, set[int]] = defaultdict(set)
    while True:
        scan_start_s = log.clock.now()
        if look is not None:
            look()
        events = log.complete_events()
        declared = events_of(Declaration, events)
        # The cluster fails over, and the downtime is reported, whether or not the scenario expects an outage.
        history = History(
            (event for event in events if not (isinstance(event, Declaration) and event.outage)), topology
        )
        pending = (unseen_effects if only_effects else pending_items)(history, log.clock.now_ns() - _OVERDUE_NS)
        for item in pending:
            deadlines[item.description].add(item.due_ns // SECOND)
        pending = [item for item in pending if len(deadlines[item.description]) <= _MAX_EXTENSIONS]
        is_expected = any(each.outage or each.invariant == "failover budget" for each in declared)
        # Somebody's real service must not stay down for the sake of a figure.
        if topology.is_disposable and not (only_effects or is_expected):
            watched_ns = round((start_s + _MAX_WATCH_S) * SECOND)
            items = (replace(item, due_ns=min(item.due_ns, watched_ns)) for item in recoveries_in_progress(history))
            pending = pending or [item for item in items if item.due_ns > log.clock.now_ns()]
        if not pending:
            if extensions_left == 0 or not _stopped_answering_since(log, history):
                break
            extensions_left -= 1
            continue
        if new := list(dict.fromkeys(item.description for item in pending if item.description not in waited_for)):
            waited_for += new
            progress(f"before judging, waiting for {new[0]}" + (f", and {len(new) - 1} more" if new[1:] else ""))
        now = log.clock.now()
        _wait_for_change(
            log,
            pending,
            scan_start_s,
            max(_MIN_SCAN_INTERVAL_S, 2 * (now - scan_start_s), _SCAN_BACKOFF * (now - start_s)),
            math.inf if look is None else _LOOK_INTERVAL_S,
        )
    seconds = log.clock.now() - start_s
    if not only_effects:
        log.add(Settled(seconds=round(seconds, 3), waited_for=waited_for, after=after))
    return seconds


def _stopped_answering_since(log: EventLog, history: History) -> bool:
    """Return whether a service that answered at the end of ``history`` has stopped answering since.

    Scanning a long log takes seconds on a busy host, and an outage may begin meanwhile. A write that hangs is in the
    log only when it has timed out.
    """
    down = {incident.service for incident in all_incidents(history) if incident.end_ns is None}
    written = {write.service for write in history.of(Append)} - down
    if any(_is_write_failing(log, service, history.log_end_ns) for service in sorted(written)):
        return True
    last_replies = {
        event.service: event for event in log.events() if isinstance(event, Reply) and event.t_ns > history.log_end_ns
    }
    return any(
        name not in down and not (event.ok and event.t_ns - event.sent_ns <= SLOW_NS)
        for name, event in last_replies.items()
    )


def _is_write_failing(log: EventLog, service: str, since_ns: int) -> bool:
    """Wait for the writes that are sent to ``service`` after ``since_ns``, and return whether they only fail."""
    try:
        log.wait_for(good_reply(service, since_ns, cls=Append), 2 * APPEND_TIMEOUT_S, "a write", since_ns)
    except Timeout:
        return any(event.t_ns > since_ns for event in filter(is_event(Append, service=service, ok=False), log.events()))
    return False


def _wait_for_change(
    log: EventLog, pending: list[PendingItem], scan_start_s: float, pause_s: float, max_wait_s: float
) -> None:
    """Wait for an event that may change the ``pending`` conditions, or for the first of their deadlines.

    Args:
        log: The scenario's event log.
        pending: The conditions that the last scan found.
        scan_start_s: When that scan began.
        pause_s: The shortest wait, unless a deadline comes first.
        max_wait_s: The longest wait, unless ``pause_s`` is longer.
    """
    start_ns = log.clock.now_ns()
    remaining_s = max(0.0, (min(item.due_ns for item in pending) + _OVERDUE_NS - start_ns) / 1e9)
    remaining_s = min(remaining_s, max(pause_s, max_wait_s))
    log.clock.sleep(min(pause_s, remaining_s))
    remaining_s -= (log.clock.now_ns() - start_ns) / 1e9
    since_ns = round((scan_start_s - _EVENT_DELAY_S) * 1e9)
    with contextlib.suppress(Timeout):
        log.wait_for(
            lambda event: may_change_pending(event, pending), max(0.0, remaining_s), "a relevant event", since_ns
        )


def reason_to_skip_recovery(events: list[Event], topology: Topology) -> str | None:
    """Return why healing and checking recovery is pointless after ``events``, or None if it is not.

    A violated invariant decides the run, whether it was expected or not. It may also leave damage that only an
    administrator can repair.
    """
    checked_after_healing = {invariant.name for invariant in all_invariants() if invariant.needs_healing}
    so_far = [
        event for event in events if not isinstance(event, Declaration) or event.invariant not in checked_after_healing
    ]
    end_ns = max((event.t_ns for event in so_far), default=0)
    judgement = judge([*so_far, ScenarioEnd(t_ns=end_ns)], topology)
    if judgement.verdict in (Verdict.PASS, Verdict.UNKNOWN) and not _expected_violations(judgement):
        return None
    violated = _expected_violations(judgement)
    if violated:
        return f"{', '.join(violated)} was violated, as the scenario expected"
    assert judgement.deciding_result
    return f"the run was {judgement.verdict} before ({judgement.deciding_result.check})"


def _expected_violations(judgement: Judgement) -> list[str]:
    return [result.check for result in judgement.results if result.is_expected_violation]


def heal_and_recover(cluster: Cluster) -> bool:
    """Heal every fault, do an administrator's routine repairs, and wait until ``cluster`` is healthy.

    Machines that fencing left off are powered on, and machines that it cut off from their disks are rebooted. Failed
    actions are cleaned up once everything else has recovered. They are cleaned up earlier only if the topology depends
    on an administrator: it has no fencing, or a recovery policy that disables a service.

    Returns:
        Whether the cluster is healthy. The log records faults that could not be healed, and remaining problems.
    """
    is_over = Flag(cluster.clock)
    if cluster.topology.timing.boot_s and cluster.topology.has_virtual_hardware:
        cluster.clock.thread(lambda: _skip_boot_delays(cluster, is_over), "quick-boots")
    try:
        return _heal_and_wait(cluster)
    finally:
        is_over.set()


def _skip_boot_delays(cluster: Cluster, is_over: Flag) -> None:
    """Skip a server's firmware, once the others have noticed its absence, and while no client depends on it."""
    min_off_s = max(_QUICKEST_BOOT_S, cluster.topology.stack.notice_s)
    machines = {node: machine for node, machine in cluster.machines.items() if isinstance(machine, DelaysBoot)}
    while machines and not is_over.wait(1.0):
        if _do_services_work(cluster.log, cluster.topology):
            for node, machine in machines.items():
                if seconds := machine.skip_boot_delay(min_off_s):
                    cluster.log.add(BootSkipped(node=node, seconds=round(seconds, 3)))


def _heal_and_wait(cluster: Cluster) -> bool:
    log: EventLog = cluster.log
    log.add(Healing(faults=[active.fault.name for active in cluster.faults.active]))
    unhealed = cluster.faults.heal_all()
    if unhealed and _wait_for_first_member(cluster):
        unhealed = cluster.faults.heal_all()
    if unhealed:
        return False
    recovery = _Recovery(cluster)
    start_s = log.clock.now()
    topology = cluster.topology
    boot_s = topology.timing.boot_s + topology.boot_deadline
    # A real server may take ten minutes to boot, which is too long to wait without need.
    within = topology.form_deadline + (boot_s if topology.has_virtual_hardware else 0)
    recovery.wait(within)
    if (
        recovery.problems
        and not topology.has_virtual_hardware
        and _was_any_node_down(log.events(), round(start_s * SECOND))
    ):
        within += boot_s
        recovery.wait(boot_s)
    if recovery.problems and (resync_s := sum(kind.resync_s(cluster) for kind in storage_kinds_in(topology))):
        # a resync takes a time that depends on the disk's size, and resources that wait for it start afterwards
        extra_s = math.ceil(resync_s + topology.stack.action_timeout_s)
        within += extra_s
        recovery.wait(extra_s)
    log.add(
        Recovery(
            seconds=round(log.clock.now() - start_s + skipped_boot_s(log.events(), Span(round(start_s * SECOND))), 3),
            within=within,
            problems=recovery.problems,
            switched_on=recovery.switched_on,
            rebooted=recovery.rebooted,
            cleaned=recovery.cleaned,
            cleanup_start_ns=recovery.cleanup.start_ns,
            cleanup_end_ns=recovery.cleanup.end_ns,
        )
    )
    return not recovery.problems


def _do_services_work(log: EventLog, topology: Topology) -> bool:
    """Return whether the last read and the last write of each service succeeded, and were recent."""
    last = {(event.service, event.kind): event for event in log.events() if isinstance(event, Reply | Append)}
    since_ns = log.clock.now_ns() - 2 * SECOND
    is_each_probed = {service for service, _ in last} >= set(topology.services)
    return is_each_probed and all(event.ok and event.t_ns > since_ns for event in last.values())


def _was_any_node_down(events: list[Event], since_ns: int) -> bool:
    """Return whether a node was off or booting at any time since ``since_ns``."""
    latest = {event.node: event for event in events if event.kind in ("power.off", "agent.start")}
    return any(isinstance(event, PoweredOff) or event.t_ns > since_ns for event in latest.values())


def _wait_for_first_member(cluster: Cluster) -> bool:
    """If no member is online, wait for one. Return True only if a wait was needed and a member came online.

    Some faults are healed with a cluster command, which fails while all members are still booting.
    """

    def is_any_online() -> bool:
        with contextlib.suppress(ClusterError):
            return bool(cluster.stack.state().online())
        return False

    if is_any_online():
        return False
    with contextlib.suppress(ClusterError):
        cluster.poll(
            is_any_online,
            cluster.topology.form_deadline,
            "a member to be online",
            backoff=_HEALTH_POLL_BACKOFF,
        )
        return True
    return False


@dataclass
class _Recovery:
    """A recovery in progress: the remaining problems, and the manual repairs that were needed."""

    cluster: Cluster
    problems: list[str] = field(default_factory=list)
    switched_on: list[str] = field(default_factory=list)
    rebooted: list[str] = field(default_factory=list)
    cleaned: list[str] = field(default_factory=list)
    cleanup: Span = Span(0, 0)
    _off_since: dict[str, float] = field(default_factory=dict)
    _quiet: Deadline = field(default_factory=lambda: Deadline(HOST_CLOCK, _PROGRESS_INTERVAL_S))

    def wait(self, within: float) -> None:
        """Wait at most ``within`` seconds until no problem remains."""
        with contextlib.suppress(ClusterError):  # the caller records the remaining problems
            self.cluster.poll(
                self.repair_and_check,
                within,
                "the cluster to recover",
                backoff=_HEALTH_POLL_BACKOFF,
                interval_s=paced(_HEALTH_POLL_INTERVAL_S, self.cluster.clock),
            )

    def repair_and_check(self) -> bool:
        """Do the repairs that are due, and return whether no problem remains."""
        self._switch_on()
        self._reboot()
        self.problems = self.cluster.problems()
        if self.problems and self._quiet.has_passed:
            self._quiet = Deadline(HOST_CLOCK, _PROGRESS_INTERVAL_S)
            self.cluster.progress.notice(f"still waiting for recovery: {one_line(self.problems[0])}")
        failures = [problem for problem in self.problems if isinstance(problem, FailedAction)]
        if (failures or not self.problems) and self._repair_by_hand():
            self.problems, self.cleaned = self.problems or ["a member had to be repaired by hand"], []
            self._clean_up(failures)
            return False
        needs_cleanup, only_failures_remain = failures and not self.cleaned, len(failures) == len(self.problems)
        if needs_cleanup and (only_failures_remain or self._needs_administrator()):
            self._clean_up(failures)
            return False
        if not self.problems:
            # such a node looks healthy until it has to take over
            self.problems = [f"{node} is shut out of its disks" for node in self._locked_out_nodes()]
        if not self.problems:
            self.problems = _configuration_problems(self.cluster)
        return not self.problems

    def _repair_by_hand(self) -> bool:
        try:
            return bool(self.cluster.stack.repair_by_hand())
        except FencelineError:  # the next poll tries again
            return False

    def _needs_administrator(self) -> bool:
        topology = self.cluster.topology
        return topology.fencing.method == "none" or any(
            service.recovery in ("disable", "restart-disable") for service in topology.services.values()
        )

    def _clean_up(self, failures: list[FailedAction]) -> None:
        start_ns = self.cluster.clock.now_ns()
        if try_cleanup(self.cluster):
            self.cleanup = Span(start_ns, self.cluster.clock.now_ns())
            self.cleaned = [failure.action for failure in failures]

    def _switch_on(self) -> None:
        cluster = self.cluster
        grace_s = 0.0 if cluster.topology.fencing.action == "off" else _LEFT_OFF_S
        now = cluster.clock.now()
        for node, machine in cluster.machines.items():
            if machine.power() is not Power.OFF:
                self._off_since.pop(node, None)
            elif now - self._off_since.setdefault(node, now) >= grace_s and node not in self.switched_on:
                cluster.power_on(node)
                self.switched_on.append(node)

    def _reboot(self) -> None:
        """Reboot nodes that were fenced from their disks and not readmitted.

        Such a node keeps running, but its cluster software stopped when it learnt of its own fencing.
        """
        cluster = self.cluster
        for node, since_ns in self._locked_out_nodes().items():
            if cluster.clock.now_ns() - since_ns > _LEFT_OFF_S * 1e9 and node not in self.rebooted:
                cluster.machines[node].reset()
                self.rebooted.append(node)

    def _locked_out_nodes(self) -> dict[str, int]:
        """Return {node: since_ns} for the running nodes that may not write to their disks."""
        cluster = self.cluster
        if SCSI not in cluster.topology.fencing.devices:
            return {}
        return {
            node: since_ns
            for node, since_ns in locked_out_nodes(cluster.log.events()).items()
            if cluster.is_running(node)
        }


def _configuration_problems(cluster: Cluster) -> list[str]:
    if "configuration" not in capabilities_of(cluster.topology):
        return []
    try:
        digests = configuration_digests(cluster)
    except FencelineError as error:
        return [error.message]
    if len(set(digests.values())) <= 1:
        return []
    return [
        "the nodes' configurations differ: " + ", ".join(f"{node} {digest[:12]}" for node, digest in digests.items())
    ]
