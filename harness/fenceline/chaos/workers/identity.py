"""Identifies this installation, so that workers with other code or another guest image can be refused.

A worker is another process or host to which episodes and scenarios are sent to run.
"""

from __future__ import annotations

from fenceline.core.code_hash import code_key
from fenceline.machines.image.guest_image import recipe_key


def identity() -> dict[str, str]:
    """Return the hashes of Fenceline's code and of the guest image's recipe, by name."""
    return {"code": code_key(), "guest image": recipe_key()}
