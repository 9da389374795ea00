"""Functions that wait until a running cluster has formed, answers its clients, or is healthy."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.cluster.failed_starts import FailedStart, failed_start, start_error
from fenceline.cluster.health import is_quorate_and_complete
from fenceline.core.clock import paced
from fenceline.core.errors import ClusterError, StartFailed, Timeout
from fenceline.core.wait import Deadline
from fenceline.judge.timeline.host_load import host_delay_s
from fenceline.judge.timeline.intervals import Span
from fenceline.machines.console import last_lines
from fenceline.machines.protocol import Power
from fenceline.model.cluster_status import FailedAction
from fenceline.model.event import AgentStart, LockTest, PoweredOff, PoweredOn, Reply, events_of, is_event

#: Seconds within which an NFS client tests its lock once the server's grace period is over. It retries with a backoff
#: of up to 15 s (Linux's NFS4_POLL_RETRY_MAX).
_LOCK_TEST_TIMEOUT_S = 20.0
_SILENT_S = 10.0  # a longer wait for the first write is shown as progress
_NFS_STATE = "/var/lib/nfs"


class Waits:
    """Blocks until ``cluster`` reaches a state. Each timeout counts from the start of the call."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster

    def members(self, within: float) -> float:
        """Wait until every node has quorum and sees all others. Return the seconds waited.

        Raises:
            ClusterError: If that takes longer than ``within`` seconds.
        """
        cluster = self._cluster
        return cluster.poll(
            lambda: all(is_quorate_and_complete(cluster, node) for node in cluster.topology.cluster_nodes),
            within,
            "every node to see every other, with quorum",
        )

    def routed_replies(self, within: float) -> None:
        """Wait until every service has answered the routed client, which is behind a router, and those in the sites.

        Raises:
            Timeout: If a service does not answer within ``within`` seconds.
        """
        client, since_ns = self._cluster.routed_client, self._cluster.clock.now_ns()
        for service in client.services:
            client.wait_answering(service, within, since_ns)
        for site_client in self._cluster.site_clients:
            for service in site_client.services:
                site_client.wait_answering(service, within, since_ns, site_client.site)

    def first_probes(self, within: float) -> None:
        """Wait until the log has a probe result, good or bad, for every probed service.

        A cluster that is reused from an earlier scenario is ready at once, when this scenario's log is still empty.

        Raises:
            Timeout: If a service is not probed within ``within`` seconds.
        """
        log = self._cluster.log
        for service in self._cluster.client.services:
            log.wait_for(
                lambda event, service=service: isinstance(event, Reply) and event.service == service,
                within,
                f"a client to probe {service}",
            )

    def workload(self) -> None:
        """Wait until every service that is written to acknowledges a write, and every NFS client has its lock.

        A service can answer probes long before that, for example during the grace period of an NFS server.

        Raises:
            Timeout: If either takes longer than the topology's ``form_deadline``.
        """
        cluster = self._cluster
        within, since_ns = cluster.topology.form_deadline, cluster.clock.now_ns()
        try:
            cluster.append_client.wait_acknowledged(min(within, _SILENT_S))
        except Timeout as error:
            if within <= _SILENT_S:
                raise
            cluster.progress(f"{error.message}; waiting up to {within:g} s")
            cluster.append_client.wait_acknowledged(within - _SILENT_S)
        for name, service in cluster.topology.services.items():
            if service.nfs_client is not None:
                is_held = is_event(LockTest, service.nfs_client.node, service=name, state="held")
                cluster.log.wait_for(is_held, within, f"{service.nfs_client.node} to lock a file on {name}", since_ns)
                # nfsdcld's record of a new client survives a power cut only after the file system's next commit.
                cluster.session(cluster.services.owner(name)).run(f"sync --file-system {_NFS_STATE}", check=False)

    def last_client_reports(self) -> None:
        """Wait for what the clients have yet to report about the run so far: lost probes, and the state of NFS locks.

        A report that does not come is no error here. The judge decides whether it was due.
        """
        cluster = self._cluster
        for name, service in cluster.topology.services.items():
            if service.nfs_client is not None and cluster.services.is_answering(name):
                self._lock_test(name, service.builtin_daemon.grace + _LOCK_TEST_TIMEOUT_S)
        cluster.client.wait_for_lost_probes()

    def _lock_test(self, service: str, within: float) -> None:
        since_ns, is_report = self._cluster.clock.now_ns(), is_event(LockTest, service=service)
        with contextlib.suppress(Timeout):
            self._cluster.log.wait_for(
                lambda event: is_report(event) and event.t_ns - event.late_ns >= since_ns,
                within,
                f"a test of the lock on {service}",
                since_ns,
            )

    def clean_up_failed_actions(self) -> None:
        """Clean up the cluster's failed actions, and retry until that succeeds.

        Raises:
            ClusterError: If it keeps failing for ``boot_deadline`` seconds, as it does while the DC changes.
        """
        cluster = self._cluster
        cluster.poll(lambda: try_cleanup(cluster), cluster.boot_deadline, "the cleanup of failed actions")

    def healthy(self, within: float, may_clean_up: bool = False) -> float:
        """Wait until the cluster is healthy, and return the seconds waited.

        Args:
            within: The timeout in seconds.
            may_clean_up: Clean up once if failed actions are the only problem. This is for the first start, when
                machines that boot at the same time can be too slow for a resource agent's timeout.

        Raises:
            StartFailed: With ``may_clean_up``, as soon as it is clear that a resource does not start, or if the cluster
                does not become healthy although its machines and the host work.
            ClusterError: If problems remain after ``within`` seconds. The error lists them. If a machine did not boot
                or lost power, it has the tail of a console.
        """
        cluster = self._cluster
        deadline = Deadline(cluster.clock, within)
        last_shown_problem, is_cleanup_allowed = "", may_clean_up
        cleaned_events = 0  # the number of events before the cleanup, after which the cluster tries again

        def find_failed_start() -> FailedStart | None:
            if not may_clean_up:
                return None
            return failed_start(cluster.topology, cluster.log.events()[cleaned_events:], deadline.has_passed)

        def is_hopeless() -> bool:
            return deadline.has_passed or self._machine_stays_off() or find_failed_start() is not None

        # First wait for replies to the client's probes: unlike status queries, that adds no load to a busy guest.
        for service in cluster.client.services:
            while not cluster.services.is_answering(service):
                if is_hopeless():
                    break
            else:
                addresses = ", ".join(" or ".join(each.addresses) for each in cluster.client.targets_of(service))
                cluster.progress(f"{service} answers on {addresses} after {deadline.elapsed_s:.1f} s")
        while True:
            problems = cluster.problems()
            if not problems:
                return deadline.elapsed_s
            if problems[0] != last_shown_problem:
                last_shown_problem = problems[0]
                cluster.progress(f"waiting until the cluster is healthy: {last_shown_problem}")
            if is_cleanup_allowed and all(isinstance(problem, FailedAction) for problem in problems):
                is_cleanup_allowed = not try_cleanup(cluster)
                if not is_cleanup_allowed:
                    cleaned_events = len(cluster.log.events())
                    cluster.progress("cleaned up actions that failed while the machines booted")
            failed = find_failed_start()  # only once, because the cluster may begin another start at any time
            if failed or deadline.has_passed or self._machine_stays_off():
                overload_hint = self._host_overload_hint(deadline)
                # On an overloaded host a timeout says nothing about the resource.
                if failed and not (overload_hint and failed.has_timed_out):
                    raise start_error(cluster, failed)
                suspect = next(
                    (node for node in cluster.topology.nodes if any(node in text for text in problems)),
                    cluster.topology.cluster_nodes[0],
                )
                message = f"{cluster.topology.name} was not healthy after {deadline.elapsed_s:.1f} s: "
                message += "; ".join(problems) + self._probe_errors() + overload_hint
                if self._have_machines_worked():  # their consoles show only what every boot prints
                    raise StartFailed(message) if may_clean_up and not overload_hint else ClusterError(message)
                raise ClusterError(message, last_lines(cluster.consoles / f"{suspect}.log", "console"))
            cluster.clock.sleep(paced(0.2, cluster.clock))

    def _have_machines_worked(self) -> bool:
        """Return whether all members of the cluster booted and stayed on."""
        topology, events = self._cluster.topology, self._cluster.log.events()
        booted = {event.node for event in events if isinstance(event, AgentStart)}
        has_lost_power = any(isinstance(event, PoweredOff) for event in events)
        return booted >= set(topology.cluster_nodes) and not has_lost_power

    def _probe_errors(self) -> str:
        """Return a clause for each service whose last probe failed."""
        replies = {reply.service: reply for reply in events_of(Reply, self._cluster.log.events())}
        return "".join(f"; the last probe of {name}: {last.error}" for name, last in replies.items() if not last.ok)

    def _machine_stays_off(self) -> bool:
        """Return whether a machine is off and stays off. A BMC that reboots it would power it on within seconds."""
        cluster = self._cluster
        off = next((node for node, machine in cluster.machines.items() if machine.power() is Power.OFF), None)
        if off is None:
            return False
        try:
            cluster.log.wait_for(
                lambda event: isinstance(event, PoweredOn) and event.node == off,
                5.0,
                f"{off} to be switched on",
                cluster.clock.now_ns(),
            )
        except Timeout:
            return cluster.machines[off].power() is Power.OFF
        return False

    def _host_overload_hint(self, deadline: Deadline) -> str:
        """Return a hint about host overload if machines waited for a CPU for over half of the time, otherwise ""."""
        cpu_wait_s = host_delay_s(self._cluster.log.events(), Span(deadline.start_ns, self._cluster.clock.now_ns()))
        if cpu_wait_s <= deadline.elapsed_s / 2:
            return ""
        return (
            f"; its machines waited for a CPU for {cpu_wait_s:.0f} s of that time: the host is overloaded, try again "
            "when it is less busy"
        )


def try_cleanup(cluster: Any) -> bool:
    """Clean up the cluster's failed actions. Return False if that failed, for example because the DC changed."""
    try:
        cluster.stack.cleanup()
    except ClusterError:
        return False
    return True
