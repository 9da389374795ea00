"""A variation must reach the cluster, or else a comparison would report that it makes no difference."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
import yaml

from fenceline.chaos.outcome import Outcome
from fenceline.cli import main
from fenceline.cli.commands import experiment
from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_with_overrides, merged
from fenceline.model.variation import varied_changes
from fenceline.model.verdict import Verdict
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.feature_checks import feature_problems
from fenceline.scenario.feature_reader import read_feature

SHOPDB = """\
name: shopdb
nodes: {db1: {}, db2: {}}
networks:
  ring0: {role: heartbeat, subnet: 10.40.1.0/24}
  public: {role: service, subnet: 10.40.2.0/24}
  repl: {role: storage, subnet: 10.40.3.0/24}
  mgmt: {role: management, subnet: 10.40.4.0/24}
storage: {drbd: [{name: pg, size: 2G, network: repl}]}
provision: {script: ../build.sh}
services: {db: {failover_budget: 60s}}
"""
#: {topology: (the shipped one that describes it, its own files)}
ADOPTED = {
    "whole": ("web-iscsi", ["cib.xml", "corosync.conf"]),
    "cib-only": ("web-iscsi", ["cib.xml"]),
    "mirror": ("ledger-drbd", ["cib.xml", "corosync.conf"]),
    "vrrp": ("haproxy-keepalived", ["nodes/lb1/files/etc/keepalived/keepalived.conf"]),
}


@pytest.fixture
def folders(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (topologies := tmp_path / "topologies").mkdir()
    (topologies / "shopdb.yaml").write_text(SHOPDB)
    (tmp_path / "build.sh").write_text("true\n")
    for name, (shipped, files) in ADOPTED.items():
        for file in files:
            (tmp_path / name / file).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name / file).touch()
        raw = yaml.safe_load((TOPOLOGY_DIR / f"{shipped}.yaml").read_text())
        raw = merged(raw, {"name": name, "stack": {"config": f"../{name}"}})
        (topologies / f"{name}.yaml").write_text(yaml.safe_dump(raw))
    return [topologies]


@pytest.mark.parametrize(
    ("name", "setting", "problem"),
    [
        ("shopdb", "stack.token=3s", "stack.token only describes it: make the change in .*build.sh"),
        ("shopdb", "stack={token: 3s}", "stack.token only"),
        ("shopdb", "fencing.priority_delay=5s", "fencing.priority_delay only"),
        ("shopdb", "services.db.group.2.monitor=5s", "monitor only"),
        ("shopdb", "services.db.domain.failback=true", "failback only"),
        ("shopdb", "storage.drbd.0.protocol=A", "protocol only"),
        ("shopdb", "nodes.db1.votes=2", "votes only"),
        ("shopdb", "/etc/corosync/corosync.conf=new", "would replace /etc/corosync/corosync.conf"),
        ("whole", "stack.token=7s", "stack.token only describes it: make the change in the files in .*whole"),
        ("whole", "stack.token=soon", "stack.token only"),
        ("whole", "services.web.group.2.monitor=3s", "monitor only"),
        ("whole", "/etc/corosync/corosync.conf=new", "would replace"),
        ("cib-only", "stack.migration_threshold=7", "migration_threshold only"),
        ("cib-only", "stack.quorum.without_quorum=ignore", "without_quorum only"),
        ("mirror", "storage.drbd.0.monitor=7s", "monitor only"),
        ("vrrp", "stack.advert_interval=700ms", "advert_interval only"),
        ("vrrp", "/etc/keepalived/keepalived.conf=new", "would replace"),
    ],
)
def test_a_setting_that_only_describes_is_refused(folders, name, setting, problem):
    with pytest.raises(TopologyError, match=f"would not change the cluster {name}: .*{problem}"):
        varied_changes(name, folders, None, [setting])


@pytest.mark.parametrize(
    ("name", "setting"),
    [
        ("shopdb", "nodes.db1.memory=2G"),
        ("shopdb", "provision.variables.token=3000"),
        ("shopdb", "storage.drbd.0.size=1G"),
        ("whole", "fencing.cut_time=3s"),
        ("shopdb", "/usr/lib/ocf/resource.d/heartbeat/IPaddr2=new"),
        ("whole", "boot_time=5s"),
        ("whole", "services.web.failover_budget=99s"),
        ("whole", "services.web.group.2.probe_interval=20ms"),
        ("whole", "storage.iscsi.replacement_timeout=7s"),
        ("whole", "/etc/nginx/conf.d/new.conf=new"),
        ("cib-only", "stack.token=7s"),
        ("mirror", "storage.drbd.0.ping_int=7s"),
        ("web-iscsi", "stack.token=7s"),
    ],
)
def test_a_setting_that_takes_effect_is_accepted(folders, name, setting):
    changes = varied_changes(name, folders, None, [setting])
    assert load_with_overrides(name, folders, changes, "") != load_with_overrides(name, folders, None, "")


def test_a_scenario_may_still_correct_the_description(folders):
    changes = {"stack": {"token": "7s"}}
    assert varied_changes("whole", folders, changes, ["boot_time=5s"]) == changes | {"boot_time": "5s"}


def test_a_replay_is_refused_before_anything_runs(folders, tmp_path, capsys):
    (tmp_path / "pytest.ini").touch()
    (tmp_path / "a.yaml").write_text("topology: whole")
    assert main(["chaos", "replay", "a.yaml", "--set", "stack.token=7s"]) == 2
    assert "stack.token only describes it" in capsys.readouterr().err and not (tmp_path / "reports").exists()


def test_a_scenario_is_not_compared_with_a_variation_that_pytest_refuses(folders, monkeypatch):
    calls = []
    monkeypatch.setattr(
        experiment, "run_scenario", lambda _, options, __: calls.append(options) or Outcome(Verdict.BROKEN, "refused")
    )
    assert main(["chaos", "replay", "a.feature", "--set", "stack.token=7s"]) == 2
    assert ["--fenceline-set=stack.token=7s" in options for options in calls] == [True]


@pytest.mark.parametrize(
    ("changes", "is_refused"),
    [
        ("stack: {token: 30s}", True),
        ("fencing: {delay: {rs-01: 60s}}", True),
        ("services: {web: {failover_budget: 5s}}", False),
        ("stack: {token: 30s, config: whole}", True),
        ("stack: {token: 30s, config: mirror}", False),
    ],
)
def test_a_scenario_s_override_must_reach_the_cluster(folders, tmp_path, changes, is_refused):
    (path := tmp_path / "a.feature").write_text(
        'Feature: F\nScenario: S\nGiven the topology "whole" is up and "web" is answering, with\n'
        f'"""\n{changes}\n"""\nThen nobody is fenced\n'
    )
    problems = feature_problems(path, read_feature(path), folders)
    assert ["only describes it" in problem for problem in problems] == ([True] if is_refused else []), problems


def test_the_override_of_a_test_in_python_or_a_schedule_is_checked_before_the_cluster_is_built(folders, tmp_path):
    context = ScenarioContext(Mock(topology=None), pool := Mock(), folders)
    with pytest.raises(TopologyError, match="stack.token only describes it"):
        context.bring_up("whole", "web", {"stack": {"token": "30s"}})
    assert not pool.acquire.called
