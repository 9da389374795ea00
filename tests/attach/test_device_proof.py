"""A live run uses a fence device only if it is proved to belong to its node, or the user has vouched for it."""

from __future__ import annotations

import contextlib
import http.server
import json
import select
import shutil
import socket
import ssl
import subprocess
import threading
import uuid
from dataclasses import replace
from xml.etree import ElementTree as ET

import pytest

from fenceline.attach.audit import AuditLog
from fenceline.attach.device_proof import DeviceProver
from fenceline.attach.machine_uuid import normalized_uuid
from fenceline.attach.power import PowerSwitch
from fenceline.attach.settings import AttachSettings, PowerAgent
from fenceline.core.clock import HOST_CLOCK
from fenceline.fencing.ipmi import Endpoint
from fenceline.stacks.attached import FenceDevice
from fenceline.stacks.pacemaker.fence_devices import possible_devices, power_levels
from tests.attach.sample import raw_settings
from tests.attach.stub_nodes import StubSession

ONE, TWO = uuid.UUID("4c4c4544-0044-3610-8052-b4c04f4e3132"), uuid.UUID("4c4c4544-0044-3610-8052-b5c04f4e3132")
STRANGER, AMI = uuid.UUID("30393137-3436-5a43-4a33-303430395858"), uuid.UUID("03000200-0400-0500-0006-000700080009")
BMC = FenceDevice("bmc", "fence_ipmilan", {"ip": "10.0.0.1"})
PDU = FenceDevice("pdu", "fence_apc_snmp", {"ip": "10.0.0.5", "plug": "3", "community": "private"})


@pytest.mark.parametrize("raw", [ONE.bytes, ONE.bytes_le, ONE.bytes[::-1]])
def test_a_uuid_is_recognized_in_each_byte_order(raw):
    assert normalized_uuid(raw.hex(" ")) == normalized_uuid(str(ONE)) != normalized_uuid(str(TWO))
    assert normalized_uuid(raw.hex()) is not None


@pytest.mark.parametrize("text", ["00" * 16, "ff" * 16, "01" * 16, str(AMI), AMI.bytes[::-1].hex(), "", "Not Settable"])
def test_a_placeholder_is_no_uuid(text):
    assert normalized_uuid(text) is None


def status_of(folder, device, uuids=(ONE, TWO), vouched=(), stubs=({}, {}), power=False):
    """Return the status of ``device`` for rs-01. ``uuids`` and ``stubs`` are those of the two members."""
    folder = folder / uuid.uuid4().hex
    folder.mkdir()
    sessions = {
        node: StubSession(node, folder, {"cat": f"echo {own}"} | more)
        for node, own, more in zip(("rs-01", "rs-02"), uuids, stubs, strict=True)
    }
    raw, audit = raw_settings(), AuditLog(None)
    raw["nodes"]["rs-01"]["vouched_devices"] = list(vouched)
    switch = PowerSwitch("rs-01", [device], list, audit)
    if power:
        switch = PowerSwitch.on_controller("rs-01", PowerAgent(agent=device.agent, parameters=device.parameters), audit)
    return DeviceProver(AttachSettings.model_validate(raw), sessions, audit).status("rs-01", switch, switch.devices[0])


def reports(guid):
    return {"ipmitool": f"echo {guid.bytes[::-1].hex(' ')}" if guid else "echo 'Unable to establish' >&2; exit 1"}


@pytest.mark.integration
@pytest.mark.parametrize(
    ("uuids", "seen", "text"),
    [
        ((ONE, TWO), (ONE, ONE), "proved by"),
        ((ONE, TWO), (None, ONE), "proved by"),  # a server may be unable to reach its own BMC
        ((ONE, TWO), (STRANGER, STRANGER), "not proved, because its BMC reports another UUID"),
        ((ONE, TWO), (ONE, STRANGER), "not proved, because its BMC reports another UUID"),
        ((ONE, TWO), (TWO, TWO), "it switches rs-02"),
        ((ONE, TWO), (None, None), "not proved, because its BMC does not tell its UUID (ValueError: Unable to"),
        ((AMI, TWO), (AMI, AMI), "not proved, because rs-01 reports no UUID"),
        ((ONE, ONE), (ONE, ONE), "not proved, because rs-01 reports no UUID"),
    ],
)
def test_only_the_nodes_own_uuid_is_proof(tmp_path, uuids, seen, text):
    status = status_of(tmp_path, BMC, uuids, stubs=tuple(map(reports, seen)))
    assert status.text.startswith(text) and status.may_be_used == (text == "proved by")
    assert (status.entry is not None) == text.startswith("not proved")


@pytest.mark.parametrize(
    "parameters",
    [{"password_script": "/x"}, {"port_as_ip": "1"}, {"ipaddr": "10.0.0.9"}, {"ip": "10.0.0.1 10.0.0.9"}],
)
def test_a_device_that_may_reach_another_bmc_than_the_proof_is_not_proved(tmp_path, parameters):
    device = FenceDevice("d", "fence_ipmilan", {"ip": "10.0.0.1"} | parameters)
    assert not status_of(tmp_path, device, stubs=(reports(ONE) | {"getent": ""},) * 2).may_be_used


@pytest.mark.parametrize(
    ("changes", "is_valid"),
    [
        ({}, True),
        ({"power_wait": "5", "community": "other"}, True),
        ({"ip": "10.0.0.6"}, False),
        ({"plug": "4"}, False),
        ({"region": "west"}, False),
    ],
)
def test_vouching_ends_when_the_device_may_switch_another_machine(tmp_path, changes, is_valid):
    entry = status_of(tmp_path, PDU).entry
    assert "ip=10.0.0.5 plug=3" in entry and "private" not in entry
    changed = replace(PDU, parameters=PDU.parameters | changes)
    assert status_of(tmp_path, changed, vouched=[entry]).may_be_used == is_valid


def test_vouching_ends_when_a_name_or_a_variable_stands_for_another_address(tmp_path, monkeypatch):
    named = replace(PDU, parameters=PDU.parameters | {"ip": "pdu.example.org"})
    old, new = (({"getent": f"echo {address} STREAM"},) * 2 for address in ("10.0.0.5", "10.0.0.6"))
    vouched = [status_of(tmp_path, named, stubs=old).entry]
    assert status_of(tmp_path, named, vouched=vouched, stubs=old).may_be_used
    assert not status_of(tmp_path, named, vouched=vouched, stubs=new).may_be_used
    indirect = replace(PDU, parameters=PDU.parameters | {"ip": "env:PDU"})
    monkeypatch.setenv("PDU", "10.0.0.5")
    vouched = [status_of(tmp_path, indirect, power=True).entry]
    assert status_of(tmp_path, indirect, vouched=vouched, power=True).may_be_used
    monkeypatch.setenv("PDU", "10.0.0.6")
    assert not status_of(tmp_path, indirect, vouched=vouched, power=True).may_be_used


def primitive(agent="fence_ipmilan", head='class="stonith"', inside="", **values):
    pairs = "".join(f'<nvpair name="{name}" value="{value}"/>' for name, value in values.items())
    attributes = f"<instance_attributes>{pairs}</instance_attributes>"
    return f'<primitive id="d" {head} type="{agent}">{attributes}{inside}</primitive>'


@pytest.mark.parametrize(
    ("resources", "addresses"),
    [
        (primitive(ip="a", pcmk_host_list="one"), ["a"]),
        (primitive(ip="a"), ["a"]),
        (primitive(ip="a", pcmk_host_list="two", pcmk_host_check="none"), ["a"]),
        (primitive("external/ipmi", ipaddr="a"), ["a"]),
        ('<template id="t" class="stonith" type="fence_ilo4"/>' + primitive(head='template="t"', ip="a"), ["a"]),
        (primitive(ip="a", inside='<instance_attributes><nvpair name="ip" value="b"/></instance_attributes>'), ["a b"]),
        (primitive(ip="a", pcmk_host_list="two"), []),
        (primitive("fence_sbd"), []),
        (primitive(inside='<meta_attributes><nvpair name="target-role" value="Stopped"/></meta_attributes>'), []),
    ],
)
def test_every_device_that_the_cluster_might_use_is_examined(resources, addresses):
    cib = ET.fromstring(f'<c><nodes><node uname="one"/></nodes><resources>{resources}</resources></c>')
    assert [device.address for device in possible_devices(cib, "one")] == addresses


def test_an_ordinary_device_needs_only_one_entry():
    resources = primitive(ip="a", pcmk_host_list="one")
    cib = ET.fromstring(f'<c><nodes><node uname="one"/></nodes><resources>{resources}</resources></c>')
    assert [possible_devices(cib, "one")] == power_levels(cib, "one")


@pytest.mark.integration
@pytest.mark.skipif(not shutil.which("ipmitool"), reason="needs ipmitool")
@pytest.mark.parametrize("power", [False, True])
def test_ipmitool_reads_the_uuid_and_switches_nothing(tmp_path, power):
    def serve():
        while not has_ended.is_set():
            if select.select([sock], [], [], 0.05)[0]:
                endpoint.receive()

    requests, has_ended = [], threading.Event()
    with socket.socket(type=socket.SOCK_DGRAM) as sock, contextlib.ExitStack() as undo:
        sock.bind(("127.0.0.1", 0))
        endpoint = Endpoint(sock, {"admin": "for-tests"}, lambda *request: requests.append(request), HOST_CLOCK)
        (thread := threading.Thread(target=serve)).start()
        undo.callback(thread.join)
        undo.callback(has_ended.set)
        login = {"login": "admin", "passwd": "for-tests", "lanplus": "1", "cipher": "3"}
        device = FenceDevice("d", "fence_ipmilan", {"ip": "127.0.0.1", "ipport": str(sock.getsockname()[1])} | login)
        assert status_of(tmp_path, device, (endpoint.uuid, TWO), power=power).may_be_used
        assert "another UUID" in status_of(tmp_path, device, power=power).text
    assert not requests


@pytest.mark.integration
def test_redfish_tells_the_uuid_of_the_system(tmp_path):
    pages = {
        "/redfish/v1": {"Systems": {"@odata.id": "/systems"}, "UUID": str(STRANGER)},
        "/systems": {"Members": [{"@odata.id": "/systems/1"}]},
        "/systems/1": {"UUID": str(ONE).upper()},
        "/systems/2": {"UUID": str(TWO)},
    }

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if self.headers["Authorization"] == "Basic YWRtaW46eA==" else 401)
            self.end_headers()
            self.wfile.write(json.dumps(pages[self.path]).encode())

    def text_with(**parameters):
        device = {"ip": f"127.0.0.1:{server.server_port}", "username": "admin", "password": "x", "ssl_insecure": "1"}
        return status_of(tmp_path, FenceDevice("d", "fence_redfish", device | parameters)).text

    pem, context = tmp_path / "server.pem", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=bmc"
    subprocess.run([*request.split(), "-keyout", pem, "-out", pem], check=True, capture_output=True)
    context.load_cert_chain(pem)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server, contextlib.ExitStack() as undo:
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        undo.callback(server.shutdown)
        assert text_with() == "proved by its UUID"
        assert "it switches rs-02" in text_with(systems_uri="/systems/2")
        assert "status 401" in text_with(password="wrong")
        assert "CERTIFICATE_VERIFY_FAILED" in text_with(ssl_insecure="0")
