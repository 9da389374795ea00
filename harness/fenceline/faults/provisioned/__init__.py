"""The back end for clusters that Fenceline built. See ``fenceline.faults.cluster_handle``."""

from collections.abc import Callable

from fenceline.faults.cluster_handle import Backend
from fenceline.faults.provisioned.loads import StressLoads
from fenceline.faults.provisioned.power import TickObserver


class _Disposable:
    """Implements ``Undo`` for machines that are removed after the run, or by ``fenceline reap``."""

    def hold(self, cluster: object, fault: object) -> None:
        pass

    def restore(self, cluster: object, fault: object, opposite: Callable[[], None]) -> None:
        opposite()

    def recheck(self, cluster: object, fault: object, node: str, service: str) -> None:
        pass


PROVISIONED = Backend(TickObserver(), _Disposable(), StressLoads())
