"""A topology reads and writes no host file outside the folders that the user named."""

from __future__ import annotations

import os

import pytest

from fenceline.applications import tables
from fenceline.cli import main
from fenceline.core.errors import FencelineError
from fenceline.core.trust import ALLOW_PATH
from fenceline.guest.seed import SeedDisk
from fenceline.machines.image import rootfs
from fenceline.machines.image.guest_image import ImageError, ensure_image
from fenceline.model.declared_daemons import DAEMONS
from fenceline.model.guest import Guest
from fenceline.model.load import TopologyError, load_topology, load_with_overrides
from fenceline.stacks import own_files
from fenceline.storage.disks import make_disk
from tests.untrusted.inputs import SECRET, write_topology

VIP = {"kind": "vip", "address": "192.168.98.244"}


def group(resource):
    return {"services": {"web": {"group": [VIP, resource]}}}


GUEST_PATHS = {
    "guest.files": lambda path: {"guest": {"files": {path: "x"}}},
    "upgrade.files": lambda path: {"upgrade": {"files": {path: "x"}}},
    "nodes.rs-01.guest.files": lambda path: {"nodes": {"rs-01": {"guest": {"files": {path: "x"}}}}},
    "luns.0.files": lambda path: {"storage": {"iscsi": {"luns": [{"name": "www", "files": {path[1:]: "x"}}]}}},
    "group.1.files": lambda path: group({"kind": "resource", "agent": "lsb:x", "files": {path: "x"}}),
    "mountpoint": lambda path: group({"kind": "filesystem", "lun": "www", "mountpoint": path}),
    "document_root": lambda path: group({"kind": "daemon", "document_root": path}),
}
HOST_PATHS = {
    "stack.config": lambda path: {"stack": {"config": path}},
    "guest.debs": lambda path: {"guest": {"debs": path}},
    "guest.files./a": lambda path: {"guest": {"files": {"/a": {"source": path}}}},
    "rs-01.guest.files./a": lambda path: {"nodes": {"rs-01": {"guest": {"files": {"/a": {"source": path}}}}}},
    "upgrade.debs": lambda path: {"upgrade": {"debs": [path]}},
    "guest.sources": lambda path: {"guest": {"sources": [f"deb [trusted=yes] file:{path} ./"]}},
    "upgrade.sources": lambda path: {"upgrade": {"sources": [f"deb [signed-by={path}/secret] http://a b main"]}},
}


@pytest.mark.parametrize("path", ["/a/../../x", "/a/..", "/a\0b", "/" + "a" * 300])
@pytest.mark.parametrize("field", GUEST_PATHS)
def test_a_guest_path_stays_inside_the_guest(field, path):
    with pytest.raises(TopologyError, match=field):
        load_with_overrides("web-iscsi", (), GUEST_PATHS[field](path), "the test")


def test_the_writers_refuse_what_did_not_pass_the_model(tmp_path, host):
    with pytest.raises(FencelineError):
        make_disk(tmp_path / "disk.raw", 2**23, "ext4", "www", {"../host/secret": "overwritten"})
    guest = Guest().model_copy(update={"files": {"/../../host/secret": "overwritten"}})
    with pytest.raises(FencelineError):
        rootfs._prepare_inputs(tmp_path / "layer", guest, rootfs.PackageList((), ()))
    assert (host / "secret").read_text() == SECRET


def test_the_build_sees_no_host_path_that_is_hidden_in_a_remote_uri(tmp_path, host, monkeypatch):
    sandboxes = []
    monkeypatch.setattr(rootfs, "release_sources", lambda *_: [])
    monkeypatch.setattr(rootfs, "_run_logged", lambda sandbox, *_: sandboxes.append(sandbox))
    for name in ("work", "result"):
        (tmp_path / name).mkdir()
    guest = Guest(sources=(f"deb http://a/file:{host} ./", f"deb file:{tmp_path}/work ./"))
    rootfs.make_rootfs(tmp_path / "work", tmp_path / "result", list, tmp_path / "log", print, guest)
    assert tmp_path / "work" in sandboxes[0].readable and host not in sandboxes[0].readable


def test_a_file_name_from_the_image_runs_no_debugfs_command(tmp_path, project):
    (tmp_path / "tables").mkdir()
    (tmp_path / "tables" / "x\n!touch marker\n").touch()
    with pytest.raises(FencelineError, match="line break"):
        make_disk(tmp_path / "disk.raw", 2**23, "ext4", "www", {"mysql": tmp_path / "tables"})
    assert not (project / "marker").exists()


def test_tables_from_the_image_may_not_link_to_the_host(tmp_path, host):
    data = tmp_path / "content/var/lib/mysql"
    (data / "mysql").mkdir(parents=True)
    (data / "ibdata1").touch()
    (data / "ib_logfile0").symlink_to(host / "secret")
    image = make_disk(tmp_path / "image.raw", 2**23, "ext4", "image", {"var": tmp_path / "content/var"})
    with pytest.raises(FencelineError, match="symbolic link"):
        tables.extract(image, tmp_path)


@pytest.mark.parametrize("field", HOST_PATHS)
def test_a_host_path_outside_the_project_needs_the_option(field, project, host):
    (project / "link").symlink_to(host)
    inside = write_topology(project / "topologies/inside.yaml", HOST_PATHS[field](str(project / "features")))
    load_topology(str(inside))
    for path in (host, project / "link", project / ".." / "host"):
        changes = HOST_PATHS[field](str(path))
        with pytest.raises(TopologyError, match=f"{field}: .*--allow-path"):
            load_topology(str(write_topology(project / "topologies/outside.yaml", changes)))
        with pytest.raises(TopologyError, match=f"{field}: .*--allow-path"):
            load_with_overrides("web-iscsi", (), changes, "the test")
    assert main(["topology", "check", "--allow-path", str(host), "outside"]) == 0


@pytest.mark.parametrize("field", ["stack.config", "guest.debs", "guest.sources"])
def test_a_link_below_a_named_folder_may_not_lead_outside(field, project, host):
    (project / "data/files").mkdir(parents=True)
    (project / "data/files/relay").symlink_to(project / "features")
    (project / "features/x.deb").symlink_to(host / "secret")
    with pytest.raises(TopologyError, match=r"x\.deb leads to"):
        load_with_overrides("web-iscsi", (), HOST_PATHS[field](str(project / "data")), "the test")


@pytest.mark.parametrize("name", ["setup.sh", "files", "files/secret"])
def test_a_link_that_appears_in_the_configuration_later_is_not_followed(name, project, host):
    topology = load_with_overrides("web-iscsi", (), {"stack": {"config": str(project / "adopted")}}, "the test")
    link = project / "adopted" / name
    link.parent.mkdir(parents=True)
    link.symlink_to(host if name == "files" else host / "secret")
    with pytest.raises(FencelineError, match="symbolic link"):
        own_files.seed_files(topology, topology.cluster_nodes[0], SeedDisk(), "password")


@pytest.mark.parametrize("kind", ["home", "temporary", "sticky"])
@pytest.mark.parametrize("file", ["x.yaml", "topologies/x.yaml"])
def test_a_shared_folder_is_never_a_project(kind, file, tmp_path, host, monkeypatch):
    (tmp_path / "pytest.ini").touch()
    monkeypatch.chdir(tmp_path)
    if kind == "home":
        monkeypatch.setenv("HOME", str(tmp_path))
    elif kind == "temporary":
        monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    else:
        tmp_path.chmod(0o1777)
    path = write_topology(tmp_path / file, {"stack": {"config": str(host)}})
    with pytest.raises(TopologyError, match="--allow-path"):
        load_topology(str(path))
    ALLOW_PATH.grant([str(host)])
    assert load_topology(str(path)).stack.config == str(host)


def test_daemons_are_read_only_from_the_topologys_project(tmp_path, project):
    (tmp_path / "daemons").mkdir()
    (tmp_path / "daemons/planted.yaml").write_text("agent: lsb:planted\n")
    load_topology(str(write_topology(tmp_path / "download/x.yaml")))
    assert "planted" not in DAEMONS
    (project / "daemons").symlink_to(tmp_path / "daemons")
    with pytest.raises(TopologyError, match="daemons: .*--allow-path"):
        load_topology(str(write_topology(project / "topologies/x.yaml")))


@pytest.mark.parametrize(
    "line",
    [
        "deb ssh://-oProxyCommand=x/ ./",
        "deb mirror+file:/etc/passwd a main",
        'deb "file:/etc" ./',
        "deb %66ile:/etc ./",
        "deb file:/srv/%2e%2e/etc ./",
        "deb file:/srv ../../etc/",
        "deb file://host/etc ./",
        "deb file:etc ./",
        "deb [inrelease-path=/etc/x] http://a b",
        "deb [signed-by=etc/x] http://a b",
        "deb [a] file:/etc ./ #] http://a b",
    ],
)
def test_an_apt_source_has_a_plain_form(line):
    with pytest.raises(ValueError, match="sources"):
        Guest(sources=(line,))


@pytest.mark.parametrize(("offset", "value"), [(15, 104), (79, 4)], ids=["backing file", "data file"])
def test_a_qcow2_disk_may_not_name_another_file(offset, value, project):
    header = bytearray(b"QFI\xfb\0\0\0\3".ljust(104, b"\0"))
    header[offset] = value
    (project / "disk.qcow2").write_bytes(header)
    with pytest.raises(ImageError, match="qemu-img convert"):
        ensure_image(print, Guest(image=str(project / "disk.qcow2")))


ALIAS_BOMB = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n}, ' * 9}]\n" for n in range(7))
ALIAS_CHAIN = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(100))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: " + "[" * 5000 + "]" * 5000, r"x.yaml:1:\d+: .*nested"),
        (ALIAS_BOMB, "aliases"),
        (ALIAS_CHAIN, "nested"),
        ("a: &a [*a]", "nested"),
        ("a: !!timestamp 2026-13-01", "quotes"),
        ("a: !!bool x", "quotes"),
        (None, "larger than"),
    ],
    ids=["deep", "bomb", "chain", "cycle", "date", "tag", "huge"],
)
def test_a_malformed_document_gets_a_message(text, message, project):
    path = project / "x.yaml"
    path.write_text(text or "")
    if text is None:
        os.truncate(path, 2**25)
    with pytest.raises(TopologyError, match=message):
        load_topology(str(path))


@pytest.mark.parametrize("name", [{"a": 1}, ["a"]])
def test_a_collection_in_place_of_a_name_gets_a_message(name):
    for changes in ({"stack": {"kind": name}}, group({"kind": name}), group({"kind": "daemon", "name": name})):
        with pytest.raises(TopologyError):
            load_with_overrides("web-iscsi", (), changes, "the test")
    with pytest.raises(KeyError, match="no daemon"):
        DAEMONS.find(name)
