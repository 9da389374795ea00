"""Concurrent faults: either the second is refused, or each heals without undoing the other."""

from __future__ import annotations

import dataclasses
import itertools
import json
import re

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults import FAULTS, ActiveFault, FaultControl, make_fault
from fenceline.faults.built.cables import FabricCables
from fenceline.faults.claims import Claim, claims_of
from fenceline.faults.state import FaultState
from fenceline.fencing.bmc import BmcMode
from fenceline.machines.protocol import Power
from fenceline.model.event import Restored, events_of
from fenceline.model.load import load_topology
from tests.clocks import FakeClock
from tests.fakes import make_cluster
from tests.faults.state_helpers import EXAMPLES, REAL


def test_every_fault_has_an_example():
    assert sorted(EXAMPLES) == REAL


@pytest.fixture
def make(tmp_path, monkeypatch):
    """Yield a factory of fake clusters that track nftables tables and confirm every fault immediately."""
    for cls in FAULTS.values():
        monkeypatch.setattr(cls, "confirm", lambda self, cluster, since_ns: {})
        monkeypatch.setattr(cls, "confirm_healed", lambda self, cluster: {})
    clusters = []

    def cluster_of(topology):
        folder = tmp_path / str(len(clusters))
        folder.mkdir()
        context = make_cluster(load_topology(topology), folder)
        cluster = context.__enter__()
        clusters.append(context)
        cluster.tables = set()

        def run(arguments, text=None):
            cluster.tables.update(re.findall(r"table bridge (\w+)", text or ""))
            if arguments[:3] == ["nft", "delete", "table"]:
                cluster.tables.discard(arguments[-1])
            if arguments[:3] == ["nft", "list", "tables"]:
                return "".join(f"table bridge {name}\n" for name in cluster.tables)
            return json.dumps({"nftables": []}) if "-j" in arguments else ""

        monkeypatch.setattr(cluster.fabric, "run", run)
        return cluster

    yield cluster_of
    for context in clusters:
        context.__exit__(None, None, None)


def active_of(fault, clock=HOST_CLOCK):
    return ActiveFault(1, fault, 0, clock.now_ns())


@pytest.mark.parametrize(
    ("first", "second", "claimed"),
    [
        (
            ("network-cut", {"node": "rs-01", "networks": "heartbeat"}),
            ("link-flap", {"node": "rs-01", "networks": "heartbeat"}),
            "the cable of rs-01 in heartbeat",
        ),
        (
            ("link-flap", {"node": "rs-01", "networks": "heartbeat"}),
            ("cut-one-by-one", {"nodes": "rs-02,rs-01", "networks": "heartbeat"}),
            "the cable of rs-01 in heartbeat",
        ),
        (
            ("packet-delay", {"node": "rs-01", "network": "service"}),
            ("rate-limit", {"node": "rs-01", "network": "service"}),
            "the queue of rs-01 in service",
        ),
        (
            ("fence-device-slow", {"node": "rs-01"}),
            ("fence-device-dead", {"node": "rs-01"}),
            "the fencing device of rs-01",
        ),
        (("io-load", {"node": "rs-01"}), ("cpu-overload", {"node": "rs-01"}), "the load of rs-01"),
        (("power-off", {"node": "rs-01"}), ("power-off-several", {"nodes": "rs-02,rs-01"}), "the power of rs-01"),
        (
            ("daemon-hang", {"node": "rs-01", "daemon": "corosync"}),
            ("daemon-respawn-loop", {"node": "rs-01", "daemon": "corosync"}),
            "the daemon corosync of rs-01",
        ),
        (
            ("move", {"service": "web", "node": "rs-02"}),
            ("ban", {"service": "web", "node": "rs-01"}),
            "the constraints of web",
        ),
        (
            ("config-change", {"key": "maintenance-mode", "value": "true"}),
            ("maintenance", {}),
            "the property maintenance-mode",
        ),
        (("disk-delay", {"lun": "www"}), ("write-cache-lies", {"lun": "www"}), "the disk behind www"),
    ],
)
def test_conflicting_claims_refuse_the_second_fault(make, first, second, claimed):
    cluster = make("web-iscsi")
    cluster.faults.active.append(active_of(make_fault(first[0], **first[1]), cluster.clock))
    with pytest.raises(FaultError, match=rf"fault 1 \({first[0]}\) already holds {claimed}: heal it first"):
        cluster.faults.inject(make_fault(second[0], **second[1]))
    kinds = [event.kind for event in cluster.log.events()]
    assert kinds == [
        "fault.begin",
        "fault.unconfirmed",
    ]  # the run is INVALID, because a requested fault was not injected
    assert len(cluster.faults.active) == 1


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (
            ("network-cut", {"node": "rs-01", "networks": "heartbeat"}),
            ("network-cut", {"node": "rs-01", "networks": "service"}),
        ),
        (
            ("network-cut", {"node": "rs-01", "networks": "heartbeat"}),
            ("packet-delay", {"node": "rs-01", "network": "heartbeat"}),
        ),
        (
            ("daemon-hang", {"node": "rs-01", "daemon": "corosync"}),
            ("daemon-hang", {"node": "rs-01", "daemon": "pacemakerd"}),
        ),
        (("power-off", {"node": "rs-01"}), ("power-off", {"node": "rs-02"})),
        (("config-change", {"key": "stonith-enabled", "value": "false"}), ("maintenance", {})),
        (("fence-device-lies", {"node": "rs-01"}), ("hang", {"node": "rs-01"})),
        (("service-kill", {"node": "rs-01", "service": "web"}), ("service-kill", {"node": "rs-01", "service": "web"})),
        (("packet-drop", {"network": "heartbeat"}), ("packet-drop", {"network": "heartbeat", "percent": 5})),
    ],
)
def test_unrelated_faults_do_not_conflict(make, first, second):
    cluster = make("web-iscsi")
    cluster.faults.active.append(active_of(make_fault(first[0], **first[1]), cluster.clock))
    assert cluster.faults.refusal_reason(make_fault(second[0], **second[1])) is None


@pytest.mark.parametrize("order", list(itertools.permutations(range(3))))
def test_cable_stays_unplugged_until_the_last_cut_is_healed(make, order):
    cluster = make("web-iscsi")
    cuts = [
        cluster.faults.inject(make_fault(name, **parameters))
        for name, parameters in (
            ("network-cut", {"node": "rs-01", "networks": "heartbeat,service"}),
            ("network-cut", {"node": "rs-01", "networks": "heartbeat"}),
            ("cut-one-by-one", {"nodes": "rs-01,rs-02", "networks": "heartbeat", "interval": 0.1}),
        )
    ]
    wanted = [
        {("rs-01", "heartbeat"), ("rs-01", "service")},
        {("rs-01", "heartbeat")},
        {("rs-01", "heartbeat"), ("rs-02", "heartbeat")},
    ]
    left = set(range(3))
    for number in order:
        cluster.faults.heal(cuts[number])
        left.discard(number)
        out = {(node, network) for node, machine in cluster.machines.items() for network in machine.cut}
        assert out == set().union(*(wanted[item] for item in left))


def inject(cluster, name, **parameters):
    return cluster.faults.inject(make_fault(name, **parameters))


def started_units(cluster, node) -> list[str]:
    commands = cluster.sessions[node].commands
    return [unit for command in commands if command[:3] == ["systemctl", "--no-block", "start"] for unit in command[3:]]


def test_units_are_left_to_the_fault_that_keeps_them_stopped(make):
    cluster = make("pgsql-patroni")
    node = cluster.topology.cluster_nodes[0]
    stop, etcd = inject(cluster, "software-stop", nodes=node), inject(cluster, "etcd-lost")
    cluster.faults.heal(stop)
    assert cluster.log.events()[-1].data["evidence"] == {"left_to": [f"{etcd.id} (etcd-lost)"]}
    assert started_units(cluster, node) == []
    cluster.faults.heal(etcd)
    assert started_units(cluster, node) == ["etcd", "patroni"]


def test_boot_that_would_end_a_fault_is_refused(make):
    cluster = make("web-iscsi")
    inject(cluster, "software-stop", nodes="rs-02")
    refusal = "a boot of rs-02 would end fault 1 (software-stop): heal it first"
    assert cluster.faults.refusal_reason(make_fault("reboot", node="rs-02")) == refusal
    cut = inject(cluster, "power-off", node="rs-02")
    for switch_on in (lambda: cluster.faults.heal(cut), lambda: cut.fault.heal_untracked(cluster, "rs-02")):
        with pytest.raises(FaultError, match=re.escape(refusal)):
            switch_on()
    assert cluster.machines["rs-02"].state is Power.OFF
    assert cluster.faults.heal_all() == [] and cluster.is_running("rs-02")


@pytest.mark.parametrize("is_restarted", [False, True])
def test_fencing_is_observed_and_not_undone(make, is_restarted):
    cluster = make("web-iscsi")
    inject(cluster, "software-stop", nodes="rs-02")
    hang = inject(cluster, "hang", node="rs-02")
    machine, commands = cluster.machines["rs-02"], cluster.sessions["rs-02"].commands
    (machine.reset if is_restarted else machine.power_off)("fence")
    commands.clear()
    cluster.faults.heal(hang)
    assert machine.calls == ["pause", "power_off fence", "start"] and commands == []


@pytest.mark.parametrize(("name", "state"), [("power-off", "off"), ("hang", "paused")])
def test_healing_that_needs_a_machine_is_refused_while_it_is_down(make, name, state):
    cluster = make("web-iscsi")
    full = inject(cluster, "disk-full", node="rs-02")
    inject(cluster, name, node="rs-02")
    with pytest.raises(FaultError, match=rf"fault 2 \({name}\) keeps rs-02 {state}: heal it first"):
        cluster.faults.heal(full)
    assert not full.should_end and not cluster.is_running("rs-02")


def test_step_may_start_a_component_by_name(make):
    cluster = make("web-iscsi")
    inject(cluster, "software-stop", nodes="rs-02")
    assert FAULTS["component-stop"].heal_untracked(cluster, node="rs-02", component="corosync")
    assert started_units(cluster, "rs-02") == ["corosync"]
    assert [event.part for event in events_of(Restored, cluster.log.events())] == ["the unit corosync of rs-02"]


@pytest.mark.parametrize(
    ("topology", "first", "second"),
    [
        ("web-iscsi", ("expected-votes", {"votes": 3}), ("corosync-reload", {})),
        ("web-iscsi", ("disk-vanishes", {"node": "rs-01", "service": "web"}), ("session-logout", {"node": "rs-01"})),
        ("web-iscsi-sbd", ("fence-watchdog-dead", {"node": "rs-01"}), ("software-stop", {"nodes": "rs-01"})),
        ("web-upgrade", ("disk-full", {"node": "rs-01"}), ("upgrade", {"node": "rs-01"})),
        ("web-nfs-heartbeat", ("standby", {"node": "node1"}), ("move", {"service": "web", "node": "node2"})),
        (
            "haproxy-keepalived",
            ("daemon-hang", {"node": "lb1", "daemon": "haproxy"}),
            ("service-hang", {"node": "lb1", "service": "web"}),
        ),
    ],
)
def test_fault_that_would_end_another_as_a_side_effect_is_refused(make, topology, first, second):
    cluster = make(topology)
    cluster.faults.active.append(active_of(make_fault(first[0], **first[1]), cluster.clock))
    assert cluster.faults.refusal_reason(make_fault(second[0], **second[1])).endswith("heal it first")


def test_restart_releases_the_power_claim(make):
    cluster = make("web-iscsi")
    first = cluster.faults.inject(make_fault("power-off", node="rs-01"))
    assert "the power of rs-01" in cluster.faults.refusal_reason(make_fault("hang", node="rs-01"))
    cluster.machines["rs-01"].start()  # by its fence device
    second = cluster.faults.inject(make_fault("power-off", node="rs-01"))
    cluster.faults.heal(first)  # the first fault is over, and must not switch on the node that the second holds
    assert str(cluster.machines["rs-01"].state) == "off"
    cluster.faults.heal(second)
    assert str(cluster.machines["rs-01"].state) == "on"


def test_restart_keeps_claims_outside_the_machine(make):
    cluster = make("web-iscsi")
    cluster.faults.inject(make_fault("fence-device-lies", node="rs-01"))
    cluster.machines["rs-01"].power_off()
    cluster.machines["rs-01"].start()
    assert cluster.faults.refusal_reason(make_fault("fence-device-dead", node="rs-01")) is not None
    assert cluster.bmcs.mode("rs-01") != BmcMode.NORMAL


def test_time_limited_fault_releases_its_claims(make):
    cluster = make("web-iscsi")
    load = cluster.faults.inject(make_fault("io-load", node="rs-01", seconds=5))
    assert cluster.faults.refusal_reason(make_fault("io-load", node="rs-01")) is not None
    for seconds, is_over in ((4, False), (7, True)):
        cluster.clock = FakeClock(load.begun_ns + seconds * 10**9)
        assert (cluster.faults.refusal_reason(make_fault("io-load", node="rs-01")) is None) is is_over


def test_baseline_power_event_is_not_a_restart(make):
    cluster = make("web-iscsi")
    cluster.faults.inject(make_fault("daemon-hang", node="rs-01", daemon="corosync"))
    cluster.log.record("machine", "rs-01", "power.on", {"baseline": True})
    assert cluster.faults.refusal_reason(make_fault("daemon-hang", node="rs-01", daemon="corosync")) is not None


def test_default_claim_refuses_an_identical_fault():
    @dataclasses.dataclass(frozen=True)
    class Plain:
        node: str
        name = "plain"

    topology = load_topology("web-iscsi")
    assert claims_of(Plain("a"), topology) == claims_of(Plain("a"), topology) != claims_of(Plain("b"), topology)


def test_claim_is_shared_only_if_both_faults_share_it(make):
    cluster = make("web-iscsi")

    class Mine:
        name = "mine"

        def __init__(self, shared):
            self.shared = shared

        def claims(self, topology):
            return {Claim("it", shared=self.shared)}

    for first_shares, second_shares, refused in (
        (True, True, False),
        (True, False, True),
        (False, True, True),
        (False, False, True),
    ):
        claims = FaultState(cluster, [active_of(Mine(second_shares))])
        assert (claims.conflict(Mine(first_shares)) is not None) is refused


def test_failed_heal_keeps_the_claims(make, monkeypatch):
    cluster = make("web-iscsi")
    cut = cluster.faults.inject(make_fault("link-flap", node="rs-01", networks="heartbeat"))

    def fail(self, cluster):
        raise FaultError("not yet")

    with monkeypatch.context() as patch:
        patch.setattr(FAULTS["link-flap"], "confirm_healed", fail)
        with pytest.raises(FencelineError, match="not yet"):
            cluster.faults.heal(cut)
    assert cluster.faults.refusal_reason(make_fault("network-cut", node="rs-01", networks="heartbeat")) is not None
    cluster.faults.heal(cut)
    assert cluster.faults.refusal_reason(make_fault("network-cut", node="rs-01", networks="heartbeat")) is None
    assert isinstance(cluster.faults, FaultControl)


def test_healed_cable_need_not_answer_while_its_interface_is_down(make):
    cluster = make("web-iscsi")
    inject(cluster, "interface-down", node="rs-01", networks="heartbeat")
    cluster.fabric.arp = set()
    assert FabricCables("", "rs-01", ["heartbeat"]).confirm_healed(cluster)["left_out"] == ["heartbeat"]


def stop_and_heal_after_a_kill(cluster, unit_state: str | None) -> list[str]:
    """Return the units that the healing starts. With a ``unit_state`` of None, the node does not tell it."""
    node = cluster.topology.cluster_nodes[0]

    def answer(command):
        if command[:2] != ["systemctl", "is-active"]:
            return 0
        if unit_state is None:
            raise FencelineError("no answer")
        return 0 if unit_state == "active" else 3, f"{unit_state}\n"

    cluster.sessions[node].answer = answer
    kill = make_fault("daemon-kill", node=node, daemon="redis-sentinel")
    cluster.faults.active.append(active_of(kill, cluster.clock))
    cluster.faults.heal(inject(cluster, "software-stop", nodes=node))
    return started_units(cluster, node)


@pytest.mark.parametrize("unit_state", ["active", "activating"])
def test_kill_that_systemd_has_repaired_does_not_keep_the_unit_stopped(make, unit_state):
    assert "redis-sentinel" in stop_and_heal_after_a_kill(make("redis-sentinel"), unit_state)


@pytest.mark.parametrize("unit_state", ["failed", "inactive", "deactivating", None])
def test_kill_that_systemd_has_not_repaired_keeps_the_unit_stopped(make, unit_state):
    assert "redis-sentinel" not in stop_and_heal_after_a_kill(make("redis-sentinel"), unit_state)
