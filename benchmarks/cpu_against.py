"""Compare the CPU time and the run folder's size of the headline scenario with those of another checkout.

    .venv/bin/python -m benchmarks.cpu_against OTHER_CHECKOUT [--runs 5] [--driver virtual]

The two checkouts take turns. The CPU time is that of the whole host, because the guests are not children of pytest. So
the host must be idle otherwise.
"""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.headline import ROOT, SCENARIO


def busy_s(cpu: int | None = None) -> float:
    """Return the seconds for which ``cpu``, or all CPUs, have worked: user, nice and system time (proc_stat(5))."""
    words = Path("/proc/stat").read_text().split()
    start = words.index("cpu" if cpu is None else f"cpu{cpu}") + 1
    return sum(map(int, words[start : start + 3])) / os.sysconf("SC_CLK_TCK")


def measure(checkout: Path, driver: str, seed: int) -> tuple[float, float]:
    """Run the scenario from ``checkout``. Return the CPU seconds, and the size of the run folder in MB."""
    with tempfile.TemporaryDirectory() as scratch:
        options = f"--driver={driver}", f"--fenceline-seed={seed}", f"--runs-dir={scratch}/runs"
        before_s = busy_s()
        subprocess.run(
            [sys.executable, "-m", "pytest", *SCENARIO["uml"], *options],
            cwd=checkout,
            env=os.environ | {"PYTHONPATH": str(checkout / "harness")},
            capture_output=True,
            check=True,
        )
        return busy_s() - before_s, sum(path.stat().st_size for path in Path(scratch).glob("runs/**/*.*")) / 1e6


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", type=Path, metavar="OTHER_CHECKOUT")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--driver", choices=("virtual", "uml"), default="virtual")
    options = parser.parse_args()
    figures: dict[Path, list[tuple[float, float]]] = {options.other.absolute(): [], ROOT: []}
    for seed in range(1, options.runs + 1):
        for checkout, runs in figures.items():
            runs.append(measure(checkout, options.driver, seed))
            print(f"{checkout}, seed {seed}: {runs[-1][0]:.1f} s of CPU, {runs[-1][1]:.2f} MB", flush=True)
    (other_s, other_mb), (own_s, own_mb) = (map(statistics.mean, zip(*runs, strict=True)) for runs in figures.values())
    print(f"this checkout: {100 * (own_s / other_s - 1):+.1f} % CPU, {own_mb - other_mb:+.2f} MB (means)")


if __name__ == "__main__":
    main()
