"""The base class of effects on attached nodes."""

from __future__ import annotations

import zlib


def key_of(subject: object) -> str:
    """Return the name of the scripts and rules of ``subject``. With a suffix, it fits into iptables' 28 characters."""
    return f"fenceline_{zlib.crc32(repr(subject).encode()):08x}"


class NodeEffect:
    """An ``Effect`` that hands the agents its undo scripts before it changes anything."""

    def refusal(self) -> str | None:
        """Return why it is impossible or unsafe in this cluster, or None."""
        return None
