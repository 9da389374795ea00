"""The two scenarios with which ``fenceline compare`` tests the way to a change: the ``upgrade`` of their topology.

After each member they wait for ``hold_s``. Members that no longer understand each other look healthy until a timeout.
"""

from __future__ import annotations

from collections.abc import Sequence

from fenceline.api.scenario import Scenario
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import FENCER, capabilities_of


def node_by_node(scenario: Scenario, topology: Topology, members: Sequence[str], hold_s: float) -> None:
    """Upgrade ``members`` one after the other, beginning with the standbys. Without any, the change is cluster-wide."""
    if not members:
        scenario.inject("upgrade", node=_standbys_first(scenario, topology, topology.cluster_nodes)[0])
        _expect_health(scenario, topology, hold_s)
    _upgrade(scenario, topology, _standbys_first(scenario, topology, members), hold_s)


def mixed_failover(scenario: Scenario, topology: Topology, members: Sequence[str], hold_s: float) -> None:
    """Upgrade all ``members`` but one, and cut the power of the active node."""
    *others, last = _standbys_first(scenario, topology, members)
    _upgrade(scenario, topology, others, hold_s)
    if f"failover {scenario.service}" in capabilities_of(topology):
        scenario.inject("power-off", node="the node that serves now")
        scenario.expect_failover()
    else:
        scenario.inject("power-off", node=last)
        scenario.expect_answers()


def _owners(scenario: Scenario, topology: Topology) -> dict[str, str]:
    """Return the node that serves each service that can fail over."""
    capabilities = capabilities_of(topology)
    movable = (name for name in topology.services if f"failover {name}" in capabilities)
    return {name: scenario.node(f'the node that serves "{name}" now') for name in movable}


def _standbys_first(scenario: Scenario, topology: Topology, members: Sequence[str]) -> list[str]:
    owners = _owners(scenario, topology)
    return sorted(members, key=lambda node: (node == owners.get(scenario.service), node in owners.values()))


def _upgrade(scenario: Scenario, topology: Topology, nodes: Sequence[str], hold_s: float) -> None:
    """Upgrade each of ``nodes`` once its services have moved away, preferably to a node that has the upgrade."""
    # keepalived has no command for a move. It hands its addresses over when it stops.
    can_move = "move" in capabilities_of(topology) and not topology.stack.moves_addresses_only
    for number, node in enumerate(nodes):
        for service, owner in _owners(scenario, topology).items():
            if can_move and owner == node:
                others = [other for other in topology.preferred_nodes(service) if other != node]
                target = next((other for other in others if other in nodes[:number]), others[0])
                scenario.inject("move", service=service, node=target)
                scenario.expect_relocation(target, service=service)
        scenario.inject("upgrade", node=node)
        _expect_health(scenario, topology, hold_s)


def _expect_health(scenario: Scenario, topology: Topology, hold_s: float) -> None:
    scenario.heal()
    scenario.expect_recovery(within_s=topology.boot_deadline + topology.form_deadline)
    scenario.sleep(hold_s)
    if FENCER in capabilities_of(topology):
        scenario.expect_not_fenced()
