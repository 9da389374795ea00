"""The host checks of the libvirt driver."""

from __future__ import annotations

from fenceline.machines.doctor.checks import Check, State, program_check
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.libvirt.kvm import DEVICE, EMULATOR, kvm_usable

_DRIVER_NAME = "libvirt"


def check_kvm(host: HostInfo) -> Check:
    """Check whether KVM works. Without it, QEMU machines are emulated and slow."""
    if not host.exists(DEVICE):
        return Check("KVM", State.NOTE, "no /dev/kvm: QEMU machines are emulated (TCG), UML is faster")
    image = host.image()
    if image is None:
        return Check("KVM", State.NOTE, "/dev/kvm exists; it can be tested once the guest image is built")
    if host.which(EMULATOR) is None:
        return Check("KVM", State.NOTE, "/dev/kvm exists; it can be tested once QEMU is installed")
    usable, reason = kvm_usable(image)
    return Check("KVM", State.OK if usable else State.NOTE, reason)


CHECKS = (
    program_check("libvirtd", "libvirt-daemon", "runs QEMU machines", _DRIVER_NAME),
    program_check(EMULATOR, "qemu-system-x86", "runs QEMU machines", _DRIVER_NAME),
    program_check("qemu-img", "qemu-utils", "creates the disks of QEMU machines", _DRIVER_NAME),
    check_kvm,
)
