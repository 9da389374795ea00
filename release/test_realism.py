"""Cases in which a figure or a probe could be too kind, on real machines. script/release-check runs this."""

import subprocess
import sys
from pathlib import Path

import pytest

from benchmarks.attach.site import FENCELINE, Site, run, running_site
from fenceline.diagnosis.result_text import worst_failover
from fenceline.judge import judge, load_run
from fenceline.model.load import load_topology
from fenceline.model.verdict import Judgement, Verdict

JOURNAL_REPLAY = '''\
Feature: Crash recovery
  Scenario: PostgreSQL replays a large journal
    Given the topology "pgsql-iscsi" is up and "pgsql" is answering, with
      """
      storage: {iscsi: {luns: [{name: data, size: 1G}]}}
      """
    When I run "psql -U postgres -c 'create table big (id int primary key)'" on the active node
    And I run "psql -U postgres -c 'insert into big select generate_series(1, 1000000)'" on the active node
    And the power of the active node is cut
    Then "pgsql" relocates to the standby within 45 seconds
'''
#: It accepts connections at once, but serves only after a minute, like a database in crash recovery.
SLOW_APPLICATION = """\
#!/usr/bin/python3
import contextlib, socket, time
ready = time.time() + (0 if socket.gethostname() == "rs-01" else 60)
server = socket.create_server(("", 5433))
while True:
    with server.accept()[0] as client, contextlib.suppress(OSError):
        client.send(b"OK\\n" if time.time() > ready else b"ERROR still starting\\n")
"""
POWER_CUT = 'When the power of the active node is cut\nThen "{service}" relocates to the standby within 60 seconds'
PATIENT = {"stack": {"token": "5s"}, "hardware": "virtual-machine"}


def live_run(site: Site, wrapper: tuple[str, ...] = ()) -> Judgement:
    """Cut the power of the active node from the controller, whose command runs inside ``wrapper``."""
    command = site.live_command("cut", POWER_CUT)
    start = command.index(sys.executable)
    subprocess.run([*command[:start], *wrapper, *command[start:]], cwd=site.project, timeout=600, check=False)
    return judge(*load_run(next(site.project.glob("reports/runs/*-cut"))))


def test_the_replay_of_a_journal_must_fit_into_the_budget(tmp_path):
    (tmp_path / "replay.feature").write_text(JOURNAL_REPLAY)
    command = [sys.executable, "-m", "pytest", "replay.feature", "--driver=virtual"]
    subprocess.run(command, cwd=tmp_path, timeout=1200, check=False)
    events, topology = load_run(next(tmp_path.glob("reports/runs/*-journal")))
    incident = worst_failover(judge(events, topology))
    assert incident.uncharged_s > 0.2

    def verdict(budget_s: float) -> Verdict:
        services = {"pgsql": topology.services["pgsql"].model_copy(update={"failover_budget": budget_s})}
        results = judge(events, topology.model_copy(update={"services": services})).results
        return next(result.verdict for result in results if result.check == "failover budget")

    assert verdict(incident.seconds + incident.uncharged_s / 2) is Verdict.UNKNOWN
    assert verdict(incident.seconds + incident.uncharged_s + 0.1) is Verdict.PASS


def test_a_live_cluster_is_not_accepted_on_a_probe_that_only_connects(tmp_path):
    unit = "[Service]\nExecStart=/usr/local/bin/slow\n"
    files = {"/usr/local/bin/slow": SLOW_APPLICATION, "/etc/systemd/system/slow.service": unit}
    application = {"kind": "resource", "agent": "systemd:slow", "port": 5433, "probe": {"tcp": ""}, "files": files}
    services = {"web": {"group": [{"kind": "vip", "address": "192.168.98.244"}, application]}}
    with running_site(tmp_path / "slow", "web-iscsi", PATIENT | {"services": services}) as site:
        site.attach()
        command = site.on_controller(FENCELINE, "acceptance", "--live", "--yes", "--only", "active_node_loses_power")
        with pytest.raises(RuntimeError, match="probe"):
            run(*command, cwd=site.project)


def test_a_live_postgresql_is_probed_without_a_password(tmp_path):
    # On uml, the site's own clients would otherwise keep PostgreSQL busy with forking.
    application = {"kind": "resource", "daemon": "postgresql", "probe_interval": "2s"}
    group = [*load_topology("pgsql-iscsi").model_dump(mode="json")["services"]["pgsql"]["group"][:2], application]
    with running_site(tmp_path / "pgsql", "pgsql-iscsi", PATIENT | {"services": {"pgsql": {"group": group}}}) as site:
        # attach chooses a probe only for a group with one application.
        site.on_node("db-01", "crm_resource --delete -t primitive -r pgsql-resource-prepare && crm_resource --wait")
        site.attach()
        judgement = live_run(site)
    assert judgement.verdict is Verdict.PASS and "pgsql://" in " ".join(judgement.conditions)
    assert worst_failover(judgement).seconds > 5


def test_replies_of_another_machine_make_a_live_run_invalid(tmp_path):
    with running_site(tmp_path / "foreign", "web-iscsi", PATIENT) as site:
        site.attach()
        Path(site.project, "empty").mkdir()
        # In a namespace of its own, the controller's VIP leads to a web server beside it.
        script = (
            "ip link set lo up; ip address add 192.168.98.244/32 dev lo; "
            'python3 -m http.server -d empty 80 >/dev/null 2>&1 & "$@"; kill $!'
        )
        judgement = live_run(site, ("unshare", "-n", "sh", "-c", script, "sh"))
    assert judgement.verdict is Verdict.INVALID and "probe" in judgement.reason
