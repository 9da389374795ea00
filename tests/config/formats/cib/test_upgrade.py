"""Conversion of a CIB, alone and with its corosync.conf."""

import pytest

from fenceline.config.formats.cib.upgrade import upgrade_cib
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.core.errors import FencelineError
from tests.config.formats.files import DATA, adopted, source

TEXT = (DATA / "cib.xml").read_text()


def test_a_preference_stronger_than_stickiness_fails_back():
    topology, _ = adopted(source("c", TEXT.replace('score="50"', 'score="500"')))
    assert topology.services["WebSite"].domain.failback


def test_without_stonith():
    topology, notes = adopted(
        source("c", TEXT.replace('name="stonith-enabled" value="true"', 'name="stonith-enabled" value="false"'))
    )
    assert topology.fencing.method == "none"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("<cib/>", "has no <configuration>"),
        ("<cib><configuration/></cib>", "defines no resources"),
        ('<cib><configuration><nodes><node uname="a"/></nodes></configuration></cib>', "defines no resources"),
        ("<pacemaker-result/>", "the output of crm_mon"),
        ("<domain/>", "neither a CIB"),
        (TEXT[:2000], r"c:\d+: .*incomplete"),
    ],
)
def test_invalid_files_give_one_error_with_a_location(text, words):
    with pytest.raises(FencelineError, match=words):
        adopted(source("c", text))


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
