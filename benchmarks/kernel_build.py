"""Measure the build of the virtual driver's kernel, and compare its objects with those of plain gcc.

    .venv/bin/python -m benchmarks.kernel_build [--all]

It builds the kernel in an empty cache, and again with a changed patch. Then it compiles 100 random files, or all, with
and without precompiled headers. It prints the instructions that differ: only the line number of a warning may.
"""

from __future__ import annotations

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from fenceline.machines.virtual import kernel_build


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="compare all files, which takes half an hour")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="fenceline-kernel-build-") as folder:
        os.environ["FENCELINE_CACHE"] = f"{folder}/cache"
        kernel_build.RECIPE = shutil.copytree(kernel_build.RECIPE, Path(folder, "recipe"))
        timed_build("empty cache")
        patch = kernel_build.patch_files()[0]
        patch.write_text(patch.read_text().replace("+#define TT_SLOWNESS 64", "+#define TT_SLOWNESS (64)"))
        timed_build("changed patch")
        tree = kernel_build.build_tree()
        commands = compile_commands(tree)
        compare(tree, commands if options.all else random.Random(1).sample(commands, 100))


def timed_build(title: str) -> None:
    """Build the kernel, and print its real time and CPU time."""
    start_s, start_cpu_s = time.monotonic(), children_cpu_s()
    kernel_build.ensure_kernel(lambda line: print(line, file=sys.stderr))
    print(f"{title}: {time.monotonic() - start_s:.0f} s, {children_cpu_s() - start_cpu_s:.0f} CPU seconds", flush=True)


def children_cpu_s() -> float:
    return os.times().children_user + os.times().children_system


def compile_commands(tree: Path) -> list[tuple[str, str, str]]:
    """Return (compiler, options, source) for each C file, from the commands that Kbuild saved."""
    pattern = r"\S+ := (bash \S+/cc\.sh) (.*) -c -o \S+ (\S+\.c)\b"
    matches = (re.match(pattern, path.read_text()) for path in sorted(tree.rglob(".*.o.cmd")))
    return [(match[1], match[2], match[3]) for match in matches if match]


def compare(tree: Path, commands: Sequence[tuple[str, str, str]]) -> None:
    """Compile each file both ways, and print the differences and the CPU times."""
    cpu_s, differing = [0.0, 0.0], []
    with tempfile.NamedTemporaryFile(suffix=".o") as output:
        for wrapper, options, source in commands:
            codes = []
            for index, compiler in enumerate((wrapper, "gcc")):
                start_s = children_cpu_s()
                command = f"{compiler} {options} -c -o {output.name} {source}"
                subprocess.run(command, shell=True, cwd=tree, check=True, capture_output=True)
                cpu_s[index] += children_cpu_s() - start_s
                codes.append(machine_code(output.name))
            if codes[0] != codes[1]:
                differing.append(source)
                print(f"{source}: {list(codes[0] - codes[1])} instead of {list(codes[1] - codes[0])}", flush=True)
    print(f"{len(commands)} files, {len(differing)} differ; CPU time {cpu_s[0]:.0f} s, with plain gcc {cpu_s[1]:.0f} s")


def machine_code(path: str) -> Counter[str]:
    """Count an object's instructions, without addresses and stack offsets: gcc may schedule them in another order."""
    listing = subprocess.check_output(["objdump", "-d", "--no-addresses", "--no-show-raw-insn", path], text=True)
    lines = (re.sub(r"<.*|\w+(?=\(%rsp)", "", line) for line in listing.splitlines() if line.startswith("\t"))
    return Counter(line for line in lines if not re.search(r"nop|xchg +%ax,%ax", line))


if __name__ == "__main__":
    main()
