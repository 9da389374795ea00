"""What test_liveness.py shares with other tests."""

from __future__ import annotations

from tests.judge.logs import A, B, Log, topology


def base(nodes: int = 2) -> Log:
    return Log(topology(nodes)).baseline().ready(0.5)


def outage(log: Log, end: float, begin: float = 5.0, until: float = 300.0, node: str = B) -> Log:
    """web is down from ``begin`` to ``end``, and then answers on ``who``. The log ends at ``until``."""
    return (
        log.good(0, begin, A, interval_s=0.1)
        .bad(begin, end, took=0.001, interval_s=0.1)
        .good(end, until, node, interval_s=0.1)
        .end(until)
    )


def cut(log: Log, node: str = A, t: float = 5, networks=("heartbeat",), **more) -> Log:
    return log.fault(t, "network-cut", node, node=node, networks=list(networks), **more)
