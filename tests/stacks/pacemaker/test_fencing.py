"""Fencing levels, quorum settings and ping nodes in the generated configuration."""

from __future__ import annotations

import pytest

from fenceline.impacts import common_impacts
from fenceline.impacts.survivability import has_quorum, unfenceable_nodes
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.stacks.pacemaker.cib import cib_xml
from fenceline.stacks.pacemaker.corosync import corosync_conf
from tests.model.sample import raw
from tests.model.wrong_values import PDUS, SBD_DISK, fencing, ping, quorum
from tests.stacks.pacemaker.cib_helpers import changed, cib, locations, pairs, primitive
from tests.stacks.pacemaker.corosync_helpers import parsed


def levels(root) -> dict[tuple[str, str], str]:
    return {
        (element.get("target"), element.get("index")): element.get("devices") for element in root.iter("fencing-level")
    }


def test_levels_of_a_bmc_and_two_units():
    root = cib(load_topology("web-iscsi-levels"))
    for node in ("rs-01", "rs-02"):
        assert levels(root)[node, "1"] == f"fence-{node}"
        assert levels(root)[node, "2"] == ",".join(f"fence-{node}-pdu-{unit}-{node[-1]}" for unit in "ab")
    outlet = primitive(root, "fence-rs-02-pdu-b-2")
    settings = pairs(outlet.find("instance_attributes"))
    assert outlet.get("type") == "fence_apc_snmp"
    assert (settings["ip"], settings["port"], settings["pcmk_host_list"]) == ("10.77.4.102", "2", "rs-02")
    assert locations(root, "fence-rs-02-pdu-b-2") == {"rs-02": "-INFINITY"}
    assert pairs(primitive(root, "fence-rs-01"))["pcmk_off_retries"] == "1"
    assert pairs(root.find(".//crm_config"))["priority-fencing-delay"] == "4s"
    assert [child.tag for child in root.find("configuration")] == [
        "crm_config",
        "nodes",
        "resources",
        "constraints",
        "fencing-topology",
        "rsc_defaults",
    ]


def test_two_outlets_of_one_unit_are_two_devices_of_one_level():
    pdus = {"pdu-a": {"outlets": {1: "rs-01", 2: "rs-01", 3: "rs-02", 4: "rs-02"}}}
    root = changed(**fencing([["pdu-a"]], pdus=pdus))
    assert levels(root) == {
        ("rs-01", "1"): "fence-rs-01-pdu-a-1,fence-rs-01-pdu-a-2",
        ("rs-02", "1"): "fence-rs-02-pdu-a-3,fence-rs-02-pdu-a-4",
    }
    assert primitive(root, "fence-rs-01") is None


def test_scsi_fencing_is_one_device_that_provides_unfencing():
    root = changed(fencing__method="scsi")
    device = primitive(root, "fence-scsi")
    parameters = pairs(device.find("instance_attributes"))
    assert device.get("type") == "fence_scsi" and parameters["devices"] == "/dev/fenceline/www"
    assert (parameters["pcmk_host_list"], parameters["pcmk_delay_base"]) == ("rs-01 rs-02", "rs-02:4s")
    assert pairs(device.find("meta_attributes")) == {"provides": "unfencing"}
    assert primitive(root, "fence-rs-01") is None
    behind = changed(**fencing([["ipmi"], ["scsi"]], pdus={}))
    assert levels(behind)["rs-01", "2"] == "fence-scsi"


def test_node_without_disk_access_cannot_fence_by_scsi():
    topology = load_topology("web-iscsi").model_copy(
        update={"fencing": load_topology("web-iscsi").fencing.model_copy(update={"method": "scsi"})}
    )
    assert common_impacts.path_lost(topology, "san-01", frozenset({"rs-01"})).unable_to_fence == {"rs-01"}
    assert common_impacts.machine_lost(topology, "san-01").unfenceable == {"rs-01", "rs-02"}
    assert not common_impacts.path_lost(load_topology("web-iscsi"), "san-01", frozenset({"rs-01"})).unable_to_fence


def test_sbd_as_the_second_level():
    changes = fencing([["ipmi"], ["sbd"]], pdus={}, sbd={"luns": ["sbd"]}, delay={"rs-02": "3s"}, delay_max="2s")
    root = changed(**changes, **SBD_DISK)
    assert levels(root)["rs-01", "2"] == "fence-sbd" and primitive(root, "fence-sbd").get("type") == "external/sbd"
    first = pairs(primitive(root, "fence-rs-02"))
    assert (first["pcmk_delay_base"], first["pcmk_delay_max"]) == ("rs-02:3s", "2s")
    assert not {"pcmk_delay_base", "pcmk_delay_max"} & set(pairs(primitive(root, "fence-sbd"))), "only the first waits"


def test_second_level_covers_a_failed_first_level():
    topology = load_topology("web-iscsi-levels")
    bmc, unit = (common_impacts.fence_device_failed(topology, "rs-01", device) for device in ("ipmi", "pdu-b"))
    assert unfenceable_nodes(topology, bmc) == unfenceable_nodes(topology, unit) == frozenset()
    assert unfenceable_nodes(topology, bmc | unit) == {"rs-01"}
    assert bmc == Impact(dead_devices=frozenset({("rs-01", "ipmi")}))
    assert common_impacts.fence_device_failed(load_topology("web-iscsi"), "rs-01", "ipmi") == Impact(
        unfenceable=frozenset({"rs-01"})
    )


def test_only_sbd_fences_without_the_management_network():
    sbd = parse_topology(raw(**fencing([["ipmi"], ["sbd"]], pdus={}, sbd={"luns": ["sbd"]}), **SBD_DISK), "x")
    for topology, lost in ((load_topology("web-iscsi-levels"), {"rs-01"}), (sbd, set())):
        assert common_impacts.cables_cut(topology, "rs-01", ["management"]).unable_to_fence == lost


def test_quorum_device_settings():
    heuristics = {"mode": "on", "interval": "20s", "commands": {"way-out": "/usr/bin/ping -q -c 1 10.71.4.1"}}
    topology = parse_topology(
        raw(
            **quorum(
                "qdevice",
                tie_breaker="rs-02",
                device_timeout="5s",
                sync_timeout="9s",
                connect_timeout="1s",
                heuristics=heuristics,
            )
        ),
        "x",
    )
    device = parsed(corosync_conf(topology))["quorum"]["device"]
    assert (device["timeout"], device["sync_timeout"], device["net"]["connect_timeout"]) == ("5000", "9000", "1000")
    assert device["net"]["tie_breaker"] == "2" and topology.stack.quorum.sync_timeout == 9.0
    assert device["heuristics"] == {
        "mode": "on",
        "interval": "20000",
        "timeout": "5000",
        "sync_timeout": "15000",
        "exec_way_out": "/usr/bin/ping -q -c 1 10.71.4.1",
    }


def test_votes_tie_breaker_and_last_man_standing():
    topology = parse_topology(
        raw(
            nodes__rs_01__votes=2,
            nodes__rs_03={},
            fencing__delay={},
            stack={
                "kind": "pacemaker",
                "quorum": {
                    "policy": "majority",
                    "auto_tie_breaker": "rs-02",
                    "wait_for_all": True,
                    "last_man_standing": True,
                    "last_man_standing_window": "4s",
                },
            },
        ),
        "x",
    )
    settings = parsed(corosync_conf(topology))
    assert [element.get("quorum_votes") for element in settings["nodelist"]["node"]] == ["2", None, None]
    assert (
        settings["quorum"]["auto_tie_breaker_node"] == "2" and settings["quorum"]["last_man_standing_window"] == "4000"
    )


@pytest.mark.parametrize(
    ("breaker", "votes", "part", "wanted"),
    [
        (None, 1, {"rs-01"}, False),
        ("lowest", 1, {"rs-01"}, True),
        ("lowest", 1, {"rs-02"}, False),
        ("highest", 1, {"rs-02"}, True),
        ("rs-02", 1, {"rs-02"}, True),
        (None, 2, {"rs-01"}, True),
        ("lowest", 2, {"rs-02"}, False),
    ],
)
def test_which_partition_has_quorum(breaker, votes, part, wanted):
    defects = ["one-node-is-quorum"] if votes > 1 else []
    topology = parse_topology(
        raw(
            nodes__rs_01__votes=votes,
            mistakes=defects,
            stack={"kind": "pacemaker", "quorum": {"policy": "majority", "auto_tie_breaker": breaker}},
        ),
        "x",
    )
    assert has_quorum(topology, Impact(), frozenset(part)) is wanted


def test_a_ping_resource_and_its_rule():
    root = changed(**ping(hosts=["client", "san-01"], multiplier=10))
    assert pairs(root.find(".//clone[@id='ping-clone']/primitive/instance_attributes"))["host_list"] == (
        "192.168.98.9 10.71.3.41"
    )
    (rule,) = root.iter("rule")
    assert rule.get("score") == "-INFINITY"
    assert {(element.get("operation"), element.get("value")) for element in rule} == {
        ("not_defined", None),
        ("lt", "10"),
    }
    (rule,) = changed(**ping(rule="prefer")).iter("rule")
    assert rule.get("score-attribute") == "pingd"


def test_services_that_a_lost_ping_node_stops():
    def stopped(**fields):
        topology = parse_topology(raw(**ping(**fields)), "x")
        return topology.stack.stopped_without(topology, {"client"})

    assert stopped() == {"web"} and stopped(rule="prefer") == stopped(hosts=["client", "san-01"]) == frozenset()
    assert stopped(hosts=["client", "san-01"], min_reachable=2) == {"web"}


def test_pdus_need_the_snmp_package():
    assert load_topology("web-iscsi-levels").packages == {"snmp"} and not load_topology("web-iscsi").packages
    assert set(PDUS) == set(load_topology("web-iscsi-levels").fencing.pdus)
    assert "community" in cib_xml(load_topology("web-iscsi-levels"), "pw")
