"""Every kind of probe against real servers, on every driver. script/release-check runs this."""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import get_args

import pytest

from fenceline.judge import judge, load_run
from fenceline.model.declared_daemons import Probe
from fenceline.model.event import Request, events_of, repeatable_lines
from fenceline.model.load import load_topology

CASE = Path(__file__).with_name("cases") / "probes"
DRIVERS = ("virtual", "uml", "libvirt")
START = """\
Feature: Probes
  Scenario: All kinds
    Given the topology "probed" is up and "app" is answering
    When 3 seconds pass
    Then "app" answers within 5 seconds
"""
POWER_CUT = """\
Feature: Probes
  Scenario: Power cut
    Given the topology "probed" is up and "app" is answering
    When 3 seconds pass
    And the power of the active node is cut
    Then "app" fails over within 300 seconds
"""
WITHOUT_A_SERVER = """\
Feature: A command as the probe
  Scenario: It answers
    Given the topology "p" is up and "web" is answering
    Then "web" answers within 5 seconds

  Scenario: It answers again
    Given the topology "p" is up and "web" is answering
    Then "web" answers within 5 seconds
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    shutil.copytree(CASE, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)


def run(feature: str, driver: str) -> str:
    """Run ``feature``, and return the output."""
    Path("probes.feature").write_text(feature)
    command = [sys.executable, "-m", "pytest", "probes.feature", f"--driver={driver}", "--fenceline-seed=1"]
    output = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=3600).stdout
    print(output)
    return output


def latest_run() -> Path:
    return max(Path("reports/runs").glob("2*"))


def test_the_topology_has_every_kind_of_probe():
    application = load_topology("topologies/probed.yaml").services["app"].daemon
    kinds = {kind for probe in (application.probe, *application.other_ports.values()) for kind in probe}
    probe_dict = get_args(Probe)[0]
    assert kinds == set(get_args(get_args(probe_dict)[0]))


@pytest.mark.parametrize("driver", DRIVERS)
def test_every_probe_fails_during_a_failover_and_succeeds_before_and_after(driver):
    assert "1 passed" in run(POWER_CUT, driver)
    events, topology = load_run(latest_run())
    judgement = judge(events, topology)
    (outage,) = (outage for incident in judgement.incidents for outage in incident.outages)
    replies_by_client: dict[tuple[str, str | None], list[Request]] = {}
    for reply in events_of(Request, events):
        replies_by_client.setdefault((reply.kind, reply.recipient), []).append(reply)
    # The command has two routes.
    assert len(replies_by_client) == 2 + len(topology.services["app"].daemon.other_ports)
    third_ns = (outage.end_ns - outage.start_ns) // 3
    for client, replies in replies_by_client.items():
        before = {reply.ok for reply in replies if reply.sent_ns <= outage.start_ns}
        during = {
            reply.ok for reply in replies if outage.start_ns + third_ns < reply.sent_ns < outage.end_ns - third_ns
        }
        after = {reply.ok for reply in replies if reply.sent_ns > outage.end_ns + third_ns}
        assert (True in before, during, True in after) == (True, {False}, True), client
        # In real time, a probe may also time out while the other node boots.
        assert driver != "virtual" or after == {True}, client
    assert {outage.owner_before, outage.owner_after} == {"a", "b"}
    phases_s = {phase.name: phase.seconds for phase in outage.phases}
    assert phases_s["service"] > 5 > phases_s["vip"]


def test_a_command_that_makes_no_connection_succeeds_but_does_not_hide_a_missing_server():
    assert "2 failed" in run(WITHOUT_A_SERVER, "virtual")
    events, topology = load_run(latest_run())
    assert {reply.ok for reply in events_of(Request, events)} == {True}
    assert "fully running on no node" in judge(events, topology).reason


def test_a_run_with_a_command_and_the_client_libraries_repeats():
    path = Path("topologies/probed.yaml")
    path.write_text(path.read_text().replace("{https: /}", '{tcp: ""}'))  # TLS has random numbers
    logs = []
    for _ in range(2):
        assert "1 passed" in run(START, "virtual")
        logs.append(list(repeatable_lines((latest_run() / "events.jsonl").read_text())))
    assert logs[0] == logs[1]
