"""Builds complete episodes from what the nodes do. Client replies and agent reports are derived from that."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

from fenceline.faults import make_fault
from fenceline.faults.base import ending_fields
from fenceline.judge import judge
from fenceline.model.addressing import mac
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import Log, ns

#: The seconds from power-on until a machine's agent reports, and until it is a member again.
BOOTED, JOINED = 8.0, 15.0


class Episode(Log):
    """A cluster that is healthy at 1 s, with each service on its first member or on the one in ``owners``.

    All times are seconds since the start of the log.
    """

    def __init__(self, about: Topology, **owners: str) -> None:
        super().__init__(about)
        self.stints: dict[str, list[tuple[float, str | None]]] = {
            name: [(0.0, owners.get(name, about.cluster_nodes[0]))] for name in about.services
        }
        self.runs = {node: [(0.0, True)] for node in about.service_nodes}
        self.faults = 0
        self.add(0, "scenario", None, "scenario.begin", name="a test", feature="x", tags=[], seed=1)
        self.add(
            0.005,
            "wire",
            None,
            "wire.watch",
            addresses=[str(service.vip.address) for service in about.services.values()],
        )
        for node in about.nodes:
            self.power(0, node, "on", baseline=True)
        self.sees(0.01, *about.cluster_nodes)
        for name, [(_, owner)] in self.stints.items():
            for node in about.service_nodes:
                self.parts(0.01, name, node, node == owner)
        self.ready(1)

    def strike(self, t: float, name: str, healed: float | None = None, **params: Any) -> Episode:
        """Add a real fault, with its declared impact and ending."""
        self.faults += 1
        fault = make_fault(name, **params)
        return self.fault(
            t,
            name,
            *fault.targets,
            id=self.faults,
            healed=healed,
            cost=fault.impact(self.topology),
            ending=ending_fields(fault, self.topology),
        )

    def sees(self, t: float, *members: str, quorate: bool = True) -> Episode:
        """Let ``members`` see each other and nobody else."""
        for node in members:
            self.quorum(t, node, quorate, *members)
        return self

    def parts(self, t: float, service: str, node: str, there: bool, step: float = 0.0) -> float:
        """Start or stop the resources of ``service``, one every ``step`` seconds. Return the time of the last."""
        group = self.topology.services[service].group
        for part in group if there else reversed(group):
            if part.kind == "filesystem":
                self.add(
                    t,
                    "guest",
                    node,
                    "mount",
                    0.02,
                    source="x",
                    fstype="ext4",
                    mountpoint=part.mountpoint,
                    mounted=there,
                )
            elif part.kind == "vip":
                self.add(t, "guest", node, "address", 0.02, ip=str(part.address), device="eth1", present=there)
                if there and step:
                    self.add(
                        t + 0.01,
                        "wire",
                        node,
                        "arp.sent",
                        0.001,
                        ip=str(part.address),
                        mac=mac(self.topology, node, "service"),
                    )
            elif part.port:
                self.add(t, "guest", node, "listen", 0.12, port=part.port, present=there)
            t += step
        return t

    def starts(self, t: float, node: str, service: str = "web") -> Episode:
        self.stints[service].append((self.parts(t, service, node, True, 0.2), node))
        return self

    def stops(self, t: float, node: str, service: str = "web") -> Episode:
        self.stints[service].append((t, None))
        self.parts(t, service, node, False, 0.2)
        return self

    def moves(self, t: float, old: str, new: str, service: str = "web") -> Episode:
        return self.stops(t, old, service).starts(t + 1, new, service)

    def cut(self, t: float, node: str, why: str = "power_off") -> Episode:
        """Stop the node's machine."""
        self._stands(t, node)
        return self.off(t, node, why)

    def hangs(self, t: float, node: str) -> Episode:
        self._stands(t, node)
        return self.power(t, node, "paused")

    def _stands(self, t: float, node: str) -> None:
        if node in self.runs:
            self.runs[node].append((t, False))
        for stints in self.stints.values():
            if stints[-1][1] == node:
                stints.append((t, None))

    def boots(self, t: float, node: str, *members: str) -> Episode:
        """Power the node on, and let it rejoin ``members`` (by default, all)."""
        self.runs[node].append((t + BOOTED, True))
        self.power(t, node, "on").add(t + BOOTED, "guest", node, "agent.start", 0.02)
        for name in self.topology.services:
            self.parts(t + BOOTED, name, node, False)
        if node in self.topology.cluster_nodes:
            self.sees(t + JOINED, *(members or self.topology.cluster_nodes))
        return self

    def shot(self, t: float, node: str) -> Episode:
        """Fence the node, and let it come back."""
        return self.bmc(t, node).cut(t + 0.05, node, "fence").boots(t + 0.2, node)

    def over(self, whole: float, end: float | None = None) -> Episode:
        """Record the recovery check, and end the log a little later."""
        end = end or whole + 10
        self.add(whole - 5, "scenario", None, "healing", faults=[])
        self.add(whole, "scenario", None, "whole", seconds=5.0, within=240, problems=[])
        for node, runs in self.runs.items():
            for (begin, does), (until, _) in pairwise([*runs, (end, False)]):
                if does:
                    self.ticks(begin, until, node)
        for name, stints in self.stints.items():
            for (begin, node), (until, _) in pairwise([*stints, (end, None)]):
                self._ask(name, begin, until, node)
        return self.end(end)

    def _ask(self, service: str, begin: float, until: float, node: str | None) -> None:
        for kind, every in (("reply", 0.1), ("reply.routed", 0.25)):
            for step in range(round((until - begin) / every)):
                sent = begin + step * every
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
                    **{"from": node},
                )

    def broken(self) -> set[str]:
        """Return the names of all checks that did not pass."""
        return {
            result.check for result in judge(self.events, self.topology).results if result.verdict is not Verdict.PASS
        }
