"""``fenceline doctor``: one host that passes all checks, and for each check a host that fails it."""

from __future__ import annotations

import fcntl
import os
from pathlib import Path

import pytest

from fenceline.core.errors import HostError
from fenceline.host.packages import host_packages
from fenceline.machines.doctor import checks
from fenceline.machines.doctor.checks import GIB, State
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.doctor.report import all_checks, format_report, missing_packages, run_checks
from fenceline.machines.libvirt import checks as libvirt_checks
from fenceline.machines.virtual import checks as virtual_checks
from fenceline.machines.virtual.kernel_build import VirtualKernel
from tests.fakes import fake_image

IMAGE = fake_image(Path("/cache/k"), uml_kernel_version="7.2")
KERNEL = VirtualKernel(Path("/cache/kernels/7.2-k/linux"), "7.2", "k")


class FakeHost(HostInfo):
    """A host that meets all requirements, except for ``changes``."""

    def __init__(self, **changes: object) -> None:
        values = {
            "euid": 0,
            "capabilities": (1 << 41) - 1,
            "missing": (),
            "tun": "",
            "image": IMAGE,
            "kernel": KERNEL,
            "kvm": (True, "KVM booted the guest image's kernel"),
            "kvm_device": True,
            "start_problem": "",
            "faketime": True,
            "boot_s": 6.0,
            "free": {},
            "memory": 16 * GIB,
            "cores": 4,
            "modules": ("sch_netem",),
            "journals": [],
            "files": {},
            "requirements": ["pytest<10,>=8", "PyYAML<7,>=6"],
            "versions": {"pytest": "9.0", "PyYAML": "6.0.3"},
            "without_root": [],
            "many_ids": True,
            "sandbox": "",
            "mirror": "http://m.test/debian",
        }
        self.values = values | changes
        FakeHost.last = self

    def euid(self):
        return self.values["euid"]

    def rootless_obstacles(self):
        return self.values["without_root"]

    def sandbox_problem(self):
        return self.values["sandbox"]

    def has_subordinate_ids(self):
        return self.values["many_ids"]

    def capabilities(self):
        return self.values["capabilities"]

    def which(self, program):
        return None if program in self.values["missing"] else f"/usr/bin/{program}"

    def read(self, path):
        return self.values["files"].get(path, "")

    def tun_problem(self):
        return self.values["tun"]

    def image(self):
        return self.values["image"]

    def debian_mirror(self):
        if not self.values["mirror"]:
            raise HostError("no mirror")
        return self.values["mirror"]

    def exists(self, path):
        optional = {Path("/dev/kvm"): "kvm_device", libvirt_checks.LIBFAKETIME: "faketime"}
        return path not in optional or self.values[optional[path]]

    def free_bytes(self, path):
        return self.values["free"].get(str(path), 100 * GIB)

    def memory_available(self):
        return self.values["memory"]

    def cores(self):
        return self.values["cores"]

    def has_module(self, name):
        return name in self.values["modules"]

    def dead_journals(self):
        return self.values["journals"]

    def requirements(self):
        return self.values["requirements"]

    def version(self, package):
        return self.values["versions"].get(package)


@pytest.fixture(autouse=True)
def folders(monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", "/cache")
    monkeypatch.setenv("FENCELINE_STATE", "/state")
    monkeypatch.setattr(checks.tempfile, "gettempdir", lambda: "/tmp")
    # The drivers look for these themselves.
    monkeypatch.setattr(libvirt_checks, "kvm_usable", lambda image: FakeHost.last.values["kvm"])
    monkeypatch.setattr(libvirt_checks, "start_problem", lambda driver: FakeHost.last.values["start_problem"])
    monkeypatch.setattr(libvirt_checks, "emulated_boot_s", lambda *_: FakeHost.last.values["boot_s"])
    monkeypatch.setattr(virtual_checks, "find_kernel", lambda: FakeHost.last.values["kernel"])


def test_a_good_host_is_ready_with_all_drivers():
    results = run_checks(FakeHost())
    assert results.is_ready
    assert results.drivers == ("libvirt (kvm)", "uml", "virtual")
    assert {check.state for check in results.checks} == {State.OK}
    assert len({check.name for check in results.checks}) == len(all_checks())


@pytest.mark.parametrize("euid", [1000, 0])
def test_an_ordinary_user_is_ready_if_the_host_supports_rootless_mode(euid):
    results = run_checks(FakeHost(euid=euid, capabilities=0))
    assert results.is_ready and "not needed: clusters run in user namespaces" in format_report(results)


def programs(*missing: str) -> dict:
    return {"missing": missing}


NONE: tuple[str, ...] = ()
BOTH = ("libvirt (kvm)", "uml", "virtual")
UML, KVM = ("uml", "virtual"), ("libvirt (kvm)", "virtual")
REAL = ("libvirt (kvm)", "uml")
TCG = ("libvirt (tcg)", "uml", "virtual")
RED = [
    ("root", {"euid": 1000, "without_root": ["no tun (chmod)"]}, "missing", "not root", "fix: no tun (chmod)", NONE),
    (
        "root",
        {"capabilities": 1 << 12, "without_root": ["no tun"]},
        "missing",
        "without CAP_SYS_ADMIN",
        "--privileged",
        NONE,
    ),
    ("/dev/net/tun", {"tun": "No such file or directory"}, "missing", "No such file", "modprobe tun", NONE),
    ("/dev/net/tun", {"tun": "Permission denied", "euid": 1}, "missing", "denied", "sudo", NONE),
    ("ip", programs("ip"), "missing", "", "apt-get install iproute2", NONE),
    ("nft", programs("nft"), "missing", "", "apt-get install nftables", NONE),
    ("ipmitool", programs("ipmitool"), "missing", "", "apt-get install ipmitool", NONE),
    ("ssh", programs("ssh"), "missing", "", "apt-get install openssh-client", NONE),
    # The image exists, so the build tools are not needed.
    ("mmdebstrap", programs("mmdebstrap"), "missing", "", "apt-get install mmdebstrap", BOTH),
    ("mkfs.ext4", programs("mkfs.ext4"), "missing", "", "apt-get install e2fsprogs", BOTH),
    ("patchelf", programs("patchelf"), "missing", "", "apt-get install patchelf", BOTH),
    ("mmdebstrap", {"image": None, **programs("mmdebstrap")}, "missing", "", "mmdebstrap", NONE),
    ("mkfs.ext4", {"image": None, **programs("mkfs.ext4")}, "missing", "", "e2fsprogs", NONE),
    ("patchelf", {"image": None, **programs("patchelf")}, "missing", "", "patchelf", NONE),
    ("Debian mirror", {"image": None, "mirror": ""}, "missing", "can't be built", "no mirror", NONE),
    ("uml_mconsole", programs("uml_mconsole"), "missing", "", "apt-get install uml-utilities", KVM),
    ("libvirtd", programs("libvirtd"), "missing", "", "apt-get install libvirt-daemon", UML),
    (
        "qemu-system-x86_64",
        programs("qemu-system-x86_64"),
        "missing",
        "",
        "apt-get install qemu-system-x86",
        UML,
    ),
    ("qemu-img", programs("qemu-img"), "missing", "", "apt-get install qemu-utils", UML),
    ("KVM", {"start_problem": "Permission denied"}, "missing", "Permission denied", "kvm.md", UML),
    ("KVM", {"kvm_device": False}, "note", "no /dev/kvm", "", TCG),
    ("KVM", {"kvm": (False, "does not boot")}, "note", "does not boot", "", TCG),
    ("KVM", {"image": None}, "note", "once the guest image is built", "", TCG),
    ("time scale", {"kvm_device": False}, "note", "--time-scale 5,", "", TCG),
    ("time scale", {"kvm_device": False, "boot_s": 15.0}, "note", "--time-scale 13,", "", TCG),
    ("time scale", {"kvm_device": False, "boot_s": None}, "note", "did not boot", "", TCG),
    ("time scale", {"kvm_device": False, "faketime": False}, "missing", "", "apt-get install libfaketime", UML),
    ("virtual kernel", {"kernel": None}, "missing", "compiled once", "fenceline kernel build", REAL),
    (
        "virtual kernel",
        {"kernel": None, **programs("bison", "bc")},
        "missing",
        "the build tools are missing",
        "apt-get install bc bison; then: fenceline kernel build",
        REAL,
    ),
    ("sch_netem", {"modules": ()}, "note", "inside the guests", "", BOTH),
    (
        "guest image",
        {"image": None, "kvm_device": False},
        "note",
        "fenceline image build",
        "",
        TCG,
    ),
    (
        "cache folder",
        {"image": None, "free": {"/cache": 2 * GIB}},
        "missing",
        "2.0 GiB free",
        "FENCELINE_CACHE",
        NONE,
    ),
    ("temporary folder", {"free": {"/tmp": 1000}}, "missing", "1.0 GiB needed", "TMPDIR", NONE),
    ("state folder", {"free": {"/state": -1}}, "missing", "can't be written", "FENCELINE_STATE", NONE),
    ("sandbox", {"sandbox": "apt-get install bubblewrap"}, "missing", "refused", "--no-sandbox", NONE),
    ("memory", {"memory": GIB}, "missing", "1.0 GiB available", "stop other programs", NONE),
    ("memory", {"memory": 2 * GIB}, "note", "enough for two nodes", "", BOTH),
    ("ansible", programs("ansible-playbook"), "note", "apt-get install ansible", "", BOTH),
    ("cores", {"cores": 1}, "note", "one core", "", BOTH),
    ("python packages", {"requirements": ["libvirt-python>=9"]}, "missing", "libvirt-python", "pip install", UML),
    ("python packages", {"requirements": None}, "missing", "not installed", "pip install", NONE),
    ("python packages", {"versions": {"pytest": "9.0"}}, "missing", "PyYAML", "pip install", NONE),
    (
        "python packages",
        {"versions": {"pytest": "7.4", "PyYAML": "6.0"}},
        "missing",
        "(7.4)",
        "pip install",
        NONE,
    ),
    ("leftovers", {"journals": ["1a2b3c4d"]}, "note", "1a2b3c4d", "", BOTH),
    ("without root", {"without_root": ["no user namespaces (sysctl x)"]}, "note", "sysctl x", "", BOTH),
    ("without root", {"euid": 1000, "many_ids": False}, "missing", "subordinate", "install uidmap", BOTH),
    ("without root", {"euid": 1000, "many_ids": False, "image": None}, "missing", "", "install uidmap", NONE),
]


@pytest.mark.parametrize(("name", "changes", "state", "text", "fix", "drivers"), RED)
def test_a_missing_requirement_is_reported_with_its_fix(name, changes, state, text, fix, drivers):
    results = run_checks(FakeHost(**changes))
    check = next(check for check in results.checks if check.name == name)
    assert check.state == state
    assert text in check.text
    assert fix in check.fix
    assert results.drivers == drivers
    assert results.is_ready == bool(drivers)
    report = format_report(results)
    assert f"drivers that work: {', '.join(drivers) or 'none'}" in report
    assert check.text in report and check.fix in report


def test_every_check_has_a_failing_case():
    assert {red[0] for red in RED} == {check.name for check in run_checks(FakeHost()).checks}


def test_every_missing_requirement_has_a_fix():
    worst = FakeHost(
        euid=1,
        tun="no",
        missing=tuple(check.name for check in run_checks(FakeHost()).checks),
        image=None,
        memory=0,
        requirements=None,
        free={p: -1 for p in ("/cache", "/tmp", "/state")},
    )
    assert [check for check in run_checks(worst).checks if check.state is State.MISSING and not check.fix] == []


def test_bootstrap_installs_everything_that_a_bare_host_lacks():
    """Regression: on a bare Debian 13, script/bootstrap succeeded but the kernel build lacked xz."""

    class BareHost(FakeHost):
        def which(self, program):
            return None

    bare = run_checks(BareHost(image=None, kernel=None, kvm_device=False))
    named = missing_packages(bare)
    assert {"bison", "iproute2", "qemu-utils"} <= set(named)
    assert f"apt-get install {' '.join(named)}\n" in format_report(bare)  # all packages in one line
    installed = host_packages()
    assert set(named) <= set(installed)


def test_examining_the_real_host_is_quick(monkeypatch):
    monkeypatch.setenv("FENCELINE_MIRROR", "file:/nonexistent")  # no traffic leaves the host
    before = os.times()
    boot_a_kernel = (libvirt_checks.check_kvm, libvirt_checks.check_time_scale)
    results = run_checks(HostInfo(), [check for check in all_checks() if check not in boot_a_kernel])
    assert format_report(results)
    assert sum(os.times()[:4]) - sum(before[:4]) < 3  # CPU seconds, since a busy host may stretch real time


def test_a_journal_is_dead_only_if_it_is_unlocked(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path))
    monkeypatch.setattr("fenceline.machines.doctor.host_info._LOCK_GRACE_S", 0.0)
    folder = tmp_path / "journal"
    folder.mkdir()
    for name in ("alive", "dead"):
        (folder / f"{name}.jsonl").write_text("")
    with (folder / "alive.jsonl").open("r+") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        assert HostInfo().dead_journals() == ["dead"]
    monkeypatch.setattr("fenceline.machines.doctor.host_info._LOCK_GRACE_S", 60.0)
    assert HostInfo().dead_journals() == []  # both are too new to judge


def test_free_space_is_that_of_the_nearest_folder_that_exists(tmp_path):
    assert HostInfo().free_bytes(tmp_path / "not" / "yet") > 0
    if os.geteuid() != 0:
        tmp_path.chmod(0o500)
        assert HostInfo().free_bytes(tmp_path) == -1
