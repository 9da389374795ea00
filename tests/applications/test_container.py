"""The resource agents of the container and the ledger application."""

from __future__ import annotations

import socket
import subprocess
from xml.etree import ElementTree as ET

import pytest

from fenceline.applications import container, ledger
from fenceline.applications.seeding import agent_parameters, seed_daemon
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import load_topology
from tests.checks import assert_shell
from tests.clocks import WAIT_TIMEOUT_S

OCFS2, GFS2 = load_topology("kvm-ocfs2"), load_topology("gfs2-iscsi")


def seeded(topology, service):
    seed = SeedDisk()
    seed_daemon(seed, topology, service)
    return seed.files


def test_only_container_services_get_the_container_files():
    files = seeded(OCFS2, "guest-1")
    assert {
        "/usr/lib/ocf/resource.d/fenceline/container",
        "/usr/lib/fenceline/container.sh",
        "/usr/lib/fenceline/ledger.py",
    } <= set(files)
    other = seeded(GFS2, "farm")
    assert "/usr/lib/fenceline/container.sh" not in other and "/usr/lib/fenceline/ledger.py" in other
    assert not container.is_container(OCFS2.services["images"])
    assert agent_parameters(OCFS2, "guest-2") == {
        "root": "/srv/images/guest-2",
        "port": "8082",
        "sync": "1",
    }


AGENTS = {
    name: seeded(topology, service)[f"/usr/lib/ocf/resource.d/fenceline/{name}"][0]
    for name, topology, service in (("container", OCFS2, "guest-1"), ("ledger", GFS2, "farm"))
}


@pytest.mark.parametrize(
    "text",
    [AGENTS["container"], seeded(OCFS2, "guest-1")["/usr/lib/fenceline/container.sh"][0], AGENTS["ledger"]],
)
def test_scripts_are_valid_shell(text):
    assert_shell(text)


@pytest.mark.parametrize("name", AGENTS)
@pytest.mark.parametrize(("action", "code"), [("meta-data", 0), ("monitor", 7), ("stop", 0), ("nonsense", 3)])
def test_exit_codes_of_a_stopped_resource(name, action, code):
    done = subprocess.run(
        ["sh", "-s", action],
        input=AGENTS[name],
        capture_output=True,
        text=True,
        check=False,
        env={"PATH": "/usr/bin:/bin", "OCF_RESOURCE_INSTANCE": "fenceline-test-of-nothing"},
    )
    assert done.returncode == code
    if action == "meta-data":
        assert ET.fromstring(done.stdout).get("name") == name
    else:
        assert done.stdout == ""


@pytest.mark.integration
def test_ledger_agent_starts_and_stops_the_server(tmp_path):
    text = (
        AGENTS["ledger"]
        .replace("/run/", f"{tmp_path}/")
        .replace("/var/log/", f"{tmp_path}/")
        .replace(ledger.PROGRAM, str(ledger.PROGRAM_SOURCE))
    )
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]

    def run(action):
        return subprocess.run(
            ["sh", "-s", action],
            input=text,
            text=True,
            check=False,
            timeout=WAIT_TIMEOUT_S,
            env={
                "PATH": "/usr/bin:/bin",
                "OCF_RESKEY_file": str(tmp_path / "file"),
                "OCF_RESKEY_port": str(port),
                "OCF_RESKEY_sync": "0",
            },
        ).returncode

    try:
        assert [run("start"), run("monitor"), run("start")] == [0, 0, 0]
        socket.create_connection(("127.0.0.1", port), 2).close()
    finally:
        assert run("stop") == 0
    assert run("monitor") == 7
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port), 2)
