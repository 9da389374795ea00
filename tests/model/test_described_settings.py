"""A variation must reach the cluster, or else a comparison would report that it makes no difference."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
import yaml

from fenceline.chaos.outcome import Outcome
from fenceline.cli import main
from fenceline.cli.commands import experiment
from fenceline.model.installation.reconfiguration import reconfiguration
from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_with_overrides
from fenceline.model.setting_paths import merged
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
    (tmp_path / "build.sh").write_text("echo $token\n")
    for name, (shipped, files) in ADOPTED.items():
        for file in files:
            (tmp_path / name / file).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name / file).write_text({"cib.xml": "<cib/>", "corosync.conf": "totem {\n}\n"}.get(file, ""))
        raw = yaml.safe_load((TOPOLOGY_DIR / f"{shipped}.yaml").read_text())
        raw = merged(raw, {"name": name, "stack": {"config": f"../{name}"}})
        (topologies / f"{name}.yaml").write_text(yaml.safe_dump(raw))
    return [topologies]


@pytest.mark.parametrize(
    ("name", "setting", "problem"),
    [
        ("whole", "services.web.domain.failback=true", "failback only describes it: .* the files in .*whole"),
        ("whole", "nodes.rs-01.votes=1", "votes only"),
        ("whole", "services.web.group.2.monitor=3s", "monitor only"),  # this CIB has no such resource
        ("mirror", "storage.drbd.0.monitor=7s", "monitor only"),
        ("web-iscsi", "config.cib.properties.batch-limit=1", "your own files, and it has none"),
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
        ("whole", "/etc/corosync/corosync.conf=new"),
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


def test_a_scenario_s_override_is_applied_like_a_variation(folders):
    changes = varied_changes("whole", folders, {"stack": {"token": "7s"}}, ["boot_time=5s"])
    assert "+    token: 7000" in reconfiguration(load_with_overrides("whole", folders, changes, "")).proposal()


def test_a_variable_that_the_script_never_reads_is_refused(folders):
    with pytest.raises(TopologyError, match="neither build.sh nor its inputs mention TOKEN"):
        varied_changes("shopdb", folders, None, ["provision.variables.TOKEN=3000"])


def test_a_setting_does_not_provision_the_cluster_again(folders):
    changes = varied_changes("shopdb", folders, None, ["storage.drbd.0.protocol=A", "stack.token=3s", "/etc/a=b"])
    keys = {load_with_overrides("shopdb", folders, each, "").provision.key for each in (None, changes)}
    assert len(keys) == 1


def test_a_replay_is_refused_before_anything_runs(folders, tmp_path, capsys):
    (tmp_path / "pytest.ini").touch()
    (tmp_path / "a.yaml").write_text("topology: whole")
    assert main(["chaos", "replay", "a.yaml", "--set", "services.web.domain.failback=true"]) == 2
    assert "failback only describes it" in capsys.readouterr().err and not (tmp_path / "reports").exists()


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
        ("stack: {token: 30s}", False),
        ("stack: {secauth: false}", True),
        ("fencing: {delay: {rs-01: 60s}}", True),
        ("services: {web: {failover_budget: 5s}}", False),
        ("stack: {secauth: false, config: whole}", True),
        ("stack: {secauth: false, config: mirror}", False),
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
    context = ScenarioContext(Mock(topology=None, provenance={"varied_by": []}), pool := Mock(), folders)
    with pytest.raises(TopologyError, match="stack.secauth only describes it"):
        context.bring_up("whole", "web", {"stack": {"secauth": False}})
    assert not pool.acquire.called
