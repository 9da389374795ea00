"""One scenario of a generated suite."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Scenario:
    """A generated scenario. ``key`` identifies its kind; ``given`` and ``steps`` follow the Given that all share."""

    key: str
    title: str
    steps: tuple[str, ...]
    given: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()
    service: str = ""
    comments: tuple[str, ...] = ()
