"""Clusters that users' own scripts build, on real machines. script/release-check runs this."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from benchmarks.attach.site import FENCELINE
from fenceline.core.places import cache_dir, shipped
from fenceline.judge import judge, load_run
from fenceline.model.load import merged
from fenceline.model.verdict import Verdict

CASES, CLOUD = Path(__file__).with_name("cases") / "provision", Path(__file__).with_name("cloud_image")
ETCD = shipped("docs") / "examples" / "etcd"
#: Runs its arguments with the stand-in's repository on loopback, in namespaces of their own.
WITH_REPOSITORY = """\
ip link set lo up; mount -t sysfs none /sys; mount --bind hosts /etc/hosts
python3 -m http.server --bind 127.0.0.1 --directory repository 80 >/dev/null 2>&1 & trap "kill $!" EXIT
"$@"
"""
#: Runs its arguments with a TLS server on loopback. The host's network stays, because Debian's mirror is needed.
WITH_VENDOR = """\
{ cat /etc/hosts; echo 127.0.0.89 vendor.example.test other.example.test; } >hosts; mount --bind hosts /etc/hosts
export no_proxy="$no_proxy,example.test"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=vendor.example.test -keyout key.pem -out vendor.pem 2>/dev/null
openssl s_server -www -quiet -accept 127.0.0.89:8443 -key key.pem -cert vendor.pem >/dev/null 2>&1 &
trap "kill $!" EXIT
"$@"
"""
DOWNLOADS = """\
#!/bin/sh -e
curl -fsS -o /dev/null --cacert vendor.pem https://vendor.example.test:8443/ && echo downloaded
curl -fsS https://other.example.test/
"""
#: Raises the kernel's reserve above the free memory while packets arrive.
SHORT_OF_MEMORY = """\
#!/bin/sh -e
ssh e2 'dd if=/dev/zero of=/var/tmp/cache bs=1M count=1100 conv=fsync'
timeout 14 ssh e2 'sleep 2; for k in 400000 45056; do echo $k >/proc/sys/vm/min_free_kbytes; sleep 2; done' &
ping -q -f -l 50 -s 8000 -w 15 e2
ping -c 1 -w 10 e2
"""
BLACKOUT = """\
Feature: Cold start
  Scenario: All members lose power
    Given the topology "store" is up and "store" is answering
    When the power of all cluster nodes is cut at once
    And all faults are healed
    Then "store" answers within 90 seconds
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(*command: str) -> str:
    output = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=7200).stdout
    print(output)
    return output


def copy(source: Path, name: str, **changes: object) -> None:
    """Make ``source`` the project, with ``changes`` in its topology ``name``."""
    shutil.copytree(source, ".", dirs_exist_ok=True)
    path = Path(f"topologies/{name}.yaml")
    path.write_text(yaml.safe_dump(merged(yaml.safe_load(path.read_text()), changes), sort_keys=False))


def cut_power(name: str, service: str, within_s: int, driver: str = "virtual") -> str:
    """Run a power cut of the active node, and return the output."""
    Path("cut.feature").write_text(
        f'Feature: Failover\n Scenario: Power cut\n  Given the topology "{name}" is up and "{service}" is answering\n'
        f'  When the power of the active node is cut\n  Then "{service}" fails over within {within_s} seconds\n'
    )
    return run(sys.executable, "-m", "pytest", "cut.feature", f"--driver={driver}")


def latest_run() -> Path:
    return max(Path("reports/runs").glob("2*"))


def checks(verdict: Verdict) -> set[str]:
    """Return the checks that had ``verdict`` in the latest run."""
    return {each.check for each in judge(*load_run(latest_run())).results if each.verdict is verdict}


def test_a_healthy_etcd_gets_a_proposal_and_passes_once_it_is_declared():
    copy(CASES / "etcd-without-a-stack", "plain")
    assert "stack: {kind: declared, units: [etcd" in run(FENCELINE, "provision", "plain")
    example = yaml.safe_load((ETCD / "topologies/store.yaml").read_text())
    copy(CASES / "etcd-without-a-stack", "plain", **{key: example[key] for key in ("provision", "stack", "services")})
    assert "1 passed" in cut_power("plain", "store", 10)
    assert {"single leader", "durability"} <= checks(Verdict.PASS)


def test_the_planted_mistake_of_the_guide_fails():
    copy(ETCD, "store", provision={"variables": {"ETCD_OPTIONS": "ETCD_ELECTION_TIMEOUT=20000"}})
    assert "1 failed" in cut_power("store", "store", 10)
    assert "failover budget" in checks(Verdict.FAIL)


def test_the_command_for_a_cold_start_runs_whenever_all_members_were_off():
    copy(ETCD, "store", stack={"cold_start": "touch /run/bootstrap"})
    with Path("build.sh").open("a") as script:
        script.write(
            'for node in $FENCELINE_NODES; do ssh $node \'sed -i "/^.Unit/a ConditionPathExists=/run/bootstrap" '
        )
        script.write("/lib/systemd/system/etcd.service'; done\n")
    Path("cold.feature").write_text(BLACKOUT)
    assert "1 passed" in run(sys.executable, "-m", "pytest", "cold.feature", "--driver=virtual")


def test_clients_of_patroni_go_through_haproxy_with_a_password():
    copy(CASES / "patroni-behind-haproxy", "db")
    assert "1 passed" in cut_power("db", "pgsql", 60)
    assert "durability" in checks(Verdict.PASS)
    assert load_run(latest_run())[1].services["pgsql"].daemon.client_port == 5000


def test_a_database_under_pacemaker_keeps_its_guarantees():
    copy(CASES / "mariadb-under-pacemaker", "shop")
    assert "1 passed" in cut_power("shop", "db", 90)
    assert "durability" in checks(Verdict.PASS)


def test_an_nfs_server_gets_a_client():
    copy(CASES / "nfs-on-debian-13", "share")
    run(sys.executable, "-m", "pytest", "features", "--driver=virtual")
    assert {"steps", "durability"} <= checks(Verdict.PASS)
    assert checks(Verdict.FAIL) == {"NFS locks survive"}  # the script sets no nfs_server_scope


def test_an_iscsi_target_gets_a_client():
    copy(CASES / "iscsi-target", "target")
    assert "1 passed" in cut_power("target", "disks", 90)
    assert "durability" in checks(Verdict.PASS)


def test_sbd_survives_a_cold_start():
    copy(CASES / "sbd-resets-at-cold-start", "share")
    cut_power("share", "nfs", 173)
    assert {"steps", "healthy cluster fences nobody", "failover budget"} <= checks(Verdict.PASS)


def test_the_tasks_of_a_stock_server_name_their_driver():
    copy(CASES / "ordinary-server-tasks", "blank", nodes={"e1": {"disk": "8G"}})
    output = run(FENCELINE, "provision", "blank")
    assert "The driver libvirt boots a stock server" in output and "No space left" not in output


def test_a_machine_reaches_a_listed_host_by_https_and_no_other():
    settings = {"hosts": ["vendor.example.test:8443"], "inputs": ["../vendor.pem"]}
    copy(CASES / "ordinary-server-tasks", "blank", provision=settings)
    Path("build.sh").write_text(DOWNLOADS)
    output = run("unshare", "--mount", "sh", "-ec", WITH_VENDOR, "sh", FENCELINE, "provision", "blank")
    assert "downloaded" in output and "hosts: ['vendor.example.test:8443', 'other.example.test']" in output


@pytest.mark.xfail(
    strict=True, raises=AssertionError, reason="UML's vector driver receives nothing after one failed allocation"
)
def test_a_network_card_survives_a_shortage_of_memory():
    copy(CASES / "ordinary-server-tasks", "blank")
    Path("build.sh").write_text(SHORT_OF_MEMORY)
    assert "declare the service" in run(FENCELINE, "provision", "blank")  # the script succeeds, and builds no cluster


@pytest.fixture
def stand_in() -> None:
    """Put the cloud image and its repository into the project. It is built once, in the cache."""
    folder = Path(os.environ.get("FENCELINE_STAND_IN", cache_dir() / "stand-in"))
    if not (folder / "repository").exists():
        folder.mkdir(parents=True, exist_ok=True)
        subprocess.run([CLOUD / "make-image.sh"], cwd=folder, check=True, timeout=3600)
    shutil.copy2(folder / "cloud.qcow2", ".")
    shutil.copytree(folder / "repository", "repository")


def test_the_stand_in_passes_the_doctor_and_the_tasks_of_a_stock_server(stand_in):
    assert "can be a node" in run(FENCELINE, "doctor", "--image", "cloud.qcow2")
    copy(CASES / "ordinary-server-tasks", "blank", nodes={"e1": {"disk": "8G"}}, guest={"image": "../cloud.qcow2"})
    assert "declare the service" in run(FENCELINE, "provision", "blank")  # the script succeeds, and builds no cluster


def test_pacemaker_on_the_stand_in(stand_in):
    copy(CLOUD, "el")
    Path("hosts").write_text("127.0.0.1 localhost repository.example.test\n")
    isolated = "unshare", "--mount", "--net", "sh", "-ec", WITH_REPOSITORY, "sh"
    assert "is provisioned" in run(*isolated, FENCELINE, "provision", "el", "--force")
    assert "4 passed" in run(sys.executable, "-m", "pytest", "features/el.feature", "--driver=libvirt")
    assert "1 failed" in run(sys.executable, "-m", "pytest", "features/mistake.feature", "--driver=libvirt")
    assert "single mount" in checks(Verdict.FAIL)


def test_the_proposal_for_a_patroni_playbook_meets_the_rto_once_it_is_in_the_playbook():
    copy(CASES / "patroni-by-playbook", "db")
    # These are the shortest timeouts that tune would choose. Without them, it checks longer ones first, for an hour.
    shortest = (f"--vary=stack.{each}" for each in ("ttl=20s", "loop_wait=2s", "retry_timeout=9s"))
    output = run(FENCELINE, "tune", "db", "--rto=34s", *shortest, "--output=reports/tune")
    (command,) = re.findall(r"patronictl edit-config .*", output)
    playbook = Path("playbook/site.yml")
    for name, value in re.findall(r"--set (\w+)=(\d+)", command):
        playbook.write_text(re.sub(rf"(?m)^( +{name}): \d+$", rf"\1: {value}", playbook.read_text()))
    assert "1 passed" in cut_power("db", "pgsql", 34)
    assert load_run(latest_run())[1].stack.ttl < 30


def test_the_proposal_for_a_keepalived_playbook_meets_the_rto_once_it_is_in_the_playbook():
    copy(CASES / "keepalived-by-playbook", "web")
    template = Path("templates/keepalived.conf.j2")
    template.write_text(template.read_text().replace("advert_int 1", "advert_int 4").replace("    fall 2\n", ""))
    proposal = dict(re.findall(r"(?m)^ *\+ *(advert_int|timeout) (\S+)$", run(FENCELINE, "tune", "web", "--rto=9s")))
    text = template.read_text().replace("advert_int 4", f"advert_int {proposal['advert_int']}")
    template.write_text(text.replace("interval 2\n", f"interval 2\n    timeout {proposal['timeout']}\n"))
    assert "1 passed" in cut_power("web", "web", 9)
    assert load_run(latest_run())[1].stack.check_timeout > 2


def test_a_text_probe_reads_zookeeper():
    copy(CASES / "zookeeper", "coord")
    cut_power("coord", "coord", 30)
    errors = {event.error for event in load_run(latest_run())[0] if event.kind == "reply" and not event.ok}
    assert errors and {"durability", "steps"} <= checks(Verdict.PASS)
    # It may be UNKNOWN: Java computes for long at its start, and the nc in stack.leader sometimes loses the reply
    # (https://github.com/pravega/zookeeper-operator/issues/475).
    assert not checks(Verdict.FAIL)


def test_a_zookeeper_that_never_syncs_loses_records_in_a_blackout():
    copy(CASES / "zookeeper", "coord", provision={"variables": {"ZK_OPTIONS": "forceSync=no"}})
    Path("blackout.feature").write_text(BLACKOUT.replace("store", "coord"))
    run(sys.executable, "-m", "pytest", "blackout.feature", "--driver=virtual")
    assert "durability" in checks(Verdict.FAIL)
