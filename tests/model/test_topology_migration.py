"""A topology that 1.0 saved describes the same cluster today."""

from pathlib import Path

import pytest
import yaml

from fenceline.model.hardware import Hardware
from fenceline.model.load import TopologyError, dump_topology, load_topology, parse_topology, read_topology_file
from fenceline.model.topology_migration import is_topology_of_1_0, topology_from_1_0
from fenceline.stacks.keepalived.config import haproxy_cfg, keepalived_conf


def saved(name):
    return read_topology_file(Path(__file__).with_name("saved_by_1_0") / f"{name}.yaml")


def converted(raw):
    return parse_topology(topology_from_1_0(raw), "topology.yaml")


def test_only_a_topology_of_1_0_is_taken_for_one():
    assert is_topology_of_1_0(saved("web-iscsi"))
    today = load_topology("web-iscsi").model_copy(update={"cpu_cost": "free"})
    assert not is_topology_of_1_0(yaml.safe_load(dump_topology(today)))


def test_hardware_fencing_and_iscsi_keep_their_times():
    topology = converted(saved("web-iscsi"))
    assert topology.timing == Hardware(boot_s=0, cut_s=0, cpu_cost="free")
    assert topology.hardware_text == "virtual-machine with cpu_cost free"
    assert topology.fencing.power_wait == 0
    assert (topology.storage.iscsi.login_timeout, topology.storage.iscsi.login_retries) == (3, 30)


def test_keepalived_and_haproxy_keep_their_settings():
    topology = converted(saved("haproxy-keepalived"))
    assert "vrrp_garp_master_delay 1" in keepalived_conf(topology, topology.cluster_nodes[0])
    assert "timeout connect 500ms" in haproxy_cfg(topology, *next(iter(topology.services.items())))


def test_a_safety_margin_that_1_0_allowed_still_opens():
    raw = saved("pgsql-patroni")
    assert not converted(raw).mistakes
    raw["stack"]["safety_margin"] = "18s"
    with pytest.raises(TopologyError, match="safety_margin"):
        parse_topology(raw, "topology.yaml")
    assert converted(raw).mistakes == ("no-watchdog",)


def test_an_own_disk_image_opens_and_is_named():
    raw = saved("web-iscsi") | {"guest": {"debs": [], "image": "/srv/own.qcow2"}}
    assert "/srv/own.qcow2" in converted(raw).not_tested[0]
    assert raw["guest"]["image"] == "/srv/own.qcow2"
