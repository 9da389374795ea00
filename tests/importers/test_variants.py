"""Variations of the regression cases: other spellings, other positions, and combinations."""

import pytest

from fenceline.config.source.file_kinds import detect_kind
from fenceline.config.convert.mount_options import nfs_options
from fenceline.config.formats.source import read_source
from fenceline.core.errors import FencelineError
from tests.importers.files import DATA, imported, source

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


def _has_note(draft, words: str) -> bool:
    return any(words in note for note in draft.notes)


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
    topology, draft = imported(_cib(devices + _vip("v")))
    assert topology.fencing.delay == delay
    assert _has_note(draft, "its delay") is not bool(delay)


@pytest.mark.parametrize(
    ("properties", "method", "action"),
    [
        (_pairs(stonith_enabled="False"), "none", "reboot"),
        (_pairs(**{"stonith-enabled": "off"}), "none", "reboot"),
        (_pairs(**{"fencing-enabled": "TRUE", "fencing-action": "poweroff"}), "ipmi", "off"),
    ],
)
def test_properties_of_other_versions(properties, method, action):
    topology, _ = imported(_cib(_vip("v"), properties=properties))
    assert (topology.fencing.method, topology.fencing.action) == (method, action)


def test_opt_in_cluster():
    topology, draft = imported(
        _cib(
            _vip("v") + _vip("w", 201),
            '<rsc_location id="l" rsc="v" node="beta" score="100"/>',
            _pairs(**{"symmetric-cluster": "false"}),
        )
    )
    assert (topology.services["v"].domain.nodes, topology.services["v"].domain.restricted) == (("beta",), True)
    assert "w" not in topology.services
    assert _has_note(draft, "w: no node may run it, as symmetric-cluster is false")


def test_id_refs_and_templates_are_resolved():
    resources = (
        '<template id="t" class="ocf" provider="heartbeat" type="IPaddr2"><meta_attributes id="shared">'
        f'{_pairs(priority="7")}</meta_attributes><operations><op id="o" name="monitor" interval="7s"/>'
        '</operations></template><primitive id="v" template="t"><instance_attributes id="i">'
        f"{_pairs(ip='192.168.50.200')}</instance_attributes></primitive>"
        + _vip("w", 201, '<meta_attributes id-ref="shared"/><meta_attributes id-ref="nowhere"/>')
    )
    topology, draft = imported(_cib(resources))
    assert topology.services["v"].vip.monitor == 7.0
    for words in ("v: priority=7", "w: priority=7", "id-ref=nowhere: there is no such element"):
        assert _has_note(draft, words)


def test_conditional_attributes_and_set_scores():
    more = (
        f'<meta_attributes id="a" score="1">{_pairs(**{"resource-stickiness": "5"})}</meta_attributes>'
        f'<meta_attributes id="b" score="9">{_pairs(**{"resource-stickiness": "500"})}</meta_attributes>'
        f'<meta_attributes id="c"><rule id="r"/>{_pairs(priority="3")}</meta_attributes>'
    )
    topology, draft = imported(_cib(_vip("v", more=more), '<rsc_location id="l" rsc="v" node="beta" score="100"/>'))
    assert not topology.services["v"].domain.failback
    assert _has_note(draft, "priority=3: depends on a rule")


DRBD = (
    '<clone id="c"><meta_attributes id="m">'
    + _pairs(promotable="true", **{"promoted-max": "2"})
    + '</meta_attributes><primitive id="d" class="ocf" provider="linbit" type="drbd"><instance_attributes id="x">'
    + _pairs(drbd_resource="r0")
    + "</instance_attributes></primitive></clone>"
)


def test_promoted_role_synonyms_and_sets():
    topology, _ = imported(
        _cib(
            DRBD + _vip("v") + _vip("w", 201),
            '<rsc_colocation id="a" score="INFINITY"><resource_set id="s"><resource_ref id="v"/><resource_ref id="w"/>'
            '</resource_set><resource_set id="t" role="Promoted"><resource_ref '
            'id="c"/></resource_set></rsc_colocation>',
        )
    )
    assert topology.storage.drbd[0].dual_primary
    assert topology.services["w"].colocated_with == ("v",)


@pytest.mark.parametrize(
    ("constraint", "words"),
    [
        ('<rsc_colocation id="a" rsc="v" with-rsc="c" score="INFINITY"/>', "about any replica"),
        (
            '<rsc_colocation id="a" rsc="v" with-rsc="c" with-rsc-role="Slave" score="INFINITY"/>',
            "an unpromoted replica",
        ),
        (
            '<rsc_order id="o" first="c" first-action="promote" then="v" then-action="start"/>',
            "after the promotion of c: not",
        ),
        ('<rsc_location id="l" rsc="c" role="Promoted" node="alpha" score="9"/>', "c has a promotion score on alpha"),
        ('<rsc_order id="o" first="v" then="c"/>', "rsc_order o (v, c): not expressed"),
    ],
)
def test_other_constraints_on_a_drbd_clone_are_noted(constraint, words):
    _, draft = imported(_cib(DRBD + _vip("v"), constraint))
    assert _has_note(draft, words)


def test_unordered_anti_colocation_sets():
    topology, draft = imported(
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
    assert _has_note(draft, "require-all=false")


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
    topology, draft = imported(_cib(_vip("v"), nodes=cib_nodes), _corosync(nodes))
    assert topology.cluster_nodes == ("alpha", "beta")
    assert not _has_note(draft, "not a node of the CIB")


@pytest.mark.parametrize(
    ("addresses", "is_noted"), [(("beta-hb", "alpha-hb"), False), (("10.0.0.1", "10.0.0.2"), True)]
)
def test_nodes_without_ids_are_matched_to_the_nodelist(addresses, is_noted):
    nodes = "".join(
        f"node {{\n ring0_addr: {address}\n nodeid: {number}\n}}\n" for number, address in enumerate(addresses, 1)
    )
    topology, draft = imported(
        source("crm", "node alpha\nnode beta\nprimitive v IPaddr2 params ip=10.0.0.200\n"),
        _corosync(nodes, "  two_node: 1\n"),
    )
    assert (topology.cluster_nodes, topology.stack.quorum.policy) == (("alpha", "beta"), "two_node")
    assert _has_note(draft, "10.0.0.1 is assumed to be alpha") is is_noted


def test_node_missing_from_the_cib_is_noted():
    nodes = "".join(f"node {{\n ring0_addr: 10.9.9.{number}\n nodeid: {number}\n}}\n" for number in (2, 3, 4))
    topology, draft = imported(_cib(_vip("v")), _corosync(nodes))
    assert topology.cluster_nodes == ("alpha", "beta")
    assert _has_note(draft, "10.9.9.3 is not a node of the CIB")


@pytest.mark.parametrize(
    ("rest", "policy", "wait"),
    [
        ("", "majority", False),
        ("  two_node: 1\n", "two_node", True),
        ("  two_node: 1\n  wait_for_all: 0\n", "two_node", False),
        ("  wait_for_all: 1\n", "majority", True),
    ],
)
def test_votequorums_defaults(rest, policy, wait):
    topology, _ = imported(_cib(_vip("v")), _corosync("node {\n name: alpha\n}\nnode {\n name: beta\n}\n", rest))
    assert (topology.stack.quorum.policy, topology.stack.quorum.wait_for_all) == (policy, wait)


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
    topology, _ = imported(source("ha.cf", CF + more), "r2-haresources")
    assert len(topology.networks_with("heartbeat")) == links


def _keepalived(*lines: str, name: str = "k.conf"):
    text = "\n".join(("vrrp_instance V {", *lines, "virtual_ipaddress {", "10.0.0.200", "}", "}"))
    return source(name, text + "\n")


def test_default_priority_follows_the_state():
    """keepalived derives a priority that is not given from the state: a MASTER owns the address."""
    topology, draft = imported(_keepalived("state MASTER", name="a"), _keepalived("state BACKUP", name="b"))
    assert topology.services["V"].domain.failback and not _has_note(draft, "the same priority")
    topology, draft = imported(_keepalived("state BACKUP", name="a"), _keepalived("state BACKUP", name="b"))
    assert not topology.services["V"].domain.failback
    assert _has_note(draft, "the same priority 100")


def test_option_of_only_one_director_is_noted():
    _, draft = imported(
        _keepalived("priority 150", name="a"), _keepalived("nopreempt", "garp_master_delay 3", name="b")
    )
    assert _has_note(draft, "b:3: garp_master_delay 3: only lb2 has it")
    assert _has_note(draft, "nopreempt of lb2: without effect")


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
    topology, _ = imported(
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
        ("ha.cf", b"node stra\xdfe\n", r"ha\.cf:1: byte 9 is not valid UTF-8"),
        ("ha.cf", b" \n", "is empty"),
        ("cib.xml", b"<cib a='\xdf'/>", r"cib\.xml:1: byte 8 is not valid UTF-8"),
        ("ha.cf", b"node a\0\n", r"ha\.cf:1: a NUL"),
        ("cib.xml", b"<?xml version='1.0' encoding='klingon'?><cib/>", "unknown encoding"),
    ],
)
def test_non_text_input_is_refused(tmp_path, name, content, words):
    path = tmp_path / name
    path.write_bytes(content)
    with pytest.raises(FencelineError, match=words):
        detect_kind(read_source(str(path)))


def test_calls_through_a_wrapper_function_are_recognised():
    text = '#!/bin/bash\nrun() {{ echo "$@" >&2; "$@"; }}\nrun {} 10.0.0.200\n'
    assert detect_kind(source("x.sh", text.format("pcs resource create v IPaddr2 ip="))).name == "pcs"
    assert detect_kind(source("x.sh", text.format("crm configure primitive v IPaddr2 params ip="))).name == "crm"


@pytest.mark.parametrize(
    "content",
    [
        b"<!-- Stra\xdfe -->\n<cib/>",
        b"<?xml version='1.0' encoding='ISO-8859-1'?><cib a='\xdf'/>",
        b"node a # Stra\xdfe\n",
        b"\xef\xbb\xbfnode a\n",
    ],
)
def test_a_comment_may_have_any_bytes(tmp_path, content):
    path = tmp_path / "x"
    path.write_bytes(content)
    assert detect_kind(read_source(str(path))).name in ("cib", "ha.cf")


@pytest.mark.parametrize(
    ("notify", "is_noted"), [("yes", False), ("1", False), ("TRUE", False), ("no", True), ("", True)]
)
def test_boolean_synonyms_are_equal(notify, is_noted):
    _, draft = imported(
        _cib(
            DRBD.replace(
                '<nvpair id="n" name="promotable"',
                f'<nvpair id="n" name="notify" value="{notify}"/><nvpair id="n" name="promotable"',
            )
            + _vip("v")
        )
    )
    assert _has_note(draft, "c: notify=") is is_noted


def test_never_promoted_drbd_clone_is_noted():
    _, draft = imported(
        _cib(
            DRBD.replace('name="promotable"', 'name="target-role" value="Slave"/><nvpair id="n" name="promotable"')
            + _vip("v")
        )
    )
    assert _has_note(draft, "c is never promoted (target-role=Slave)")


def test_daemon_parameters_and_drbd_operations_are_noted():
    _, draft = imported(
        source(
            "c",
            (
                '<cluster><clusternodes><clusternode name="a"/><clusternode name="b"/></clusternodes><rm><service '
                'name="s">'
                '<ip address="192.168.50.200"/><apache name="w" config_file="conf/x.conf"/></service></rm></cluster>'
            ),
        )
    )
    assert _has_note(draft, "w: config_file=conf/x.conf: not expressed")
    ops = '<operations><op id="o" name="monitor" interval="29s" role="Master"/></operations></primitive></clone>'
    _, draft = imported(_cib(DRBD.replace("</primitive></clone>", ops) + _vip("v")))
    assert _has_note(draft, "d: its operations use Fenceline's defaults")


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


def test_an_nfs_mount_of_haresources_has_one_version():
    topology, draft = imported(
        source("ha.cf", CF),
        source("haresources", "node1 192.168.50.200 Filesystem::nas:/export/x::/srv/x::nfs::rw,hard,vers=3\n"),
    )
    assert (topology.storage.nfs.version, topology.storage.nfs.hard) == ("3", True)
    assert topology.services["service"].filesystem.options == "rw"


@pytest.mark.parametrize(
    ("disk", "options", "words"),
    [
        ("device=//nas/x directory=/srv/x/ fstype=cifs options=ro,user=a,password=Pea-7", "ro", "option password: not"),
        ("device=/dev/sdb1 directory=/srv/x fstype=xfs options=noatime,inode64", "noatime", "option inode64: not"),
        ("device=/dev/sdb1 directory=/srv/x fstype=ext4 options=data=ordered", "data=ordered", "an iSCSI LUN sdb1"),
        ("device=/srv/y directory=/srv/x fstype=none options=bind", None, "a bind mount of /srv/y; left out"),
    ],
)
def test_options_of_another_file_system_are_not_given_to_ext4(disk, options, words):
    topology, draft = imported(
        source(
            "crm",
            (
                f"node a\nnode b\nprimitive f Filesystem params {disk}\nprimitive v IPaddr2 params ip=10.0.0.200\n"
                "group g f v"
            ),
        )
    )
    filesystem = topology.services["g"].filesystem
    assert (filesystem.options if filesystem else None) == options
    assert filesystem is None or filesystem.mountpoint == "/srv/x"
    assert _has_note(draft, words) and "Pea-7" not in "".join(draft.notes)


def test_duplicates_and_extra_constraint_attributes_are_noted():
    _, draft = imported(_cib(_vip("v") + _vip("w"), '<rsc_colocation id="c" rsc="v" with-rsc="w" influence="false"/>'))
    assert _has_note(draft, "192.168.50.200 is used twice") and _has_note(draft, "influence=false: not expressed")


def _two(kind: str, more: str = "") -> str:
    return "".join(
        _device(f"{kind}-{node}", pcmk_host_list=node).replace(
            "</instance_attributes>", f"{more}</instance_attributes>"
        )
        for node in ("alpha", "beta")
    )


UNITS = "".join(
    _device(name, pcmk_host_map="alpha:1;beta:2,3").replace("fence_ipmilan", agent)
    for name, agent in (("pdu-a", "fence_apc_snmp"), ("pdu-b", "fence_apc"))
)


@pytest.mark.parametrize(("second", "expressed"), [("pdu-a,pdu-b", True), ("bmc-alpha", False), ("", False)])
def test_levels_of_fencing(second, expressed):
    levels = "".join(
        f'<fencing-level id="l" target="{node}" index="{index}" devices="{devices}"/>'
        for node in ("alpha", "beta")
        for index, devices in ((1, f"bmc-{node}"), (2, second))
        if devices
    )
    text = _cib(_two("bmc") + UNITS + _vip("v")).text
    topology, draft = imported(
        source("cib", text.replace("</constraints>", f"</constraints><fencing-topology>{levels}</fencing-topology>"))
    )
    assert _has_note(draft, "<fencing-topology>: level 1 of alpha") is not expressed
    assert (topology.fencing.method, topology.fencing.levels) == (
        ("levels", (("ipmi",), ("pdu-a", "pdu-b"))) if expressed else ("ipmi", ())
    )
    if expressed:
        assert topology.fencing.pdus["pdu-a"].outlets == {1: "alpha", 2: "beta", 3: "beta"}
        assert _has_note(draft, "pdu-b: fence_apc: replaced by a virtual PDU") and not _has_note(draft, "pdu-a")


@pytest.mark.parametrize(("priority", "wait", "delay"), [("10", "15s", 15.0), ("0", "15s", 0.0), ("10", "0", 0.0)])
def test_priority_fencing_delay(priority, wait, delay):
    more = f'<meta_attributes id="m">{_pairs(priority=priority)}</meta_attributes>'
    topology, draft = imported(
        _cib(
            _two("s", _pairs(pcmk_delay_max="4s")) + _vip("v", more=more),
            properties=_pairs(**{"priority-fencing-delay": wait}),
        )
    )
    assert (topology.fencing.priority_delay, topology.fencing.delay_max) == (delay, 4.0)
    assert topology.services["v"].meta == ({"priority": "10"} if delay else {})
    assert _has_note(draft, "priority-fencing-delay=") is not bool(delay)


def test_group_parameters_are_inherited_by_members():
    inner = _vip("v") + '<primitive id="w" class="ocf" provider="heartbeat" type="IPaddr2"/>'
    parameters = f'<instance_attributes id="i" score="9">{_pairs(ip="192.168.50.209")}</instance_attributes>'
    topology, _ = imported(_cib(f'<group id="g">{parameters}{inner}</group>'))
    assert [str(part.address) for part in topology.services["g"].group] == ["192.168.50.200", "192.168.50.209"]


def test_fence_device_monitor_interval():
    def op(interval: str, more: str = "") -> str:
        return f'<operations><op id="o" name="monitor" interval="{interval}"{more}/></operations></primitive>'

    devices = _device("s").replace("</primitive>", op("5min")) + _device("t").replace(
        "</primitive>", op("60s", ' timeout="9" on-fail="ignore"')
    )
    topology, draft = imported(_cib(devices + _vip("v")))
    assert topology.fencing.monitor_interval == 60.0
    for words in ("s: monitor interval 300s", "t: monitor timeout=9", "monitor on-fail=ignore"):
        assert _has_note(draft, words), words


def test_priority_is_summed_over_resources():
    more = f'<meta_attributes id="m">{_pairs(priority="7")}</meta_attributes>'
    topology, _ = imported(
        _cib(
            f'{_two("s")}<group id="g">{more}{_vip("v")}{_vip("w", 201)}</group>',
            properties=_pairs(**{"priority-fencing-delay": "15s"}),
        )
    )
    assert topology.services["g"].meta == {"priority": "7"}
