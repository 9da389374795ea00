"""Failures of nightly campaigns that were caused by our own configuration. script/release-check runs this."""

import contextlib
import json
import subprocess
from pathlib import Path

import pytest

from benchmarks.attach.site import FENCELINE
from fenceline.diagnosis.failure import failure_of
from fenceline.diagnosis.opening import diagnose
from fenceline.diagnosis.result_text import violations
from fenceline.diagnosis.run_record import load_run_record

#: name: (topology, actions)
CASES = {
    "a node that has just joined does not count as connected": (
        "web-iscsi",
        "{fault: ping-lost, with: {pinged: client}, at: 1s, for: 27s}, "
        "{fault: software-stop, with: {nodes: [rs-02]}, at: 2s, for: 15s}",
    ),
    "two of three nodes do not wait for the third": (
        "web-bond",
        "{fault: interface-down, with: {node: rs-02, networks: [heartbeat]}, at: 300ms, for: 10.4s}, "
        "{fault: daemon-hang, with: {node: the node that serves now, daemon: corosync}, at: 4.8s, for: 15.7s}, "
        "{fault: shutdown, with: {node: rs-01}, at: 17.8s}",
    ),
    "a hung ledger is noticed": (
        "ledger-iscsi",
        "{fault: service-hang, with: {node: the active node, service: ledger}, at: 2s}",
    ),
    "the address leaves an interface that is down": (
        "mysql-drbd-heartbeat",
        "{fault: interface-down, with: {node: vm01, networks: [service]}, at: 2s, for: 22s}",
    ),
    "a hung Apache is replaced in time": (
        "apache-iscsi",
        "{fault: service-hang, with: {node: the active node, service: web}, at: 2s}",
    ),
    "a hung PostgreSQL is replaced in time": (
        "pgsql-iscsi",
        "{fault: service-hang, with: {node: the active node, service: pgsql}, at: 2s}",
    ),
    "a hung primary of PAF is replaced in time": (
        "pgsql-paf",
        "{fault: service-hang, with: {node: the node that serves now, service: pgsql}, at: 2s}",
    ),
    "a director that was off for a minute hears the master in time": (
        "lvs-keepalived",
        "{fault: slow-boot, with: {node: lb2}, at: 1s, for: 26.6s}",
    ),
    "a primary of PAF that is cut off is demoted in time, and follows its successor": (
        "pgsql-paf",
        "{fault: network-cut, with: {node: the node that serves now, networks: [service]}, at: 2s}",
    ),
    "a router learns of a standby that took over without networks": (
        "web-upgrade",
        "{fault: network-cut, with: {node: rs-02, networks: [heartbeat, service]}, at: 2s}",
    ),
    "a remote node keeps the service when its connection moves": (
        "web-remote",
        "{fault: hang, with: {node: node1}, at: 2s, for: 10s}",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_the_shipped_topology_survives(tmp_path, name):
    replay(tmp_path, *CASES[name])


def test_a_disk_that_fails_while_its_storage_host_boots_is_not_formatted_again(tmp_path):
    actions = (
        "{fault: shutdown, with: {node: san-01}, at: 1s, for: 2s}, "
        "{fault: bad-sectors, with: {lun: images}, at: 11s, for: 2s}"
    )
    replay(tmp_path, "kvm-ocfs2", actions)


def test_a_remote_node_that_returns_takes_nothing_from_a_new_member(tmp_path):
    actions = (
        "{fault: software-stop, with: {nodes: [node2]}, at: 4s}, "
        "{fault: software-stop, with: {nodes: [remote1]}, at: 1s, for: 12s}"
    )
    with contextlib.suppress(subprocess.CalledProcessError):  # Debian 12 fences a remote node that stops
        replay(tmp_path, "web-remote", actions, "virtual-machine")
    (verdict,) = tmp_path.rglob("verdict.json")
    assert "unwanted-failback" not in verdict.read_text()


NO_FILES = "{fault: file-exhaustion, with: {node: node1}, at: 2s, for: 22.1s}"


def test_a_node_that_can_open_no_files_restarts_its_service_in_vain(tmp_path):
    """A true finding: without a migration-threshold, two monitors and the stop of nginx add up to 40 s of 30 s."""
    with pytest.raises(subprocess.CalledProcessError):
        replay(tmp_path, "services-3", NO_FILES, "virtual-machine")
    (verdict,) = tmp_path.rglob("verdict.json")
    run = load_run_record(verdict.parent)
    kinds = {problem.kind for result in violations(run.judgement) for problem in result.problems}
    assert kinds == {"interrupted-again", "over-budget"}
    cause, _ = diagnose(failure_of(run))
    assert cause.name == "operation-timed-out:nginx:monitor"


def test_a_node_that_can_open_no_files_gives_its_service_up_in_time(tmp_path):
    replay(tmp_path, "services-3", NO_FILES, "virtual-machine", stack={"migration_threshold": 1})


def test_an_episode_in_which_a_daemon_spins_ends_and_names_it(tmp_path):
    schedule = Path(__file__).parent / "cases" / "spinning-guest.yaml"
    subprocess.run([FENCELINE, "chaos", "replay", schedule, "-o", tmp_path], timeout=900, check=False)
    (verdict,) = tmp_path.rglob("verdict.json")
    assert "pacemaker-controld has kept the CPU of node1 busy" in verdict.read_text()


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="Corosync spins, and the simulation leaves that time out")
def test_an_episode_of_paf_is_decided_in_virtual_time(tmp_path):
    schedule = Path(__file__).parent / "cases" / "stalled-corosync.yaml"
    subprocess.run([FENCELINE, "chaos", "replay", schedule, "-o", tmp_path], timeout=600, check=False)
    (verdict,) = tmp_path.rglob("verdict.json")
    assert "that the simulation left out" not in verdict.read_text()


def replay(tmp_path, topology: str, actions: str, hardware: str = "server", **changes: object) -> None:
    schedule = f"topology: {topology}\nseed: 1\nlength: 45s\nprobe_interval: 100ms\nactions: [{actions}]\n"
    schedule += f"changes: {json.dumps({'hardware': hardware, **changes})}\n"
    (tmp_path / "case.yaml").write_text(schedule)
    subprocess.run(
        [FENCELINE, "chaos", "replay", "case.yaml", "--driver=virtual"], cwd=tmp_path, timeout=1200, check=True
    )
