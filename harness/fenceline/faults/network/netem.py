"""Packet faults through netem: delay, duplication, reordering, corruption, burst loss and batching.

If the host kernel has netem, it runs in the fabric (the network between the machines) and affects what a node
receives. In virtual time, the simulated switch imitates that. On a host without netem, it runs in the guest kernel and
affects what the node sends. The evidence (the measurements that confirm the fault) records which was used.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.boot import has_kernel, is_up_after_boot
from fenceline.faults.network.sampling_error import SIGMAS, min_sample_size, tolerance_percent
from fenceline.faults.network.traffic import NodeTraffic
from fenceline.faults.parameters import Choice, Number, Percent, Seconds
from fenceline.faults.step_text import StepText
from fenceline.guest.ping import BACK_TO_BACK, Ping, parse_ping, ping_command
from fenceline.impacts import packet_impacts
from fenceline.machines.network.packets import Shaping
from fenceline.model.addressing import address
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Network, packets through netem",
    "in the network, or inside the guest if the host has no netem",
    "the queueing discipline is deleted",
)

# The faults are confirmed with pings: the usual number, the largest number, and the time between them.
_PINGS, _MAX_PINGS, _PING_INTERVAL_S = 200, 2000, 0.005
_REORDER_DELAY_S = 0.02  # delay of the packets that are overtaken


@dataclass(frozen=True)
class _Netem(NodeTraffic):
    """Base class of faults that put netem on a node's interface or on its switch port."""

    needs: ClassVar[tuple[str, ...]] = ("program tc", "netem")
    _ping_options: ClassVar[tuple[str, ...]] = ()

    def _shaping(self) -> Shaping:
        """Return the netem settings."""
        raise NotImplementedError

    @property
    def _ping_settings(self) -> tuple[int, float]:
        """The number of pings that confirm the fault, and the seconds between them."""
        return _PINGS, _PING_INTERVAL_S

    def _evidence_in(self, ping: Ping) -> dict[str, Any] | None:
        """Return the evidence of the fault in a ping result, or None if it shows no effect."""
        raise NotImplementedError

    def inject(self, cluster: ClusterHandle) -> None:
        self._check_connected(cluster)
        cluster.backend.shaper.add(cluster, self.node, self.network, self._shaping())

    def _peer(self, cluster: ClusterHandle) -> str:
        topology = cluster.topology
        for name in topology.nodes:
            if name != self.node and self.network in topology.networks_of(name) and has_kernel(cluster, name):
                return name
        raise FaultError(f"not confirmed: no other machine is running on {self.network} to ping")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        source, destination = self.node, self._peer(cluster)
        location = cluster.backend.shaper.location(cluster, self.node, self.network)
        # Ping towards the node: its kernel drops a corrupted request, whereas ping accepts a corrupted reply.
        if location:
            source, destination = destination, source
        count, interval_s = self._ping_settings
        command = ping_command(str(address(cluster.topology, destination, self.network)), count, interval_s)
        command += self._ping_options
        try:
            timeout_s = 30 + 2 * count * (interval_s or _PING_INTERVAL_S)
            ping = parse_ping(cluster.session(source).run(command, within=timeout_s, check=False).out)
        except ValueError as error:
            raise FaultError(f"not confirmed: {error}") from error
        evidence = self._evidence_in(ping)
        if evidence is None:
            raise FaultError(f"not confirmed: {source} pinged {destination}: {ping}")
        return {
            **evidence,
            "pings": ping.sent,
            "netem": f"of the {location}, on what the node receives" if location else "of the guest, on what it sends",
        }

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.backend.shaper.remove(cluster, self.node, self.network)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if cluster.backend.shaper.location(cluster, self.node, self.network):
            raise FaultError(f"netem is still on the port of {self.node} in {self.network}")
        if not is_up_after_boot(cluster, self.node):
            return {"netem": "gone with the machine"}
        interface = cluster.backend.shaper.device(cluster, self.node, self.network)
        if "netem" in cluster.session(self.node).run(["tc", "qdisc", "show", "dev", interface], within=20).out:
            raise FaultError(f"netem is still on {interface} of {self.node}")
        return {"netem": "gone"}


@fault
@dataclass(frozen=True)
class PacketDelay(_Netem):
    """Delays the packets of ``node`` in ``network`` by ``delay``, plus or minus ``jitter``."""

    delay: Annotated[float, Seconds(0.001, 10)] = 0.1
    jitter: Annotated[float, Seconds(0, 10), "variation of the delay, at most the delay itself"] = 0.0
    name: ClassVar[str] = "packet-delay"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} delay=50ms",
        "node={active} network={heartbeat-net} delay=300ms",
        "node={active} network={heartbeat-net} delay=2s",
        "node={active} network={service-net} delay=100ms",
        "node={active} network={service-net} delay=2s",
        "node={active} network={storage-net} delay=100ms",
        "node={active} network={management-net} delay=100ms",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the packets of <node> on the <network> are <delay:ms> late"),
        StepText("the packets of <node> on the <network> are <delay:ms> late, give or take <jitter:ms>"),
    )

    def __post_init__(self) -> None:
        if self.jitter > self.delay:
            raise ValueError(f"jitter: {self.jitter:g} s is more than the delay, {self.delay:g} s")

    def impact(self, topology: Topology) -> Impact:
        return packet_impacts.packets_delayed(topology, self.network, self.node, self.delay + 2 * self.jitter)

    def _shaping(self) -> Shaping:
        return Shaping(delay=self.delay, jitter=self.jitter)

    def _evidence_in(self, ping: Ping) -> dict[str, Any] | None:
        # Require 70 % of the delay and 30 % of the jitter. The factors also convert seconds to milliseconds.
        if ping.mean_ms is None or ping.deviation_ms is None or ping.mean_ms < 700 * self.delay:
            return None
        if self.jitter and ping.deviation_ms < 300 * self.jitter:
            return None
        return {"round_trip_ms": ping.mean_ms, "deviation_ms": ping.deviation_ms}


@dataclass(frozen=True)
class _NetemPercent(_Netem):
    """Base class of netem faults that affect a percentage of the packets."""

    percent: Annotated[float, Percent(), "share of the packets"] = 10.0

    @property
    def _ping_settings(self) -> tuple[int, float]:
        return min(_MAX_PINGS, max(_PINGS, min_sample_size(self.percent))), BACK_TO_BACK

    def _matches_percent(self, affected: int, total: int) -> bool:
        """Return whether ``affected`` out of ``total`` packets is ``percent``, within the sampling error."""
        if affected <= 0:
            return False
        one_packet_percent = 100 / total
        return abs(100 * affected / total - self.percent) <= tolerance_percent(self.percent, total) + one_packet_percent


@fault
@dataclass(frozen=True)
class PacketDamage(_NetemPercent):
    """Damages ``percent`` of the packets of ``node`` in ``network``. A corrupted packet has one bit flipped. Reordered
    packets overtake the rest, which are delayed by 20 ms.
    """

    how: Annotated[str, Choice(("corrupted", "duplicated", "reordered"))] = "corrupted"
    name: ClassVar[str] = "packet-damage"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} percent=1",
        "node={active} network={heartbeat-net} percent=20",
        "node={active} network={heartbeat-net} how=duplicated",
        "node={active} network={heartbeat-net} how=reordered",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = tuple(
        StepText(f"<percent> % of the packets of <node> on the <network> are {how}", how=how)
        for how in ("corrupted", "duplicated", "reordered")
    )

    def __post_init__(self) -> None:
        if self.how == "reordered" and self.percent > 99:
            raise ValueError("percent: at most 99 % can be reordered, because they must overtake others")

    def impact(self, topology: Topology) -> Impact:
        if self.how == "corrupted":  # the receiver drops packets with a bad checksum
            return packet_impacts.packets_lost(topology, self.network, self.percent, self.node)
        if self.how == "reordered":
            return packet_impacts.packets_delayed(topology, self.network, self.node, _REORDER_DELAY_S)
        return Impact()

    def _shaping(self) -> Shaping:
        return {
            "corrupted": Shaping(corrupted=self.percent),
            "duplicated": Shaping(duplicated=self.percent),
            "reordered": Shaping(delay=_REORDER_DELAY_S, reordered=self.percent),
        }[self.how]

    @property
    def _ping_settings(self) -> tuple[int, float]:
        count, interval_s = super()._ping_settings
        return count, _PING_INTERVAL_S if self.how == "reordered" else interval_s  # it must have pings to overtake

    def _evidence_in(self, ping: Ping) -> dict[str, Any] | None:
        if self.how == "reordered":
            return {"reordered": ping.reordered} if ping.reordered else None
        if self.how == "duplicated":
            return {"duplicates": ping.duplicates} if self._matches_percent(ping.duplicates, ping.sent) else None
        lost = ping.sent - ping.received
        return {"lost_percent": round(ping.lost_percent, 2)} if self._matches_percent(lost, ping.sent) else None


@fault
@dataclass(frozen=True)
class PacketLossBursts(_NetemPercent):
    """Drops ``percent`` of the packets of ``node`` in ``network`` in bursts of ``burst`` packets on average, like a bad
    line.
    """

    percent: Annotated[float, Percent(high=80), "share of the packets"] = 10.0
    burst: Annotated[float, Number(1, 20, "packets"), "average length of a burst"] = 5.0
    name: ClassVar[str] = "packet-loss-bursts"
    samples: ClassVar[tuple[str, ...]] = ("node={active} network={heartbeat-net} percent=2 burst=5",)
    # So many pings may be unanswered. If ping paused at each loss, other traffic would take the rest of the burst.
    _ping_options: ClassVar[tuple[str, ...]] = ("-l", "32")
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<percent> % of the packets of <node> on the <network> are lost, <burst> in a row"),
        # With this mean length of a burst, each packet is lost independently of the one before.
        StepText(
            "<percent> % of the packets of <node> on the <network> are dropped",
            burst=lambda context, arguments: 100 / max(100 - arguments["percent"], 5),
        ),
    )

    def __post_init__(self) -> None:
        # At least one packet passes between two bursts.
        if self.burst < (shortest := self.percent / (100 - self.percent)):
            raise ValueError(
                f"burst: must be at least {math.ceil(100 * shortest) / 100:g} for a loss of {self.percent:g} %"
            )

    def impact(self, topology: Topology) -> Impact:
        return packet_impacts.packets_lost(topology, self.network, self.percent, self.node, self.burst)

    def _transition_probabilities(self) -> tuple[float, float]:
        """Return the per-packet probabilities of the Gilbert model: good to bad, and bad to good."""
        recovers = 1 / self.burst
        return recovers * self.percent / (100 - self.percent), recovers

    def _shaping(self) -> Shaping:
        fails, recovers = self._transition_probabilities()
        return Shaping(bursts=(100 * min(fails, 1), 100 * recovers))

    @property
    def _ping_settings(self) -> tuple[int, float]:
        return 1000, BACK_TO_BACK

    def _evidence_in(self, ping: Ping) -> dict[str, Any] | None:
        lost = ping.sent - ping.received
        if not ping.gaps:
            return None
        fails, recovers = self._transition_probabilities()
        share = self.percent / 100
        # Consecutive packets are correlated, which increases the variance.
        correlation = 1 - fails - recovers
        lost_sigma = (ping.sent * share * (1 - share) * (1 + correlation) / (1 - correlation)) ** 0.5
        mean_burst = lost / ping.gaps
        burst_sigma = self.burst * (max(0.1, 1 - recovers) / ping.gaps) ** 0.5
        is_loss_wrong = abs(lost - ping.sent * share) > SIGMAS * lost_sigma + 1
        is_burst_wrong = abs(mean_burst - self.burst) > SIGMAS * burst_sigma + 0.2
        if is_loss_wrong or is_burst_wrong:
            return None
        return {"lost_percent": round(ping.lost_percent, 2), "lost_in_a_row": round(mean_burst, 2)}


@fault
@dataclass(frozen=True)
class PacketHold(_Netem):
    """Queues the packets of ``node`` in ``network``, and delivers them in one batch every ``period``."""

    period: Annotated[float, Seconds(0.05, 5), "time between two batches"] = 0.5
    name: ClassVar[str] = "packet-hold"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} period=50ms",
        "node={active} network={heartbeat-net} period=500ms",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the packets of <node> on the <network> are held, and delivered every <period:ms>"),
    )

    def impact(self, topology: Topology) -> Impact:
        return packet_impacts.packets_delayed(topology, self.network, self.node, self.period)

    def _shaping(self) -> Shaping:
        return Shaping(period=self.period)

    @property
    def _ping_settings(self) -> tuple[int, float]:
        return 100, max(0.005, self.period / 25)  # the 100 pings span at least four batches

    def _evidence_in(self, ping: Ping) -> dict[str, Any] | None:
        # A packet waits for anything between zero and a whole period. Require a mean of 30 % and a deviation of 15 % of
        # the period. The factors also convert seconds to milliseconds.
        if ping.mean_ms is None or ping.deviation_ms is None:
            return None
        if ping.mean_ms < 300 * self.period or ping.deviation_ms < 150 * self.period:
            return None
        return {"round_trip_ms": ping.mean_ms, "deviation_ms": ping.deviation_ms}
