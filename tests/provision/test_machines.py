"""The shipped example on real machines, with the real Ansible and the host's mirror. This takes about two minutes."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

import pytest

from fenceline.host import rootless
from fenceline.machines.virtual.kernel_build import find_kernel
from fenceline.model.load import load_blank_topology

pytestmark = [
    pytest.mark.integration,
    pytest.mark.slow,
    pytest.mark.skipif(
        not (rootless.is_root() and shutil.which("ansible-playbook") and find_kernel()),
        reason="needs root, ansible and the virtual machines' kernel",
    ),
]
FEATURE = """\
Feature: Failover
  Scenario: The active node loses power
    Given the topology "web" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 6 seconds
"""
FAILING_PLAYBOOK = """\
- hosts: web1
  gather_facts: false
  tasks:
    - name: Download something
      ansible.builtin.raw: curl -fsS https://example.org/
"""


def run(module, *arguments):
    command = [sys.executable, "-m", module, *arguments]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    return subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1200, env=environment
    )


@pytest.fixture
def result_folder(project, request, tmp_path):
    """A function that returns the project's place in the cache. No other test run has the same."""
    (project / "unique").write_text(f"{tmp_path} {os.getpid()}")

    def find():
        folder = load_blank_topology("web", [project / "topologies"]).provision.folder
        for path in (folder, folder.with_suffix(".logs")):
            request.addfinalizer(lambda path=path: shutil.rmtree(path, ignore_errors=True))
        return folder

    return find


def test_a_scenario_provisions_its_cluster_once_and_replays(project, result_folder):
    with (project / "site.yml").open("a") as playbook:
        playbook.write("- {hosts: web2, gather_facts: false, tasks: [raw: echo tmpfs /srv tmpfs ro >>/etc/fstab]}\n")
    folder = result_folder()
    (project / "features").mkdir()
    (project / "features" / "web.feature").write_text(FEATURE)
    first = run("pytest", "features", "--driver=virtual")
    assert first.returncode == 0 and "TASK [Configure keepalived]" in first.stdout, first.stdout
    assert "/etc/fstab on web2: " in first.stdout
    assert folder.is_dir()
    (saved,) = (path for path in (project / "reports" / "runs").iterdir() if not path.is_symlink())
    last_event = len((saved / "events.jsonl").read_text().splitlines()) - 5
    look = "cat /etc/apt/apt.conf.d/* /etc/keepalived/keepalived.conf"
    replay = run("fenceline.cli", "runs", "replay", str(saved), f"--until=event {last_event}", "--exec", "web2", look)
    assert replay.returncode == 0 and "vrrp_script nginx_runs" in replay.stdout, replay.stdout
    assert "TASK" not in replay.stdout and "Proxy" not in replay.stdout
    again = run("fenceline.cli", "provision", "web", "--feature", "features/acceptance.feature")
    assert again.returncode == 0 and "TASK" not in again.stdout and "systemd:nginx" in again.stdout, again.stdout
    assert run("pytest", "features/acceptance.feature", "--collect-only").returncode == 0


def test_a_failed_task_ends_with_its_own_message_and_caches_nothing(project, result_folder):
    (project / "site.yml").write_text(FAILING_PLAYBOOK)
    folder = result_folder()
    result = run("fenceline.cli", "provision", "web")
    message = result.stdout.partition("fenceline: site.yml failed")[2]
    assert result.returncode == 1 and "TASK [Download something]" in message, result.stdout
    assert "fatal: [web1]: FAILED!" in message and "hosts: ['example.org']" in message
    assert not folder.exists()


DEBIANS_KERNEL = pytest.param("debian", marks=pytest.mark.xfail(strict=True, reason="it lacks CONFIG_NF_TABLES_IPV4"))


@pytest.mark.parametrize("kernel", ["own", DEBIANS_KERNEL])
def test_a_playbook_may_load_ipv4_firewall_rules(project, result_folder, monkeypatch, kernel):
    monkeypatch.setenv("FENCELINE_UML_KERNEL", kernel)
    tasks = "[raw: nft add table ip rules, fail: {msg: the table exists}]"
    (project / "site.yml").write_text(f"- {{hosts: web1, gather_facts: false, tasks: {tasks}}}\n")
    result_folder()
    assert "the table exists" in run("fenceline.cli", "provision", "web").stdout
