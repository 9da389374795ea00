"""A real command probes a simulated server, in virtual time."""

from __future__ import annotations

import os
import socket
import struct
import subprocess
from types import SimpleNamespace as Thing

import pytest

from fenceline.host import private_network, rootless
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.host import ACK, FIN, RST, SYN, TCP, Host, segment
from fenceline.machines.virtual.network.sockets import TcpSocket, VirtualPoller
from fenceline.machines.virtual.network.switch import Switch
from fenceline.model.login import DEFAULT_LOGIN
from fenceline.observe.client import ClientObserver
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop

pytestmark = pytest.mark.integration

SERVER = "10.0.0.1"
CONNECT = "bash -c 'exec 3<>/dev/tcp/$ADDRESS/$PORT'"
ASK = "bash -c 'exec 3<>/dev/tcp/$ADDRESS/{port}; echo who >&3; {read} <&3'"


class Server:
    """The TCP side of ``host``. Depending on ``mode`` it answers a request with "rs-01", or fails to."""

    def __init__(self, host: Host, mode: str) -> None:
        self.host, self.mode = host, mode
        self.requests: list[tuple[int, bytes]] = []
        host.segments = self

    def get(self, key, default=None):
        return lambda body: self.take(key, body)

    def take(self, key, body: bytes) -> None:
        sequence, acknowledged = struct.unpack_from("!II", body, 4)
        data = body[(body[12] >> 4) * 4 :]

        def reply(flags: int, text: bytes = b"") -> None:
            expected = sequence + len(data) + bool(body[13] & SYN)
            self.host.send(key[0], key[2], TCP, segment(*key, flags, acknowledged, expected, b"", text))

        if body[13] & SYN and self.mode != "off":
            reply(RST | ACK if self.mode == "stopped" else SYN | ACK)
        elif data:
            self.requests.append((key[1], data))
            flags = {"hung": ACK, "closing": ACK | FIN, "resetting": RST}.get(self.mode, ACK)
            reply(flags, b"rs-01\n" * (self.mode in ("up", "closing")))


class Simulation:
    """A client that probes a ``Server`` with ``command``."""

    def __init__(self, command: str, mode: str = "up") -> None:
        self.clock = clock = VirtualClock(make_poller=VirtualPoller)
        switch = Switch(clock.calendar, "lan")
        self.server = Server(Host(clock.calendar, switch, "52:54:00:00:00:01", [SERVER]), mode)
        client = Host(clock.calendar, switch, "52:54:00:00:00:02", ["10.0.0.2"])
        self.log = EventLog(clock=clock)
        self.loop = ObserverLoop(self.log)
        service = Thing(
            vip=Thing(address=SERVER),
            port=80,
            protocol="command",
            probe_request=command,
            is_probed=False,
            probe_interval_s=5.0,
            active="one",
            fronts=(),
            endpoints=(),
            login=DEFAULT_LOGIN,
            client=None,
        )
        fabric = Thing(tcp_socket=lambda family: TcpSocket(clock, lambda address: client))
        topology = Thing(services={"x": service}, nodes={"rs-01": 1}, probe_interval=None)
        self.observer = ClientObserver(fabric, topology, self.log, self.loop)

    def __enter__(self) -> Simulation:
        self.observer.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.observer.stop()
        self.loop.stop()
        self.clock.end()

    def first_result(self):
        return self.log.wait_for(lambda event: event.kind in ("reply", "broken"), 20, "a result")[0]


def probe(command: str, mode: str = "up"):
    with Simulation(command, mode) as simulation:
        return simulation.first_result()


@pytest.mark.parametrize(("port", "number"), [("$PORT", 80), ("8008", 8008)])
def test_the_command_talks_to_the_simulated_server(port, number):
    with Simulation(ASK.format(port=port, read="head -n1")) as simulation:
        reply = simulation.first_result()
    assert (reply.ok, reply.sender, simulation.server.requests) == (True, "rs-01", [(number, b"who\n")])


@pytest.mark.parametrize(
    ("mode", "error"), [("up", None), ("stopped", "Connection refused"), ("off", "connected, but no answer within 1 s")]
)
def test_a_command_that_only_connects_succeeds_only_if_the_server_accepts(mode, error):
    reply = probe(CONNECT, mode)
    assert (reply.ok, reply.error) == (error is None, error)


@pytest.mark.parametrize(("mode", "words"), [("closing", None), ("hung", "no answer"), ("resetting", "ended with 1")])
def test_the_command_sees_how_the_connection_ends(mode, words):
    reply = probe(ASK.format(port=80, read="cat"), mode)
    assert reply.ok if words is None else words in reply.error


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("true", None),
        ("sleep 0.2", None),
        ("bash -c 'exec 3<>/dev/tcp/$ADDRESS/$PORT; sleep 0.2'", None),
        ("echo no; exit 3", "the command ended with 3: no"),
        ("sleep 30", "connected, but no answer within 1 s"),
        ("bash -c 'exec 3<>/dev/tcp/10.0.0.7/$PORT'", "the command ended with 1: "),
        ("bash -c 'yes >/dev/tcp/$ADDRESS/$PORT'", "the command sends more than 1048576 bytes"),
    ],
)
def test_the_result_of_a_command(command, error):
    assert probe(command, "hung").error == error


def test_computing_takes_no_virtual_time():
    question = ASK.format(port=80, read="head -n1")
    replies = [probe(question), probe(f"seq 3000000 | cksum >/dev/null; {question}; seq 3000000 | cksum")]
    assert replies[0].ok and replies[0].t_ns == replies[1].t_ns


def test_a_command_that_never_waits_is_an_error_of_the_test(monkeypatch):
    monkeypatch.setattr("fenceline.observe.command_relay.COMPUTING_TIMEOUT_S", 0.3)
    assert "computes for more than" in probe("while :; do :; done").reason


def test_a_fork_of_the_simulation_takes_no_result_from_the_command_of_its_parent(monkeypatch):
    with Simulation(ASK.format(port=80, read="cat"), "hung") as simulation:
        while not simulation.server.requests and simulation.clock.now() < 10:
            simulation.clock.sleep(0.01)
        monkeypatch.setattr("os.getpid", os.getppid)
        simulation.clock.sleep(2)
        assert simulation.server.requests and not simulation.log.events()


def test_a_user_without_privileges_gets_the_private_network_too(monkeypatch):
    monkeypatch.setattr("fenceline.host.rootless.is_root", lambda: False)
    assert probe(ASK.format(port=80, read="head -n1")).sender == "rs-01"


def test_an_ipv6_address_is_local_in_the_private_network():
    ours, theirs = socket.socketpair()
    with ours, theirs:
        prefix = private_network.command_prefix(theirs, "fd00::1", [80], rootless.is_root())
        subprocess.run([*prefix, "bash", "-c", "exec 3<>/dev/tcp/fd00::1/80"], pass_fds=[theirs.fileno()], check=True)
        (listener,) = private_network.receive_listeners(ours)
    with listener, listener.accept()[0] as connection:
        assert connection.getsockname()[:2] == ("fd00::1", 80)


def test_the_end_of_a_command_is_never_noticed_late():
    """The sandbox's init may outlive the top process, with the output still open."""
    with Simulation(ASK.format(port=80, read="head -n1")) as simulation:
        simulation.clock.sleep(200)
    durations_ns = [reply.t_ns - reply.sent_ns for reply in simulation.log.events()]
    assert len(durations_ns) > 30 and max(durations_ns) < 10_000_000
