"""The host checks of the libvirt driver."""

from __future__ import annotations

from fenceline.core.places import documentation
from fenceline.machines.doctor.checks import Check, State, program_check
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.libvirt.elf_kernel import uncompressed_kernel
from fenceline.machines.libvirt.kvm import DEVICE, EMULATOR, kvm_usable
from fenceline.machines.libvirt.time_scale import LIBFAKETIME, emulated_boot_s, suggested_time_scale
from fenceline.machines.trial import start_problem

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
    if usable and (problem := start_problem(_DRIVER_NAME)):
        text = f"it works, but libvirt cannot start a machine: {' '.join(problem.split())}"
        return Check("KVM", State.MISSING, text, f"see {documentation('how-to/kvm.md')}", (_DRIVER_NAME,))
    return Check("KVM", State.OK if usable else State.NOTE, reason)


def check_time_scale(host: HostInfo) -> Check:
    """Without KVM, suggest a time scale from the time that an emulated kernel needs to boot."""
    name = "time scale"
    if check_kvm(host).state is not State.NOTE:
        return Check(name, State.OK, "not needed with KVM")
    image, emulator = host.image(), host.which(EMULATOR)
    if image is None or image.qemu_kernel is None or emulator is None or host.sandbox_problem():
        return Check(name, State.NOTE, "it can be measured once QEMU, the sandbox and the guest image are there")
    if not host.exists(LIBFAKETIME):
        problem = "emulated machines need libfaketime to slow down their clocks"
        return Check(name, State.MISSING, problem, "apt-get install libfaketime", (_DRIVER_NAME,))
    boot_s = emulated_boot_s(emulator, uncompressed_kernel(image.qemu_kernel))
    if boot_s is None:
        return Check(name, State.NOTE, "it could not be measured: QEMU did not boot the guest image's kernel")
    return Check(
        name,
        State.NOTE,
        f"an emulated kernel boots in {boot_s:.1f} s: give libvirt --time-scale {suggested_time_scale(boot_s)}, "
        "times the number of clusters that run at once",
    )


CHECKS = (
    program_check("libvirtd", "libvirt-daemon", "runs QEMU machines", _DRIVER_NAME),
    program_check(EMULATOR, "qemu-system-x86", "runs QEMU machines", _DRIVER_NAME),
    program_check("qemu-img", "qemu-utils", "creates the disks of QEMU machines", _DRIVER_NAME),
    check_kvm,
    check_time_scale,
)
