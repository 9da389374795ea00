"""Faults of an NFS server, and their confirmation."""

from __future__ import annotations

import socket
import threading
from types import SimpleNamespace

import pytest

from fenceline.core.clock import HostClock
from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.storage import nfs
from fenceline.judge import History
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import Span
from fenceline.model.load import load_topology, parse_topology
from fenceline.storage.nfs.model import Nfs
from fenceline.storage.nfs.server import PORT
from tests.clocks import WAIT_TIMEOUT_S
from tests.faults.guest_effects_helpers import Guest
from tests.judge import logs

TOPOLOGY = load_topology("web-nfs-heartbeat")
STALE = "touch: setting times of '/var/www/html/.fenceline-1': Stale file handle"


@pytest.fixture
def cluster(monkeypatch):
    """Return an NFS cluster with scripted guests, in which node1 has the export mounted."""

    def poll(condition, within, what, error):
        if not condition():
            raise error(f"waited {within:g} s for {what}")
        return 0.0

    guests = {node: Guest(None, node) for node in TOPOLOGY.nodes}
    monkeypatch.setattr(nfs, "answers_null_call", lambda cluster, address: cluster.is_answering)
    return SimpleNamespace(
        topology=TOPOLOGY,
        clock=HostClock(),
        guests=guests,
        session=guests.__getitem__,
        poll=poll,
        is_running=lambda node: True,
        boot_deadline=1.0,
        agents=SimpleNamespace(holdings_of=lambda node: ["mount /var/www/html"] if node == "node1" else []),
        is_answering=True,
        faults=SimpleNamespace(active=()),
        log=SimpleNamespace(events=list),
    )


def test_a_restart_is_confirmed_by_the_age_of_the_threads(cluster):
    fault, server = make_fault("nfs-restart"), cluster.guests["nfs-01"]
    fault.inject(cluster)
    assert server.asked[-1].startswith("rpc.nfsd 0 || exit 1; (sleep 0; rpc.nfsd -N 3 8) </dev/null")
    server.answers("etimes", "99999999\n" * 8)
    with pytest.raises(FaultError, match="older than the fault"):
        fault.confirm(cluster, 0)
    server.answers("etimes", "0\n" * 8)
    assert fault.confirm(cluster, 0) == {"nfsd_threads": 8}


def test_restart_with_downtime_needs_the_server_to_be_down(cluster):
    fault, server = make_fault("nfs-restart", seconds="5s"), cluster.guests["nfs-01"]
    server.answers("etimes", "0\n")
    with pytest.raises(FaultError, match="is already running again"):
        fault.confirm(cluster, 0)
    server.answers("etimes", "")
    assert fault.confirm(cluster, 0) == {"nfsd_threads": 0}
    with pytest.raises(FaultError, match="301 s is not from"):
        make_fault("nfs-restart", seconds=301)


@pytest.mark.parametrize("name", ["nfs-restart", "nfs-hang"])
def test_healed_when_the_server_answers(cluster, name):
    fault = make_fault(name)
    assert fault.confirm_healed(cluster)["null_call"] == "answered"
    cluster.is_answering = False
    with pytest.raises(FaultError, match="nfs-01 to answer as an NFS server"):
        fault.confirm_healed(cluster)


def test_stale_is_confirmed_by_a_client_error(cluster):
    fault, client = make_fault("nfs-stale"), cluster.guests["node1"]
    fault.inject(cluster)
    assert "fsid=1001 10.74.3.0/24:/srv/export/htdoc" in cluster.guests["nfs-01"].asked[-1]
    with pytest.raises(FaultError, match="every client with a mount"):
        fault.confirm(cluster, 0)
    client.answers("touch", status=1, err="touch: Permission denied")
    with pytest.raises(FaultError):
        fault.confirm(cluster, 0)
    client.answers("touch", status=1, err=STALE)
    assert fault.confirm(cluster, 0) == {"clients": {"node1": "stale"}}
    with pytest.raises(FaultError, match="no client to have a stale file handle"):
        fault.confirm_healed(cluster)
    fault.heal(cluster)
    assert "fsid=1 10.74.3.0/24" in cluster.guests["nfs-01"].asked[-1]
    client.answers("touch")
    assert fault.confirm_healed(cluster) == {"clients": {"node1": "there"}}


def test_stale_is_unconfirmed_without_a_mount(cluster):
    cluster.agents.holdings_of = lambda node: []
    with pytest.raises(FaultError, match="every client with a mount"):
        make_fault("nfs-stale").confirm(cluster, 0)


@pytest.mark.parametrize("name", ["nfs-restart", "nfs-hang", "nfs-stale"])
def test_cluster_without_nfs_refuses_nfs_faults(name):
    with pytest.raises(FaultError, match="web-iscsi has no NFS storage"):
        make_fault(name).inject(SimpleNamespace(topology=load_topology("web-iscsi")))


@pytest.mark.integration
def test_hang_drops_only_nfs_traffic(net):
    storage = net.cluster.topology.storage.model_copy(
        update={"iscsi": None, "nfs": Nfs(server="san-01", exports=[{"name": "www"}])}
    )
    topology = net.cluster.topology.model_copy(update={"storage": storage})
    cluster = SimpleNamespace(topology=topology, fabric=net.cluster.fabric, clock=HostClock())
    fault = make_fault("nfs-hang")
    fault.inject(cluster)
    try:
        assert "fl_nfs_hang" in cluster.fabric.run(["nft", "list", "tables", "bridge"])
        assert fault.confirm(cluster, 0)["arp"] == "answers"
    finally:
        fault.heal(cluster)
    assert "fl_nfs_hang" not in cluster.fabric.run(["nft", "list", "tables", "bridge"])
    fault.heal(cluster)


def test_hang_is_unconfirmed_if_the_server_answers_or_is_down(cluster):
    cluster.fabric = SimpleNamespace(answers_arp=lambda *arguments: False)
    with pytest.raises(FaultError, match="nfs-01 still answers a NULL call"):
        make_fault("nfs-hang").confirm(cluster, 0)
    cluster.is_answering = False
    with pytest.raises(FaultError, match="it is down and not hung"):
        make_fault("nfs-hang").confirm(cluster, 0)


@pytest.mark.parametrize(
    ("answer", "wanted"),
    [
        # reply of Debian 12's server to xid 0xFE9CE: accepted, success
        (bytes.fromhex("80000018000fe9ce0000000100000000000000000000000000000000"), True),
        (b"HTTP/1.0 400 Bad Request\r\n\r\n", False),
        (b"", False),
    ],
)
def test_reply_to_a_null_call_is_recognized(monkeypatch, answer, wanted):
    server = socket.create_server(("127.0.0.1", 0))
    monkeypatch.setattr("fenceline.storage.nfs.server.PORT", server.getsockname()[1])

    def serve():
        peer = server.accept()[0]
        with peer:
            request = peer.recv(64)
            assert len(request) == 44
            peer.sendall(answer)

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    cluster = SimpleNamespace(clock=HostClock(), fabric=SimpleNamespace(tcp_socket=socket.socket))
    assert nfs.answers_null_call(cluster, "127.0.0.1") is wanted
    thread.join(WAIT_TIMEOUT_S)
    server.close()
    assert nfs.answers_null_call(cluster, "127.0.0.1") is False


def test_nfs_port_is_consistent():
    from fenceline.faults.network.traffic import PACKET_FILTERS
    from fenceline.storage.nfs.server import export_options, fsids

    assert PACKET_FILTERS["nfs"].ports == ((PORT, PORT),)
    topology = parse_topology(TOPOLOGY.model_dump(mode="json"), "a test")
    assert fsids(topology.storage.nfs) == {1: "htdoc"}
    assert export_options(topology, "htdoc", 1).endswith("(rw,sync,no_subtree_check,no_root_squash,fsid=1)")


@pytest.mark.parametrize("name", ["nfs-restart", "nfs-hang", "nfs-stale"])
def test_impact_covers_the_services_on_the_server_and_no_node(name):
    log = logs.Log(TOPOLOGY).fault(5, name, impact=make_fault(name).impact(TOPOLOGY), healed=9).end(12)
    impacts = [entry.impact for entry in impairments(History(log.events, TOPOLOGY), Span())]
    assert [impact.stopped | impact.disturbed for impact in impacts] == [frozenset(), {"web"}, frozenset()]
    assert not impacts[1].lost and not impacts[1].ineligible
