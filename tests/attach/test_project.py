"""Discovery of a cluster, and `fenceline acceptance --live` with its report."""

from __future__ import annotations

import re
from types import SimpleNamespace

import pytest
import yaml

from fenceline.attach.discovery import Listener, Member
from fenceline.attach.settings import FILE, AttachError, Interface
from fenceline.cli import main
from fenceline.config.adopt.project_builder import allow_for_boot, make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.guest.ssh import Result
from fenceline.signoff import live, suite
from tests.attach.sample import raw_settings, settings
from tests.config.adopt.acceptance_helpers import project, run_folder  # noqa: F401  (a fixture)
from tests.judge.logs import B, green
from tests.signoff.helpers import planned, subject_of, write_report

KEEPALIVED_CONF = """\
vrrp_instance web {
    interface eth0
    virtual_router_id 7
    virtual_ipaddress {
        10.0.0.9/24
    }
}
"""


def member(output: str) -> Member:
    """Return a member on which every command prints ``output``."""
    return Member(SimpleNamespace(destination="node", run=lambda line, check: Result(line, 0, output, "", 0.0)))


def test_sockets_that_clients_can_reach_are_found():
    sockets = """\
State  Recv-Q Send-Q Local Address:Port Peer Address:Port Process
LISTEN 0      511          0.0.0.0:80        0.0.0.0:*     users:(("nginx",pid=71,fd=5),("nginx",pid=70,fd=5))
LISTEN 0      64              [::]:2049         [::]:*
LISTEN 0      100        127.0.0.1:25        0.0.0.0:*     users:(("master",pid=9,fd=13))
"""
    assert member(sockets).listeners == [Listener("0.0.0.0", 80, "nginx", 71), Listener("::", 2049, "", 0)]
    assert member("ss: command not found").listeners == []


def test_the_interface_of_a_vip_has_the_address_of_its_node():
    addresses = "2: eth0    inet 10.0.0.5/24 brd\n2: eth0    inet 10.0.0.9/24 secondary\n3: eth1    inet 999.0.0.1/8\n"
    assert member(addresses).interface_towards("10.0.0.9") == Interface(device="eth0", address="10.0.0.5")
    assert member(addresses).interface("eth1") is None


def test_a_name_that_is_no_host_name_is_refused():
    with pytest.raises(AttachError, match="which is no host name"):
        member("../../etc\n").name  # noqa: B018


@pytest.mark.parametrize("options", [["--dry-run"], ["--driver=attach"], ["--live", "--jobs=2"], ["--live"]])
def test_nothing_is_run_without_live_and_an_attached_project(project, monkeypatch, options):
    monkeypatch.chdir(project)
    monkeypatch.setattr(suite, "collect_scenarios", lambda project: [planned("Cut")])
    monkeypatch.setattr(suite.subprocess, "Popen", pytest.fail)
    assert main(["acceptance", *options]) != 0


@pytest.mark.parametrize("include_failed", [False, True])
@pytest.mark.parametrize("is_altered", [False, True])
def test_a_failed_rehearsal_is_not_repeated_live(project, monkeypatch, include_failed, is_altered):
    (project / FILE).write_text(yaml.safe_dump(raw_settings()))
    rehearsal = project / "reports" / "acceptance-1"
    run_folder(rehearsal, "Harmless")
    dangerous = run_folder(rehearsal, "Dangerous", green().mount(3, B).events)
    if is_altered:
        (dangerous / "run.json").write_text('{"scenario": "Dangerous", "sha256": {}}')
    given = []

    def run_pytest(project, tests, runs, options):
        given.extend(options)
        run_folder(project / "elsewhere", "Harmless").parent.rename(runs)

    monkeypatch.setattr(live, "run_scenarios", run_pytest)
    folder = live.run_live(subject_of(project, "Harmless", "Dangerous"), [], include_failed)
    report = write_report(project, folder, "Harmless", "Dangerous")
    assert ("--fenceline-exclude=Dangerous" in given) is not include_failed
    assert include_failed or "failed in rehearsal and were not run: 1" in report.summary
    assert not report.accepted and "the real machines" in report.first_page
    assert "../acceptance-1/runs/Dangerous/report.html" in report.page.read_text()


def test_the_generated_deadlines_cover_the_boot_of_a_real_server():
    adopted = make_project(classify_sources([Source("keepalived.conf", KEEPALIVED_CONF)]))
    allow_for_boot(adopted, settings().boot_timeout)
    deadlines = re.findall(r"switched on\n.* within (\d+) seconds", adopted.files[suite.FEATURE][0])
    assert min(map(int, deadlines)) > settings().boot_timeout
