"""The guest image: recipe, cache and errors. No test builds one; some inspect the cached image if there is one."""

from __future__ import annotations

import fcntl
import json
import lzma
import os
import shutil
import subprocess
import sys
import threading
from collections import namedtuple
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from fenceline.host.sandbox import Sandbox
from fenceline.machines.image import guest_image, rootfs
from fenceline.machines.image.guest_image import ImageError, find_image, recipe_key
from fenceline.machines.image.rootfs import read_packages
from fenceline.machines.kinds import DRIVERS
from fenceline.machines.uml import kernel as uml_kernel
from fenceline.machines.uml.kernel import PINNED_KERNEL
from fenceline.model.guest import Guest
from fenceline.model.load import TOPOLOGY_DIR, load_topology
from tests.checks import assert_shell
from tests.clocks import WAIT_TIMEOUT_S, eventually


@pytest.fixture
def cache(tmp_path, monkeypatch) -> Path:
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    return tmp_path / "cache"


def finished(cache: Path, key: str) -> Path:
    folder = cache / "images" / key
    folder.mkdir(parents=True)
    facts = {"key": key, "uml_kernel_version": "7.2.7", "uml_is_seccomp": True, "layer": {rootfs.LAYER: 5}}
    (folder / "image.json").write_text(json.dumps(facts))
    return folder


def test_cache_dir_prefers_its_own_variable(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "xdg"))
    monkeypatch.delenv("FENCELINE_CACHE", raising=False)
    assert guest_image.cache_dir() == tmp_path / "xdg" / "fenceline"
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "own"))
    assert guest_image.cache_dir() == tmp_path / "own"


def test_a_user_supplied_disk_is_used_as_it_is(tmp_path):
    disk = tmp_path / "mine.img"
    for begins, form in ((b"QFI\xfb\0\0\0\3", "qcow2"), (b"\xeb\x63\x90", "raw")):
        disk.write_bytes(begins)
        ensured = guest_image.ensure_image(print, Guest(image=str(disk)))
        assert ensured.boots_itself and ensured.facts["format"] == form and ensured.versions() == {}
    with pytest.raises(ImageError, match="packages cannot be added to"):
        guest_image.ensure_image(print, Guest(image=str(disk), debs=("x.deb",)))
    with pytest.raises(ImageError, match="No such file.*name a bootable"):
        guest_image.ensure_image(print, Guest(image=str(tmp_path / "none")))
    with pytest.raises(ValueError, match="packages: cannot be combined with an image"):
        Guest(image="x", packages=("nginx",))
    assert (
        Guest(image="x").merged_over(Guest(packages=("nginx",)))
        == Guest(image="x")
        == Guest().merged_over(Guest(image="x"))
    )
    assert Guest(release="trixie").merged_over(Guest(image="x")) == Guest(release="trixie")


def test_key_follows_the_recipe(monkeypatch, tmp_path):
    copy = tmp_path / "recipe"
    shutil.copytree(guest_image.RECIPE, copy)
    before = recipe_key()
    monkeypatch.setattr(guest_image, "RECIPE", copy)
    assert recipe_key() == before
    with (copy / "packages.txt").open("a") as out:
        out.write("# one more line\n")
    assert recipe_key() != before


def test_a_plug_in_kernel_changes_the_image(monkeypatch):
    before = recipe_key()
    monkeypatch.setitem(
        DRIVERS._items,
        "coffee",
        SimpleNamespace(recipe="9.9", install_kernel=print, kernel_packages=print, describe_kernel=print),
    )
    assert recipe_key() != before


def test_packages_are_parsed():
    result = read_packages("# c\n\ncorosync  # why\nextract linux-image-amd64\n")
    assert result.install == ("corosync",)
    assert result.extract == ("linux-image-amd64",)


def test_only_the_wanted_groups_of_packages_are_installed():
    text = "base\n[a]\none\nextract two\n[b]\nthree\n"
    assert read_packages(text).install == ("base", "one", "three")
    assert read_packages(text, {"b"}) == rootfs.PackageList(("base", "three"), ())
    assert "fence-agents" not in " ".join(rootfs.packages_for("trixie", ()).install)


@pytest.mark.parametrize(
    ("name", "groups"),
    [("web-iscsi", {"pacemaker"}), ("haproxy-keepalived", set()), ("mysql-drbd-heartbeat", {"heartbeat", "mariadb"})],
)
def test_a_topology_needs_only_its_groups(name, groups):
    assert load_topology(name).package_groups == groups <= rootfs.package_groups()


def test_a_resource_that_names_no_packages_gets_all_groups():
    topology = load_topology("pgsql-iscsi")
    service = topology.services["pgsql"]
    unknown = service.model_copy(update={"group": (service.daemon.model_copy(update={"packages": ()}),)})
    assert topology.package_groups == {"pacemaker"}
    assert topology.model_copy(update={"services": {"pgsql": unknown}}).package_groups is None


def test_a_build_starts_from_the_largest_layer_and_earlier_topologies_keep_their_image(cache):
    def build(guest, groups):
        plan = guest_image._plan(guest, groups)
        (finished(cache, plan.key) / rootfs.LAYER).write_text("layer")
        return plan

    first = build(Guest(), {"pacemaker"})
    assert first.base is None and find_image(groups=()).key == first.key
    assert find_image(groups={"mariadb"}) is None and find_image() is None
    second = build(Guest(), {"mariadb"})
    assert second.base.parent.name == first.key and second.groups == {"pacemaker", "mariadb"}
    assert build(Guest(packages=("snmp",)), ()).base.parent.name == second.key
    assert build(Guest(), None).key == recipe_key()
    assert find_image(groups={"pacemaker"}).key == first.key
    for other in (Guest(release="trixie"), Guest(sources=("deb http://mirror.example/debian bookworm main",))):
        assert guest_image._plan(other, ()).base is None


def test_a_build_does_not_start_from_a_truncated_layer(cache):
    key = guest_image.required_key(Guest(), {"pacemaker"})
    (finished(cache, key) / rootfs.LAYER).write_text("lay")
    plan = guest_image._plan(Guest(), {"mariadb"})
    assert plan.base is None and plan.groups == {"pacemaker", "mariadb"}
    assert find_image(groups={"pacemaker"}).key == key


def test_a_bad_package_line_is_named():
    with pytest.raises(ImageError, match=r"packages.txt:2: .*two words"):
        read_packages("corosync\ntwo words\n")


def test_recipe_lists_each_package_once():
    result = read_packages((guest_image.RECIPE / "packages.txt").read_text())
    names = result.install + result.extract
    assert len(set(names)) == len(names)
    assert {"pacemaker", "heartbeat", "open-iscsi"} <= set(result.install)


def test_a_release_replaces_packages_of_the_recipe(monkeypatch, tmp_path):
    packages, newer = rootfs.packages_for("bookworm").install, rootfs.packages_for("trixie").install
    assert [package for package in packages if package not in newer] == ["fence-agents"]
    agents, python = sorted(set(newer) - set(packages), reverse=True)
    assert agents.startswith("~n^fence-agents-") and python == "python3-pacemaker"
    assert newer[newer.index(agents) - 1] == "resource-agents" and rootfs.packages_for("sid").install == newer
    before = recipe_key(Guest(release="trixie"))
    shutil.copytree(rootfs.RELEASES, tmp_path / "releases")
    monkeypatch.setattr(rootfs, "RELEASES", tmp_path / "releases")
    assert recipe_key(Guest(release="trixie")) == before
    for wrong in ("nothing-of-the-recipe other", "corosync"):
        (tmp_path / "releases/trixie.txt").write_text(f"# c\n{wrong}\n")
        with pytest.raises(ImageError, match=f"trixie.txt: '{wrong}'"):
            rootfs.packages_for("trixie")
    assert recipe_key(Guest(release="trixie")) != before


def test_no_mirror_is_written_into_the_recipe():
    texts = [p.read_text() for p in guest_image.RECIPE.rglob("*") if p.is_file()]
    assert not [t for t in texts if "http://" in t or "https://" in t]


def test_a_finished_image_is_found_at_once(cache):
    assert find_image() is None
    folder = finished(cache, recipe_key())
    result = guest_image.ensure_image(progress=pytest.fail)  # a build would report progress
    assert result.rootfs == folder / "rootfs.ext4"
    assert uml_kernel.kernel_in(result).seccomp


def test_an_incomplete_image_is_not_found(cache):
    folder = finished(cache, recipe_key())
    (folder / "image.json").write_text('{"key": ')
    assert find_image() is None


def test_a_build_removes_leftovers_of_an_interrupted_build(cache, monkeypatch):
    left = cache / "images" / "build-old"
    left.mkdir(parents=True)
    monkeypatch.setattr(guest_image, "_check_host", lambda store: None)
    monkeypatch.setattr(guest_image, "_build", lambda key, guest, store, progress: "built")
    messages: list[str] = []
    assert guest_image.ensure_image(messages.append) == "built"
    assert not left.exists()
    assert "build-old" in messages[0]


def test_mounts_in_a_stale_folder_are_never_removed(cache, monkeypatch):
    left = cache / "images" / "build-old"
    precious = left / "root/dev/shm/precious"
    precious.parent.mkdir(parents=True)
    precious.touch()
    monkeypatch.setattr(guest_image, "_mounts_below", lambda folder: [precious.parent])
    with pytest.raises(ImageError, match="umount .*dev/shm"):
        guest_image._remove_stale(cache / "images", lambda _: None)
    assert precious.exists()


def test_mounts_are_found_only_below_the_folder(monkeypatch, tmp_path):
    lines = [
        f"1 0 0:1 / {path} rw - tmpfs t rw"
        for path in ("/", f"{tmp_path}/b/x", f"{tmp_path}/b/x/deep", f"{tmp_path}/b\\040c", f"{tmp_path}/bb")
    ]
    real = Path.read_text
    monkeypatch.setattr(
        Path,
        "read_text",
        lambda self, *a, **k: "\n".join(lines) if str(self) == "/proc/self/mountinfo" else real(self, *a, **k),
    )
    assert guest_image._mounts_below(tmp_path / "b") == [tmp_path / "b/x/deep", tmp_path / "b/x"]
    assert guest_image._mounts_below(tmp_path / "b c") == [tmp_path / "b c"]


def test_a_second_builder_waits_and_reuses_the_image(cache, monkeypatch):
    store = cache / "images"
    store.mkdir(parents=True)
    monkeypatch.setattr(guest_image, "_build", lambda *_: pytest.fail("built twice"))
    messages: list[str] = []
    with (store / "lock").open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        result: list = []
        second = threading.Thread(target=lambda: result.append(guest_image.ensure_image(messages.append)))
        second.start()
        eventually(lambda: messages, "it to wait")
        finished(cache, recipe_key())
    second.join(WAIT_TIMEOUT_S)
    assert "waiting" in messages[0]
    assert result[0].key == recipe_key()


def test_too_little_space_is_one_clear_message(cache, monkeypatch):
    usage = namedtuple("usage", "total used free")
    monkeypatch.setattr(guest_image.shutil, "disk_usage", lambda p: usage(10, 9, 2**30))
    monkeypatch.setattr(guest_image.shutil, "which", lambda *a, **k: "/bin/true")
    with pytest.raises(ImageError, match=r"1\.0 GiB free .* 6 GiB needed") as raised:
        guest_image.ensure_image(lambda _: None)
    assert "\n" not in str(raised.value)


def test_a_missing_tool_is_named_with_its_package(cache, monkeypatch):
    monkeypatch.setattr(guest_image.shutil, "which", lambda tool, **_: None if tool == "mmdebstrap" else "/bin/x")
    with pytest.raises(ImageError, match="apt-get install mmdebstrap"):
        guest_image.ensure_image(lambda _: None)


def test_an_unusable_cache_is_one_clear_message(tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "file"))
    with pytest.raises(ImageError, match="FENCELINE_CACHE"):
        guest_image.ensure_image(lambda _: None)


@pytest.mark.parametrize(
    ("log", "message"),
    [
        ("E: Failed to fetch x  Could not connect", "mirror"),
        ("cp: No space left on device", "disk is full"),
        ("W: GPG error: x InRelease: NO_PUBKEY 6ED0E7B82643E131", "apt-get install debian-archive-keyring"),
        ("E: Unable to locate package nosuch", "nosuch"),
    ],
)
def test_a_failed_build_is_explained(tmp_path, log, message):
    path = tmp_path / "log"
    path.write_text(log)
    assert message in rootfs._failure_message(1, log, path)


def test_progress_reports_stages_and_keeps_the_first_error():
    messages: list[str] = []
    watch = rootfs._BuildProgress(messages.append)
    for line in ("I: extracting archives...", "Unpacking x", "E: broken", "E: setup failed"):
        watch.line(line)
    watch.tick()
    assert [s.split(" s ", 1)[1] for s in messages] == ["extracting archives", "still extracting archives"]
    assert watch.first_error == "E: broken"


def test_an_interrupted_build_ends_its_children(tmp_path):
    class Stop(Exception):
        pass

    def stop(_: str) -> None:
        raise Stop

    watch = rootfs._BuildProgress(stop)
    lock = tmp_path / "lock"
    lock.touch()
    script = f"flock {lock} sh -c \"echo 'fenceline: begun'; sleep 60\""
    with pytest.raises(Stop):
        rootfs._run_logged(Sandbox(writable=[lock]), ["sh", "-c", script], tmp_path / "log", watch)
    assert subprocess.run(["flock", "--nonblock", lock, "true"], check=False).returncode == 0


@pytest.fixture
def built() -> guest_image.GuestImage:
    cached = find_image()
    if cached is None:
        pytest.skip("no image of this recipe in the cache")
    return cached


def debugfs(image: guest_image.GuestImage, request: str) -> str:
    """Ask debugfs about the image's file system, without mounting it."""
    path = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
    tool = shutil.which("debugfs", path=path)
    if not tool:
        pytest.skip("no debugfs")
    return subprocess.run([tool, "-R", request, str(image.rootfs)], capture_output=True, text=True, check=True).stdout


def test_the_image_has_both_kernels_modules(built):
    listed = debugfs(built, "ls -p /usr/lib/modules")
    assert f"/{uml_kernel.kernel_in(built).version}/" in listed
    assert "amd64" in listed


def test_the_image_has_the_cluster_packages(built):
    names = {line.split("=")[0] for line in built.packages.read_text().splitlines()}
    wanted = {"pacemaker", "pacemaker-remote", "corosync", "heartbeat", "keepalived", "drbd-utils", "sbd"}
    assert wanted <= names


def test_only_ssh_starts_at_boot(built):
    wants = debugfs(built, "ls -p /etc/systemd/system/fenceline.target.wants")
    names = [line.split("/")[5] for line in wants.splitlines() if line.count("/") > 5]
    assert [n for n in names if n not in (".", "..")] == ["ssh.service"]
    assert "multi-user.target.wants" not in debugfs(built, "ls -p /etc/systemd/system")


def test_the_image_has_free_space_and_no_keys(built):
    free = next(line for line in debugfs(built, "stats -h").splitlines() if line.startswith("Free blocks"))
    assert int(free.split(":")[1]) * 4096 > 2**30
    assert "ssh_host" not in debugfs(built, "ls -p /etc/ssh")


def test_the_kernel_runs(built):
    kernel = uml_kernel.kernel_in(built)
    result = subprocess.run([kernel.binary, "--version"], capture_output=True, text=True, timeout=WAIT_TIMEOUT_S)
    assert result.stdout.strip() == kernel.version


def test_recipe_programs_are_valid():
    for name in ("overlay/usr/lib/fenceline/init", "customize.sh"):
        subprocess.run(["sh", "-n", guest_image.RECIPE / name], check=True)
    for name in ("prune-modules", "make-initrd"):
        text = (guest_image.RECIPE / name).read_text()
        compile(text, name, "exec", dont_inherit=True)
    assert sys.version_info >= (3, 11)


def test_guest_additions_change_the_key_and_empty_ones_do_not(tmp_path):
    first, second = Guest(packages=("apache2", "redis")), Guest(packages=("redis", "apache2"))
    assert recipe_key(Guest()) == recipe_key() and recipe_key(first) == recipe_key(second)
    deb = tmp_path / "x_1_all.deb"
    deb.write_bytes(b"1")
    others = [
        Guest(packages=("apache2",)),
        first,
        Guest(release="trixie"),
        Guest(debs=(str(deb),)),
        Guest(sources=("deb file:/x y main",)),
        Guest(files={"/etc/x": "y"}),
        Guest(run=("true",)),
    ]
    keys = {recipe_key(guest) for guest in others}
    assert len(keys | {recipe_key()}) == len(others) + 1
    deb.write_bytes(b"2")
    assert recipe_key(others[3]) not in keys


def test_a_file_of_the_project_goes_into_the_image_and_its_key(tmp_path):
    def guest(folder, content):
        (agent := tmp_path / folder / "agent").parent.mkdir(exist_ok=True)
        agent.write_bytes(content)
        agent.chmod(0o4750)
        nodes = {"rs-01": {"guest": {"files": {"/opt/": {"source": "agent"}}}}}
        (file := agent.with_name("a.yaml")).write_text(json.dumps(shipped | {"nodes": shipped["nodes"] | nodes}))
        return load_topology(str(file)).guest_of("rs-01")

    shipped = yaml.safe_load((TOPOLOGY_DIR / "web-iscsi.yaml").read_text()) | {"guest": {"release": "trixie"}}
    assert recipe_key(guest("a", b"old")) == recipe_key(guest("b", b"old")) != recipe_key(new := guest("b", b"\xff"))
    assert new.release == "trixie"
    rootfs._prepare_inputs(tmp_path / "inputs", new, rootfs.PackageList((), ()))
    copy = tmp_path / "inputs/files/opt/agent"
    assert (copy.read_bytes(), copy.stat().st_mode & 0o7777) == (b"\xff", 0o750)


def test_the_key_of_the_default_guest_is_stable():
    # A change of the recipe changes this key and makes every user rebuild. New kinds of guest addition must not.
    digest = guest_image.hashlib.sha256(f"format {guest_image.FORMAT} bookworm {guest_image.ROOTFS_SIZE}\n".encode())
    for path in guest_image._recipe_files():
        digest.update(f"{path.relative_to(guest_image.RECIPE).as_posix()}\0{path.stat().st_size}\n".encode())
        digest.update(path.read_bytes())
    digest.update(f"kernel uml {PINNED_KERNEL.sha256}\n".encode())
    assert recipe_key() == digest.hexdigest()[:16]


@pytest.mark.parametrize(
    ("name", "words"), [("no", "no such file"), ("empty", "no Debian package"), ("x.txt", "no Debian package")]
)
def test_missing_deb_files_are_one_clear_message(tmp_path, name, words):
    (tmp_path / "empty").mkdir()
    (tmp_path / "x.txt").touch()
    with pytest.raises(ImageError, match=f"{name}: {words}.*NAME.deb") as raised:
        recipe_key(Guest(debs=(str(tmp_path / name),)))
    assert "\n" not in str(raised.value)


def test_guest_additions_are_applied_after_the_packages(tmp_path):
    for name in ("pacemaker_9_amd64.deb", "pacemaker-remote_9_amd64.deb"):
        (tmp_path / name).touch()
    guest = Guest(debs=(str(tmp_path),), files={"/etc/x": "text", "/usr/bin/y": "#!/bin/sh\n"}, run=("echo 'a b'",))
    layer = tmp_path / "layer"
    before, after = rootfs._prepare_inputs(layer, guest, read_packages("pacemaker\nextract pacemaker-remote\n"))
    assert_shell(f"{before}\n{after}")
    assert (layer / "files/etc/x").read_text() == "text" and os.access(layer / "files/usr/bin/y", os.X_OK)
    assert 'fenceline-added/pacemaker-remote"_*.deb' in before and "/fenceline-added/*.deb" in before
    assert (layer / "run").read_text() == "set -eux\necho 'a b'\n" and "fenceline-run" in after
    assert rootfs._prepare_inputs(tmp_path / "none", Guest(), read_packages("")) == ("", "")


@pytest.mark.integration
@pytest.mark.skipif(shutil.which("dpkg-deb") is None, reason="needs dpkg-deb")
def test_compressed_modules_of_a_newer_release_become_plain(tmp_path):
    package = tmp_path / "package"
    module = package / "usr/lib/modules/6.12/kernel/drbd.ko.xz"
    module.parent.mkdir(parents=True)
    module.write_bytes(lzma.compress(b"a module"))
    (package / "DEBIAN").mkdir()
    (package / "DEBIAN/control").write_text(
        "Package: linux-image-6.12\nVersion: 1\nArchitecture: all\nMaintainer: x <x@y.z>\nDescription: x\n"
    )
    deb = tmp_path / "fenceline-debs/linux-image-6.12_1_all.deb"
    deb.parent.mkdir()
    subprocess.run(["dpkg-deb", "-b", package, deb], check=True, capture_output=True)
    assert rootfs.release_script("sid") == rootfs.release_script("trixie") and rootfs.release_script("bookworm") is None
    subprocess.run(["sh", rootfs.release_script("trixie")], cwd=tmp_path, check=True)
    subprocess.run(["dpkg-deb", "-x", deb, tmp_path / "out"], check=True)
    assert [path.name for path in (tmp_path / "out").rglob("*.ko*")] == ["drbd.ko"]
    assert (tmp_path / "out/usr/lib/modules/6.12/kernel/drbd.ko").read_bytes() == b"a module"


def test_the_release_script_finds_a_kernel_that_has_a_package_of_its_own(tmp_path):
    package = tmp_path / "package"
    (package / "usr/lib/modules/7.2").mkdir(parents=True)
    (package / "usr/lib/modules/7.2/vmlinuz").write_bytes(b"a kernel")
    (package / "DEBIAN").mkdir()
    (package / "DEBIAN/control").write_text(
        "Package: linux-binary-7.2\nVersion: 1\nArchitecture: all\nMaintainer: x <x@y.z>\nDescription: x\n"
    )
    for folder in ("fenceline-debs", "boot"):
        (tmp_path / folder).mkdir()
    deb = tmp_path / "fenceline-debs/linux-binary-7.2_1_all.deb"
    subprocess.run(["dpkg-deb", "-b", package, deb], check=True, capture_output=True)
    subprocess.run(["sh", rootfs.release_script("sid")], cwd=tmp_path, check=True)
    assert [path.read_bytes() for path in tmp_path.glob("boot/vmlinuz-*")] == [b"a kernel"]
