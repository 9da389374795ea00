"""Measure a newcomer's first run: the README's first command in a fresh clone, with empty caches.

    .venv/bin/python -m benchmarks.first_run [--kernel]

It clones the last commit. System packages that this host already has are not installed again, so only a fresh host
shows the whole time. The targets are for two cores.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
FIRST_COMMAND = ("script/features", "features/failover/heartbeat.feature", "-k", "triggers_fence")
#: {a moment: the text of the first output line that shows it}
FIRST_RUN_MOMENTS = {
    "image build begins": "building the guest image",
    "image is ready": "guest image ready",
    "cluster answers": "web answers on",
    "first verdict (target: 150 s)": "verdict PASS",
}
LAYER_MOMENTS = {"image is ready": "guest image ready"}
KERNEL_MOMENTS = {"compiling begins": "compiling with", "kernel is ready (target: 480 s)": "built in"}


def main() -> int:
    """Run the benchmark. The exit status is 1 if a command fails."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kernel", action="store_true", help="also build the virtual driver's kernel")
    options = parser.parse_args()
    commands: list[tuple[Sequence[str], Mapping[str, str]]] = [
        (FIRST_COMMAND, FIRST_RUN_MOMENTS),
        ((".venv/bin/fenceline", "image", "build", "pgsql-iscsi"), LAYER_MOMENTS),
    ]
    if options.kernel:
        commands += [
            (("script/bootstrap", "--parts", "virtual"), {}),
            ((".venv/bin/fenceline", "kernel", "build"), KERNEL_MOMENTS),
        ]
    with tempfile.TemporaryDirectory(prefix="fenceline-first-run-") as folder:
        Path(folder).chmod(0o755)
        clone = Path(folder, "clone")
        subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
        environment = os.environ | {"FENCELINE_CACHE": f"{folder}/cache", "PIP_CACHE_DIR": f"{folder}/pip"}
        print(f"{len(os.sched_getaffinity(0))} cores; seconds since the start of each command")
        return int(not all(run_timed(command, moments, clone, environment) for command, moments in commands))


def run_timed(command: Sequence[str], moments: Mapping[str, str], folder: Path, environment: Mapping[str, str]) -> bool:
    """Run ``command`` in ``folder``, and print the time of each of the ``moments``. Return whether it succeeded."""
    print(" ".join(command), flush=True)
    start_s, pending, output = time.monotonic(), dict(moments), []
    with subprocess.Popen(
        command, cwd=folder, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as child:
        for line in child.stdout or ():
            output.append(line)
            for moment in [moment for moment, text in pending.items() if text in line]:
                print(f"  {time.monotonic() - start_s:6.0f}  {moment}", flush=True)
                del pending[moment]
    if child.returncode or pending:
        print("".join(output[-30:]), file=sys.stderr)
    return not (child.returncode or pending)


if __name__ == "__main__":
    sys.exit(main())
