"""The access files for other tools, checked with OpenSSH itself."""

from __future__ import annotations

import subprocess
from types import SimpleNamespace

import pytest

from fenceline.bring_up.access import close_ssh_connections, write_access
from fenceline.model.load import load_topology


@pytest.fixture
def folder(tmp_path):
    write_access(tmp_path, load_topology("web-iscsi"), SimpleNamespace(public="ssh-ed25519 AAAA"), ["env", "-i"])
    return tmp_path


def test_openssh_reads_the_machines_names(folder):
    result = subprocess.run(
        ["ssh", "-G", "-F", folder / "ssh_config", "san-01"], capture_output=True, text=True, check=True
    )
    options = dict(line.split(" ", 1) for line in result.stdout.splitlines() if " " in line)
    assert (options["hostname"], options["user"], options["hostkeyalias"]) == ("10.71.4.41", "root", "san-01")
    assert options["stricthostkeychecking"] in ("true", "yes") and options["batchmode"] == "yes"
    assert options["proxycommand"].startswith(f"{folder}/enter bash -c 'exec 3<>/dev/tcp/$0/$1;")
    assert options["controlpath"] == f"{folder}/ssh-san-01"
    assert (folder / "known_hosts").read_text().splitlines()[0] == "rs-01,10.71.4.11 ssh-ed25519 AAAA"


def test_the_options_do_not_apply_to_other_hosts(folder):
    result = subprocess.run(
        ["ssh", "-G", "-F", folder / "ssh_config", "example"], capture_output=True, text=True, check=True
    )
    assert "proxycommand" not in result.stdout and "id_ed25519" not in result.stdout.split("identityfile")[0]


def test_enter_runs_a_command_in_the_fabric(folder):
    ran = subprocess.run([folder / "enter", "X=a b", "env"], capture_output=True, text=True, check=True)
    assert ran.stdout == "X=a b\n"
    assert "10.71.4.12 rs-02\n" in (folder / "hosts").read_text()


def test_closing_dead_connections_is_harmless(folder):
    (folder / "ssh-rs-01").touch()
    close_ssh_connections(folder)
