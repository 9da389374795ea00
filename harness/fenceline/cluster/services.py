"""Find the node that runs a service, and check whether the service answers."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.core.errors import ClusterError, ClusterSilent, FencelineError, Timeout
from fenceline.core.wait import Deadline
from fenceline.judge.timeline.requests import is_relayed
from fenceline.model.event import good_reply

#: Seconds that the cluster may take to report where a service runs. This and the next two scale up under emulation.
OWNER_TIMEOUT_S = 20.0
#: Seconds to wait for a reply that shows which node serves.
REPLY_TIMEOUT_S = 2.0
#: Seconds to wait for a moving service to answer on its new node, before the cluster is queried.
MOVE_TIMEOUT_S = 30.0
#: Seconds within which a probe must succeed for a service to count as answering.
_ANSWER_TIMEOUT_S = 1.5


class Services:
    """The services of ``cluster``, as the cluster and its clients currently see them."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster

    def owner(self, service: str) -> str:
        """Return the node that runs ``service``, according to the cluster.

        This waits, because the cluster's view lags: a client gets a reply before Pacemaker has recorded the start.

        Raises:
            ClusterError: If it runs nowhere, or no node is reachable, for ``OWNER_TIMEOUT_S``.
            ClusterSilent: If no node reports a state for that long.
        """
        cluster = self._cluster
        owner: str | None = None
        last_problem = "no node was queried"
        last_silence: ClusterSilent | None = None

        def has_owner() -> bool:
            nonlocal owner, last_problem, last_silence
            try:
                owner = cluster.state().owner(service)
            except FencelineError as error:  # a node may not answer during a failover
                last_problem = error.message
                last_silence = error if isinstance(error, ClusterSilent) else None
                return False
            last_problem, last_silence = f"the service {service!r} does not run completely on any node", None
            return owner is not None

        try:
            cluster.poll(has_owner, OWNER_TIMEOUT_S, f"the cluster to report where {service} runs")
        except ClusterError as error:
            if last_silence is not None:
                raise last_silence from error
            raise ClusterError(f"{last_problem} ({error.message})") from error
        assert owner is not None
        return owner

    def holder(self, remote: str) -> str:
        """Return the member that holds the connection to the node ``remote``, according to the cluster.

        This waits while the connection is still being established.

        Raises:
            ClusterError: If ``remote`` is not a remote node, or no member holds the connection for ``OWNER_TIMEOUT_S``.
        """
        cluster = self._cluster
        if remote not in cluster.topology.nodes_with("remote"):
            raise ClusterError(f"{remote} is not a remote node")
        holders: list[str] = []

        def has_holder() -> bool:
            with contextlib.suppress(FencelineError):  # a node may not answer during a failover
                holder = cluster.state().holder(remote)
                holders[:] = [holder] if holder is not None else []
            return bool(holders)

        try:
            cluster.poll(has_holder, OWNER_TIMEOUT_S, f"a member to hold the connection to {remote}")
        except ClusterError as error:
            raise ClusterError(f"no member holds the connection to {remote} ({error.message})") from error
        return holders[0]

    def serving(self, service: str) -> str:
        """Return the node that serves ``service`` now, as seen from outside.

        This is the leader, or else the node that answers the next probe. If a real server answers, or the reply names
        no node, it is the node with the VIP. If neither identifies a single node, the cluster's own view decides.

        Raises:
            ClusterError: If no node serves, and the cluster reports that the service runs nowhere.
        """
        cluster = self._cluster
        settings = cluster.topology.services[service]
        is_led = cluster.topology.stack.leader_command
        if is_led and len(leaders := list(filter(cluster.is_running, cluster.agents.leaders()))) == 1:
            return leaders[0]
        if is_led or service not in cluster.client.services or settings.active == "all":
            return self.owner(service)
        since_ns = cluster.clock.now_ns()
        try:
            event, _ = cluster.log.wait_for(
                good_reply(service, since_ns),
                REPLY_TIMEOUT_S,
                f"{service} to answer",
                since_ns,
            )
        except Timeout:
            return self.owner(service)
        holders = [event.sender]
        if settings.vip and (settings.real_servers or holders == [None]):
            vip = f"address {settings.vip.address}"
            holders = [
                node
                for node in cluster.topology.cluster_nodes
                if cluster.is_running(node) and vip in cluster.agents.holdings_of(node)
            ]
        if len(holders) == 1 and holders[0] in cluster.topology.service_nodes:
            return holders[0]
        return self.owner(service)

    def is_answering(self, service: str) -> bool:
        """Return whether a new probe of ``service`` succeeds within 1.5 s, on every node if it is active on all."""
        client, deadline = self._cluster.client, Deadline(self._cluster.clock, _ANSWER_TIMEOUT_S)
        try:
            for target in client.targets_of(service):
                client.wait_answering(service, deadline.remaining_s, deadline.start_ns, target.node)
        except Timeout:
            return False
        return True

    def wait_for_reply_from(self, service: str, node: str) -> bool:
        """Wait at most ``MOVE_TIMEOUT_S`` for a reply of ``service`` from ``node``, and return whether one came.

        Return False at once if replies do not identify the node. The guests are not queried, because each query is one
        more process that competes with the move.
        """
        cluster = self._cluster
        settings = cluster.topology.services[service]
        if service not in cluster.client.services or is_relayed(cluster.topology, service) or settings.active == "all":
            return False
        since_ns = cluster.clock.now_ns()
        try:
            cluster.log.wait_for(
                good_reply(service, since_ns, node),
                MOVE_TIMEOUT_S,
                f"{node} to answer for {service}",
                since_ns,
            )
        except Timeout:
            return False
        return True
