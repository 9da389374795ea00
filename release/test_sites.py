"""Sites and balancers with provision and tune. script/release-check runs this."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from benchmarks.attach.site import FENCELINE
from fenceline.core.places import shipped
from fenceline.judge import judge, load_run
from fenceline.model.load import merged
from fenceline.model.verdict import Verdict

LOSS = """\
Feature: Sites
  Scenario: Loss
    Given the topology "store" is up and "store" is answering
    When {what} is lost
    Then "store" answers within 25 seconds
    And no acknowledged record of "store" is lost
"""
BALANCER = {"node": "lb", "probe_path": "/health", "interval": "1s"}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def change(path: Path, changes: dict) -> None:
    path.write_text(yaml.safe_dump(merged(yaml.safe_load(path.read_text()), changes), sort_keys=False))


@pytest.mark.parametrize(
    ("sites", "what", "expected"), [("ABC", "the site of the leader", Verdict.PASS), ("AAB", "site A", Verdict.FAIL)]
)
def test_a_provisioned_etcd_behind_a_balancer_needs_three_sites(sites, what, expected):
    shutil.copytree(shipped("docs") / "examples" / "etcd", ".", dirs_exist_ok=True)
    nodes = {f"e{number}": {"site": site} for number, site in enumerate(sites, 1)} | {"lb": {"role": "balancer"}}
    services = {"store": {"balancer": BALANCER, "failover_budget": "25s"}}
    change(Path("topologies/store.yaml"), {"nodes": nodes, "site_links": [{"latency": "5ms"}], "services": services})
    Path("loss.feature").write_text(LOSS.format(what=what))
    subprocess.run([sys.executable, "-m", "pytest", "loss.feature", "--driver=virtual"], timeout=1800, check=False)
    assert judge(*load_run(max(Path("reports/runs").glob("2*")))).verdict is expected


def test_tune_checks_its_proposal_against_the_loss_of_each_site():
    pair = Path(shutil.copy(Path(__file__).parents[1] / "benchmarks/feature_matrix/inputs/generated.yaml", "pair.yaml"))
    pair.write_text(pair.read_text().replace("real_servers: [www]", "real_servers: [www, www2]"))
    nodes = {"web1": {"site": "A"}, "www": {"site": "A"}, "web2": {"site": "B"}}
    nodes["www2"] = {"site": "B", "role": "real-server", "memory": "256M"}
    change(pair, {"nodes": nodes, "site_links": [{"latency": "5ms"}]})
    options = ["--rto=12s", "--pause=1s", "--loss=0", "--cpu=0", "--disk-delay=0", "--seeds=1"]
    result = subprocess.run([FENCELINE, "tune", pair, *options], timeout=1800, check=True, stdout=subprocess.PIPE)
    assert b"the loss of each site: down for at most" in result.stdout


@pytest.mark.parametrize(
    ("topology", "service", "action", "claim"),
    [
        ("pgsql-patroni", "pgsql", "1 second passes", "the replica is a synchronous standby within 5 seconds"),
        ("pgsql-patroni", "pgsql", "1 second passes", "the number of synchronous standbys is 2 within 5 seconds"),
        ("web-iscsi", "web", 'the process of "web" is killed', "there are no failed resource actions"),
    ],
)
def test_a_false_claim_of_a_test_plan_fails(topology, service, action, claim):
    steps = (
        f'Given the topology "{topology}" is up and "{service}" is answering',
        f"When {action}",
        "And 15 seconds pass",
    )
    Path("claim.feature").write_text("\n".join(["Feature: Plans", "Scenario: Claim", *steps, f"Then {claim}"]))
    subprocess.run([sys.executable, "-m", "pytest", "claim.feature", "--driver=virtual"], timeout=1800, check=False)
    judgement = judge(*load_run(max(Path("reports/runs").glob("2*"))))
    assert judgement.verdict is Verdict.FAIL and claim in judgement.reason
