"""Faults of packets by netem: delayed, duplicated, reordered, corrupted, lost in bursts, held back.

netem works in the fabric where the host's kernel has it (a virtual world's switch does the same), on what a node
receives; else in the guest's own kernel, on what it sends. Which, is in the evidence.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, HostError
from fenceline.faults.base import fault
from fenceline.faults.node import is_up_after_boot
from fenceline.faults.parameters import Number, Percent, Seconds
from fenceline.faults.step_text import StepText
from fenceline.faults.sampling_error import SIGMAS, by_chance, enough
from fenceline.faults.traffic import NodeTraffic
from fenceline.guest.ping import Ping, parse_ping, ping_command
from fenceline.machines.network.packets import Shaping
from fenceline.model import packet_impacts
from fenceline.model.addressing import address, device
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = (
    "Network, packets, by netem", "outside: in the fabric; inside, where the host has no netem",
    "the queueing discipline is deleted")

_PINGS, _MOST_PINGS, _INTERVAL = 200, 2000, 0.005  # s
_OVERTAKEN = 0.02  # s by which those that are overtaken are late


@dataclass(frozen=True)
class _Netem(NodeTraffic):
    """netem on the node's card, or on the switch's port."""

    needs: ClassVar[tuple[str, ...]] = ("program tc", "netem")
    _discipline: ClassVar[str] = "netem"

    def _shaping(self) -> Shaping:
        """What netem is to do."""
        raise NotImplementedError

    @property
    def _pings(self) -> tuple[int, float]:
        """How many pings tell, and how many seconds lie between two."""
        return _PINGS, _INTERVAL

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        """What of ``ping`` proves the effect; None: it does not."""
        raise NotImplementedError

    def inject(self, cluster: ClusterHandle) -> None:
        self._check_plugged(cluster)
        try:
            cluster.fabric.shape(self.node, self.network, self._shaping())
            return
        except HostError as error:
            if "unknown" not in error.message.lower():
                raise
        if cluster.topology.networks[self.network].role == "management":
            raise FaultError(f"this host has no netem, and in {self.node} it would be in the way of its own heal: "
                             f"{self.network}")
        card = device(cluster.topology, self.node, self.network)
        cluster.session(self.node).run(f"modprobe sch_netem && tc qdisc add dev {card} root "
                                       f"{' '.join(self._shaping().tc)}", within=20)

    def _peer(self, cluster: ClusterHandle) -> str:
        topology = cluster.topology
        for name in topology.nodes:
            if name != self.node and self.network in topology.networks_of(name) and cluster.is_running(name):
                return name
        raise FaultError(f"not confirmed: nobody else runs on {self.network} that could be asked")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        asks, asked, at_port = self.node, self._peer(cluster), self._is_shaped(cluster)
        if at_port:  # what the node receives: its kernel drops a damaged question, where ping believes a damaged answer
            asks, asked = asked, asks
        count, interval = self._pings
        command = ping_command(str(address(cluster.topology, asked, self.network)), count, interval)
        try:
            within = 30 + 2 * count * interval
            ping = parse_ping(cluster.session(asks).run(command, within=within, check=False).out)
        except ValueError as error:
            raise FaultError(f"not confirmed: {error}") from error
        shown = self._shows(ping)
        if shown is None:
            raise FaultError(f"not confirmed: {asks} pinged {asked}: {ping}")
        whose = "host" if cluster.fabric.is_on_host else "switch"
        return {**shown, "pings": ping.sent, "netem": f"of the {whose}, on what the node receives" if at_port
                else "of the guest, on what it sends"}

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.fabric.unshape(self.node, self.network, self._discipline)
        # a machine that is off, hangs or was rebooted has lost it, or is switched on without it
        if is_up_after_boot(cluster, self.node):
            card = device(cluster.topology, self.node, self.network)
            cluster.session(self.node).run(f"tc qdisc show dev {card} root | grep -qw netem || exit 0; "
                                           f"tc qdisc del dev {card} root", within=20)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._is_shaped(cluster):
            raise FaultError(f"netem is still on the port of {self.node} in {self.network}")
        if not is_up_after_boot(cluster, self.node):
            return {"netem": "gone with the machine"}
        card = device(cluster.topology, self.node, self.network)
        if "netem" in cluster.session(self.node).run(["tc", "qdisc", "show", "dev", card], within=20).out:
            raise FaultError(f"netem is still on {card} of {self.node}")
        return {"netem": "gone"}


@fault
@dataclass(frozen=True)
class PacketDelay(_Netem):
    """Packets of ``node`` in ``network`` are ``delay`` late, give or take ``jitter``."""

    delay: Annotated[float, Seconds(0.001, 10)] = 0.1
    jitter: Annotated[float, Seconds(0, 10), "more or less, at most the delay"] = 0.0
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
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the packets of <node> on the <network> are <delay:ms> late"),
        StepText("the packets of <node> on the <network> are <delay:ms> late, give or take <jitter:ms>"),
    )

    def __post_init__(self) -> None:
        if self.jitter > self.delay:
            raise ValueError(f"jitter: {self.jitter:g} s is more than the delay, {self.delay:g} s")

    def costs(self, topology: Topology) -> Impact:
        return packet_impacts.packets_delayed(topology, self.network, self.node, self.delay + 2 * self.jitter)

    def _shaping(self) -> Shaping:
        return Shaping(delay=self.delay, jitter=self.jitter)

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        if ping.mean_ms is None or ping.mean_ms < 700 * self.delay:
            return None
        if self.jitter and ping.deviation_ms < 300 * self.jitter:
            return None
        return {"round_trip_ms": ping.mean_ms, "deviation_ms": ping.deviation_ms}


@dataclass(frozen=True)
class _NetemShare(_Netem):
    percent: Annotated[float, Percent(), "of the packets"] = 10.0

    @property
    def _pings(self) -> tuple[int, float]:
        return min(_MOST_PINGS, max(_PINGS, enough(self.percent))), _INTERVAL

    def _is_share(self, seen: int, of: int) -> bool:
        """Whether ``seen`` of ``of`` packets may well be ``percent``."""
        return seen > 0 and abs(100 * seen / of - self.percent) <= by_chance(self.percent, of) + 100 / of


@fault
@dataclass(frozen=True)
class PacketDuplicate(_NetemShare):
    """``percent`` of the packets of ``node`` in ``network`` come twice."""

    name: ClassVar[str] = "packet-duplicate"
    says: ClassVar[tuple[StepText, ...]] = (StepText("<percent> % of the packets of <node> on the <network> are duplicated"),)

    def costs(self, topology: Topology) -> Impact:
        return Impact()

    def _shaping(self) -> Shaping:
        return Shaping(duplicated=self.percent)

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        return {"duplicates": ping.duplicates} if self._is_share(ping.duplicates, ping.sent) else None


@fault
@dataclass(frozen=True)
class PacketReorder(_NetemShare):
    """``percent`` of the packets of ``node`` in ``network`` overtake the others, which are 20 ms late."""

    percent: Annotated[float, Percent(high=99), "of the packets"] = 10.0
    name: ClassVar[str] = "packet-reorder"
    says: ClassVar[tuple[StepText, ...]] = (StepText("<percent> % of the packets of <node> on the <network> are reordered"),)

    def costs(self, topology: Topology) -> Impact:
        return packet_impacts.packets_delayed(topology, self.network, self.node, _OVERTAKEN)

    def _shaping(self) -> Shaping:
        return Shaping(delay=_OVERTAKEN, reordered=self.percent)

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        return {"reordered": ping.reordered} if ping.reordered else None


@fault
@dataclass(frozen=True)
class PacketCorrupt(_NetemShare):
    """``percent`` of the packets of ``node`` in ``network`` have a bit flipped."""

    name: ClassVar[str] = "packet-corrupt"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} percent=1",
        "node={active} network={heartbeat-net} percent=20",
    )
    says: ClassVar[tuple[StepText, ...]] = (StepText("<percent> % of the packets of <node> on the <network> are corrupted"),)

    def costs(self, topology: Topology) -> Impact:
        # what is corrupt is dropped by whoever checks it
        return packet_impacts.packets_lost(topology, self.network, self.percent, self.node)

    def _shaping(self) -> Shaping:
        return Shaping(corrupted=self.percent)

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        # what is corrupt is dropped by whoever checks it
        lost = ping.sent - ping.received
        return {"lost_percent": round(ping.lost_percent, 2)} if self._is_share(lost, ping.sent) else None


@fault
@dataclass(frozen=True)
class PacketLossBursts(_NetemShare):
    """``percent`` of the packets of ``node`` in ``network`` are lost, ``burst`` in a row on average: a bad line loses
    much at once, and then nothing."""

    percent: Annotated[float, Percent(high=80), "of the packets"] = 10.0
    burst: Annotated[float, Number(1, 20, "packets"), "lost in a row, on average"] = 5.0
    name: ClassVar[str] = "packet-loss-bursts"
    samples: ClassVar[tuple[str, ...]] = ("node={active} network={heartbeat-net} percent=2 burst=5",)
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("<percent> % of the packets of <node> on the <network> are lost, <burst> in a row"),
    )

    def costs(self, topology: Topology) -> Impact:
        return packet_impacts.packets_lost(topology, self.network, self.percent, self.node, self.burst)

    def _chances(self) -> tuple[float, float]:
        """Gilbert's model: the chance that a good line goes bad, and that a bad one becomes good, per packet."""
        recovers = 1 / self.burst
        return recovers * self.percent / (100 - self.percent), recovers

    def _shaping(self) -> Shaping:
        fails, recovers = self._chances()
        return Shaping(bursts=(100 * min(fails, 1), 100 * recovers))

    @property
    def _pings(self) -> tuple[int, float]:
        return 1000, _INTERVAL

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        lost = ping.sent - ping.received
        if not ping.gaps:
            return None
        fails, recovers = self._chances()
        share = self.percent / 100
        # neighbours are alike: n of them tell less than n that know nothing of each other
        alike = 1 - fails - recovers
        sigma = (ping.sent * share * (1 - share) * (1 + alike) / (1 - alike)) ** 0.5
        row, row_sigma = lost / ping.gaps, self.burst * (max(0.1, 1 - recovers) / ping.gaps) ** 0.5
        if abs(lost - ping.sent * share) > SIGMAS * sigma + 1 or abs(row - self.burst) > SIGMAS * row_sigma + 0.2:
            return None
        return {"lost_percent": round(ping.lost_percent, 2), "lost_in_a_row": round(row, 2)}


@fault
@dataclass(frozen=True)
class PacketHold(_Netem):
    """The packets of ``node`` in ``network`` are queued, and all delivered together every ``period``."""

    period: Annotated[float, Seconds(0.05, 5), "from one delivery to the next"] = 0.5
    name: ClassVar[str] = "packet-hold"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} period=50ms",
        "node={active} network={heartbeat-net} period=500ms",
    )
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the packets of <node> on the <network> are held, and delivered every <period:ms>"),
    )

    def costs(self, topology: Topology) -> Impact:
        return packet_impacts.packets_delayed(topology, self.network, self.node, self.period)

    def _shaping(self) -> Shaping:
        return Shaping(period=self.period)

    @property
    def _pings(self) -> tuple[int, float]:
        return 100, max(0.005, self.period / 25)  # four deliveries

    def _shows(self, ping: Ping) -> dict[str, Any] | None:
        # who comes just too late waits for a whole period, who comes just in time not at all
        if ping.mean_ms is None or ping.mean_ms < 300 * self.period or ping.deviation_ms < 150 * self.period:
            return None
        return {"round_trip_ms": ping.mean_ms, "deviation_ms": ping.deviation_ms}
