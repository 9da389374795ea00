"""What test_mysql.py shares with other tests."""

from __future__ import annotations

from types import SimpleNamespace as Thing

from fenceline.model.login import DEFAULT_LOGIN
from fenceline.observe.dialogue import Answer


def run_dialogue(dialogue, raw, step):
    """Feed ``raw`` to a dialogue in chunks of ``step`` bytes. Return all that it sends, and its answer."""
    sent = b""
    for index in range(0, len(raw), step):
        response = dialogue.feed(raw[index : index + step])
        if isinstance(response, Answer):
            return sent, response
        sent += response
    return sent, None


def topology(port):
    daemon = Thing(port=port, supports_appends=True)
    service = Thing(
        vip=Thing(address="127.0.0.1"),
        daemon=daemon,
        port=port,
        protocol="mysql",
        probe_request=None,
        is_probed=False,
        probe_interval_s=None,
        active="one",
        fronts=(),
        balancer=None,
        endpoints=(),
        login=DEFAULT_LOGIN,
        client=None,
        supports_appends=True,
        records=None,
        guarantees=None,
    )
    return Thing(services={"mysql": service}, nodes={"node1": 1, "node2": 2}, probe_interval=None)
