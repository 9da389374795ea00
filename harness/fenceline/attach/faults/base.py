"""The base class of live faults. Each extends a registered fault, and replaces what needs a virtual cluster."""

from __future__ import annotations

import zlib
from typing import Any, ClassVar, Protocol, TypeVar, cast

from fenceline.attach.machine import AttachedMachine
from fenceline.attach.settings import AttachSettings
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.stacks.attached import AttachedStack

#: The live variant of each fault that has one, by name.
LIVE_FAULTS: dict[str, Any] = {}
_Class = TypeVar("_Class", bound=type)


class LiveCluster(ClusterHandle, Protocol):
    """What live faults use of ``fenceline.attach.cluster.AttachedCluster``."""

    nodes: dict[str, AttachedMachine]
    settings: AttachSettings
    attached_stack: AttachedStack


def live(cls: _Class) -> _Class:
    """Class decorator that offers a fault on attached clusters."""
    LIVE_FAULTS[cast(Any, cls).name] = cls
    return cls


class LiveFault:
    """A mixin that gives the nodes' agents the scripts that undo a fault, before it is injected.

    Attributes:
        procedure: What is done to the target, for a dry run and the reference.
        survives_reboot: Whether the scripts are still needed after a reboot.
    """

    procedure: ClassVar[str]
    survives_reboot: ClassVar[bool] = False

    @property
    def key(self) -> str:
        """The name of its scripts and firewall rules. With a suffix, it fits into iptables' 28 characters."""
        return f"fenceline_{zlib.crc32(repr(self).encode()):08x}"

    def refusal(self, cluster: LiveCluster) -> str | None:
        """Return why it cannot be injected into ``cluster``, or None."""
        return None

    def describe(self, cluster: LiveCluster) -> str:
        """Return what would be done to which machine."""
        return f"{', '.join(cast(Any, self).targets) or 'the cluster'}: {self.procedure}"

    def undo_scripts(self, cluster: Any, stack: Any) -> dict[str, str]:
        return {}

    def held_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        """Return {node: an idempotent shell script that ends the fault without the controller}."""
        return {}

    def inject(self, cluster: Any) -> None:
        for node, script in self.held_scripts(cluster).items():
            cluster.nodes[node].agent.hold(self.key, script, self.survives_reboot)
        self.apply(cluster)

    def apply(self, cluster: LiveCluster) -> None:
        """Cause the fault. By default, that is done as on a virtual cluster."""
        cast(Any, super()).inject(cluster)
