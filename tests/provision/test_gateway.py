"""The gateway reaches the listed hosts, and nothing else. Everything runs in a network namespace of the test."""

from __future__ import annotations

import contextlib
import socket
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from scapy.layers.dns import DNS, DNSQR

from fenceline.host.namespace import create_anonymous_namespace, entered_namespace
from fenceline.provision import gateway as gateway_module
from fenceline.provision.gateway import ADDRESSES, Gateway, _connect_streams
from tests.clocks import WAIT_TIMEOUT_S
from tests.fabrics import skip_unless

HOSTS = ["repo.example.test", "*.cdn.example.test", "registry.example.test:5000"]


@pytest.fixture
def reached():
    """The (name, port) of each connection that the gateway has made."""
    return []


@pytest.fixture
def gateway(monkeypatch, reached):
    skip_unless("ip")

    def connect(name, port):
        reached.append((name, port))
        ours, theirs = socket.socketpair()
        with theirs:
            theirs.sendall(name.encode())
        return ours

    monkeypatch.setattr(gateway_module, "_connect", connect)
    with entered_namespace(create_anonymous_namespace()), ThreadPoolExecutor(1) as executor:
        subprocess.run(f"ip link set lo up && ip route add local {ADDRESSES} dev lo", shell=True, check=True)
        with contextlib.closing(Gateway(lambda kind: socket.socket(socket.AF_INET, kind), executor)) as gateway:
            gateway.serve_names("127.0.0.1")
            gateway.allow(HOSTS)
            yield gateway


def resolve(name, before=()):
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(WAIT_TIMEOUT_S)
        for packet in (*before, bytes(DNS(id=7, qd=[DNSQR(qname=name)]))):
            client.sendto(packet, ("127.0.0.1", 53))
        while (reply := DNS(client.recv(512))).id != 7:
            pass
    return reply.an[0].rdata if reply.an else None


def download(address, port, request=b""):
    with contextlib.suppress(ConnectionError), socket.create_connection((address, port), WAIT_TIMEOUT_S) as connection:
        connection.sendall(request)
        return connection.recv(100).decode()
    return ""


@pytest.mark.parametrize(
    ("name", "port"), [("Repo.example.test", 443), ("a.b.cdn.example.test", 80), ("registry.example.test", 5000)]
)
def test_a_listed_host_is_reached(gateway, name, port):
    assert download(resolve(name), port) == name.lower()


@pytest.mark.parametrize(
    "name",
    [
        "example.test",
        "cdn.example.test",
        "evilcdn.example.test",
        "a.repo.example.test",
        "repo.example.test.evil.test",
        "127.0.0.1",
        "localhost",
        "localhost/.cdn.example.test",
        "localhost\0.cdn.example.test",
        "me@localhost\r\n.cdn.example.test",
    ],
)
def test_no_other_name_resolves(gateway, name):
    assert resolve(name) is None


def test_no_other_port_or_address_is_relayed(gateway, reached):
    assert not download(resolve("repo.example.test"), 5000) and not download(resolve("registry.example.test"), 443)
    assert not download(resolve("repo.example.test"), 22)
    assert not download(str(ADDRESSES[77]), 80) and not download("127.0.0.1", 80)
    assert not reached


def test_a_request_does_not_choose_the_host(gateway, reached):
    download(resolve("repo.example.test"), 80, b"CONNECT localhost:22 HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert reached == [("repo.example.test", 80)]


def test_a_host_that_was_removed_from_the_list_is_closed(gateway):
    address = resolve("repo.example.test")
    gateway.allow([])
    assert not download(address, 80)


def test_malformed_queries_do_not_stop_the_name_server(gateway):
    assert resolve("repo.example.test", before=[b"", b"\xff" * 5, bytes(12)])


def test_a_refusal_gives_the_line_to_add(gateway):
    resolve("pypi.example.test")
    resolve("time.example.test")
    (hint,) = gateway.hints("failed to download https://pypi.example.test/simple")
    assert hint.endswith(f"hosts: {[*HOSTS, 'pypi.example.test']}")
    assert not gateway.hints("a syntax error")


def test_a_port_on_which_nothing_listens_gets_its_line_too(gateway):
    resolve("repo.example.test")
    (hint,) = gateway.hints("curl: (7) Failed to connect to repo.example.test port 8443")
    assert hint.endswith(f"hosts: {[*HOSTS, 'repo.example.test:8443']}")


def test_a_download_that_the_server_resets_does_not_look_complete():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        guest, server = (socket.create_connection(listener.getsockname(), WAIT_TIMEOUT_S) for _ in range(2))
        ends = [listener.accept()[0] for _ in range(2)]
    server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    with ends[0], ends[1]:
        _connect_streams(*ends)
    with guest, pytest.raises(ConnectionResetError):
        guest.recv(1)
