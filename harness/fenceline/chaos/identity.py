"""What this installation runs: by which two hosts of a fleet see whether they play the same game."""

from __future__ import annotations

from fenceline.core.code_hash import code_key
from fenceline.machines.image import recipe_key


def identity() -> dict[str, str]:
    """What this host runs, as a campaign compares it with its workers."""
    return {"code": code_key(), "guest image": recipe_key()}
