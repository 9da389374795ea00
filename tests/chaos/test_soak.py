"""A soak test reports what grows on a single cluster over hours."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.chaos import soak as soak_module
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.soak import EPOCHS, FAILOVER, FILES, LOGS, MEMORY, Soak, sample_node
from fenceline.cli.commands.chaos import sample_soak
from fenceline.core.errors import UnreadableOutput
from fenceline.machines.drivers import is_repeatable
from fenceline.model.verdict import Verdict
from fenceline.report.stats import Duration


@pytest.fixture
def rig(cluster):
    """Return ``cluster`` with the answers of its nodes: (boot id, memory, open files, log bytes)."""
    answers = {node: ["b1", 1000, 50, 10**6] for node in cluster.topology.cluster_nodes}
    cluster.stack.epoch = lambda: 7
    for node, session in cluster.sessions.items():
        session.answer = lambda command, node=node: (0, "\n{}\n{} {}\n{}\n".format(*answers[node]))
    return SimpleNamespace(cluster=cluster, answers=answers)


def test_only_a_growing_series_is_reported_as_growing(rig, tmp_path):
    soak = Soak(tmp_path / "soak.csv")
    for hour in range(24):
        rig.answers["rs-01"][1] = 1000 + 20 * hour  # a leak
        rig.answers["rs-02"][1] = 1000 + hour % 2
        assert soak.sample(rig.cluster, hour, [Duration(2.0 + 0.1 * (hour % 3))]) == []
    lines = dict(line.split(": ", 1) if not line.startswith("rs") else line.rsplit(": ", 1) for line in soak.trends())
    assert lines[f"rs-01: {MEMORY}"].startswith("1000 to 1460; GROWS by 20 an hour (n=24, p=")
    for series in (f"rs-02: {MEMORY}", f"rs-01: {FILES}", f"rs-01: {LOGS}", EPOCHS, FAILOVER):
        assert "no trend" in lines[series], series
    rows = (tmp_path / "soak.csv").read_text().splitlines()
    assert rows[0] == "hours,what,value,block,is_lower_bound" and len(rows) == 1 + 24 * 8
    assert rows[1] == f'0.0000,"rs-01: {MEMORY}",1000,b1,0'


def test_reboots_do_not_hide_a_leak(rig, tmp_path):
    soak = Soak(tmp_path / "soak.csv")
    for hour in range(40):
        rig.answers["rs-01"][:2] = [f"b{hour // 5}", 1000 + 20 * (hour % 5)]
        soak.sample(rig.cluster, hour, [])
    assert any(line.startswith(f"rs-01: {MEMORY}: ") and "GROWS by 20" in line for line in soak.trends())


def test_a_failover_that_did_not_end_is_a_lower_bound(rig, tmp_path):
    soak = Soak(tmp_path / "soak.csv")
    pool = SimpleNamespace(cluster=rig.cluster, built=1, log=rig.cluster.log)
    sample_soak(soak, pool, Outcome(Verdict.FAIL, "", failovers=(Duration(4), Duration(30.5, is_over=False))))
    assert soak.trends()[-1].startswith(f"{FAILOVER}: 4 to ≥ 30.5; lower bounds (1 of 2) may hide growth; ")
    assert soak.path.read_text().endswith(",30.5,,1\n")


def test_too_few_samples_give_no_trend(rig, tmp_path):
    soak = Soak(tmp_path / "soak.csv")
    soak.sample(rig.cluster, 0.0, [])
    assert all("too few" in line for line in soak.trends())


def test_unreadable_output_is_reported_and_other_nodes_are_still_sampled(rig, tmp_path):
    rig.cluster.sessions["rs-01"].answer = lambda command: (0, "no shell")
    with pytest.raises(UnreadableOutput, match="rs-01: unexpected output when sampling"):
        sample_node(rig.cluster, "rs-01")
    soak = Soak(tmp_path / "soak.csv")
    (problem,) = soak.sample(rig.cluster, 0.0, [])
    assert problem.startswith("rs-01: ") and f"rs-02: {MEMORY}" in soak.series


def test_the_sample_script_runs_in_a_shell_and_finds_processes():
    name = Path("/proc/self/comm").read_text().strip()
    out = subprocess.run(
        ["sh", "-c", f"daemons='{name}'\n{soak_module._SAMPLE_SCRIPT}"], capture_output=True, text=True, check=True
    ).stdout.split()
    assert len(out) == 4 and int(out[1]) > 1000 and int(out[2]) >= len(os.listdir("/proc/self/fd")) - 1


def test_the_soak_ends_when_the_cluster_is_replaced(rig, tmp_path, capsys):
    soak, outcome = Soak(tmp_path / "soak.csv"), Outcome(Verdict.FAIL, "single mount: twice")
    clock = SimpleNamespace(now=iter((7200.0, 9000.0, 9000.0)).__next__)
    for cluster, built, continues in ((rig.cluster, 1, True), (None, 1, False), (rig.cluster, 2, False)):
        pool = SimpleNamespace(cluster=cluster, built=built, log=SimpleNamespace(clock=clock))
        assert sample_soak(soak, pool, outcome) is continues
    assert len(soak.series[EPOCHS]) == 1
    output = capsys.readouterr()
    assert "after 0.50 h: the cluster could not be kept: FAIL: single mount: twice" in output.out + output.err


def test_the_driver_decides_whether_a_run_is_repeatable():
    assert is_repeatable("virtual", None) and not is_repeatable("uml", None)
