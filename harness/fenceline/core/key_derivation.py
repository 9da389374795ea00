"""Derive keys, passwords and ids from one secret.

The secret comes from ``Clock.random_bytes``: the host's random source, or the seed of a simulation.
"""

from __future__ import annotations

from hashlib import shake_256


def derive_bytes(secret: str | bytes, label: str, size: int) -> bytes:
    """Return ``size`` bytes for ``label``, derived from ``secret`` with SHAKE256 (FIPS 202).

    The result is deterministic, and looks random to anyone who does not know the secret.
    """
    secret_bytes = secret.encode() if isinstance(secret, str) else secret
    return shake_256(len(secret_bytes).to_bytes(4, "big") + secret_bytes + label.encode()).digest(size)
