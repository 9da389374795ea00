"""Choosing the UML kernel: the newest that works, else the last working download, else the host's."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from fenceline.machines.image.debs import ToolError, private_apt
from fenceline.machines.uml import kernel, verification
from fenceline.machines.uml.kernel import fetch_uml_kernel, relocate_kernel
from fenceline.machines.uml.verification import MODULES, UmlKernelError, verify_kernel
from tests.fakes import fake_image

BOOTS = 'echo "Linux version 9.9"; case "$*" in *seccomp=on*) echo "seccomp ... OK";; esac; echo "VFS: no root"'
PANICS = 'echo "Linux version 9.9"; exit 1'
PTRACE = 'case "$*" in *seccomp=on*) exit 1;; esac; echo "Linux version 9.9"; echo "VFS: no root"'


def make_kernel(
    folder: Path,
    behaviour: str = BOOTS,
    modules: tuple[str, ...] = MODULES,
    version: str = "9.9.1",
    config: str = "CONFIG_UML_NET_VECTOR=y",
) -> Path:
    (folder / "modules").mkdir(parents=True, exist_ok=True)
    (folder / "modules/modules.dep").write_text("".join(f"kernel/x/{name}.ko: \n" for name in modules))
    binary = folder / "linux.uml"
    binary.write_text(f'#!/bin/sh\n# {config}\n[ "$1" = --version ] && echo {version} && exit\n{behaviour}\n')
    binary.chmod(0o755)
    return binary


@pytest.mark.parametrize(("behaviour", "seccomp"), [(BOOTS, True), (PTRACE, False)])
def test_a_kernel_that_boots_is_accepted(tmp_path, behaviour, seccomp):
    assert verify_kernel(make_kernel(tmp_path, behaviour), tmp_path / "modules", tmp_path / "log") is seccomp
    assert "Linux version 9.9" in (tmp_path / "log").read_text()


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"behaviour": PANICS}, "does not boot within"),
        ({"modules": MODULES[:-1]}, f"has no {MODULES[-1]}"),
        ({"config": ""}, "no vector network cards"),
    ],
)
def test_a_rejected_kernel_is_reported(tmp_path, changes, words):
    with pytest.raises(UmlKernelError, match=words):
        verify_kernel(make_kernel(tmp_path, **changes), tmp_path / "modules", tmp_path / "log")


@pytest.mark.parametrize(
    ("apt_output", "words"),
    [
        (
            "E: Release file for http://m.test/unstable/InRelease is expired (invalid since 9d).",
            "has expired: .*MIRROR",
        ),
        ("E: Failed to fetch", "reading Debian unstable's package list failed"),
    ],
)
def test_an_outdated_mirror_is_reported(tmp_path, monkeypatch, apt_output, words):
    (tmp_path / "bin").mkdir()
    apt = tmp_path / "bin/apt-get"
    apt.write_text(f"#!/bin/sh\necho '{apt_output}'\nexit 100\n")
    apt.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=":")
    monkeypatch.setenv("FENCELINE_MIRROR", "http://m.test")
    with pytest.raises(ToolError, match=words):
        private_apt(tmp_path / "work", tmp_path / "log")


@pytest.fixture
def fetch_kernel(tmp_path, monkeypatch):
    """Return a function that fetches a kernel. Debian's newest behaves as ``newest``, and the host has none."""
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(kernel, "HOST_BINARY", tmp_path / "none")
    monkeypatch.setattr(kernel, "_set_library_path", lambda *_: None)
    messages: list[str] = []

    def fetch(newest: str, version: str):
        def take(out: Path, log: Path) -> str:
            make_kernel(out, newest, version=version)
            (out / "lib").mkdir()
            return f"{version}um1"

        monkeypatch.setattr(kernel, "_from_unstable", take)
        out = tmp_path / f"out-{version}"
        return fetch_uml_kernel(out, out, tmp_path / "log", messages.append), out

    fetch.messages = messages
    return fetch


def test_the_newest_kernel_is_selected_and_recorded(fetch_kernel):
    kernel, out = fetch_kernel(BOOTS, "9.9.1")
    assert (kernel.version, kernel.package, kernel.source, kernel.seccomp) == ("9.9.1", "9.9.1um1", "unstable", True)
    assert json.loads((out / "uml-kernel.json").read_text())["package"] == "9.9.1um1" and not fetch_kernel.messages


def test_the_last_working_kernel_is_used_if_the_newest_does_not_boot(fetch_kernel):
    fetch_kernel(BOOTS, "9.9.1")
    fetch_kernel(BOOTS, "9.9.2")
    kernel, _ = fetch_kernel(PANICS, "9.9.3")
    assert (kernel.version, kernel.package, kernel.source) == ("9.9.2", "9.9.2um1", "kept")
    assert "unstable: the UML kernel" in fetch_kernel.messages[0] and "does not boot" in fetch_kernel.messages[0]
    assert fetch_kernel(BOOTS, "9.9.4")[0].version == "9.9.4"


def test_all_reasons_are_reported_if_no_kernel_works(fetch_kernel, monkeypatch):
    monkeypatch.setattr(verification, "BOOT_TIMEOUT_S", 0.2)
    with pytest.raises(
        UmlKernelError, match="unstable: .*does not boot.*kept: no earlier download worked.*host: .*user-mode-linux"
    ):
        fetch_kernel(PANICS, "9.9.1")


def test_a_kernel_whose_cache_was_moved_finds_its_library_again(tmp_path):
    image = fake_image(tmp_path / "moved")
    folder = image.folder / "uml"
    (folder / "lib").mkdir(parents=True)
    shutil.copy(shutil.which("true"), folder / "linux.uml")
    subprocess.run(
        ["patchelf", "--set-interpreter", "/gone/lib/ld-linux-x86-64.so.2", folder / "linux.uml"], check=True
    )
    relocate_kernel(image)  # it has no library of its own
    for name in ("ld-linux-x86-64.so.2", "libc.so.6"):
        shutil.copy(Path("/lib/x86_64-linux-gnu") / name, folder / "lib")
    with pytest.raises(OSError):
        subprocess.run([folder / "linux.uml"])
    relocate_kernel(image)
    assert subprocess.run([folder / "linux.uml"]).returncode == 0
    assert sorted(path.name for path in folder.iterdir()) == ["lib", "linux.uml"]
