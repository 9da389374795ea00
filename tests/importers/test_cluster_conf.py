"""Import of a cluster.conf of cman and rgmanager."""

import pytest

from fenceline.config.convert.cluster_conf_cib import untranslated_attributes
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError
from tests.importers.files import DATA, imported, line_of, source

TEXT = (DATA / "cluster.conf").read_text()


def test_three_nodes_with_two_services():
    topology, draft = imported("cluster.conf")
    assert topology.cluster_nodes == ("node1", "node2", "node3")
    assert (topology.stack.token, topology.stack.quorum.policy) == (20.0, "majority")
    assert (topology.fencing.method, topology.fencing.action, topology.fencing.delay) == ("ipmi", "off", {"node2": 5.0})
    web = topology.services["webservice"]
    # rgmanager starts siblings by type: file system, address, script
    assert [part.kind for part in web.group] == ["filesystem", "vip", "daemon"]
    assert (web.domain.nodes, web.domain.ordered, web.domain.restricted, web.domain.failback) == (
        ("node2", "node1", "node3"),
        True,
        False,
        False,
    )
    ftp = topology.services["ftp"]
    assert (web.recovery, ftp.recovery) == ("relocate", "restart-disable")
    assert [part.kind for part in ftp.group] == ["vip", "filesystem"]  # a child starts after its parent
    assert (ftp.domain.nodes, ftp.domain.restricted, ftp.domain.failback) == (("node1", "node3"), True, True)
    for marker in (
        'method name="san"',
        'name="node3.example.com"',
        "post_fail_delay",
        'name="xvm" domain',
        "node9",
        'ref="nowhere"',
        "vsftpd",
        'autostart="0"',
        "<vm ",
        "self_fence",
    ):
        location = line_of("cluster.conf", marker)
        assert any(note.startswith(f"{location}: ") for note in draft.notes), location
    assert not any("notARealSecret" in note for note in draft.notes)


def test_quorum_disk_and_database():
    topology, draft = imported("r6-cluster.conf")
    assert (topology.stack.quorum.policy, topology.stack.quorum.device) == ("qdevice", "quorum-host")
    service = topology.services["mysql"]
    assert (service.filesystem.lun, service.filesystem.mountpoint) == ("sda1", "/var/lib/mysql")
    assert (service.daemon.name, service.daemon.port, service.recovery) == ("mariadb", 3306, "relocate")
    assert topology.storage.iscsi.luns[0].size == 256 * 2**20
    assert (service.domain.nodes, service.domain.restricted) == (("node1", "node2"), False)  # The domain has all nodes.
    assert service.domain.failback
    notes = "\n".join(draft.notes)
    for phrase in ("quorum disk qdisk", "heuristic ping", "fence_virt: fence_virt: replaced by a virtual BMC"):
        assert phrase in notes


def test_two_nodes_without_a_quorum_disk():
    text = (DATA / "r6-cluster.conf").read_text()
    start, end = text.index("  <quorumd"), text.index("</quorumd>") + len("</quorumd>")
    topology, _ = imported(
        source(
            "c",
            (text[:start] + text[end:]).replace(
                '<cman expected_votes="3"/>', '<cman expected_votes="1" two_node="1"/>'
            ),
        )
    )
    assert topology.stack.quorum.policy == "two_node"


def test_no_fence_devices_disables_fencing():
    start, end = TEXT.index("  <fencedevices>"), TEXT.index("</fencedevices>") + len("</fencedevices>")
    topology, draft = imported(source("c", TEXT[:start] + TEXT[end:]))
    assert topology.fencing.method == "none"
    assert "c: there is no fencedevice: nodes are not fenced" in draft.notes


@pytest.mark.parametrize(
    ("text", "phrase"),
    [
        ("<cluster/>", "c names no clusternode"),
        ('<cluster><clusternodes><clusternode name="a"/></clusternodes></cluster>', "c has no service in <rm>"),
        ("<cluster>\n<rm>\n", r"c:\d: .*the file is incomplete"),
        ("<!DOCTYPE x [<!ENTITY a 'b'>]>\n<cluster/>", r"c:1: a document type"),
        (TEXT.replace('token="20000"', 'token="long"'), r"c:5: 'long' is not a number"),
    ],
)
def test_invalid_file_gives_one_error_with_its_location(text, phrase):
    with pytest.raises(FencelineError, match=phrase):
        imported(source("c", text))


def test_duplicate_node_is_noted():
    topology, draft = imported(
        source("c", TEXT.replace("node3.example.com", "node1.example.com").replace('votes="2"', 'votes="1"'))
    )
    assert topology.cluster_nodes == ("node1", "node2")
    assert any("node1.example.com is listed twice" in note for note in draft.notes)


def test_unused_domain_is_noted():
    text = TEXT.replace("<failoverdomains>", '<failoverdomains><failoverdomain name="idle"/>').replace(
        "<cman ", '<quorumd label="q"><heuristic program="ping a" score="1" tko="3"/></quorumd>\n<cman ', 1
    )
    _, draft = imported(source("c", text))
    for phrase in ("<failoverdomain> idle: no service uses it", "heuristic ping a, score 1, tko 3: not expressed"):
        assert any(phrase in note for note in draft.notes), draft.notes


def test_status_action_on_a_reference_sets_the_monitor():
    topology, draft = imported(
        source(
            "c",
            (
                '<cluster><clusternodes><clusternode name="a"><multicast addr="239.0.0.1"/></clusternode>'
                '<clusternode name="b"/></clusternodes><rm>'
                '<resources><ip address="192.168.50.200"/></resources><service name="s">'
                '<ip ref="192.168.50.200"><action name="status" interval="60" '
                'depth="10"/></ip></service></rm></cluster>'
            ),
        )
    )
    assert topology.services["s"].vip.monitor == 60
    for phrase in ("192.168.50.200: action depth=10: not expressed", "<multicast> of a"):
        assert any(phrase in note for note in draft.notes), draft.notes


def test_dependency_cycle_is_broken_and_noted():
    topology, draft = imported(
        source(
            "c",
            (
                '<cluster><clusternodes><clusternode name="a"/><clusternode name="b"/></clusternodes><rm>'
                '<service name="s" depend="service:t"><ip address="192.168.50.200"/></service>'
                '<service name="t" depend="service:s"><ip address="192.168.50.201"/></service></rm></cluster>'
            ),
        )
    )
    assert (topology.services["s"].after, topology.services["t"].after) == (("t",), ())
    assert any("t after s: not expressed" in note for note in draft.notes), draft.notes


def test_drbd_element_becomes_a_drbd_resource():
    topology, draft = imported(
        source(
            "c",
            (
                '<cluster><clusternodes><clusternode name="a"/><clusternode name="b"/></clusternodes><rm><service '
                'name="s">'
                '<drbd name="d" resource="r0"><fs name="f" device="/dev/drbd0" mountpoint="/srv" fstype="ext3"/></drbd>'
                "</service></rm></cluster>"
            ),
        )
    )
    assert topology.services["s"].filesystem.drbd == "r0"
    assert not any("<drbd>" in note for note in draft.notes)


def test_cman_settings_below_pacemaker_are_noted():
    text = (
        '<cluster><cman expected_votes="3" transport="udpu"/><quorumd tko="20" label="q">'
        '<heuristic program="ping a"/></quorumd><clusternodes><clusternode name="a"/><clusternode name="b"/>'
        '</clusternodes><fencedevices><fencedevice name="p" agent="fence_pcmk"/></fencedevices>'
        '<fence_daemon post_join_delay="30"/></cluster>'
    )
    _, draft = imported(
        source("cluster.conf", text), source("crm", "node a\nnode b\nprimitive v IPaddr2 params ip=10.0.0.200\n")
    )
    for phrase in ("cman transport=udpu", "dead after 20 s", "heuristic ping a", "post_join_delay=30"):
        assert any(phrase in note for note in draft.notes), draft.notes
    assert not any("fence_pcmk" in note for note in draft.notes)


def _with_domain(domain: str, services: str = '<service name="s" domain="d"><ip address="192.168.50.200"/></service>'):
    nodes = "".join(f'<clusternode name="{name}.lan"/>' for name in "abc")
    return imported(
        source(
            "c",
            f"<cluster><clusternodes>{nodes}</clusternodes><rm><failoverdomains>{domain}"
            f"</failoverdomains>{services}</rm></cluster>",
        )
    )


def test_domain_matches_short_node_names_and_ignores_case():
    topology, _ = _with_domain(
        '<failoverdomain name="D" restricted="1"><failoverdomainnode name="b"/>'
        '<failoverdomainnode name="c"/></failoverdomain>'
    )
    assert (topology.services["s"].domain.nodes, topology.services["s"].domain.restricted) == (("b", "c"), True)


def test_failback_into_a_domain_of_equal_nodes_is_noted():
    topology, draft = _with_domain(
        '<failoverdomain name="d"><failoverdomainnode name="a"/><failoverdomainnode name="b"/></failoverdomain>'
    )
    assert not topology.services["s"].domain.failback
    assert any(note.startswith("c:1: s: ") and " c " in note for note in draft.notes), draft.notes


def test_empty_service_is_noted():
    _, draft = _with_domain("", '<service name="s"><ip address="192.168.50.200"/></service><service name="t"/>')
    assert "c:1: t has no resources; left out" in draft.notes


def test_settings_that_the_translation_adds_get_no_notes():
    _, draft = imported("cluster.conf")
    added = ("timeout", "migration-threshold", "stickiness", "on-fail")
    assert [note for note in draft.notes if any(setting in note for setting in added)] == []


def test_the_connection_settings_of_a_device_are_not_reported_as_untranslated():
    device = Element("device", {"name": "bmc", "ipaddr": "192.0.2.1", "login": "admin", "colour": "red"}, 1)
    assert list(untranslated_attributes(device)) == [(device, ["colour=red"])]
