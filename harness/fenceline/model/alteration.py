"""Changes of a user's configuration that could hide a mistake in it, and the runs that depend on them."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from fenceline.model.strict import Name, SingleLine, Strict

Circumstance = Literal["always", "member-loss", "rejoin", "fencing", "replica-loss", "storage-loss"]


class Alteration(Strict):
    """A change of your configuration that could hide a mistake in it. A run that depends on it does not pass."""

    change: SingleLine
    matters: tuple[Circumstance, ...] = Field(
        (),
        exclude_if=lambda entries: not entries,
        description=(
            "when a run depends on it. member-loss: a member stops, or the others lose it; rejoin: the scenario brings "
            "a lost member back; fencing: a member is to be fenced; replica-loss: a DRBD replica loses its peer or its "
            "disk; storage-loss: a fault blocks the shared storage"
        ),
    )
    faults: tuple[Name, ...] = Field(
        (), exclude_if=lambda entries: not entries, description="a run with one of these faults depends on it too"
    )
