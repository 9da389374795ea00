"""A symbolic link is followed only if its target is known and allowed, and no output is written through one."""

from __future__ import annotations

import os
import struct

import pytest
import yaml

from fenceline.chaos.findings.baseline import add_entries
from fenceline.chaos.soak import Soak
from fenceline.chaos.workers.remote_scenarios import files_to_send
from fenceline.cli import main
from fenceline.core.paths import UnsafePathError, confined
from fenceline.model.load import is_own_topology
from tests.provision.declared import EXAMPLE
from tests.untrusted.inputs import SECRET, write_run, write_topology


def long_link(link, target, suffix=""):
    """Make ``link`` lead to ``target`` through a second link, whose resolved path is longer than PATH_MAX."""
    levels = (4095 - len(str(link.parent / ".d"))) // 251
    deep, last = "/".join([".d", *["d" * 250] * levels]), "l" * 255
    (link.parent / deep).mkdir(parents=True)
    (link.parent / ".s").symlink_to(deep)
    (link.parent / ".s" / last).symlink_to(target)
    link.symlink_to(f".s/{last}" + suffix.format(back="/.." * (levels + 2)))


@pytest.fixture
def sent(tmp_path):
    """A folder from somebody else."""
    write_run(tmp_path / "sent/runs/run")
    return tmp_path / "sent"


@pytest.mark.parametrize("target", ["secret", "missing"])
def test_a_long_link_is_not_confined(sent, host, target):
    long_link(sent / "link", host / target)
    with pytest.raises(UnsafePathError, match="symbolic link"):
        confined(sent, "link")


def test_a_loop_of_links_is_not_confined(sent):
    (sent / "loop").symlink_to("loop")
    with pytest.raises(UnsafePathError, match="symbolic link"):
        confined(sent, "loop/file")


def test_a_missing_file_behind_a_link_inside_is_confined(sent):
    (sent / "link").symlink_to(f"/{sent}/runs/../runs/./")
    assert confined(sent, "link/new/file") == sent / "link/new/file"


@pytest.mark.parametrize("changes", [{"guest": {"debs": "data/link"}}, {"stack": {"config": "data"}}])
def test_a_topology_reads_nothing_through_a_long_link(sent, host, changes, capsys):
    long_link(sent / "data/link", host / "secret")
    assert main(["topology", "check", str(write_topology(sent / "t.yaml", changes))]) != 0
    output = "".join(capsys.readouterr())
    assert "t.yaml" in output and "symbolic link" in output


def test_a_long_link_does_not_pass_for_the_project(sent, project):
    long_link(sent / "link", sent, "{back}/../project/topologies")
    with pytest.raises(UnsafePathError):
        is_own_topology(sent / "link/t.yaml", [project / "topologies"])


def test_a_long_link_is_not_sent_to_a_worker(project, host):
    (project / "own.yaml").touch()
    long_link(project / "link.yaml", host, "{back}/own.yaml")
    assert list(map(str, files_to_send(project))) == ["own.yaml"]


@pytest.mark.parametrize("name", ["history.html", "history.sqlite"])
def test_a_report_is_not_written_through_a_long_link(sent, host, name):
    long_link(sent / name, host / "created")
    main(["report", "--runs-dir", str(sent / "runs")])
    assert not (host / "created").exists()


@pytest.mark.parametrize("option", ["--output", "--history"])
def test_a_named_output_is_not_written_through_a_link(sent, host, option):
    (sent / "out").symlink_to(host / "created")
    main(["report", "--runs-dir", str(sent / "runs"), option, str(sent / "out")])
    assert not (host / "created").exists()


def test_a_named_output_may_be_a_file_descriptor(sent):
    with (sent / "page").open("w+") as file:
        assert main(["report", "--runs-dir", str(sent / "runs"), "--output", f"/dev/fd/{file.fileno()}"]) == 0
        assert "<html" in file.read()


def test_a_report_is_not_written_through_a_hard_link(sent, host):
    os.link(host / "secret", sent / "history.html")
    main(["report", "--runs-dir", str(sent / "runs")])
    assert (host / "secret").read_text() == SECRET


def test_the_files_of_chaos_are_not_written_through_links(sent, host):
    for name in ("soak.csv", "baseline.yaml"):
        (sent / name).symlink_to(host / "created")
    Soak(sent / "soak.csv")
    with pytest.raises(UnsafePathError):
        add_entries(sent / "baseline.yaml", [])
    assert not (host / "created").exists()


def test_init_writes_nothing_through_a_linked_folder(sent, host):
    (sent / "features").symlink_to(host)
    assert main(["init", str(sent)]) == 2
    assert not list(host.glob("*.feature"))


def test_the_latest_run_is_not_a_link_to_another_folder(sent, host, capsys):
    (sent / "runs/zz").symlink_to(write_run(host / "run"))
    assert main(["runs", "judge", "latest", "--runs-dir", str(sent / "runs")]) == 2
    assert "symbolic link" in capsys.readouterr().err


def test_the_journal_of_a_database_deletes_no_file(sent, host):
    command = ["report", "--runs-dir", str(sent / "runs")]
    main(command)
    magic, name = bytes.fromhex("d9d505f920a163d7"), bytes(host / "secret")
    header = magic + struct.pack(">5I", 0, 0, (sent / "history.sqlite").stat().st_size // 4096, 512, 4096)
    super_journal = name + struct.pack(">II", len(name), sum(name)) + magic
    (sent / "history.sqlite-journal").write_bytes(header.ljust(1024, b"\0") + super_journal)
    main(command)
    assert (host / "secret").exists()


def test_a_cloud_image_is_not_read_through_a_long_link(sent, host, capsys):
    long_link(sent / "data/link", host / "secret")
    raw = yaml.safe_load((EXAMPLE / "topologies/store.yaml").read_text())
    raw |= {"guest": {"image": "data/link"}, "provision": {"script": "t.yaml"}}
    (sent / "t.yaml").write_text(yaml.safe_dump(raw))
    assert main(["topology", "check", str(sent / "t.yaml")]) != 0
    assert "symbolic link" in "".join(capsys.readouterr())
