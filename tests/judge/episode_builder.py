"""Builds the complete log of a chaos episode from the nodes' actions, with matching replies and agent reports."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

from fenceline.faults import make_fault
from fenceline.faults.base import ending_fields
from fenceline.judge import judge
from fenceline.model.addressing import mac
from fenceline.model.topology import Topology
from tests.judge.logs import Log, ns

#: The seconds from power-on until a machine's agent reports, and until it is a member again.
BOOTED_S, JOINED_S = 8.0, 15.0


class Episode(Log):
    """A cluster that is healthy at 1 s, with each service on its first member or on the one in ``owners``.

    All times are seconds since the start of the log.
    """

    def __init__(self, topology: Topology, **owners: str) -> None:
        super().__init__(topology)
        #: For each service, (time, new owner or None).
        self.owner_changes: dict[str, list[tuple[float, str | None]]] = {
            name: [(0.0, owners.get(name, topology.cluster_nodes[0]))] for name in topology.services
        }
        #: For each node, (time, whether it runs from then on).
        self.run_changes = {node: [(0.0, True)] for node in topology.service_nodes}
        self.fault_count = 0
        self.add(0, "scenario", None, "scenario.begin", version=1, name="a test", origin="x", tags=[], seed=1)
        self.add(
            0.005,
            "wire",
            None,
            "wire.watch",
            addresses=[str(service.vip.address) for service in topology.services.values()],
        )
        for node in topology.nodes:
            self.power(0, node, "on", baseline=True)
        self.sees(0.01, *topology.cluster_nodes)
        for name, [(_, owner)] in self.owner_changes.items():
            for node in topology.service_nodes:
                self.set_resources(0.01, name, node, node == owner)
        self.ready(1)

    def inject(self, t: float, name: str, healed: float | None = None, **params: Any) -> Episode:
        """Add a real fault, with its declared impact and ending."""
        self.fault_count += 1
        fault = make_fault(name, **params)
        return self.fault(
            t,
            name,
            *fault.targets,
            id=self.fault_count,
            healed=healed,
            impact=fault.impact(self.topology),
            ending=ending_fields(fault, self.topology),
        )

    def sees(self, t: float, *members: str, quorate: bool = True) -> Episode:
        """Let ``members`` see each other and no other node."""
        for node in members:
            self.quorum(t, node, quorate, *members)
        return self

    def set_resources(self, t: float, service: str, node: str, present: bool, step: float = 0.0) -> float:
        """Start or stop the resources of ``service``, one every ``step`` seconds. Return the time of the last."""
        group = self.topology.services[service].group
        for resource in group if present else reversed(group):
            if resource.kind == "filesystem":
                self.add(
                    t,
                    "guest",
                    node,
                    "mount",
                    0.02,
                    source="x",
                    fstype="ext4",
                    mountpoint=resource.mountpoint,
                    mounted=present,
                )
            elif resource.kind == "vip":
                self.add(t, "guest", node, "address", 0.02, ip=str(resource.address), device="eth1", present=present)
                if present and step:
                    self.add(
                        t + 0.01,
                        "wire",
                        node,
                        "arp.sent",
                        0.001,
                        ip=str(resource.address),
                        mac=mac(self.topology, node, "service"),
                    )
            elif resource.port:
                self.add(t, "guest", node, "listen", 0.12, port=resource.port, present=present)
            t += step
        return t

    def starts(self, t: float, node: str, service: str = "web") -> Episode:
        self.owner_changes[service].append((self.set_resources(t, service, node, True, 0.2), node))
        return self

    def stops(self, t: float, node: str, service: str = "web") -> Episode:
        self.owner_changes[service].append((t, None))
        self.set_resources(t, service, node, False, 0.2)
        return self

    def moves(self, t: float, old: str, new: str, service: str = "web") -> Episode:
        return self.stops(t, old, service).starts(t + 1, new, service)

    def cut(self, t: float, node: str, why: str = "power_off") -> Episode:
        """Stop the node's machine."""
        self._stops_running(t, node)
        return self.off(t, node, why)

    def hangs(self, t: float, node: str) -> Episode:
        self._stops_running(t, node)
        return self.power(t, node, "paused")

    def _stops_running(self, t: float, node: str) -> None:
        if node in self.run_changes:
            self.run_changes[node].append((t, False))
        for owner_changes in self.owner_changes.values():
            if owner_changes[-1][1] == node:
                owner_changes.append((t, None))

    def boots(self, t: float, node: str, *members: str) -> Episode:
        """Power the node on, and let it rejoin ``members`` (by default, all)."""
        self.run_changes[node].append((t + BOOTED_S, True))
        self.power(t, node, "on").add(t + BOOTED_S, "guest", node, "agent.start", 0.02)
        for name in self.topology.services:
            self.set_resources(t + BOOTED_S, name, node, False)
        if node in self.topology.cluster_nodes:
            self.sees(t + JOINED_S, *(members or self.topology.cluster_nodes))
        return self

    def fenced(self, t: float, node: str) -> Episode:
        """Fence the node, and let it come back."""
        return self.bmc(t, node).cut(t + 0.05, node, "fence").boots(t + 0.2, node)

    def finish(self, recovered_at: float, end: float | None = None) -> Episode:
        """Record the recovery check, and end the log a little later."""
        end = end or recovered_at + 10
        self.add(recovered_at - 5, "scenario", None, "healing", faults=[])
        self.add(recovered_at, "scenario", None, "recovery", seconds=5.0, within=240, problems=[])
        for node, run_changes in self.run_changes.items():
            for (begin, is_running), (until, _) in pairwise([*run_changes, (end, False)]):
                if is_running:
                    self.ticks(begin, until, node)
        for name, owner_changes in self.owner_changes.items():
            for (begin, node), (until, _) in pairwise([*owner_changes, (end, None)]):
                self._add_replies(name, begin, until, node)
        return self.end(end)

    def _add_replies(self, service: str, begin: float, until: float, node: str | None) -> None:
        for kind, interval_s in (("reply", 0.1), ("reply.routed", 0.25)):
            for step in range(round((until - begin) / interval_s)):
                sent = begin + step * interval_s
                self.add(
                    sent + (0.004 if node else 1.0),
                    "client",
                    node,
                    kind,
                    0.001,
                    service=service,
                    ok=node is not None,
                    sent_ns=ns(sent),
                    error=None if node else "no answer",
                    sender=node,
                )

    def failed_checks(self) -> set[str]:
        """Return the names of all checks that did not pass."""
        return {result.check for result in judge(self.events, self.topology).results if not result.found_nothing}
