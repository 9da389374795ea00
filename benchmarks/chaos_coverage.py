"""Compare the coverage of chaos campaigns on real clusters, such as a guided and an unguided one.

    .venv/bin/python -m benchmarks.chaos_coverage blind=ONE/reports/history.sqlite guided=OTHER/reports/history.sqlite

Each history must hold one campaign, and the plans should differ only in ``guided``. The table counts distinct (state,
fault, role) combinations, those outside the steady state, pairs of faults that were active together, and state
sequences. Campaigns are compared after equal numbers of episodes.
"""

from __future__ import annotations

import argparse
import sqlite3
import sys
from collections.abc import Callable
from pathlib import Path

from fenceline.chaos.states import State

#: (episode, state, fault, role, other active faults joined by "+")
Injection = tuple[int, str, str, str, str]
_INJECTIONS = """SELECT number, state, fault, role, beside FROM chaos_injection JOIN
           (SELECT id, row_number() OVER (ORDER BY id) AS number FROM chaos_episode) ON episode = id"""
#: The column "course" has an episode's sequence of cluster states.
_STATE_SEQUENCES = "SELECT row_number() OVER (ORDER BY id), course FROM chaos_episode"


def _fault_pairs(injection: Injection) -> set[tuple[str, str]]:
    _, _, fault, _, other_faults = injection
    return {tuple(sorted((fault, other))) for other in other_faults.split("+") if other}


COUNTED: dict[str, Callable[[Injection], set]] = {
    "state, fault and role": lambda injection: {injection[1:4]},
    "those outside the steady state": lambda injection: {injection[1:4]} if injection[1] != State.STEADY else set(),
    "pairs of faults": _fault_pairs,
}


def main() -> int:
    """Print the table. The exit status is 2 if a history cannot be read."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("histories", nargs="+", metavar="NAME=HISTORY", help="the histories to compare")
    campaigns: dict[str, tuple[list[Injection], list[tuple[int, str]]]] = {}
    for argument in parser.parse_args().histories:
        name, _, path = argument.partition("=")
        try:
            with sqlite3.connect(f"file:{Path(path)}?mode=ro", uri=True) as db:
                campaigns[name] = list(db.execute(_INJECTIONS)), list(db.execute(_STATE_SEQUENCES))
        except sqlite3.Error as error:
            print(f"{path}: cannot read the chaos history: {error}", file=sys.stderr)
            return 2
    shortest = min(len(sequences) for _, sequences in campaigns.values())
    checkpoints = sorted({max(1, shortest * quarter // 4) for quarter in range(1, 5)})
    print(f"| distinct after episodes | {' | '.join(map(str, checkpoints))} |\n|---|{'---|' * len(checkpoints)}")
    for label, keys_of in COUNTED.items():
        for name, (injections, _) in campaigns.items():
            counts = (
                len(set().union(*(keys_of(injection) for injection in injections if injection[0] <= number)))
                for number in checkpoints
            )
            print(f"| {label}: {name} | {' | '.join(map(str, counts))} |")
    for name, (_, sequences) in campaigns.items():
        counts = (len({sequence for episode, sequence in sequences if episode <= number}) for number in checkpoints)
        print(f"| state sequences: {name} | {' | '.join(map(str, counts))} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
