"""The Debian releases that a guest may use.

This is a separate module so that pytest's options can import it without loading the rest of the model.
"""

from __future__ import annotations

from typing import Literal

Release = Literal["bookworm", "trixie", "sid"]
