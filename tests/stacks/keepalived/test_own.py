"""keepalived runs under the user's own unit, whatever its type and options."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.guest.seed import SeedDisk
from fenceline.model.load import load_topology
from fenceline.stacks.keepalived.logs import LOG_FORMAT
from fenceline.stacks.keepalived.membership import KeepalivedWatch
from fenceline.stacks.keepalived.own import OwnKeepalived
from tests.fakes import FakeSession
from tests.stacks.real_runs import needs_virtual_kernel, run_feature

TOPOLOGY = load_topology("haproxy-keepalived")
CONSOLE_PREFIX = "Wed Jan  6 05:40:07 2027: "


def test_nothing_is_added_to_the_unit():
    seed = SeedDisk()
    OwnKeepalived(TOPOLOGY, {}, lambda node: True).seed_member("lb1", seed)
    assert "keepalived" in seed.late[-1] and not [path for path in seed.files if "keepalived" in path]


@pytest.mark.parametrize(
    ("journal", "services"),
    [
        ("(web) Entering FAULT STATE\n(web) Entering BACKUP STATE", []),
        ("(web) Entering BACKUP STATE (init)\n(web) Entering FAULT STATE", ["web"]),
        (f"{CONSOLE_PREFIX}(web): entering FAULT state (interface eth0 down)", ["web"]),
    ],
)
def test_a_backup_in_fault_is_found_in_the_journal(journal, services):
    listener = f"0: 00000000:{TOPOLOGY.services['web'].daemon.port:04X} 00000000:0000 0A"
    fakes = f"journalctl() {{ echo '{journal}'; }}; pgrep() {{ :; }}; ip() {{ :; }}; "
    fakes += f"cat() {{ [ $1 = /proc/net/ip_vs ] || printf 'heading\\n{listener}\\n'; }}; "
    session = FakeSession("any")
    session.answer = lambda command: (0, subprocess.check_output(["sh", "-c", fakes + command], text=True))
    stack = OwnKeepalived(TOPOLOGY, dict.fromkeys(TOPOLOGY.nodes, session), lambda node: True)
    assert list(stack.failover_obstacles(stack.state())) == services


@pytest.mark.parametrize("prefix", ["", CONSOLE_PREFIX])
def test_a_change_of_state_in_the_journal_is_a_decision(prefix):
    line = LOG_FORMAT.parse("/dev/kmsg", f"30,7,100,-;Keepalived_vrrp[9]: {prefix}(web) Entering MASTER STATE")
    assert list(LOG_FORMAT.decisions_in(line.message)) == [("vrrp.state", {"instance": "web", "state": "MASTER"})]


def test_keepalived_is_found_without_its_usual_pid_file(tmp_path):
    for pid, name in (("1", "systemd"), ("7", "keepalived")):
        (tmp_path / pid).mkdir()
        (tmp_path / pid / "comm").write_text(f"{name}\n")
    reports = []
    config = {"self": "lb1", "instances": []}
    watch = KeepalivedWatch(
        config, lambda state, _: reports.append(state), pid=str(tmp_path / "no"), proc=str(tmp_path)
    )
    watch.look()
    shutil.rmtree(tmp_path / "7")
    watch.look()
    assert [report["quorate"] for report in reports] == [True, False]


CONF = """\
vrrp_instance web {{
    state BACKUP
    interface eth0
    virtual_router_id 50
    priority {priority}
    virtual_ipaddress {{
        192.168.5.50/24
    }}
}}
"""
FEATURE = """\
Feature: The user's unit
  Scenario: It runs beyond systemd's start timeout, and fails over
    Given the topology "vrrp-web" is up and "web" is answering
    Then "web" stays on the active node for 120 seconds
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
"""


@pytest.mark.integration
@pytest.mark.timeout(1200)
@needs_virtual_kernel
@pytest.mark.parametrize(
    "service",
    [
        "Type=forking\nPIDFile=/run/keepalived.pid\nKillMode=process\nExecStart=/usr/sbin/keepalived",
        "ExecStart=/usr/sbin/keepalived --dont-fork --log-console --no-syslog --pid /run/other.pid",
    ],
    ids=["forking", "other options"],
)
def test_the_users_unit_runs_as_supplied(tmp_path, service):
    for node, priority in (("lb1", 110), ("lb2", 100)):
        (tmp_path / node).mkdir()
        (tmp_path / node / "keepalived.conf").write_text(CONF.format(priority=priority))
    adopt = ["adopt", "lb1/keepalived.conf", "lb2/keepalived.conf", "--into", "p"]
    subprocess.run([Path(sys.executable).with_name("fenceline"), *adopt], cwd=tmp_path, check=True)
    units = tmp_path / "p/adopted/files/etc/systemd/system"
    units.mkdir(parents=True, exist_ok=True)
    (units / "keepalived.service").write_text(f"[Service]\n{service}\n[Install]\nWantedBy=multi-user.target\n")
    result = run_feature(tmp_path / "p", FEATURE)
    assert result.returncode == 0, result.stdout
