"""How the guest's watchers determine cluster membership. The log lines are from heartbeat 3.0.6."""

import os

import pytest

from fenceline.model.stack import STACKS
from fenceline.stacks.heartbeat import membership as heartbeat
from fenceline.stacks.heartbeat.membership import HeartbeatWatch, heartbeat_line
from fenceline.stacks.keepalived import membership as keepalived
from fenceline.stacks.keepalived.membership import KeepalivedWatch
from fenceline.stacks.pacemaker import membership as corosync

START = "Nov 21 05:30:42 node1 heartbeat: [843]: info: Configuration validated. Starting heartbeat 3.0.6"
UP = "Nov 21 05:30:43 node1 heartbeat: [843]: info: Local status now set to: 'up'"
ACTIVE = "Nov 21 05:30:43 node1 heartbeat: [843]: info: Local status now set to: 'active'"
PEER_UP = "Nov 21 05:30:44 node1 heartbeat: [843]: info: Status update for node node2: status up"
PEER_ACTIVE = "Nov 21 05:30:44 node1 heartbeat: [843]: info: Status update for node node2: status active"
PING = "Nov 21 05:30:43 node1 heartbeat: [843]: info: Status update for node 192.168.60.9: status ping"
DEAD = "Nov 21 05:28:04 node1 heartbeat: [2090]: WARN: node node2: is dead"
END = "Nov 21 05:28:00 node1 heartbeat: [4287]: info: node1 Heartbeat shutdown complete."
COROSYNC = """\
totem {
    version: 2
}
nodelist {
    node {
        ring0_addr: 10.71.1.11
        name: rs-01
        nodeid: 1
    }
    node {
        nodeid: 2
        ring0_addr: 10.71.1.12
    }
}
"""


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (START, ("", "init")),
        (UP, ("", "up")),
        (ACTIVE, ("", "active")),
        (PEER_ACTIVE, ("node2", "active")),
        (PING, ("192.168.60.9", "ping")),
        (DEAD, ("node2", "dead")),
        (END, ("", "gone")),
        ("Nov 21 05:28:04 node1 ipfail: [2123]: info: Status update: Node node2 now has status dead", None),
        ("Nov 21 05:28:04 node1 heartbeat: [2090]: info: Link node2:eth0 dead.", None),
    ],
)
def test_lines_of_ha_log(line, expected):
    assert heartbeat_line(line) == expected


@pytest.fixture
def follow(tmp_path):
    reported = []
    log, pid = tmp_path / "ha-log", tmp_path / "pid"
    pid.write_text(f"      {os.getpid()}\n")

    def report(state, problem):
        assert state.pop("late_s") == 0.1
        reported.append(state)

    watcher = HeartbeatWatch({"self": "node1", "nodes": ["node1", "node2"]}, report, str(log), str(pid))

    def write(*lines, end="\n"):
        with log.open("a") as file:
            file.write("\n".join(lines) + end)
        watcher.look()
        return reported[-1]

    write.pid, write.log, write.watch, write.reported = pid, log, watcher, reported
    return write


def test_joins_and_leaves_are_reported(follow):
    assert follow(START, UP) == {"quorate": True, "members": ["node1"]}
    assert follow(PING, PEER_UP, PEER_ACTIVE) == {"quorate": True, "members": ["node1", "node2"]}
    assert follow(DEAD) == {"quorate": True, "members": ["node1"]}
    assert follow(END) == {"quorate": False, "members": []}
    assert follow(START) == {"quorate": False, "members": []}


def test_a_partial_line_is_buffered_until_complete(follow):
    follow(START, UP)
    assert follow(PEER_ACTIVE[:-4], end="") == {"quorate": True, "members": ["node1"]}
    assert follow(PEER_ACTIVE[-4:]) == {"quorate": True, "members": ["node1", "node2"]}


def test_a_killed_heartbeat_has_no_members_despite_its_log(follow):
    follow(START, UP, PEER_ACTIVE)
    follow.pid.unlink()
    follow.watch.look()
    assert follow.reported[-1] == {"quorate": False, "members": []}


def test_a_new_log_is_read_from_its_start(follow):
    follow(START, UP, PEER_ACTIVE)
    follow.log.write_text("")
    assert follow(START, ACTIVE) == {"quorate": True, "members": ["node1"]}


def test_keepalived_is_a_member_once_every_instance_has_a_state(tmp_path):
    reported = []
    pid = tmp_path / "pid"
    watcher = KeepalivedWatch(
        {"self": "lb1", "nodes": ["lb1", "lb2"], "instances": ["web"]},
        lambda state, _: reported.append(state),
        str(tmp_path),
        str(pid),
    )
    watcher.look()
    (tmp_path / "vrrp-web").write_text("MASTER\n")
    watcher.look()  # left by an earlier keepalived
    pid.write_text(str(os.getpid()))
    watcher.look()
    (tmp_path / "vrrp-web").write_text("FAULT\n")
    watcher.look()
    assert [state["quorate"] for state in reported] == [False, False, True, False]
    assert reported[2] == {"quorate": True, "members": ["lb1"], "late_s": 0.1}


def test_corosync_members_are_named_as_in_its_configuration(tmp_path):
    assert corosync.parse_members(COROSYNC) == {1: "rs-01", 2: "10.71.1.12"}
    assert corosync.parse_members("nodelist {\n node {\n  name: x\n }\n}\n") == {}
    (tmp_path / "corosync.conf").write_text(COROSYNC)
    reported = []
    watch = corosync.CorosyncWatch(lambda state, _: reported.append(state), str(tmp_path / "corosync.conf"))
    watch._notified(None, 1, 7, 2, [1, 3])
    assert reported == [{"quorate": True, "members": ["rs-01", "3"], "ring": 7}]


def test_each_stack_has_a_watcher():
    config = {"self": "a", "nodes": ["a"], "instances": []}
    assert isinstance(heartbeat.watch(config, print), HeartbeatWatch)
    assert isinstance(keepalived.watch(config, print), KeepalivedWatch)
    assert isinstance(corosync.watch(config, print), corosync.CorosyncWatch)
    assert all(model.membership for model in STACKS.values() if model.is_known)
