"""What libvirt's machines need of a host."""

from __future__ import annotations

from fenceline.machines.doctor.checks import Check, State, program_check
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.libvirt.kvm import DEVICE, EMULATOR, kvm_usable

_NAME = "libvirt"


def kvm(host: HostInfo) -> Check:
    """KVM makes QEMU machines fast; without it they are emulated."""
    if not host.exists(DEVICE):
        return Check("KVM", State.NOTE, "no /dev/kvm: QEMU machines are emulated (TCG), UML is faster")
    image = host.image()
    if image is None:
        return Check("KVM", State.NOTE, "/dev/kvm is there; whether it works is tried when the image is there")
    if host.which(EMULATOR) is None:
        return Check("KVM", State.NOTE, "/dev/kvm is there; whether it works is tried when QEMU is there")
    usable, why = kvm_usable(image)
    return Check("KVM", State.OK if usable else State.NOTE, why)


CHECKS = (
    program_check("libvirtd", "libvirt-daemon", "runs QEMU machines", _NAME),
    program_check(EMULATOR, "qemu-system-x86", "runs QEMU machines", _NAME),
    program_check("qemu-img", "qemu-utils", "makes QEMU machines' disks", _NAME),
    kvm,
)
