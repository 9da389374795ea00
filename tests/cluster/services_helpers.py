"""What test_services.py shares with other tests."""

import pytest

from fenceline.model.load import load_topology
from tests.fakes import make_cluster


@pytest.fixture
def cluster(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        cluster.client.services = ("web",)
        yield cluster


def answers(cluster, node, service="web", ok=True):
    """Record repeated replies from ``node``."""

    def answer():
        cluster.log.record(
            "client",
            node,
            "reply",
            {
                "service": service,
                "ok": ok,
                "sent_ns": cluster.clock.now_ns(),
                "sender": node,
                "status": 200,
                "error": None,
            },
        )

    return cluster.clock.every(0.01, answer)
