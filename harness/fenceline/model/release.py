"""Debian's releases that a guest may have. (In a module of its own: pytest's options ask for it before anything else of
ours is needed.)"""

from __future__ import annotations

from typing import Literal

Release = Literal["bookworm", "trixie", "sid"]
