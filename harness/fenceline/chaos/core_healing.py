"""Heals the faults that a schedule has left behind, down to a core of the cluster that must suffice.

The other faults stay, so the judge requires the services although the cluster is not whole. TigerBeetle's simulator
checks liveness in this way: healing everything would hide a cluster that only recovers when all of it is back.
"""

from __future__ import annotations

from fenceline.chaos.generation.survivability import Footprint, Survivability
from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FencelineError
from fenceline.faults import ActiveFault
from fenceline.faults.claims import PowerOf
from fenceline.judge.settling import Until
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.judge.timeline.obstacles import unsurvivable_times
from fenceline.machines.protocol import Power
from fenceline.model.event import CoreHealing
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.scenario.ending import reason_to_skip_recovery
from fenceline.scenario.settling import settle


def heal_down_to_core(cluster: Cluster) -> None:
    """Heal faults until the rest are survivable. Do nothing if they are already, or if no fault could stay."""
    after = "steps"
    while len(_lasting_faults(cluster)) > 1:
        settle(cluster, Until.END, after)
        events = cluster.log.complete_events()
        if _is_survivable(History(events, cluster.topology)) or reason_to_skip_recovery(events, cluster.topology):
            return
        lasting = _lasting_faults(cluster)
        # A fencing may have taken more from the cluster than the faults declare.
        excess = faults_beyond_core(cluster.topology, lasting) or lasting[-1:]
        if len(excess) == len(lasting) or not _heal(cluster, excess):
            return
        after = "core"


def faults_beyond_core(topology: Topology, faults: list[ActiveFault]) -> list[ActiveFault]:
    """Return the ``faults`` to heal, so that the cluster must survive the others. Older faults are kept first."""
    survivability = Survivability(topology)
    kept: list[Footprint] = []
    excess = []
    for active in faults:
        footprint = Footprint(0.0, 0.0, 0.0, (active.fault.impact(topology),))
        if survivability.is_survivable([*kept, footprint]):
            kept.append(footprint)
        else:
            excess.append(active)
    return excess


def _lasting_faults(cluster: Cluster) -> list[ActiveFault]:
    records = fault_records(History(cluster.log.events(), cluster.topology))
    ids = {record.begin.id for record in records if record.span.end_ns == FOREVER and record.impact != Impact()}
    return [active for active in cluster.faults.active if str(active.id) in ids]


def _is_survivable(history: History) -> bool:
    services = history.topology.services
    return not any(unsurvivable_times(history, name).holds_at(history.log_end_ns) for name in services)


def _heal(cluster: Cluster, faults: list[ActiveFault]) -> bool:
    """Heal ``faults``, and switch on the machines that a fencing left off. Return whether that worked."""
    cluster.log.add(CoreHealing(faults=[active.fault.name for active in faults]))
    try:
        for active in cluster.faults.in_healing_order(faults):
            cluster.faults.heal(active)
        for node, machine in cluster.machines.items():
            if machine.power() is Power.OFF and not cluster.faults.state.holder_of(PowerOf(node)):
                cluster.power_on(node)
    except FencelineError as error:  # the final healing tries again
        cluster.progress(f"  not healed down to a core: {error.message}")
        return False
    return True
