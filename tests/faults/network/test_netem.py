"""The pings that confirm netem faults."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.model.load import load_topology
from tests.fakes import make_cluster

LOST = "200 packets transmitted, 190 received, 5% packet loss, time 995ms\nrtt min/avg/max/mdev = 1/2/3/1 ms\n"


@pytest.mark.parametrize(
    ("at_port", "sender", "destination"), [(False, "rs-01", "10.71.1.12"), (True, "rs-02", "10.71.1.11")]
)
def test_ping_request_passes_through_netem(tmp_path, at_port, sender, destination):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        cluster.fabric.queues = lambda node, network: frozenset({"netem"} if at_port else ())
        for session in cluster.sessions.values():
            session.answer = lambda command: (0, LOST)
        fault = make_fault("packet-damage", node="rs-01", network="heartbeat", percent=5)
        assert fault.confirm(cluster, 0)["lost_percent"] == 5
        (pinged,) = cluster.sessions[sender].commands
        assert destination in pinged and not [
            session for name, session in cluster.sessions.items() if name != sender and session.commands
        ]
        for session in cluster.sessions.values():
            session.answer = lambda command: (0, LOST.replace("190", "200"))
        with pytest.raises(FaultError, match=f"not confirmed: {sender} pinged rs-0"):
            fault.confirm(cluster, 0)


@pytest.mark.parametrize(("percent", "pings"), [(20, 200), (1, 1000), (0.01, 2000)])
def test_small_percentage_uses_more_pings(percent, pings):
    assert make_fault("packet-damage", node="rs-01", network="heartbeat", percent=percent)._ping_settings[0] == pings


@pytest.mark.parametrize(
    ("name", "parameters", "is_spaced"),
    [
        ("packet-loss-bursts", {}, False),
        ("packet-damage", {"how": "corrupted"}, False),
        ("packet-damage", {"how": "duplicated"}, False),
        ("packet-damage", {"how": "reordered"}, True),
        ("packet-delay", {}, True),
    ],
)
def test_pings_are_spaced_only_if_their_times_matter(name, parameters, is_spaced):
    """Between spaced pings that are answered at once, iputils spins."""
    _, interval_s = make_fault(name, node="rs-01", network="heartbeat", **parameters)._ping_settings
    assert (interval_s > 0) is is_spaced
