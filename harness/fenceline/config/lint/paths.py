"""Comparison of file system paths."""

from __future__ import annotations


def is_under(path: str, directory: str) -> bool:
    """Return whether ``path`` is ``directory`` or is inside it."""
    return f"{path.rstrip('/')}/".startswith(f"{directory.rstrip('/')}/")
