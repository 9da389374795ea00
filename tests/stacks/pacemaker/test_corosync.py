"""The generated corosync.conf."""

from __future__ import annotations

import pytest

from fenceline.model.load import load_topology, parse_topology
from fenceline.stacks.pacemaker.corosync import corosync_conf
from tests.model.sample import raw
from tests.stacks.pacemaker.corosync_helpers import parsed


def conf(**stack) -> dict:
    settings = {"kind": "pacemaker", "quorum": {"policy": "two_node"}, **stack}
    return parsed(corosync_conf(parse_topology(raw(stack=settings), "x")))


def test_two_nodes(web):
    settings = parsed(corosync_conf(web))
    assert settings["totem"] == {
        "version": "2",
        "cluster_name": "web-iscsi",
        "transport": "knet",
        "token": "1000",
        "token_coefficient": "0",
        "crypto_cipher": "aes256",
        "crypto_hash": "sha256",
        "interface": [{"linknumber": "0"}],
    }
    assert settings["nodelist"]["node"] == [
        {"name": "rs-01", "nodeid": "1", "ring0_addr": "10.71.1.11"},
        {"name": "rs-02", "nodeid": "2", "ring0_addr": "10.71.1.12"},
    ]
    assert settings["quorum"] == {"provider": "corosync_votequorum", "two_node": "1", "wait_for_all": "1"}


def test_majority_and_two_links():
    settings = parsed(corosync_conf(load_topology("web-iscsi-3")))
    assert settings["totem"]["link_mode"] == "passive"
    assert [interface["linknumber"] for interface in settings["totem"]["interface"]] == ["0", "1"]
    assert settings["nodelist"]["node"][2] == {
        "name": "node3",
        "nodeid": "3",
        "ring0_addr": "10.72.1.13",
        "ring1_addr": "10.72.2.13",
    }
    assert settings["quorum"] == {"provider": "corosync_votequorum", "wait_for_all": "0"}


def test_a_quorum_device():
    settings = parsed(corosync_conf(load_topology("web-iscsi-qdevice")))["quorum"]
    assert "two_node" not in settings and settings["wait_for_all"] == "0"
    assert settings["device"]["model"] == "net" and settings["device"]["votes"] == "1"
    assert settings["device"]["net"]["host"] == "10.73.4.51"
    assert settings["device"]["net"]["algorithm"] == "ffsplit"


def test_lms_device_has_one_vote_less_than_the_nodes():
    topology = parse_topology(
        raw(
            nodes={"a": {}, "b": {}, "c": {}, "san-01": {"role": "storage"}, "q": {"role": "quorum-device"}},
            fencing={},
            services={},
            stack={"kind": "pacemaker", "quorum": {"policy": "qdevice", "device": "q", "algorithm": "lms"}},
        ),
        "x",
    )
    assert parsed(corosync_conf(topology))["quorum"]["device"]["votes"] == "2"


@pytest.mark.parametrize(("wanted", "expected"), [(True, "1"), (False, "0")])
def test_wait_for_all_is_always_explicit(wanted, expected):
    assert conf(quorum={"policy": "two_node", "wait_for_all": wanted})["quorum"]["wait_for_all"] == expected


def test_timeouts_and_encryption():
    settings = conf(token="1500ms", consensus="2s", join="500ms", secauth=False)["totem"]
    assert (settings["token"], settings["consensus"], settings["join"]) == ("1500", "2000", "500")
    assert not {"crypto_cipher", "crypto_hash"} & set(settings)
    assert not {"consensus", "join"} & set(conf()["totem"])


def test_any_setting_is_passed_through():
    topology = raw()
    topology["stack"]["corosync"] = {"totem.config_version": 1, "totem.interface.knet_ping_interval": 50, "a.b.c": "d"}
    conf = parsed(corosync_conf(parse_topology(topology, "x"), {"totem.config_version": "2", "totem.token": "8000"}))
    assert (conf["totem"]["config_version"], conf["totem"]["token"], conf["a"]) == ("2", "8000", {"b": {"c": "d"}})
    assert {interface["knet_ping_interval"] for interface in conf["totem"]["interface"]} == {"50"}
