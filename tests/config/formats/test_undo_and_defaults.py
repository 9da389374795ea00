"""pcs commands that undo earlier ones, and the defaults and corner cases of Corosync, Heartbeat and keepalived."""

import pytest

from fenceline.config.source.file_kinds import detect_kind
from tests.config.formats.files import DATA, adopted, source

SETUP = "pcs cluster setup demo alpha beta\n"
VIPS = "".join(f"pcs resource create {name} IPaddr2 ip=192.168.50.20{index}\n" for index, name in enumerate("vwx"))


def _pcs(*lines: str):
    return adopted(source("p.sh", SETUP + VIPS + "".join(f"{line}\n" for line in lines)))


@pytest.mark.parametrize(
    "lines",
    [
        ("pcs constraint order v then w", "pcs constraint remove order-v-w-mandatory"),
        ("pcs constraint order v then w id=o", "pcs constraint delete o"),
        ("pcs constraint order v then w", "pcs constraint order remove w"),
        ("pcs constraint colocation add w with v", "pcs constraint colocation delete w v"),
        ("pcs constraint location w avoids beta", "pcs constraint delete location-w-beta--INFINITY"),
        ("pcs resource ban w beta", "pcs resource clear w"),
        ("pcs resource group add g v w", "pcs resource ungroup g"),
        ("pcs resource clone w", "pcs resource unclone w"),
        ("pcs resource create z Dummy", "pcs constraint order w then z", "pcs resource delete z"),
        ("pcs resource create z Dummy clone", "pcs resource remove z"),
        ("pcs resource delete unheard-of",),
        ("pcs node standby alpha", "pcs node unstandby --all"),
        ("pcs cluster node add c", "pcs cluster node remove c"),
        ("pcs resource disable w", "pcs resource enable w"),
        ("pcs resource unmanage w", "pcs resource manage w"),
        ("pcs resource meta w priority=3", "pcs resource meta w priority="),
        ("pcs property set stonith-enabled=false", "pcs property unset stonith-enabled"),
        ("pcs property set no-quorum-policy=freeze", "pcs property set no-quorum-policy="),
        ("pcs quorum device add model net host=q algorithm=lms", "pcs quorum device remove"),
    ],
)
def test_undone_pcs_commands_leave_no_trace(lines):
    with_them, without = _pcs(*lines)[0], _pcs()[0]
    assert (with_them.services, with_them.stack, with_them.fencing) == (
        without.services,
        without.stack,
        without.fencing,
    )


def test_defaults_with_a_rule_are_not_global():
    topology, notes = _pcs(
        "pcs constraint location v prefers beta=50",
        "pcs resource defaults set create meta resource-stickiness=100 rule resource ::pgsql",
    )
    assert topology.services["v"].domain.failback
    assert any("depends on a rule" in note for note in notes)


@pytest.mark.xfail(strict=True, reason="the second ring of pcs 0.9 is not built")
def test_rings_of_pcs_0_9_are_networks():
    topology, _ = adopted(
        source(
            "p.sh",
            "pcs cluster setup --name demo alpha beta --addr0 10.0.0.0 --addr1 10.1.0.0 --transport udp\n" + VIPS,
        )
    )
    assert len(topology.networks_with("heartbeat")) == 2


CIB = (
    '<cib><configuration><nodes>{}</nodes><resources><primitive id="v" class="ocf" provider="heartbeat" '
    'type="IPaddr2"><instance_attributes id="i"><nvpair id="n" name="ip" value="192.168.50.200"/>'
    "</instance_attributes></primitive></resources></configuration></cib>"
)
NODES = [f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(("alpha", "beta", "gamma"), 1)]
DEVICE = "device {\n model: net\n net {\n  host: q\n }\n }\n"


@pytest.mark.parametrize(
    ("nodes", "listed", "more", "policy", "wait", "words"),
    [
        (3, 3, "", "majority", True, "without effect, as there are 3 nodes"),
        (3, 2, "", "majority", True, "gamma is not in the nodelist"),
        (2, 2, "auto_tie_breaker: 1\n", "majority", True, "because auto_tie_breaker is set"),
        (2, 2, DEVICE, "qdevice", True, "refuses to start with both this and a quorum device"),
    ],
)
def test_two_node_where_votequorum_ignores_it(nodes, listed, more, policy, wait, words):
    """exec/votequorum.c: two_node applies only to two nodes, but always enables wait_for_all."""
    nodelist = "".join(
        f"node {{\n name: {name}\n nodeid: {number}\n}}\n"
        for number, name in enumerate(("alpha", "beta", "gamma")[:listed], 1)
    )
    topology, notes = adopted(
        source("cib", CIB.format("".join(NODES[:nodes]))),
        source(
            "corosync.conf",
            f"totem {{\n token: 3000\n}}\nnodelist {{\n{nodelist}}}\n"
            f"quorum {{\n provider: corosync_votequorum\n two_node: 1\n{more}}}\n",
        ),
    )
    assert topology.stack.quorum.policy == policy
    assert topology.stack.quorum.wait_for_all is wait


@pytest.mark.xfail(strict=True, reason="a ring that only an interface section names is not built")
def test_corosync_2_interfaces_supplement_the_nodelist():
    rings = "".join(f"interface {{\n ringnumber: {number}\n bindnetaddr: 10.{number}.0.0\n}}\n" for number in (0, 1))
    topology, _ = adopted(
        source("cib", CIB.format("".join(NODES[:2]))),
        source(
            "corosync.conf",
            f"totem {{\n token: 3000\n rrp_mode: passive\n{rings}}}\nnodelist {{\nnode {{\n ring0_addr: "
            "alpha\n}\nnode {\n ring0_addr: beta\n}\n}\n",
        ),
    )
    assert len(topology.networks_with("heartbeat")) == 2


def test_keywords_are_case_insensitive_and_names_are_kept():
    pairs = "".join(
        f'<nvpair id="{name}" name="{name}" value="{value}"/>'
        for name, value in {"no-quorum-policy": "Freeze", "fencing-reaction": "panic"}.items()
    )
    topology, notes = adopted(
        source(
            "cib",
            CIB.replace(
                "<nodes>",
                f'<crm_config><cluster_property_set id="p">{pairs}</cluster_property_set></crm_config><nodes>',
            ).format("".join(NODES[:2])),
        )
    )
    assert topology.stack.quorum.without_quorum == "freeze"


HA_CF = "".join(line for line in (DATA / "r2-ha.cf").read_text().splitlines(True) if "failback" not in line)


@pytest.mark.parametrize(
    ("line", "failback"),
    [
        ("auto_failback ON", True),
        ("auto_failback 1", True),
        ("auto_failback y", True),
        ("auto_failback Legacy", True),
        ("auto_failback Off", False),
        ("nice_failback on", False),
        ("nice_failback off", True),
        ("", True),
    ],
)
def test_heartbeat_booleans(line, failback):
    topology, notes = adopted(source("ha.cf", f"{HA_CF}{line}\n"), "r2-haresources")
    assert {item.domain.failback for item in topology.services.values()} == {failback}
    assert not any("failback" in note and "ipfail" not in note for note in notes)


@pytest.mark.parametrize(
    ("name", "text", "kind"),
    [
        ("haresources", "alpha mysql nginx\n", "haresources"),
        ("x", "alpha \\\n  192.168.50.200/24 \\\n nginx\n", "haresources"),
        ("x", "node-1 192.168.50.200 nginx\n", "haresources"),
        ("x", "crm.example.com 192.168.50.200 nginx\n", "haresources"),
        ("x", "bfd_instance b {\n neighbor_ip 1.1.1.1\n}\nvrrp_instance V {\n}\n", "keepalived.conf"),
        ("x", "SSL {\n ca 1.1.1.1\n}\nvrrp_instance V {\n}\n", "keepalived.conf"),
        ("x", "crm(live)configure# node alpha\ncrm(live)configure# primitive v IPaddr2 params ip=10.0.0.1\n", "crm"),
    ],
)
def test_file_kind_detection(name, text, kind):
    assert detect_kind(source(name, text)).name == kind


def _director(name: str, priority: int, router_id: int = 51, more: str = "") -> str:
    return (
        f"vrrp_instance {name} {{\n virtual_router_id {router_id}\n priority {priority}\n virtual_ipaddress {{\n"
        f"  10.0.0.200\n }}\n}}\n{more}"
    )


def test_instances_are_matched_by_router_id():
    topology, notes = adopted(source("a", _director("VI_1", 100)), source("b", _director("VI_2", 150)))
    (service,) = topology.services.values()
    assert service.domain.nodes == ("b", "a")


def test_priority_out_of_range():
    topology, notes = adopted(source("a", _director("V", 0)), source("b", _director("V", 90)))
    assert topology.services["V"].domain.nodes == ("a", "b")


@pytest.mark.parametrize(("flag", "ordered"), [("1", True), ("2", True), ("0", False), ("yes", False), ("", False)])
def test_flags_of_rgmanager_are_numbers(flag, ordered):
    topology, _ = adopted(
        source(
            "c",
            (
                '<cluster><clusternodes><clusternode name="a"/><clusternode '
                'name="b"/></clusternodes><rm><failoverdomains>'
                f'<failoverdomain name="d" ordered="{flag}"><failoverdomainnode name="b" '
                'priority="1"/><failoverdomainnode '
                'name="a" priority="2"/></failoverdomain></failoverdomains><service name="s" domain="d"><ip '
                'address="192.168.50.200"/></service></rm></cluster>'
            ),
        )
    )
    assert topology.services["s"].domain.ordered is ordered


def test_second_setup_replaces_the_first():
    topology, _ = adopted(
        source(
            "p.sh", f"pcs cluster setup --name a x.lan y.lan\npcs cluster setup --force x.lan y.lan --name a\n{VIPS}"
        )
    )
    assert topology.cluster_nodes == ("x", "y")


def _members(number: int, more: str = "") -> str:
    return (
        "nodelist {\n"
        + "".join(
            f"node {{\n name: {name}\n nodeid: {index}\n{more if index == 1 else ''}\n}}\n"
            for index, name in enumerate(("alpha", "beta", "gamma")[:number], 1)
        )
        + "}\n"
    )


@pytest.mark.parametrize(("nodes", "totem", "token"), [(2, "", 3.0), (3, "", 3.65), (3, "token_coefficient: 0\n", 3.0)])
def test_a_token_is_longer_with_more_nodes(nodes, totem, token):
    """corosync.conf(5): token_coefficient, 650 ms, for each node of the nodelist above two."""
    topology, notes = adopted(
        source("cib", CIB.format("".join(NODES[:nodes]))),
        source("corosync.conf", f"totem {{\n token: 3000\n{totem}}}\n{_members(nodes)}"),
    )
    assert topology.stack.token == token


def test_pacemaker_on_heartbeat_has_the_default_deadtime():
    topology, _ = adopted(
        source("ha.cf", "node alpha beta\nbcast eth0\ncrm respawn\n"), source("cib", CIB.format("".join(NODES[:2])))
    )
    assert topology.stack.token == 30


def test_votes_match_their_nodes_without_ids():
    nodes = "".join(
        f"node {{\n name: {name}\n quorum_votes: {votes}\n}}\n"
        for name, votes in (("alpha", 2), ("beta", 1), ("gamma", 1))
    )
    topology, _ = adopted(
        source("cib", CIB.format("".join(NODES))),
        source("corosync.conf", f"nodelist {{\n{nodes}}}\nquorum {{\n provider: corosync_votequorum\n}}\n"),
    )
    assert [topology.nodes[name].votes for name in ("alpha", "beta", "gamma")] == [2, 1, 1]


@pytest.mark.parametrize(
    ("line", "token", "links"),
    [
        ("pcs cluster config update totem token=9000", 9.0, 1),
        ("pcs cluster config show", 3.0, 1),
        ("pcs cluster link add alpha=10.2.0.1 beta=10.2.0.2", 3.0, 2),
        ("pcs cluster link add alpha=10.2.0.1 beta=10.2.0.2\npcs cluster link remove 1", 3.0, 1),
    ],
)
def test_a_setup_that_pcs_changes(line, token, links):
    topology, _ = adopted(
        source("x.sh", f"pcs cluster setup c alpha beta\npcs resource create v IPaddr2 ip=10.0.0.200\n{line}\n")
    )
    assert (topology.stack.token, len(topology.networks_with("heartbeat"))) == (token, links)


@pytest.mark.parametrize(
    ("line", "is_noted"),
    [
        ("crm_attribute -N alpha -n standby -v on", True),
        ("if true; then sudo crm_standby -v on -N alpha; fi", True),
        ("crm_resource --ban -r v -N alpha", True),
        ("cibadmin -C -o constraints -X '<rsc_location/>'", True),
        ("crm configure location l v 100: beta", True),
        ("crm_resource --cleanup -r v", False),
        ("cibadmin -Ql", False),
        ("# crm_standby -v on", False),
    ],
)
def test_changes_by_other_tools_are_noted(line, is_noted):
    _, notes = adopted(
        source("x.sh", f"pcs cluster setup c alpha beta\npcs resource create v IPaddr2 ip=10.0.0.200\n{line}\n")
    )
    assert (
        any(note.startswith("x.sh:3: c") and "not read: give the resulting CIB" in note for note in notes) is is_noted
    )
