"""Upgrades, which are confirmed by asking the node for its versions."""

import os
import shutil
import subprocess
from unittest.mock import Mock

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.faults import make_fault
from fenceline.faults.admin import upgrade
from fenceline.faults.admin.upgrade import _REINSTALL_SCRIPT
from fenceline.machines.protocol import Power
from fenceline.model.upgrade import Upgrade
from tests.faults.faults_helpers import NODE
from tests.faults.machine.restart_helpers import booting

NEWER = {"image": "k", "kernel": "7.2.7", "pacemaker": "3.0.0-2"}


@pytest.fixture
def upgradable(cluster, monkeypatch):
    """Return a cluster whose nodes shut down on request and then report the versions in ``runs``."""
    cluster.boot_deadline = 20  # long enough for a busy host
    object.__setattr__(cluster.topology, "upgrade", upgrade_to := Upgrade(release="trixie"))
    cluster.runs = "pacemaker=3.0.0-2\nlibc6=2.41-1\n7.2.7\n"

    def answer(command):
        if "poweroff" in str(command):
            cluster.machines[NODE].power_off("poweroff")
        return (0, cluster.runs) if "dpkg-query" in str(command) else 0

    cluster.sessions[NODE].answer = answer

    def renew(node):
        cluster.machines[node].reinstall(upgrade_to)
        return NEWER

    cluster.upgrade = renew
    return cluster


def test_system_is_replaced_while_the_node_is_off(upgradable):
    with booting(upgradable):
        active = upgradable.faults.inject(make_fault("upgrade", node=NODE))
    machine = upgradable.machines[NODE]
    assert machine.calls[:2] == ["power_off poweroff", "reinstall"] and machine.power() is Power.ON
    assert active.evidence["runs"] == NEWER and "joined_after_s" in active.evidence


def test_unconfirmed_if_the_node_runs_the_old_versions(upgradable):
    upgradable.runs = "pacemaker=2.1.5-1\n7.2.7\n"
    with (
        booting(upgradable),
        pytest.raises(FaultError, match=r"does not run the upgraded versions: pacemaker 2\.1\.5-1"),
    ):
        upgradable.faults.inject(make_fault("upgrade", node=NODE))


def test_unconfirmed_if_the_node_does_not_rejoin(upgradable):
    object.__setattr__(upgradable.topology, "form_deadline", 0.2)
    state = upgradable.stack.state

    def gone(*args):
        raise ClusterError("nobody tells") if upgradable.machines[NODE].calls else state(*args)

    upgradable.stack.state = gone
    with booting(upgradable), pytest.raises(FaultError, match="rs-01 to be online again"):
        upgradable.faults.inject(make_fault("upgrade", node=NODE))


@pytest.mark.parametrize("needs_reboot", [True, False])
def test_a_variation_keeps_the_system_and_is_read_back_last(upgradable, needs_reboot):
    object.__setattr__(upgradable.topology, "upgrade", Upgrade(variation={"member_commands": ["x"]}))
    rollout = upgradable.rollout = Mock(needs_reboot=lambda node: needs_reboot, finish=Mock(return_value={"files": []}))
    with booting(upgradable):
        active = upgradable.faults.inject(make_fault("upgrade", node=NODE))
    calls = upgradable.machines[NODE].calls
    assert "reinstall" not in calls and ("power_off poweroff" in calls) is needs_reboot
    steps = ["install", "start_units", "finish"] if needs_reboot else ["install", "finish"]
    assert [call[0] for call in rollout.method_calls] == steps and active.evidence["files"] == []


def test_a_variation_without_an_effect_is_unconfirmed(upgradable):
    object.__setattr__(upgradable.topology, "upgrade", Upgrade(variation={"member_commands": ["x"]}))
    upgradable.rollout = Mock(needs_reboot=lambda node: False, finish=Mock(side_effect=FaultError("it did nothing")))
    with pytest.raises(FaultError, match="had no effect: it did nothing"):
        upgradable.faults.inject(make_fault("upgrade", node=NODE))


def test_topology_must_define_the_upgrade(cluster):
    with pytest.raises(FaultError, match="offers no upgrade"):
        cluster.faults.inject(make_fault("upgrade", node=NODE))


def test_a_package_is_upgraded_in_place(cluster):
    version = "ii 3.1.7-1+fenceline"
    cluster.sessions[NODE].answer = lambda command: (0, version) if "dpkg-query" in command else 0
    active = cluster.faults.inject(make_fault("package-upgrade", node=NODE, package="corosync"))
    assert active.evidence["installed"] == "3.1.7-1+fenceline"
    assert cluster.sessions[NODE].commands[0] == ["sh", "-s", "corosync"]
    cluster.faults.heal(active)
    for version in ("ii 3.1.7-1", "iF 3.1.7-1+fenceline", ""):
        with pytest.raises(FaultError, match=f"corosync on rs-01 is {version.replace('+', '.') or 'not installed'}"):
            cluster.faults.inject(make_fault("package-upgrade", node=NODE, package="corosync"))
        cluster.faults.heal_all()


@pytest.mark.parametrize("package", ["", "a b", "$(reboot)", "-x"])
def test_invalid_package_name_is_refused(cluster, package):
    with pytest.raises(FaultError, match="is not the name of a package"):
        cluster.faults.inject(make_fault("package-upgrade", node=NODE, package=package))
    assert cluster.sessions[NODE].commands == []


def test_only_cluster_packages_have_an_impact(cluster):
    impacts = {
        name: make_fault("package-upgrade", node=NODE, package=name).impact(cluster.topology)
        for name in ("corosync", "pacemaker", "resource-agents")
    }
    assert impacts["corosync"].left == impacts["pacemaker"].left == {NODE}
    assert impacts["resource-agents"] == upgrade.Impact()


@pytest.mark.skipif(not shutil.which("dpkg-deb"), reason="needs dpkg")
def test_package_is_repacked_with_its_scripts_and_a_higher_version(tmp_path):
    dpkg = tmp_path / "dpkg"
    dpkg.write_text(f'#!/bin/sh\n[ "$1 $2" = "-i --force-confold" ] && cp "$3" {tmp_path}/new.deb\n')
    dpkg.chmod(0o755)
    result = subprocess.run(
        ["sh", "-s", "netbase"],
        input=_REINSTALL_SCRIPT,
        capture_output=True,
        text=True,
        env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "TMPDIR": str(tmp_path)},
    )
    assert result.returncode == 0, result.stderr

    def output_of(*command):
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    present = output_of("dpkg-query", "-W", "-f", "${Version}", "netbase")
    deb = str(tmp_path / "new.deb")
    assert output_of("dpkg-deb", "-f", deb, "Version").strip() == f"{present}+fenceline"
    assert "./etc/services" in output_of("dpkg-deb", "-c", deb)
    assert "/etc/services" in output_of("dpkg-deb", "-I", deb, "conffiles")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["dpkg", "new.deb"]
