"""Conversion of a CIB, alone and with its corosync.conf."""

import pytest

from fenceline.config.formats.cib.upgrade import upgrade_cib
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.core.errors import FencelineError
from tests.importers.files import DATA, imported, line_of, source

TEXT = (DATA / "cib.xml").read_text()


def test_colocated_primitives_are_one_service_in_their_order():
    topology, draft = imported("cib.xml")
    assert topology.cluster_nodes == ("pcmk-1", "pcmk-2")
    service = topology.services["ClusterIP"]
    assert [part.kind for part in service.group] == ["vip", "filesystem", "daemon"]
    assert [part.monitor for part in service.group] == [30.0, 20.0, 60.0]
    assert service.filesystem.monitor_depth == 20
    # A score of 50 for pcmk-1 is less than three resources with stickiness 100 each.
    assert (service.domain.nodes, service.domain.ordered, service.domain.failback) == (
        ("pcmk-1", "pcmk-2"),
        True,
        False,
    )
    tools = topology.services["tools"]
    assert (tools.daemon.agent, tools.vip.monitor) == ("systemd:nginx", 0)
    assert (tools.domain.nodes, tools.domain.restricted) == (("pcmk-2",), True)
    assert (tools.after, tools.apart_from, tools.daemon.port) == (("ClusterIP",), ("ClusterIP",), 8080)
    assert topology.stack.migration_threshold == 5
    assert topology.stack.quorum.without_quorum == "freeze"
    assert (topology.fencing.method, topology.fencing.timeout, topology.fencing.delay) == (
        "ipmi",
        120.0,
        {"pcmk-1": 15.0},
    )
    assert not any("standby" in note for note in draft.notes)  # standby=off needs no note
    for fragment in (
        "batch-limit",
        "ping-clone",
        '"apc"',
        "cli-ban",
        'id="l2"',
        'id="ClusterIP"',
        'id="WebSite"',
        "on-fail",
        'id="tools-ip"',
        "target-role",
        "failure-timeout",
        "<fencing-topology",
    ):
        location = line_of("cib.xml", fragment)
        assert any(note.startswith(f"{location}: ") for note in draft.notes), location


def test_corosync_conf_sets_votes_timing_and_links():
    topology, draft = imported("cib.xml", "corosync.conf")
    stack = topology.stack
    assert (stack.token, stack.secauth, stack.quorum.policy) == (3.0, False, "qdevice")
    assert len(topology.networks_with("heartbeat")) == 2
    assert any(note.startswith(f"{line_of('corosync.conf', 'max_messages')}: ") for note in draft.notes)
    assert not any("does not define votes" in note for note in draft.notes)


def test_colocated_addresses_become_two_services():
    text = TEXT.replace('with-rsc="WebSite" score="-INFINITY"', 'with-rsc="WebSite" score="INFINITY"')
    topology, _ = imported(source("c", text))
    assert topology.services["tools"].colocated_with == ("ClusterIP",)


def test_a_preference_stronger_than_stickiness_fails_back():
    topology, _ = imported(source("c", TEXT.replace('score="50"', 'score="500"')))
    assert topology.services["ClusterIP"].domain.failback


def test_without_stonith():
    topology, draft = imported(
        source("c", TEXT.replace('name="stonith-enabled" value="true"', 'name="stonith-enabled" value="false"'))
    )
    assert topology.fencing.method == "none"
    assert any("no node is fenced" in note for note in draft.notes)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("<cib/>", "has no <configuration>"),
        ("<cib><configuration/></cib>", "names no node"),
        ('<cib><configuration><nodes><node uname="a"/></nodes></configuration></cib>', "no primitive and no group"),
        ("<pacemaker-result/>", "the output of crm_mon"),
        ("<domain/>", "neither a CIB"),
        (TEXT[:2000], r"c:\d+: .*incomplete"),
        (TEXT.replace('score="50"', 'score="high"'), r"c:\d+: 'high' is not a number"),
    ],
)
def test_invalid_files_give_one_error_with_a_location(text, words):
    with pytest.raises(FencelineError, match=words):
        imported(source("c", text))


def test_more_addresses_than_are_available():
    more = "".join(
        f'<primitive id="v{number}" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes '
        f'id="i"><nvpair id="n" name="ip" value="10.0.0.{number}"/></instance_attributes></primitive>'
        for number in range(1, 140)
    )
    topology, draft = imported(source("c", TEXT.replace("<resources>", f"<resources>{more}")))
    assert sum(len(item.vips) for item in topology.services.values()) == 127
    assert any("no more are free; left out" in note for note in draft.notes)


def test_heartbeat_2_cib_converts_like_a_current_one():
    root = upgrade_cib(
        parse_xml(
            Source(
                "cib.xml",
                """<cib><configuration><crm_config/><resources>
<master_slave id="ms" notify="true"><primitive id="d" class="ocf" type="drbd"><instance_attributes id="1"><attributes>
<nvpair id="2" name="target_role" value="stopped"/><nvpair id="p" name="drbd_resource" value="r0"/>
</attributes></instance_attributes></primitive></master_slave></resources><constraints>
<rsc_order id="o" from="g" to="ms" action="start" to_action="promote"/>
<rsc_order id="b" from="ms" to="g" type="before"/>
<rsc_colocation id="c" from="g" to="ms" to_role="master" score="INFINITY"/></constraints></configuration></cib>""",
            )
        )
    )
    by_id = {item.get("id"): item for item in root.walk()}
    assert by_id["ms"].tag == "master" and by_id["ms"].first("meta_attributes/nvpair").get("name") == "notify"
    assert by_id["d"].first("meta_attributes/nvpair").get("name") == "target-role"
    assert [item.get("name") for item in by_id["d"].first("instance_attributes").children] == ["drbd_resource"]
    assert [by_id["o"].get(attribute) for attribute in ("first", "first-action", "then")] == ["ms", "promote", "g"]
    assert [by_id["b"].get(attribute) for attribute in ("first", "then")] == ["ms", "g"]
    assert [by_id["c"].get(attribute) for attribute in ("rsc", "with-rsc", "with-rsc-role")] == ["g", "ms", "Master"]
    assert by_id["stonith-was-off"].get("value") == "false"
