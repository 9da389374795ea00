"""The fence agent that selects nodes by plug, called as a cluster manager calls it."""

from __future__ import annotations

import json
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from fenceline.guest import fence

BMCS = {
    node: {"address": f"10.71.4.11{number}", "port": 623, "user": "fenceline", "password": "x y"}
    for number, node in enumerate(("rs-01", "rs-02"), 1)
}


@pytest.fixture
def agent_input(tmp_path, monkeypatch):
    (tmp_path / "bmcs.json").write_text(json.dumps(BMCS))
    agent = tmp_path / "agent"
    agent.write_text(f"#!/bin/sh\ncat > {tmp_path}/told\ngrep -q action=status {tmp_path}/told && exit 2\nexit 0\n")
    agent.chmod(0o755)
    monkeypatch.setattr(fence, "BMCS", str(tmp_path / "bmcs.json"))
    monkeypatch.setattr(fence, "AGENT", str(agent))
    return lambda: (tmp_path / "told").read_text().splitlines()


@pytest.mark.parametrize(
    "lines",
    [["action=off\n", "plug=rs-02\n"], ["# c\n", "option=off\n", "port=rs-02\n"], ["action=off\n", "nodename=rs-02\n"]],
)
def test_a_plug_selects_the_bmc_of_a_node(agent_input, lines):
    assert fence.main([], lines) == 0
    assert {"ip=10.71.4.112", "action=off", "password=x y", "lanplus=1"} <= set(agent_input())


def test_options_on_the_command_line(agent_input):
    assert fence.main(["-o", "status", "--plug=rs-01"], []) == 2  # fence_ipmilan's status for "off"
    assert "ip=10.71.4.111" in agent_input()
    with pytest.raises(SystemExit, match="unknown option -z"):
        fence.main(["-z"], [])


def test_metadata_and_list(agent_input, capsys):
    assert fence.main([], ["action=metadata\n"]) == 0
    metadata = ElementTree.fromstring(capsys.readouterr().out)
    assert {action.get("name") for action in metadata.iter("action")} >= {"off", "on", "reboot", "monitor", "list"}
    assert fence.main([], ["action=list\n"]) == 0 and capsys.readouterr().out == "rs-01,rs-01\nrs-02,rs-02\n"
    assert fence.main([], ["action=list-status\n"]) == 0 and capsys.readouterr().out == "rs-01,,off\nrs-02,,off\n"
    assert fence.main([], ["action=monitor\n"]) == 0


@pytest.mark.parametrize(
    "lines", [["action=off\n"], ["action=off\n", "plug=rs-09\n"], ["action=lift\n", "plug=rs-01\n"]]
)
def test_unsupported_requests_are_refused(agent_input, capsys, lines):
    assert fence.main([], lines) == 1
    assert "the actions are on, off, reboot, status; the nodes are rs-01, rs-02" in capsys.readouterr().err


def test_the_agent_runs_standalone():
    ran = subprocess.run([sys.executable, fence.__file__, "-o", "metadata"], capture_output=True, check=True)
    assert b"resource-agent" in ran.stdout
