"""Unplugged cables in the fabric, confirmed with ARP."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import is_event
from fenceline.faults.claims import CableOf, interface_claim
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.model.event import EVENT_TYPES

_SWITCH_MARGIN_S = 30.0  # time that a busy host may need to switch a cable
_ARP_TIMEOUT_S = 0.05
_LINK_WATCH_S = 1.0  # Linux may take this long to use a link that has come up (net/core/link_watch.c)


@dataclass(frozen=True)
class FabricCables:
    """See ``PacketFilter.cables``."""

    table: str
    node: str
    networks: Sequence[str]

    def switch(self, cluster: ClusterHandle, is_down: bool) -> None:
        for link in map(cluster.hardware(self.node).link, self.networks):
            link.down() if is_down else link.up()

    def inject(self, cluster: ClusterHandle) -> None:
        self.switch(cluster, is_down=True)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        answering = [network for network in self.networks if cluster.fabric.answers_arp(self.node, network, 0.3)]
        if answering:
            raise FaultError(f"not confirmed: {self.node} still answers ARP on {', '.join(answering)}")
        return {"arp": "no answer for 300 ms"}

    def confirm_flapping(self, cluster: ClusterHandle, since_ns: int, down: float, up: float) -> dict[str, Any]:
        two_cycles_s = 2 * (down + up) + 2
        timeout_s = two_cycles_s + _SWITCH_MARGIN_S
        network = self.networks[0]
        # Three events span one complete down phase and one complete up phase.
        times_ns: list[int] = []
        for kind in ("link.down", "link.up", "link.down"):
            after = times_ns[-1] + 1 if times_ns else since_ns
            try:
                event, _ = cluster.log.wait_for(
                    is_event(EVENT_TYPES[kind], self.node, network=network),
                    timeout_s,
                    f"a {kind} of {self.node}",
                    after,
                )
            except Timeout as error:
                raise FaultError(f"not confirmed: {error.message}") from error
            times_ns.append(event.t_ns)
        down_s, up_s = ((after - before) / 1e9 for before, after in itertools.pairwise(times_ns))
        # Confirm it from the other end of the cable: ARP must go unanswered, and then be answered again.
        attempts = max(4, round(two_cycles_s / _ARP_TIMEOUT_S))
        was_silent = any(not cluster.fabric.answers_arp(self.node, network, _ARP_TIMEOUT_S) for _ in range(attempts))
        must_answer = up >= _LINK_WATCH_S
        answers = cluster.fabric.answers_arp(self.node, network, timeout_s if must_answer else two_cycles_s)
        if not was_silent or (must_answer and not answers):
            raise FaultError(
                f"not confirmed: {self.node} {'never answers' if was_silent else 'always answers'} ARP on {network}"
            )
        arp = "comes and goes" if answers else "no answer"
        return {"arp": arp, "down_s": round(down_s, 3), "up_s": round(up_s, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.faults.state.restore(CableOf(self.node, network) for network in self.networks)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        def is_claimed(network: str) -> bool:
            resources = CableOf(self.node, network), interface_claim(self.node, network).resource
            return any(map(cluster.faults.state.holder_of, resources))

        networks = [network for network in self.networks if not is_claimed(network)]
        down = [network for network in networks if not cluster.hardware(self.node).link(network).is_up()]
        if down:
            raise FaultError(f"the cables of {self.node} in {', '.join(down)} are still unplugged")
        silent = [  # the node may be booting after it was fenced, and may be fenced during the wait
            network
            for network in networks
            if cluster.is_running(self.node)
            and not cluster.fabric.answers_arp(self.node, network, cluster.boot_deadline)
        ]
        if not cluster.is_running(self.node):
            return {"links": "up", "arp": f"{self.node} does not run"}
        if silent:
            raise FaultError(f"{self.node} does not answer ARP on {', '.join(silent)}")
        still_claimed = [network for network in self.networks if network not in networks]
        # "left_out": the networks that stay down for another fault.
        return {"links": "up", "arp": "answers", **({"left_out": still_claimed} if still_claimed else {})}
