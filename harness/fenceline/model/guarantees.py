"""What a database promises its clients. The judge checks the clients' history against these settings."""

from __future__ import annotations

from pydantic import Field

from fenceline.model.strict import Strict
from fenceline.model.units import Duration

#: The probe protocols in which Fenceline's clients can read and write.
DATABASE_PROTOCOLS = ("pgsql", "mysql", "redis")


class ReadGuarantees(Strict):
    """What a read may return. By default, that is any value that was ever written."""

    max_staleness: Duration | None = Field(
        None, description="how long after a write was acknowledged a read may still return an older value"
    )
    monotonic: bool = Field(False, description="a client never reads an older value than it has read before")
    linearizable: bool = Field(
        False, description="each read and write of a key takes effect at one instant between its request and its reply"
    )


class Guarantees(Strict):
    """What a database promises. With this section, concurrent clients use it through the VIP and at each node."""

    single_primary: bool = Field(True, description="no two nodes acknowledge writes at the same time")
    rpo: Duration = Field(
        0.0,
        description=(
            "recovery point objective: a fault may lose the writes that were acknowledged within this time, as with "
            "asynchronous replication"
        ),
    )
    write_quorum: int = Field(
        1, ge=1, description="the nodes that a write needs, with the primary; with fewer, the service may be down"
    )
    vip_reads: ReadGuarantees = Field(ReadGuarantees(), description="for reads through the VIP")
    node_reads: ReadGuarantees = Field(ReadGuarantees(), description="for reads at a node's own address")

    def reads_at(self, node: str | None) -> ReadGuarantees:
        """Return the guarantees for reads at ``node``, or through the VIP if that is None."""
        return self.node_reads if node else self.vip_reads
