"""The secrets, folder and machine specifications of a cluster."""

from __future__ import annotations

import contextlib
import tarfile
from types import SimpleNamespace

import pytest

from fenceline.bring_up.builder import MachinePlan, Secrets, make_folder
from fenceline.journal.journal import Journal, open_entries
from fenceline.model.load import load_topology


@pytest.fixture
def plan(tmp_path):
    seeded = []
    stack = SimpleNamespace(
        seed_member=lambda node, seed: seeded.append(("member", node)),
        seed_helper=lambda node, seed: seeded.append(("helper", node)),
    )
    fabric = SimpleNamespace(
        mac=lambda node, network: f"mac-{node}-{network}",
        bridge=lambda network: f"br-{network}",
        tap=lambda node, network: f"tap-{node}-{network}",
    )
    driver = SimpleNamespace(boot_time=4.0, configure_guest=lambda seed: seed.setup.append("the driver's own"))
    topology = load_topology("web-iscsi")
    images = {node: SimpleNamespace(rootfs=tmp_path / node, boots_itself=False) for node in topology.nodes}
    machine_plan = MachinePlan(
        topology, Secrets(bytes(32)), images, fabric, stack, driver, tmp_path, tmp_path / "consoles"
    )
    return SimpleNamespace(plan=machine_plan, seeded=seeded)


def test_all_secrets_derive_from_one():
    assert Secrets(b"one") == Secrets(b"one")
    first, other = Secrets(b"one"), Secrets(b"other")
    assert {first.key, first.host_key, first.bmc_password, first.storage}.isdisjoint(
        {other.key, other.host_key, other.bmc_password, other.storage}
    )
    assert first.key != first.host_key


def test_every_machine_has_its_interfaces_seed_and_disks(plan):
    specs = {spec.name: spec for spec in plan.plan.specs()}
    assert list(specs) == list(plan.plan.topology.nodes)
    assert [path.name for path in specs["san-01"].disks] == ["lun-www.raw"] and specs["rs-01"].disks == ()
    assert {nic.network for nic in specs["rs-01"].nics} == set(plan.plan.topology.networks)
    assert specs["rs-01"].console.name == "rs-01.log" and specs["rs-02"].image.rootfs.name == "rs-02"
    assert plan.seeded == [("member", "rs-01"), ("member", "rs-02"), ("helper", "san-01")]


@pytest.mark.parametrize(("driver_s", "boot_s"), [(4.0, 30.0), (90.0, 90.0)])
def test_the_default_hardware_does_not_speed_up_a_driver_that_boots_slowly(plan, driver_s, boot_s):
    plan.plan.driver.boot_time = driver_s
    assert next(plan.plan.specs()).boot_time == boot_s


def test_every_plug_in_contributes_to_the_seed(plan):
    spec = next(plan.plan.specs())
    with (
        tarfile.open(spec.seed_disk) as archive,
        tarfile.open(fileobj=archive.extractfile("etc/fenceline/first.tar")) as first,
    ):
        names = {*archive.getnames(), *first.getnames()}
    assert {"usr/sbin/fence_fenceline", "etc/fenceline/bmcs.json"} <= names
    assert {"etc/hostname", "etc/fenceline/agent.json", "etc/iscsi/initiatorname.iscsi"} <= names


def test_the_folder_is_journalled_and_removed_with_the_cluster(tmp_path):
    journal = Journal(tmp_path / "journal.jsonl")
    with contextlib.ExitStack() as undo:
        folder = make_folder(load_topology("web-iscsi"), "0badcafe-test", journal, Secrets(bytes(32)), undo)
        assert (folder / "id_ed25519").stat().st_mode & 0o777 == 0o600
        assert [entry.kind for entry in open_entries(journal.path)] == ["folder"]
    assert not folder.exists() and open_entries(journal.path) == []
