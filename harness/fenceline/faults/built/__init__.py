"""The back end for clusters that Fenceline built. See ``fenceline.faults.cluster_handle``."""

from fenceline.faults.built.cables import FabricCables
from fenceline.faults.built.firewall import BlockedPeers, BlockedPort
from fenceline.faults.built.links import LossyLink, LostLinks
from fenceline.faults.built.loads import StressLoads
from fenceline.faults.built.packets import DroppedPackets, LargePackets, Replication
from fenceline.faults.built.power import TickObserver
from fenceline.faults.built.shaper import FabricShaper
from fenceline.faults.cluster_handle import Backend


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


BUILT = Backend(TickObserver(), _Disposable(), StressLoads(), _FabricFilter(), FabricShaper())
