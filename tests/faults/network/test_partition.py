"""Partitions, flapping links, rate limits and selective drops, in a real fabric with fake guests."""

from __future__ import annotations

import contextlib
import itertools
import os
import time
from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.background import worker_of
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.network.flap import Phases
from fenceline.machines.network.measurement import Watch
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology

BOTH = ("heartbeat-a", "heartbeat-b")
SHAPES = [
    ("partition", {"groups": (("node1",), ("node2", "node3")), "networks": BOTH}, 8),
    ("partition", {"groups": (("node1",), ("node2",), ("node3",)), "networks": ("heartbeat-a",)}, 6),
    ("one-way", {"sender": "node1", "receiver": "node2", "networks": BOTH}, 2),
    ("partition-bridge", {"node": "node2", "networks": BOTH}, 4),
]


@pytest.mark.parametrize(("name", "parameters", "links"), SHAPES, ids=[f"{s[0]}-{s[2]}" for s in SHAPES])
def test_injected_and_healed(net, name, parameters, links):
    fault = make_fault(name, **parameters)
    with pytest.raises(FaultError, match="still receives frames"):
        fault.confirm(net.cluster, 0)  # not injected yet, so it must be unconfirmed
    fault.inject(net.cluster)
    try:
        with pytest.raises(FaultError, match="still there"):
            fault.confirm_healed(net.cluster)
        evidence = fault.confirm(net.cluster, 0)
        assert evidence["links"] == links and evidence["frames_heard"] == 0 and evidence["frames_sent"] >= 5 * links
    finally:
        fault.heal(net.cluster)
    fault.heal(net.cluster)
    assert fault.confirm_healed(net.cluster)["links"] == links


def test_one_way_partition_keeps_the_reverse_direction(net):
    forward = make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a")
    back = make_fault("one-way", sender="node2", receiver="node1", networks="heartbeat-a")
    forward.inject(net.cluster)
    try:
        forward.confirm(net.cluster, 0)
        with pytest.raises(FaultError, match="node1 still receives frames from node2"):
            back.confirm(net.cluster, 0)
    finally:
        forward.heal(net.cluster)


def test_partition_can_be_injected_while_a_machine_is_off(net, monkeypatch):
    """For example, a director that must be isolated when it is switched on."""
    monkeypatch.setattr(net.cluster, "is_running", lambda node: node != "node1")
    two = make_fault("partition", groups=(("node1",), ("node2",)), networks=BOTH)
    with pytest.raises(FaultError, match="is not there"):
        two.confirm(net.cluster, 0)
    two.inject(net.cluster)
    try:
        assert two.confirm(net.cluster, 0) == {"rule": "there", "silent": ["node1"]}
    finally:
        two.heal(net.cluster)


def test_idle_link_does_not_confirm_a_partition(net):
    guest = net.guests["node1", "heartbeat-a"]
    guest.talks = False
    fault = make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a")
    fault.inject(net.cluster)
    try:
        with pytest.raises(FaultError, match="so none could be lost"):
            fault.confirm(net.cluster, 0)
    finally:
        guest.talks = True
        fault.heal(net.cluster)


def test_lost_arp_broadcast_confirms_a_partition(net, monkeypatch):
    """Linux broadcasts an ARP request once a second, and the first leaves as soon as the traffic is provoked."""
    guest = net.guests["node1", "heartbeat-a"]
    guest.talks = False
    monkeypatch.setattr(net.cluster, "session", lambda node: SimpleNamespace(run=lambda *a, **k: guest.ask()))
    fault = make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a")
    fault.inject(net.cluster)
    try:
        evidence = fault.confirm(net.cluster, 0)
        assert evidence["frames_sent"] >= 1 and evidence["frames_heard"] == 0
    finally:
        guest.talks = True
        fault.heal(net.cluster)


def test_two_partitions_at_once_are_healed_one_by_one(net):
    first = make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a")
    two = make_fault("one-way", sender="node1", receiver="node3", networks="heartbeat-a")
    first.inject(net.cluster)
    two.inject(net.cluster)
    try:
        first.heal(net.cluster)
        first.confirm_healed(net.cluster)
        two.confirm(net.cluster, 0)
    finally:
        two.heal(net.cluster)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("partition", {"groups": "node1", "networks": "heartbeat-a"}, "two groups"),
        ("partition", {"groups": "node1|node1", "networks": "heartbeat-a"}, "twice"),
        ("partition", {"groups": "node1|node2", "networks": ""}, "at least one"),
        ("one-way", {"sender": "node1", "receiver": "node1", "networks": "heartbeat-a"}, "itself"),
        ("link-flap", {"node": "node1", "networks": "heartbeat-a", "down": 0}, "from 0.1"),
        ("rate-limit", {"node": "node1", "network": "heartbeat-a", "kbit": 5}, "above 10"),
        ("packet-drop", {"network": "heartbeat-a", "kind": "smtp"}, "not one of"),
        ("packet-delay", {"node": "node1", "network": "heartbeat-a", "delay": "100ms", "jitter": "200ms"}, "jitter"),
        ("packet-damage", {"node": "node1", "network": "heartbeat-a", "percent": 101}, "at most 100"),
        (
            "packet-damage",
            {"how": "reordered", "node": "node1", "network": "heartbeat-a", "percent": 100},
            "at most 99",
        ),
    ],
)
def test_out_of_range_parameters_are_refused(name, parameters, message):
    with pytest.raises(FaultError, match=message):
        make_fault(name, **parameters)


def test_groups_are_parsed_from_the_command_line():
    fault = make_fault("partition", groups="node1,node2|node3", networks="heartbeat-a")
    assert fault.groups == (("node1", "node2"), ("node3",))
    assert fault.targets == ("node3",)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("partition", {"groups": "node1|nowhere", "networks": "heartbeat-a"}, "no node 'nowhere'"),
        ("partition", {"groups": "node1|node2", "networks": "nothing"}, "no network 'nothing'"),
        ("partition", {"groups": "node1|san-01", "networks": "heartbeat-a"}, "not connected"),
        ("partition-ring", {"networks": "heartbeat-a"}, "four nodes"),
        ("rate-limit", {"node": "san-01", "network": "heartbeat-a"}, "not connected"),
        ("packet-delay", {"node": "san-01", "network": "heartbeat-a"}, "not connected"),
    ],
)
def test_names_outside_the_cluster_are_refused(net, name, parameters, message):
    with pytest.raises(FaultError, match=message):
        make_fault(name, **parameters).inject(net.cluster)


@pytest.mark.integration
def test_link_flaps_until_healed(net, monkeypatch):
    fault = make_fault("link-flap", node="node1", networks="heartbeat-a", down=0.15, up=0.15)
    with monkeypatch.context() as patch, pytest.raises(FaultError, match="not confirmed"):
        patch.setattr(net.cluster.log, "pace", 0.01)
        fault.confirm(net.cluster, time.monotonic_ns())
    started_at = time.monotonic_ns()
    fault.inject(net.cluster)
    try:
        with pytest.raises(FaultError, match="already"):
            fault.inject(net.cluster)
        evidence = fault.confirm(net.cluster, started_at)
        assert evidence["arp"] == "comes and goes"
        timestamps = [
            event.t_ns
            for event in net.cluster.log.events()
            if event.t_ns >= started_at and event.kind in ("link.down", "link.up")
        ][:3]
        assert evidence["down_s"] == round((timestamps[1] - timestamps[0]) / 1e9, 3)
        assert evidence["up_s"] == round((timestamps[2] - timestamps[1]) / 1e9, 3)
    finally:
        worker = worker_of(net.cluster, fault)
        fault.heal(net.cluster)
    fault.heal(net.cluster)
    assert worker_of(net.cluster, fault) is None and not worker.is_alive  # the flapping has stopped
    assert fault.confirm_healed(net.cluster)["arp"] == "answers"


@pytest.mark.parametrize(("up", "is_confirmed"), [(0.25, True), (1, False)])
def test_a_guest_need_not_use_a_link_that_is_up_only_briefly(cluster, up, is_confirmed):
    cluster.fabric.arp = set()
    for kind in ("link.down", "link.up", "link.down"):
        cluster.clock.sleep(0.001)
        cluster.log.record("machine", "rs-01", kind, {"network": "heartbeat"})
    with contextlib.nullcontext() if is_confirmed else pytest.raises(FaultError, match="never answers"):
        make_fault("link-flap", node="rs-01", networks="heartbeat", up=up).confirm(cluster, 0)


def test_flap_keeps_its_schedule():
    """The link is down for 0.5 s and up for 0.7 s, however long switching takes. A late phase is shortened."""
    phases, now = Phases(0.5, 0.7), 100.0
    seen = []
    for late in (0.02, 0.02, 0.02, 0.3, 0.02, 0.02):
        is_down = phases.next()
        now += late
        left = phases.remaining_s(now)
        seen.append((is_down, round(now - 100, 3)))
        now += left
    assert seen == [(True, 0.02), (False, 0.54), (True, 1.24), (False, 2.02), (True, 2.44), (False, 2.94)]


@pytest.mark.integration
@pytest.mark.alone
def test_rate_limit_is_measured(net):
    fault = make_fault("rate-limit", node="node1", network="heartbeat-a", kbit=800)
    with pytest.raises(FaultError, match="not confirmed"):
        fault.confirm(net.cluster, 0)
    fault.inject(net.cluster)
    try:
        assert fault.confirm(net.cluster, 0)["passed_bytes_s"] < 130_000
        with pytest.raises(FaultError, match="still receives"):
            fault.confirm_healed(net.cluster)
    finally:
        fault.heal(net.cluster)
    fault.heal(net.cluster)
    fault.confirm_healed(net.cluster)


@pytest.mark.integration
def test_one_kind_is_dropped_and_no_other(net):
    fault = make_fault("packet-drop", network="heartbeat-a", kind="arp")
    with pytest.raises(FaultError, match="still answers ARP"):
        fault.effect(net.cluster)._generate_arp_traffic(net.cluster)
    fault.inject(net.cluster)
    try:
        assert fault.confirm(net.cluster, 0)["percent"] == 100
        # other packets still pass
        with pytest.raises(FaultError, match="still receives frames"):
            make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a").confirm(net.cluster, 0)
        assert net.cluster.fabric.answers_arp("node1", "heartbeat-b", 1.0)
    finally:
        fault.heal(net.cluster)
    fault.confirm_healed(net.cluster)
    assert net.cluster.fabric.answers_arp("node1", "heartbeat-a", 1.0)


def test_a_kind_of_another_stack_is_refused():
    reason = incompatibility(make_fault("packet-drop", network="heartbeat", kind="vrrp"), load_topology("web-iscsi"))
    assert "the pacemaker stack of the topology 'web-iscsi' offers no packets vrrp; it offers packets all" in reason


def test_heartbeat_packets_use_the_port_of_the_topology():
    topology = load_topology("web-nfs-heartbeat")
    fault = make_fault("packet-drop", network="heartbeat", kind="heartbeat")
    assert fault._packet_filter(topology).nft == "udp dport 694"
    stack = topology.stack.model_copy(update={"udpport": 1694})
    assert fault._packet_filter(topology.model_copy(update={"stack": stack})).nft == "udp dport 1694"


def test_drops_of_different_kinds_are_independent(net):
    arp, totem = (make_fault("packet-drop", network="heartbeat-a", kind=kind) for kind in ("arp", "totem"))
    arp.inject(net.cluster)
    totem.inject(net.cluster)
    arp.heal(net.cluster)
    arp.confirm_healed(net.cluster)
    with pytest.raises(FaultError, match="still there"):
        totem.confirm_healed(net.cluster)
    totem.heal(net.cluster)


def received_and_sent(fabric) -> list[Watch]:
    return [
        Watch(fabric.tap("node2", "heartbeat-a"), fabric.mac("node1", "heartbeat-a")),
        Watch(
            fabric.tap("node1", "heartbeat-a"), fabric.mac("node1", "heartbeat-a"), fabric.mac("node2", "heartbeat-a")
        ),
    ]


def test_every_frame_counted_as_sent_is_counted_as_received(net):
    fabric = net.cluster.fabric
    counts = [fabric.count_frames(received_and_sent(fabric), 0.05) for _ in range(20)]
    assert all(sent <= received for received, sent in counts) and any(sent for _, sent in counts), counts


@pytest.mark.integration
def test_a_frame_that_is_inside_the_switch_when_the_count_ends_is_not_lost(net, tmp_path):
    """Many rules hold each frame up between the two taps, as a host does that takes the CPU away from its guest."""
    fabric, rules = net.cluster.fabric, tmp_path / "rules"
    watches = received_and_sent(fabric)
    rules.write_text(
        f"table bridge slow {{ chain inner {{ {'counter;' * 300} }}; chain outer {{ {'jump inner;' * 300} }};"
        "chain forward { type filter hook forward priority 0;"
        f" oifname {watches[0].tap} iifname {watches[1].tap} jump outer; }}; }}\n"
    )
    fabric.run(["nft", "-f", str(rules)])
    cpus, sender = os.sched_getaffinity(0), net.guests["node1", "heartbeat-a"]._thread.native_id
    try:
        os.sched_setaffinity(0, {min(cpus)})
        os.sched_setaffinity(sender, {max(cpus)})
        counts = [fabric.count_frames(watches, 0.005) for _ in range(100)]
    finally:
        os.sched_setaffinity(0, cpus)
        os.sched_setaffinity(sender, cpus)
        fabric.run(["nft", "delete", "table", "bridge", "slow"])
    assert [(received, sent) for received, sent in counts if received < sent] == []


def test_queued_frames_are_counted_however_long_the_harness_stalls(net, monkeypatch):
    fabric, hours_ns = net.cluster.fabric, itertools.count(step=3600 * 10**9)
    monkeypatch.setattr("fenceline.machines.network.measurement.HOST_CLOCK", SimpleNamespace(now_ns=hours_ns.__next__))
    received, sent = fabric.count_frames(received_and_sent(fabric), 0.05, net.guests["node1", "heartbeat-a"].talk)
    assert 1 <= sent <= received


@pytest.mark.integration
@pytest.mark.parametrize("percent", [30, 90])
def test_link_loss_affects_one_direction(net, percent):
    forward = make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a", percent=percent)
    back = make_fault("one-way", sender="node2", receiver="node1", networks="heartbeat-a", percent=percent)
    with pytest.raises(FaultError, match="not confirmed: 0.0 % of"):
        forward.confirm(net.cluster, 0)
    forward.inject(net.cluster)
    try:
        assert forward.confirm(net.cluster, 0)["lost_percent"] == pytest.approx(percent, abs=25)
        with pytest.raises(FaultError, match="not confirmed: 0.0 % of"):
            back.confirm(net.cluster, 0)
        another = make_fault("one-way", sender="node1", receiver="node2", networks="heartbeat-a", percent=1)
        with pytest.raises(FaultError, match="were lost, 1 % wanted"):
            another.confirm(net.cluster, 0)
    finally:
        forward.heal(net.cluster)
    forward.heal(net.cluster)
    assert forward.confirm_healed(net.cluster)["rule"] == "gone"


def test_impact_of_link_loss(net):
    def impact_of(percent, networks="heartbeat-a", name="one-way", **more):
        return make_fault(
            name,
            sender="node1",
            receiver="node2",
            networks=networks,
            **more,
            **({"percent": percent} if percent else {}),
        ).impact(net.cluster.topology)

    assert impact_of(1) == impact_of(40, "service") == Impact()
    assert impact_of(40).lossy_links == {("heartbeat-a", "node1", "node2")}
    assert impact_of(40).losses_per_minute > impact_of(5).losses_per_minute > 0
    assert impact_of(60) == impact_of(None, name="one-way") != Impact()


def test_size_drop_rules_are_added_and_removed(net):
    fault = make_fault("packet-size-drop", network="heartbeat-a", size=1000)
    fault.inject(net.cluster)
    try:
        with pytest.raises(FaultError, match="the rule on heartbeat-a is still there"):
            fault.confirm_healed(net.cluster)
        rules = net.cluster.fabric.run(["nft", "list", "table", "bridge", fault._table])
        assert 'meta length > 1000 counter name "dropped" drop' in rules
    finally:
        fault.heal(net.cluster)
    fault.heal(net.cluster)
    assert fault.confirm_healed(net.cluster) == {"rule": "gone"}
