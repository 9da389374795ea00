"""Gives the simulated machines' kernels seeded random numbers and sealable memory: see ``kernel/seeded.c``."""

from __future__ import annotations

import hashlib
import os
import subprocess
import tempfile
from pathlib import Path

from fenceline.core.cache import is_truncated
from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir

SOURCE = Path(__file__).with_name("kernel") / "seeded.c"


def seeded_library() -> Path:
    """Return the library for LD_PRELOAD, and compile it (0.1 s) unless it is in the cache.

    Raises:
        HostError: If the compiler is missing or fails.
    """
    key = hashlib.sha256(SOURCE.read_bytes()).hexdigest()[:16]
    library = cache_dir() / "kernels" / f"seeded-{key}.so"
    if library.exists() and not is_truncated(library):
        return library
    library.parent.mkdir(parents=True, exist_ok=True)
    fd, name = tempfile.mkstemp(dir=library.parent, suffix=".so")
    os.close(fd)
    try:
        result = subprocess.run(
            ["gcc", "-O2", "-shared", "-fPIC", "-o", name, str(SOURCE)], capture_output=True, text=True, check=False
        )
        if result.returncode:
            raise HostError(f"can't compile {SOURCE}: {result.stderr.strip()}")
        Path(name).rename(library)  # atomically, for concurrent readers
    except FileNotFoundError as error:
        raise HostError("gcc is not installed; try: apt-get install gcc") from error
    finally:
        Path(name).unlink(missing_ok=True)
    return library


def kernel_seed(simulation_seed: int, machine: str, boot: int) -> int:
    """Return the 64-bit seed for the kernel of ``machine`` at its boot number ``boot``."""
    return int.from_bytes(hashlib.sha256(f"{simulation_seed} {machine} {boot}".encode()).digest()[:8], "big")
