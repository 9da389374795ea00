"""A first draft of a topology gets all its errors at once, each with its line."""

from __future__ import annotations

import re

import pytest

from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_topology, load_with_overrides

DRAFT = """\
name: draft
nodes:
  a: {}
  b: {memory: lots}
  san: {role: storage}
networks:
  hb: {role: heartbeat, subnet: 10.1.1.0/24}
  svc: {role: service, subnet: 192.168.5.0/24}
  mgmt: {role: management, subnet: 10.1.2.0/24}
  st: {role: storage, subnet: 10.1.3.0/24}
storage:
  iscsi: {target: san, luns: [{name: www, size: 64M, filesystem: ext4}]}
stack: {kind: pacemaker, quorum: {policy: two-node}}
stonith:
  method: fence_ipmilan
services:
  web:
    group:
      - {kind: IPaddr2, address: 192.168.6.10}
      - {kind: filesystem, lun: wwww, mountpiont: /srv/www}
    domain: {nodes: a}
"""


def errors(tmp_path, text: str) -> list[str]:
    (tmp_path / "draft.yaml").write_text(text)
    with pytest.raises(TopologyError) as caught:
        load_topology(str(tmp_path / "draft.yaml"))
    return [line.removeprefix(f"  {tmp_path}/draft.yaml:") for line in str(caught.value).splitlines()[1:]]


def test_all_errors_come_at_once_with_their_lines(tmp_path):
    assert [re.sub("must be one of .*;", "...;", line) for line in errors(tmp_path, DRAFT)] == [
        "4: nodes.b.memory: 'lots' is not a size: write for example 64M or 1G",
        "13: stack.quorum.policy: ...; write `policy: two_node`",
        "14: stonith: there is no such field; write `fencing: {method: fence_ipmilan}`",
        "15: fencing.method: ...; write `method: ipmi`",
        "19: services.web.group.0.kind: ...; write `kind: vip`",
        "19: services.web.group.0.address: 192.168.6.10 is not in the service network 192.168.5.0/24",
        "20: services.web.group.1.mountpiont: there is no such field; write `mountpoint: /srv/www`",
        "20: services.web.group.1.lun: there is no LUN 'wwww' in storage.iscsi.luns",
        "21: services.web.domain.nodes: must be a list; write `nodes: [a]`",
    ]


@pytest.mark.parametrize(
    ("command", "hint"),
    [("iptables -F", "[iptables -F]"), ("echo a,b", "['echo a,b']"), ("sync; " * 20, '["..."]'), ("a\nb", '["..."]')],
)
def test_a_command_in_place_of_a_list_stays_one_item(command, hint):
    with pytest.raises(TopologyError, match=re.escape(f"must be a list; write `rc_local: {hint}`")):
        load_with_overrides("web-iscsi", (), {"nodes": {"rs-01": {"rc_local": command}}}, "the test")


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("kind: vip", "kind: banana"),
        ("subnet: 192.168.98.0/24", "subnet: none"),
        ("role: storage, memory", "role: warehouse, memory"),
        ("size: 64M", "size: []"),
        ("method: ipmi", "method: 7"),
        ("kind: pacemaker", "kind: []"),
        ("policy: two_node", "policy: 7"),
        ("address: 192.168.98.244, ", ""),
        ("rs-02: {}", "rs-02: 7"),
        ("failover_budget: 30s", "failover_budget: {}"),
    ],
)
def test_one_mistake_gives_one_error_in_plain_words(tmp_path, old, new):
    text = (TOPOLOGY_DIR / "web-iscsi.yaml").read_text()
    assert old in text
    (error,) = errors(tmp_path, text.replace(old, new, 1))
    assert re.match(r"\d+: ", error) and not re.search("Input|[Tt]uple|Field required|dictionary", error)


def test_an_override_has_no_line_in_the_file():
    with pytest.raises(TopologyError, match=r"\n  stack.token: "):
        load_with_overrides("web-iscsi", (), {"stack": {"token": "soon"}}, "the scenario")


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("failback: false", "nofailback: true", "there is no such field; there are"),
        ("{kind: vip", "{type: IPaddr2", "use kind, which must be one of"),
        ("quorum: {policy: two_node}", "quorum: two_node", "write `quorum: {policy: two_node}`"),
        ("  iscsi:", "  iSCSI:", "write `iscsi: "),
    ],
)
def test_suggestions(tmp_path, old, new, expected):
    (error,) = errors(tmp_path, (TOPOLOGY_DIR / "web-iscsi.yaml").read_text().replace(old, new, 1))
    assert expected in error


def test_an_unknown_field_hides_no_other_error(tmp_path):
    text = "author: me\n" + (TOPOLOGY_DIR / "web-iscsi.yaml").read_text().replace("lun: www", "lun: ww")
    assert len(errors(tmp_path, text)) == 2
