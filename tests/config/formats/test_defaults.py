"""The defaults and corner cases of Corosync, Heartbeat and keepalived."""

import pytest

from fenceline.config.source.file_kinds import detect_kind
from tests.config.formats.files import DATA, adopted, source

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


@pytest.mark.parametrize(
    ("totem", "count"), [("rrp_mode: passive", 2), ("rrp_mode: passive\n transport: knet", 1), ("version: 2", 1)]
)
def test_corosync_2_interfaces_supplement_the_nodelist(totem, count):
    rings = "".join(f"interface {{\n ringnumber: {number}\n bindnetaddr: 10.{number}.0.0\n}}\n" for number in (0, 1))
    topology, _ = adopted(
        source("cib", CIB.format("".join(NODES[:2]))),
        source(
            "corosync.conf",
            f"totem {{\n token: 3000\n {totem}\n{rings}}}\nnodelist {{\nnode {{\n ring0_addr: "
            "alpha\n}\nnode {\n ring0_addr: beta\n}\n}\n",
        ),
    )
    assert len(topology.networks_with("heartbeat")) == count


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
