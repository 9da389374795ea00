"""Conversion of published ha.cf and haresources files (R2 and R5)."""

import re

import pytest

from fenceline.config.convert.combine import import_sources
from fenceline.config.convert.validation import validate_topology
from fenceline.core.errors import FencelineError
from tests.importers.files import DATA, imported, line_of, source

R2_CF = (DATA / "r2-ha.cf").read_text()
R2_RESOURCES = (DATA / "r2-haresources").read_text()


def _r2(more_cf: str = "", more_resources: str = ""):
    return imported(source("ha.cf", R2_CF + more_cf), source("haresources", R2_RESOURCES + more_resources))


def test_r2():
    topology, draft = imported("r2-ha.cf", "r2-haresources")
    stack = topology.stack
    assert (stack.keepalive, stack.warntime, stack.deadtime) == (1.5, 3.0, 6.0)
    assert (stack.media, str(stack.mcast_group), stack.udpport) == ("mcast", "225.0.0.1", 694)
    assert stack.ping == ("client",)
    assert stack.ipfail
    service = topology.services["service"]
    assert service.domain.nodes == ("node1", "node2")
    assert service.domain.failback
    assert [part.kind for part in service.group] == ["vip", "filesystem", "daemon"]
    assert str(service.vip.address) == "192.168.60.200"
    assert (service.filesystem.export, service.filesystem.mountpoint) == ("htdoc", "/var/www/html")
    assert topology.fencing.method == "none"
    assert [note.partition(": ")[0] for note in draft.notes] == [
        "r2-ha.cf",
        line_of("r2-ha.cf", "mcast "),
        line_of("r2-ha.cf", "ping "),
        *["r2-haresources:2"] * 3,
    ]


def test_r5_notes_what_it_cannot_express():
    topology, draft = imported("r5-ha.cf", "r5-haresources", "r5-authkeys")
    assert (topology.stack.initdead, topology.stack.media, topology.stack.auth) == (60.0, "ucast", "sha1")
    assert topology.stack.ping_group == {"gateways": ("client",)}
    assert not topology.services["service"].domain.failback
    notes = "\n".join(draft.notes)
    for words in (
        f"{line_of('r5-ha.cf', 'watchdog')}: watchdog /dev/watchdog: not expressed",
        "10.0.0.20 becomes 10.0.0.148",
        "10.0.0.1 10.0.0.2",
        "r uses DRBD's defaults",
    ):
        assert words in notes
    assert topology.services["service"].filesystem.drbd == "r"


def test_the_order_of_the_files_does_not_matter():
    assert imported("r2-haresources", "r2-ha.cf")[0].services == imported("r2-ha.cf", "r2-haresources")[0].services


def test_other_stonith_plugins_become_a_bmc():
    topology, draft = _r2("stonith_host * baytech 10.0.0.3 mylogin notARealSecret\n")
    assert topology.fencing.method == "ipmi"
    assert any("STONITH by baytech" in note for note in draft.notes)
    assert not any("notARealSecret" in note for note in draft.notes)


def test_crm_and_a_second_medium_are_noted():
    _, draft = _r2("crm yes\nbcast eth1\nserial /dev/ttyS0\n")
    assert sum("crm" in note or "bcast" in note or "serial" in note for note in draft.notes) == 3


def test_line_for_an_unknown_node_is_left_out():
    topology, draft = _r2("", "node3 httpd\n")
    assert list(topology.services) == ["service-1"]
    assert any("node3 is not a node" in note for note in draft.notes)


@pytest.mark.parametrize(
    ("ha_cf", "resources", "words"),
    [
        ("keepalive 1\n", R2_RESOURCES, "names no node"),
        (R2_CF, "node1 10.0.0.1.2 MailTo::x\n", "none of its services"),
        (R2_CF + "deadtime soon\n", R2_RESOURCES, r"ha\.cf:14: 'soon' is not a duration"),
        (R2_CF + "udpport high\n", R2_RESOURCES, r"ha\.cf:14: 'high' is not a number"),
        ("mcast eth0\n" + R2_CF.replace("mcast eth0", "#"), R2_RESOURCES, r"ha\.cf:1: mcast has no group"),
    ],
)
def test_incomplete_cluster_is_refused(ha_cf, resources, words):
    with pytest.raises(FencelineError, match=words):
        imported(source("ha.cf", ha_cf), source("haresources", resources))


def test_authkeys_must_choose_a_method():
    with pytest.raises(FencelineError, match=r"keys:2: auth 1 chooses rot13"):
        imported("r2-ha.cf", "r2-haresources", source("keys", "auth 1\n1 rot13 x\n"))


def test_known_mistake_is_kept_and_noted():
    draft = import_sources([source("ha.cf", f"{R2_CF}initdead 1\n"), source("r2-haresources")], "x")
    notes = []
    topology = validate_topology(draft.raw, "ha.cf", notes.append)
    assert topology.mistakes == ("initdead-below-deadtime",) and "initdead-below-deadtime" in notes[0]


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("node more", r"ha\.cf:\d+: haresources are for two nodes, and there are 3"),
        ("mcast eth1 everybody 694 1 0", r"ha\.cf:\d+: mcast: everybody is not a group address"),
    ],
)
def test_invalid_directive_is_refused_with_its_line(line, words):
    text = re.sub(r"(?m)^(ucast|bcast|mcast).*\n", "", R2_CF)
    with pytest.raises(FencelineError, match=words):
        imported(source("ha.cf", f"{text}{line}\n"), "r2-haresources")


def test_ipfail_without_a_ping_node_does_nothing():
    text = re.sub(r"(?m)^(ping|respawn).*\n", "", R2_CF)
    text += "respawn hacluster /usr/lib/heartbeat/ipfail\n"
    topology, draft = imported(source("ha.cf", text), "r2-haresources")
    assert not topology.stack.ipfail and any("ipfail: left out" in note for note in draft.notes)


def test_script_arguments_and_two_drbd_resources_in_one_line():
    line = "node1 drbddisk::a drbddisk::b Filesystem::/dev/drbd0::/srv/x::ext4 192.168.50.200 nginx::-x\n"
    text = (DATA / "r2-ha.cf").read_text().replace("keepalive 1500ms", "keepalive 1500000us") + "ping 10.0.0.1\n"
    topology, draft = imported(
        source("ha.cf", text + "respawn hacluster /usr/lib/heartbeat/ipfail -v\n"), source("haresources", line)
    )
    assert (topology.services["service"].filesystem.drbd, topology.stack.ipfail) == ("a", True)
    for words in ("which DRBD resource /dev/drbd0 is, of a, b", "nginx::-x: its arguments are not expressed: -x"):
        assert any(words in note for note in draft.notes), draft.notes


def test_a_ucast_line_without_arguments_adds_no_link():
    assert _r2("ucast\n")[0].networks == _r2()[0].networks
