"""Faults of power distribution units (PDUs), injected in the virtual PDU."""

from __future__ import annotations

from dataclasses import dataclass
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Unit
from fenceline.faults.step_text import StepText
from fenceline.fencing import pdu, snmp
from fenceline.impacts import common_impacts
from fenceline.model.addressing import harness_address, pdu_address
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Fencing, power distribution units", "from outside, in the virtual PDU", "the PDU answers again")

_SNMP_TIMEOUT_S = 1.0


@fault
@dataclass(frozen=True)
class PduDead(OnCluster):
    """Makes the power distribution unit ``unit`` stop answering SNMP requests. Its outlets stay powered."""

    unit: Unit
    name: ClassVar[str] = "pdu-dead"
    needs: ClassVar[tuple[str, ...]] = ("PDU",)
    samples: ClassVar[tuple[str, ...]] = ("unit=pdu-a ?PDU",)  # "?PDU": only for topologies with a PDU
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the power distribution unit <unit> stops answering",
            given="the power distribution unit <unit> does not answer",
        ),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the power distribution unit <unit> works again"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the power distribution unit {self.unit}")})

    def impact(self, topology: Topology) -> Impact:
        powered_nodes = topology.fencing.pdus[self.unit].outlets.values() if self.unit in topology.fencing.pdus else ()
        return reduce(
            or_,
            (common_impacts.fence_device_failed(topology, node, self.unit) for node in sorted(set(powered_nodes))),
            Impact(),
        )

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.pdus.set_dead(self.unit, True)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if self._outlet_states(cluster) is not None:
            raise FaultError(f"not confirmed: {self.unit} still answers")
        return {"snmp": "no answer"}

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.pdus.set_dead(self.unit, False)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        states = self._outlet_states(cluster)
        if states is None:
            raise FaultError(f"{self.unit} does not answer")
        return {"outlets": states}

    def _outlet_states(self, cluster: ClusterHandle) -> dict[str, int | bytes | tuple[int, ...] | None] | None:
        """Query the state of each outlet over SNMP (1: on, 2: off). Return None if the PDU does not answer."""
        states = {}
        topology = cluster.topology
        harness_ip = str(harness_address(topology, topology.networks_with("management")[0]))
        with cluster.fabric.udp_socket(harness_ip, 0) as sock:
            sock.settimeout(_SNMP_TIMEOUT_S * cluster.clock.time_scale)
            for outlet in topology.fencing.pdus[self.unit].outlets:
                try:
                    sock.sendto(
                        # The outlet number doubles as the request id, and the BMC password as the SNMP community.
                        snmp.encode_request(outlet, cluster.bmc_password, (*pdu.STATE, outlet)),
                        (str(pdu_address(topology, self.unit)), pdu.PORT),
                    )
                    states[str(outlet)] = snmp.first_value(sock.recv(4096))
                except (OSError, ValueError):
                    return None
        return states
