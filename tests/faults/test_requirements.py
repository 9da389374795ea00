"""Requirements of faults on the host and guests, which are checked before a scenario starts."""

from __future__ import annotations

import pytest

from fenceline.faults import FAULTS, requirements
from fenceline.faults.compatibility import environment_needs
from fenceline.faults.requirements import Environment, guest_modules, local_environment, unmet_requirements
from fenceline.machines.image.guest_image import find_image

ALL = frozenset({"dm-flakey", "dm-delay", "dm-snapshot", "brd", "softdog", "sch_netem", "nft_reject_ipv4"})


class Host:
    """A host with the given programs and kernel modules."""

    def __init__(self, programs=("ipmitool", "uml_mconsole", "tc", "nft"), modules=()):
        self.programs, self.modules = programs, modules

    def which(self, name):
        return f"/usr/bin/{name}" if name in self.programs else None

    def has_module(self, name):
        return name in self.modules

    def image(self):
        return None


def test_complete_host_lacks_only_simulated_hardware():
    assert unmet_requirements(FAULTS, Environment("uml", Host(), ALL)) == [
        f"the fault {name} can't be injected: it needs the simulated hardware of virtual time, which the "
        "driver uml does not have: try another --driver"
        for name in ("bad-sectors", "cpu-slow", "power-off-torn")
    ]


@pytest.mark.parametrize(
    ("fault", "where", "message"),
    [
        (
            "fence-device-dead",
            Environment("uml", Host(programs=()), ALL),
            "this host has no ipmitool: apt-get install ipmitool",
        ),
        (
            "panic",
            Environment("uml", Host(programs=()), ALL),
            "this host has no uml_mconsole: apt-get install uml-utilities",
        ),
        (
            "packet-delay",
            Environment("uml", Host(), frozenset()),
            "neither this host's kernel nor the guests' has netem",
        ),
        ("packet-hold", Environment("uml", Host(programs=()), ALL), "this host has no tc"),
        (
            "disk-delay",
            Environment("libvirt", Host(), ALL - {"dm-delay"}),
            "the guest kernel of the driver libvirt has no module dm-delay: try another --driver",
        ),
        ("write-cache-lies", Environment("uml", Host(), ALL - {"brd"}), "no module brd"),
        ("fence-watchdog-dead", Environment("uml", Host(), frozenset()), "no module softdog"),
    ],
)
def test_message_names_the_missing_requirement_and_the_fix(fault, where, message):
    (line,) = unmet_requirements([fault, fault], where)
    assert line.startswith(f"the fault {fault} can't be injected: ") and message in line


def test_netem_of_the_host_is_enough():
    assert unmet_requirements(["packet-delay"], Environment("uml", Host(modules=("sch_netem",)), frozenset())) == []


def test_requirements_depend_on_the_driver():
    assert unmet_requirements(["panic"], Environment("libvirt", Host(programs=()), ALL)) == []


def test_virtual_driver_needs_nothing_of_the_host():
    assert unmet_requirements(FAULTS, Environment("virtual", Host(programs=()), None)) == []
    (line,) = unmet_requirements(["disk-delay"], Environment("virtual", Host(), frozenset()))
    assert "the guest kernel of the driver virtual has no module dm-delay" in line


def test_guest_modules_are_not_checked_without_an_image():
    where = local_environment("uml", host=Host())
    assert where.guest_modules is None and unmet_requirements(["disk-delay", "packet-delay"], where) == []


def test_every_declared_requirement_is_known():
    for cls in FAULTS.values():
        for requirement in environment_needs(cls):
            Environment("uml", Host(programs=(), modules=()), frozenset()).missing_for(requirement)


@pytest.mark.skipif(find_image() is None, reason="no guest image on this host yet")
@pytest.mark.parametrize("driver", ["uml", "libvirt"])
def test_the_modules_of_the_real_image(driver):
    modules = guest_modules(find_image(), driver)
    assert {"dm-flakey", "softdog", "sch_netem", "drbd"} <= modules and "no-such-module" not in modules


def test_unreadable_image_has_unknown_modules(tmp_path, monkeypatch):
    monkeypatch.setattr(requirements.debugfs, "read_file", lambda image, path: "")
    assert guest_modules.__wrapped__(find_image(), "uml") is None
