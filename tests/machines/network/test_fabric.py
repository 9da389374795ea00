"""The real fabric: a private namespace with the bridges and taps of web-iscsi, and frames on them."""

from __future__ import annotations

import contextlib
import json
import os
import secrets
import select
import shutil
import socket
import subprocess
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FaultError, HostError
from fenceline.faults import make_fault
from fenceline.faults.base import FaultControl
from fenceline.faults.built import BUILT
from fenceline.host import namespace, rootless
from fenceline.host.namespace import remove_namespace
from fenceline.journal.journal import Journal, open_entries, state_dir
from fenceline.machines.network.fabric import Fabric
from fenceline.model.addressing import address, mac
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from tests.clocks import eventually
from tests.fabrics import Cable, arp_answer, plugged, real_fabric
from tests.meanwhile import meanwhile
from tests.sources import MODULES

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(shutil.which, ("ip", "nft"))), reason="needs root, ip and nft"
)

MARK = b"\x88\xb5fenceline"  # an experimental EtherType, IEEE 802


def host_view() -> tuple[str, ...]:
    """Return a snapshot of the host's own namespace."""
    commands = (
        ["ip", "-o", "link"],
        ["ip", "-o", "address"],
        ["ip", "route", "show", "table", "all"],
        ["nft", "list", "ruleset"],
        ["cat", "/proc/sys/net/ipv4/ip_forward"],
    )
    return tuple(subprocess.run(command, capture_output=True, text=True, check=True).stdout for command in commands)


@pytest.fixture(scope="module")
def topology():
    return load_topology("web-iscsi")


@pytest.fixture(scope="module")
def fabric(topology):
    with real_fabric(topology) as created:
        yield created


def to_bytes(text: str) -> bytes:
    return bytes.fromhex(text.replace(":", ""))


def frame(fabric, node, network) -> bytes:
    """Return a marked broadcast frame."""
    return b"\xff" * 6 + to_bytes(fabric.mac(node, network)) + MARK + bytes(40)


def receives_frame(fd, sender: bytes, within=0.3) -> bool:
    """Return whether a marked frame from ``sender`` arrives."""
    deadline = time.monotonic() + within
    while (left := deadline - time.monotonic()) > 0:
        if select.select([fd], [], [], left)[0]:
            data = os.read(fd, 4096)
            if data[6:12] == sender and data[12 : 12 + len(MARK)] == MARK:
                return True
    return False


def can_reach(fabric, network, source, target) -> bool:
    """Return whether a frame gets from one machine to another."""
    with plugged(fabric, source, network) as sender_tap, plugged(fabric, target, network) as receiver_tap:
        eventually(lambda: "LOWER_UP" in fabric.run(["ip", "link", "show", fabric.tap(target, network)]))
        for _ in range(5):  # a port that has just come up may lose a frame or two
            os.write(sender_tap, frame(fabric, source, network))
            if receives_frame(receiver_tap, to_bytes(fabric.mac(source, network)), 0.1):
                return True
    return False


@contextlib.contextmanager
def answering(fabric, node, network, as_if=None):
    """A machine that answers ARP for its address (or for ``as_if``)."""
    own_mac = to_bytes(fabric.mac(node, network))
    ip = (as_if or address(fabric.topology, node, network)).packed

    def keep_answering(stop):
        while not stop.is_set():
            if select.select([fd], [], [], 0.02)[0] and (answer := arp_answer(os.read(fd, 4096), own_mac, ip)):
                os.write(fd, answer)

    with plugged(fabric, node, network) as fd, meanwhile(keep_answering):
        yield


def links(fabric) -> dict[str, dict]:
    return {link["ifname"]: link for link in json.loads(fabric.run(["ip", "-j", "-d", "link"]))}


@pytest.mark.integration
def test_the_queues_on_a_cable_are_reported(fabric):
    assert fabric.has_device(fabric.tap("rs-01", "service")) and not fabric.has_device("t99n99")
    assert "tbf" not in fabric.queues("rs-01", "service")
    fabric.run(
        [
            "tc",
            "qdisc",
            "add",
            "dev",
            fabric.tap("rs-01", "service"),
            "root",
            "tbf",
            "rate",
            "1000kbit",
            "burst",
            "6000",
            "latency",
            "100ms",
        ]
    )
    try:
        assert fabric.queues("rs-01", "service") == {"tbf"} and "tbf" not in fabric.queues("rs-02", "service")
    finally:
        fabric.run(["tc", "qdisc", "del", "dev", fabric.tap("rs-01", "service"), "root"])
    assert "tbf" not in fabric.queues("rs-01", "service")


def test_querying_a_missing_cable_is_an_error(fabric, monkeypatch):
    monkeypatch.setattr(fabric, "tap", lambda node, network: "t99n99")
    with pytest.raises(HostError, match=f"no device t99n99 in the namespace {fabric.namespace}"):
        fabric.queues("rs-01", "service")


def test_a_bridge_for_each_network_and_a_tap_for_each_card(fabric, topology):
    interfaces = links(fabric)
    taps = {
        fabric.tap(node, network): fabric.bridge(network)
        for node in topology.nodes
        for network in topology.networks_of(node)
    }
    assert set(interfaces) == {"lo", *taps, *(fabric.bridge(network) for network in topology.networks)}
    assert {name: interfaces[name]["master"] for name in taps} == taps
    assert len(taps) == 10 and max(map(len, taps)) <= 15
    for network in topology.networks:
        settings = interfaces[fabric.bridge(network)]["linkinfo"]["info_data"]
        assert (settings["stp_state"], settings["forward_delay"], settings["mcast_snooping"]) == (0, 0, 0)


def test_the_harness_has_exactly_the_planned_addresses(fabric):
    addresses = {
        link["ifname"]: [address["local"] for address in link["addr_info"]]
        for link in json.loads(fabric.run(["ip", "-j", "address"]))
    }
    assert {name: sorted(addresses) for name, addresses in addresses.items() if addresses and name != "lo"} == {
        "br1": ["192.168.98.9"],
        "br3": ["10.71.4.1", "10.71.4.111", "10.71.4.112"],
    }


def test_the_fabric_has_no_route_to_the_outside(fabric):
    routes = fabric.run(["ip", "route"]).splitlines()
    assert len(routes) == 2 and all("scope link" in route for route in routes)
    assert fabric.run(["ip", "-6", "route", "show", "default"]) == ""
    assert fabric.run(["cat", "/proc/sys/net/ipv4/ip_forward"]).strip() == "0"
    assert not [link for link in links(fabric).values() if link.get("linkinfo", {}).get("info_kind") == "veth"]
    with (
        fabric.entered(),
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock,
        pytest.raises(OSError, match="unreachable"),
    ):
        sock.connect(("192.0.2.1", 53))


def test_the_host_is_not_touched(topology):
    before = host_view()
    with real_fabric(topology) as created:
        created.set_link("rs-01", "heartbeat", up=False)
        during = host_view()
    assert before == during == host_view()


def test_close_leaves_nothing_and_may_be_repeated(tmp_path, topology):
    journal = Journal(tmp_path / "x.jsonl")
    created = Fabric(f"t{secrets.token_hex(3)}", topology, journal)
    created.close()  # before create
    created.create()
    path = Path("/var/run/netns") / created.namespace
    assert path.exists()
    assert [(entry.kind, entry.undo) for entry in open_entries(journal.path)] == [
        ("netns", {"name": created.namespace})
    ]
    created.close()
    created.close()
    assert not path.exists() and open_entries(journal.path) == []
    journal.close(remove=True)
    remove_namespace(created.namespace)  # nothing to remove is fine


@pytest.mark.parametrize("operation", [remove_namespace, namespace.namespace_pids])
def test_concurrent_namespace_removal_is_tolerated_but_a_failed_removal_is_an_error(tmp_path, monkeypatch, operation):
    monkeypatch.setattr(namespace, "NETNS_DIR", tmp_path)
    name, path = f"fl-{secrets.token_hex(4)}", None

    def refused(command):
        if path:
            path.unlink()
        raise HostError("no such file")

    monkeypatch.setattr(namespace, "run_command", refused)
    (tmp_path / name).touch()
    with pytest.raises(HostError):
        operation(name)
    path = tmp_path / name
    assert not operation(name)


def test_only_the_calling_thread_enters_and_leaves_the_namespace(fabric):
    def inode():
        return os.stat(f"/proc/self/task/{threading.get_native_id()}/ns/net").st_ino

    outside, seen = inode(), {}
    with fabric.entered():
        thread = threading.Thread(target=lambda: seen.update(main=os.stat("/proc/self/ns/net").st_ino))
        inside = inode()
        assert inside != outside
    with pytest.raises(ZeroDivisionError), fabric.entered():
        _ = 1 / 0
    assert inode() == outside
    thread.start()
    thread.join()
    assert seen["main"] == outside


def test_a_command_runs_inside_the_namespace(fabric):
    assert fabric.run(["cat"], "hello") == "hello"
    assert fabric.command(["x", "y z"]) == ["ip", "netns", "exec", fabric.namespace, "x", "y z"]
    with pytest.raises(HostError, match="`ip netns exec .* false` failed"):
        fabric.run(["false"])
    with pytest.raises(HostError, match="nft .*failed: .*No such file"):
        fabric.run(["nft", "list", "table", "bridge", "moon"])


def test_system_programs_are_found_if_the_path_lacks_them(fabric, monkeypatch):
    monkeypatch.setenv("PATH", "/usr/bin:/bin")  # as under cron, or after `su`
    assert fabric.link_is_up("rs-01", "service")


def test_a_missing_program_is_named(fabric, monkeypatch):
    monkeypatch.setattr(namespace, "search_path", lambda: "/nonexistent")
    with pytest.raises(HostError, match="ip is not installed: `fenceline doctor`"):
        fabric.run(["true"])


def test_a_hanging_command_is_a_host_error(fabric, monkeypatch):
    real = subprocess.run
    monkeypatch.setattr(subprocess, "run", lambda *a, timeout, **k: real(*a, timeout=0.2, **k))
    with pytest.raises(HostError, match="`ip netns exec .* sleep 2` did not end within 0.2 s"):
        fabric.run(["sleep", "2"])


def test_creating_it_without_root_is_a_clear_error(tmp_path, topology, monkeypatch):
    monkeypatch.setattr(rootless, "is_root", lambda: False)
    journal = Journal(tmp_path / "x.jsonl")
    with pytest.raises(HostError, match="needs root"):
        Fabric("tffffff", topology, journal).create()
    assert open_entries(journal.path) == []
    journal.close(remove=True)


@pytest.mark.integration
def test_a_cable_that_is_cut_carries_nothing_in_either_direction(fabric):
    assert can_reach(fabric, "heartbeat", "rs-01", "rs-02")
    fabric.set_link("rs-01", "heartbeat", up=False)
    fabric.set_link("rs-01", "heartbeat", up=False)  # may be repeated
    assert not fabric.link_is_up("rs-01", "heartbeat") and fabric.link_is_up("rs-02", "heartbeat")
    try:
        assert not can_reach(fabric, "heartbeat", "rs-01", "rs-02")
        assert not can_reach(fabric, "heartbeat", "rs-02", "rs-01")
        assert can_reach(fabric, "storage", "rs-01", "rs-02")  # its other cables stay plugged in
    finally:
        fabric.set_link("rs-01", "heartbeat", up=True)
    fabric.set_link("rs-01", "heartbeat", up=True)
    assert fabric.link_is_up("rs-01", "heartbeat")
    assert can_reach(fabric, "heartbeat", "rs-01", "rs-02") and can_reach(fabric, "heartbeat", "rs-02", "rs-01")


def test_networks_do_not_leak_into_each_other(fabric):
    with plugged(fabric, "rs-01", "heartbeat") as sender_tap, plugged(fabric, "rs-02", "storage") as receiver_tap:
        for _ in range(3):
            os.write(sender_tap, frame(fabric, "rs-01", "heartbeat"))
        assert not receives_frame(receiver_tap, to_bytes(fabric.mac("rs-01", "heartbeat")), 0.2)


@pytest.mark.integration
def test_answers_arp(fabric):
    assert not fabric.answers_arp("rs-01", "heartbeat", 0.15)
    with answering(fabric, "rs-01", "heartbeat"):
        assert fabric.answers_arp("rs-01", "heartbeat", 3)
        assert not fabric.answers_arp("rs-02", "heartbeat", 0.15)
        assert not fabric.answers_arp("rs-01", "storage", 0.15)
        fabric.set_link("rs-01", "heartbeat", up=False)
        assert not fabric.answers_arp("rs-01", "heartbeat", 0.3)
        fabric.set_link("rs-01", "heartbeat", up=True)
        assert fabric.answers_arp("rs-01", "heartbeat", 3)
    with answering(fabric, "rs-01", "heartbeat", as_if=address(fabric.topology, "rs-02", "heartbeat")):
        assert not fabric.answers_arp("rs-01", "heartbeat", 0.15)


@pytest.fixture
def cluster(fabric, topology):
    """Return the parts of a cluster that network faults need, around the real fabric."""
    fake_cluster = SimpleNamespace(
        backend=BUILT,
        fabric=fabric,
        topology=topology,
        log=EventLog(),
        clock=HOST_CLOCK,
        boot_deadline=3.0,
        is_running=lambda node: True,
        machine=lambda node: None,
        hardware=lambda node: SimpleNamespace(link=lambda network: Cable(fake_cluster, node, network)),
    )
    fake_cluster.faults = FaultControl(fake_cluster)
    return fake_cluster


def test_network_cut_works_on_a_real_fabric(cluster):
    fault = make_fault("network-cut", node="rs-01", networks=("heartbeat",))
    with answering(cluster.fabric, "rs-01", "heartbeat"):
        with pytest.raises(FaultError, match="still answers ARP on heartbeat"):
            assert cluster.fabric.answers_arp("rs-01", "heartbeat", 3)
            fault.confirm(cluster, 0)
        fault.inject(cluster)
        fault.confirm(cluster, 0)
        with pytest.raises(FaultError, match="are still unplugged"):
            fault.confirm_healed(cluster)
        fault.heal(cluster)
        assert fault.confirm_healed(cluster) == {"links": "up", "arp": "answers"}


@pytest.mark.parametrize("percent", [30.0, 100.0])
def test_packet_drop_works_on_a_real_fabric(cluster, percent):
    fabric = cluster.fabric
    fault = make_fault("packet-drop", network="heartbeat", percent=percent)
    with plugged(fabric, "rs-01", "heartbeat") as tap:
        fault.inject(cluster)

        def send(stop):  # continuously: a new switch port takes a moment to forward
            while not stop.wait(0.001):
                os.write(tap, frame(fabric, "rs-01", "heartbeat"))

        try:
            with meanwhile(send):
                evidence = fault.confirm(cluster, 0)
            assert evidence["packets"] >= (5 if percent == 100 else 60) and abs(evidence["percent"] - percent) < 25
            with pytest.raises(FaultError, match="is still there"):
                fault.confirm_healed(cluster)
        finally:
            fault.heal(cluster)
        fault.heal(cluster)
        assert fault.confirm_healed(cluster) == {"rule": "gone"}
    assert fabric.link_is_up("rs-01", "heartbeat")  # the table of the cables is still there


@pytest.mark.integration
def test_packet_drop_does_not_spare_the_probing_client(cluster):
    fault = make_fault("packet-drop", network="service", percent=30)
    with answering(cluster.fabric, "rs-01", "service"):
        assert cluster.fabric.answers_arp("rs-01", "service", 3)
        fault.inject(cluster)
        try:
            cluster.fabric.flood("rs-01", "service", 100_000, 1.0, 100)
            assert cluster.fabric.drop_counts(fault._table)[1] > 10
        finally:
            fault.heal(cluster)


def test_cards_have_the_addresses_of_the_plan(fabric, topology):
    assert fabric.mac("rs-01", "service") == mac(topology, "rs-01", "service")


def test_packet_sockets_are_made_in_one_place():
    assert [name for name, path in MODULES.items() if "AF_PACKET" in path.read_text()] == [
        "fenceline.attach.programs.vrrp_adverts",  # runs on an attached node
        "fenceline.machines.network.delay_line",  # a process of its own, which only sends
        "fenceline.machines.network.sockets",
    ]


def test_reap_can_find_the_fabric_of_a_test_that_is_killed():
    with real_fabric(load_topology("web-iscsi")) as fabric:
        assert any(fabric.namespace in path.read_text() for path in (state_dir() / "journal").glob("*.jsonl"))
