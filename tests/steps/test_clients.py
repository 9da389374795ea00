"""Steps about client machines: a pause is allowed, but an error is not."""

from __future__ import annotations

import pytest

from fenceline.steps import clients
from tests.judge import logs
from tests.steps.colours import green, invariant_holds, red


def log(error: str = "no answer within 2 s", kind: str = "append") -> logs.Log:
    """Return a log with an outage of 3.1 s, during which a request of the client ended with ``error``."""
    run_log = logs.green().append(7.1, 0, logs.A).append(10.2, 2, logs.B)
    return run_log.add(
        9.5, "client", None, kind, service="web", id=1, ok=False, sent_ns=logs.ns(7.5), error=error, sender=None
    )


def test_only_a_pause(judged):
    green(clients.only_a_pause, judged(log()), "web", "3.5")
    red(clients.only_a_pause, judged(log()), "web", "3", match=r"web was down for 3\.1\d s, at most 3 s were")


@pytest.mark.parametrize("error", ["status 500", "Connection refused", "connected, then: Connection reset by peer"])
def test_error_is_not_a_pause(judged, error):
    red(clients.only_a_pause, judged(log(error)), "web", "60", match=f"1 requests of web's client .* '{error}'")


def test_unfinished_outage_is_not_a_pause(judged):
    gone = logs.Log().baseline().ready(2.0).ticks(0.1, 40, logs.A, logs.B).good(0.1, 20, logs.A).bad(20, 39).end(40)
    red(clients.only_a_pause, judged(gone), "web", "15", match="web was down for at least")


def test_a_new_owner_announced_itself(judged):
    def moved():
        log = logs.Log().watch_links(0.05).baseline().ready(2).ticks(0.1, 40, logs.A, logs.B)
        return log.vip(9.5, logs.A, False).vip(10, logs.B)

    green(invariant_holds("new owner announces itself"), judged(moved().arp_sent(10.2, logs.B).end(40)))
    red(
        invariant_holds("new owner announces itself"),
        judged(moved().end(40)),
        match="new owner announces itself: .*to nobody",
    )


def test_clients_behind_a_router_are_answered(context):
    def record_reply(kind="reply.routed", ok=True, sent_ago=0.0, service="web"):
        context.run.log.record(
            "client",
            "rs-02",
            kind,
            {"service": service, "ok": ok, "sent_ns": context.clock.ago(sent_ago), "sender": "rs-02"},
        )

    record_reply("reply")
    record_reply(ok=False)
    record_reply(sent_ago=5)
    record_reply(service="mail")
    red(clients.answers_routed, context, "web", "0.2", match="behind a router, but .* within 0.2 s")
    record_reply()
    green(clients.answers_routed, context, "web", "5")
