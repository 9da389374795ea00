"""Who runs a service of a cluster, who serves it, and whether it answers."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.core.errors import ClusterError, ClusterSilent, FencelineError, Timeout
from fenceline.core.wait import Deadline
from fenceline.model.event import good_reply

#: For so long (s; longer where machines are emulated) the cluster may take to say where a service runs.
OWNER_WITHIN = 20.0
#: For so long (s; likewise) a client's answer is waited for that says who serves.
ANSWER_WITHIN = 2.0
#: For so long (s; likewise) a service that moves is waited for where it goes before the cluster is asked.
ARRIVES_WITHIN = 30.0


class Services:
    """The services of ``cluster``, as it and their clients see them now."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster

    def owner(self, service: str) -> str:
        """The node on which ``service`` runs, in the cluster's own view. That comes after the fact: a client has its
        answer before Pacemaker has noted that the daemon was started. So it is waited for.

        Raises:
            ClusterError: it runs nowhere, or nobody could be asked, for ``OWNER_WITHIN`` seconds.
            ClusterSilent: likewise nobody who was asked could tell.
        """
        cluster = self._cluster
        found: list[str] = []
        last = ["nobody was asked"]
        silent: list[ClusterSilent] = []

        def is_told() -> bool:
            try:
                owner = cluster.state().owner(service)
            except FencelineError as error:  # in the middle of a failover who is asked may not answer
                last[:] = [error.message]
                silent[:] = [error] if isinstance(error, ClusterSilent) else []
                return False
            silent.clear()
            last[:] = [f"the service {service!r} runs on no node as a whole"]
            found[:] = [owner] if owner is not None else []
            return bool(found)
        try:
            cluster.poll(is_told, OWNER_WITHIN * cluster.driver.slowdown, f"the cluster to say where {service} runs")
        except ClusterError as error:
            if silent:
                raise silent[0] from error
            raise ClusterError(f"{last[0]} ({error.message})") from error
        return found[0]

    def holder(self, remote: str) -> str:
        """The member that holds the connection to the node ``remote``, in the cluster's own view. It is waited for: one
        that is only being made is nobody's yet.

        Raises:
            ClusterError: ``remote`` is no remote node, or nobody holds the connection for ``OWNER_WITHIN`` seconds.
        """
        cluster = self._cluster
        if remote not in cluster.topology.nodes_with("remote"):
            raise ClusterError(f"{remote} is no remote node")
        found: list[str] = []

        def is_told() -> bool:
            with contextlib.suppress(FencelineError):  # in the middle of a failover who is asked may not answer
                holder = cluster.state().holder(remote)
                found[:] = [holder] if holder is not None else []
            return bool(found)
        try:
            cluster.poll(is_told, OWNER_WITHIN * cluster.driver.slowdown,
                         f"a member to hold the connection to {remote}")
        except ClusterError as error:
            raise ClusterError(f"nobody holds the connection to {remote} ({error.message})") from error
        return found[0]

    def serving(self, service: str) -> str:
        """The node that serves ``service`` now, as those outside see it: it answers what a client asks from now on; or
        it has the address, where answers come from the real servers behind it. Where no client can tell, the one that
        the cluster says.

        Raises:
            ClusterError: nobody serves, and the cluster says that it runs nowhere.
        """
        cluster = self._cluster
        settings = cluster.topology.services[service]
        if service not in cluster.client.services or settings.active == "all":
            return self.owner(service)
        since = cluster.clock.now_ns()
        try:
            event, _ = cluster.log.wait_for(good_reply(service, since), ANSWER_WITHIN * cluster.driver.slowdown,
                                            f"{service} to answer", since)
        except Timeout:
            return self.owner(service)
        holders = [event.data["from"]]
        if settings.real_servers:
            vip = f"address {settings.vip.address}"
            holders = [node for node in cluster.topology.cluster_nodes
                       if cluster.is_running(node) and vip in cluster.agents.holdings_of(node)]
        if len(holders) == 1 and holders[0] in cluster.topology.service_nodes:
            return holders[0]
        return self.owner(service)

    def is_answering(self, service: str) -> bool:
        """Whether a client of ``service`` gets an answer to what it asks now, within 1.5 s: from every node, if it is
        active on all."""
        client, deadline = self._cluster.client, Deadline(self._cluster.clock, 1.5)
        try:
            for target in client.targets_of(service):
                client.wait_answering(service, deadline.remaining_s, deadline.start_ns, target.node)
        except Timeout:
            return False
        return True

    def await_answer_of(self, service: str, node: str) -> bool:
        """Waits until a client of ``service`` is answered by ``node``, for at most ``ARRIVES_WITHIN`` s; whether it
        was. Where no client can tell who answers, nothing is waited for.

        Guests that move a service are not asked how far they are: each question is one more process among those that
        move it.
        """
        cluster = self._cluster
        settings = cluster.topology.services[service]
        if service not in cluster.client.services or settings.real_servers or settings.active == "all":
            return False
        since = cluster.clock.now_ns()
        try:
            cluster.log.wait_for(good_reply(service, since, node), ARRIVES_WITHIN * cluster.driver.slowdown,
                                 f"{node} to answer for {service}", since)
        except Timeout:
            return False
        return True
