"""Faults of whole sites, and of the links between them. They act on all networks, and on the fence devices too.

Pings between the sites confirm them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.core.wait import pause
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.boot import has_kernel
from fenceline.faults.claims import Claim, power_claim
from fenceline.faults.network.bridge_rule import BridgeRule, table_of
from fenceline.faults.network.sampling_error import min_sample_size, tolerance_percent
from fenceline.faults.node import confirm_stopped, wait_for_tick
from fenceline.faults.parameters import Number, Percent, Seconds, Site
from fenceline.faults.step_text import StepContext, StepText
from fenceline.guest.ping import BACK_TO_BACK, Ping, parse_ping, ping_command
from fenceline.impacts import site_impacts
from fenceline.machines.network.packets import PathShaping, Shaping
from fenceline.model.addressing import management_address
from fenceline.model.impact import Impact
from fenceline.model.sites import Path, fence_devices_in, link_between, machines_in, paths_between, paths_of
from fenceline.model.workload_placement import place_workload

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Site",
    "from outside, with rules between the switch ports and through the machine driver",
    "the rules are deleted, and the machines are switched on",
)

_CUT = PathShaping(loss=100)
_MIN_PINGS, _MAX_PINGS = 200, 2000
#: The pings that confirm a limit of the rate: their bytes, and how many are sent at once.
_BURST_PING_BYTES, _BURST_PINGS = 1400, 40


def _site_of_node(context: StepContext, arguments: Mapping[str, Any]) -> str:
    if not (site := context.cluster.topology.nodes[arguments["node"]].site):
        raise FaultError(f"{arguments['node']} is in no site: write `site: NAME` for it in the topology")
    return str(site)


def _running_in(cluster: ClusterHandle, site: str) -> str | None:
    return next((node for node in machines_in(cluster.topology, site) if has_kernel(cluster, node)), None)


def _ping(cluster: ClusterHandle, node: str, address: object, count: int, interval_s: float, *options: str) -> Ping:
    command = [*ping_command(str(address), count, interval_s), *options]
    try:
        return parse_ping(cluster.session(node).run(command, within=120, check=False).out)
    except ValueError as error:
        raise FaultError(f"not confirmed: {error}") from error


@dataclass(frozen=True)
class _SiteFault(BridgeRule, OnCluster):
    """Base class of faults whose rules are on some paths between the sites."""

    site: Site
    needs: ClassVar[tuple[str, ...]] = ("sites",)

    @property
    def _table(self) -> str:
        return table_of(self, "site")

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return ()

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError(f"the rules of site {self.site} are still there")
        return {"rule": "gone"}

    def _confirm_unreachable(self, cluster: ClusterHandle, others: list[str]) -> dict[str, Any]:
        """Return evidence that the first of ``others`` with a running machine reaches nothing in the site."""
        topology = cluster.topology
        source = next(filter(None, (_running_in(cluster, other) for other in others)), None)
        running = [management_address(topology, node) for node in filter(None, [_running_in(cluster, self.site)])]
        addresses = [*running, *fence_devices_in(topology, self.site)[:1]]
        if not self._has_rules(cluster):
            raise FaultError(f"not confirmed: the rules of site {self.site} are not there")
        if source is None or not addresses:
            return {"rule": "there"}
        for address in addresses:
            if _ping(cluster, source, address, 2, 0.2).received:
                raise FaultError(f"not confirmed: {source} still reaches {address} in site {self.site}")
        return {"pings": f"{source} gets no reply from {', '.join(map(str, addresses))}"}


@fault
@dataclass(frozen=True)
class SiteIsolated(_SiteFault):
    """Cuts ``site`` off from all other sites, and from the clients outside. Its machines keep running, and reach only
    the fence devices and the storage in their own site.
    """

    name: ClassVar[str] = "site-isolated"
    samples: ClassVar[tuple[str, ...]] = ("site={site}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("site <site> is isolated"),
        StepText("the site of <node> is isolated", site=_site_of_node),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("site <site> is restored"),
        StepText("the site of <node> is restored", site=_site_of_node),
    )

    def _workloads_in_site(self, topology: Topology) -> list[str]:
        machines = machines_in(topology, self.site)
        return [name for name in topology.workloads if place_workload(topology, name).node in machines]

    def chaos_exclusion(self, topology: Topology) -> str | None:
        return "a workload runs in that site" if self._workloads_in_site(topology) else None

    def impact(self, topology: Topology) -> Impact:
        return site_impacts.paths_cut(topology, paths_of(topology, self.site))

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.fabric.shape_paths(self._table, paths_of(cluster.topology, self.site), _CUT)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        topology = cluster.topology
        for network in topology.networks_with("service"):
            inside = (node for node in machines_in(topology, self.site) if network in topology.networks_of(node))
            if (node := next(inside, None)) and cluster.fabric.answers_arp(node, network, 0.3):
                raise FaultError(f"not confirmed: the clients outside still reach {node}")
        return self._confirm_unreachable(cluster, [site for site in topology.sites if site != self.site])


@fault
@dataclass(frozen=True)
class SiteLost(SiteIsolated):
    """Takes all of ``site``: the power of its machines, its fence devices, and its links. As in a fire, the links to
    the other sites fail ``lag`` before the rest, so a write that is acknowledged without them is lost.
    """

    lag: Annotated[float, Seconds(0, 600), "time from the loss of the links to that of the power"] = 0.3
    name: ClassVar[str] = "site-lost"
    samples: ClassVar[tuple[str, ...]] = ("site={site}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("site <site> is lost"),
        StepText("the site of <node> is lost", site=_site_of_node),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = SiteIsolated.heal_steps

    def incompatibility(self, topology: Topology) -> str | None:
        for name in self._workloads_in_site(topology):
            return f"the workload {name} would be lost with it: give its machine another site, or none"
        return None

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return super().claims(topology) | set(map(power_claim, machines_in(topology, self.site)))

    def impact(self, topology: Topology) -> Impact:
        return site_impacts.site_lost(topology, self.site)

    def inject(self, cluster: ClusterHandle) -> None:
        topology = cluster.topology
        to_sites = [path for path in paths_of(topology, self.site) if set(path) <= set(topology.sites)]
        cluster.fabric.shape_paths(self._table, to_sites, _CUT)
        pause(cluster.clock, self.lag)
        cluster.fabric.shape_paths(self._table, paths_of(topology, self.site).difference(to_sites), _CUT)
        for node in machines_in(topology, self.site):
            cluster.machine(node).power_off()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        machines = machines_in(cluster.topology, self.site)
        for node in machines:
            confirm_stopped(cluster, node, cluster.clock.now_ns())
        others = [site for site in cluster.topology.sites if site != self.site]
        return {"silent": list(machines), **self._confirm_unreachable(cluster, others)}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        machines = machines_in(cluster.topology, self.site)
        waited_s = {node: round(wait_for_tick(cluster, node, cluster.boot_deadline), 3) for node in machines}
        return {**super().confirm_healed(cluster), "waited_s": waited_s}


@dataclass(frozen=True)
class _LinkFault(_SiteFault):
    """Base class of faults of the link between ``site`` and ``other``. No traffic takes a detour over a third site."""

    other: Annotated[Site, "must differ from the site"]
    name: ClassVar[str]
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the link between site <site> and site <other> is restored"),
    )

    def __post_init__(self) -> None:
        if self.site == self.other:
            raise ValueError(f"other: {self.other} is the site itself")

    @property
    def _paths(self) -> frozenset[Path]:
        return paths_between(self.site, self.other)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the link between site {' and site '.join(min(self._paths))} for {self.name}")})

    def _ping_across(self, cluster: ClusterHandle, count: int, interval_s: float, *options: str) -> Ping:
        source, target = _running_in(cluster, self.site), _running_in(cluster, self.other)
        if source is None or target is None:
            raise FaultError(f"not confirmed: no machine is running in site {self.other if source else self.site}")
        return _ping(cluster, source, management_address(cluster.topology, target), count, interval_s, *options)


@fault
@dataclass(frozen=True)
class SiteLinkCut(_LinkFault):
    """Drops ``percent`` of the packets between ``site`` and ``other``, in both directions. Both still reach the other
    sites, and the clients outside.
    """

    percent: Annotated[float, Percent(), "share of the packets"] = 100.0
    name: ClassVar[str] = "site-link-cut"
    samples: ClassVar[tuple[str, ...]] = ("site={site} other={other-site}", "site={site} other={other-site} percent=5")
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the link between site <site> and site <other> is cut"),
        StepText("the link between site <site> and site <other> is lossy", percent=5),
        StepText("the link between site <site> and site <other> loses <percent> % of its packets"),
    )

    def impact(self, topology: Topology) -> Impact:
        return site_impacts.paths_lossy(topology, self._paths, self.percent)

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.fabric.shape_paths(self._table, self._paths, PathShaping(loss=self.percent))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if self.percent == 100:
            return self._confirm_unreachable(cluster, [self.other])
        usual_percent = link_between(cluster.topology, self.site, self.other).loss
        wanted = 100 * (1 - ((1 - self.percent / 100) * (1 - usual_percent / 100)) ** 2)  # a ping goes both ways
        count = min(_MAX_PINGS, max(_MIN_PINGS, min_sample_size(wanted)))
        ping = self._ping_across(cluster, count, BACK_TO_BACK, "-l", "8")
        # A lost ARP request loses further pings, so only too little loss refutes it.
        if ping.sent == ping.received or ping.lost_percent < wanted - tolerance_percent(wanted, ping.sent):
            raise FaultError(f"not confirmed: {ping.lost_percent:.1f} % of the pings were lost, and not {wanted:.1f} %")
        return {"pings": ping.sent, "lost_percent": round(ping.lost_percent, 2)}


@fault
@dataclass(frozen=True)
class SiteLinkSlow(_LinkFault):
    """Raises the one-way latency between ``site`` and ``other`` to ``latency``, or limits their link to ``rate``."""

    latency: Annotated[float, Seconds(0, 10), "0 leaves it as it is"] = 0.0
    rate: Annotated[float, Number(0, 1e7, "kbit/s"), "0 leaves it as it is"] = 0.0
    name: ClassVar[str] = "site-link-slow"
    samples: ClassVar[tuple[str, ...]] = (
        "site={site} other={other-site} latency=100ms",
        "site={site} other={other-site} rate=2000",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the link between site <site> and site <other> gets <latency:ms> latency",
            given="the link between site <site> and site <other> has <latency:ms> latency",
        ),
        StepText("the link between site <site> and site <other> is limited to <rate> kbit/s"),
        StepText("the link between site <site> and site <other> is slow", latency=0.1),
    )

    def __post_init__(self) -> None:
        super().__post_init__()
        if bool(self.latency) == bool(self.rate):
            raise ValueError("give either latency or rate")

    def claims(self, topology: Topology) -> frozenset[Claim]:
        (link,) = super().claims(topology)
        return frozenset({Claim(f"the {'rate' if self.rate else 'latency'} of {link.resource}")})

    def incompatibility(self, topology: Topology) -> str | None:
        link = link_between(topology, self.site, self.other)
        if 0 < self.latency <= link.latency:
            return f"that link has a latency of {1000 * link.latency:g} ms already"
        if link.bandwidth and 1000 * self.rate >= link.bandwidth:
            return f"that link has only {link.bandwidth / 1000:g} kbit/s anyway"
        return None

    def impact(self, topology: Topology) -> Impact:
        return site_impacts.paths_slow(topology, self._paths, self.latency, self.rate)

    def inject(self, cluster: ClusterHandle) -> None:
        added_s = self.latency and self.latency - link_between(cluster.topology, self.site, self.other).latency
        cluster.fabric.shape_paths(self._table, self._paths, PathShaping(delay=added_s, rate=round(1000 * self.rate)))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        least_s = 2 * self.latency
        options: tuple[str, ...] = ("-w", f"{5 + 6 * self.latency:.0f}", "-W", f"{1 + 4 * self.latency:.0f}")
        if self.rate:  # the pings of a burst wait for each other, as far as the queue holds them
            each_s = 8 * _BURST_PING_BYTES / (1000 * self.rate)
            least_s = 2 * link_between(cluster.topology, self.site, self.other).latency
            least_s += min(_BURST_PINGS * each_s, Shaping.QUEUE) / 4
            options = ("-l", str(_BURST_PINGS), "-s", str(_BURST_PING_BYTES))
        ping = self._ping_across(cluster, _BURST_PINGS if self.rate else 5, 0.2, *options)
        if ping.mean_ms is None or ping.mean_ms < 950 * least_s:
            raise FaultError(f"not confirmed: a ping took {ping.mean_ms} ms, and not {1000 * least_s:.0f} ms or more")
        return {"round_trip_ms": ping.mean_ms}
