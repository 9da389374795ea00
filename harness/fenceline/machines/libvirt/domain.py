"""Generates the libvirt domain XML of a machine. The functions are pure, so they can be tested without libvirt."""

from __future__ import annotations

import xml.etree.ElementTree as ET
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from fenceline.machines.protocol import MachineSpec, Nic

#: The domain type: QEMU with KVM, QEMU with emulation (TCG), or libvirt's test driver.
Hypervisor = Literal["kvm", "qemu", "test"]

#: The guest's kernel command line. ``unknown_nmi_panic`` lets the host trigger a panic; ``panic=0`` keeps a panicked
#: node down; ``net.ifnames=0`` names the cards eth0, eth1, ... in order.
KERNEL_ARGUMENTS = (
    "root=/dev/vda",
    "rootfstype=ext4",
    "rw",
    "console=ttyS0",
    "net.ifnames=0",
    "panic=0",
    "unknown_nmi_panic",
    "mitigations=off",
    "quiet",
)
_EMULATION_ARGUMENTS = (
    "norandmaps",  # QEMU caches translated code by its address, so it would translate each new process again
    "no_timer_check",  # Linux waits a fixed number of CPU cycles for the slowed timer, and panics; KVM guests skip this
)
#: The XML namespace for settings of QEMU itself (libvirt.org/drvqemu.html).
_QEMU = "{http://libvirt.org/schemas/domain/qemu/1.0}"


@dataclass(frozen=True, slots=True)
class DomainSettings:
    """The settings of a domain in addition to its ``MachineSpec``.

    Attributes:
        kernel: The kernel for direct boot, or None to boot from the disk.
        firmware: The UEFI firmware that boots the disk, or None for the BIOS.
        overlay: The qcow2 file that receives the machine's changes to the guest image.
        agent: The FIFO that receives the guest's second serial port (/dev/ttyS1).
        unplugged: The networks whose cable is disconnected at the start.
        environment: Additional variables for the emulator.
    """

    name: str
    uuid: str
    hypervisor: Hypervisor
    kernel: Path | None
    initrd: Path | None
    overlay: Path
    agent: Path
    emulator: str = "/usr/bin/qemu-system-x86_64"
    unplugged: frozenset[str] = frozenset()
    environment: Mapping[str, str] = field(default_factory=dict)
    firmware: Path | None = None


def domain_xml(spec: MachineSpec, settings: DomainSettings) -> str:
    """Return the XML of the transient domain that runs ``spec``."""
    domain = ET.Element("domain", type=settings.hypervisor)
    _add_text(domain, "name", settings.name)
    _add_text(domain, "uuid", settings.uuid)
    _add_text(domain, "memory", str(spec.memory // 1024), unit="KiB")
    _add_text(domain, "vcpu", str(spec.cpus))
    _add_boot(domain, settings)
    if settings.hypervisor != "test":
        features = ET.SubElement(domain, "features")
        ET.SubElement(features, "acpi")
        ET.SubElement(features, "apic")
        _add_cpu(domain, settings)
        ET.SubElement(domain, "clock", offset="utc")
    # A halted guest is powered off. A panicked guest is preserved, so that it is not mistaken for a reboot.
    _add_text(domain, "on_poweroff", "destroy")
    _add_text(domain, "on_reboot", "restart")
    _add_text(domain, "on_crash", "preserve")
    devices = ET.SubElement(domain, "devices")
    if settings.hypervisor != "test":
        _add_text(devices, "emulator", settings.emulator)
    _add_disks(devices, spec, settings)
    for nic in spec.nics:
        devices.append(_interface(nic, nic.network not in settings.unplugged))
    _add_serial_file(devices, 0, spec.console)
    _add_serial_file(devices, 1, settings.agent)
    if settings.hypervisor != "test":
        _add_other_devices(devices)
    if spec.cloud_seed:
        ET.SubElement(devices, "watchdog", model="i6300esb", action="reset")
    for name, value in settings.environment.items():
        ET.SubElement(ET.SubElement(domain, f"{_QEMU}commandline"), f"{_QEMU}env", name=name, value=value)
    return ET.tostring(domain, encoding="unicode")


def memory_snapshot_xml(domain: str, path: Path) -> str:
    """Return the XML of a snapshot that saves only the memory of the domain with the XML ``domain``, in ``path``."""
    snapshot = ET.Element("domainsnapshot")
    ET.SubElement(snapshot, "memory", snapshot="external", file=str(path))
    disks = ET.SubElement(snapshot, "disks")
    for target in ET.fromstring(domain).iterfind("devices/disk/target"):
        ET.SubElement(disks, "disk", name=target.attrib["dev"], snapshot="no")
    return ET.tostring(snapshot, encoding="unicode")


def interface_xml(nic: Nic, plugged: bool) -> str:
    """Return the XML of the card ``nic`` with the given link state, for ``virDomainUpdateDeviceFlags``."""
    return ET.tostring(_interface(nic, plugged), encoding="unicode")


def is_plugged(live_xml: str, mac: str) -> bool | None:
    """Return whether the link of the card ``mac`` is up in a running domain's XML, or None if there is no such card."""
    for interface in ET.fromstring(live_xml).iterfind("devices/interface"):
        address = interface.find("mac")
        if address is not None and address.get("address", "").lower() == mac.lower():
            link = interface.find("link")
            return link is None or link.get("state") != "down"
    return None


def _add_text(parent: ET.Element, tag: str, text: str, **attributes: str) -> ET.Element:
    element = ET.SubElement(parent, tag, attributes)
    element.text = text
    return element


def _add_boot(domain: ET.Element, settings: DomainSettings) -> None:
    boot = ET.SubElement(domain, "os")
    if settings.hypervisor == "test":
        _add_text(boot, "type", "hvm")
        return
    _add_text(boot, "type", "hvm", arch="x86_64", machine="pc")
    if settings.kernel is None:
        ET.SubElement(boot, "boot", dev="hd")
        if settings.firmware:
            _add_text(boot, "loader", str(settings.firmware), type="rom")
        return
    _add_text(boot, "kernel", str(settings.kernel))
    if settings.initrd is not None:
        _add_text(boot, "initrd", str(settings.initrd))
    arguments = KERNEL_ARGUMENTS + (_EMULATION_ARGUMENTS if settings.hypervisor == "qemu" else ())
    _add_text(boot, "cmdline", " ".join(arguments))


def _add_cpu(domain: ET.Element, settings: DomainSettings) -> None:
    if settings.hypervisor == "kvm":
        ET.SubElement(domain, "cpu", mode="host-passthrough", check="none")
        return
    if settings.kernel is None:  # Enterprise Linux 9 needs x86-64-v2, and 10 needs v3
        cpu = ET.SubElement(domain, "cpu", mode="maximum", check="none")
        ET.SubElement(cpu, "feature", policy="disable", name="la57")  # five levels of page tables are slow to emulate
        return
    # Under emulation the plain model boots faster than "max". rdrand saves the guest from waiting for entropy.
    cpu = ET.SubElement(domain, "cpu", mode="custom", match="exact", check="none")
    _add_text(cpu, "model", "qemu64", fallback="allow")
    ET.SubElement(cpu, "feature", policy="require", name="rdrand")


def _add_disks(devices: ET.Element, spec: MachineSpec, settings: DomainSettings) -> None:
    paths = [(spec.root_disk, "raw", False) if spec.root_disk else (settings.overlay, "qcow2", False)]
    paths += [(spec.seed_disk, "raw", True), *((path, "raw", False) for path in spec.disks)]
    paths += [(spec.cloud_seed, "raw", True)] if spec.cloud_seed else []
    for number, (path, disk_format, readonly) in enumerate(paths):
        disk = ET.SubElement(devices, "disk", type="file", device="disk")
        # "unsafe" skips fsync on the *host*. Data that the guest flushed is still in the host's page cache, so it
        # survives a power cut, which kills only QEMU.
        ET.SubElement(disk, "driver", name="qemu", type=disk_format, cache="unsafe")
        ET.SubElement(disk, "source", file=str(path))
        ET.SubElement(disk, "target", dev=f"vd{chr(ord('a') + number)}", bus="virtio")
        if spec.cloud_seed:  # udev makes the links in /dev/disk/by-id from it
            _add_text(disk, "serial", f"fenceline-{number}")
        if readonly:
            ET.SubElement(disk, "readonly")


def _interface(nic: Nic, plugged: bool) -> ET.Element:
    interface = ET.Element("interface", type="ethernet")
    ET.SubElement(interface, "mac", address=nic.mac)
    # The harness has already created the tap and attached it to its bridge. libvirt only opens it.
    ET.SubElement(interface, "target", dev=nic.tap, managed="no")
    ET.SubElement(interface, "model", type="virtio")
    # Let QEMU move the packets. vhost's kernel thread would not stop at once when QEMU is paused or killed.
    ET.SubElement(interface, "driver", name="qemu")
    ET.SubElement(interface, "link", state="up" if plugged else "down")
    ET.SubElement(interface, "rom", enabled="no")
    return interface


def _add_serial_file(devices: ET.Element, port: int, path: Path) -> None:
    serial = ET.SubElement(devices, "serial", type="file")
    ET.SubElement(serial, "source", path=str(path), append="on")
    target = ET.SubElement(serial, "target", port=str(port), type="isa-serial")
    ET.SubElement(target, "model", name="isa-serial")


def _add_other_devices(devices: ET.Element) -> None:
    ET.SubElement(devices, "controller", type="usb", model="none")
    video = ET.SubElement(devices, "video")
    ET.SubElement(video, "model", type="none")
    ET.SubElement(devices, "memballoon", model="none")
    rng = ET.SubElement(devices, "rng", model="virtio")
    _add_text(rng, "backend", "/dev/urandom", model="random")
    # Reports a panic to libvirt if the guest has loaded pvpanic.
    ET.SubElement(devices, "panic", model="isa")
