"""An application from the files of a project, and its ``records``."""

from __future__ import annotations

import os
import shutil
from types import SimpleNamespace

import pytest
import yaml

from fenceline.applications.declared import seed_declared
from fenceline.chaos.schedule import topology_key
from fenceline.core.errors import FencelineError
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import TOPOLOGY_DIR, TopologyError, dump_topology, load_run_topology, load_topology
from fenceline.observe.append_client import AppendClient
from fenceline.observe.declared_records import find_records
from fenceline.observe.http_writer import fetch
from fenceline.replay.saved_run import changed_files
from tests.fakes import make_cluster

BINARY = b"\x7fELF\0@port@\xff"


@pytest.fixture
def project(tmp_path):
    root = tmp_path / "project"
    (root / "topologies").mkdir(parents=True)
    (root / "app/empty").mkdir(parents=True)
    (root / "app/run").write_bytes(BINARY)
    (root / "app/run").chmod(0o750)
    (root / "app/conf").write_text("port @port@, mail a@example@b\n")
    (root / "app/conf").chmod(0o600)
    return root


def load(project, **fields):
    raw = yaml.safe_load((TOPOLOGY_DIR / "orders-drbd.yaml").read_text())
    raw["services"]["orders"]["group"][2] |= {"files": {"/opt/app": {"source": "../app"}}} | fields
    (project / "topologies/own.yaml").write_text(yaml.safe_dump(raw))
    return load_topology("own", [project / "topologies"])


def seeded(topology) -> SeedDisk:
    seed_declared(seed := SeedDisk(), topology, "orders")
    return seed


def test_a_folder_keeps_its_modes_and_binary_files(project):
    seed = seeded(load(project))
    assert seed.files == {"/opt/app/run": (BINARY, 0o750), "/opt/app/conf": (b"port 8080, mail a@example@b\n", 0o600)}
    assert seed.setup[0].endswith(" /opt/app/empty")


def test_a_pasted_script_is_executable_and_only_a_misspelt_placeholder_is_an_error(project):
    seed = seeded(load(project, files={"/a": "#!/bin/sh\necho x@host@y", "/b": "text"}))
    assert [mode for _, mode in seed.files.values()] == [0o755, 0o644]
    with pytest.raises(TopologyError, match="there is no @mountpiont@"):
        load(project, files={"/a": "@mountpiont@"})


@pytest.mark.parametrize("source", ["../../secret", "../app", "../app/link"])
def test_a_source_must_stay_inside_the_project(project, source):
    (project.parent / "secret").write_text("x")
    (project / "app/link").symlink_to(project.parent / "secret")
    with pytest.raises(TopologyError, match=r"files\./a: .* outside the folders"):
        load(project, files={"/a": {"source": source}})


@pytest.mark.parametrize(
    "spoil", [lambda app: shutil.rmtree(app), lambda app: os.mkfifo(app / "x"), lambda app: (app / "x").symlink_to(app)]
)
def test_an_unusable_source_is_an_error_of_the_topology(project, spoil):
    spoil(project / "app")
    with pytest.raises(TopologyError, match=r"files\./opt/app: "):
        load(project)


@pytest.mark.parametrize(
    "change", [lambda file: file.write_text("x"), lambda file: file.chmod(0o700), lambda file: file.unlink()]
)
def test_a_changed_file_is_another_topology_and_replay_notices(project, change):
    before = load(project)
    (run := project / "run").mkdir()
    (run / "topology.yaml").write_text(dump_topology(before))
    saved, settings = SimpleNamespace(folder=run), SimpleNamespace(topologies=[project / "topologies"])
    (project / "pytest.ini").write_text("[pytest]\nfenceline_topologies = topologies\n")
    assert changed_files(saved, settings) == []
    change(project / "app/run")
    assert dump_topology(load(project)) != dump_topology(before)  # the key of snapshots and of reused clusters
    assert len(changed_files(saved, settings)) == 1
    with pytest.raises(FencelineError, match="has changed"):
        seeded(before)
    shutil.rmtree(project / "app")
    assert load_run_topology(run) == before


def test_schedules_match_in_another_checkout(project):
    assert topology_key(load(project)) == topology_key(load(shutil.copytree(project, project.parent / "other")))


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"records": {"write": {"http": "/a"}, "read": {"http": "/a"}}}, "write must contain @record@"),
        ({"records": {"write": {"http": "/@record@"}, "read": {}}}, "either http or command"),
        ({"records": {"write": {"http": "/@record@/@id@"}, "read": {"http": "/"}}}, "there is no @id@"),
        ({"writable": True}, "excludes writable"),
        ({"files": {"/a": {"sourse": "x"}}}, "sourse"),
    ],
)
def test_errors(project, fields, message):
    with pytest.raises(TopologyError, match=message):
        load(project, **fields)


def test_records_are_found_in_any_listing():
    listing = '[{"id": 7, "item": "record00000012"}, {"item": "record00000003"}] record00000003\0\0record0000'
    assert [number for number, _, _ in find_records(listing)] == [3, 3, 12]


def test_a_listing_without_content_length_is_read_to_its_end():
    class Socket:
        chunks = iter([b"HTTP/1.0 200 OK\r\n\r\n", b"one ", b"two", b""])
        settimeout = connect = sendall = __exit__ = lambda *_: None

        def __enter__(self):
            return self

        def recv(self, size):
            return next(self.chunks)

    assert fetch(Socket, ("", 0), b"", 1) == (None, "one two")


def test_commands_run_on_the_node_with_the_vip_and_only_success_acknowledges(project, tmp_path):
    topology = load(project, records={"write": {"command": "put @record@"}, "read": {"command": "list"}})
    results = iter([(0, ""), (1, "refused"), (0, "record00000001")])

    def run(command, **_):
        status, out = next(results)
        return SimpleNamespace(status=status, out=out, err="")

    with make_cluster(topology, tmp_path) as cluster:
        cluster.holdings["node2"] = ["address 192.168.76.244"]
        cluster.sessions["node2"] = SimpleNamespace(run=run)
        client = AppendClient(SimpleNamespace(tcp_socket=print), topology, cluster.log, None, 1, cluster)
        client.start()
        cluster.clock.sleep(0.6)
        client.stop()
        assert client.read_back("orders")
        first, second, read = (event.data for event in cluster.log.events() if event.source == "client")
    assert (first["ok"], first["sender"], second["ok"]) == (True, "node2", False)
    assert "refused" in second["error"]
    assert read["records"] == [[1, None, None]]
