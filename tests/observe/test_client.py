"""The client, against servers on the loopback."""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from itertools import pairwise
from types import SimpleNamespace
from types import SimpleNamespace as Thing

import pytest

from fenceline.core.errors import Timeout
from fenceline.model.login import DEFAULT_LOGIN
from fenceline.model.probes import Endpoint
from fenceline.observe import client as client_module
from fenceline.observe import targets
from fenceline.observe.client import ClientObserver, RoutedClientObserver
from fenceline.observe.dialogue import Answer, HttpResponse
from tests.clocks import WAIT_TIMEOUT_S


class Server:
    """Answers every connection with ``answer`` after ``delay`` s; None: never."""

    def __init__(self, answer: bytes | None = b"HTTP/1.0 200 OK\r\nX-Node: n1\r\nContent-Length: 2\r\n\r\nok") -> None:
        self.answer, self.delay = answer, 0.0
        self.socket = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.port = self.socket.getsockname()[1]
        self.held: list[socket.socket] = []
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                connection, _ = self.socket.accept()
                threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            connection.recv(4096)
            time.sleep(self.delay)
            if self.answer is None:
                self.held.append(connection)
                return
            connection.sendall(self.answer)
            connection.close()

    def close(self) -> None:
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()
        for connection in self.held:
            connection.close()


def round_trip(event):
    """How long the answer of a ``reply`` event took, in s."""
    return (event.t_ns - event.data["sent_ns"]) / 1e9


def topology(port: int):
    service = Thing(
        vip=Thing(address="127.0.0.1"),
        port=port,
        protocol="http",
        probe_request=None,
        is_probed=False,
        probe_interval_s=None,
        active="one",
        fronts=(),
        client=None,
        is_probed_at_vip=True,
        endpoints=(),
        login=DEFAULT_LOGIN,
    )
    vipless = Thing(vip=None, port=None, active="one", client=None)
    return Thing(services={"web": service, "vipless": vipless}, nodes={"n1": 1, "n2": 2}, probe_interval=None)


@contextlib.contextmanager
def observing(server_or_port, log, loop):
    port = server_or_port if isinstance(server_or_port, int) else server_or_port.port
    observer = ClientObserver(None, topology(port), log, loop, socket.socket)
    observer.start()
    try:
        yield observer
    finally:
        observer.stop()


@pytest.fixture
def server(monkeypatch):
    """A server whose clients have a long timeout, because the host may be busy."""
    monkeypatch.setattr(client_module, "PROBE_TIMEOUT_S", 600.0)
    http_server = Server()
    yield http_server
    with contextlib.suppress(OSError):
        http_server.close()


def replies(log):
    return [event for event in log.events() if event.kind == "reply"]


def several(log, number, kind="reply"):
    """Wait until the log has this many events of ``kind``."""
    seen = []
    log.wait_for(
        lambda event: event.kind == kind and (seen.append(event) or len(seen) == number),
        WAIT_TIMEOUT_S,
        f"{number} answers",
    )


def test_answers_one_after_the_other(log, loop, server):
    with observing(server, log, loop) as observer:
        assert observer.services == ("web",)
        several(log, 30)
    events = replies(log)
    assert all(event.data["ok"] and event.node == event.sender == "n1" for event in events)
    assert all(0 < event.data["connect_ns"] <= event.t_ns - event.data["sent_ns"] for event in events)
    assert all(0 <= event.late_ns <= event.t_ns - event.data["sent_ns"] for event in events)
    assert not [event for event in log.events() if event.kind == "broken"]


class NoSocket:
    def close(self):
        pass


def silent(simulation, kind, connected=True, probe_interval_s=None, on_probe=lambda probe: None):
    """Return a client of ``kind`` whose probes are never answered. Each probe is passed to ``asked``."""
    cluster_topology = topology(80)
    cluster_topology.services["web"].probe_interval_s = probe_interval_s
    observer = kind(Thing(tcp_socket=NoSocket), cluster_topology, simulation.log, simulation.loop)

    def ask(target, _address):
        probe = client_module._Probe(target, target.address, NoSocket(), None, simulation.clock.now_ns())
        probe.connected = connected
        observer._open_probes[target].append(probe)
        on_probe(probe)

    observer._start_probe = ask
    return observer


def probes_per_second(simulation, kind, connected, after, probe_interval_s=None, lasts=2):
    """Return the number of probes that a client of ``kind`` sends in the last second of ``lasts``.

    Its connections are accepted or not, and are answered ``after`` this many seconds, if at all.
    """
    times = []

    def on_probe(probe):
        times.append(simulation.clock.now())
        if after is not None:
            simulation.loop.later(after, lambda: observer._finish(probe, Answer(connected)))

    observer = silent(simulation, kind, connected, probe_interval_s, on_probe)
    observer.start()

    simulation.clock.sleep(lasts)
    observer.stop()
    simulation.clock.sleep(1)
    last = times[-1]
    return len([moment for moment in times if moment > last - 1])


@pytest.mark.parametrize(
    ("kind", "connected", "after", "wanted"),
    [
        (ClientObserver, True, 0.003, 125),
        (ClientObserver, True, None, 50),  # a slow service is probed less often
        # a service that is down is probed more often, which costs it nothing
        (ClientObserver, False, 0.0005, 250),
        (ClientObserver, False, None, 250),
        (RoutedClientObserver, True, 0.003, 4),
        (RoutedClientObserver, False, None, 4),
    ],
)
def test_probe_rate(simulation, kind, connected, after, wanted):
    assert probes_per_second(simulation, kind, connected, after) == pytest.approx(wanted, rel=0.02)


@pytest.mark.parametrize(("connected", "after", "wanted"), [(True, 0.003, 10), (False, 0.0005, 20)])
def test_the_topologys_probe_interval_slows_the_probes(simulation, monkeypatch, connected, after, wanted):
    slower = topology(80)
    slower.probe_interval = 0.1
    monkeypatch.setitem(globals(), "topology", lambda port: slower)
    assert probes_per_second(simulation, ClientObserver, connected, after) == pytest.approx(wanted, abs=1)


@pytest.mark.parametrize(("connected", "after"), [(True, 0.003), (False, 0.0005), (False, None)])
def test_an_expensive_service_is_not_flooded_while_down(simulation, connected, after):
    rate = probes_per_second(simulation, ClientObserver, connected, after, 0.25)
    assert rate == pytest.approx(4 if connected else 8, abs=1)


@pytest.mark.parametrize(
    ("event_kind", "action", "wanted"),
    [
        ("tick", None, 5),
        ("arp.sent", None, 5),
        ("bmc.request", "status", 5),
        ("power.off", None, 125),
        ("bmc.request", "off", 125),
    ],
)
def test_virtual_time_probes_less_while_idle(simulation, monkeypatch, event_kind, action, wanted):
    monkeypatch.setattr(type(simulation.clock), "is_repeatable", True)
    simulation.clock.soon(3, lambda: simulation.log.record("machines", "n1", event_kind, {"action": action}))
    assert probes_per_second(simulation, ClientObserver, True, 0.003, lasts=12) == pytest.approx(wanted, abs=3)


@pytest.fixture
def answered(simulation, monkeypatch):
    """A client in virtual time. Its probes are answered after 1 ms while ``is_up``, and are lost otherwise."""
    monkeypatch.setattr(type(simulation.clock), "is_repeatable", True)
    service = SimpleNamespace(is_up=True, sent_ns=[])

    def on_probe(probe):
        service.sent_ns.append(probe.sent_ns)
        if service.is_up:
            simulation.loop.later(0.001, lambda: service.client._finish(probe, Answer(True)))

    service.client = silent(simulation, ClientObserver, False, on_probe=on_probe)
    service.client.start()
    yield service
    service.client.stop()


def test_an_idle_client_gets_a_fresh_reply_before_a_fault(simulation, answered):
    simulation.clock.sleep(15.13)
    start_ns = simulation.clock.now_ns()
    assert start_ns - replies(simulation.log)[-1].t_ns > 20e6
    answered.client.prepare_for_change()
    assert replies(simulation.log)[-1].t_ns == pytest.approx(start_ns + 1e6, abs=2e5)
    simulation.clock.sleep(1)
    assert len([ns for ns in answered.sent_ns if ns > start_ns]) == pytest.approx(125, abs=2)


@pytest.mark.parametrize(("idle_s", "delay_s"), [(2.0, 0.0), (15.13, 0.05)])
def test_a_fault_waits_only_briefly_and_only_for_an_idle_client(simulation, answered, idle_s, delay_s):
    simulation.clock.sleep(idle_s)
    answered.is_up, start_s = False, simulation.clock.now()
    answered.client.prepare_for_change()
    assert simulation.clock.now() - start_s == pytest.approx(delay_s, abs=5e-4)


def test_probes_stay_frequent_throughout_a_long_outage(simulation, answered):
    simulation.clock.sleep(1)
    answered.is_up = False
    simulation.clock.sleep(14)
    assert max(after - before for before, after in pairwise(answered.sent_ns[-100:])) < 10e6


def test_an_idle_client_probes_often_for_a_moment_after_a_fence_agent_asks_for_the_status(simulation, answered):
    simulation.clock.sleep(15.13)
    asked = simulation.log.record("bmc", "n1", "bmc.request", {"action": "status"})
    simulation.clock.sleep(2)
    assert len([ns for ns in answered.sent_ns if ns >= asked.t_ns]) == pytest.approx(0.5 * 125 + 1.5 * 5, abs=3)


def test_a_power_cut_is_probed_at_once(simulation, answered):
    simulation.clock.sleep(2.0013)
    cut = simulation.log.record("machine", "n1", "power.off")
    simulation.log.record("fault", None, "fault.injected")
    simulation.clock.sleep(0.0001)
    assert [ns for ns in answered.sent_ns if ns >= cut.t_ns] == [pytest.approx(cut.t_ns, abs=5e4)]


@pytest.mark.parametrize(("outage_s", "wait_s"), [(0.0, 0.0), (0.4, 0.5), (3.0, 0.0)])
def test_the_log_does_not_end_before_a_short_outage_is_in_it(simulation, answered, outage_s, wait_s):
    simulation.clock.sleep(2)
    answered.is_up = False
    simulation.clock.sleep(outage_s)
    answered.is_up = True
    simulation.clock.sleep(0.1)
    start_s = simulation.clock.now()
    answered.client.wait_for_lost_probes()
    assert simulation.clock.now() - start_s == pytest.approx(wait_s, abs=0.02)
    assert any(not event.data["ok"] for event in replies(simulation.log)) is bool(outage_s)


def test_the_probe_rate_falls_with_idle_time(simulation, monkeypatch):
    monkeypatch.setattr(type(simulation.clock), "is_repeatable", True)
    assert probes_per_second(simulation, ClientObserver, True, 0.003, lasts=13) == pytest.approx(5, abs=1)


def test_a_changed_reply_counts_as_activity(simulation, monkeypatch):
    monkeypatch.setattr(type(simulation.clock), "is_repeatable", True)
    assert probes_per_second(simulation, ClientObserver, False, 0.0005) == pytest.approx(20, abs=3)
    assert not simulation.log.listeners


def test_the_routed_client_probes_from_the_router_with_its_own_event_kind(log, loop, server):
    entered = []

    def inside(family):
        entered.append(True)
        return socket.socket(family)

    observer = RoutedClientObserver(Thing(tcp_socket=inside), topology(server.port), log, loop)
    observer.start()
    try:
        assert observer.services == ("web",)
        several(log, 2, "reply.routed")
    finally:
        observer.stop()
    events = [event for event in log.events() if event.kind == "reply.routed"]
    assert len(entered) >= len(events) >= 2
    assert all(event.data["ok"] and event.node == "n1" for event in events)
    assert replies(log) == []


def test_the_routed_client_probes_only_vips(log, loop):
    cluster_topology = topology(80)
    cluster_topology.services["web"].is_probed_at_vip = False
    assert RoutedClientObserver(Thing(tcp_socket=socket.socket), cluster_topology, log, loop).services == ()


def test_no_time_wait_is_left(log, loop, server):
    with observing(server, log, loop):
        several(log, 20)
    suffix = f":{server.port:04X}"
    with open("/proc/net/tcp") as file:
        states = [line.split()[3] for line in file.readlines()[1:] if line.split()[2].endswith(suffix)]
    assert "06" not in states


def test_a_refused_connection_is_recorded_at_once(log, loop, monkeypatch):
    monkeypatch.setattr(client_module, "PROBE_TIMEOUT_S", 600.0)
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    with observing(port, log, loop):
        event, _ = log.wait_for(lambda e: e.kind == "reply", WAIT_TIMEOUT_S, "a refusal")
    assert not event.data["ok"]
    assert event.error == "Connection refused"
    assert event.status is None and event.sender is None


def test_other_answers_are_not_ok(log, loop, server):
    server.answer = b"HTTP/1.1 503 Service Unavailable\r\nX-Node: n2\r\n\r\n"
    with observing(server, log, loop):
        event, _ = log.wait_for(lambda e: e.kind == "reply", WAIT_TIMEOUT_S, "an answer")
    assert (event.data["ok"], event.status, event.sender) == (False, 503, "n2")
    assert event.error == "status 503"


def test_an_answer_that_is_cut_short_is_not_ok(log, loop, server):
    server.answer = b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf"
    with observing(server, log, loop):
        event, _ = log.wait_for(lambda e: e.kind == "reply", WAIT_TIMEOUT_S, "an answer")
    assert not event.data["ok"]
    assert "after 4 of 100 bytes" in event.error


def test_a_silent_server_differs_from_an_absent_one(log, loop, server, monkeypatch):
    monkeypatch.setattr(client_module, "PROBE_TIMEOUT_S", 0.2)
    server.answer = None
    with observing(server, log, loop):
        event, _ = log.wait_for(
            lambda e: e.kind == "reply" and "no connection" not in e.error, WAIT_TIMEOUT_S, "a time-out"
        )
    assert event.error == "connected, but no answer within 0.2 s"
    assert round_trip(event) >= 0.2


def test_a_slow_answer_counts(log, loop, server):
    server.delay = 0.2
    with observing(server, log, loop) as observer:
        observer.wait_answering("web", WAIT_TIMEOUT_S)
    assert round_trip(next(event for event in replies(log) if event.data["ok"])) >= 0.2


def test_outstanding_probes_are_bounded(simulation, monkeypatch):
    monkeypatch.setattr(client_module, "MAX_OUTSTANDING", 5)
    monkeypatch.setattr(client_module, "PROBE_TIMEOUT_S", 600.0)
    observer = silent(simulation, ClientObserver)
    (target,) = observer.targets_of("web")
    observer.start()
    simulation.clock.sleep(10)
    assert len(observer._open_probes[target]) == 5
    observer.stop()
    assert len(observer._open_probes[target]) == 0


def test_wait_answering_says_what_came_instead(log, loop, server):
    server.answer = b"HTTP/1.1 503 Service Unavailable\r\n\r\n"
    with observing(server, log, loop) as observer:
        several(log, 1)
        with pytest.raises(Timeout, match='"web" to answer at 127.0.0.1:.*; last: status 503'):
            observer.wait_answering("web", 0.05, since_ns=0)


def test_a_service_that_is_active_on_all_nodes_is_probed_on_each(log, loop, server):
    """Nothing listens on the second node's address, and the first node's replies must not count for it."""
    farm = Thing(
        vip=None,
        port=server.port,
        protocol="http",
        probe_request=None,
        is_probed=False,
        probe_interval_s=None,
        active="all",
        login=DEFAULT_LOGIN,
    )
    both = Thing(
        services={"farm": farm},
        nodes={"n1": 1, "n2": 2},
        cluster_nodes=("n1", "n2"),
        probe_interval=None,
        networks_with=lambda role: (role,),
    )
    where = {"n1": "127.0.0.1", "n2": "127.0.0.2"}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(targets, "address", lambda topology, node, network: where[node])
        observer = ClientObserver(None, both, log, loop, socket.socket)
    observer.start()
    try:
        observer.wait_answering("farm", WAIT_TIMEOUT_S)
        observer.wait_answering("farm", WAIT_TIMEOUT_S, node="n1")
        log.wait_for(lambda event: event.kind == "reply" and event.recipient == "n2", WAIT_TIMEOUT_S, "a refusal")
        with pytest.raises(Timeout, match=r'"farm" to answer at 127.0.0.2:.*; last: Connection refused'):
            observer.wait_answering("farm", 0.05, since_ns=0, node="n2")
    finally:
        observer.stop()
    outcomes = {(event.recipient, event.data["ok"]) for event in log.events() if event.kind == "reply"}
    assert outcomes == {("n1", True), ("n2", False)}


def test_wait_answering_does_not_take_an_old_answer(log, loop, server):
    with observing(server, log, loop) as observer:
        observer.wait_answering("web", WAIT_TIMEOUT_S)
        server.close()
        refused, _ = log.wait_for(
            lambda event: event.kind == "reply" and event.error == "Connection refused",
            WAIT_TIMEOUT_S,
            "a refusal",
        )
        with pytest.raises(Timeout, match="Connection refused"):
            observer.wait_answering("web", 0.05, refused.data["sent_ns"])


def test_the_parser_takes_bytes_as_they_come():
    raw = b"HTTP/1.1 200 OK\r\nX-Node:  n2 \r\nContent-Length: 3\r\n\r\nabc"
    reply = HttpResponse()
    assert [reply.feed(raw[index : index + 1]) for index in range(len(raw))][-1] == (200, "n2")


def test_a_response_without_a_length_is_complete_only_when_the_server_closes():
    """A streaming application may send its status, and then hang."""
    reply = HttpResponse()
    assert [reply.feed(chunk) for chunk in (b"HTTP/1.0 200 OK\r\n\r\n", b"ok", b"")] == [None, None, (200, None)]


@pytest.mark.parametrize(
    "raw",
    [
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nX-Node: n1\r\n\r\n2\r\nok\r\n0\r\n\r\n",
        b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nX-Node: n1\r\nContent-Length: 0\r\n\r\n",
    ],
)
def test_the_parser_accepts_valid_responses(raw):
    assert HttpResponse().feed(raw) == (200, "n1")


def test_a_large_body_is_read_only_in_part():
    reply = HttpResponse(max_bytes=3)
    assert reply.feed(b"HTTP/1.0 200 OK\r\nContent-Length: 10\r\n\r\nab") is None
    assert reply.feed(b"cd") == (200, None) and reply.body == b"abcd"


@pytest.mark.parametrize(
    ("raw", "expected"),
    [
        (b"SSH-2.0-OpenSSH\r\n\r\n", "not an HTTP answer: illegal status line"),
        (b"HTTP/1.1 abc\r\n\r\n", "not an HTTP answer: illegal status line"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: many\r\n\r\n", "not an HTTP answer: bad Content-Length"),
        (b"x" * 70000, "not an HTTP answer: Receive buffer too long"),
        (b"", "the connection was closed before the headers were complete"),
        (b"HTTP/1.1 200 OK\r\n", "the connection was closed before the headers were complete"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab", "the connection was closed after 2 of 3 bytes"),
    ],
)
def test_the_parser_rejects_invalid_responses(raw, expected):
    reply = HttpResponse()
    with pytest.raises(ValueError, match=expected):
        if reply.feed(raw) is None:
            reply.feed(b"")


def test_a_client_with_several_addresses_fails_only_while_none_answers(server, log, loop, monkeypatch):
    target = targets.Target("web", None, "127.0.0.2", server.port, alternatives=("127.0.0.1",))
    monkeypatch.setattr(ClientObserver, "_targets_in", lambda *_: {"web": [target]})
    with observing(server, log, loop):
        several(log, 5)
        assert all(event.ok for event in replies(log))
        server.close()
        log.wait_for(lambda event: event.kind == "reply" and not event.ok, WAIT_TIMEOUT_S, "a failure")


@pytest.mark.parametrize(("probe_interval_s", "expected_s"), [(None, 0.25), (1.0, 1.0)])
def test_another_port_is_probed_no_more_often_than_the_first(simulation, probe_interval_s, expected_s):
    observer = silent(simulation, client_module.ClientObserver, probe_interval_s=probe_interval_s)
    target = client_module.Target("web", None, "127.0.0.1", 81, Endpoint("127.0.0.1", 81, ("http", "/")))
    assert observer._interval_for(target) == expected_s
