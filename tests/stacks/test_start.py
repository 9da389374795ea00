"""``stack.start`` decides whether a member starts its cluster software at boot."""

import pytest

from fenceline.guest.seed import SeedDisk
from fenceline.model.load import TopologyError, load_with_overrides
from fenceline.scenario.step_requirements import topology_of
from fenceline.stacks.base import make_stack
from tests.fakes import SimpleNamespace


def started(name, start):
    """Return the units of the stack that the first member of the topology ``name`` starts at boot."""
    topology = load_with_overrides(name, (), {"stack": {"start": start}}, "a test")
    seed = SeedDisk()
    make_stack(topology, {}, "secret", lambda node: True).seed_member(topology.cluster_nodes[0], seed)
    boot_commands = "\n".join(seed.units + [line for line in seed.late if "start" in line])
    return {unit for unit in topology.stack.member_units(topology) if unit in boot_commands}


@pytest.mark.parametrize(
    "name", ["web-iscsi", "web-iscsi-sbd", "web-iscsi-qdevice", "web-nfs-heartbeat", "lvs-keepalived"]
)
def test_it_starts_at_boot_or_never(name):
    topology = load_with_overrides(name, (), None, "a test")
    assert started(name, "boot") == set(topology.stack.member_units(topology))
    assert started(name, "never") == set()


def test_scenario_cannot_wait_for_a_stack_that_never_starts():
    steps = [
        SimpleNamespace(
            name='the topology "web-iscsi" is up and "web" is answering, with', docstring="stack: {start: never}"
        )
    ]
    with pytest.raises(TopologyError, match="never starts its cluster software"):
        topology_of(steps)
