"""Keys, passwords and ids: all that is made of one secret. The secret is the host's chance, or, in a world with a seed,
of that (``Clock.random_bytes``)."""

from __future__ import annotations

from hashlib import shake_256


def derived(secret: str | bytes, what: str, size: int) -> bytes:
    """``size`` bytes for ``what``: the same for the same secret, and to whoever does not know it, as good as drawn.
    FIPS 202, SHAKE256."""
    own = secret.encode() if isinstance(secret, str) else secret
    return shake_256(len(own).to_bytes(4, "big") + own + what.encode()).digest(size)
