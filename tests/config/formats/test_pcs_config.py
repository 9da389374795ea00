"""The output of ``pcs config`` for one cluster, in the formats of pcs 0.9 and 0.11."""

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.pcs_config import parse_pcs_config
from fenceline.config.lint.diagnostic import run_rules
from fenceline.config.source.input_files import classify_sources
from fenceline.config.source.source_config import read_source_config
from tests.config.formats.files import adopted, source

OLD = """\
[root@a ~]# pcs config
Cluster Name: c
Corosync Nodes:
 a b
Pacemaker Nodes:
 a b

Resources:
 Master: d-master
  Meta Attrs: master-max=1 notify=true
  Resource: d (class=ocf provider=linbit type=drbd)
   Attributes: drbd_resource=r0
   Operations: monitor interval=10s role=Master timeout=20s (d-m1)
               monitor interval=20s role=Slave timeout=20s (d-m2)
 Group: g
  Resource: f (class=ocf provider=heartbeat type=Filesystem)
   Attributes: device=/dev/drbd0 directory=/srv/x fstype=ext4 options="noatime, acl"
   Operations: monitor interval=20s timeout=40s (f-m)
  Resource: v (class=ocf provider=heartbeat type=IPaddr2)
   Attributes: ip=192.168.50.200
   Operations: monitor interval=7s timeout=20s (v-m)

Stonith Devices:
 Resource: fence-a (class=stonith type=fence_ipmilan)
  Attributes: ipaddr=10.0.0.1 pcmk_host_list=a delay=5 passwd=Bread-9
  Operations: monitor interval=60s (fence-a-m)
Fencing Levels:
 Target: a
   Level 1 - fence-a

Location Constraints:
  Resource: fence-a
    Disabled on: a (score:-INFINITY) (id:location-fence-a-a)
  Resource: g
    Enabled on: b (score:50) (id:location-g-b)
Ordering Constraints:
  promote d-master then start g (kind:Mandatory) (id:o)
Colocation Constraints:
  g with d-master (score:INFINITY) (rsc-role:Started) (with-rsc-role:Master) (id:k)
Ticket Constraints:

Resources Defaults:
 resource-stickiness: 10
Operations Defaults:
 No defaults set

Cluster Properties:
 stonith-enabled: true

Quorum:
  Options:
"""
NEW = """\
Cluster Name: c
Corosync Nodes:
 a b
Pacemaker Nodes:
 a b

Resources:
  Clone: d-master
    Meta Attributes: d-master-meta_attributes
      master-max=1
      notify=true
      promotable=true
    Resource: d (class=ocf provider=linbit type=drbd)
      Attributes: d-instance_attributes
        drbd_resource=r0
      Operations:
        monitor: d-m1
          interval=10s timeout=20s role=Promoted
        monitor: d-m2
          interval=20s timeout=20s role=Unpromoted
  Group: g
    Resource: f (class=ocf provider=heartbeat type=Filesystem)
      Attributes: f-instance_attributes
        device=/dev/drbd0
        directory=/srv/x
        fstype=ext4
        options="noatime, acl"
      Operations:
        monitor: f-m
          interval=20s timeout=40s
    Resource: v (class=ocf provider=heartbeat type=IPaddr2)
      Attributes: v-instance_attributes
        ip=192.168.50.200
      Operations:
        monitor: v-m
          interval=7s timeout=20s

Stonith Devices:
  Resource: fence-a (class=stonith type=fence_ipmilan)
    Attributes: fence-a-instance_attributes
      delay=5
      ip=10.0.0.1
      password=Bread-9
      pcmk_host_list=a
    Operations:
      monitor: fence-a-m
        interval=60s

Fencing Levels:
  Target (node): a
    Level 1: fence-a

Location Constraints:
  resource 'fence-a' avoids node 'a' with score INFINITY (id: location-fence-a-a)
  resource 'g' prefers node 'b' with score 50 (id: location-g-b)
Colocation Constraints:
  Started resource 'g' with Promoted resource 'd-master' (id: k)
    score=INFINITY
Order Constraints:
  promote resource 'd-master' then start resource 'g' (id: o)
    kind=Mandatory

Resources Defaults:
  Meta Attrs: build-resource-defaults
    resource-stickiness=10

Cluster Properties: cib-bootstrap-options
  stonith-enabled=true

Tags:
 No tags defined
"""


@pytest.mark.parametrize("text", [OLD, NEW])
def test_every_line_is_understood(text):
    topology, notes = adopted(source("config.txt", text))
    service = topology.services["g"]
    assert (service.filesystem.drbd, service.domain.nodes, service.domain.failback) == ("r0", ("b", "a"), True)
    assert [part.monitor for part in service.group] == [20.0, 7.0]
    assert topology.fencing.delay == {"a": 5.0}
    assert not any("not read" in note or "Bread" in note or "<tags>" in note for note in notes), notes


@pytest.mark.parametrize("text", [OLD, NEW])
def test_defect_is_reported_at_its_line(text):
    """The second node has no device. The delay is on a different line in each format."""
    text = text.replace("(id:location-g-b)", "(id:cli-prefer-g)").replace("(id: location-g-b)", "(id: cli-prefer-g)")
    diagnostics = run_rules(read_source_config(classify_sources([source("config.txt", text)])), 60.0)
    line = next(number for number, item in enumerate(text.splitlines(), 1) if "cli-prefer" in item)
    assert [item.location for item in diagnostics if item.rule == "leftover-location-constraint"] == [
        f"config.txt:{line}"
    ]
    assert any("no device fences b" in item.message for item in diagnostics)


def test_default_may_be_followed_by_its_id():
    """With --full."""
    text = NEW.replace("resource-stickiness=10", "resource-stickiness=10 (id: build-resource-stickiness)")
    assert (
        read_source_config(classify_sources([source("config.txt", text)])).cib.defaults["resource-stickiness"][0]
        == "10"
    )


def test_unknown_line_gets_a_note():
    notes = NoteCollector()
    parse_pcs_config(notes, source("c", NEW.replace("resource 'g' prefers node 'b' with score 50", "'g' likes 'b'")))
    assert [note.text for note in notes.notes] == ["'g' likes 'b' (id: location-g-b): not read"]


@pytest.mark.parametrize("lost", ["        monitor: v-m\n", "    Resource: d (class=ocf provider=linbit type=drbd)\n"])
def test_missing_line_does_not_crash(lost):
    """Found by fuzzing."""
    assert make_project(classify_sources([source("c", NEW.replace(lost, ""))])).topology.services


def test_constraints_without_roles():
    """pcs 0.11.5 and later print a role or action only if one was given."""
    text = NEW
    for location, more in (
        ("Colocation Constraints:\n", "  resource 'y' with resource 'g' (id: kk)\n    score=INFINITY\n"),
        ("Order Constraints:\n", "  resource 'g' then resource 'y' (id: oo)\n    kind=Mandatory\n"),
        (
            "Resources:\n",
            "  Resource: y (class=ocf provider=heartbeat type=IPaddr2)\n    Attributes: y-i\n      ip=10.0.0.222\n",
        ),
    ):
        assert location in text
        text = text.replace(location, location + more)
    _, notes = adopted(source("c", text))
    assert not any(note.startswith("c:") and ("kk" in note or "oo" in note) for note in notes), notes


def test_truncated_location_does_not_crash():
    _, notes = adopted(source("pcs.txt", OLD.replace("  Resource: fence-a\n    Dis", "  Resource:\n    Dis")))
    assert any("Resource:" in note for note in notes), notes
