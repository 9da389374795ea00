"""Selecting a machine driver."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.errors import HostError
from fenceline.machines import drivers
from fenceline.machines.drivers import DRIVERS, driver_names, make_driver, resolve_driver_name
from fenceline.machines.image import guest_image
from fenceline.machines.libvirt import kvm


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
