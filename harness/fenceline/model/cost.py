"""What a fault costs: what it takes away from the cluster while it is in force, as a value over the topology.

The fault itself says it (``Fault.costs``), ``fault.begin`` carries it, and the judge knows nothing else of a fault:
what is demanded of the cluster, whom it may fence and what it may interrupt all follow from here. A cost excuses what
it takes away and nothing else.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields
from typing import Any

#: A frame of ``sender`` in ``network`` does not come to ``receiver``: (network, sender, receiver).
Link = tuple[str, str, str]


@dataclass(frozen=True, slots=True)
class Impact:
    """What is taken away. Nodes, services and networks by their names in the topology.

    A node that is ``lost`` may rightly be fenced, whether it is among the ``victims`` or not; one that has ``left`` in
    order may not. A service on a node that is lost, has left, is unfit or a victim may rightly be interrupted once,
    whether it is among the ``disturbed`` or not.
    """

    #: Nodes that neither vote nor serve; of other machines (storage host, real server, client): that are not there.
    lost: frozenset[str] = frozenset()
    #: Nodes that neither vote nor serve either, but said good-bye: there is no reason to fence them.
    left: frozenset[str] = frozenset()
    #: Nodes that vote, but can't serve; other machines that run, and can't be reached.
    unfit: frozenset[str] = frozenset()
    #: Nodes that can't run one service, as (service, node).
    unfit_for: frozenset[tuple[str, str]] = frozenset()
    #: Nodes that can't be fenced.
    unfenceable: frozenset[str] = frozenset()
    #: Fencing devices that don't do what they are told, as (node, device): who has another level can be fenced.
    devices_out: frozenset[tuple[str, str]] = frozenset()
    #: Disks with SBD's pills that are gone for every node, where most are left: what the loss of most costs, the judge
    #: finds out from all faults in force together.
    pills: frozenset[str] = frozenset()
    #: Nodes that can fence nobody: they reach no fencing device.
    disarmed: frozenset[str] = frozenset()
    #: Nodes that may rightly be fenced for it, though they are not lost: a daemon of theirs dies, a stop fails.
    victims: frozenset[str] = frozenset()
    #: Nodes of which somebody tells the cluster that they are off: it takes them for fenced, true or not; so it takes
    #: whomever it loses while its fencing is switched off, or that one's resource manager was stopped in order.
    said_off: frozenset[str] = frozenset()
    #: Members that can't reach a remote node, others can, as (member, remote node): it is among the ``victims``, as one
    #: of them may hold its connection. If none does, the judge takes it out.
    unreached: frozenset[tuple[str, str]] = frozenset()
    #: Links that lose what is sent: between members on heartbeat networks, and with the quorum device. Who is lost by
    #: that, the judge finds out from all faults in force together: members that hear each other on no network.
    unheard: frozenset[Link] = frozenset()
    #: Links between members that lose or delay so much that one may be taken for dead now and then: where two have no
    #: better one left, either may rightly be fenced.
    unsteady: frozenset[Link] = frozenset()
    #: How often in a minute that happens, on average; 0 where it is not known.
    apart_a_minute: float = 0.0
    #: The quorum device's votes are not to be had.
    quorum_device: bool = False
    #: So many votes are expected, by mistake; 0: as many as the topology says.
    votes: int = 0
    #: Services that nothing can run, or nobody can reach: their disk, export or address is gone for every node.
    stopped: frozenset[str] = frozenset()
    #: Services that the cluster was told to leave alone: it need not mend what happens to them.
    unmanaged: frozenset[str] = frozenset()
    #: Those that it was told to leave alone on one node, as (service, node).
    unmanaged_on: frozenset[tuple[str, str]] = frozenset()
    #: Services that may be interrupted or moved once for it, though no node is out.
    disturbed: frozenset[str] = frozenset()
    #: The membership may change again and again, though no link is ``unsteady``: links lose most of what is sent, but
    #: not all; a node is run late.
    restless: bool = False
    #: For how much longer (s) a failover may take.
    slower_s: float = 0.0
    #: For how much longer (s) the fencing of a node takes, as (node, seconds): a failover in which nobody of them is
    #: fenced takes no longer.
    fencing_slower: frozenset[tuple[str, float]] = frozenset()

    @property
    def is_passing(self) -> bool:
        """Whether it takes nothing away for longer than it is being done: somebody may be fenced for it, a service
        interrupted, and that is all."""
        return self == Impact(victims=self.victims, said_off=self.said_off, unreached=self.unreached,
                            disturbed=self.disturbed, slower_s=self.slower_s,
                            fencing_slower=self.fencing_slower)

    @property
    def is_of_fencing(self) -> bool:
        """Whether it takes something away, and only from those who may have to fence: nothing that runs feels it."""
        return self != Impact() and self == Impact(unfenceable=self.unfenceable, devices_out=self.devices_out,
                                               disarmed=self.disarmed, fencing_slower=self.fencing_slower)

    def __or__(self, other: Impact) -> Impact:
        """Both together: the seconds add up, of the votes the more count."""
        return Impact(**{one.name: _joined(one.name, getattr(self, one.name), getattr(other, one.name))
                       for one in fields(Impact)})

    def as_dict(self) -> dict[str, Any]:
        """The cost as ``fault.begin`` carries it: sorted lists, what is empty left out."""
        told: dict[str, Any] = {}
        for one in fields(self):
            value = getattr(self, one.name)
            if value:
                told[one.name] = ([list(item) if isinstance(item, tuple) else item for item in sorted(value)]
                                  if isinstance(value, frozenset) else value)
        return told

    @staticmethod
    def of(told: Mapping[str, Any]) -> Impact:
        """The cost that ``as_dict`` told.

        Raises:
            ValueError: it has a field that there is not.
        """
        unknown = sorted(set(told) - {one.name for one in fields(Impact)})
        if unknown:
            raise ValueError(f"a cost has no {', '.join(unknown)}")
        return Impact(**{name: _frozen(value) if isinstance(value, Iterable) else value for name, value in told.items()})


def _joined(name: str, mine: Any, theirs: Any) -> Any:
    if name == "votes":
        return max(mine, theirs)
    return mine | theirs if isinstance(mine, frozenset | bool) else mine + theirs


def _frozen(items: Iterable[Any]) -> frozenset[Any]:
    return frozenset(tuple(item) if isinstance(item, list | tuple) else item for item in items)
