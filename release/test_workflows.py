"""Ways to use Fenceline that no feature file can cover, on real machines. script/release-check runs this."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from benchmarks.attach.site import FENCELINE, run
from fenceline.chaos.workers.identity import identity
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import poll_until
from fenceline.lab.control import running_clusters
from fenceline.machines.virtual.kernel_source import PINNED_SOURCES

PYTEST = sys.executable, "-m", "pytest", "test_own.py"
HEAD = "import pytest\n\n@pytest.mark.fenceline({topology!r})\ndef test_own(fenceline):\n"
KEEPALIVED_CONF = """\
vrrp_script nginx_runs {
    script "/usr/bin/pgrep -x nginx"
}
vrrp_instance web {
    interface eth0
    virtual_router_id 7
    virtual_ipaddress {
        10.0.0.9/24
    }
    track_script {
        nginx_runs
    }
}
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("topologies").mkdir()


def write_test(topology: str, *lines: str) -> None:
    Path("test_own.py").write_text(HEAD.format(topology=topology) + "".join(f"    {line}\n" for line in lines))


def write_topology(script: str, members: int, packages: list[str], **other_nodes: dict[str, str]) -> None:
    shutil.copy(Path(__file__).with_name(script), script)
    topology = {
        "name": "own",
        "nodes": {f"node{number + 1}": {} for number in range(members)} | other_nodes,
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
    assert "trust rule" not in run(FENCELINE, "runs", "judge", "latest")


def test_an_adopted_keepalived_fails_over():
    Path("keepalived.conf").write_text(KEEPALIVED_CONF)
    run(FENCELINE, "adopt", "keepalived.conf", "--into=shop")
    assert "1 passed" in run(*PYTEST[:-1], "-k", "the_active_node_loses_power", "--driver=virtual", cwd=Path("shop"))


def test_a_scenario_is_swept():
    write_test("haproxy-keepalived", "fenceline.inject('power-off', node='the standby')", "fenceline.sleep(5)")
    run(*PYTEST, "--driver=virtual")
    assert "2 PASS" in run(FENCELINE, "chaos", "sweep", "latest", "--max-runs=2", "--fault", "power-off", "node=lb1")


def test_a_failed_cluster_is_kept_until_down():
    write_test("haproxy-keepalived", "assert False")
    output = Path("output.txt")

    def kept_names() -> list[str]:
        return re.findall(r"keeps running as ([\w-]+),", output.read_text())

    command = [*PYTEST, "--driver=uml", "--keep-on-failure"]
    with output.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            poll_until(HOST_CLOCK, lambda: bool(kept_names()), 300, "the cluster to be kept")
            assert run(FENCELINE, "cluster", "ssh", "--cluster", kept_names()[0], "lb2", "hostname").strip() == "lb2"
            run(FENCELINE, "cluster", "down", kept_names()[0])
            assert process.wait(120) == pytest.ExitCode.TESTS_FAILED
        finally:
            process.terminate()


@pytest.mark.parametrize(
    ("topology", "fault"),
    [
        ("haproxy-keepalived", "'move', service='web', node='the standby'"),
        ("web-iscsi", "'config-change', key='batch-limit', value='7'"),
        ("web-iscsi-sbd", "'fence-watchdog-dead', node='the standby'"),
        ("redis-sentinel", "'daemon-kill', daemon='redis-sentinel', node='the replica'"),
    ],
    ids=["move", "config-change", "fence-watchdog-dead", "daemon-kill"],
)
def test_a_fault_that_no_feature_heals_is_healed(topology, fault):
    write_test(topology, f"fenceline.inject({fault})", "fenceline.heal()", "fenceline.expect_recovery(within_s=60)")
    assert "1 passed" in run(*PYTEST, "--driver=virtual")


def test_a_replay_runs_commands_at_its_prompt():
    write_test("haproxy-keepalived", "fenceline.inject('power-off', node='the standby')", "fenceline.sleep(30)")
    run(*PYTEST, "--driver=virtual")
    command = [FENCELINE, "runs", "replay", "latest", "--until=25s", "--allow-executable"]
    output = subprocess.check_output(command, input="nodes\nexec lb1 expr 6000 + 42\nquit\n", text=True, timeout=600)
    assert re.search(r"lb1 +on +process \d+\nlb2 +off", output) and "6042" in output


def test_an_ordinary_user_provisions_a_director():
    write_topology("director.sh", 2, ["nginx-light", "keepalived"], www={"role": "real-server"})
    write_test("own", "fenceline.inject('power-off', node='the active node')", "fenceline.expect_failover()")
    assert "1 passed" in run("unshare", "--user", "--map-user=1000", "--map-group=1000", *PYTEST, "--driver=virtual")
    assert "without a systemd unit on www:" in run(FENCELINE, "runs", "judge", "latest")


def test_a_cluster_is_reused_in_real_time():
    write_test("web-ipv6", """fenceline.step('When "web" is moved to the standby')""", "fenceline.expect_failover()")
    assert "2 passed" in run(*PYTEST, shutil.copy("test_own.py", "test_second.py"), "--driver=uml")
    assert json.loads(max(Path("reports/runs").glob("2*/run.json")).read_text())["reused"]


def test_a_soak_test_reuses_its_cluster():
    run(
        FENCELINE,
        "chaos",
        "run",
        "haproxy-keepalived",
        "--keep",
        "--seed=1",
        "--length=15s",
        "--for=45s",
        "--driver=virtual",
    )
    assert any(json.loads(path.read_text())["reused"] for path in Path("reports").rglob("run.json"))


def test_a_snapshot_is_restored_in_real_time():
    write_test("haproxy-keepalived", "fenceline.inject('power-off', node='lb1')", "fenceline.expect_failover()")
    command = [*PYTEST, "--driver=libvirt", "--time-scale=8"]
    run(*command)
    output = subprocess.check_output(command, stderr=subprocess.STDOUT, text=True, timeout=1200)
    assert "from a snapshot" in output and "snapshot cannot be used" not in output


def test_a_cluster_is_taken_down_while_it_starts():
    command = [FENCELINE, "cluster", "up", "haproxy-keepalived", "--name=early", "--driver=uml"]
    with subprocess.Popen(command) as process:
        poll_until(HOST_CLOCK, lambda: any(Path().glob(".fenceline/private/*/consoles/*")), 300, "a machine to start")
        assert "still coming up: stopped" in run(FENCELINE, "cluster", "down", "early")
        assert process.wait(120)
    poll_until(HOST_CLOCK, lambda: all(each.name != "early" for each in running_clusters()), 60, "its end")


def test_the_patches_apply_to_the_newest_sources_of_their_series():
    assert "patches apply" in run(FENCELINE, "kernel", "check", PINNED_SOURCES[-1].series)


def test_a_worker_behind_ssh_names_its_code_and_ends_with_its_input():
    assert (
        json.loads(subprocess.check_output([FENCELINE, "fleet", "worker", "-"], input=b"", timeout=300)) == identity()
    )


def test_healing_one_fault_does_not_end_another():
    shutil.copy(Path(__file__).with_name("cases") / "heal-ends-another-fault.feature", ".")
    with pytest.raises(RuntimeError, match="3 failed") as failure:
        run(sys.executable, "-m", "pytest", "heal-ends-another-fault.feature", "--driver=virtual")
    assert len(re.findall(r"^FAIL .* \((?:web-iscsi|haproxy-keepalived)\)$", str(failure.value), re.MULTILINE)) == 3
