"""Tell what steps are read as: ``python -m tests.scenario.grammar.readings TOPOLOGY FILE``."""

from __future__ import annotations

import functools
import sys
from pathlib import Path

from fenceline.model.load import load_topology
from fenceline.scenario.feature_checks import step_definitions
from fenceline.scenario.grammar.reader import Reading, StepReader, UnreadableStep
from fenceline.scenario.grammar.tokens import Names


@functools.cache
def reader(topology: str = "ledger-drbd") -> StepReader:
    """Return a reader of the shipped steps."""
    shipped = [each for each in step_definitions() if each.step_func.__module__.startswith("fenceline.steps.")]
    return StepReader(shipped, lambda: Names.of(load_topology(topology)))


def read(step: str, topology: str = "ledger-drbd") -> Reading | None:
    """Return the reading of a ``step`` with its keyword, or None if it is refused."""
    keyword, _, text = step.partition(" ")
    readings = reader(topology)._readings(keyword.lower(), text)
    return readings[0] if len(readings) == 1 else None


def outcome(step: str, topology: str = "ledger-drbd") -> list[str]:
    """Return ["= STANDARD TEXT"], or else "? HINT" for each hint."""
    keyword, _, text = step.partition(" ")
    try:
        return [f"= {reader(topology).read(keyword.lower(), text)}"]
    except UnreadableStep as error:
        return [f"? {line.strip().removeprefix('nearest: ')}" for line in error.message.splitlines()[1:]]


if __name__ == "__main__":
    kind = "Given"
    for line in map(str.strip, Path(sys.argv[2]).read_text().splitlines()):
        first, _, rest = line.partition(" ")
        if first in ("Given", "When", "Then", "And", "But"):
            kind = kind if first in ("And", "But") else first
            print(line, *outcome(f"{kind} {rest}", sys.argv[1]), sep="\n    ")
