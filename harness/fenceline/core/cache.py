"""Cheap checks that cached files are complete. A full disk or an interrupted CI cache restore cuts files short."""

from __future__ import annotations

import struct
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import BinaryIO

_ELF64 = b"\x7fELF\x02"


def file_sizes(folder: Path, names: Iterable[str]) -> dict[str, int]:
    """Return the size in bytes of each of the files ``names`` in ``folder``, to be recorded with them."""
    return {name: (folder / name).stat().st_size for name in names}


def has_sizes(folder: Path, sizes: Mapping[str, int]) -> bool:
    """Return whether the files in ``folder`` still have the ``sizes`` that ``file_sizes`` returned."""
    try:
        return file_sizes(folder, sizes) == sizes
    except (OSError, TypeError):
        return False


def is_truncated(path: Path) -> bool:
    """Return whether the file is empty, or shorter than its own header says. A missing file is not truncated.

    This needs no record, so it also covers older cache entries and files that patchelf rewrites. It knows 64-bit ELF
    (elf(5)) and bzImage (the kernel's Documentation/arch/x86/boot.rst).
    """
    try:
        with path.open("rb") as file:
            return path.stat().st_size < _declared_size(file)
    except struct.error:  # the header itself is cut
        return True
    except OSError:
        return False


def _declared_size(file: BinaryIO) -> int:
    header = file.read(1024)
    if _ELF64.startswith(header[: len(_ELF64)]):
        # Elf64_Ehdr: e_phoff, e_shoff, e_phentsize, e_phnum, e_shentsize, e_shnum
        segments_at, sections_at, segment_size, segments, section_size, sections = struct.unpack_from(
            "<32xQQ6xHHHH", header
        )
        file.seek(segments_at)
        # Elf64_Phdr: p_offset, p_filesz
        extents = [struct.unpack_from("<8xQ16xQ", file.read(segment_size)) for _ in range(segments)]
        return int(max([sections_at + sections * section_size, *(offset + size for offset, size in extents)]))
    if header[0x202:0x206] == b"HdrS":  # a bzImage, which counts in sectors of 512 and paragraphs of 16 bytes
        setup_sectors, paragraphs = struct.unpack_from("<B2xI", header, 0x1F1)
        return int((setup_sectors + 1) * 512 + (paragraphs - 1) * 16)  # the last paragraph may be incomplete
    return 0
