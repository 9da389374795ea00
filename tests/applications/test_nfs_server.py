"""The NFS server as an application: its resources in the CIB, and the seeds of its nodes and its client."""

from xml.etree import ElementTree as ET

import pytest

from fenceline.applications import nfs_server
from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.guest.common_setup import _log_patterns
from fenceline.guest.seed import SeedDisk
from fenceline.impacts.survivability import exemption_reason
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.setting_paths import merged
from fenceline.observe.targets import all_targets
from fenceline.stacks.capabilities import capabilities_of
from fenceline.stacks.pacemaker.cib import cib_xml
from fenceline.storage.disks import initial_content

TOPOLOGY = load_topology("ha-nfs")


def changed(**changes):
    return parse_topology(merged(TOPOLOGY.model_dump(mode="json", exclude_unset=True), changes), "a test")


def primitives(topology):
    """Return {id: (agent, parameters)} for the resources of the group, in order."""
    root = ET.fromstring(cib_xml(topology, "secret"))
    return {
        primitive.get("id"): (
            primitive.get("type"),
            {pair.get("name"): pair.get("value") for pair in primitive.findall("instance_attributes/nvpair")},
        )
        for primitive in root.findall("configuration/resources/group/primitive")
    }


def test_vip_starts_last():
    assert [(name, agent) for name, (agent, _) in primitives(TOPOLOGY).items()] == [
        ("nfs-filesystem", "Filesystem"),
        ("nfs-daemon", "nfsserver"),
        ("nfs-export", "exportfs"),
        ("nfs-vip", "IPaddr2"),
    ]


def test_server_state_is_on_the_shared_disk():
    agent = primitives(TOPOLOGY)["nfs-daemon"][1]
    assert agent["nfs_shared_infodir"] == "/srv/nfs/nfsinfo"
    assert agent["nfs_server_scope"] == "nfs"  # the same on both nodes


@pytest.mark.parametrize(("sync", "option"), [(True, "sync"), (False, "async")])
def test_export_parameters(sync, option):
    group = TOPOLOGY.model_dump(mode="json", exclude_unset=True)["services"]["nfs"]["group"]
    group[2] = {"kind": "export", "sync": sync, "fsid": 7}
    agent = primitives(changed(services={"nfs": {"group": group}}))["nfs-export"][1]
    assert (agent["directory"], agent["fsid"], agent["clientspec"]) == ("/srv/nfs/export", "7", "192.168.72.0/24")
    assert option in agent["options"].split(",")


def test_the_new_disk_has_the_folder_that_is_exported(tmp_path):
    assert initial_content(TOPOLOGY, "data", tmp_path)["export"] is None
    assert "export" not in initial_content(load_topology("web-iscsi"), "www", tmp_path)


def test_the_client_mounts_the_address_and_keeps_a_ledger_there():
    seed = SeedDisk()
    nfs_server.seed_client(TOPOLOGY, "app-01", seed)
    mount, ledger, lock_holder = seed.late
    assert "lock_holder.py nfs /mnt/nfs;" in lock_holder and "/usr/lib/fenceline/lock_holder.py" in seed.files
    assert "vers=4.2,hard,timeo=10,retrans=2,noatime,retry=0 192.168.72.244:/srv/nfs/export /mnt/nfs" in mount
    assert "/mnt/nfs/ledger.txt 80 " in ledger
    soft = SeedDisk()
    nfs_server.seed_client(changed(services={"nfs": {"client": {"hard": False}}}), "app-01", soft)
    assert ",soft," in soft.late[0]
    non_client = SeedDisk()
    nfs_server.seed_client(TOPOLOGY, "san-01", non_client)
    assert (non_client.late, non_client.files) == ([], {})


def test_only_the_clients_agent_reports_locks():
    assert [node for node in TOPOLOGY.nodes if "nfs.lock" in _log_patterns(TOPOLOGY, node)] == ["app-01"]


def test_probes_go_to_the_client_not_the_vip():
    assert [target.endpoint for target in all_targets(TOPOLOGY)["nfs"]] == [("192.168.72.71", 80)]
    assert TOPOLOGY.services["nfs"].daemon.port == 2049
    assert [target.endpoint for target in all_targets(load_topology("web-iscsi"))["web"]] == [("192.168.98.244", 80)]
    assert "client" in capabilities_of(TOPOLOGY) and "client" not in capabilities_of(load_topology("web-iscsi"))


def test_service_is_exempt_while_its_client_is_lost():
    assert exemption_reason(TOPOLOGY, "nfs", Impact(lost=frozenset({"app-01"}))) == "no client (app-01) is left"


def test_service_stop_fault_rejects_kernel_threads():
    class Cluster:
        topology = TOPOLOGY

    with pytest.raises(FaultError, match="kernel threads"):
        make_fault("service-hang", node="nfs-01", service="nfs").inject(Cluster)
