"""Rules between the switch ports of the fabric, confirmed by counting frames."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FaultError, FencelineError
from fenceline.core.wait import Deadline
from fenceline.faults.boot import has_kernel
from fenceline.faults.built.packets import SwitchRules
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.network.sampling_error import tolerance_percent
from fenceline.machines.network.measurement import Watch
from fenceline.model.addressing import address
from fenceline.model.topology_fields import LinkQuality

_COUNT_WINDOW_S = 0.6  # time for counting frames; a totem token passes every few ms
_GENERATED_TRAFFIC_WINDOW_S = 2.5  # the same with generated traffic; Linux repeats an ARP request after 1 s
_LOSS_RATE_TIMEOUT_S = 30.0  # time to collect enough frames to measure a loss rate
_MIN_SENT, _MIN_LOST = 60, 5  # frames that must be sent, and expected to be lost, before a loss rate is measured


@dataclass(frozen=True)
class LostLinks(SwitchRules):
    """See ``PacketFilter.links``."""

    networks: Sequence[str]
    links: Collection[tuple[str, str]]
    percent: float = 100.0

    def _links_by_network(self, cluster: ClusterHandle) -> list[tuple[str, str, str]]:
        """Return (network, sender, receiver) for every lost link."""
        topology, links = cluster.topology, []
        for network in self.networks:
            if network not in topology.networks:
                raise FaultError(f"no network {network!r}; there are {', '.join(topology.networks)}")
            for sender, receiver in sorted(self.links):
                for node in (sender, receiver):
                    if node not in topology.nodes:
                        raise FaultError(f"no node {node!r}; there are {', '.join(topology.nodes)}")
                    if network not in topology.networks_of(node):
                        raise FaultError(f"{node} is not connected to {network!r}")
                links.append((network, sender, receiver))
        return links

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.fabric.drop_frames(self._table, self._links_by_network(cluster), self.percent)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """Count the frames sent and received between running machines.

        For a machine that is off, only the existence of the rule can be checked. The result lists it under "silent".
        """
        all_links = self._links_by_network(cluster)
        off = sorted({node for _, *nodes in all_links for node in nodes if not has_kernel(cluster, node)})
        if off and not self._has_rules(cluster):
            raise FaultError("not confirmed: the rule that drops the frames is not there")
        links = [
            (network, sender, receiver) for network, sender, receiver in all_links if not {sender, receiver} & set(off)
        ]
        if not links:
            return {"rule": "there", "silent": off}
        # Wait for frames that passed the switch before the rule was added. No event reports their arrival.
        qualities = [cluster.topology.networks[network].link_quality or LinkQuality() for network, _, _ in links]
        cluster.clock.sleep(2 * max(quality.latency + quality.jitter for quality in qualities))
        sent, received = self._count_frames(cluster, links, _COUNT_WINDOW_S)
        if not all(sent):
            idle = {(sender, receiver) for (_, sender, receiver), count in zip(links, sent, strict=True) if not count}

            def generate_traffic() -> None:
                for sender, receiver in sorted(idle):
                    self._generate_traffic(cluster, sender, receiver)

            more_sent, more_received = self._count_frames(cluster, links, _GENERATED_TRAFFIC_WINDOW_S, generate_traffic)
            sent = [first + second for first, second in zip(sent, more_sent, strict=True)]
            received = [first + second for first, second in zip(received, more_received, strict=True)]
        for (network, sender, receiver), sent_count, received_count in zip(links, sent, received, strict=True):
            if received_count:
                raise FaultError(
                    f"not confirmed: {receiver} still receives frames from {sender} on {network} ({received_count})"
                )
            if not sent_count:
                raise FaultError(
                    f"not confirmed: {sender} sent no frames to {receiver} on {network}, so none could be lost"
                )
        evidence = {"links": len(links), "frames_sent": sum(sent), "frames_heard": sum(received)}
        return evidence | {"silent": off} if off else evidence

    def _count_frames(
        self,
        cluster: ClusterHandle,
        links: Sequence[tuple[str, str, str]],
        window_s: float,
        generate_traffic: Callable[[], None] | None = None,
    ) -> tuple[list[int], list[int]]:
        """Count frames for ``window_s`` seconds, and return the numbers sent and received on each link.

        Broadcasts count as sent, because a sender first looks up an unknown receiver by broadcast.
        """
        fabric = cluster.fabric
        watches = [
            Watch(fabric.tap(receiver, network), fabric.mac(sender, network)) for network, sender, receiver in links
        ]
        watches += [
            Watch(fabric.tap(sender, network), fabric.mac(sender, network), fabric.mac(receiver, network))
            for network, sender, receiver in links
        ]
        counts = fabric.count_frames(watches, window_s, generate_traffic)
        return counts[len(links) :], counts[: len(links)]

    def _generate_traffic(self, cluster: ClusterHandle, sender: str, receiver: str) -> None:
        """Make ``sender`` send packets to ``receiver`` for 2 s, because the network may be idle."""
        send_commands = "".join(
            f"echo fenceline >/dev/udp/{address(cluster.topology, receiver, network)}/9; " for network in self.networks
        )  # port 9: discard
        cluster.session(sender).run(
            [
                "bash",
                "-c",
                f"(for i in 1 2 3 4 5 6 7 8 9 10; do {send_commands} sleep 0.2; done) </dev/null >/dev/null 2>&1 &",
            ],
            within=10,
        )

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError("the rule that drops the frames is still there")
        # A node may be booting after it was fenced, so keep trying.
        deadline = Deadline(cluster.clock, cluster.boot_deadline)
        while True:
            links = [
                link for link in self._links_by_network(cluster) if all(cluster.is_running(node) for node in link[1:])
            ]
            for sender, receiver in sorted({link[1:] for link in links}):
                with contextlib.suppress(FencelineError):  # it is still booting
                    self._generate_traffic(cluster, sender, receiver)
            _, received = self._count_frames(cluster, links, _COUNT_WINDOW_S)
            dead_links = [link for link, count in zip(links, received, strict=True) if not count]
            if not dead_links:
                return {"rule": "gone", "links": len(links), "frames_heard": sum(received)}
            if deadline.has_passed:
                raise FaultError(
                    ", ".join(
                        f"{receiver} receives nothing from {sender} on {network}"
                        for network, sender, receiver in dead_links
                    )
                )


class LossyLink(LostLinks):
    """See ``PacketFilter.lossy_link``."""

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        [(sender, receiver)] = self.links
        links, sent, received = self._links_by_network(cluster), 0, 0
        deadline = Deadline(cluster.clock, _LOSS_RATE_TIMEOUT_S)
        while sent * self.percent / 100 < _MIN_LOST or sent < _MIN_SENT:
            if deadline.has_passed:
                raise FaultError(
                    f"not confirmed: {sender} sent {receiver} only {sent} frames in {_LOSS_RATE_TIMEOUT_S:g} s"
                )
            sent_counts, received_counts = self._count_frames(
                cluster,
                links,
                _GENERATED_TRAFFIC_WINDOW_S,
                lambda: self._generate_traffic(cluster, sender, receiver),
            )
            sent, received = sent + sum(sent_counts), received + sum(received_counts)
        lost_percent = max(0.0, 100 * (1 - received / sent))  # frames sent just before counting may arrive during it
        if abs(lost_percent - self.percent) > tolerance_percent(self.percent, sent) + 1:
            raise FaultError(
                f"not confirmed: {lost_percent:.1f} % of {sent} frames from {sender} to {receiver} were "
                f"lost, {self.percent:g} % wanted"
            )
        return {"frames_sent": sent, "frames_heard": received, "lost_percent": round(lost_percent, 2)}
