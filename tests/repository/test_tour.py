"""The scenarios of the tour cover every stack, kind of storage and family of faults."""

from __future__ import annotations

from pytest_bdd.feature import get_feature

from fenceline.chaos.profile import family
from fenceline.core.places import shipped
from fenceline.core.registry import modules
from fenceline.faults import FAULTS
from fenceline.model.stack import STACKS
from fenceline.model.storage import storage_kinds, storage_kinds_in
from fenceline.scenario.feature_checks import step_definitions
from fenceline.scenario.step_requirements import faults_of, topology_of


def test_the_tour_has_one_of_each():
    modules("step")
    tour = [
        scenario.render({}).steps
        for path in shipped("features").rglob("*.feature")
        for scenario in get_feature(str(path.parent), path.name).scenarios.values()
        if "tour" in scenario.tags
    ]
    topologies = [topology_of(steps) for steps in tour]
    assert {topology.stack.kind for topology in topologies} == {
        kind for kind, model in STACKS.items() if model.is_known
    }
    assert {kind for topology in topologies for kind in storage_kinds_in(topology)} == set(storage_kinds())
    assert {family(name) for steps in tour for name in faults_of(steps, step_definitions())} == {
        family(name) for name, fault in FAULTS.items() if fault.__module__.startswith("fenceline.")
    }
