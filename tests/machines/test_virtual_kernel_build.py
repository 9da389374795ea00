"""The recipe and the cache of the virtual machines' kernel; nothing here compiles one."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from fenceline.cli.commands import host
from fenceline.core.errors import HostError
from fenceline.machines.drivers import ensure_driver_kernel
from fenceline.machines.image import debs
from fenceline.machines.image.debs import ToolError
from fenceline.machines.virtual import kernel_build
from fenceline.machines.virtual.kernel_build import KernelBuildError
from tests.fakes import fake_image


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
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
    (folder / "patches/0001-x.patch").write_text("--- a/f\n+++ b/f\n@@ -1 +1 @@\n-old\n+new\n")
    (folder / "guest.config").write_text("CONFIG_A=y\n# CONFIG_B is not set\n")
    monkeypatch.setattr(kernel_build, "RECIPE", folder)
    return folder


def test_every_patch_states_its_licence_and_its_reason():
    patches = [path for path in kernel_build.recipe_files() if path.suffix == ".patch"]
    assert patches
    for path in patches:
        head = path.read_text().split("diff --git")[0]
        assert head.startswith("SPDX-License-Identifier: GPL-2.0\n"), path
        assert head.splitlines()[1].startswith(("um: ", "tcp: ")) and len(head.splitlines()) > 5, path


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
    monkeypatch.setattr(kernel_build.shutil, "which", lambda tool: None if tool in ("gcc", "flex") else "/bin/x")
    with pytest.raises(KernelBuildError, match="not installed: flex, gcc; try: apt-get install flex gcc"):
        kernel_build.ensure_kernel(print)
    assert not list(cache.glob("building-*"))


def test_the_kernel_is_compiled_on_first_use_and_only_if_needed(monkeypatch):
    messages = []
    monkeypatch.setattr(kernel_build, "ensure_kernel", lambda progress: progress("compiling"))
    for driver in ("uml", "libvirt", "virtual"):
        ensure_driver_kernel(driver, None, messages.append)
    assert messages == ["compiling"]


def test_the_build_reports_its_progress(monkeypatch, tmp_path):
    monkeypatch.setattr(debs, "PROGRESS_INTERVAL_S", 0.01)
    log, marker_file = tmp_path / "log", tmp_path / "told"

    def meanwhile():
        if kernel_build.compiled_files(log) == 2:
            marker_file.touch()

    debs.run_logged(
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
    monkeypatch.setattr(kernel_build.shutil, "which", lambda tool: "/bin/x")
    with pytest.raises(KernelBuildError, match="GiB needed; free some space, or set FENCELINE_CACHE"):
        kernel_build.ensure_kernel(print)


def test_sources_that_debian_lacks_are_named(monkeypatch, tmp_path):
    monkeypatch.setattr(kernel_build, "private_apt", lambda work, log: [])
    monkeypatch.setattr(kernel_build, "find_any_image", lambda: fake_image(tmp_path, uml_kernel_version="7.1.4"))
    monkeypatch.setattr(kernel_build, "_candidate_version", lambda options, package: "")
    with pytest.raises(KernelBuildError, match="Debian has no package linux-source-7.1"):
        kernel_build.fetch_source(tmp_path, tmp_path / "log", print)


def test_an_unreachable_archive_leaves_nothing_behind(monkeypatch, cache):
    def away(work, log):
        raise ToolError("reading the list failed; see the log")

    monkeypatch.setattr(kernel_build, "private_apt", away)
    monkeypatch.setattr(kernel_build.shutil, "which", lambda tool: "/bin/x")
    with pytest.raises(KernelBuildError, match="can't build the virtual machines' kernel: reading the list failed"):
        kernel_build.ensure_kernel(print)
    assert not list(cache.glob("building-*"))


def test_a_patch_is_applied_and_one_that_does_not_apply_is_named(recipe, tmp_path):
    (tmp_path / "tree").mkdir()
    (tmp_path / "tree/f").write_text("old\n")
    kernel_build.apply_patches(tmp_path / "tree", tmp_path / "log")
    assert (tmp_path / "tree/f").read_text() == "new\n"
    with pytest.raises(KernelBuildError, match=r"0001-x\.patch does not apply to these sources; see .*log"):
        kernel_build.apply_patches(tmp_path / "tree", tmp_path / "log")


def test_an_option_that_did_not_take_effect_is_named(recipe, tmp_path, monkeypatch):
    defaults = tmp_path / "tree" / kernel_build.DEFAULT_CONFIG
    defaults.parent.mkdir(parents=True)
    defaults.write_text("CONFIG_B=y\n")

    def make(argv, log, what, cwd):
        (cwd / ".config").write_text("CONFIG_B=y\n# CONFIG_A is not set\n")

    monkeypatch.setattr(kernel_build, "run_logged", make)
    with pytest.raises(KernelBuildError, match="CONFIG_B=y, not n, CONFIG_A=n, not y; adapt"):
        kernel_build.configure(tmp_path / "tree", tmp_path / "log")
    assert kernel_build.config_differences("CONFIG_A=y\n# CONFIG_B is not set\n", "CONFIG_A=y\n") == []


@pytest.mark.parametrize(("version", "series"), [("7.2.13", "7.2"), ("7.2um1", "7.2"), ("6.16-rc1", "6.16")])
def test_the_series_of_a_version(version, series):
    assert kernel_build._series(version) == series


def test_an_invalid_version_has_no_series():
    with pytest.raises(KernelBuildError, match="fenceline image build"):
        kernel_build._series("")


def test_path_without_a_kernel_says_how_to_build_one():
    with pytest.raises(HostError, match="fenceline kernel build"):
        host.kernel_path(None)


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
