"""Identifies this installation, so that a run can refuse workers that have other code or another guest image."""

from __future__ import annotations

from fenceline.core.code_hash import code_key
from fenceline.machines.image.guest_image import recipe_key


def identity() -> dict[str, str]:
    """Return the hashes of Fenceline's code and of the guest image's recipe, by name."""
    return {"code": code_key(), "guest image": recipe_key()}
