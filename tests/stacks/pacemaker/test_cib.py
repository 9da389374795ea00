"""The generated CIB. The guest image's crm_verify 2.1.5 accepts the CIB of every shipped topology."""

from __future__ import annotations

import pytest

from fenceline.model.load import TOPOLOGY_DIR, load_topology, load_with_overrides, parse_topology
from fenceline.model.service import Daemon
from tests.stacks.pacemaker.cib_helpers import changed, cib, locations, pairs, primitive

PACEMAKER = [
    path.stem for path in sorted(TOPOLOGY_DIR.glob("*.yaml")) if load_topology(path.stem).stack.kind == "pacemaker"
]


@pytest.mark.parametrize("name", PACEMAKER)
def test_ids_are_unique_and_references_resolve(name):
    topology = load_topology(name)
    root = cib(topology)
    ids = [element.get("id") for element in root.iter() if element.get("id") and element.tag != "node"]
    assert len(ids) == len(set(ids))
    resources = {element.get("id") for element in root.find("configuration/resources").iter()}
    for location in root.iter("rsc_location"):
        assert location.get("rsc") in resources
        assert location.get("node") in topology.service_nodes or location.find("rule/expression") is not None
    for constraint in (*root.iter("rsc_order"), *root.iter("rsc_colocation")):
        assert {constraint.get(key) for key in ("first", "then", "rsc", "with-rsc")} - {None} <= resources


def test_header_suits_pacemaker_2_1_5(web):
    root = cib(web)
    assert root.get("validate-with") == "pacemaker-3.9" and root.get("crm_feature_set") == "3.16.1"
    assert [child.tag for child in root] == ["configuration", "status"]
    assert [child.tag for child in root.find("configuration")] == [
        "crm_config",
        "nodes",
        "resources",
        "constraints",
        "rsc_defaults",
    ]
    assert [(node.get("id"), node.get("uname")) for node in root.iter("node")] == [("1", "rs-01"), ("2", "rs-02")]


def test_properties():
    values = pairs(
        changed(
            stack={
                "kind": "pacemaker",
                "dc_deadtime": "500ms",
                "start_failure_is_fatal": False,
                "quorum": {"policy": "two_node", "without_quorum": "freeze"},
            },
            fencing={"action": "off", "timeout": "90s"},
        ).find("configuration/crm_config")
    )
    assert {
        "cluster-name": "web-iscsi",
        "dc-deadtime": "500ms",
        "stonith-enabled": "true",
        "stonith-action": "off",
        "stonith-timeout": "90s",
        "no-quorum-policy": "freeze",
        "start-failure-is-fatal": "false",
    }.items() <= values.items()


def test_each_node_has_a_fence_device_that_is_banned_from_it(web):
    root = cib(web)
    for node, address, delay in (("rs-01", "10.71.4.111", None), ("rs-02", "10.71.4.112", "rs-02:4s")):
        device = primitive(root, f"fence-{node}")
        assert (device.get("class"), device.get("type")) == ("stonith", "fence_ipmilan")
        values = pairs(device.find("instance_attributes"))
        assert values["ip"] == address and values["pcmk_host_list"] == node and values["password"] == 's3<&"cret'
        assert values["lanplus"] == "1" and values.get("pcmk_delay_base") == delay
        assert locations(root, f"fence-{node}") == {node: "-INFINITY"}
        assert device.findall("operations/op") == []


@pytest.mark.parametrize(("name", "unprobed"), [("web-iscsi-3", 0), ("web-16", 16)])
def test_large_clusters_do_not_probe_fence_devices(name, unprobed):
    never = cib(load_topology(name)).findall(".//rsc_location[@resource-discovery='never']")
    assert [(element.get("rsc")[:6], element.find("rule").get("score")) for element in never] == [
        ("fence-", "0")
    ] * unprobed


def test_fence_device_with_a_monitor():
    (operation,) = primitive(changed(fencing={"monitor_interval": "10s"}), "fence-rs-01").findall("operations/op")
    assert (operation.get("name"), operation.get("interval")) == ("monitor", "10s")


def test_no_fence_devices_without_fencing():
    root = changed(fencing={"method": "none"})
    assert pairs(root.find("configuration/crm_config"))["stonith-enabled"] == "false"
    assert not [element for element in root.iter("primitive") if element.get("class") == "stonith"]


def test_group_keeps_its_order():
    root = changed()
    assert [element.get("id") for element in root.find(".//group[@id='web']").findall("primitive")] == [
        "web-filesystem",
        "web-vip",
        "web-daemon",
    ]
    disk = primitive(root, "web-filesystem")
    assert (disk.get("class"), disk.get("provider"), disk.get("type")) == ("ocf", "heartbeat", "Filesystem")
    values = pairs(disk.find("instance_attributes"))
    assert (values["device"], values["directory"], values["fstype"]) == ("/dev/fenceline/www", "/srv/www", "ext4")
    assert pairs(disk.find("operations/op[@name='monitor']")) == {"OCF_CHECK_LEVEL": "20"}
    assert pairs(primitive(root, "web-vip").find("instance_attributes")) == {
        "ip": "192.168.98.244",
        "cidr_netmask": "24",
    }
    assert {op.get("name"): op.get("interval") for op in primitive(root, "web-daemon").iter("op")} == {
        "monitor": "2s",
        "start": "0ms",
        "stop": "0ms",
    }


@pytest.mark.parametrize(
    ("agent", "wanted"),
    [
        ("systemd:nginx", {"class": "systemd", "type": "nginx", "provider": None}),
        ("lsb:nginx", {"class": "lsb", "type": "nginx", "provider": None}),
        ("ocf:heartbeat:nginx", {"class": "ocf", "type": "nginx", "provider": "heartbeat"}),
    ],
)
def test_agents(agent, wanted):
    daemon = primitive(changed(services__web__group__2={"kind": "daemon", "agent": agent}), "web-daemon")
    assert {key: daemon.get(key) for key in wanted} == wanted
    assert bool(pairs(daemon.find("instance_attributes"))) is agent.startswith("ocf")


@pytest.mark.parametrize(
    ("domain", "scores"),
    [
        ({"nodes": ["rs-01", "rs-02"]}, {"rs-01": "200", "rs-02": "100"}),
        ({"nodes": ["rs-02", "rs-01"]}, {"rs-02": "200", "rs-01": "100"}),
        ({"nodes": ["rs-01", "rs-02"], "ordered": False}, {"rs-01": "100", "rs-02": "100"}),
        ({"nodes": ["rs-02"], "restricted": True}, {"rs-02": "100", "rs-01": "-INFINITY"}),
        ({}, {}),
    ],
)
def test_a_failover_domain(domain, scores):
    assert locations(changed(services__web__domain=domain), "web") == scores


@pytest.mark.parametrize(("failback", "sticks"), [(False, True), (True, False)])
def test_failback_sets_the_stickiness(failback, sticks):
    root = changed(services__web__domain={"nodes": ["rs-01", "rs-02"], "failback": failback})
    stickiness = int(pairs(root.find(".//group/meta_attributes"))["resource-stickiness"])
    best = max(int(score) for score in locations(root, "web").values())
    assert (3 * stickiness > best) is sticks  # stickiness counts for each of the group's three resources


def test_a_migration_threshold():
    assert "migration-threshold" not in pairs(changed().find("configuration/rsc_defaults"))
    root = changed(stack={"kind": "pacemaker", "quorum": {"policy": "two_node"}, "migration_threshold": 3})
    assert pairs(root.find("configuration/rsc_defaults"))["migration-threshold"] == "3"


@pytest.mark.parametrize(
    ("mistakes", "order", "meta"),
    [
        ([], ["filesystem", "vip", "daemon"], {"resource-stickiness": "10000"}),
        (["vip-first"], ["vip", "filesystem", "daemon"], {"resource-stickiness": "10000"}),
        (["not-sticky"], ["filesystem", "vip", "daemon"], {"resource-stickiness": "0"}),
        (["not-together"], ["filesystem", "vip", "daemon"], {"resource-stickiness": "10000", "collocated": "false"}),
    ],
)
def test_seeded_defects(mistakes, order, meta):
    group = changed(services__web__mistakes=mistakes).find(".//group")
    assert [element.get("id") for element in group.findall("primitive")] == [f"web-{kind}" for kind in order]
    assert pairs(group.find("meta_attributes")) == meta


def test_sticky_defect_prevents_failback():
    def stickiness(*mistakes):
        group = changed(services__web__domain__failback=True, services__web__mistakes=list(mistakes)).find(".//group")
        return pairs(group.find("meta_attributes"))["resource-stickiness"]

    assert (stickiness(), stickiness("sticky")) == ("0", "10000")


def test_not_announced_defect_sets_send_arp_opts():
    def vip_parameters(**fields):
        return pairs(changed(**fields).find(".//primitive[@id='web-vip']/instance_attributes"))

    assert vip_parameters()["ip"] == vip_parameters(services__web__mistakes=["not-announced"])["ip"]
    assert "send_arp_opts" not in vip_parameters()
    assert vip_parameters(services__web__mistakes=["not-announced"])["send_arp_opts"] == "-U"


def cib_with_services(**services):
    raw_services = load_topology("services-3").model_dump(mode="json", exclude_unset=True)
    for name, fields in services.items():
        raw_services["services"][name] |= fields
    return cib(parse_topology(raw_services, "x"))


def test_services_that_depend_on_each_other():
    root = cib_with_services(app={"after": ["web"], "colocated_with": ["web"]})
    (order,) = root.iter("rsc_order")
    assert (order.get("first"), order.get("then"), order.get("kind")) == ("web", "app", "Mandatory")
    (colocation,) = root.iter("rsc_colocation")
    assert (colocation.get("rsc"), colocation.get("with-rsc"), colocation.get("score")) == ("app", "web", "INFINITY")
    (apart,) = cib_with_services(app={"apart_from": ["web"]}).iter("rsc_colocation")
    assert apart.get("score") == "-INFINITY"


@pytest.mark.parametrize(
    ("recovery", "start", "monitor", "meta"),
    [
        ("restart", None, None, {}),
        ("relocate", None, None, {"migration-threshold": "1", "failure-timeout": "60s"}),
        ("restart-disable", "stop", None, {"failure-timeout": "0"}),
        ("disable", "stop", "stop", {"failure-timeout": "0"}),
    ],
)
def test_recovery_policies(recovery, start, monitor, meta):
    root = cib_with_services(web={"recovery": recovery})
    for resource_id in ("web-vip", "web-daemon"):
        values = {(op.get("name"), op.get("on-fail")) for op in primitive(root, resource_id).iter("op")}
        assert values == {("monitor", monitor), ("start", start), ("stop", None)}
    group = root.find(".//group[@id='web']/meta_attributes")
    assert {name: value for name, value in pairs(group).items() if name != "resource-stickiness"} == meta


def test_a_deep_monitor_requests_the_page():
    daemon = primitive(cib(load_topology("web-iscsi")), "web-daemon")
    deep = daemon.find("operations/op[instance_attributes]")
    assert (deep.get("name"), pairs(deep.find("instance_attributes"))) == ("monitor", {"OCF_CHECK_LEVEL": "10"})
    assert pairs(daemon.find("instance_attributes"))["status10url"] == "http://127.0.0.1:80/"


@pytest.mark.parametrize(
    ("settings", "message"), [({"agent": "systemd:nginx"}, "has no such monitor"), ({"monitor": 10}, "another one")]
)
def test_an_impossible_deep_monitor_is_refused(settings, message):
    with pytest.raises(ValueError, match=message):
        Daemon.model_validate({"kind": "daemon", "name": "nginx", "deep_monitor": 10} | settings)


def test_the_ping_rule_relocate_bans_no_node():
    rule = cib(load_topology("web-iscsi")).find(".//rsc_location/rule")
    assert int(rule.get("score")) > 0
    assert [expression.get("operation") for expression in rule] == ["gte"]


@pytest.mark.parametrize("name", ["web-iscsi", "ledger-drbd", "kvm-machines", "services-3"])
def test_the_ping_rule_relocate_outweighs_stickiness_but_not_a_move(name):
    root, total = cib(load_topology(name)), 0
    for group in root.iterfind("configuration/resources/group"):
        connected = int(root.find(f".//rsc_location[@id='{group.get('id')}-by-ping']/rule").get("score"))
        stickiness = len(group.findall("primitive")) * int(pairs(group.find("meta_attributes"))["resource-stickiness"])
        pending = int(root.find(f".//rsc_location[@id='{group.get('id')}-by-ping-pending']/rule").get("score"))
        assert connected > stickiness
        assert not stickiness or max(pending, connected - pending) < stickiness
        total += connected + stickiness
    assert 0 < 2 * total < 1_000_000  # Pacemaker's INFINITY; a promoted clone counts its dependants' scores again


class TestActiveOnAll:
    """gfs2-iscsi has a DLM clone and a cloned group, ordered and colocated."""

    @pytest.fixture
    def root(self):
        return cib(load_topology("gfs2-iscsi"))

    def test_clones_interleave(self, root):
        for name, inside in (("dlm-clone", "primitive"), ("farm-clone", "group")):
            clone = root.find(f"configuration/resources/clone[@id='{name}']")
            assert pairs(clone.find("meta_attributes")) == {"interleave": "true"}
            assert [child.tag for child in clone] == ["meta_attributes", inside]

    def test_the_clone_has_the_meta_attributes_of_its_service(self):
        topology = load_topology("gfs2-iscsi")
        farm = topology.services["farm"].model_copy(update={"meta": {"allow-unhealthy-nodes": "true"}})
        root = cib(topology.model_copy(update={"services": {"farm": farm}}))
        assert pairs(root.find(".//clone[@id='farm-clone']/meta_attributes"))["allow-unhealthy-nodes"] == "true"

    def test_the_group_follows_the_lock_manager(self, root):
        (order,) = root.iter("rsc_order")
        assert (order.get("first"), order.get("then")) == ("dlm-clone", "farm-clone")
        (constraint,) = root.iter("rsc_colocation")
        assert (constraint.get("rsc"), constraint.get("with-rsc"), constraint.get("score")) == (
            "farm-clone",
            "dlm-clone",
            "INFINITY",
        )
        assert not [element for element in root.iter("rsc_location") if element.get("rsc").startswith("farm")]

    def test_the_parameters(self, root):
        assert {
            key: pairs(primitive(root, "farm-filesystem").find("instance_attributes"))[key]
            for key in ("device", "directory", "fstype")
        } == {"device": "/dev/fenceline/shared", "directory": "/srv/shared", "fstype": "gfs2"}
        assert pairs(primitive(root, "farm-daemon"))["shared"] == "1"
        assert primitive(root, "dlm").find("instance_attributes") is None

    def test_failed_monitors_fence(self, root):
        fails = {op.get("id"): op.get("on-fail") for op in root.iter("op") if op.get("on-fail")}
        assert fails == {"farm-filesystem-monitor-5s": "fence", "dlm-monitor-10s": "fence"}

    def test_dlm_may_start_without_fencing(self):
        document = load_topology("gfs2-iscsi").model_dump(mode="json", exclude_unset=True)
        root = cib(parse_topology(document | {"fencing": {"method": "none"}}, "x"))
        assert pairs(primitive(root, "dlm")) == {"allow_stonith_disabled": "true"}

    def test_clustered_lvm_is_between_the_lock_manager_and_the_mount(self):
        document = load_topology("gfs2-iscsi").model_dump(mode="json", exclude_unset=True)
        document["storage"]["iscsi"]["luns"][0]["clustered_lvm"] = True
        root = cib(parse_topology(document, "x"))
        managers = root.findall(".//clone[@id='dlm-clone']/group/primitive")
        assert [element.get("id") for element in managers] == ["dlm", "lvmlockd"]
        assert [element.get("id") for element in root.findall(".//clone[@id='farm-clone']/group/primitive")] == [
            "farm-volume",
            "farm-filesystem",
            "farm-daemon",
        ]
        assert pairs(primitive(root, "farm-volume")) == {
            "vgname": "vg-shared",
            "lvname": "shared",
            "vg_access_mode": "lvmlockd",
            "activation_mode": "shared",
        }

    def test_constraints_on_a_cloned_service_name_its_clone(self):
        root = cib(load_topology("kvm-ocfs2"))
        assert {(element.get("first"), element.get("then")) for element in root.iter("rsc_order")} == {
            ("dlm-clone", "images-clone"),
            ("images-clone", "guest-1"),
            ("images-clone", "guest-2"),
        }
        assert {(element.get("with-rsc"), element.get("rsc")) for element in root.iter("rsc_colocation")} == {
            ("dlm-clone", "images-clone"),
            ("images-clone", "guest-1"),
            ("images-clone", "guest-2"),
        }
        assert pairs(primitive(root, "guest-1-daemon")) == {"root": "/srv/images/guest-1", "port": "8081", "sync": "1"}

    def test_on_a_dual_primary_the_clone_follows_both_promotions(self):
        root = cib(load_topology("gfs2-drbd"))
        (order,) = [element for element in root.iter("rsc_order") if element.get("first") == "drbd-shared-clone"]
        assert (order.get("then"), order.get("first-action")) == ("farm-clone", "promote")
        (constraint,) = [
            element for element in root.iter("rsc_colocation") if element.get("with-rsc") == "drbd-shared-clone"
        ]
        assert (constraint.get("rsc"), constraint.get("with-rsc-role")) == ("farm-clone", "Promoted")
        assert pairs(primitive(root, "farm-filesystem"))["device"] == "/dev/drbd0"


def test_group_with_two_drbd_disks_needs_both_promoted():
    """A group that depended only on the first disk could start without the second."""
    topology = load_with_overrides(
        "ledger-drbd",
        (),
        {
            "storage": {"drbd": [{"name": name, "size": "64M", "filesystem": "ext4"} for name in ("r0", "r1")]},
            "services": {
                "ledger": {
                    "group": [
                        {"kind": "filesystem", "drbd": "r0", "mountpoint": "/srv/ledger"},
                        {"kind": "filesystem", "drbd": "r1", "mountpoint": "/srv/logs"},
                        {"kind": "vip", "address": "192.168.75.244"},
                        {"kind": "daemon", "name": "ledger", "agent": "ocf:fenceline:ledger"},
                    ]
                }
            },
        },
        "the test",
    )
    root = cib(topology)
    clones = ["drbd-r0-clone", "drbd-r1-clone"]
    assert [
        element.get("with-rsc") for element in root.iter("rsc_colocation") if element.get("rsc") == "ledger"
    ] == clones
    assert [element.get("first") for element in root.iter("rsc_order") if element.get("then") == "ledger"] == clones
    assert pairs(primitive(root, "ledger-filesystem-2"))["device"] == "/dev/drbd1"


def test_drbd_is_promoted_where_its_group_runs():
    root = cib(load_topology("ledger-drbd"))
    clone = root.find(".//clone[@id='drbd-r0-clone']")
    meta = pairs(clone.find("meta_attributes"))
    assert (meta["promotable"], meta["notify"], meta["promoted-max"], meta["clone-max"]) == ("true", "true", "1", "2")
    agent = clone.find("primitive")
    assert (agent.get("class"), agent.get("provider"), agent.get("type")) == ("ocf", "linbit", "drbd")
    assert pairs(agent.find("instance_attributes")) == {"drbd_resource": "r0"}
    monitors = {op.get("role"): op.get("interval") for op in agent.iter("op") if op.get("name") == "monitor"}
    assert set(monitors) == {"Promoted", "Unpromoted"} and len(set(monitors.values())) == 2
    together = root.find(".//rsc_colocation")
    assert (together.get("rsc"), together.get("with-rsc"), together.get("with-rsc-role"), together.get("score")) == (
        "ledger",
        "drbd-r0-clone",
        "Promoted",
        "INFINITY",
    )
    order = root.find(".//rsc_order")
    assert (order.get("first"), order.get("first-action"), order.get("then")) == ("drbd-r0-clone", "promote", "ledger")
    assert pairs(primitive(root, "ledger-filesystem").find("instance_attributes"))["device"] == "/dev/drbd0"


def test_a_dual_primary_is_promoted_on_both_nodes():
    document = load_topology("ledger-drbd").model_dump(mode="json", exclude_unset=True)
    document["storage"]["drbd"][0]["dual_primary"] = True
    clone = cib(parse_topology(document, "x")).find(".//clone[@id='drbd-r0-clone']")
    assert pairs(clone.find("meta_attributes"))["promoted-max"] == "2"


def test_remote_nodes():
    topology = load_topology("web-remote")
    root = cib(topology)
    # A remote node that is listed before it was ever seen would be fenced at startup.
    assert [node.get("uname") for node in root.iter("node")] == ["node1", "node2"]
    connection = primitive(root, "remote1")
    assert (connection.get("class"), connection.get("provider"), connection.get("type")) == (
        "ocf",
        "pacemaker",
        "remote",
    )
    assert pairs(connection)["server"] == "10.78.1.31"
    assert pairs(primitive(root, "fence-remote1"))["pcmk_host_list"] == "remote1"
    assert locations(root, "web")["remote1"] == "300"


def test_virtual_machine_has_its_own_order_for_live_migration():
    """Regression: a machine migrated to a newly joined host nine seconds before that host mounted the images."""
    orders = {
        (element.get("first"), element.get("then")) for element in cib(load_topology("kvm-machines")).iter("rsc_order")
    }
    assert {("images-clone", "guest-1-daemon"), ("images-clone", "guest-2-daemon")} <= orders


@pytest.mark.parametrize(("name", "kind"), [("pgsql-paf", "Mandatory"), ("mariadb-galera", "Optional")])
def test_only_a_single_primary_must_be_demoted_before_its_vip_stops(name, kind):
    order = cib(load_topology(name)).find(".//rsc_order[@first-action='demote']")
    assert order.get("kind") == kind
