"""The guest image's kernel in the form that an emulated machine boots fastest."""

from __future__ import annotations

import contextlib
import lzma
import struct
from pathlib import Path

from fenceline.core.cache import is_truncated
from fenceline.core.paths import replace_file

_XZ_MAGIC = b"\xfd7zXZ\0"
_PVH_NOTE = struct.pack("<I", 18) + b"Xen\0"  # the type and name of XEN_ELFNOTE_PHYS32_ENTRY
_MAX_KERNEL_BYTES = 256 * 2**20


def uncompressed_kernel(kernel: Path) -> Path:
    """Return the ELF file inside the bzImage ``kernel``, which QEMU boots through its PVH entry point.

    An emulated machine needs ten seconds to decompress its kernel. The file is made once per image. If the kernel is
    not compressed with xz, as Debian's are, or the cache is read-only, ``kernel`` itself is returned.
    """
    elf = kernel.with_name(f"{kernel.name}.elf")
    with contextlib.suppress(OSError, ValueError, lzma.LZMAError):
        if not elf.exists() or is_truncated(elf):
            image, decompressor = kernel.read_bytes(), lzma.LZMADecompressor(memlimit=_MAX_KERNEL_BYTES)
            content = decompressor.decompress(image[image.index(_XZ_MAGIC) :], _MAX_KERNEL_BYTES)
            if not decompressor.eof or _PVH_NOTE not in content:
                return kernel
            replace_file(elf, content).chmod(0o444)
        return elf
    return kernel
