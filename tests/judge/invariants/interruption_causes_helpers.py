"""What test_interruption_causes.py shares with other tests."""

from __future__ import annotations

from typing import Any

from fenceline.model.load import load_topology, parse_topology
from tests.judge.logs import Log, topology


def with_service_settings(**service: Any) -> Log:
    """Return a log of a cluster in which the settings of ``web`` are overridden."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"] |= service
    return Log(parse_topology(raw, "a test")).baseline().ready(1)


def restarted_in_place(log: Log, t: float, node: str) -> Log:
    """The application dies on ``node`` and is restarted there."""
    return log.listen(t, node, False).listen(t + 2, node)


def directors(failback: bool = False) -> Log:
    raw = load_topology("lvs-keepalived").model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["domain"]["failback"] = failback
    log = Log(parse_topology(raw, "a test"))
    for node in ("lb1", "lb2"):
        log.power(0, node, "on", baseline=True).quorum(0.1, node, True, node)
    return vrrp(log, 0.2, "lb1").ready(1)


def vrrp(log: Log, t: float, node: str, present: bool = True) -> Log:
    return log.add(t, "guest", node, "address", 0.02, ip="192.168.70.200", device="eth1", present=present)
