"""A fleet needs mutual TLS unless it is on loopback, and opens no other port."""

from __future__ import annotations

import contextlib
import socket
import ssl
import stat

import pytest

from fenceline.chaos.workers import fleet
from fenceline.chaos.workers.tls import FleetSecurityError, create_certificates, endpoint
from fenceline.cli import main
from fenceline.core.errors import HostError
from tests.chaos.workers.remote_scenarios_helpers import FAILS, PATIENT
from tests.chaos.workers.tls_helpers import running_fleet
from tests.clocks import WAIT_TIMEOUT_S
from tests.plugin_helpers import CONFTEST, session

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tls") / "fleet"
    assert main(["fleet", "certificates", str(folder)]) == 0
    return folder


@pytest.fixture(scope="module")
def tls_fleet(certificates):
    with running_fleet(certificates.parent, "tls", "--certificates", certificates) as started:
        yield started


def test_keys_are_private_and_never_overwritten(certificates, capsys):
    keys = {
        path.name: stat.S_IMODE(path.stat().st_mode)
        for path in certificates.iterdir()
        if b"PRIVATE" in path.read_bytes()
    }
    assert keys == dict.fromkeys(("client.key", "scheduler.key", "worker.key"), 0o600)
    assert main(["fleet", "certificates", str(certificates)]) == 2 and "never overwritten" in capsys.readouterr().err


@pytest.mark.parametrize(
    "address",
    [
        "tcp://192.0.2.1:8786",
        "192.0.2.1:8786",
        "tcp://0.0.0.0:8786",
        "tcp://:8786",
        "tcp://[::]:8786",
        "ws://192.0.2.1:1",
        "tcp://127.0.0.1.example.invalid:1",
        "tcp://localhost@192.0.2.1:1",
        "tls://192.0.2.1:8786",
        "tcp://127.0.0.1:x",
    ],
)
def test_an_unprotected_address_is_refused_before_any_connection(address, capsys, monkeypatch):
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: pytest.fail("it tried to connect"))
    for command in ("scheduler", "worker"):
        assert main(["fleet", command, address]) == 2 and "tls://" in capsys.readouterr().err
    with pytest.raises(FleetSecurityError):
        fleet.Fleet(address, {})


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", "[::1]"])
def test_loopback_needs_no_certificates(host):
    assert endpoint(f"tcp://{host}", None, "client").port == 8786


def test_missing_and_expired_certificates_are_named(tmp_path):
    with pytest.raises(FleetSecurityError, match="a worker needs ca.pem, worker.pem and worker.key"):
        endpoint("tls://host", tmp_path, "worker")
    create_certificates(tmp_path, 0)
    with pytest.raises(FleetSecurityError, match="worker.pem expired on"):
        endpoint("tls://host", tmp_path, "worker")


def test_every_port_of_a_fleet_rejects_unknown_peers(tls_fleet, tmp_path):
    create_certificates(tmp_path, 1)
    _, ports = tls_fleet
    assert len({port for _, port in ports}) == 2, "one for the scheduler, one for the worker, none for HTTP"
    for port in {port for _, port in ports}:
        for has_certificate in (False, True):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            if has_certificate:
                context.load_cert_chain(tmp_path / "client.pem", tmp_path / "client.key")
            greeting = b""  # dask greets every peer that it accepts
            with (
                socket.create_connection(("127.0.0.1", port), WAIT_TIMEOUT_S) as plain,
                contextlib.suppress(ssl.SSLError, ConnectionError),
                context.wrap_socket(plain) as secured,
            ):
                greeting = secured.recv(1)
            assert not greeting


def test_a_client_refuses_the_scheduler_of_another_fleet(tls_fleet, tmp_path, monkeypatch):
    monkeypatch.setattr(fleet, "_SCHEDULER_TIMEOUT_S", 2)
    create_certificates(tmp_path, 1)
    with pytest.raises(HostError, match="certificates from the same"):
        fleet.Fleet(tls_fleet[0], {}, certificates=tmp_path)


def test_scenarios_run_over_tls(tls_fleet, certificates, tmp_path):
    done = session(
        tmp_path,
        FAILS,
        conftest=CONFTEST + PATIENT,
        options=(f"--fenceline-scheduler={tls_fleet[0]}", f"--fenceline-certificates={certificates}"),
    )
    assert "1 failed, 1 skipped" in done.output and "as the tag says (invariant: single mount)" in done.output, (
        done.output
    )


def test_without_tls_the_worker_listens_on_loopback_only(tmp_path):
    with running_fleet(tmp_path, "tcp") as (_, ports):
        assert [host for host, _ in ports] == ["127.0.0.1", "127.0.0.1"]
