"""What nights hit on real clusters, beside each other: does guidance lead to what blind drawing does not?

    .venv/bin/python -m benchmarks.chaos_nights blind=NIGHT/reports/history.sqlite guided=OTHER/reports/history.sqlite

Each is the history of one project in which one night was played: the same plan but for ``guided``. Counted are
different (state, fault, role) as the clusters' logs told them, those that were hit while a fail-over went on or
something was missing, pairs of faults in force together, and courses; after as many episodes of each night, so that
the longer one has no advantage.
"""

from __future__ import annotations

import argparse
import sqlite3
import sys
from collections.abc import Callable
from pathlib import Path

from fenceline.chaos.states import State

#: (episode, state, fault, role, what was in force)
Hit = tuple[int, str, str, str, str]
_HITS = """SELECT number, state, fault, role, beside FROM chaos_injection JOIN
           (SELECT id, row_number() OVER (ORDER BY id) AS number FROM chaos_episode) ON episode = id"""
_COURSES = "SELECT row_number() OVER (ORDER BY id), course FROM chaos_episode"


def _pairs(hit: Hit) -> set[tuple[str, str]]:
    return {tuple(sorted((hit[2], other))) for other in hit[4].split("+") if other}


COUNTED: dict[str, Callable[[Hit], set]] = {
    "state, fault and role": lambda hit: {hit[1:4]},
    "the same, not at rest": lambda hit: {hit[1:4]} if hit[1] != State.STEADY else set(),
    "pairs of faults": _pairs,
}


def main() -> int:
    """Prints the table; exit status 2 where a history can't be read."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("nights", nargs="+", metavar="NAME=HISTORY", help="the histories that are compared")
    nights: dict[str, tuple[list[Hit], list[tuple[int, str]]]] = {}
    for told in parser.parse_args().campaign_count:
        name, _, path = told.partition("=")
        try:
            with sqlite3.connect(f"file:{Path(path)}?mode=ro", uri=True) as db:
                nights[name] = list(db.execute(_HITS)), list(db.execute(_COURSES))
        except sqlite3.Error as error:
            print(f"{path}: no history of chaos: {error}", file=sys.stderr)
            return 2
    least = min(len(courses) for _, courses in nights.values())
    after = sorted({max(1, least * part // 4) for part in range(1, 5)})
    print(f"| different ones after episodes | {' | '.join(map(str, after))} |\n|---|{'---|' * len(after)}")
    for what, kinds in COUNTED.items():
        for name, (hits, _) in nights.items():
            found = (len(set().union(*(kinds(hit) for hit in hits if hit[0] <= number))) for number in after)
            print(f"| {what}: {name} | {' | '.join(map(str, found))} |")
    for name, (_, courses) in nights.items():
        found = (len({course for one, course in courses if one <= number}) for number in after)
        print(f"| courses: {name} | {' | '.join(map(str, found))} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
