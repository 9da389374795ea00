"""The back end for clusters that Fenceline built. See ``fenceline.faults.cluster_handle``."""

from fenceline.faults.cluster_handle import Backend
from fenceline.faults.provisioned.cables import FabricCables
from fenceline.faults.provisioned.firewall import BlockedPeers, BlockedPort
from fenceline.faults.provisioned.links import LossyLink, LostLinks
from fenceline.faults.provisioned.loads import StressLoads
from fenceline.faults.provisioned.packets import DroppedPackets, LargePackets, Replication
from fenceline.faults.provisioned.power import TickObserver
from fenceline.faults.provisioned.shaper import FabricShaper


class _Disposable:
    """Implements ``Undo`` for machines that are removed after the run, or by ``fenceline reap``."""

    def hold(self, cluster: object, fault: object) -> None:
        pass

    def recheck(self, cluster: object, fault: object, node: str, service: str) -> None:
        pass


class _FabricFilter:
    """Implements ``PacketFilter``."""

    cables, links, lossy_link = FabricCables, LostLinks, LossyLink
    packets, large_packets, replication = DroppedPackets, LargePackets, Replication
    firewall, port = BlockedPeers, BlockedPort


PROVISIONED = Backend(TickObserver(), _Disposable(), StressLoads(), _FabricFilter(), FabricShaper())
