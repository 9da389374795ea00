"""Edits of corosync.conf that change who has a vote, and the quorum that the judge expects afterwards."""

import pytest

from fenceline.core import block_text
from fenceline.faults import make_fault
from fenceline.faults.admin import voters
from fenceline.impacts.survivability import has_quorum
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from fenceline.stacks.pacemaker.corosync import corosync_conf

THREE, WITH_DEVICE = load_topology("web-iscsi-3"), load_topology("web-iscsi-qdevice")


def quorum_of(text):
    (section,) = block_text.parse(text).blocks("quorum")
    return {each.key: each.value for each in section.settings()}, section.blocks("device")


def test_a_member_is_removed_by_its_id_and_the_others_keep_theirs():
    text = voters.without_node(corosync_conf(THREE, {"quorum.expected_votes": "3"}), "2")
    nodes = block_text.parse(text).blocks("nodelist")[0].blocks("node")
    assert [[each.value for each in node.settings()][:2] for node in nodes] == [["node1", "1"], ["node3", "3"]]
    assert "expected_votes" not in text


def test_two_node_takes_the_place_of_the_device():
    text = voters.with_two_node(voters.without_device(corosync_conf(WITH_DEVICE)), True)
    settings, devices = quorum_of(text)
    assert (settings["two_node"], devices) == ("1", [])
    assert "two_node" not in quorum_of(voters.with_two_node(text, False))[0]


def test_a_missing_part_is_an_error():
    with pytest.raises(ValueError, match="no node with the nodeid 4"):
        voters.without_node(corosync_conf(THREE), "4")
    with pytest.raises(ValueError, match="no quorum device"):
        voters.without_device(corosync_conf(THREE))
    with pytest.raises(ValueError, match="0 sections 'quorum'"):
        voters.with_two_node("totem {\n}\n", True)


@pytest.mark.parametrize(
    ("topology", "fault", "survivor"),
    [
        (THREE, make_fault("member-removed", node="node3"), "node1"),
        (WITH_DEVICE, make_fault("quorum-device-removed"), "rs-01"),
    ],
)
def test_the_last_of_two_members_must_still_serve(topology, fault, survivor):
    assert not has_quorum(topology, Impact(quorum_device=True), frozenset({survivor}))
    assert has_quorum(topology, fault.impact(topology), frozenset({survivor}))
