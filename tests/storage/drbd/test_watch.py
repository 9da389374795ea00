"""Parsing DRBD 8.4.11's event stream and /proc/drbd, as recorded in a guest (drbd-utils 9.22)."""

from __future__ import annotations

import sys

import pytest

from fenceline.storage.drbd.watch import ABSENT, DrbdState, DrbdWatch, parse_event, parse_out_of_sync
from tests.clocks import WAIT_TIMEOUT_S

FIRST = """\
exists resource name:r0 role:Secondary suspended:no write-ordering:flush
exists connection name:r0 peer-node-id:0 conn-name:peer connection:Connected role:Secondary congested:no
exists device name:r0 volume:0 minor:0 disk:UpToDate size:65496 read:0 written:0 al-writes:8 bm-writes:0 \
upper-pending:0 lower-pending:0 al-suspended:no blocked:no
exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 replication:Established peer-disk:UpToDate \
resync-suspended:no received:0 sent:0 out-of-sync:65496 pending:0 unacked:0
exists -
"""
LOST = """\
change connection name:r0 peer-node-id:0 conn-name:peer connection:TearDown role:Unknown
change peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 replication:Off peer-disk:DUnknown received:400 sent:0
change connection name:r0 peer-node-id:0 conn-name:peer
change connection name:r0 peer-node-id:0 conn-name:peer connection:Connecting
"""
HELPER = "call helper name:r0 peer-node-id:0 conn-name:peer volume:0 minor:0 helper:before-resync-source"
PROC = """\
version: 8.4.11 (api:1/proto:86-101)
srcversion: DA6B55A41DED5E58CDBAB30 

 1: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----
    ns:220 nr:0 dw:800 dr:220 al:9 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:65276
	[>...................] sync'ed:  6.3% (65276/65496)K
	finish: 0:02:43 speed: 220 (220) K/sec
"""  # noqa: W291 as the kernel writes it


def feed_lines(text: str, state: DrbdState | None = None):
    state = state or DrbdState({"r0": 0})
    return [change for line in text.splitlines() for change in state.feed(line)]


def test_the_initial_state():
    assert feed_lines(FIRST) == [
        ("drbd.role", {"resource": "r0", "role": "Secondary"}),
        ("drbd.connection", {"resource": "r0", "connection": "Connected", "peer_role": "Secondary"}),
        ("drbd.disk", {"resource": "r0", "disk": "UpToDate", "peer_disk": "DUnknown", "replication": "Off"}),
        ("drbd.disk", {"resource": "r0", "disk": "UpToDate", "peer_disk": "UpToDate", "replication": "Established"}),
    ]


def test_a_change_is_reported_once():
    state = DrbdState({"r0": 0})
    feed_lines(FIRST, state)
    assert feed_lines("change resource name:r0 role:Primary", state) == [
        ("drbd.role", {"resource": "r0", "role": "Primary"})
    ]
    assert feed_lines("change resource name:r0 role:Primary", state) == []
    assert [data.get("connection") or data["peer_disk"] for _, data in feed_lines(LOST, state)] == [
        "TearDown",
        "DUnknown",
        "Connecting",
    ]


def test_a_resource_that_is_taken_down():
    state = DrbdState({"r0": 0})
    feed_lines(FIRST, state)
    gone = feed_lines("destroy resource name:r0", state)
    assert gone == [("drbd.role", {"resource": "r0", "role": "Unconfigured"})]


def test_helpers_are_reported_when_called_and_when_they_end():
    expected = {"resource": "r0", "helper": "before-resync-source"}
    assert feed_lines(HELPER) == [("drbd.helper", {**expected, "status": None})]
    assert feed_lines(HELPER.replace("call", "response") + " status:0") == [("drbd.helper", {**expected, "status": 0})]
    # crm-fence-peer.sh returned 4: the cluster keeps the peer from being promoted
    assert feed_lines("response helper name:r0 peer-node-id:0 conn-name:peer helper:fence-peer status:1024") == [
        ("drbd.helper", {"resource": "r0", "helper": "fence-peer", "status": 4})
    ]


def test_other_resources_are_ignored():
    assert feed_lines("change resource name:r7 role:Primary") == []


def test_the_end_of_the_stream_invalidates_all_states():
    state = DrbdState({"r0": 0})
    feed_lines(FIRST, state)
    state.lost()
    assert state.snapshot() == [(kind, {"resource": "r0", **data}) for kind, data in ABSENT.items()]


@pytest.mark.parametrize("line", ["", "no resources defined!", "exists"])
def test_lines_that_are_not_events(line):
    with pytest.raises(ValueError, match="not a line of events2"):
        parse_event(line)


def test_blocks_out_of_sync():
    assert parse_out_of_sync(PROC) == {1: 65276}
    assert parse_out_of_sync("version: 8.4.11 (api:1/proto:86-101)\n 0: cs:Unconfigured\n") == {}
    state = DrbdState({"r0": 0, "r1": 1})
    assert state.look(PROC) == [("drbd.oos", {"resource": "r1", "kib": 65276})]
    assert state.look(PROC) == []
    assert ("drbd.oos", {"resource": "r1", "kib": 65276}) in state.snapshot()


def test_the_stream_is_followed_and_its_end_is_reported():
    import threading

    reported, ended = [], threading.Event()

    def report(line):
        reported.append(line)
        if line is None:
            ended.set()
            threading.Event().wait()  # the daemon thread would otherwise start its command again during later tests

    DrbdWatch(report, (sys.executable, "-c", "print('exists -')")).start()
    assert ended.wait(WAIT_TIMEOUT_S)
    assert reported[:2] == ["exists -\n", None]


#: Written from drbdsetup(8) of DRBD 9, "events2". No DRBD 9 has been run.
DRBD_9 = """\
exists resource name:r0 role:Primary suspended:no force-io-failures:no may_promote:no promotion_score:10102
exists connection name:r0 peer-node-id:1 conn-name:bravo.example.org connection:Connected role:Secondary
exists connection name:r0 peer-node-id:2 conn-name:arbiter connection:Connecting role:Unknown
exists device name:r0 volume:0 minor:0 backing_dev:/dev/vdc disk:UpToDate client:no quorum:yes
exists peer-device name:r0 peer-node-id:1 conn-name:bravo.example.org volume:0 replication:Established \
peer-disk:UpToDate peer-client:no resync-suspended:no
exists peer-device name:r0 peer-node-id:2 conn-name:arbiter volume:0 replication:Off peer-disk:Diskless peer-client:yes
exists path name:r0 peer-node-id:1 conn-name:bravo.example.org local:ipv4:10.0.0.1:7789 peer:ipv4:10.0.0.2:7789 \
established:yes
exists -
"""


def test_drbd_9_is_read_without_its_tie_breaker():
    state = DrbdState({"r0": 0}, ["alpha", "bravo"])
    for line in DRBD_9.splitlines():
        state.feed(line)
    assert dict(state.snapshot()) == {
        "drbd.role": {"resource": "r0", "role": "Primary"},
        "drbd.connection": {"resource": "r0", "connection": "Connected", "peer_role": "Secondary"},
        "drbd.disk": {"resource": "r0", "disk": "UpToDate", "peer_disk": "UpToDate", "replication": "Established"},
    }
    (lost,) = state.feed("change connection name:r0 peer-node-id:1 conn-name:bravo connection:Timeout role:Unknown")
    assert lost[1]["connection"] == "Timeout"
    statistics = "exists statistics name:r0 peer-node-id:1 conn-name:bravo volume:0 replication:Off out-of-sync:12"
    assert state.feed(statistics) == [("drbd.oos", {"resource": "r0", "kib": 12})]


def test_the_nameless_peer_of_drbd_8_is_a_member():
    state = DrbdState({"r0": 0}, ["alpha", "bravo"])
    for line in FIRST.splitlines():
        state.feed(line)
    assert dict(state.snapshot())["drbd.disk"]["peer_disk"] == "UpToDate"


def peer(name: str) -> str:
    return f"name:r0 peer-node-id:{ord(name[-1])} conn-name:{name}"


def healthy(peers=("b",), volumes=(0,), members=("a", "b")) -> DrbdState:
    state = DrbdState({"r0": None}, members)
    state.feed("exists resource name:r0 role:Secondary")
    for volume in volumes:
        state.feed(f"exists device name:r0 volume:{volume} minor:{volume + 4} disk:UpToDate")
    for name in peers:
        state.feed(f"exists connection {peer(name)} connection:Connected role:Secondary")
        for volume in volumes:
            state.feed(f"exists peer-device {peer(name)} volume:{volume} replication:Established peer-disk:UpToDate")
    return state


def current(state: DrbdState) -> dict:
    return {key: value for _, data in state.snapshot() for key, value in data.items()}


def test_a_volume_that_recovers_does_not_hide_one_that_has_failed():
    state = healthy(volumes=(0, 1))
    state.feed("change device name:r0 volume:1 disk:Inconsistent")
    state.feed("change device name:r0 volume:0 disk:Diskless")
    state.feed("change device name:r0 volume:1 disk:UpToDate")
    state.feed(f"change peer-device {peer('b')} volume:0 peer-disk:Diskless")
    state.feed(f"change peer-device {peer('b')} volume:1 peer-disk:UpToDate")
    assert (current(state)["disk"], current(state)["peer_disk"]) == ("Diskless", "Diskless")
    assert current(state)["volumes"] == {"0": "Diskless", "1": "UpToDate"}
    state.feed("change device name:r0 volume:0 disk:UpToDate")
    assert current(state)["disk"] == "UpToDate"


@pytest.mark.parametrize("members", [("a", "b", "c"), ("a", "c"), ("a-hb", "b-hb", "c-hb")])
@pytest.mark.parametrize(
    ("line", "connection"),
    [("change connection {} connection:StandAlone", "StandAlone"), ("destroy connection {}", "Unconfigured")],
)
def test_a_peer_that_reconnects_does_not_hide_one_that_is_lost(members, line, connection):
    state = healthy(("b", "c"), members=members)
    state.feed(line.format(peer("b")))
    state.feed(f"change connection {peer('c')} connection:Connecting")
    state.feed(f"change connection {peer('c')} connection:Connected")
    assert current(state)["connection"] == connection


def test_drbd_may_know_a_member_by_another_name():
    state = healthy(("db02",), members=("db01-hb", "db02-hb"))
    assert (current(state)["connection"], current(state)["peer_disk"]) == ("Connected", "UpToDate")
    assert state.feed(f"call helper {peer('db02')} volume:0 helper:split-brain")


def test_a_diskless_member_is_no_tie_breaker():
    state = healthy(("b", "c"), members=("a", "b.example.org", "c"))
    state.feed(f"change peer-device {peer('b')} volume:0 peer-disk:Diskless peer-client:yes")
    assert current(state)["peers"] == {"b": "Diskless", "c": "UpToDate"}


def test_a_resource_may_come_up_again_with_fewer_volumes():
    state = healthy(volumes=(0, 1))
    for line in ("device name:r0 volume:0", "device name:r0 volume:1", "resource name:r0"):
        state.feed(f"destroy {line}")
    state.feed("create device name:r0 volume:0 disk:UpToDate")
    assert current(state)["disk"] == "UpToDate"


def test_the_backlog_is_that_of_all_volumes():
    state = healthy(volumes=(0, 1))
    state.feed(f"exists statistics {peer('b')} volume:0 out-of-sync:12")
    state.feed(f"exists statistics {peer('b')} volume:1 out-of-sync:0")
    assert current(state)["kib"] == 12
    state.look(" 4: cs:Connected\n oos:0\n 5: cs:Connected\n oos:8\n 6: cs:Connected\n oos:99\n")
    assert current(state)["kib"] == 8
