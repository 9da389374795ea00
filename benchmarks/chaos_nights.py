"""Compare the coverage of chaos campaigns on real clusters, such as a guided and an unguided one.

    .venv/bin/python -m benchmarks.chaos_nights blind=ONE/reports/history.sqlite guided=OTHER/reports/history.sqlite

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

#: (episode, state, fault, role, other active faults)
Hit = tuple[int, str, str, str, str]
_HITS = """SELECT number, state, fault, role, beside FROM chaos_injection JOIN
           (SELECT id, row_number() OVER (ORDER BY id) AS number FROM chaos_episode) ON episode = id"""
_STATE_SEQUENCES = "SELECT row_number() OVER (ORDER BY id), course FROM chaos_episode"


def _pairs(hit: Hit) -> set[tuple[str, str]]:
    return {tuple(sorted((hit[2], other))) for other in hit[4].split("+") if other}


COUNTED: dict[str, Callable[[Hit], set]] = {
    "state, fault and role": lambda hit: {hit[1:4]},
    "those outside the steady state": lambda hit: {hit[1:4]} if hit[1] != State.STEADY else set(),
    "pairs of faults": _pairs,
}


def main() -> int:
    """Print the table. The exit status is 2 if a history cannot be read."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("histories", nargs="+", metavar="NAME=HISTORY", help="the histories to compare")
    campaigns: dict[str, tuple[list[Hit], list[tuple[int, str]]]] = {}
    for argument in parser.parse_args().histories:
        name, _, path = argument.partition("=")
        try:
            with sqlite3.connect(f"file:{Path(path)}?mode=ro", uri=True) as db:
                campaigns[name] = list(db.execute(_HITS)), list(db.execute(_STATE_SEQUENCES))
        except sqlite3.Error as error:
            print(f"{path}: cannot read the chaos history: {error}", file=sys.stderr)
            return 2
    shortest = min(len(sequences) for _, sequences in campaigns.values())
    checkpoints = sorted({max(1, shortest * quarter // 4) for quarter in range(1, 5)})
    print(f"| distinct after episodes | {' | '.join(map(str, checkpoints))} |\n|---|{'---|' * len(checkpoints)}")
    for label, keys_of in COUNTED.items():
        for name, (hits, _) in campaigns.items():
            counts = (len(set().union(*(keys_of(hit) for hit in hits if hit[0] <= number))) for number in checkpoints)
            print(f"| {label}: {name} | {' | '.join(map(str, counts))} |")
    for name, (_, sequences) in campaigns.items():
        counts = (len({sequence for episode, sequence in sequences if episode <= number}) for number in checkpoints)
        print(f"| state sequences: {name} | {' | '.join(map(str, counts))} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
