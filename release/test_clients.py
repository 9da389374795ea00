"""Clients, load and data on real software, in virtual time. script/release-check runs this."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from benchmarks.attach.site import FENCELINE
from fenceline.diagnosis.result_text import worst_failover
from fenceline.judge import History, judge, load_run
from fenceline.judge.expectations.decision import outcomes
from fenceline.model.load import merged
from fenceline.model.verdict import Judgement, Verdict

SHOPDB = Path(__file__).with_name("cases") / "provision" / "shopdb"
REPORTS = Path(__file__).with_name("cases") / "reports"
CLIENT = {"app": {"role": "client", "memory": "256M"}}
CRASH_AFTER_A_BATCH = """\
When the command "psql -U postgres -c 'update pgbench_accounts set abalance = 1'" is run on the active node
And the power of the active node is cut
Then "pgsql" fails over within 120 seconds
"""
RETURN_AFTER_A_BACKUP = """\
When the replication link of "r" is cut
And the command "cp -r /data/*/fenceline /data/backup && sync" is run on the active node
And the replication link of "r" is restored
Then both replicas of "r" are up to date within 300 seconds
"""
BROWNOUT = """\
When the packets on the storage network are 50 ms late
And 15 seconds pass
Then the throughput stays above 80%
"""
POWER_CUT = """\
When the power of the active node is cut
Then "{service}" fails over within 60 seconds
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(topology: str, service: str, overrides: dict, steps: str) -> tuple[Judgement, History]:
    given = f'Given the topology "{topology}" is up and "{service}" is answering, with'
    text = f'Feature: Clients\nScenario: Case\n{given}\n"""\n{json.dumps(overrides)}\n"""\n{steps}'
    Path("case.feature").write_text(text)
    command = [sys.executable, "-m", "pytest", "case.feature", "--driver=virtual", "--fenceline-seed=1"]
    subprocess.run(command, timeout=3600, check=False)
    events, model = load_run(max(Path("reports/runs").glob("2*")))
    return judge(events, model), History(events, model)


def failed(judgement: Judgement) -> set[str]:
    return {result.check for result in judgement.results if result.verdict is Verdict.FAIL}


def test_a_crash_recovery_of_ten_times_the_data_misses_the_budget_in_the_phase_service():
    def crash(size: str) -> Judgement:
        services = {"pgsql": {"data": size, "failover_budget": "10s"}}
        storage = {"iscsi": {"luns": [{"name": "data", "size": "2G", "filesystem": "ext4"}]}}
        return run("pgsql-iscsi", "pgsql", {"services": services, "storage": storage}, CRASH_AFTER_A_BATCH)[0]

    small, large = crash("15M"), crash("150M")
    assert small.verdict is Verdict.PASS and failed(large) == {"failover budget"}
    before_s, after_s = ({each.name: each.seconds for each in worst_failover(run).phases} for run in (small, large))
    assert max(after_s, key=lambda name: after_s[name] - before_s.get(name, 0)) == "service"
    assert after_s["service"] > 2 * before_s["service"]


def test_a_resync_of_ten_times_the_data_takes_longer():
    def resync_s(size: str) -> float:
        disk = {"name": "r", "size": "512M", "filesystem": "ext4", "resync_rate": "10M"}
        overrides = {"services": {"mysql": {"data": size}}, "storage": {"drbd": [disk]}}
        judgement, history = run("mysql-drbd", "mysql", overrides, RETURN_AFTER_A_BACKUP)
        assert judgement.verdict is Verdict.PASS
        expectation, outcome = outcomes(history)[-1]
        return (outcome.observation.at_ns - expectation.since_ns) / 1e9

    assert resync_s("100M") > 2 * resync_s("10M")


@pytest.mark.parametrize(
    ("topology", "service", "count", "expected"),
    [
        ("pgsql-patroni", "pgsql", "psql -U postgres -Atc 'select count(*) from pgbench_accounts'", "^100000$"),
        ("mariadb-galera", "mysql", "mysql -Ne 'select count(*) from fenceline.data'", "^15729$"),
        ("redis-sentinel", "redis", "redis-cli --scan --pattern 'fenceline:data:*' | wc -l", "^15729$"),
        ("web-iscsi", "web", "cat /srv/www/fenceline-data/* | wc -c", "^15728640$"),
    ],
    ids=["patroni", "galera", "redis", "files"],
)
def test_the_data_is_there_after_a_failover(topology, service, count, expected):
    steps = POWER_CUT.format(service=service)
    steps += f'And the output of "{count}" on the standby contains "{expected}"\n'
    judgement, _ = run(topology, service, {"services": {service: {"data": "15M"}}}, steps)
    assert judgement.verdict is Verdict.PASS


def test_tune_runs_the_workload():
    shutil.copy(Path(__file__).parents[1] / "benchmarks/feature_matrix/inputs/generated.yaml", "pair.yaml")
    topology = yaml.safe_load(Path("pair.yaml").read_text())
    topology = merged(topology, {"nodes": CLIENT, "workloads": {"h2load": {"rate": 20}}})
    Path("pair.yaml").write_text(yaml.safe_dump(topology, sort_keys=False))
    options = ["--rto=12s", "--pause=1s", "--loss=0", "--cpu=0", "--disk-delay=0", "--seeds=1", "--output=tune"]
    subprocess.run([FENCELINE, "tune", "pair.yaml", *options], timeout=1800, check=True)
    verdicts = [json.loads(path.read_text()) for path in Path("tune").glob("*/episodes/*/*/verdict.json")]
    assert verdicts and all(verdict["figures"]["workloads"] for verdict in verdicts)


def test_a_brownout_that_interrupts_no_probe_fails_the_throughput():
    shutil.copytree(SHOPDB, ".", dirs_exist_ok=True)
    judgement, _ = run("shopdb", "db", {"workloads": {"pgbench": {"rate": 100}}}, BROWNOUT)
    (steps,) = (result for result in judgement.results if result.check == "steps")
    assert steps.verdict is Verdict.FAIL and "throughput" in steps.reason


def test_a_failover_under_load_counts_from_the_power_cut():
    shutil.copytree(SHOPDB, ".", dirs_exist_ok=True)
    steps = "When 20 seconds pass\n" + POWER_CUT.format(service="db")
    judgement, _ = run("shopdb", "db", {"workloads": {"pgbench": {"rate": 100}}}, steps)
    assert judgement.verdict is Verdict.PASS


def test_writes_that_pgbench_loses_fail_the_run():
    steps = """When the command "psql -U postgres -c 'alter system set synchronous_commit = off' \
-c 'alter system set wal_writer_delay = 5000' -c 'select pg_reload_conf()'" is run on the active node
And 7 seconds pass
"""
    overrides = {"nodes": CLIENT, "workloads": {"pgbench": {"rate": 50}}}
    judgement, _ = run("pgsql-iscsi", "pgsql", overrides, steps + POWER_CUT.format(service="pgsql"))
    (durability,) = (result for result in judgement.results if result.check == "durability")
    assert durability.verdict is Verdict.FAIL and any("pgbench" in each.message for each in durability.problems)


@pytest.mark.parametrize("number", ["01", "02", "03", "04", "05", "07", "09"])
def test_a_public_report_fails_and_passes_with_its_remedy(number):
    shutil.copytree(REPORTS, ".", dirs_exist_ok=True)
    (feature,) = Path("features").glob(f"{number}_*.feature")
    subprocess.run([sys.executable, "-m", "pytest", feature, "--driver=virtual"], timeout=3600, check=False)
    verdicts = {run.name.rpartition("-")[2]: judge(*load_run(run)).verdict for run in Path("reports/runs").glob("2*")}
    assert verdicts == {"setup": Verdict.FAIL, "remedy": Verdict.PASS}
