"""The hash that a published schedule has of its topology."""

from fenceline.chaos.topology_key import topology_key
from fenceline.model.load import load_with_overrides


def key(**changes):
    return topology_key(load_with_overrides("web-iscsi", [], changes, "a test"))


def with_parameter(name, value):
    return key(fencing={"extra": {"ipmi": {name: value}}})


def test_a_password_cannot_be_tested_against_the_key():
    assert with_parameter("password", "hunter2") == with_parameter("password", "hunter3")


def test_any_other_value_changes_the_key():
    assert with_parameter("login_timeout", "2") != with_parameter("login_timeout", "3")
    assert key(stack={"token": "2s"}) != key()
