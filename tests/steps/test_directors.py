"""Real servers behind a director."""

from __future__ import annotations

import pytest

from fenceline.model.load import load_topology
from fenceline.steps import assertions, directors
from tests.fakes import make_cluster, make_context
from tests.steps.colours import SOON, A, B, fault_was, green, keep, red


def test_all_answered(context, reply):
    with keep(context, reply, None, ok=False):
        red(directors.all_answered, context, "web", SOON, match="web answering, but .* within 0.2 s")
    fault_was(context, 0)
    with keep(context, reply, "rs-02"):
        green(directors.all_answered, context, "web", SOON)
        fault_was(context, 0)
        with keep(
            context, reply, None, ok=False, kind="reply.routed"
        ):  # must not pass merely because those clients were ignored
            red(directors.all_answered, context, "web", SOON, match="web answering.*, but .* within 0.2 s")


def test_all_answered_waits_for_the_last_request(context, reply):
    """A client times out after a second, so its last failure is not logged yet at the deadline."""
    fault_was(context, 0)
    with keep(context, reply, "rs-02"), keep(context, reply, None, ok=False, sent_ago=1.0):
        red(directors.all_answered, context, "web", SOON, match="web answering.*, but .* within 0.2 s")


def test_only_answers(context, reply):
    with keep(context, reply, "rs-02"):
        green(directors.only_answers, context, B, "web", "5")
        reply("rs-01")
        fault_was(context, 0)
        green(directors.only_answers, context, B, "web", "5")
    with keep(context, reply, "rs-01"):
        red(directors.only_answers, context, B, "web", "5", match="web was answered by rs-01")


def test_silence_does_not_count_as_an_answer(context):
    red(directors.only_answers, context, B, "web", "0.05", match="web was not answered by rs-02")


def test_director_answers_if_it_has_the_vip(tmp_path):
    """The replies come from a real server or from an NFS server's client, so the step could never pass otherwise."""
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        red(directors.machine_answers, context, B, "web", SOON, match="web answered by lb2, but .* within")
        cluster.log.record("guest", "lb2", "address", {"ip": "192.168.70.200", "device": "eth1", "present": True})
        cluster.log.record(
            "client",
            "www1",
            "reply",
            {
                "service": "web",
                "ok": True,
                "sender": "www1",
                "status": 200,
                "sent_ns": context.clock.now_ns(),
                "error": None,
            },
        )
        green(directors.machine_answers, context, B, "web", "5")


@pytest.mark.parametrize("was_before", [True, False])
def test_a_service_does_not_stay_on_a_hung_director_that_keeps_the_vip(tmp_path, was_before):
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        context, record = make_context(cluster, tmp_path, "web"), cluster.log.record
        vip = {"ip": "192.168.70.200", "device": "eth1", "present": True}

        def answer():
            data = {"service": "web", "ok": True, "sent_ns": context.clock.now_ns(), "sender": "www1", "error": None}
            record("client", "www1", "reply", data)

        def take_over():
            record("machine", "lb1", "power.paused", {})
            record("guest", "lb2", "address", vip)

        record("guest", "lb1", "address", vip)
        red(assertions.stays, context, "web", A, "0.1", match="web was not answered by lb1")
        with context.clock.every(0.02, answer):
            green(assertions.stays, context, "web", A, "1")
            green(directors.only_answers, context, "node www1", "web", "1")
            red(assertions.stays, context, "web", B, "1", match="lb1 took the address")
            context.clock.soon(0.1 if was_before else 3.0, take_over)
            context.clock.sleep(1)
            red(assertions.stays, context, "web", A, "5", match="lb2 took the address")
            fault_was(context, 0)
            green(directors.only_answers, context, B, "web", "1")


def test_resumed_director_still_has_the_vip(tmp_path):
    """A director that resumes and serves again never adds the address anew. "relocates to" must still pass."""
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")

        def happens(kind, node, **data):
            cluster.log.record("test", node, kind, data)

        def has(node, present):
            happens("address", node, ip="192.168.70.200", device="eth1", present=present)
            happens(
                "reply",
                "www1",
                service="web",
                ok=True,
                status=200,
                sent_ns=context.clock.now_ns(),
                error=None,
                sender="www1",
            )

        happens("address", "lb1", ip="192.168.70.200", device="eth1", present=True)
        happens("power.paused", "lb1")
        red(assertions.relocates, context, "web", A, SOON, match="web answered by way of lb1, but .* within")
        has("lb2", True)
        green(assertions.relocates, context, "web", B, "5")
        red(assertions.relocates, context, "web", A, SOON)
        happens("power.resumed", "lb1")
        has("lb2", False)
        green(assertions.relocates, context, "web", A, "15")


def test_a_machine_that_drops_out_behind_a_balancer_answers_only_when_it_is_back(context, reply):
    for node, seconds in (("rs-02", 1), ("rs-01", 20), ("rs-02", 1)):
        with keep(context, reply, node):
            context.clock.sleep(seconds)
    with keep(context, reply, "rs-02"):
        red(directors.machine_answers, context, B, "web", "5", match="happened after 21")
        green(directors.machine_answers, context, B, "web", "25")


def test_machine_answers(context, reply):
    reply("rs-01")
    reply("rs-02", sent_ago=60)
    reply("rs-02", ok=False)
    red(directors.machine_answers, context, B, "web", SOON, match="web answered by rs-02, but .* within")
    reply("rs-02")
    green(directors.machine_answers, context, B, "web", "5")
