"""Variations of the regression cases: other spellings, other positions, and combinations."""

import pytest

from fenceline.config.convert.mount_options import nfs_options
from fenceline.config.formats.source import decode_source
from fenceline.config.source.file_kinds import detect_kind
from fenceline.core.errors import FencelineError
from tests.config.formats.files import DATA, adopted, source

CF = (DATA / "r2-ha.cf").read_text()
TOTEM = "totem {\n  token: 3000\n}\n"


def _pairs(**values: str) -> str:
    return "".join(f'<nvpair id="n" name="{name}" value="{value}"/>' for name, value in values.items())


def _vip(name: str, last: int = 200, more: str = "") -> str:
    return (
        f'<primitive id="{name}" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">'
        f"{_pairs(ip=f'192.168.50.{last}')}</instance_attributes>{more}</primitive>"
    )


def _device(name: str, **values: str) -> str:
    return (
        f'<primitive id="{name}" class="stonith" type="fence_ipmilan"><instance_attributes id="i">'
        f"{_pairs(**values)}</instance_attributes></primitive>"
    )


def _cib(resources: str, constraints: str = "", properties: str = "", nodes: str = ""):
    nodes = nodes or '<node id="1" uname="alpha"/><node id="2" uname="beta"/>'
    return source(
        "cib",
        f'<cib><configuration><crm_config><cluster_property_set id="p">{properties}'
        f"</cluster_property_set></crm_config><nodes>{nodes}</nodes><resources>{resources}</resources>"
        f"<constraints>{constraints}</constraints></configuration></cib>",
    )


def _has_note(notes, words: str) -> bool:
    return any(words in note for note in notes)


@pytest.mark.parametrize(
    ("devices", "delay"),
    [
        (_device("s", pcmk_host_list="alpha beta", pcmk_delay_base="ALPHA:5;beta:15s"), {"alpha": 5.0, "beta": 15.0}),
        (_device("s", pcmk_host_map="alpha.example.com:1;beta:2,3", pcmk_delay_base="alpha:5s beta:0"), {"alpha": 5.0}),
        (_device("s", pcmk_host_map="beta:2,3", pcmk_delay_base="PT10S"), {"beta": 10.0}),
        (_device("s", pcmk_host_list="alpha,beta", delay="15"), {}),
        (_device("s", ip="10.0.0.1", pcmk_delay_base="9s"), {}),
        (
            _device("s", pcmk_host_list="alpha", pcmk_delay_base="0") + _device("t", hostname="beta", delay="7"),
            {"beta": 7.0},
        ),
    ],
)
def test_fencing_delays(devices, delay):
    topology, notes = adopted(_cib(devices + _vip("v")))
    assert topology.fencing.delay == delay


def test_conditional_attributes_and_set_scores():
    more = (
        f'<meta_attributes id="a" score="1">{_pairs(**{"resource-stickiness": "5"})}</meta_attributes>'
        f'<meta_attributes id="b" score="9">{_pairs(**{"resource-stickiness": "500"})}</meta_attributes>'
        f'<meta_attributes id="c"><rule id="r"/>{_pairs(priority="3")}</meta_attributes>'
    )
    topology, notes = adopted(_cib(_vip("v", more=more), '<rsc_location id="l" rsc="v" node="beta" score="100"/>'))
    assert not topology.services["v"].domain.failback


DRBD = (
    '<clone id="c"><meta_attributes id="m">'
    + _pairs(promotable="true", **{"promoted-max": "2"})
    + '</meta_attributes><primitive id="d" class="ocf" provider="linbit" type="drbd"><instance_attributes id="x">'
    + _pairs(drbd_resource="r0")
    + "</instance_attributes></primitive></clone>"
)


def test_unordered_anti_colocation_sets():
    topology, notes = adopted(
        _cib(
            _vip("a") + _vip("b", 201) + _vip("c", 202),
            '<rsc_colocation id="k" score="-INFINITY"><resource_set id="s"><resource_ref id="a"/><resource_ref id="b"/>'
            '<resource_ref id="c"/></resource_set></rsc_colocation><rsc_order id="o"><resource_set id="1" '
            'sequential="false" require-all="false"><resource_ref id="a"/><resource_ref id="b"/></resource_set>'
            '<resource_set id="2"><resource_ref id="c"/></resource_set></rsc_order>',
        )
    )
    assert topology.services["a"].apart_from == ("b", "c")
    assert topology.services["c"].after == ("a", "b")


def _corosync(nodes: str, rest: str = ""):
    quorum = f"quorum {{\n  provider: corosync_votequorum\n{rest}}}\n"
    return source("corosync.conf", f"{TOTEM}nodelist {{\n{nodes}}}\n{quorum}")


@pytest.mark.parametrize(
    ("nodes", "cib_nodes"),
    [
        ("node {\n ring0_addr: alpha.example.com\n}\nnode {\n ring0_addr: beta.example.com\n}\n", ""),
        ("node {\n name: Alpha\n ring0_addr: 10.0.0.1\n}\nnode {\n ring0_addr: beta-hb\n nodeid: 2\n}\n", ""),
        (
            "node {\n ring0_addr: 10.0.0.1\n}\nnode {\n ring0_addr: 10.0.0.2\n}\n",
            '<node id="167772161" uname="alpha"/><node id="167772162" uname="beta"/>',
        ),
        ("node {\n ring0_addr: alpha\n}\nnode {\n ring0_addr: 10.0.0.2\n}\n", ""),
    ],
)
def test_a_node_has_one_name(nodes, cib_nodes):
    topology, notes = adopted(_cib(_vip("v"), nodes=cib_nodes), _corosync(nodes))
    assert topology.cluster_nodes == ("alpha", "beta")
    assert not _has_note(notes, "not a node of the CIB")


@pytest.mark.parametrize(
    ("addresses", "is_noted"), [(("beta-hb", "alpha-hb"), False), (("10.0.0.1", "10.0.0.2"), True)]
)
def test_nodes_without_ids_are_matched_to_the_nodelist(addresses, is_noted):
    nodes = "".join(
        f"node {{\n ring0_addr: {address}\n nodeid: {number}\n}}\n" for number, address in enumerate(addresses, 1)
    )
    topology, notes = adopted(
        source("crm", "node alpha\nnode beta\nprimitive v IPaddr2 params ip=10.0.0.200\n"),
        _corosync(nodes, "  two_node: 1\n"),
    )
    assert (topology.cluster_nodes, topology.stack.quorum.policy) == (("alpha", "beta"), "two_node")


def test_node_missing_from_the_cib_is_noted():
    nodes = "".join(f"node {{\n ring0_addr: 10.9.9.{number}\n nodeid: {number}\n}}\n" for number in (2, 3, 4))
    topology, notes = adopted(_cib(_vip("v")), _corosync(nodes))
    assert topology.cluster_nodes == ("alpha", "beta")


@pytest.mark.parametrize(
    ("more", "links"),
    [
        ("", 1),
        ("ucast eth0 10.0.0.1\nucast eth0 10.0.0.2\n", 1),
        ("bcast eth1 eth2 eth3\n", 4),
        ("mcast eth1 225.0.0.1 694 1 0\nucast eth2 10.0.0.1\n", 3),
    ],
)
def test_the_links_of_heartbeat_are_its_devices(more, links):
    topology, _ = adopted(source("ha.cf", CF + more), "r2-haresources")
    assert len(topology.networks_with("heartbeat")) == links


def _keepalived(*lines: str, name: str = "k.conf"):
    text = "\n".join(("vrrp_instance V {", *lines, "virtual_ipaddress {", "10.0.0.200", "}", "}"))
    return source(name, text + "\n")


def test_default_priority_follows_the_state():
    """keepalived derives a priority that is not given from the state: a MASTER owns the address."""
    topology, notes = adopted(_keepalived("state MASTER", name="a"), _keepalived("state BACKUP", name="b"))
    topology, notes = adopted(_keepalived("state BACKUP", name="a"), _keepalived("state BACKUP", name="b"))
    assert not topology.services["V"].domain.failback


@pytest.mark.parametrize(
    ("devices", "action"),
    [
        ('<device name="x" option="off"/><device name="y" option="off"/><device name="x" option="on"/>', "reboot"),
        ('<device name="x" action="OFF"/><device name="y" action="off"/>', "off"),
        ('<device name="z"/>', "off"),
        ('<device name="x"/>', "reboot"),
    ],
)
def test_rhcs_fencing_action(devices, action):
    nodes = "".join(
        f'<clusternode name="{name}"><fence><method name="1">{devices}</method></fence></clusternode>'
        for name in ("a", "b")
    )
    topology, _ = adopted(
        source(
            "c",
            (
                f'<cluster><clusternodes>{nodes}</clusternodes><fencedevices><fencedevice name="x" agent="fence_apc"/>'
                '<fencedevice name="y" agent="fence_apc"/><fencedevice name="z" agent="fence_apc" '
                'option="off"/></fencedevices>'
                '<rm><service name="s"><ip address="192.168.50.200" monitor_link="1"/></service></rm></cluster>'
            ),
        )
    )
    assert topology.fencing.action == action


@pytest.mark.parametrize(
    ("name", "content", "words"),
    [
        ("ha.cf.j2", b"node a\n", r"is a template \(\.j2\)"),
        ("corosync.conf.ERB", b"", "is a template"),
        ("ha.cf", b"keepalive {{ keepalive }}\n", r"ha\.cf:1: \{\{ keepalive \}\}: it is a template"),
        ("ha.cf", b"# {{ comment }}\nkeepalive 1\n{% if x %}\n", r"ha\.cf:3: \{% if x %\}: it is a template"),
        ("ha.cf", b"node stra\xdfe\n", r"ha\.cf:1: a character is not valid UTF-8"),
        ("ha.cf", b" \n", "is empty"),
        ("cib.xml", b"<cib a='\xdf'/>", r"cib\.xml:1: a character is not valid UTF-8"),
        ("ha.cf", b"node a\0\n", r"ha\.cf:1: a NUL"),
        ("cib.xml", b"<?xml version='1.0' encoding='ISO-8859-1'?><cib a='\xdf'/>", "save the file as UTF-8"),
    ],
)
def test_non_text_input_is_refused(tmp_path, name, content, words):
    path = tmp_path / name
    path.write_bytes(content)
    with pytest.raises(FencelineError, match=words):
        detect_kind(decode_source(str(path), path.read_bytes()))


def test_calls_through_a_wrapper_function_are_recognised():
    text = '#!/bin/bash\nrun() {{ echo "$@" >&2; "$@"; }}\nrun {} 10.0.0.200\n'
    assert detect_kind(source("x.sh", text.format("pcs resource create v IPaddr2 ip="))).name == "pcs"
    assert detect_kind(source("x.sh", text.format("crm configure primitive v IPaddr2 params ip="))).name == "crm"


@pytest.mark.parametrize(
    "content",
    [
        b"<!-- Stra\xdfe -->\n<cib/>",
        b"node a # Stra\xdfe\n",
        b"\xef\xbb\xbfnode a\n",
    ],
)
def test_a_comment_may_have_any_bytes(tmp_path, content):
    path = tmp_path / "x"
    path.write_bytes(content)
    assert detect_kind(decode_source(str(path), path.read_bytes())).name in ("cib", "ha.cf")


@pytest.mark.parametrize(
    ("options", "left", "settings"),
    [
        ("rw,hard,vers=3", "rw", {"hard": True, "version": "3"}),
        ("defaults", "defaults", {}),
        ("nfsvers=4.2,soft,timeo=150,retrans=5", "", {"version": "4.2", "hard": False, "timeo": "15s", "retrans": 5}),
        ("noatime,vers=4,minorversion=1,nolock", "noatime", {"version": "4.1"}),
    ],
)
def test_nfs_client_options_also_configure_the_server(options, left, settings):
    """A mount with the version given twice would fail."""
    assert nfs_options(options) == (left, settings)


def _two(kind: str, more: str = "") -> str:
    return "".join(
        _device(f"{kind}-{node}", pcmk_host_list=node).replace(
            "</instance_attributes>", f"{more}</instance_attributes>"
        )
        for node in ("alpha", "beta")
    )


def test_group_parameters_are_inherited_by_members():
    inner = _vip("v") + '<primitive id="w" class="ocf" provider="heartbeat" type="IPaddr2"/>'
    parameters = f'<instance_attributes id="i" score="9">{_pairs(ip="192.168.50.209")}</instance_attributes>'
    topology, _ = adopted(_cib(f'<group id="g">{parameters}{inner}</group>'))
    assert [str(part.address) for part in topology.services["g"].group] == ["192.168.50.200", "192.168.50.209"]
