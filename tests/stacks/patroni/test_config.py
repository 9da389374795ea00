"""The generated configuration of Patroni, and the requests to its API."""

import subprocess

import pytest
import yaml

from fenceline.model.load import TopologyError, load_topology, load_with_overrides
from fenceline.stacks.patroni.config import api_command, patroni_yml

#: Like curl 7.61, it lacks --fail-with-body. It prints the reply, and then the format of -w.
OLD_CURL = """#!/bin/sh
case "$*" in *--fail-with-body*) exit 2;; *'-w  %{{http_code}}') printf '{body} {code}'; exit {status};; esac
"""


@pytest.mark.parametrize(
    ("body", "code", "status", "expected"),
    [("Switched over", "200", 0, 0), ("no good candidates", "412", 0, 22), ("", "503", 0, 22), ("", "000", 28, 28)],
)
def test_a_request_needs_no_recent_curl(tmp_path, body, code, status, expected):
    (tmp_path / "curl").write_text(OLD_CURL.format(body=body, code=code, status=status))
    (tmp_path / "curl").chmod(0o755)
    command, environment = api_command("/switchover", {"leader": "a"}), {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stdout) == (expected, body)


def test_the_watchdog_is_the_usual_device():
    assert yaml.safe_load(patroni_yml(load_topology("pgsql-patroni"), "db-01"))["watchdog"]["device"] == "/dev/watchdog"


def patroni_with(**stack):
    return load_with_overrides("pgsql-patroni", (), {"stack": stack}, "the test")


def test_a_tag_that_is_false_is_no_text():
    topology = patroni_with(tags={"db-02": {"nofailover": False, "nosync": "yes", "replicatefrom": "db-03"}})
    tags = {"nofailover": False, "nosync": True, "replicatefrom": "db-03"}
    assert yaml.safe_load(patroni_yml(topology, "db-02"))["tags"] == tags
    assert "tags" not in yaml.safe_load(patroni_yml(topology, "db-01"))


def test_quorum_commit_is_a_synchronous_mode():
    dynamic = yaml.safe_load(patroni_yml(patroni_with(quorum_commit=True, synchronous_node_count=2), "db-01"))
    assert dynamic["bootstrap"]["dcs"].items() >= {"synchronous_mode": "quorum", "synchronous_node_count": 2}.items()


@pytest.mark.parametrize(
    ("stack", "words"),
    [
        ({"tags": {"db-09": {"nosync": True}}}, "db-09: is no member; there are db-01"),
        ({"synchronous_mode": "off", "synchronous_node_count": 2}, "need on or strict"),
    ],
)
def test_settings_without_effect_are_refused(stack, words):
    with pytest.raises(TopologyError, match=words):
        patroni_with(**stack)
