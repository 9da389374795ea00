"""The links between sites, in a real fabric and in a simulated one. The sites' clients talk to each other."""

import contextlib
import socket
import time

import pytest

from fenceline.bring_up.sites import connect_sites
from fenceline.machines.network.delay_line import Line
from fenceline.machines.network.packets import PathShaping
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.fabric import VirtualFabric
from fenceline.machines.virtual.network.sockets import UdpSocket, VirtualPoller
from fenceline.model.addressing import client_address, harness_address
from fenceline.model.sites import paths_between, paths_of
from tests.fabrics import real_fabric, skip_unless
from tests.model.site_helpers import stretched, subnets

PORT, CUT = 7000, PathShaping(loss=100)
PLACES = ("A", "B", "C", "")


class Rig:
    """A socket in each site, and one outside."""

    def __init__(self, fabric, topology, open_socket, now):
        self.fabric, self._now = fabric, now
        self.addresses = {site: str(client_address(topology, "service", site)) for site in PLACES[:-1]}
        self.addresses[""] = str(harness_address(topology, "service"))
        self.sockets = {site: open_socket(site, self.addresses[site]) for site in PLACES}

    def arrivals_s(self, sender, receiver, count=1, size=10, within_s=0.6):
        start_s, found = self._now(), []
        for _ in range(count):
            self.sockets[sender].sendto(bytes(size), (self.addresses[receiver], PORT))
        self.sockets[receiver].settimeout(within_s)
        with contextlib.suppress(TimeoutError):
            while len(found) < count:
                self.sockets[receiver].recvfrom(2000)
                found.append(self._now() - start_s)
        return found

    def reaches(self, sender, receiver):
        return bool(self.arrivals_s(sender, receiver, within_s=5))


@pytest.fixture(params=["real", "simulated"])
def make_rig(request):
    with contextlib.ExitStack() as stack:

        def real(topology):
            skip_unless("ip", "nft")
            fabric = stack.enter_context(real_fabric(topology))

            def open_socket(site, address):
                host = fabric.router(site) if site else fabric
                if site:
                    stack.callback(host.close)
                    host.create()
                with host.entered():
                    sock = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
                sock.bind((address, PORT))
                return sock

            return Rig(fabric, topology, open_socket, time.monotonic)

        def simulated(topology):
            clock = VirtualClock(seed=5, make_poller=VirtualPoller)
            stack.callback(clock.end)
            fabric = VirtualFabric(clock, topology)
            hosts = {**fabric.site_clients, "": fabric.hosts}
            return Rig(fabric, topology, lambda site, ip: UdpSocket(clock, hosts[site]["service"], ip, PORT), clock.now)

        def make(**changes):
            topology = stretched(**changes)
            rig = (real if request.param == "real" else simulated)(topology)
            connect_sites(rig.fabric, topology)
            rig.topology = topology
            return rig

        yield make


def test_a_fault_adds_its_latency_to_that_of_the_link_until_it_is_healed(make_rig):
    rig = make_rig(site_links=[{"between": ["A", "B"], "latency": "30ms"}])
    assert rig.reaches("A", "B") and rig.arrivals_s("B", "A", within_s=5)[0] >= 0.03
    rig.fabric.shape_paths("slow", paths_between("A", "B"), PathShaping(delay=0.04))
    assert rig.arrivals_s("A", "B", within_s=5)[0] >= 0.07
    rig.fabric.remove_rules("slow")
    assert not rig.fabric.has_rules("slow") and rig.arrivals_s("A", "B", within_s=5)[0] >= 0.03


def test_a_link_has_its_bandwidth_and_drops_what_its_queue_cannot_hold(make_rig):
    rig = make_rig(site_links=[{"bandwidth": "1Mbit"}])
    assert rig.reaches("A", "B")
    arrivals_s = rig.arrivals_s("A", "B", count=60, size=1208)
    assert 10 <= len(arrivals_s) < 60 and arrivals_s[-1] >= 0.1


def test_a_link_loses_its_share(make_rig):
    rig = make_rig(site_links=[])
    assert rig.reaches("A", "B")
    rig.fabric.shape_paths("lossy", paths_between("A", "B"), PathShaping(loss=50))
    assert 20 < len(rig.arrivals_s("A", "B", count=100)) < 80


def test_a_cut_link_leaves_the_others(make_rig):
    rig = make_rig()
    rig.fabric.shape_paths("cut", paths_between("A", "B"), CUT)
    assert not rig.arrivals_s("A", "B") and not rig.arrivals_s("B", "A")
    assert rig.reaches("A", "C") and rig.reaches("", "B")


def test_an_isolated_site_reaches_no_client_outside(make_rig):
    rig = make_rig()
    assert rig.reaches("A", "")
    rig.fabric.shape_paths("cut", paths_of(rig.topology, "A"), CUT)
    assert not any(rig.arrivals_s(*path) for path in (("A", ""), ("", "A"), ("C", "A")))
    assert rig.reaches("B", "")


def test_subnets_reach_each_other(make_rig):
    rig = make_rig(**subnets(B="192.168.112.0/24"))
    assert rig.reaches("A", "B") and rig.reaches("", "B") and rig.reaches("B", "C")


def test_each_path_of_a_delay_line_has_its_own_queue():
    line = Line(delay_s=1.0, bytes_per_s=100, queue_s=1.5)
    assert [line.arrival_s(0, 100, 10.0) for _ in range(3)] == [12.0, 13.0, None]
    assert line.arrival_s(1, 100, 10.0) == 12.0
