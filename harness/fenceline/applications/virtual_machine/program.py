"""The build of the bare-metal program in ``guest/`` that runs in a virtual machine resource."""

from __future__ import annotations

import hashlib
import subprocess
import tempfile
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir

_SOURCES = Path(__file__).with_name("guest")
_FLAGS = (
    "-m32",
    "-march=i686",
    "-mgeneral-regs-only",
    "-Os",
    "-std=gnu11",
    "-ffreestanding",
    "-nostdlib",
    "-static",
    "-fno-pic",
    "-no-pie",
    "-fno-stack-protector",
    "-fcf-protection=none",
    "-fno-asynchronous-unwind-tables",
    "-fno-tree-loop-distribute-patterns",
    "-Wall",
    "-Wextra",
    "-Werror",
    "-Wl,--build-id=none",
)


def program() -> bytes:
    """Return the program, which goes at the start of the machine's disk image. Compile it (0.2 s) unless cached.

    Raises:
        HostError: If gcc is missing or fails.
    """
    sources = sorted(_SOURCES.iterdir())
    key = hashlib.sha256(b"".join(path.read_bytes() for path in sources)).hexdigest()[:16]
    cached = cache_dir() / "machines" / key
    size_file = cached.with_suffix(".size")  # shows whether the cached file is complete
    if cached.exists() and size_file.exists() and size_file.read_text() == str(cached.stat().st_size):
        return cached.read_bytes()
    cached.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=cached.parent) as folder:
        output = Path(folder) / "program"
        source_files = [str(path) for path in sources if path.suffix in (".S", ".c")]
        try:
            result = subprocess.run(
                ["gcc", *_FLAGS, f"-Wl,-T,{_SOURCES / 'link.ld'}", "-o", str(output), *source_files],
                capture_output=True,
                text=True,
                check=False,
            )
        except FileNotFoundError as error:
            raise HostError("gcc is not installed; try: apt-get install gcc") from error
        if result.returncode:
            raise HostError(f"can't compile {_SOURCES}: {result.stderr.strip()}")
        output.rename(cached)  # atomic, for concurrent readers
    size_file.write_text(str(cached.stat().st_size))
    return cached.read_bytes()
