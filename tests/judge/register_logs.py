"""Event logs of a replicated database's concurrent clients, written in seconds since the log's start."""

from __future__ import annotations

from typing import Any

from fenceline.model.load import parse_topology
from fenceline.model.topology import Topology
from tests.judge.logs import VIP, A, B, C, Log, ns

STRICT = {"max_staleness": 0, "monotonic": True, "linearizable": True}


def replicated(**guarantees: Any) -> Topology:
    """Return PostgreSQL under PAF on the nodes of the other test logs. The service is still called web."""
    group = [{"kind": "resource", "daemon": "postgresql-paf"}, {"kind": "vip", "address": VIP}]
    return parse_topology(
        {
            "name": "replicated",
            "nodes": {name: {} for name in (A, B, C)},
            "networks": {
                "heartbeat": {"role": "heartbeat", "subnet": "10.71.1.0/24"},
                "service": {"role": "service", "subnet": "192.168.98.0/24"},
                "management": {"role": "management", "subnet": "10.71.4.0/24"},
            },
            "stack": {"kind": "pacemaker"},
            "fencing": {"method": "ipmi"},
            "services": {"web": {"group": group, "guarantees": guarantees}},
        },
        "a test",
    )


def operation(
    action: str, sent_ns: int, value: int | None, client: int = 0, to: str | None = None, **data: Any
) -> dict[str, Any]:
    """Return the data of a ``register.result`` event."""
    request = {"service": "web", "client": client, "recipient": to, "action": action, "key": 1, "sent_ns": sent_ns}
    return request | {"value": value, "result": "ok", "error": None} | data


class RegisterLog(Log):
    """A log with the ``guarantees``. By default, every read must be linearizable."""

    def __init__(self, **guarantees: Any) -> None:
        super().__init__(replicated(**(guarantees or {"vip_reads": STRICT, "node_reads": STRICT})))
        self.baseline().ready()

    def wrote(self, sent: float, value: int, node: str | None = A, took: float = 0.01, **data: Any) -> RegisterLog:
        self.add(sent + took, "client", node, "register.result", **operation("write", ns(sent), value, **data))
        return self

    def invoked(self, sent: float, value: int) -> RegisterLog:
        data = operation("write", ns(sent), value)
        self.add(sent, "client", None, "register.invoke", **{key: data[key] for key in data if key != "result"})
        return self

    def read(self, sent: float, value: int | None, node: str = A, took: float = 0.01, **data: Any) -> RegisterLog:
        self.add(sent + took, "client", node, "register.result", **operation("read", ns(sent), value, **data))
        return self


def consistent() -> RegisterLog:
    return RegisterLog().wrote(1, 1).read(2, 1).wrote(3, 2).read(4, 2)


def two_primaries() -> RegisterLog:
    return RegisterLog().wrote(1, 1).wrote(2, 2, B, client=1).wrote(3, 3)


def back_in_time() -> RegisterLog:
    return consistent().read(5, 1)
