"""What a cluster that stands is waited for: its members, its clients, all of it."""

from __future__ import annotations

from typing import Any

from fenceline.cluster.health import is_quorate_and_complete
from fenceline.core.errors import ClusterError, Timeout
from fenceline.core.wait import Deadline
from fenceline.judge.exemptions.host_load import host_delay_s
from fenceline.judge.timeline.cluster_status import FAILED_ACTION
from fenceline.machines.console import last_lines
from fenceline.machines.protocol import Power


class Waits:
    """What ``cluster`` is waited for. The seconds of a wait count from when it begins."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster

    def members(self, within: float) -> float:
        """Waits until every node sees every other and quorum; returns the seconds it took.

        Raises:
            ClusterError: some node doesn't within ``within`` seconds.
        """
        cluster = self._cluster
        return cluster.poll(lambda: all(is_quorate_and_complete(cluster, node) for node in
                                        cluster.topology.cluster_nodes),
                            within, "every node to see every other, with quorum")

    def routed(self, within: float) -> None:
        """Waits until the client behind a router is answered by every service that it asks.

        Raises:
            Timeout: some service does not answer it within ``within`` seconds.
        """
        client, since = self._cluster.routed_client, self._cluster.clock.now_ns()
        for service in client.services:
            client.wait_answering(service, within, since)

    def asked(self, within: float) -> None:
        """Waits until a client has asked every service that it asks at all, and was answered or not: a cluster that is
        used again is ready the moment that a new log begins.

        Raises:
            Timeout: some service was not asked within ``within`` seconds.
        """
        log = self._cluster.log
        for service in self._cluster.client.services:
            log.wait_for(lambda event, service=service: event.kind == "reply" and event.data["service"] == service,
                         within, f"a client to ask {service}")

    def cleaned_up(self) -> None:
        """Waits until the cluster has forgotten its failed actions.

        Raises:
            ClusterError: its coordinator changed again and again, for ``boot_deadline``.
        """
        cluster = self._cluster
        cluster.poll(lambda: forgets_failures(cluster), cluster.boot_deadline,
                     "the cluster to forget its failed actions")

    def whole(self, within: float, cleans: bool = False) -> float:
        """Waits until nothing is wrong with the cluster any more; returns the seconds it took.

        Args:
            within: the deadline, in s.
            cleans: where failed actions are all that is wrong, they are cleaned up, once: for a cluster that comes up,
                as machines that boot beside each other may be too slow for an agent's timeout.

        Raises:
            ClusterError: something still is after ``within`` seconds: what, and the tail of the console.
        """
        cluster = self._cluster
        deadline = Deadline(cluster.clock, within)
        said, may_clean = "", cleans
        # the client sees the service first, without asking a busy guest for anything
        for service in cluster.client.services:
            while not cluster.services.is_answering(service):
                if deadline.has_passed or self._has_lost_a_machine():
                    break
            else:
                where = ", ".join(target.address for target in cluster.client.targets_of(service))
                cluster.progress(f"{service} answers on {where} after {deadline.elapsed_s:.1f} s")
        while True:
            found = cluster.problems()
            if not found:
                return deadline.elapsed_s
            if found[0] != said:
                said = found[0]
                cluster.progress(f"waiting: {said}")
            if may_clean and all(problem.startswith(FAILED_ACTION) for problem in found):
                may_clean = not forgets_failures(cluster)
                if not may_clean:
                    cluster.progress("cleaned up what failed while the machines booted")
            if deadline.has_passed or self._has_lost_a_machine():
                worst = next((node for node in cluster.topology.nodes if any(node in text for text in found)),
                             cluster.topology.cluster_nodes[0])
                raise ClusterError(
                    f"{cluster.topology.name} was not whole after {deadline.elapsed_s:.1f} s: {'; '.join(found)}"
                    + self._too_busy(deadline),
                    last_lines(cluster.consoles / f"{worst}.log", "console"))
            cluster.clock.sleep(0.2)

    def _has_lost_a_machine(self) -> bool:
        """Whether one is off and stays so: it comes back only if its BMC switches it on again, which is soon."""
        cluster = self._cluster
        off = next((node for node, machine in cluster.machines.items() if machine.power() is Power.OFF), None)
        if off is None:
            return False
        try:
            cluster.log.wait_for(lambda event: event.kind == "power.on" and event.node == off,
                                 5.0 * cluster.driver.slowdown, f"{off} to be switched on", cluster.clock.now_ns())
        except Timeout:
            return cluster.machines[off].power() is Power.OFF
        return False

    def _too_busy(self, deadline: Deadline) -> str:
        """What the host has to do with it, where it kept machines from running for half of the time or more; else
        ""."""
        took_s = host_delay_s(self._cluster.log.events(), deadline.start_ns, self._cluster.clock.now_ns())
        if took_s <= deadline.elapsed_s / 2:
            return ""
        return (f"; for {took_s:.0f} s of that its machines had to wait for a CPU: this host has too much else to do; "
                "try again when it has less")


def forgets_failures(cluster: Any) -> bool:
    """Has the cluster forget its failed actions; False where the coordinator changed under it: then it is to be asked
    again."""
    try:
        cluster.stack.cleanup()
    except ClusterError:
        return False
    return True
