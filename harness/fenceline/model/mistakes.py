"""Common misconfigurations, which a topology is refused for unless it lists them under ``mistakes``.

A listed mistake is a seeded defect. It earns no exemption: the run is judged by the same invariants.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable


class Mistake(str):
    """A validation message for a problem that a topology may accept by listing ``name`` under ``mistakes``."""

    name: str

    def __new__(cls, name: str, problem: str) -> Mistake:
        mistake = super().__new__(cls, problem)
        mistake.name = name
        return mistake


def remaining_problems(problems: Iterable[str], seeded: Collection[str]) -> list[str]:
    """Return the ``problems`` that remain after the ``seeded`` mistakes are accepted.

    A listed mistake that the topology does not have is a problem too, because the scenario would test nothing.
    """
    remaining, seen = [], set()
    for problem in problems:
        if not isinstance(problem, Mistake):
            remaining.append(problem)
        elif problem.name in seeded:
            seen.add(problem.name)
        else:
            remaining.append(f"{problem}; to seed this defect on purpose, set mistakes: [{problem.name}]")
    return remaining + [
        f"mistakes: {name}: this topology does not have that mistake" for name in seeded if name not in seen
    ]
