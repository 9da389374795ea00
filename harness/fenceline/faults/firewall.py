"""A node's own firewall, as an administrator or an update closes it: rules of nftables in the guest."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.bridge_rule import table_of
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.node import GuestFault
from fenceline.faults.parameters import Choice, Networks, Nodes, Service
from fenceline.faults.step_text import StepText
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.machines.network.packets import parse_nft_counters
from fenceline.model import common_impacts
from fenceline.model.addressing import address, device
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Network, firewalls", "inside: nftables", "the rules are deleted; a reboot does it too")

_HOOKS = {"in": "input", "out": "output"}
_PORT_ASKED = 2.0  # s that the shut port is asked for


@dataclass(frozen=True)
class _Rules(GuestFault):
    """A table of nftables in the guest, each of whose rules counts what it keeps out."""

    # Debian's UML kernel filters bridges only; it is refused before a scenario begins
    needs: ClassVar[tuple[str, ...]] = ("guest module nft_reject_ipv4",)

    @property
    def _table(self) -> str:
        return table_of(self, "firewall")

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the rules {self._table}", self.node)})

    def _set(self, cluster: ClusterHandle, hook: str, rules: dict[str, str], answer: str) -> None:
        """Has what meets one of ``rules``, by the names of their counters, dropped or rejected at ``hook``."""
        lines = [f"table ip {self._table} {{", *(f"counter {name} {{ }}" for name in rules),
                 f"chain {hook} {{", f"type filter hook {hook} priority -10;",
                 # nobody shuts himself out, nor us who have to open it again
                 "tcp dport 22 accept", "tcp sport 22 accept",
                 *(f"{match} counter name {name} {answer}" for name, match in rules.items()), "}", "}", ""]
        cluster.session(self.node).run(["nft", "-f", "-"], within=20, text="\n".join(lines))

    def _kept_out(self, cluster: ClusterHandle) -> dict[str, int]:
        """How many packets each rule has kept out."""
        return parse_nft_counters(self._run(cluster, f"nft -j list counters table ip {self._table}"))

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return f"! nft list table ip {self._table} >/dev/null 2>&1 || nft delete table ip {self._table}"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._table in self._run(cluster, "nft list tables ip").split():
            raise FaultError(f"the rules in the firewall of {self.node} are still there")
        return {"rules": "gone"}


@fault
@dataclass(frozen=True)
class Firewall(_Rules):
    """The firewall of ``node`` keeps out what comes ``way`` "in" from ``peers`` in ``networks``, or what goes "out" to
    them. The link is up, ARP and SSH pass.

    ``answer`` "reject" tells the sender, "drop" does not.
    """

    networks: Annotated[Networks, "that the node is plugged into"]
    peers: Annotated[Nodes, "(*: whoever it is, clients too)"] = ("*",)
    way: Annotated[str, Choice(("in", "out"))] = "in"
    answer: Annotated[str, Choice(("drop", "reject"))] = "drop"
    name: ClassVar[str] = "firewall"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} networks={heartbeat-nets}",
        "node={active} networks={heartbeat-nets} way=out",
        "node={active} networks={heartbeat-nets} peers={standby}",
        "node={active} networks={service-net}",
        "node={active} networks={storage-net}",
        "node={active} networks={management-net}",
    )
    # not between clients and the service: the link is up and the service runs, so that most clusters see nothing of it
    drawn: ClassVar[tuple[str, ...]] = (samples[0], samples[1], samples[4])
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> drops what comes from the <networks>"),
        StepText("the firewall of <node> rejects what comes from the <networks>", answer="reject"),
        StepText("the firewall of <node> drops what goes to the <networks>", way="out"),
        StepText("the firewall of <node> drops what comes from <peers> on the <networks>"),
    )
    heal_says: ClassVar[tuple[StepText, ...]] = (StepText("the firewall of <node> is open again"),)

    def _others(self, topology: Topology, network: str) -> list[str]:
        return [node for node in topology.nodes_in(network)
                if node != self.node and ("*" in self.peers or node in self.peers)]

    def costs(self, topology: Topology) -> Impact:
        plugged = topology.networks_of(self.node) if self.node in topology.nodes else ()
        networks = [network for network in self.networks if network in plugged]
        links = frozenset((network, other, self.node) if self.way == "in" else (network, self.node, other)
                          for network in networks for other in self._others(topology, network))
        cost = common_impacts.links_lost(topology, links)
        return cost | common_impacts.external_access_lost(topology, self.node, networks) if "*" in self.peers and networks else cost

    def inject(self, cluster: ClusterHandle) -> None:
        topology, rules = cluster.topology, {}
        for number, network in enumerate(self.networks):
            others = self._others(topology, network)
            if not others:
                raise FaultError(f"nobody of {', '.join(self.peers)} is in {network} with {self.node}")
            match = f'{"iifname" if self.way == "in" else "oifname"} "{device(topology, self.node, network)}"'
            if "*" not in self.peers:
                addresses = ", ".join(str(address(topology, other, network)) for other in others)
                match += f" ip {'saddr' if self.way == 'in' else 'daddr'} {{ {addresses} }}"
            rules[f"shut{number}"] = match
        self._set(cluster, _HOOKS[self.way], rules, self.answer)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        for network in self.networks:
            asked = next((one for one in self._others(cluster.topology, network) if cluster.is_running(one)), None)
            if asked is None:
                raise FaultError(f"not confirmed: nobody runs on {network} whom {self.node} could ask")
            command = ping_command(str(address(cluster.topology, asked, network)), 3, 0.2)
            try:
                came = parse_ping(cluster.session(self.node).run(command, within=30, check=False).out).received
            except ValueError as error:
                raise FaultError(f"not confirmed: {error}") from error
            if came:
                raise FaultError(f"not confirmed: {asked} still answers {self.node} on {network}")
        # an answer may be missing for other reasons
        kept_out = self._kept_out(cluster)
        if len(kept_out) < len(self.networks) or not all(kept_out.values()):
            raise FaultError(f"not confirmed: the firewall of {self.node} has kept nothing out on one of "
                             f"{', '.join(self.networks)}")
        return {"kept_out": sum(kept_out.values()), "pings": "no answer"}


@fault
@dataclass(frozen=True)
class PortShut(_Rules):
    """The firewall of ``node`` drops, or rejects, what others send to the port of ``service``. The node itself still
    reaches it, and so do the cluster's own checks."""

    service: Annotated[Service, "whose port it is"]
    answer: Annotated[str, Choice(("drop", "reject"))] = "drop"
    name: ClassVar[str] = "port-shut"
    samples: ClassVar[tuple[str, ...]] = ("node={active} service={service}", "node={standby} service={service}")
    # never drawn: a cluster checks its services from inside, and so sees nothing of it
    drawn: ClassVar[tuple[str, ...]] = ()
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> drops what is sent to the port of <service>"),
        StepText("the firewall of <node> rejects what is sent to the port of <service>", answer="reject"),
    )
    heal_says: ClassVar[tuple[StepText, ...]] = (StepText("the firewall of <node> lets the port of <service> through again"),)

    def costs(self, topology: Topology) -> Impact:
        return Impact(unfit_for=frozenset({(self.service, self.node)}))

    def _port(self, cluster: ClusterHandle) -> int:
        return cluster.topology.services[self.service].port

    def inject(self, cluster: ClusterHandle) -> None:
        match = f'iifname != "lo" meta l4proto {{ tcp, udp }} th dport {self._port(cluster)}'
        self._set(cluster, "input", {"shut": match}, self.answer)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        topology = cluster.topology
        network = topology.networks_with("service")[0]
        asks = next((one for one in topology.nodes if one != self.node and network in topology.networks_of(one)
                     and cluster.is_running(one)), None)
        if asks is not None:  # clients ask only who serves
            to = f"/dev/tcp/{address(topology, self.node, network)}/{self._port(cluster)}"
            cluster.session(asks).run(["timeout", f"{_PORT_ASKED:g}", "bash", "-c", f": <{to}"], within=20, check=False)
        kept_out = sum(self._kept_out(cluster).values())
        if not kept_out:
            raise FaultError(f"not confirmed: nobody has asked the port of {self.service} on {self.node}")
        return {"kept_out": kept_out}
