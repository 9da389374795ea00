"""Check on real nodes that Fenceline undoes only its own changes, and lets no unfenced node back to the disk.

    .venv/bin/python -m benchmarks.attach.undo [CHECK ...]

The exit status is 1 if a check fails.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.cases import ISCSI
from benchmarks.attach.site import FENCELINE, Site, run, running_site
from fenceline.attach import audit
from fenceline.attach.agent import FOLDER, UNIT
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import poll_until

_NODES = ("rs-01", "rs-02")
_CONFIGURATION = "cibadmin --query --scope configuration"
_MAINTENANCE = "crm_attribute --name maintenance-mode"
_IS_MOUNTED = "grep -q /srv/www /proc/mounts"
_KEEP_MOUNT = "mount --bind /srv/www /mnt; umount /srv/www; sleep 600"
#: A monitor that writes would notice a lost storage path, and get the node fenced.
_GROUP = [
    {"kind": "filesystem", "lun": "www", "mountpoint": "/srv/www", "monitor_depth": 0},
    {"kind": "vip", "address": "192.168.98.244"},
    {"kind": "daemon", "name": "nginx", "monitor": "10s", "probe_interval": "100ms"},
]
_BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


def _succeeds(site: Site, node: str, script: str) -> bool:
    with contextlib.suppress(RuntimeError, subprocess.TimeoutExpired):
        site.on_node(node, script, timeout_s=20)
        return True
    return False


def _wait_for(site: Site, node: str, script: str) -> None:
    poll_until(HOST_CLOCK, lambda: _succeeds(site, node, script), 120, f"`{script}` on {node}", interval_s=2)


def _active_node(site: Site) -> str:
    _wait_for(site, "rs-01", "crm_mon -1 | grep -q 'Online:.*rs-01 rs-02' && crm_resource --wait")
    return next(node for node in _NODES if _succeeds(site, node, _IS_MOUNTED))


def _run_scenario(site: Site, steps: str) -> subprocess.CompletedProcess[str]:
    command = site.live_command("undo", steps)
    result = subprocess.run(command, cwd=site.project, capture_output=True, text=True, timeout=400, check=False)
    print(result.stdout, result.stderr, flush=True)
    return result


@contextlib.contextmanager
def _killed_afterwards(site: Site, steps: str) -> Iterator[subprocess.Popen[bytes]]:
    command = site.live_command("undo", f"{steps}\nAnd 120 seconds pass")
    with subprocess.Popen(command, cwd=site.project, start_new_session=True) as controller:
        try:
            yield controller
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(controller.pid, signal.SIGKILL)


@contextlib.contextmanager
def _reset_despite_lying_device(site: Site) -> Iterator[str]:
    """Yield the active node, whose fence device lies. Afterwards it must have rebooted."""
    active = _active_node(site)
    boot = site.on_node(active, _BOOT_ID)
    with contextlib.suppress(RuntimeError):  # it may lie since an earlier check
        site.inject(f"fence-device-lies node={active}")
    yield active
    assert site.on_node(active, _BOOT_ID) != boot and not _succeeds(site, active, f"ls -d {FOLDER}*")


def check_harmless(site: Site) -> None:
    """Changes of the CIB and a short pause leave the configuration as it was, and reset no node."""
    site.on_node("rs-01", f"{_MAINTENANCE} --update false")
    before = [site.on_node(node, f"{_BOOT_ID}; {_CONFIGURATION}") for node in _NODES]
    steps = """
        When the standby hangs for 0.7 seconds
        And 3 seconds pass
        And the standby is put into standby
        And the standby is taken out of standby
        And "{service}" is moved to the standby
        Then "{service}" relocates to the standby within 60 seconds
        When the cluster is put into maintenance mode
    """
    assert _run_scenario(site, steps).returncode == 0
    assert [site.on_node(node, f"{_BOOT_ID}; {_CONFIGURATION}") for node in _NODES] == before


def check_stale_script(site: Site) -> None:
    """The end of the lease undoes maintenance mode. A copy of the script then leaves the administrator's alone."""
    with _killed_afterwards(site, "When the cluster is put into maintenance mode"):
        _wait_for(site, "rs-01", f"{_MAINTENANCE} --query | grep true && cat {FOLDER}/undo/* >/run/stale")
    _wait_for(site, "rs-01", f"[ ! -e {FOLDER} ]")
    assert not _succeeds(site, "rs-01", f"{_MAINTENANCE} --query | grep true")
    site.on_node("rs-01", f"{_MAINTENANCE} --update true && bash /run/stale && {_MAINTENANCE} --query | grep true")
    site.on_node("rs-01", f"{_MAINTENANCE} --delete")
    run(*site.on_controller(FENCELINE, "reap"))


def check_stopped_unit(site: Site) -> None:
    """Stopping the agent's unit ends its faults and the run."""
    steps = """When node rs-02 is put into standby
And the cluster software of node rs-02 is stopped
And the service network of node rs-02 is cut"""
    with _killed_afterwards(site, steps) as controller:
        _wait_for(site, "rs-02", "nft list tables | grep fenceline_")
        site.on_node("rs-02", f"systemctl stop {UNIT} && ! nft list tables | grep fenceline_")
        assert controller.wait(100) != 0
    _wait_for(site, "rs-02", f"[ ! -e {FOLDER} ] && {_CONFIGURATION} && ! {_CONFIGURATION} | grep 'id=.fenceline-'")


def check_heal(site: Site) -> None:
    """Waking a node that was not really fenced resets it instead, and the scenario fails."""
    with _reset_despite_lying_device(site):
        result = _run_scenario(site, "When the active node hangs for 10 seconds\nAnd 30 seconds pass")
        assert "FAIL" in result.stdout and "fsck" in result.stderr


def check_lease_end(site: Site) -> None:
    """A frozen node resets itself when its lease ends, and `fenceline reap` reports that."""
    with _reset_despite_lying_device(site) as active:
        (log := site.project / audit.FILE).write_text("")
        with _killed_afterwards(site, "When the active node hangs"):
            poll_until(HOST_CLOCK, lambda: "ps -o state=" in log.read_text(), 120, "the node to be frozen")
        _wait_for(site, active, f"[ -e {FOLDER}.reset ]")
        assert "fsck" in run(*site.on_controller("sh", "-c", f"{FENCELINE} reap 2>&1"))


def check_stray_mount(site: Site) -> None:
    """A node that keeps the file system in another namespace does not get its storage path back after a move."""
    active = _active_node(site)
    boot = site.on_node(active, _BOOT_ID)
    site.on_node(active, f"systemd-run unshare --mount --propagation private sh -c '{_KEEP_MOUNT}'")
    steps = """
        When the storage network of the active node is cut
        And "{service}" is moved to the standby
        And 40 seconds pass
    """
    assert "mounted on two nodes" in _run_scenario(site, steps).stdout
    assert site.on_node(active, _BOOT_ID) != boot


def check_slow_agent(site: Site) -> None:
    """With noexec on /run, a stop that is being delayed when the run ends still succeeds."""
    active = _active_node(site)
    boot = site.on_node(active, f"mount -o remount,noexec /run; {_BOOT_ID}")
    steps = """
        When the stop of "{service}" begins to take 15 seconds longer on the active node
        And "{service}" is moved to the standby
    """
    with _killed_afterwards(site, steps.rstrip()) as controller:
        _wait_for(site, active, "pgrep -fx 'sleep 15' && cibadmin --query | grep 'fenceline-.*-move'")
        run(*site.on_controller(FENCELINE, "cluster", "abort"))
        controller.wait(60)
    assert site.on_node(active, f"crm_resource --wait; ! crm_mon -1 | grep Failed && {_BOOT_ID}") == boot


def check_firewall_reload(site: Site) -> None:
    """A fault that a reload of the firewall removes gives no PASS."""
    active = _active_node(site)
    flush = "until nft list tables | grep fenceline_; do sleep 1; done; sleep 5; nft flush ruleset"
    site.on_node(active, f"systemd-run timeout 120 sh -c '{flush}'")
    steps = 'When the firewall of the active node drops what is sent to the port of "{service}"\nAnd 10 seconds pass'
    assert "has removed a fault's firewall rules" in _run_scenario(site, steps).stdout


_CHECKS: dict[str, Callable[[Site], None]] = {
    check.__name__.removeprefix("check_"): check
    for check in (
        *(check_harmless, check_stale_script, check_stopped_unit, check_slow_agent, check_firewall_reload),
        *(check_stray_mount, check_heal, check_lease_end),
    )
}


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checks", nargs="*", metavar="CHECK", help=f"default: {' '.join(_CHECKS)}")
    names = parser.parse_args().checks or list(_CHECKS)
    if unknown := set(names) - set(_CHECKS):
        parser.error(f"no check {min(unknown)}")
    overrides = {
        "stack": {"token": "3s", "ping": None},
        "services": {"web": {"failover_budget": "60s", "group": _GROUP}},
    }
    with TemporaryDirectory() as folder, running_site(Path(folder, "undo"), ISCSI, overrides) as site:
        site.attach()
        for name in names:
            _CHECKS[name](site)
            print(f"{name}: ok", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
