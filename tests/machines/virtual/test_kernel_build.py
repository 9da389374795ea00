"""The recipe and the cache of the virtual machines' kernel; nothing here compiles one."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys

import pytest

from fenceline.cli.commands import host
from fenceline.core.errors import HostError
from fenceline.machines.drivers import ensure_driver_kernel
from fenceline.machines.image import build_log
from fenceline.machines.image.build_log import ToolError
from fenceline.machines.virtual import kernel_build, kernel_source
from fenceline.machines.virtual.kernel_build import KernelBuildError
from tests.machines.debian_archive import deb_of


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv(kernel_source.VERSION_VARIABLE, raising=False)
    return tmp_path / "cache/kernels"


def put(cache, source="7.2.13-1", recipe=None):
    folder = cache / f"{source}-{recipe or kernel_build.recipe_key()}"
    folder.mkdir(parents=True)
    (folder / "kernel.json").write_text(json.dumps({"source": source, "recipe": recipe or kernel_build.recipe_key()}))
    return folder


@pytest.fixture
def recipe(tmp_path, monkeypatch):
    """A recipe of one patch and one option."""
    folder = tmp_path / "recipe"
    (folder / "patches").mkdir(parents=True)
    (folder / "precompiled").mkdir()
    (folder / "patches/0001-x.patch").write_text("--- a/f\n+++ b/f\n@@ -1 +1 @@\n-old\n+new\n")
    (folder / "guest.config").write_text("CONFIG_A=y\n# CONFIG_B is not set\n")
    monkeypatch.setattr(kernel_build, "RECIPE", folder)
    return folder


def test_every_patch_states_its_licence_and_its_reason():
    patches = kernel_build.patch_files()
    assert patches
    for path in patches:
        head = path.read_text().split("diff --git")[0]
        assert head.startswith("SPDX-License-Identifier: GPL-2.0\n"), path
        assert head.splitlines()[1].startswith(("um: ", "tcp: ", "printk: ")) and len(head.splitlines()) > 5, path


def test_the_key_depends_on_patches_and_configuration(recipe):
    first = kernel_build.recipe_key()
    (recipe / "guest.config").write_text("CONFIG_A=y\n")
    second = kernel_build.recipe_key()
    (recipe / "patches/0002-y.patch").write_text("")
    assert len({first, second, kernel_build.recipe_key()}) == 3


def test_a_kernel_of_another_recipe_is_not_found(cache):
    put(cache, recipe="0123456789abcdef")
    assert kernel_build.find_kernel() is None
    folder = put(cache)
    assert kernel_build.find_kernel().binary == folder / "linux"
    assert kernel_build.ensure_kernel(print).source == "7.2.13-1"


def test_a_kernel_with_a_corrupt_record_is_not_found(cache):
    (put(cache) / "kernel.json").write_text("{")
    assert kernel_build.find_kernel() is None


def test_a_missing_compiler_is_named(monkeypatch, cache):
    monkeypatch.setattr(kernel_build.shutil, "which", lambda tool, **_: None if tool in ("gcc", "flex") else "/bin/x")
    with pytest.raises(KernelBuildError, match="not installed: flex, gcc; try: apt-get install flex gcc"):
        kernel_build.ensure_kernel(print)


def test_the_kernel_is_compiled_on_first_use_and_only_if_needed(monkeypatch):
    messages = []
    monkeypatch.setattr(kernel_build, "ensure_kernel", lambda progress: progress("compiling"))
    for driver in ("uml", "libvirt", "virtual"):
        ensure_driver_kernel(driver, None, messages.append)
    assert messages == ["compiling"]


def test_the_build_reports_its_progress(monkeypatch, tmp_path):
    monkeypatch.setattr(build_log, "PROGRESS_INTERVAL_S", 0.01)
    log, marker_file = tmp_path / "log", tmp_path / "told"

    def meanwhile():
        if kernel_build.compiled_files(log) == 2:
            marker_file.touch()

    build_log.run_logged(
        [
            "timeout",
            "60",
            "sh",
            "-c",
            "echo '  CC      a.o'; echo '  AR      a.a'; echo '  CC      b.o'; "
            f"until [ -e {marker_file} ]; do sleep 0.01; done",
        ],
        log,
        "compiling",
        on_tick=meanwhile,
    )


def test_too_little_space_is_reported(monkeypatch):
    monkeypatch.setattr(kernel_build, "SPACE_NEEDED", 2**60)
    monkeypatch.setattr(kernel_build.shutil, "which", lambda tool, **_: "/bin/x")
    with pytest.raises(KernelBuildError, match="GiB needed; free some space, or set FENCELINE_CACHE"):
        kernel_build.ensure_kernel(print)


@pytest.fixture
def publish(archives, recipe, monkeypatch):
    """Return a function that gives Debian, without unstable, these versions. The patch fails on X.Y.99-1."""

    def package(version):
        return f"linux-source-{version[:3]}_{version}"

    def unpack(deb, tree, log):
        (tree / "f").write_text("changed upstream\n" if ".99-1" in deb.name else "old\n")
        (tree / kernel_build.DEFAULT_CONFIG).parent.mkdir(parents=True)
        (tree / kernel_build.DEFAULT_CONFIG).touch()
        (tree / "Makefile").write_text(f"olddefconfig:\nlinux: f\n\tcp {shutil.which('true')} linux\n")

    for module in (kernel_build, kernel_source):
        monkeypatch.setattr(module, "PINNED_SOURCES", (deb_of(package("7.2.13-1")), deb_of(package("7.3.8-1"))))
        monkeypatch.setattr(module, "unpack", unpack)
    monkeypatch.setattr(kernel_build, "SPACE_NEEDED", 0)
    archives.publish("default", "bookworm")
    return lambda versions: archives.publish("default", "stable-backports", *map(package, versions.split()))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("versions", "selected", "expected"),
    [
        ("7.2.13-1 7.2.14-1 7.3.8-1", "", "7.2.13-1"),
        ("7.2.9-1 7.2.14-1 7.3.8-1", "", "7.2.14-1"),
        ("7.2.99-1 7.3.8-1 7.3.9-1", "", "7.3.8-1"),
        ("7.3.9-1 7.4.1-1", "", "7.3.9-1"),
        ("7.2.13-1 7.3.8-1", "7.3", "7.3.8-1"),
        ("7.2.1-1 7.2.13-1", "7.2.1", "7.2.1-1"),
    ],
)
def test_the_pinned_source_is_preferred_and_a_substitute_is_named(
    publish, monkeypatch, capsys, versions, selected, expected
):
    publish(versions)
    monkeypatch.setenv(kernel_source.VERSION_VARIABLE, selected)
    for _ in ("built", "cached"):
        assert kernel_build.ensure_kernel(print).source == expected
        assert ("seeds may replay differently" in capsys.readouterr().out) == (expected != "7.2.13-1")


@pytest.mark.integration
def test_an_unsupported_series_is_never_built(publish, monkeypatch):
    publish("7.4.1-1")
    with pytest.raises(KernelBuildError, match="no intact copy of linux-source-7.2.*7.3.*FENCELINE_PACKAGES"):
        kernel_build.ensure_kernel(print)
    monkeypatch.setenv(kernel_source.VERSION_VARIABLE, "7.4")
    with pytest.raises(KernelBuildError, match="FENCELINE_KERNEL_VERSION; unset it, or set it to 7.2 or 7.3"):
        kernel_build.ensure_kernel(print)


def test_the_pinned_kernel_is_booted_unless_another_is_selected(cache, monkeypatch):
    put(cache)
    put(cache, "7.3.8-1")
    assert kernel_build.find_kernel().source == "7.2.13-1"
    monkeypatch.setenv(kernel_source.VERSION_VARIABLE, "7.3")
    assert kernel_build.find_kernel().source == "7.3.8-1"


def test_a_changed_patch_touches_only_its_files_in_the_kept_tree(publish, recipe):
    publish("7.2.13-1")
    kernel_build.ensure_kernel(print)
    tree, patch = kernel_build.build_tree(), recipe / "patches/0002-y.patch"
    os.utime(tree / "f", (1, 1))
    patch.write_text("--- a/f\n+++ b/f\n@@ -1 +1 @@\n-absent\n+newer\n")
    with pytest.raises(KernelBuildError, match="do not apply to Linux 7.2.13-1: 0002-y.patch"):
        kernel_build.ensure_kernel(print)
    patch.write_text("--- /dev/null\n+++ b/new/g\n@@ -0,0 +1 @@\n+added\n")
    kernel_build.ensure_kernel(print)
    assert (tree / "new/g").read_text() == "added\n" and (tree / "f").stat().st_mtime == 1
    shutil.rmtree(recipe / "patches")
    kernel_build.ensure_kernel(print)
    assert (tree / "f").read_text() == "old\n" and not (tree / "new/g").exists()


@pytest.mark.integration
def test_a_maintainer_learns_whether_the_patches_apply_to_a_series(publish):
    publish("7.4.1-1 7.5.99-1")
    assert repr(deb_of("linux-source-7.4_7.4.1-1")) in kernel_build.check_series("7.4", print)
    with pytest.raises(HostError, match="do not apply to Linux 7.5.99-1: 0001-x.patch"):
        kernel_build.check_series("7.5", print)
    with pytest.raises(HostError, match="no package linux-source-7.6"):
        kernel_build.check_series("7.6", print)


def test_an_option_that_did_not_take_effect_is_named(recipe, tmp_path, monkeypatch):
    defaults = tmp_path / "tree" / kernel_build.DEFAULT_CONFIG
    defaults.parent.mkdir(parents=True)
    defaults.write_text("CONFIG_B=y\n")

    def make(argv, log, what, cwd):
        (cwd / ".config").write_text("CONFIG_B=y\n# CONFIG_A is not set\n")

    monkeypatch.setattr(kernel_build, "run_logged", make)
    with pytest.raises(ToolError, match="CONFIG_B=y, not n, CONFIG_A=n, not y; adapt"):
        kernel_build.configure(tmp_path / "tree", tmp_path / "log")
    assert kernel_build.config_differences("CONFIG_A=y\n# CONFIG_B is not set\n", "CONFIG_A=y\n") == []


def test_path_without_a_kernel_says_how_to_build_one():
    with pytest.raises(HostError, match="fenceline kernel build"):
        host.kernel_path(None)


@pytest.mark.integration
def test_the_command_prints_the_key():
    result = subprocess.run([sys.executable, "-m", "fenceline.cli", "kernel", "key"], capture_output=True, text=True)
    assert result.stdout.strip() == kernel_build.recipe_key(), result.stderr


def test_kernel_requirements_of_a_topology_are_known_before_boot(cache):
    from fenceline.machines.virtual.kind import missing_kernel_feature
    from fenceline.model.load import load_topology

    put(cache).joinpath("config").write_text("CONFIG_NFS_V4=y\n# CONFIG_NFS_V4_2 is not set\n")
    options = kernel_build.find_kernel().options()
    assert options == {"CONFIG_NFS_V4"}
    assert missing_kernel_feature(load_topology("web-nfs-heartbeat"), options) == "NFS 4.2 (CONFIG_NFS_V4_2)"
    assert missing_kernel_feature(load_topology("ha-nfs"), options)
    assert not missing_kernel_feature(load_topology("web-nfs-heartbeat"), options | {"CONFIG_NFS_V4_2"})
    assert not missing_kernel_feature(load_topology("web-iscsi"), frozenset())
