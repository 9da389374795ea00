"""What test_domain.py shares with other tests."""

from pathlib import Path

from fenceline.machines.libvirt.domain import DomainSettings
from fenceline.machines.protocol import MachineSpec, Nic

HEARTBEAT = Nic("heartbeat", "52:54:00:fe:00:0b", "br0", "t0n0")
SERVICE = Nic("service", "52:54:00:fe:01:0b", "br1", "t0n1")
SPEC = MachineSpec(
    "rs-01",
    512 * 2**20,
    (HEARTBEAT, SERVICE),
    Path("/f/rs-01.seed"),
    Path("/f/rs-01"),
    Path("/c/rs-01.log"),
    (Path("/f/www.img"),),
)
SETTINGS = DomainSettings(
    "fl-0-rs-01",
    "6c9b4d0e-6ac5-5ac4-b9fc-000000000001",
    "qemu",
    Path("/i/vmlinuz"),
    Path("/i/initrd"),
    Path("/f/rs-01/root.qcow2"),
    Path("/f/rs-01/agent"),
)
