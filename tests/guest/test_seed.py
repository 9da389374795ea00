"""The seed: the contents of a node's second disk."""

from __future__ import annotations

import io
import json
import subprocess
import tarfile

import pytest

from fenceline.guest import common_setup as base
from fenceline.guest.common_setup import create_seed_disk
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import make_key, write_private_key
from fenceline.model.addressing import mac
from fenceline.model.load import load_topology
from fenceline.model.service import Service
from tests.checks import assert_shell


def unpacked(path, inner=False) -> dict[str, tuple[str, int]]:
    """Return the files that every boot unpacks, or with ``inner`` those of the first boot only."""
    with tarfile.open(path) as tar:
        if inner:
            return unpacked_of(tar.extractfile("etc/fenceline/first.tar").read())
    return unpacked_of(path.read_bytes())


def unpacked_of(data: bytes) -> dict[str, tuple[str, int]]:
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        return {
            member.name: (tar.extractfile(member).read().decode(errors="replace"), member.mode)
            for member in tar.getmembers()
        }


def test_files_scripts_and_units(tmp_path):
    seed = SeedDisk()
    seed.add("/etc/x", "ü\n", 0o600)
    seed.setup.append("first")
    seed.late.append("second")
    seed.units.append("ssh.service")
    path = tmp_path / "seed"
    seed.write(path)
    assert path.stat().st_size % 65536 == 0
    contents = unpacked(path)
    assert "etc/x" not in contents and unpacked(path, inner=True) == {"etc/x": ("ü\n", 0o600)}
    assert contents["etc/fenceline/up.sh"][0].endswith("\nfirst\n") and contents["etc/fenceline/up.sh"][1] == 0o755
    assert contents["etc/fenceline/late.sh"] == ("#!/bin/sh\nsecond\n", 0o755)
    assert contents["etc/fenceline/units"][0].split() == ["ssh.service", "fenceline-late.service"]
    assert "ExecStart=/bin/sh -x /etc/fenceline/late.sh" in contents["etc/systemd/system/fenceline-late.service"][0]


def test_only_the_first_boot_writes_files_other_than_fencelines(tmp_path):
    root = tmp_path / "root"
    (root / "etc").mkdir(parents=True)
    seed = SeedDisk()
    for name in ("/etc/corosync.conf", "/etc/fenceline/agent.json", "/usr/lib/fenceline/agent.py"):
        seed.add(name, "as seeded")
    seed.write(tmp_path / "seed")

    def boot():
        subprocess.run(["tar", "-xf", tmp_path / "seed", "-C", root], check=True)
        subprocess.run(["sh", "-e", "etc/fenceline/up.sh"], cwd=root, check=True)
        return {
            path.name: path.read_text()
            for path in root.rglob("*")
            if path.name in ("corosync.conf", "agent.json", "agent.py")
        }

    assert set(boot().values()) == {"as seeded"}
    for path in (root / "etc/corosync.conf", root / "etc/fenceline/agent.json"):
        path.write_text("by hand")
    assert boot() == {"corosync.conf": "by hand", "agent.json": "as seeded", "agent.py": "as seeded"}
    (root / "var/lib/fenceline/seeded").unlink()  # another system disk
    assert set(boot().values()) == {"as seeded"}


def test_no_late_unit_is_started_without_late_commands(tmp_path):
    seed = SeedDisk()
    seed.write(tmp_path / "seed")
    assert "fenceline-late.service" not in unpacked(tmp_path / "seed")["etc/fenceline/units"][0]


def test_a_seed_is_reproducible(tmp_path):
    seed = SeedDisk()
    seed.add("/b", "2")
    seed.add("/a", "1")
    for name in ("one", "two"):
        seed.write(tmp_path / name)
    assert (tmp_path / "one").read_bytes() == (tmp_path / "two").read_bytes()


@pytest.fixture(scope="module")
def keys():
    return make_key(b"a" * 32), make_key(b"b" * 32)


def test_every_node_gets_the_common_files(keys):
    topology = load_topology("web-iscsi")
    seed = create_seed_disk(topology, "rs-02", *keys)
    assert seed.files["/etc/hostname"][0] == "rs-02\n"
    assert seed.files["/root/.ssh/authorized_keys"] == (keys[0].public + "\n", 0o600)
    assert seed.files["/etc/ssh/ssh_host_ed25519_key"] == (keys[1].private, 0o600)
    # the harness's private key stays on the host
    assert keys[0].private not in "".join(text for text, _ in seed.files.values())
    hosts = dict(reversed(line.split()) for line in seed.files["/etc/hosts"][0].splitlines())
    assert hosts == {"localhost": "127.0.0.1", "rs-01": "10.71.1.11", "rs-02": "10.71.1.12", "san-01": "10.71.4.41"}
    assert seed.units == ["ssh.service", "fenceline-agent.service"]


def test_addresses_go_to_the_card_with_the_right_mac(keys):
    topology = load_topology("web-iscsi")
    lines = create_seed_disk(topology, "san-01", *keys).setup
    for name, network, address in (("eth0", "storage", "10.71.3.41/24"), ("eth1", "management", "10.71.4.41/24")):
        assert any(mac(topology, "san-01", network) in line and f"= {name} ]" in line for line in lines)
        assert f"ip addr add {address} brd + dev {name}" in lines
    assert not any("10.71.1." in line for line in lines)
    assert_shell("\n".join(lines))


@pytest.mark.parametrize(
    ("node", "wanted"),
    [
        (
            "rs-01",
            {
                "mountpoints": ["/srv/www"],
                "addresses": ["192.168.98.244"],
                "ports": [80],
                "membership": {"kind": "pacemaker", "self": "rs-01", "nodes": ["rs-01", "rs-02"]},
                "logs": ["/var/log/corosync/corosync.log", "/var/log/pacemaker/pacemaker.log"],
            },
        ),
        ("san-01", {"mountpoints": [], "addresses": [], "ports": [], "membership": None, "logs": []}),
    ],
)
def test_the_agent_configuration_lists_the_watched_resources(keys, node, wanted):
    seed = create_seed_disk(load_topology("web-iscsi"), node, *keys)
    settings = json.loads(seed.files["/etc/fenceline/agent.json"][0])
    settings["logs"] = settings["logs"]["files"]
    assert {key: settings[key] for key in wanted} == wanted


@pytest.mark.parametrize(
    ("applications", "programs"),
    [
        ([{"kind": "daemon", "name": "nginx"}], {"80": ["nginx"]}),
        ([{"kind": "resource", "agent": "systemd:shop", "port": 81, "process": "java"}], {"81": ["java"]}),
        pytest.param([{"kind": "resource", "agent": "systemd:shop", "port": 81}], {}, id="a guessed name"),
        pytest.param(
            [{"kind": "resource", "agent": "systemd:db", "port": 5432, "process": "postgres"}, {"kind": "daemon"}],
            {"80": ["nginx"]},
            id="a database that no client connects to",
        ),
    ],
)
def test_the_agent_may_disregard_other_programs_only_on_the_clients_port(applications, programs):
    group = [{"kind": "vip", "address": "192.168.98.244"}, *applications]
    assert base._programs_by_port([Service.model_validate({"group": group})]) == programs


def test_a_failing_line_of_rc_local_is_reported(monkeypatch, tmp_path):
    failed = tmp_path / "failed"
    monkeypatch.setattr(base, "_RC_LOCAL_HEADER", base._RC_LOCAL_HEADER.replace(base._RC_FAILED, str(failed)))
    seed = SeedDisk()
    base.add_rc_local(
        seed,
        [
            "no-such-program -x",
            "(sleep 0.01",
            "  (exit 3); true) >/dev/null 2>&1 &",
            "true || false",
            "[ ! -e / ] || if false; then false; fi",
            "until true; do false; done",
            "sleep 9 & kill $!",
            "false || true",
            "(exit 108)",
            "wait",
            "i=0; ((i++))",
            "for i in 1 2; do pgrep no-such-process; [ -e /no-such-file ]; done",
            "grep x /no-such-file",
            "true",
        ],
    )
    script, _ = seed.files["/etc/fenceline/rc.local"]
    subprocess.run(["bash", "-c", script], check=True, capture_output=True, timeout=20)
    assert failed.read_text().splitlines() == [
        "no-such-program -x: exit status 127",
        "( exit 3 ): exit status 3",
        "grep x /no-such-file: exit status 2",
    ]


def test_a_persistent_journal_survives_reboots(keys):
    topology = load_topology("web-iscsi")
    config_path = "/etc/systemd/journald.conf.d/persistent.conf"
    assert config_path not in create_seed_disk(topology, "rs-01", *keys).files
    seed = create_seed_disk(topology.model_copy(update={"journal": "persistent"}), "rs-01", *keys)
    assert "Storage=persistent" in seed.files[config_path][0] and seed.units[-1] == "systemd-journal-flush.service"


def test_a_private_key_is_readable_only_by_its_owner(keys, tmp_path):
    path = tmp_path / "id"
    write_private_key(keys[0], path)
    assert path.stat().st_mode & 0o777 == 0o600
    public = subprocess.run(["ssh-keygen", "-y", "-f", str(path)], capture_output=True, text=True, check=True).stdout
    assert public.split()[:2] == keys[0].public.split()[:2]


def test_a_key_depends_only_on_its_secret():
    assert make_key(b"a" * 32) == make_key(b"a" * 32) != make_key(b"b" * 32)


@pytest.mark.parametrize(("state", "calls"), [(0, "start corosync\n"), (1, "")])
def test_a_boot_starts_a_unit_only_while_it_is_enabled(state, calls):
    systemctl = f'systemctl() {{ [ "$1" = -q ] && return {state}; echo "$@"; }}'
    assert subprocess.check_output(["sh", "-c", f"{systemctl}; {SeedDisk().enable('corosync')}"], text=True) == calls
