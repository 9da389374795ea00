"""Ways to use Fenceline that no feature file can cover, on real machines. script/release-check runs this."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from benchmarks.attach.site import FENCELINE, run
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import poll_until

PYTEST = sys.executable, "-m", "pytest", "test_own.py"
HEAD = "import pytest\n\n@pytest.mark.fenceline({topology!r})\ndef test_own(fenceline):\n"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("topologies").mkdir()


def write_test(topology: str, *lines: str) -> None:
    Path("test_own.py").write_text(HEAD.format(topology=topology) + "".join(f"    {line}\n" for line in lines))


def write_topology(script: str, members: int, packages: list[str]) -> None:
    shutil.copy(Path(__file__).with_name(script), script)
    topology = {
        "name": "own",
        "nodes": {f"node{number + 1}": {} for number in range(members)},
        "networks": {
            "service": {"role": "service", "subnet": "192.168.50.0/24"},
            "management": {"role": "management", "subnet": "10.9.0.0/24"},
        },
        "guest": {"packages": packages},
        "provision": {"script": f"../{script}"},
    }
    Path("topologies/own.yaml").write_text(yaml.safe_dump(topology))


def test_keepalived_from_a_script_is_moved_and_fails_over():
    write_topology("keepalived.sh", 2, ["nginx-light", "keepalived"])
    write_test(
        "own",
        """fenceline.step('When "web" is moved to the standby')""",
        "fenceline.expect_failover('the standby')",
        "fenceline.heal()",
        "fenceline.expect_recovery(within_s=30)",
        """fenceline.step('When the process of "web" is killed')""",
        "fenceline.expect_failover('the active node')",
    )
    assert "1 passed" in run(*PYTEST, "--driver=virtual")


def test_patroni_from_a_script_fails_over():
    write_topology("patroni.sh", 3, ["patroni", "python3-etcd", "etcd-server", "postgresql"])
    write_test("own", "fenceline.inject('power-off', node='the primary')", "fenceline.expect_failover()")
    assert "1 passed" in run(*PYTEST, "--driver=virtual")
    assert "adds a trust rule" in run(FENCELINE, "judge", "latest")


def test_a_scenario_is_swept():
    write_test("haproxy-keepalived", "fenceline.inject('power-off', node='the standby')", "fenceline.sleep(5)")
    run(*PYTEST, "--driver=virtual")
    assert "2 PASS" in run(FENCELINE, "sweep", "latest", "--max-runs=2", "--fault", "power-off", "node=lb1")


def test_a_failed_cluster_is_kept_until_down():
    write_test("haproxy-keepalived", "assert False")
    output = Path("output.txt")

    def kept_names() -> list[str]:
        return re.findall(r"keeps running as ([\w-]+),", output.read_text())

    command = [*PYTEST, "--driver=uml", "--keep-on-failure"]
    with output.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            poll_until(HOST_CLOCK, lambda: bool(kept_names()), 300, "the cluster to be kept")
            assert run(FENCELINE, "ssh", "--cluster", kept_names()[0], "lb2", "hostname").strip() == "lb2"
            run(FENCELINE, "down", kept_names()[0])
            assert process.wait(120) == pytest.ExitCode.TESTS_FAILED
        finally:
            process.terminate()
