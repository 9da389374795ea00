"""Seed violations into saved passing runs, and print the judge's verdicts.

Usage: ``python -m tests.judge.planted RUNS... [--seed N] [--draws N] [--only INVARIANT]``
"""

from __future__ import annotations

import argparse
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random

from fenceline.core.clock import SECOND
from fenceline.judge import build_history, check, judge, load_run
from fenceline.judge.check_results import Tally
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from tests.judge.planted import HARMLESS, PLANTS, Plant, Scene, stretched, thinned

#: The seconds that are added before the first fault and at the end, to make room for slow violations.
BEFORE_S, AFTER_S = 60.0, 120.0


@dataclass(frozen=True)
class Answer:
    """The ``verdict`` of the targeted invariant (the worst, if there are several), and that of the run."""

    plant: Plant
    context: Scene
    events: list[Event]
    verdict: Verdict
    whole: Verdict

    @property
    def is_missed(self) -> bool:
        """Whether the judge claims that the invariant holds."""
        return self.verdict is Verdict.PASS


def load_passing_run(events: list[Event], topology: Topology) -> Scene | None:
    """Load a saved run, thinned and extended in time. Return None if it did not pass."""
    if not judge(events, topology).is_clean:
        return None
    # Do not extend the time in which one service was ready and another had not answered yet.
    for short in (extend_log(events, topology), thinned(events)):
        judgement = judge(short, topology)
        if judgement.is_clean:
            return Scene(tuple(short), topology)
    raise AssertionError(f"without what tells nothing it is {judgement.verdict}: {judgement.reason}")


def extend_log(events: list[Event], topology: Topology) -> list[Event]:
    """Return ``events`` without repetitions, and with more time before the first fault and at the end."""
    short = thinned(events)
    if any(service.active == "all" for service in topology.services.values()):
        return short  # only writes count there
    return stretched(stretched(short, "whole", AFTER_S), "ready", BEFORE_S)


def choose_span(scene: Scene, plant: Plant, random: Random) -> Scene:
    """Choose a random span for ``plant``: short or long, and before, during or after a fault, or at the end."""
    history = scene.history
    ready_ns = history.ready_ns() or history.start_ns
    marks = sorted(
        {
            ready_ns,
            history.end_ns,
            *(
                event.t_ns
                for event in history.events_of(
                    "fault.begin", "fault.healed", "healing", "whole", "power.off", "power.on"
                )
                if event.t_ns > ready_ns
            ),
        }
    )
    phase = random.randrange(len(marks) - 1) if len(marks) > 1 else 0
    begin_ns = random.randint(marks[phase], marks[min(phase + 1, len(marks) - 1)])
    seconds = plant.least_s * (plant.most_s / plant.least_s) ** random.random()
    end_ns = begin_ns + round(seconds * SECOND)
    is_open = end_ns > history.end_ns or (random.random() < 0.2 and history.end_ns - begin_ns > plant.least_s * SECOND)
    return scene.at(begin_ns, None if is_open else end_ns, random)


def judge_defect(scene: Scene, plant: Plant, random: Random, draws: int) -> Iterator[Answer]:
    """Judge ``plant`` at up to ``draws`` different times of ``scene``."""
    for _ in range(draws):
        for _ in range(8):  # the defect does not fit most spans
            then = choose_span(scene, plant, random)
            is_long = then.until_ns - then.begin_ns >= plant.least_s * SECOND
            events = plant.make(then) if is_long else None
            if events:
                history = build_history(events, scene.topology)
                verdict = max((check(name, history).verdict for name in plant.invariants), key=Tally.SEVERITY.index)
                run_verdict = judge(events, scene.topology).verdict if verdict is Verdict.PASS else verdict
                yield Answer(plant, then, events, verdict, run_verdict)
                break


def main() -> int:
    """Print the table. Return 1 if a violation was missed."""
    parser = argparse.ArgumentParser(prog="python -m tests.judge.planted", description=__doc__)
    parser.add_argument("runs", nargs="+", type=Path, help="folders of saved runs, or run folders")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--draws", type=int, default=2, help="times of each run for each plant")
    parser.add_argument("--only", default="", help="a part of the promise's or the plant's name")
    args = parser.parse_args()
    folders = [
        path for base in args.runs for path in ([base] if (base / "events.jsonl").exists() else sorted(base.iterdir()))
    ]
    counts: dict[str, Counter] = defaultdict(Counter)
    runs = 0
    for folder in folders:
        try:
            scene = load_passing_run(*load_run(folder))
        except (OSError, ValueError) as error:
            print(f"{folder.name}: left out: {error}", file=sys.stderr)
            continue
        except AssertionError as error:
            print(f"{folder.name}: left out: {error}", file=sys.stderr)
            continue
        if scene is None:
            continue
        runs += 1
        for change in HARMLESS if not args.only else ():
            judgement = judge(
                change(scene.at(scene.begin_ns, None, Random(f"{args.seed} {folder.name}"))), scene.topology
            )
            if not judgement.is_clean:
                print(
                    f"false alarm: {change.__name__}: {folder.name}: {judgement.verdict}: {judgement.reason}",
                    flush=True,
                )
        for defect in PLANTS:
            if args.only not in f"{defect.invariants[0]}: {defect.name}":
                continue
            for answer in judge_defect(scene, defect, Random(f"{args.seed} {folder.name} {defect.name}"), args.draws):
                kind = "missed" if answer.whole is Verdict.PASS else "elsewhere" if answer.is_missed else "caught"
                counts[defect.name][kind] += 1
                if answer.is_missed:
                    begin, end = (
                        (ns - scene.history.start_ns) / SECOND
                        for ns in (answer.context.begin_ns, answer.context.until_ns)
                    )
                    print(
                        f"{kind}: {defect.invariants[0]}: {defect.name}: {folder.name} {begin:.3f} to {end:.3f} s",
                        flush=True,
                    )
    print(f"\n{runs} runs, {sum(sum(tally.values()) for tally in counts.values())} plants\n")
    print(f"{'promise':<30} {'plant':<42} caught  elsewhere  missed")
    for defect in PLANTS:
        count = counts[defect.name]
        print(
            f"{defect.invariants[0]:<30} {defect.name:<42} {count['caught']:>6}  {count['elsewhere']:>9}  "
            f"{count['missed']:>6}"
        )
    return 1 if any(count["missed"] or count["elsewhere"] for count in counts.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
