"""What runs in a virtual machine: a program without a system below it, compiled from ``guest/``."""

from __future__ import annotations

import hashlib
import subprocess
import tempfile
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir

_SOURCES = Path(__file__).with_name("guest")
_FLAGS = ("-m32", "-march=i686", "-mgeneral-regs-only", "-Os", "-std=gnu11", "-ffreestanding", "-nostdlib", "-static",
          "-fno-pic", "-no-pie", "-fno-stack-protector", "-fcf-protection=none", "-fno-asynchronous-unwind-tables",
          "-fno-tree-loop-distribute-patterns", "-Wall", "-Wextra", "-Werror", "-Wl,--build-id=none")


def program() -> bytes:
    """What the image of a machine begins with, compiled (0.2 s) unless it is in the cache.

    Raises:
        HostError: no compiler, or it fails.
    """
    sources = sorted(_SOURCES.iterdir())
    key = hashlib.sha256(b"".join(path.read_bytes() for path in sources)).hexdigest()[:16]
    kept = cache_dir() / "machines" / key
    size = kept.with_suffix(".size")
    if kept.exists() and size.exists() and size.read_text() == str(kept.stat().st_size):
        return kept.read_bytes()
    kept.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=kept.parent) as folder:
        made = Path(folder) / "program"
        compiled = [str(path) for path in sources if path.suffix in (".S", ".c")]
        try:
            done = subprocess.run(["gcc", *_FLAGS, f"-Wl,-T,{_SOURCES / 'link.ld'}", "-o", str(made), *compiled],
                                  capture_output=True, text=True, check=False)
        except FileNotFoundError as error:
            raise HostError("gcc is not installed; try: apt-get install gcc") from error
        if done.returncode:
            raise HostError(f"can't compile {_SOURCES}: {done.stderr.strip()}")
        made.rename(kept)  # whole, also for who looks at the same time
    size.write_text(str(kept.stat().st_size))
    return kept.read_bytes()
