"""Every pair of faults, in both orders of injection and of healing, against a model of the cluster."""

from __future__ import annotations

import copy
import functools
import itertools
import sys
from collections.abc import Iterator

import pytest

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults import FAULTS, make_fault
from fenceline.faults.claims import healed_inside
from fenceline.faults.network.bond import BondLegFails
from fenceline.faults.process.kill import DaemonKill
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.faults.state import FaultState
from fenceline.model.impact import Impact
from fenceline.model.load import load_with_overrides
from tests import fakes
from tests.faults.cluster_model import ModelCluster
from tests.faults.state_helpers import REAL
from tools.reference.impacts import THREE_SBD_DISKS

TOPOLOGIES = (
    *("web-iscsi", "haproxy-keepalived", "pgsql-patroni", "web-nfs-heartbeat", "web-iscsi-3", "web-iscsi-qdevice"),
    *("web-iscsi-sbd", "web-iscsi-levels", "web-bond", "web-upgrade", "web-16", "ledger-drbd", "ledger-stretched"),
)
OVERRIDES = {"web-iscsi-sbd": THREE_SBD_DISKS}
#: Faults that mean something else on each stack. All their samples are paired on each.
OF_THE_STACK = {
    *("daemon-kill", "daemon-hang", "daemon-respawn-loop", "service-kill", "service-hang", "etcd-lost", "move"),
    *("software-stop", "component-stop", "start-interrupted", "package-upgrade", "standby", "power-off", "reset"),
}


@functools.cache
def load_topology(name: str):
    return load_with_overrides(name, (), OVERRIDES.get(name), "a test")


@functools.cache
def faults_of(name: str) -> tuple:
    """Return the faults that a topology offers, on its first member wherever they can choose."""
    topology = load_topology(name)
    order = topology.preferred_nodes(RoleMap(topology).service)
    role_maps = RoleMap(topology), RoleMap(topology, (order[1], order[0], *order[2:]))
    faults = []
    for fault_name in REAL:
        if fault_name == "near-quorum" and topology.stack.quorum.auto_tie_breaker:
            continue  # its injection refuses such a cluster
        candidates = (
            fault_from_sample(role_map, fault_name, sample)
            for sample in samples(FAULTS[fault_name])
            for role_map in role_maps
        )
        offered = sorted(dict.fromkeys(filter(None, candidates)), key=lambda fault: order[0] not in fault.targets)
        on_member = [fault for fault in offered if order[0] in fault.targets]
        faults += (on_member if fault_name in OF_THE_STACK else []) or offered[:1]
    extra = [make_fault("power-off", node=host) for host in topology.nodes_with("storage")]
    extra += [make_fault("daemon-hang", node=order[0], daemon=proxy) for proxy in topology.stack.serving_daemons]
    return *faults, *extra


def pairs_of(name: str) -> Iterator[tuple]:
    """Yield the ordered pairs of a topology's faults, without those that an earlier topology has."""
    earlier = TOPOLOGIES[: TOPOLOGIES.index(name)]
    offered = [{fault.name for fault in faults_of(other)} for other in earlier]
    is_new_stack = load_topology(name).stack.kind not in {load_topology(other).stack.kind for other in earlier}
    for pair in itertools.product(faults_of(name), repeat=2):
        names = {fault.name for fault in pair}
        if (is_new_stack and names <= OF_THE_STACK) or not any(names <= others for others in offered):
            yield pair


@pytest.fixture(autouse=True)
def only_changes(monkeypatch):
    """Leave out what changes nothing: confirmations, impacts, the journal and guest images. Workers run once."""
    for cls in FAULTS.values():
        monkeypatch.setattr(cls, "confirm", lambda *_: {})
        monkeypatch.setattr(cls, "confirm_healed", lambda *_: {})
        monkeypatch.setattr(cls, "impact", lambda *_: Impact())
    for name in ("reboot", "upgrade"):
        monkeypatch.setattr(FAULTS[name], "confirm", lambda fault, cluster, _: cluster.power_on(fault.node) or {})
    monkeypatch.setattr(BondLegFails, "_uses_first_leg", lambda *_: True)
    monkeypatch.setattr(fakes, "Journal", lambda path: None)
    monkeypatch.setattr(fakes, "Guests", lambda *_: None)
    monkeypatch.setattr("fenceline.faults.built.loads.wait_for_tick", lambda *_: 0.0)

    def start_worker(cluster, fault, iteration, pause_s):
        cluster.marks.add(("worker", id(fault)))
        if fault.name == "link-flap":
            iteration()

    def stop_worker(cluster, fault):
        cluster.marks.discard(("worker", id(fault)))

    for module in {sys.modules[base.__module__] for cls in FAULTS.values() for base in cls.__mro__}:
        if hasattr(module, "start_worker"):
            monkeypatch.setattr(module, "start_worker", start_worker)
            monkeypatch.setattr(module, "stop_worker", stop_worker)


class Pairs:
    """Takes pairs of faults through the model of a topology."""

    def __init__(self, name: str) -> None:
        self.topology, self.effects, self.undo_commands = load_topology(name), {}, {}

    def _inject(self, cluster: ModelCluster, fault):
        cluster.injecting = fault
        try:
            return cluster.faults.inject(fault)
        finally:
            cluster.injecting = None

    def effect_of(self, fault) -> set[tuple]:
        """Return the facts that a fault brings about alone."""
        if fault not in self.effects:
            cluster = ModelCluster(self.topology, {})
            if fault.name.startswith("drbd"):
                cluster.drbd[getattr(fault, "node", "")] = {"role": "Secondary"}
            active = self._inject(cluster, fault)
            self.effects[fault] = cluster.facts() - {("worker", id(fault))}
            cluster.faults.heal(active)
            self.undo_commands[fault] = set(cluster.commands)
        return self.effects[fault]

    def problem(self, pair: tuple, first_healed: int, is_fenced_between: bool = False) -> str | None:
        """Inject both faults, heal one and then the other, and return what went wrong."""
        pair = pair[0], copy.copy(pair[1])
        effects = [self.effect_of(fault) | {("worker", id(fault))} for fault in pair]
        cluster = ModelCluster(self.topology, self.undo_commands)
        cluster.drbd = dict.fromkeys(cluster.drbd, {"role": "Secondary"})
        actives = [self._inject(cluster, pair[0])]
        if is_fenced_between:
            cluster.machines[self.topology.cluster_nodes[0]].reset("fence")
        before = cluster.facts()
        if cluster.faults.refusal_reason(pair[1]) or not all(map(cluster.is_running, self._machines(pair[1]))):
            return None
        try:
            actives.append(self._inject(cluster, pair[1]))
        except FaultError:  # it needs a machine that is down
            return None
        both = cluster.facts()
        if ended := {fact for fact in before - both if fact[0] not in ("killed", "process")}:
            return f"the injection ended {ended}"
        effects[0] = effects[0] & before
        try:
            cluster.faults.heal(actives[first_healed])
        except FencelineError:
            if cluster.facts() != both:
                return "a healing failed halfway"
        if ended := (effects[1 - first_healed] & both) - cluster.facts():
            return f"the healing ended {ended}"
        problems = cluster.faults.heal_all()
        return f"left over: {problems or cluster.facts()}" if problems or cluster.facts() else None

    def _machines(self, fault) -> set[str]:
        return {*fault.targets, *healed_inside(fault, self.topology)}


@pytest.mark.integration
def test_every_fault_is_paired():
    assert sorted({fault.name for name in TOPOLOGIES for fault in faults_of(name)}) == REAL


@pytest.mark.integration
@pytest.mark.parametrize("name", TOPOLOGIES)
def test_each_fault_of_a_pair_heals_alone(name):
    pairs = Pairs(name)
    problems = [
        f"{pair[0]}, then {pair[1]}; healing {pair[first].name}: {problem}"
        for pair in pairs_of(name)
        for first in (0, 1)
        if (problem := pairs.problem(pair, first))
    ]
    assert problems == []


@pytest.mark.integration
def test_fault_that_a_fencing_has_ended_does_not_heal_its_successor():
    pairs = Pairs("web-iscsi")
    successions = [(fault, fault) for fault in faults_of("web-iscsi")]
    successions += [(fault, make_fault("power-off", node="rs-01")) for fault in faults_of("web-iscsi")]
    problems = [f"{pair}: {problem}" for pair in successions if (problem := pairs.problem(pair, 0, True))]
    assert problems == []


KILL = ("daemon-kill", {"node": "rs-01", "daemon": "pacemaker-controld"})
STOP = ("software-stop", {"nodes": "rs-01"})


def problem_of(first, second, first_healed: int) -> str | None:
    pair = tuple(make_fault(name, **parameters) for name, parameters in (first, second))
    return Pairs("web-iscsi").problem(pair, first_healed)


def test_model_catches_a_heal_that_starts_the_software_itself(monkeypatch):
    """Healing a killed daemon used to do this."""
    assert problem_of(KILL, STOP, 0) is None
    command = "systemctl start corosync.service pacemaker.service"
    monkeypatch.setattr(DaemonKill, "heal", lambda fault, cluster: cluster.session(fault.node).run(command))
    assert "the healing ended" in problem_of(KILL, STOP, 0)


@pytest.mark.parametrize(("name", "stage"), [("power-off", "healing"), ("reset", "injection")])
def test_model_catches_a_boot_that_starts_the_software(monkeypatch, name, stage):
    boot = (name, {"node": "rs-01"})
    assert problem_of(STOP, boot, 1) is None
    monkeypatch.setattr(FaultState, "_ended_by_boot", lambda *_: None)
    assert f"the {stage} ended" in problem_of(STOP, boot, 1)


def test_model_catches_a_state_that_is_never_restored(monkeypatch):
    monkeypatch.setattr(FaultState, "_start", lambda *_: {})
    assert "left over" in problem_of(KILL, STOP, 0)
