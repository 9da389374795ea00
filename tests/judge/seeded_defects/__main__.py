"""Seed violations into saved passing runs, and print the judge's verdicts.

Usage: ``python -m tests.judge.seeded_defects RUNS... [--seed N] [--draws N] [--only INVARIANT]``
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
from fenceline.judge import History, check, judge, load_run
from fenceline.judge.check_results import Tally
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from tests.judge.seeded_defects import DEFECTS, HARMLESS, Defect, LogSpan, stretched, thinned

#: The seconds that are added before the first fault and at the end, to make room for slow violations.
BEFORE_S, AFTER_S = 60.0, 120.0


@dataclass(frozen=True)
class Trial:
    """The ``verdict`` of the targeted invariant (the worst, if there are several), and that of the run."""

    defect: Defect
    span: LogSpan
    events: list[Event]
    verdict: Verdict
    run_verdict: Verdict

    @property
    def is_missed(self) -> bool:
        """Whether the judge claims that the invariant holds."""
        return self.verdict is Verdict.PASS


def load_passing_run(events: list[Event], topology: Topology) -> LogSpan | None:
    """Load a saved run, thinned and extended in time. Return None if it did not pass."""
    if not judge(events, topology).is_clean:
        return None
    # Do not extend the time in which one service was ready and another had not answered yet.
    for shortened in (extend_log(events, topology), thinned(events)):
        judgement = judge(shortened, topology)
        if judgement.is_clean:
            return LogSpan(tuple(shortened), topology)
    raise AssertionError(f"without its repeated events the run is {judgement.verdict}: {judgement.reason}")


def extend_log(events: list[Event], topology: Topology) -> list[Event]:
    """Return ``events`` without repetitions, and with more time before the first fault and at the end."""
    shortened = thinned(events)
    if any(service.active == "all" for service in topology.services.values()):
        return shortened  # only writes count there
    return stretched(stretched(shortened, "recovery", AFTER_S), "ready", BEFORE_S)


def choose_span(span: LogSpan, defect: Defect, random: Random) -> LogSpan:
    """Choose a random span for ``defect``: short or long, and before, during or after a fault, or at the end."""
    history = span.history
    ready_ns = history.ready_ns
    boundaries = sorted(
        {
            ready_ns,
            history.end_ns,
            *(
                event.t_ns
                for event in history.events_of(
                    "fault.begin", "fault.healed", "healing", "recovery", "power.off", "power.on"
                )
                if event.t_ns > ready_ns
            ),
        }
    )
    phase = random.randrange(len(boundaries) - 1) if len(boundaries) > 1 else 0
    begin_ns = random.randint(boundaries[phase], boundaries[min(phase + 1, len(boundaries) - 1)])
    seconds = defect.min_s * (defect.max_s / defect.min_s) ** random.random()
    end_ns = begin_ns + round(seconds * SECOND)
    is_open = end_ns > history.end_ns or (random.random() < 0.2 and history.end_ns - begin_ns > defect.min_s * SECOND)
    return span.with_span(begin_ns, None if is_open else end_ns, random)


def judge_defect(span: LogSpan, defect: Defect, random: Random, draws: int) -> Iterator[Trial]:
    """Judge ``defect`` at up to ``draws`` different times of ``span``."""
    for _ in range(draws):
        for _ in range(8):  # the defect does not fit most spans
            chosen = choose_span(span, defect, random)
            is_long = chosen.until_ns - chosen.begin_ns >= defect.min_s * SECOND
            events = defect.make(chosen) if is_long else None
            if events:
                history = History(events, span.topology)
                verdict = max((check(name, history).verdict for name in defect.invariants), key=Tally.SEVERITY.index)
                run_verdict = judge(events, span.topology).verdict if verdict is Verdict.PASS else verdict
                yield Trial(defect, chosen, events, verdict, run_verdict)
                break


def main() -> int:
    """Print how often each defect was caught. Return 1 if one was missed, or caught only by another invariant."""
    parser = argparse.ArgumentParser(prog="python -m tests.judge.seeded_defects", description=__doc__)
    parser.add_argument("runs", nargs="+", type=Path, help="folders of saved runs, or run folders")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--draws", type=int, default=2, help="how often each defect is seeded into each run")
    parser.add_argument("--only", default="", help="a part of an invariant's or a defect's name")
    args = parser.parse_args()
    folders = [
        path for base in args.runs for path in ([base] if (base / "events.jsonl").exists() else sorted(base.iterdir()))
    ]
    counts: dict[str, Counter] = defaultdict(Counter)
    runs = 0
    for folder in folders:
        try:
            span = load_passing_run(*load_run(folder))
        except (OSError, ValueError) as error:
            print(f"{folder.name}: left out: {error}", file=sys.stderr)
            continue
        except AssertionError as error:
            print(f"{folder.name}: left out: {error}", file=sys.stderr)
            continue
        if span is None:
            continue
        runs += 1
        for change in HARMLESS if not args.only else ():
            judgement = judge(
                change(span.with_span(span.begin_ns, None, Random(f"{args.seed} {folder.name}"))), span.topology
            )
            if not judgement.is_clean:
                print(
                    f"false alarm: {change.__name__}: {folder.name}: {judgement.verdict}: {judgement.reason}",
                    flush=True,
                )
        for defect in DEFECTS:
            if args.only not in f"{defect.invariants[0]}: {defect.name}":
                continue
            for trial in judge_defect(span, defect, Random(f"{args.seed} {folder.name} {defect.name}"), args.draws):
                kind = "missed" if trial.run_verdict is Verdict.PASS else "elsewhere" if trial.is_missed else "caught"
                counts[defect.name][kind] += 1
                if trial.is_missed:
                    begin, end = (
                        (ns - span.history.start_ns) / SECOND for ns in (trial.span.begin_ns, trial.span.until_ns)
                    )
                    print(
                        f"{kind}: {defect.invariants[0]}: {defect.name}: {folder.name} {begin:.3f} to {end:.3f} s",
                        flush=True,
                    )
    print(f"\n{runs} runs, {sum(sum(tally.values()) for tally in counts.values())} seeded defects\n")
    print(f"{'invariant':<30} {'defect':<42} caught  elsewhere  missed")
    for defect in DEFECTS:
        count = counts[defect.name]
        print(
            f"{defect.invariants[0]:<30} {defect.name:<42} {count['caught']:>6}  {count['elsewhere']:>9}  "
            f"{count['missed']:>6}"
        )
    return 1 if any(count["missed"] or count["elsewhere"] for count in counts.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
