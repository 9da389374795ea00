"""Which node owns a service, according to a ``ClusterState``."""

from __future__ import annotations

import json

import pytest

from fenceline.stacks.state import ClusterState, MemberState, ResourceState


def resource(name, *nodes, group="web", active=True, failed=False):
    return ResourceState(name, "ocf:heartbeat:x", "Started", nodes, active, failed, True, group)


def state(*resources):
    return ClusterState("a", True, "a", (MemberState("a", True), MemberState("b", False)), resources)


@pytest.mark.parametrize(
    ("resources", "owner"),
    [
        ((resource("x", "a"), resource("y", "a")), "a"),
        ((resource("x", "a"), resource("y", "b")), None),  # spread over two nodes
        ((resource("x", "a"), resource("y", "a", "b")), None),  # one resource on both
        ((resource("x", "a"), resource("y", active=False)), None),  # partly started
        ((resource("x", "a"), resource("y", "a", failed=True)), None),
        ((resource("x", active=False), resource("y", active=False)), None),
        ((resource("x"),), None),  # reported as active, but on no node
        ((resource("x", "b", group="other"),), None),
        ((), None),
        ((resource("x", "b"), resource("y", "b")), None),  # on a node that is lost
        ((resource("web", "a", group=None),), "a"),  # not a group, but one resource of that name
        ((resource("x", "a"), resource("z", "b", group="other")), "a"),
    ],
)
def test_owner(resources, owner):
    assert state(*resources).owner("web") == owner


def test_online():
    assert state().online() == ("a",)


def test_a_snapshot_goes_into_the_log():
    raw = json.loads(json.dumps(state(resource("x", "a")).as_dict()))
    assert raw["resources"][0]["nodes"] == ["a"] and raw["members"][1] == {
        "name": "b",
        "online": False,
        "standby": False,
        "pending": False,
        "unclean": False,
        "maintenance": False,
    }
