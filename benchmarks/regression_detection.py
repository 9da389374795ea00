"""How often the trend finds a 20 % step within three nights, and how often it flags a history without one.

Histories are drawn from the real runs in ``downtime_samples.json``, and from synthetic noise that shows the limits.
``--record RUNS`` replaces that file with the runs of ``pytest --fenceline-repeat N --fenceline-runs-dir RUNS``.

The step follows 11 nights. False flags are counted in each of the nights 2 to 30 of a history without a step, in
which a package is updated every week.
"""

from __future__ import annotations

import argparse
import json
import random
from collections.abc import Callable, Container, Iterator, Sequence
from itertools import product
from pathlib import Path
from statistics import fmean, stdev

from fenceline.report import history
from fenceline.report.builds import Build, Point
from fenceline.report.changes import Change
from fenceline.report.regression import find_regression
from fenceline.report.stats import Duration

SAMPLES = Path(__file__).with_name("downtime_samples.json")
STEP, NIGHTS_BEFORE, QUIET_NIGHTS = 1.2, 11, 30
_SERIES, _UPDATE = history.Series("", "", ""), (Change("software", "pacemaker", "1", "2"),)
#: Gives (downtime, error bound) in seconds for a number of runs in one night.
Noise = Callable[[random.Random, int], list[tuple[float, float]]]


def noises() -> Iterator[tuple[str, Noise]]:
    """Yield the measured and the synthetic kinds of noise, with their names."""
    for name, samples in json.loads(SAMPLES.read_text()).items():
        seconds = [sample[0] for sample in samples]
        spread = f"{len(seconds)} runs, {fmean(seconds):.2f} s ± {100 * stdev(seconds) / fmean(seconds):.1f} %"
        yield f"{name}: {spread}", lambda rng, count, samples=samples: rng.choices(samples, k=count)
    for percent in (5, 10):
        yield (
            f"Synthetic: normal, ± {percent} %",
            lambda rng, count, percent=percent: [(rng.gauss(10, percent / 10), 0.02) for _ in range(count)],
        )
    yield "Synthetic: ± 5 % between nights", lambda rng, count: [(rng.gauss(10, 0.5), 0.02)] * count
    yield (
        "Synthetic: one run in ten takes 40 % longer",
        lambda rng, count: [(rng.gauss(14 if rng.random() < 0.1 else 10, 0.1), 0.02) for _ in range(count)],
    )


def simulate(
    noise: Noise, rng: random.Random, day: Sequence[int], factors: list[float], changed: Container[int]
) -> list[Point]:
    """Return a day for each of ``factors``, whose builds have the numbers of runs in ``day``. The last is the night.

    The days in ``changed``, counted from 0, begin with a recorded change.
    """
    points = []
    for (night, factor), (build, repeats) in product(enumerate(factors), enumerate(day)):
        runs = tuple(
            history.Figures(
                _SERIES, "", "", "PASS", "", factor * seconds, error_s, (), "", {}, Duration(factor * seconds)
            )
            for seconds, error_s in noise(rng, repeats)
        )
        points.append(Point(Build(f"{night:03d}-{build}", ""), runs, _UPDATE if night in changed and not build else ()))
    return points


def rates(noise: Noise, day: Sequence[int], trials: int, seed: int) -> list[float]:
    """Return the shares of: steps found with a recorded change and without, flagged nights, flagged histories."""
    rng, shares = random.Random(seed), []
    for changed in ({NIGHTS_BEFORE}, set()):
        histories = (simulate(noise, rng, day, [1.0] * NIGHTS_BEFORE + [STEP] * 3, changed) for _ in range(trials))
        shares.append(fmean(any(_flags(points, NIGHTS_BEFORE, len(day))) for points in histories))
    quiet = (simulate(noise, rng, day, [1.0] * QUIET_NIGHTS, range(7, QUIET_NIGHTS, 7)) for _ in range(trials))
    flags = [list(_flags(points, 1, len(day))) for points in quiet]
    return [*shares, fmean(map(fmean, flags)), fmean(map(any, flags))]


def _flags(points: list[Point], first: int, builds_a_day: int) -> Iterator[bool]:
    ends = range((first + 1) * builds_a_day, len(points) + 1, builds_a_day)
    return (find_regression(points[:end]) is not None for end in ends)


def record(folder: Path) -> None:
    """Save the downtimes of the runs in ``folder``, one line for each scenario."""
    lines = []
    for series, runs in history.by_series(history.load(folder)).items():
        samples = [[round(run.downtime_s, 3), round(run.plus_minus, 3)] for run in runs if run.failover]
        lines.append(f"{json.dumps(str(series))}: {samples}")
    SAMPLES.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trials", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--record", type=Path, metavar="RUNS")
    args = parser.parse_args()
    if args.record:
        record(args.record)
        return
    print("| Noise | Runs a night | Found, with a recorded change | Found, without | False flags | Months with one |")
    print("|---|---|---|---|---|---|")
    for name, noise in noises():
        for day in ([1], [12]) if name.startswith("Synthetic") else ([1], [5], [12], [1, 1, 1, 12]):
            cells = (f"{100 * share:.1f} %" for share in rates(noise, day, args.trials, args.seed))
            runs = f"{day[-1]}, after {len(day) - 1} pushes" if day[1:] else day[-1]
            print(f"| {name if day == [1] else ''} | {runs} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
