"""What test_invariants.py shares with other tests."""

from __future__ import annotations

from tests.judge import logs, register_logs
from tests.judge.invariants.placement_helpers import apart as placement_apart
from tests.provision.declared import etcd_topology


def steady_log() -> logs.Log:
    return logs.Log().baseline().ready(2.0).ticks(0.1, 40, logs.A, logs.B).good(0.1, 40, logs.A)


def unstable_membership() -> logs.Log:
    """Make rs-01 form one membership after another."""
    log = steady_log()
    for number in range(10):
        log.quorum(15 + 2 * number, logs.A, True, *((logs.A,) if number % 2 else (logs.A, logs.B)))
    return log


def one_leader() -> logs.Log:
    log = logs.Log(logs.topology().model_copy(update={"stack": etcd_topology().stack})).baseline()
    return log.add(1, "guest", logs.A, "leader", present=True).ready(2)


BROKEN = {
    "single mount": (lambda: steady_log().mount(20, logs.B).end(40), "single mount: .*rs-02"),
    "single writer": (
        lambda: steady_log().mount(20, logs.B).write(20, logs.A).write(21, logs.B).write(22, logs.A).end(40),
        "single writer: .*rs-02",
    ),
    "single VIP owner": (
        lambda: steady_log().vip(20, logs.B).arp(20.02, logs.B, "gratuitous").end(40),
        "single VIP owner: .*rs-02",
    ),
    "one instance": (lambda: steady_log().listen(20, logs.B).end(40), "one instance: .*rs-02"),
    "membership settles": (lambda: unstable_membership().end(40), "membership settles: .*rs-01 had"),
    "no service without quorum": (
        lambda: steady_log().quorum(10, logs.A, False, logs.A).end(40),
        "no service without quorum: .*rs-01",
    ),
    "fence before takeover": (
        lambda: (
            steady_log()
            .fault(10, "network-cut", logs.A, node=logs.A, networks=["heartbeat"])
            .quorum(11, logs.B, True, logs.B)
            .mount(20, logs.B)
            .end(40)
        ),
        "fence before takeover: .*rs-02",
    ),
    "placement": (
        lambda: placement_apart().app(20, logs.A).end(40),
        "placement: .*app and web were both on rs-01",
    ),
    "single primary": (register_logs.two_primaries, "single primary: .*rs-01 and rs-02 both acknowledged"),
    "single leader": (
        lambda: one_leader().add(10, "guest", logs.B, "leader", present=True).end(40),
        "single leader: .*rs-02",
    ),
    "no stale reads": (register_logs.back_in_time, "no stale reads: .*was 1.990 s stale"),
    "monotonic reads": (register_logs.back_in_time, "monotonic reads: .*went back in time"),
    "linearizability": (register_logs.back_in_time, "linearizability: .*no order explains"),
}
