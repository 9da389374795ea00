"""Choosing the UML kernel: the pinned one, or else another that works."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from fenceline.machines.uml import kernel
from fenceline.machines.uml.kernel import fetch_uml_kernel, relocate_kernel
from fenceline.machines.uml.verification import MODULES, UmlKernelError, verify_kernel
from tests.fakes import fake_image
from tests.machines.debian_archive import deb_of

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
        ({"behaviour": PANICS}, "does not boot: Linux version"),
        ({"modules": MODULES[:-1]}, f"has no {MODULES[-1]}"),
        ({"config": ""}, "no vector network cards"),
    ],
)
def test_a_rejected_kernel_is_reported(tmp_path, changes, words):
    with pytest.raises(UmlKernelError, match=words):
        verify_kernel(make_kernel(tmp_path, **changes), tmp_path / "modules", tmp_path / "log")


@pytest.fixture
def fetch_kernel(archives, tmp_path, monkeypatch):
    """Return a function that fetches a kernel from a mirror with these versions. Those of the series 7.5 panic."""
    monkeypatch.setattr(kernel, "PINNED_KERNEL", deb_of("user-mode-linux_7.2um1"))
    monkeypatch.setattr(kernel, "PINNED_LIBC", deb_of("libc6_2.43"))
    monkeypatch.setattr(kernel, "_set_library_path", lambda *_: None)
    monkeypatch.setattr(kernel, "run_logged", lambda argv, *_: shutil.copy(*argv[2:]))
    monkeypatch.setattr(
        kernel, "_assemble", lambda root, folder, _: make_kernel(folder, PANICS if any(root.glob("*_7.5*")) else BOOTS)
    )

    def fetch(versions: str, libc: str = "2.43"):
        archives.publish("default", "bookworm")
        archives.publish("default", "testing", f"libc6_{libc}", *(f"user-mode-linux_{v}" for v in versions.split()))
        return fetch_uml_kernel(tmp_path / "out", tmp_path / "out", tmp_path / "log", print)

    return fetch


@pytest.mark.integration
@pytest.mark.parametrize(
    ("versions", "libc", "expected"),
    [
        ("7.2um1 7.2um2 7.3um1", "2.43", "7.2um1"),
        ("7.2um1 7.2um2", "2.44", "7.2um1"),
        ("7.2um2 7.3um1", "2.44", "7.2um2"),
        ("6.12um1 7.4um1 7.5um1", "2.44", "7.4um1"),
    ],
)
def test_the_pinned_kernel_is_preferred_and_a_substitute_is_named(fetch_kernel, capsys, versions, libc, expected):
    assert fetch_kernel(versions, libc).package == expected
    assert (f"{expected}, not the pinned 7.2um1" in capsys.readouterr().out) == (expected != "7.2um1")


@pytest.mark.integration
def test_all_reasons_are_reported_if_no_kernel_works(fetch_kernel):
    with pytest.raises(UmlKernelError, match="7.2um1: no intact copy.*7.5um1: .*does not boot.*FENCELINE_PACKAGES"):
        fetch_kernel("7.5um1")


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
