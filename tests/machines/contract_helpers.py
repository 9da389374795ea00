"""What test_contract.py shares with other tests."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.machines.protocol import DriverContext, MachineSpec, Nic
from fenceline.model.load import load_topology
from tests.fabrics import real_fabric, skip_unless

NODE, NETWORK = "rs-01", "service"
#: script/check-kvm-host sets this to "kvm".
DOMAIN_TYPE = os.environ.get("FENCELINE_TEST_DOMAIN_TYPE", "qemu")


#: A boot sector and a sector of set-up, as QEMU takes a kernel that knows no boot protocol (16-bit code, at 0x9020:0):
#: sets the vector of the NMI, writes B to COM1, and then a dot to COM2 again and again; the NMI's handler writes what a
#: kernel says that panics to COM1, and stays there. Assembled from, in AT&T's syntax:
#:   cli; xor %ax,%ax; mov %ax,%ds; movw $nmi,8; mov %cs,10; mov $0x3f8,%dx; mov $'B',%al; out %al,(%dx)
#:   tick: mov $0x2fd,%dx; 1: in (%dx),%al; test $0x20,%al; jz 1b; mov $0x2f8,%dx; mov $'.',%al; out %al,(%dx)
#:   mov $0xffff,%cx; 2: loop 2b; jmp tick
#:   nmi: mov $text,%si; 3: mov %cs:(%si),%ah; inc %si; test %ah,%ah; jz 5f; mov $0x3fd,%dx; 4: in (%dx),%al
#:   test $0x20,%al; jz 4b; mov $0x3f8,%dx; mov %ah,%al; out %al,(%dx); jmp 3b; 5: jmp 5b
#:   text: .asciz "Kernel panic - not syncing: NMI\n"
QEMU_CODE = bytes.fromhex(
    "fa31c08ed8c70608002a008c0e0a00baf803b042eebafd02eca82074fbbaf802b02eeeb9ffffe2feebebbe47002e8a244684e47410bafd03eca8"
    "2074fbbaf80388e0eeebe8ebfe4b65726e656c2070616e6963202d206e6f742073796e63696e673a204e4d490a00"
)
QEMU_KERNEL = bytes(0x1F1) + b"\x01" + bytes(12) + b"\x55\xaa" + QEMU_CODE.ljust(512, b"\0") + bytes(4096)


def spec(folder: Path, fabric) -> MachineSpec:
    (folder / "rs-01.seed").write_bytes(bytes(2**20))
    nics = tuple(
        Nic(network, fabric.mac(NODE, network), fabric.bridge(network), fabric.tap(NODE, network))
        for network in ("heartbeat", NETWORK)
    )
    return MachineSpec(NODE, 64 * 2**20, nics, folder / "rs-01.seed", folder / NODE, folder / "rs-01.log")


@pytest.fixture(scope="module")
def fabric():
    skip_unless("ip", "nft")
    with real_fabric(load_topology("web-iscsi")) as private_fabric:
        yield private_fabric


@pytest.fixture(scope="module")
def libvirt_rig(tmp_path_factory):
    """The private libvirtd that all libvirt machines share. ``listen`` is set by the current test."""
    skip_unless("ip", "nft", "libvirtd", "qemu-system-x86_64", "qemu-img")
    pytest.importorskip("libvirt")
    from fenceline.machines.libvirt import driver as libvirt_driver

    folder = tmp_path_factory.mktemp("libvirt")
    (folder / "rootfs.ext4").write_bytes(bytes(2**20))
    (folder / "vmlinuz").write_bytes(QEMU_KERNEL)
    image = SimpleNamespace(
        rootfs=folder / "rootfs.ext4", qemu_kernel=folder / "vmlinuz", qemu_initrd=None, boots_itself=False, facts={}
    )
    shared = SimpleNamespace(listen=None, folder=folder)
    patch = pytest.MonkeyPatch()
    patch.setattr(libvirt_driver, "kvm_usable", lambda image: (DOMAIN_TYPE == "kvm", ""))
    patch.setenv("FENCELINE_CACHE", str(folder / "cache"))  # as on a host where libvirt has never probed QEMU
    with real_fabric(load_topology("web-iscsi")) as fabric:
        shared.fabric = fabric
        context = DriverContext(image, fabric, fabric._journal, lambda *event: shared.listen(*event), folder)
        driver = libvirt_driver.LibvirtDriver(context)
        shared.driver = driver
        try:
            yield shared
        finally:
            driver.close()
            patch.undo()
