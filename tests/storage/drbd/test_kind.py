"""DRBD resources: the resource file, the identical disk images and the one-time metadata."""

from __future__ import annotations

import re
import subprocess

import pytest

from fenceline.guest.seed import SeedDisk
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.storage import Mount
from fenceline.storage.drbd import resources as drbd
from fenceline.storage.mounting import mount_of
from tests.checks import assert_shell


def changed(**changes):
    """Return the ledger-drbd topology document with changes to its DRBD resource."""
    document = load_topology("ledger-drbd").model_dump(mode="json", exclude_unset=True)
    document["storage"]["drbd"][0] |= changes
    return document


@pytest.fixture
def ledger():
    return load_topology("ledger-drbd")


def test_device_port_and_network(ledger):
    assert (drbd.device(ledger, "r0"), drbd.port(ledger, "r0"), drbd.network(ledger, "r0")) == (
        "/dev/drbd0",
        7788,
        "storage",
    )
    assert mount_of(ledger, ledger.services["ledger"].filesystem) == Mount("/dev/drbd0", "ext4", "noatime")
    assert drbd.resource_of(ledger, "ledger").name == "r0"
    assert ledger.storage_host("ledger") is None  # it is on the nodes' own disks


def test_the_resource_file():
    text = drbd.resource_file(parse_topology(changed(fencing="dont-care"), "x"), "r0", "abc")
    assert "on node1 { address 10.75.3.11:7788; }" in text and "on node2 { address 10.75.3.12:7788; }" in text
    for line in (
        "protocol C;",
        "timeout 20;",
        "connect-int 3;",
        "ping-int 3;",
        "cram-hmac-alg sha1;",
        'shared-secret "abc";',
        "fencing dont-care;",
        "after-sb-0pri disconnect;",
        "meta-disk internal;",
    ):
        assert line in text
    assert "allow-two-primaries" not in text and "handlers" not in text and "allow-two" not in text


def test_the_resource_file_of_other_settings():
    topology = parse_topology(
        changed(
            protocol="A",
            dual_primary=True,
            shared_secret=False,
            fencing="resource-only",
            resync_rate="10M",
            network="heartbeat",
            after_sb_0pri="discard-zero-changes",
        ),
        "x",
    )
    text = drbd.resource_file(topology, "r0", "abc")
    for line in (
        "protocol A;",
        "allow-two-primaries yes;",
        "c-plan-ahead 0;",
        "resync-rate 10240K;",
        "c-min-rate 0;",
        "fencing resource-only;",
        'fence-peer "/lib/drbd/crm-fence-peer.sh";',
        "10.75.1.11:7788",
        "after-sb-0pri discard-zero-changes;",
    ):
        assert line in text
    assert "secret" not in text
    assert "resync-rate" not in drbd.resource_file(parse_topology(changed(resync_rate=None), "x"), "r0", "abc")


@pytest.mark.parametrize("dual_primary", [True, False])
def test_only_one_of_two_primaries_has_itself_fenced(dual_primary):
    topology = parse_topology(changed(dual_primary=dual_primary, fencing="resource-and-stonith"), "x")
    assert ("--suicide-on-failure-if-primary" in drbd.resource_file(topology, "r0", "abc")) == dual_primary


def test_every_node_gets_the_same_bytes(ledger, tmp_path):
    first, second = (drbd.make_disks(ledger, node, tmp_path)[0] for node in ledger.cluster_nodes)
    assert first != second and first.read_bytes() == second.read_bytes()
    assert first.stat().st_size == 64 * 2**20
    output = subprocess.run(["dumpe2fs", "-h", str(first)], capture_output=True, text=True, check=True).stdout
    blocks, size = (int(re.search(rf"{label}:\s+(\d+)", output)[1]) for label in ("Block count", "Block size"))
    # The file system leaves room for DRBD's metadata.
    assert blocks * size <= 64 * 2**20 - 36 * 1024 - 4096


def test_the_seed_makes_metadata_only_where_there_is_none(ledger):
    seed = SeedDisk()
    drbd.seed_node(ledger, "node1", seed, "abc")
    script = "\n".join(seed.setup)
    assert_shell(script)
    assert script.index("No valid meta") < script.index("create-md")
    assert seed.files["/etc/drbd.d/r0.res"][1] == 0o600  # it holds the secret
    assert drbd.up_commands(ledger) == ["drbdadm up r0"]


class TestClusterFilesystem:
    """gfs2-drbd: made once, by the first node as primary, while the other is connected."""

    @pytest.fixture
    def lines(self):
        topology = load_topology("gfs2-drbd")
        seeds = {node: SeedDisk() for node in topology.cluster_nodes}
        for node, seed in seeds.items():
            drbd.seed_node(topology, node, seed, "abc")
        # This runs before the guest agent and the cluster start, so it does not count as a promotion.
        assert not any(seed.late for seed in seeds.values())
        return [
            seed.setup[next(number for number, line in enumerate(seed.setup) if "blkid" in line) :]
            for seed in seeds.values()
        ]

    def test_only_the_first_node_runs_mkfs(self, lines):
        first, second = ("\n".join(node_lines) for node_lines in lines)
        assert "mkfs.gfs2 -q -O -p lock_dlm -t gfs2-drbd:shared -j 2 -J 8 /dev/drbd0" in first
        assert "mkfs" not in second and "primary" not in second
        assert (
            first.index("Connected")
            < first.index("drbdadm primary")
            < first.index("mkfs")
            < first.index("drbdadm down")
        )

    def test_existing_file_system_is_kept(self, lines):
        for node_lines in lines:
            assert (
                node_lines[0] == "if ! blkid -p -n gfs2 /dev/fenceline/drbd-shared >/dev/null; then drbdadm up shared"
            )
            assert node_lines[-1] == "drbdadm down shared; fi"
            assert_shell("\n".join(node_lines))

    def test_host_runs_no_mkfs(self, tmp_path):
        (disk,) = drbd.make_disks(load_topology("gfs2-drbd"), "gfs-01", tmp_path)
        assert disk.stat().st_size == 128 * 2**20 and disk.stat().st_blocks < 100
