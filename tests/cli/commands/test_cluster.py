"""The cluster commands from ``up`` to ``down``, with a cluster that has no machines."""

from __future__ import annotations

import json

import pytest

from fenceline.cli import main
from fenceline.cli.commands import tools
from fenceline.lab import control
from tests.cli.commands.cluster_helpers import fake_clusters  # noqa: F401  (a fixture)
from tests.fakecluster import ROOT

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def private_state(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    monkeypatch.delenv("FENCELINE_DEBUG", raising=False)


def test_a_cluster_in_virtual_time_advances_only_during_commands(fake_clusters, tmp_path, capsys, monkeypatch):
    assert main(["cluster", "up", "web-iscsi", "--driver=virtual", "--runs-dir", str(tmp_path / "runs")]) == 0
    assert "`fenceline cluster advance 10s`" in capsys.readouterr().out
    assert main(["cluster", "advance", "2s"]) == 0 and main(["cluster", "advance", "500ms"]) == 0
    assert capsys.readouterr().out == "it is 2.000 s\nit is 2.500 s\n"
    assert main(["cluster", "fault", "inject", "itch", "node=rs-02"]) == 0 and "confirmed" in capsys.readouterr().out

    assert main(["cluster", "ssh", "rs-01", "date"]) == len("date") and capsys.readouterr().out == "rs-01: date\n"
    lines = iter(["hostname", "", "id", "exit"])
    monkeypatch.setattr("builtins.input", lambda prompt: next(lines))
    assert main(["cluster", "ssh", "rs-02"]) == len("id")
    assert capsys.readouterr().out == "rs-02: hostname\nrs-02: id\n"
    assert (
        main(["cluster", "ssh", "rs-09", "date"]) == 1 and "there are rs-01, rs-02, san-01" in capsys.readouterr().err
    )
    assert main(["cluster", "down"]) == 0


def test_a_cluster_from_up_to_down(fake_clusters, tmp_path, capsys, monkeypatch):
    assert main(["cluster", "up", "web-iscsi", "--runs-dir", str(tmp_path / "runs")]) == 0
    output = capsys.readouterr()
    assert "web-iscsi is up after" in output.out and "fenceline cluster fault list" in output.out
    assert "machines are booting" in output.err

    assert main(["cluster", "up", "web-iscsi"]) == 1
    assert "is up already" in capsys.readouterr().err

    assert main(["cluster", "advance", "1s"]) == 1 and "runs in real time" in capsys.readouterr().err
    assert main(["cluster", "status"]) == 0
    output = capsys.readouterr().out
    for expected in (
        "quorum: yes; DC: rs-01",
        "rs-02   on     online, standby  yes: rs-01, rs-02",
        "storage host",
        "web      rs-01  192.168.98.244  rs-01        yes",
        "active faults: none",
        "incidents: none",
    ):
        assert expected in output
    assert main(["cluster", "status", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["services"][0]["owner"] == "rs-01"

    assert main(["cluster", "fault", "inject", "itch", "node=rs-02", "seconds=2"]) == 0
    assert capsys.readouterr().out == "fault 1: itch node=rs-02 seconds=2.0  (confirmed: itching True)\n"
    assert main(["cluster", "fault", "inject", "itch", "node=rs-07"]) == 1
    assert "no node 'rs-07'" in capsys.readouterr().err
    assert main(["cluster", "fault", "heal", "1"]) == 0
    assert "healed 1: itch" in capsys.readouterr().out
    assert main(["cluster", "fault", "heal"]) == 0
    assert capsys.readouterr().out == "no fault is active\n"

    assert main(["cluster", "console", "rs-01", "-n", "2"]) == 0
    assert capsys.readouterr().out == "two\nrs-01 login:\n"
    assert main(["cluster", "console", "rs-09"]) == 1
    assert "there are rs-01, rs-02, san-01" in capsys.readouterr().err

    ran = []
    monkeypatch.setattr(tools, "_exec", lambda arguments, environment=None: ran.append((arguments, environment or {})))
    monkeypatch.setattr(tools.shutil, "which", lambda *_, **__: "/usr/bin/x")
    main(["cluster", "ssh", "rs-02", "--", "uname", "-r"])
    folder = control.find(None).folder
    assert ran[0][0][:3] == ["ssh", "-F", f"{folder}/ssh_config"] and ran[0][0][-3:] == ["rs-02", "uname", "-r"]
    main(["cluster", "exec", "--", "ansible", "-m", "ping"])
    arguments, environment = ran[1]
    assert arguments[0] == f"{folder}/enter" and arguments[-4:] == [folder, "ansible", "-m", "ping"]
    assert environment["FENCELINE_NODES"] == "rs-01 rs-02" and environment["FENCELINE_STORAGE_NODES"] == "san-01"
    assert environment["FENCELINE_MACHINES"] == "rs-01 rs-02 san-01" and environment["FENCELINE_CLUSTER"] == "web-iscsi"
    main(["cluster", "cp", "rs-01:/var/log/x", "y", "z"])
    assert ran[2][0][0] == "scp" and ran[2][0][-3:] == ["rs-01:/var/log/x", "y", "z"]
    for arguments, expected in (
        (["cluster", "cp", "a", "b"], "NODE:PATH"),
        (["cluster", "cp", "rs-09:/x", "b"], "no node 'rs-09'"),
        (["cluster", "ssh", "rs-09"], "there are rs-01, rs-02, san-01"),
    ):
        assert main(arguments) == 1 and expected in capsys.readouterr().err
    assert len(ran) == 3
    assert main(["cluster", "inventory"]) == 0
    hosts = json.loads(capsys.readouterr().out)["all"]
    assert hosts["vars"]["ansible_ssh_common_args"] == f"-F {folder}/ssh_config"
    assert hosts["children"] == {"cluster": {"hosts": {"rs-01": {}, "rs-02": {}}}, "storage": {"hosts": {"san-01": {}}}}
    assert main(["cluster", "ssh-config"]) == 0 and "Host rs-01\n" in capsys.readouterr().out

    assert main(["cluster", "status", "--json"]) == 0
    status = json.loads(capsys.readouterr().out)
    assert status["nodes"][0]["bmc"] == {
        "address": "10.71.4.111",
        "port": 623,
        "user": "fenceline",
        "password": "secret",
    }
    assert status["nodes"][2]["bmc"] is None
    assert status["free_addresses"]["service"] == {"first": "192.168.98.128", "last": "192.168.98.239"}

    assert main(["cluster", "note", "begin", "cts-lab"]) == 0 and "cts-lab begins" in capsys.readouterr().out
    assert main(["cluster", "note", "begin", "cts-lab"]) == 1 and "has begun already" in capsys.readouterr().err
    assert main(["cluster", "note", "end", "ansible"]) == 1 and "open notes: cts-lab" in capsys.readouterr().err
    assert main(["cluster", "status", "--json"]) == 0 and json.loads(capsys.readouterr().out)["notes"] == ["cts-lab"]
    assert main(["cluster", "note", "end", "cts-lab"]) == 0 and "cts-lab has ended" in capsys.readouterr().out

    assert main(["cluster", "down"]) == 0
    output = capsys.readouterr().out
    assert "web-iscsi has been taken down" in output and "verdict " in output and "fenceline runs judge" in output
    assert main(["cluster", "down", "--all"]) == 0
    assert capsys.readouterr().out == "no cluster is up\n"


def test_down_reports_what_it_could_not_remove(fake_clusters, tmp_path, capsys):
    raw = (ROOT / "topologies" / "web-iscsi.yaml").read_text().replace("description:", "description: stuck #")
    (tmp_path / "stuck.yaml").write_text(raw)
    assert main(["cluster", "up", str(tmp_path / "stuck.yaml"), "--runs-dir", str(tmp_path)]) == 0
    assert main(["cluster", "down", "--all"]) == 1
    assert "not removed: rs-01 survives SIGKILL; try `fenceline reap`" in capsys.readouterr().err


def test_a_failed_up_shows_the_console_and_the_run_folder(fake_clusters, tmp_path, capsys):
    raw = (ROOT / "topologies" / "web-iscsi.yaml").read_text().replace("description:", "description: fail #")
    (tmp_path / "fail.yaml").write_text(raw)
    assert main(["cluster", "up", str(tmp_path / "fail.yaml"), "--runs-dir", str(tmp_path)]) == 1
    output = capsys.readouterr().err
    assert "fenceline: the cluster was not healthy within 1 s: rs-01 has not joined\n  last lines:\n    panic" in output
    assert "run folder:" in output and "Traceback" not in output
