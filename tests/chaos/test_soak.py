"""What grows on one cluster over hours is told; and a soak is of one cluster only."""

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


@pytest.fixture
def told(cluster):
    """``cluster``, whose nodes answer (boot, memory, files, logs)."""
    answers = {node: ["b1", 1000, 50, 10**6] for node in cluster.topology.cluster_nodes}
    cluster.stack.epoch = lambda: 7
    for node, session in cluster.sessions.items():
        session.answer = lambda command, node=node: (0, "\n{}\n{} {}\n{}\n".format(*answers[node]))
    return SimpleNamespace(cluster=cluster, expect_reply=answers)


def test_what_grows_is_told_and_what_does_not_is_not(told, tmp_path):
    found = Soak(tmp_path / "soak.csv")
    for hour in range(24):
        told.expect_reply["rs-01"][1] = 1000 + 20 * hour  # it leaks
        told.expect_reply["rs-02"][1] = 1000 + hour % 2
        assert found.sample(told.cluster, hour, [2.0 + 0.1 * (hour % 3)]) == []
    lines = dict(line.split(": ", 1) if not line.startswith("rs") else line.rsplit(": ", 1) for line in found.trends())
    assert lines[f"rs-01: {MEMORY}"].startswith("1000 to 1460; GROWS by 20 an hour (n=24, p=")
    for what in (f"rs-02: {MEMORY}", f"rs-01: {FILES}", f"rs-01: {LOGS}", EPOCHS, FAILOVER):
        assert "no trend" in lines[what], what
    rows = (tmp_path / "soak.csv").read_text().splitlines()
    assert rows[0] == "hours,what,value,block" and len(rows) == 1 + 24 * 8
    assert rows[1] == f'0.0000,"rs-01: {MEMORY}",1000,b1'


def test_a_boot_hides_no_leak(told, tmp_path):
    found = Soak(tmp_path / "soak.csv")
    for hour in range(40):
        told.expect_reply["rs-01"][:2] = [f"b{hour // 5}", 1000 + 20 * (hour % 5)]
        found.sample(told.cluster, hour, [])
    assert any(line.startswith(f"rs-01: {MEMORY}: ") and "GROWS by 20" in line for line in found.trends())


def test_few_samples_are_told_to_be_few(told, tmp_path):
    found = Soak(tmp_path / "soak.csv")
    found.sample(told.cluster, 0.0, [])
    assert all("too few" in line for line in found.trends())


def test_who_answers_nonsense_is_told_and_costs_the_others_nothing(told, tmp_path):
    told.cluster.sessions["rs-01"].answer = lambda command: (0, "no shell")
    with pytest.raises(UnreadableOutput, match="rs-01 was asked"):
        sample_node(told.cluster, "rs-01")
    found = Soak(tmp_path / "soak.csv")
    problem, = found.sample(told.cluster, 0.0, [])
    assert problem.startswith("rs-01: ") and f"rs-02: {MEMORY}" in found.series


def test_the_command_is_understood_by_a_shell_and_sees_its_processes():
    name = Path("/proc/self/comm").read_text().strip()
    out = subprocess.run(["sh", "-c", f"daemons='{name}'\n{soak_module._SAMPLE_SCRIPT}"], capture_output=True, text=True,
                         check=True).stdout.split()
    assert len(out) == 4 and int(out[1]) > 1000 and int(out[2]) >= len(os.listdir("/proc/self/fd")) - 1


def test_it_ends_where_the_cluster_is_another_one(told, tmp_path, capsys):
    found, outcome = Soak(tmp_path / "soak.csv"), Outcome(Verdict.FAIL, "single mount: twice")
    clock = SimpleNamespace(now=iter((7200.0, 9000.0, 9000.0)).__next__)
    for cluster, built, goes_on in ((told.cluster, 1, True), (None, 1, False), (told.cluster, 2, False)):
        pool = SimpleNamespace(cluster=cluster, built=built, log=SimpleNamespace(clock=clock))
        assert sample_soak(found, pool, outcome) is goes_on
    assert len(found.series[EPOCHS]) == 1
    said = capsys.readouterr()
    assert "after 0.50 h: the cluster could not be kept: FAIL: single mount: twice" in said.out + said.err


def test_what_is_the_same_again_is_known_by_its_driver():
    assert is_repeatable("virtual", None) and not is_repeatable("uml", None)
