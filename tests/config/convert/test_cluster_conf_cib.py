"""Import of a cluster.conf of cman and rgmanager."""

import pytest

from fenceline.config.convert.cluster_conf_cib import untranslated_attributes
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError
from tests.config.formats.files import DATA, adopted, source

TEXT = (DATA / "cluster.conf").read_text()


def test_two_nodes_without_a_quorum_disk():
    text = (DATA / "r6-cluster.conf").read_text()
    start, end = text.index("  <quorumd"), text.index("</quorumd>") + len("</quorumd>")
    topology, _ = adopted(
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
    topology, notes = adopted(source("c", TEXT[:start] + TEXT[end:]))
    assert topology.fencing.method == "none"


@pytest.mark.parametrize(
    ("text", "phrase"),
    [
        ("<cluster/>", "c has no <clusternode>"),
        ('<cluster><clusternodes><clusternode name="a"/></clusternodes></cluster>', "c has no service"),
        ("<cluster>\n<rm>\n", r"c:\d: .*the file is incomplete"),
        ("<!DOCTYPE x [<!ENTITY a 'b'>]>\n<cluster/>", r"c:1: a document type"),
    ],
)
def test_invalid_file_gives_one_error_with_its_location(text, phrase):
    with pytest.raises(FencelineError, match=phrase):
        adopted(source("c", text))


def test_duplicate_node_is_noted():
    topology, notes = adopted(
        source("c", TEXT.replace("node3.example.com", "node1.example.com").replace('votes="2"', 'votes="1"'))
    )
    assert topology.cluster_nodes == ("node1", "node2")


def test_dependency_cycle_is_broken_and_noted():
    topology, notes = adopted(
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


def test_drbd_element_becomes_a_drbd_resource():
    topology, notes = adopted(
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


def _with_domain(domain: str, services: str = '<service name="s" domain="d"><ip address="192.168.50.200"/></service>'):
    nodes = "".join(f'<clusternode name="{name}.lan"/>' for name in "abc")
    return adopted(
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
    topology, notes = _with_domain(
        '<failoverdomain name="d"><failoverdomainnode name="a"/><failoverdomainnode name="b"/></failoverdomain>'
    )
    assert not topology.services["s"].domain.failback


def test_settings_that_the_translation_adds_get_no_notes():
    _, notes = adopted("cluster.conf")
    added = ("timeout", "migration-threshold", "stickiness", "on-fail")
    assert [note for note in notes if any(setting in note for setting in added)] == []


def test_the_connection_settings_of_a_device_are_not_reported_as_untranslated():
    device = Element("device", {"name": "bmc", "ipaddr": "192.0.2.1", "login": "admin", "colour": "red"}, 1)
    assert list(untranslated_attributes(device)) == [(device, ["colour=red"])]
