"""Random faults on an attached cluster: they are shown beforehand, and end at once when the run is stopped."""

from __future__ import annotations

import re
import threading
from types import SimpleNamespace

import pytest

from fenceline.attach.audit import AuditLog
from fenceline.attach.cluster import AttachedCluster
from fenceline.attach.live_topology import live_topology
from fenceline.attach.stop import LiveLog
from fenceline.chaos.executor import step_schedule
from fenceline.core.clock import Flag
from fenceline.core.errors import RunStopped
from fenceline.core.progress import Progress
from fenceline.faults.base import make_fault
from fenceline.model.load import load_topology
from fenceline.scenario.live_plan import plan_scenario
from tests.attach.sample import settings
from tests.clocks import WAIT_TIMEOUT_S


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path))
    topology = live_topology(load_topology("web-iscsi"), settings())
    cluster = AttachedCluster(topology, settings(), LiveLog(), AuditLog(None), Progress(print))
    cluster.stack.state = lambda: SimpleNamespace(owner=lambda service: "rs-01")
    yield cluster
    cluster.down()


def plan(cluster, profile):
    texts = {
        "given": 'the topology "web-iscsi" is up and "web" is answering',
        "when": f'chaos of the profile "{profile}" runs for 300 seconds, seed 1',
    }
    steps = [SimpleNamespace(type=kind, keyword=kind.title(), name=text) for kind, text in texts.items()]
    return plan_scenario(steps, cluster, load_topology("web-iscsi"))


def profile_file(tmp_path, faults):
    (path := tmp_path / "mine.yaml").write_text(f"faults: {faults}\n")
    return str(path)


def test_the_plan_has_the_rehearsed_actions_and_says_which_are_skipped(cluster, tmp_path):
    profile = profile_file(tmp_path, "{cpu-overload: 1, clock-step: 1}")
    rehearsed, lines = step_schedule(load_topology("web-iscsi"), "web", profile, 300, 1), plan(cluster, profile).lines
    assert [line for line in lines if re.match(r"  \S", line)] == [f"  {action}" for action in rehearsed.actions]
    assert any("run a real-time busy loop" in line for line in lines)
    assert "    skipped: the fault clock-step is not offered on an attached cluster" in lines


def test_faults_that_a_service_need_not_survive_are_refused(cluster):
    assert "mode survivable" in plan(cluster, "everything").refusal


def test_a_schedule_without_an_offered_fault_is_refused(cluster, tmp_path):
    assert "none of its random faults is offered" in plan(cluster, profile_file(tmp_path, "{clock-step: 1}")).refusal


def test_a_stop_ends_the_wait_for_a_fault_and_allows_no_other(cluster):
    cluster.stop_switch.is_armed = True
    threading.Timer(0.05, cluster.stop_switch.stop, ["the abort probe failed"]).start()
    with pytest.raises(RunStopped):
        Flag(cluster.clock).wait(WAIT_TIMEOUT_S)
    assert "the abort probe failed" in cluster.faults.refusal_reason(make_fault("cpu-overload", node="rs-01"))
