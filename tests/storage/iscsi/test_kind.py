"""iSCSI: the target and the initiator agree, and the disk images get their file systems."""

from __future__ import annotations

import re
import subprocess
from types import SimpleNamespace

import pytest

from fenceline.core.errors import HostError
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import load_topology, parse_topology
from fenceline.storage.iscsi import clustered_lvm
from fenceline.storage.iscsi import target as iscsi
from fenceline.storage.iscsi.kind import IscsiKind
from fenceline.storage.mounting import mount_of
from tests.checks import assert_shell
from tests.model.sample import raw


@pytest.fixture
def two_luns():
    return parse_topology(
        raw(storage__iscsi__luns=[{"name": "www", "size": "16M"}, {"name": "raw", "size": "8M", "filesystem": None}]),
        "x",
    )


@pytest.fixture
def target(two_luns):
    seed = SeedDisk()
    iscsi.seed_target(two_luns, seed)
    return "\n".join(seed.setup)


@pytest.fixture
def initiator(two_luns):
    seed = SeedDisk()
    iscsi.seed_initiator(two_luns, "rs-01", seed)
    return seed


def test_names_and_portal(web):
    assert iscsi.target_name(web) == "iqn.2026-01.io.fenceline:web-iscsi"
    assert iscsi.initiator_name(web, "rs-01") == "iqn.2026-01.io.fenceline:web-iscsi:rs-01"
    assert iscsi.initiator_name(web, "rs-01") != iscsi.initiator_name(web, "rs-02")
    assert iscsi.portals(web) == ["10.71.3.41:3260"]


def test_the_target_exports_every_lun_on_a_disk_of_its_own(two_luns, target):
    assert re.findall(r"D=/dev/ubd(\w);.*D=/dev/vd(\w)", target) == [("c", "c"), ("d", "d")]
    assert re.findall(r"ln -s \S+/(\w+) \$G/lun/lun_(\d)/", target) == [("www", "0"), ("raw", "1")]
    assert re.findall(r"vpd_unit_serial", target) == ["vpd_unit_serial"] * 2
    assert f"iscsi/{iscsi.target_name(two_luns)}/tpgt_1" in target
    assert f"np/{iscsi.portals(two_luns)[0]}" in target
    # Regression: the last ext4 commit was lost when the target lost power.
    assert target.count("/attrib/emulate_fua_write") == target.count("echo 0 > ") == 2
    assert target.endswith("echo 1 > $G/enable")  # last, so that no initiator logs in to a partial target


def test_the_initiator_asks_for_what_the_target_offers(two_luns, initiator):
    path = f"/etc/iscsi/nodes/{iscsi.target_name(two_luns)}/10.71.3.41,3260,1/default"
    record = dict(line.split(" = ") for line in initiator.files[path][0].splitlines() if " = " in line)
    assert record["node.name"] == iscsi.target_name(two_luns)
    assert (record["node.conn[0].address"], record["node.conn[0].port"]) == ("10.71.3.41", "3260")
    assert record["node.startup"] == "automatic" and initiator.enable("iscsid", "open-iscsi") in initiator.late
    assert initiator.files["/etc/iscsi/initiatorname.iscsi"] == (
        "InitiatorName=iqn.2026-01.io.fenceline:web-iscsi:rs-01\n",
        0o600,
    )
    late = "\n".join(initiator.late)
    rules = initiator.files["/etc/udev/rules.d/99-fenceline.rules"][0]
    assert re.findall(r'fe000(\d).*"fenceline/(\w+)"', rules) == [("0", "www"), ("1", "raw")]
    assert re.findall(r"/dev/fenceline/(\w+)", late) == ["www", "raw"]


def test_timeouts_come_from_the_topology():
    topology = parse_topology(
        raw(
            storage__iscsi__replacement_timeout="7s",
            storage__iscsi__noop_interval="3s",
            storage__iscsi__noop_timeout="4s",
        ),
        "x",
    )
    seed = SeedDisk()
    iscsi.seed_initiator(topology, "rs-01", seed)
    record = next(text for path, (text, _) in seed.files.items() if path.endswith("/default"))
    for line in (
        "node.session.timeo.replacement_timeout = 7",
        "node.conn[0].timeo.noop_out_interval = 3",
        "node.conn[0].timeo.noop_out_timeout = 4",
    ):
        assert line in record.splitlines()


def test_the_scripts_are_shell(target, initiator):
    for text in (target, "\n".join(initiator.setup), "\n".join(initiator.late)):
        assert_shell(text)


def test_disks_are_made_with_their_file_system(two_luns, tmp_path):
    disks = iscsi.make_disks(two_luns, tmp_path)
    assert [path.stat().st_size for path in disks] == [16 * 2**20, 8 * 2**20]
    output = subprocess.run(
        ["debugfs", "-R", "cat /index.html", str(disks[0])], capture_output=True, text=True, check=True
    ).stdout
    assert output == "web-iscsi: www\n"
    assert subprocess.run(["e2fsck", "-fn", str(disks[0])], capture_output=True, check=False).returncode == 0
    assert disks[1].read_bytes() == bytes(8 * 2**20)  # without file system it is empty


def test_a_disk_too_small_for_its_file_system(tmp_path):
    topology = parse_topology(raw(storage__iscsi__luns__0__size="16K"), "x")
    with pytest.raises(HostError, match=r"mkfs.ext4 .*www.* failed: \S"):
        iscsi.make_disks(topology, tmp_path)


@pytest.mark.parametrize(
    ("filesystem", "command"),
    [
        ("gfs2", "mkfs.gfs2 -q -O -p lock_dlm -t gfs2-iscsi:shared -j 2 -J 8 /dev/mapper/fl-shared"),
        ("ocfs2", "mkfs.ocfs2 -q -x -F --cluster-stack=pcmk --cluster-name=gfs2-iscsi -N 2 "),
    ],
)
def test_target_creates_a_cluster_file_system_once_before_exporting_it(filesystem, command, tmp_path):
    document = load_topology("gfs2-iscsi").model_dump(mode="json", exclude_unset=True)
    document["storage"]["iscsi"]["luns"][0]["filesystem"] = filesystem
    topology = parse_topology(document, "x")
    seed = SeedDisk()
    iscsi.seed_target(topology, seed)
    (line,) = [number for number, text in enumerate(seed.setup) if command in text]
    assert seed.setup[line].startswith("! cmp -s -n 131072 /dev/mapper/fl-shared /dev/zero || mkfs")
    assert line < next(number for number, text in enumerate(seed.setup) if "/enable" in text)
    (disk,) = iscsi.make_disks(topology, tmp_path)
    assert disk.stat().st_size == 128 * 2**20 and disk.read_bytes().count(0) == 128 * 2**20


@pytest.fixture
def clustered():
    document = load_topology("gfs2-iscsi").model_dump(mode="json", exclude_unset=True)
    document["storage"]["iscsi"]["luns"][0]["clustered_lvm"] = True
    return parse_topology(document, "x")


def test_target_creates_a_shared_volume_group_with_dlm_metadata(clustered):
    seed = SeedDisk()
    iscsi.seed_target(clustered, seed)
    (line,) = [text for text in seed.setup if "vgcreate" in text]
    assert any(text.startswith("L=") and "/dev/mapper/" in text for text in seed.setup)
    assert line.startswith("if cmp -s -n 131072 /dev/mapper/fl-shared /dev/zero; then pvcreate")
    assert line.index("mkfs.gfs2") < line.index("vgchange $L -q -an") < line.index("vgcfgrestore")
    assert_shell(line)
    edit = re.search(r"sed -i '(.*)' /run/vg-shared.txt", line)[1]
    # as vgcfgbackup of LVM 2.03.16 writes it
    text = (
        'vg-shared {\n\tid = "x"\n\tformat = "lvm2"\t\t\t# informational\n\tlogical_volumes {\n\t\tshared {\n'
        '\t\t\tcreation_host = "san-01"\n'
    )
    changed = subprocess.run(["sed", edit], input=text, text=True, capture_output=True, check=True).stdout.splitlines()
    assert changed[3:5] == ['\tlock_type = "dlm"', '\tlock_args = "1.0.0:gfs2-iscsi"']
    assert changed[-1] == '\t\t\tlock_args = "dlm"'


def test_clustered_lvm_mounts_the_logical_volume(clustered):
    assert mount_of(clustered, clustered.services["farm"].filesystem).device == "/dev/vg-shared/shared"
    seed = SeedDisk()
    clustered_lvm.seed_node(clustered, seed)
    assert any("use_lvmlockd = 1" in line for line in seed.first_boot)
    # A link to a single device would be removed for good when libdlm removes its lockspace.
    seed = SeedDisk()
    clustered_lvm.seed_node(load_topology("gfs2-iscsi"), seed)
    assert not seed.setup


@pytest.mark.parametrize("is_attached", [False, True])
def test_a_member_without_a_session_is_no_standby(two_luns, is_attached):
    logged_in = {"rs-01"}
    cluster = SimpleNamespace(
        topology=two_luns.model_copy(update={"attached": is_attached}),
        has_storage_everywhere=False,
        session=lambda node: SimpleNamespace(run=lambda *_, **__: SimpleNamespace(ok=node in logged_in)),
    )
    problems = ["rs-02 has no iSCSI session, so it cannot take over"]
    assert IscsiKind().health_problems(cluster) == ([] if is_attached else problems)  # it may log in on demand
    logged_in.add("rs-02")
    assert IscsiKind().health_problems(cluster) == []
    logged_in.remove("rs-02")
    assert IscsiKind().health_problems(cluster) == problems
