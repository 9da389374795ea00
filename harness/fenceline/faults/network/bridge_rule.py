"""Base class of faults that add a table of rules to the fabric, the virtual network between the machines.

Removing the table heals such a fault.
"""

from __future__ import annotations

import zlib
from collections.abc import Collection
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from fenceline.faults.base import HasEffect
from fenceline.faults.claims import Claim, guest_claim

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology


def table_of(fault: Any, prefix: str) -> str:
    """Return a table name that is unique to a fault's name and parameters."""
    return f"fl_{prefix}_{zlib.crc32(repr((fault.name, sorted(asdict(fault).items()))).encode()):08x}"


class BridgeRule:
    """Mixin for faults whose rules are in the fabric table ``_table``.

    On host bridges this is an nftables table of the bridge family, in the run's network namespace. Tables are
    independent of each other. Only identical faults would share one, and the second of those is refused.
    """

    @property
    def _table(self) -> str:
        """The table's name. It is derived from the fault's parameters, so that ``heal`` can find it again."""
        raise NotImplementedError

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the rules {self._table}")})

    def heal(self, cluster: ClusterHandle) -> None:
        """Remove the rules, if they exist."""
        if self._has_rules(cluster):
            cluster.fabric.remove_rules(self._table)

    def _has_rules(self, cluster: ClusterHandle) -> bool:
        return cluster.fabric.has_rules(self._table)


class DropsPackets(HasEffect):
    """Mixin for faults whose effect is the rules ``_table`` in the back end's packet filter."""

    @property
    def _table(self) -> str:
        return table_of(self, "drop")

    def _holders(self, topology: Topology) -> Collection[str]:
        """Return the nodes that have the rules in an attached cluster. The fault ends when all have rebooted."""
        return topology.cluster_nodes

    def claims(self, topology: Topology) -> frozenset[Claim]:
        if not topology.has_fabric:
            return frozenset(guest_claim(f"the rules {self._table}", node) for node in self._holders(topology))
        return frozenset({Claim(f"the rules {self._table}")})

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        """Return no machine: the rules of an attached node go with its power, and can be removed during a pause."""
        return ()
