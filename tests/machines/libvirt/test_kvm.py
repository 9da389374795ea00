"""The KVM probe, with stubs for QEMU."""

import json
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.host.sandbox import Sandbox
from fenceline.machines.libvirt import kvm

BOOTS = ["sh", "-c", "echo '[    0.0] Linux version 6.1'; exec sleep 600"]
HANGS = ["sh", "-c", "echo 'Probing EDD... ok'; exec sleep 600"]
DIES = ["sh", "-c", "echo 'failed to initialize kvm: Permission denied'; exit 1"]


def test_kvm_works_as_soon_as_the_kernel_prints():
    started_at = time.monotonic()
    assert kvm.probe(BOOTS, 600.0, Sandbox())[0]
    assert time.monotonic() - started_at < 300


@pytest.mark.integration
def test_kvm_is_unusable_if_the_kernel_hangs():
    usable, reason = kvm.probe(HANGS, 1.0, Sandbox())
    assert not usable
    assert "Probing EDD... ok" in reason and "hangs" in reason and "1 s" in reason


def test_kvm_is_unusable_as_soon_as_qemu_exits():
    started_at = time.monotonic()
    usable, reason = kvm.probe(DIES, 600.0, Sandbox())
    assert not usable
    assert "QEMU fails" in reason and "Permission denied" in reason
    assert time.monotonic() - started_at < 300


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A host with /dev/kvm and a QEMU; ``asked`` counts the probes."""
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    for name in ("vmlinuz", "qemu", "boot_id"):
        (tmp_path / name).write_text(name)
    (tmp_path / "cpuinfo").write_text("flags\t\t: fpu svm\n")
    monkeypatch.setattr(kvm, "_CPU_INFO", tmp_path / "cpuinfo")
    monkeypatch.setattr(kvm, "_BOOT_ID", tmp_path / "boot_id")
    monkeypatch.setattr(kvm, "DEVICE", tmp_path / "boot_id")
    monkeypatch.setattr(kvm.shutil, "which", lambda _name: str(tmp_path / "qemu"))
    calls = []
    monkeypatch.setattr(kvm, "probe", lambda command, *_: (calls.append(command), (False, "it hangs"))[1])
    return SimpleNamespace(
        folder=tmp_path, asked=calls, image=SimpleNamespace(qemu_kernel=tmp_path / "vmlinuz", boots_itself=False)
    )


def test_the_result_is_cached(host):
    assert kvm.kvm_usable(host.image) == (False, "it hangs")
    assert kvm.kvm_usable(host.image) == (False, "it hangs")
    assert len(host.asked) == 1
    assert host.asked[0][0] == str(host.folder / "qemu")


@pytest.mark.parametrize("name", ["boot_id", "vmlinuz", "qemu"])
def test_another_boot_kernel_or_qemu_probes_again(host, name):
    kvm.kvm_usable(host.image)
    (host.folder / name).write_text("something else")
    kvm.kvm_usable(host.image)
    assert len(host.asked) == 2
    assert len(list((host.folder / "cache/kvm").iterdir())) == 1  # old results are removed


def test_a_damaged_cache_file_probes_again(host):
    kvm.kvm_usable(host.image)
    (answer,) = (host.folder / "cache/kvm").iterdir()
    answer.write_text("{")
    kvm.kvm_usable(host.image)
    assert len(host.asked) == 2
    assert json.loads(answer.read_text())["usable"] is False


def test_kvm_is_unusable_without_its_device(host, monkeypatch):
    monkeypatch.setattr(kvm, "DEVICE", Path("/nonexistent"))
    assert kvm.kvm_usable(host.image)[0] is False
    assert not host.asked


@pytest.mark.parametrize(("flags", "probes"), [("fpu vmx ept", 1), ("svm npt", 1), ("hypervisor vmmcall svm_lock", 0)])
def test_kvm_is_probed_only_with_hardware_virtualisation(host, flags, probes):
    (host.folder / "cpuinfo").write_text(f"flags\t\t: {flags}\n")
    usable, reason = kvm.kvm_usable(host.image)
    assert not usable and len(host.asked) == probes and ("AMD-V" in reason) == (not probes)


def test_kvm_works_if_its_kernel_needs_half_a_minute(host, monkeypatch):
    monkeypatch.setattr(kvm, "probe", lambda _command, timeout_s, _sandbox: (timeout_s > 30, ""))
    assert kvm.kvm_usable(host.image)[0]
