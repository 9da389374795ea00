"""Selecting a machine driver."""

from __future__ import annotations

import os
import subprocess
import sys
from types import SimpleNamespace

import pytest

from fenceline.core.errors import HostError
from fenceline.machines import drivers, trial
from fenceline.machines.drivers import DRIVERS, driver_names, make_driver, resolve_driver_name
from fenceline.machines.image import guest_image
from fenceline.machines.libvirt import kvm
from tests.fabrics import skip_unless


@pytest.fixture
def plug_in(monkeypatch):
    """Register a third-party driver with the preference that the test passes."""

    def make(preference: int) -> SimpleNamespace:
        kind = SimpleNamespace(
            name="cloud",
            title="a cloud",
            preference=lambda uri: preference,
            make=lambda context, uri: ("cloud", context, uri),
        )
        monkeypatch.setattr(DRIVERS, "_items", {**dict(DRIVERS), "cloud": kind})
        return kind

    return make


@pytest.fixture
def no_kvm(monkeypatch):
    monkeypatch.setattr(guest_image, "find_any_image", lambda: None)


def test_the_shipped_drivers_come_from_the_registry():
    assert driver_names() == ("auto", "libvirt", "uml", "virtual")
    assert all(DRIVERS[name].name == name and DRIVERS[name].title for name in DRIVERS)


def test_auto_selects_libvirt_with_kvm_and_uml_without(monkeypatch, no_kvm):
    assert resolve_driver_name("auto") == "uml"
    assert resolve_driver_name("auto", "qemu:///system") == "libvirt"
    assert resolve_driver_name("uml", "qemu:///system") == "uml"
    monkeypatch.setattr(guest_image, "find_any_image", lambda: "an image")
    monkeypatch.setattr(trial, "start_problem", lambda driver: "")
    for works, chosen in ((True, "libvirt"), (False, "uml")):
        monkeypatch.setattr(kvm, "kvm_usable", lambda image, works=works: (works, ""))
        assert resolve_driver_name("auto") == chosen


def test_a_third_party_driver_can_be_named_created_and_preferred(plug_in, no_kvm):
    plug_in(0)
    assert driver_names() == ("auto", "cloud", "libvirt", "uml", "virtual")
    assert resolve_driver_name("auto") == "uml"
    assert make_driver("cloud", "context", "somewhere") == ("cloud", "context", "somewhere")
    plug_in(3)
    assert make_driver("auto", "context") == ("cloud", "context", None)


def test_an_unknown_driver_is_refused_with_a_suggestion():
    with pytest.raises(HostError, match=r"no driver 'libvrit'; the nearest: libvirt"):
        make_driver("libvrit", None)


def test_a_driver_must_be_named_if_none_can_be_selected(plug_in, monkeypatch):
    kind = plug_in(0)
    monkeypatch.setattr(DRIVERS, "_items", {"cloud": kind})
    with pytest.raises(HostError, match="no driver can be selected automatically") as raised:
        resolve_driver_name(drivers.AUTO)
    assert "name one of cloud" in str(raised.value) + raised.value.detail


#: Starts a cluster on a host whose KVM passes the probe, up to the point where it names its driver.
UP_WITH_KVM = """
import sys
from pathlib import Path
from fenceline.machines.libvirt import kvm
kvm.kvm_usable = lambda image: (True, "")
from fenceline.core.progress import Progress
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from fenceline.bring_up.cluster import ClusterOptions, BuiltCluster
def write_line(line):
    print(line)
    if " machines on " in line:
        sys.exit()
progress = Progress(write_line)
BuiltCluster(load_topology("web-ipv6"), EventLog(), Path("consoles"), ClusterOptions(sys.argv[1]), progress).up()
"""


@pytest.mark.integration
@pytest.mark.parametrize("driver", ["auto", "libvirt"])
def test_only_auto_says_why_and_uses_the_next_driver_if_no_machine_starts(driver, tmp_path):
    skip_unless("ip", "nft", "qemu-system-x86_64", "qemu-img")
    if guest_image.find_any_image() is None:
        pytest.skip("needs the guest image")
    (tmp_path / "libvirtd").write_text("#!/bin/sh\necho refused by policy; exit 1")
    (tmp_path / "libvirtd").chmod(0o755)
    done = subprocess.run(
        [sys.executable, "-c", UP_WITH_KVM, driver],
        cwd=tmp_path,
        env=os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}", "FENCELINE_STATE": str(tmp_path)},
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    if driver == "auto":
        assert "the libvirt driver cannot start a machine" in done.stdout, done.stderr
        assert "refused by policy" in done.stdout and "2 machines on uml" in done.stdout
    else:
        assert "libvirtd does not start" in done.stderr and "uml" not in done.stdout
    assert not list(tmp_path.glob("journal/*"))  # nothing is left to undo
