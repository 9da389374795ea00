"""The end of a scenario that has settled: heal the faults, and wait for the cluster to recover.

The events ``healing`` and ``recovery`` record that for the judge.
"""

from __future__ import annotations

import contextlib
import math
from dataclasses import dataclass, field

from fenceline.cluster.cluster import Cluster
from fenceline.cluster.waits import try_cleanup
from fenceline.core.clock import HOST_CLOCK, SECOND, Flag, paced
from fenceline.core.errors import ClusterError, FencelineError
from fenceline.core.terminal import one_line
from fenceline.core.wait import Deadline
from fenceline.faults.admin.cluster_software import configuration_digests
from fenceline.judge.registry import all_invariants
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.redundancy import skipped_boot_s
from fenceline.judge.timeline.scsi_reservations import locked_out_nodes
from fenceline.judge.verdict import judge
from fenceline.machines.protocol import Power
from fenceline.model.cluster_status import FailedAction
from fenceline.model.event import (
    Declaration,
    Event,
    Healing,
    PoweredOff,
    Recovery,
    ScenarioEnd,
)
from fenceline.model.fencing import SCSI
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.model.verdict import Judgement, Verdict
from fenceline.observe.log import EventLog
from fenceline.scenario.settling import skip_firmware
from fenceline.stacks.capabilities import capabilities_of

#: Seconds after which a machine that is still off, or still fenced from its disks, is assumed to stay so.
_LEFT_OFF_S = 5.0
#: The interval in seconds and the backoff of health polls. Each poll runs the cluster's tools, which would be most of
#: the load during a slow recovery.
_HEALTH_POLL_INTERVAL_S, _HEALTH_POLL_BACKOFF = 0.4, 0.03
_PROGRESS_INTERVAL_S = 60.0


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
    while not is_over.wait(1.0):
        skip_firmware(cluster)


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
