"""Constraints between services, and conflicts between services on one node."""

from __future__ import annotations

import pytest

from fenceline.model.load import TopologyError, load_topology, parse_topology
from fenceline.model.setting_paths import merged

BASE = load_topology("services-3").model_dump(mode="json", exclude_unset=True)


def parsed(**services):
    return parse_topology(merged(BASE, {"services": services}), "x")


def test_valid_constraints_are_accepted():
    topology = parsed(app={"after": ["web"], "colocated_with": ["web"], "recovery": "restart-disable"})
    assert topology.services["app"].after == ("web",)
    assert topology.services["web"].recovery == "restart"


@pytest.mark.parametrize(
    ("services", "words"),
    [
        ({"app": {"after": ["mail"]}}, r"services\.app\.after: there is no service 'mail'; there are web, app"),
        ({"app": {"apart_from": ["app"]}}, r"services\.app\.apart_from: a service cannot refer to itself"),
        ({"app": {"after": ["web"]}, "web": {"after": ["app"]}}, r"web\.after: forms a cycle: web - app - web"),
        ({"app": {"colocated_with": ["web"]}, "web": {"colocated_with": ["app"]}}, r"colocated_with: forms a cycle"),
        ({"app": {"colocated_with": ["web"], "apart_from": ["web"]}}, "'web' is also in colocated_with"),
        ({"app": {"recovery": "hope"}}, r"services\.app\.recovery: must be one of"),
        (
            {
                "app": {
                    "group": [
                        {"kind": "vip", "address": "192.168.77.201"},
                        {"kind": "daemon", "name": "nginx", "document_root": "/srv/app"},
                    ]
                }
            },
            r"group\.1\.port: 80 is already used by web",
        ),
        (
            {
                name: {
                    "group": [
                        {"kind": "vip", "address": f"192.168.77.{number}"},
                        {"kind": "daemon", "name": "nginx", "port": port, "document_root": "/srv", "agent": agent},
                    ]
                }
                for name, number, port, agent in (("web", 200, 80, "lsb:nginx"), ("app", 201, 81, "systemd:nginx"))
            },
            r"systemd:nginx and web's lsb:nginx would be the same nginx",
        ),
    ],
)
def test_invalid_constraints_and_conflicts_are_refused(services, words):
    with pytest.raises(TopologyError, match=words):
        parsed(**services)


def test_services_that_never_share_a_node_may_use_the_same_port():
    group = [{"kind": "vip", "address": "192.168.77.201"}, {"kind": "daemon", "name": "nginx", "document_root": "/srv"}]
    parsed(app={"group": group, "apart_from": ["web"]})
    parsed(
        app={"group": group, "domain": {"nodes": ["node3"], "restricted": True}},
        web={"domain": {"nodes": ["node1", "node2"], "restricted": True}},
    )


@pytest.mark.parametrize("field", [{"after": ["web"]}, {"recovery": "relocate"}])
def test_constraints_need_pacemaker(field):
    raw = load_topology("web-nfs-heartbeat").model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"] |= field
    with pytest.raises(TopologyError, match="for the stack pacemaker"):
        parse_topology(raw, "x")
