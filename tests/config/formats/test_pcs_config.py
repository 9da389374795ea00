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


def read_text(text: str):
    """Return the elements of the output ``text`` of pcs config, and the lines that were not read."""
    notes = NoteCollector()
    root, _ = parse_pcs_config(notes, source("c", f"Pacemaker Nodes:\n n1 n2\n{text}"))
    return list(root.walk()), [note.text.removesuffix(": not read") for note in notes.notes]


def attributes_of(elements, tag: str) -> list[dict]:
    return [element.attributes for element in elements if element.tag == tag]


@pytest.mark.parametrize(
    ("heading", "selector"),
    [
        ("Target (node): n2", {"target": "n2"}),
        ("Target (regexp): n.*", {"target-pattern": "n.*"}),
        ("Target (regexp): n", {"target-pattern": "n"}),
        ("Target (attribute): rack=1", {"target-attribute": "rack", "target-value": "1"}),
        ("Target: n[12]", {"target-pattern": "n[12]"}),
        ("Target: rack=1", {"target-attribute": "rack", "target-value": "1"}),
        ("Target (moon): n2", None),
    ],
)
def test_a_fencing_level_stays_with_its_target(heading, selector):
    elements, unread = read_text(
        f"Fencing Levels:\n  Target (node): n1\n    Level 1: f1\n  {heading}\n    Level 2: pdu-a pdu-b\n"
    )
    second = [{"index": "2", **selector, "devices": "pdu-a,pdu-b"}] if selector else []
    assert attributes_of(elements, "fencing-level") == [{"index": "1", "target": "n1", "devices": "f1"}, *second]
    assert bool(unread) is not bool(selector)


RULES = """\
Location Constraints:
  resource 'web' prefers node 'n1' with score 5 (id: plain)
  resource 'ip' (id: first)
    Rules:
      Rule: score=100
        Expression: site eq a
  {heading}
    resource-discovery=never
    Rules:
      Rule (not yet in effect): score=-INFINITY
        Expression:
          Date Spec: weekdays=6-7
"""


@pytest.mark.parametrize(
    ("heading", "subject"),
    [
        ("resource pattern 'db.*' (id: second)", {"rsc-pattern": "db.*"}),
        ("resource pattern '^db:(a)' (id: second)", {"rsc-pattern": "^db:(a)"}),
        ("Promoted resource 'db' (id: second)", {"rsc": "db", "role": "Promoted"}),
        ("Resource pattern: db.* (id: second)", {"rsc-pattern": "db.*"}),
        ("some later kind of heading", None),
    ],
)
def test_a_rule_and_its_options_stay_with_their_heading(heading, subject):
    elements, unread = read_text(RULES.format(heading=heading))
    assert attributes_of(elements, "rsc_location") == [
        {"id": "plain", "rsc": "web", "node": "n1", "score": "5"},
        {"id": "first", "rsc": "ip"},
        *([{"id": "second", "resource-discovery": "never", **subject}] if subject else []),
    ]
    assert attributes_of(elements, "date_spec") == ([{"weekdays": "6-7"}] if subject else [])
    assert bool(unread) is not bool(subject)


def test_the_role_of_a_location_constraint_is_kept_and_its_lifetime_is_no_rule():
    elements, unread = read_text(
        "Location Constraints:\n  Promoted resource 'db' avoids node 'n1' with score INFINITY (id: l)\n"
        "    Lifetime:\n      Rule: score=INFINITY\n        Expression: date lt 2020-01-01\n"
    )
    expected = {"id": "l", "rsc": "db", "role": "Promoted", "node": "n1", "score": "-INFINITY"}
    assert attributes_of(elements, "rsc_location") == [expected]
    assert not attributes_of(elements, "rule") and unread[0] == "Lifetime:"


def test_a_default_with_a_rule_does_not_apply_to_everything():
    elements, unread = read_text(
        "Operations Defaults:\n  Meta Attrs: all\n    timeout=20s\n  Meta Attrs: slow score=10\n    timeout=600s\n"
        "    Rule: boolean-op=and score=INFINITY\n      Expression: resource ::Filesystem\n"
    )
    assert attributes_of(elements, "nvpair") == [{"name": "timeout", "value": "20s"}]
    assert unread == ["Rule: boolean-op", "Expression: resource ::Filesystem"]


def test_the_alerts_and_descriptions_of_pcs_0_12():
    elements, unread = read_text(
        "Resources:\n  Resource: r (class=ocf provider=heartbeat type=Dummy)\n    Description: a=b\n"
        "Alerts:\n  Alert: mail\n    Description: to us\n    Path: /usr/bin/mail.sh\n"
    )
    assert attributes_of(elements, "alert") == [{"id": "mail", "path": "/usr/bin/mail.sh"}]
    assert not unread and not attributes_of(elements, "nvpair")
