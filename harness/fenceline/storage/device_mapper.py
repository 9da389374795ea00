"""The device-mapper devices in front of the data disks: a storage machine's LUNs, and DRBD's backing disks.

A fault can replace a device's table while it is in use, to make the disk slow, failing or lossy. Guests have no udev,
so ``dmsetup`` creates the device nodes itself.
"""

from __future__ import annotations

from fenceline.storage.disks import FIRST_DISK

#: Without the variable, dmsetup would leave the device nodes to udev.
DMSETUP = "DM_DISABLE_UDEV=1 dmsetup"


def device(name: str) -> str:
    """Return the device path of the disk ``name`` on the machine that has it."""
    return f"/dev/mapper/{mapping(name)}"


def mapping(name: str) -> str:
    """Return the device-mapper name of the disk ``name``."""
    return f"fl-{name}"


def find_disk(number: int) -> str:
    """Return a shell line that sets $D to the device of data disk ``number``, on UML as well as on QEMU."""
    letter = chr(ord(FIRST_DISK) + number)
    return f"D=/dev/ubd{letter}; [ -b $D ] || D=/dev/vd{letter}"


def mapping_lines(number: int, name: str) -> list[str]:
    """Return shell lines that map data disk ``number`` as ``name``. They leave the underlying device in $D."""
    return [
        "modprobe dm-mod",
        find_disk(number),
        f'[ -e {device(name)} ] || {DMSETUP} create {mapping(name)} --table "0 $(blockdev --getsz $D) linear $D 0"',
    ]


def swap_table_command(name: str, table: str) -> str:
    """Return shell code that gives the disk ``name`` another ``table``. Pending I/O completes first; new I/O waits."""
    mapped = mapping(name)
    return f'{DMSETUP} load {mapped} --table "{table}" && {DMSETUP} suspend {mapped}; {DMSETUP} resume {mapped}'
