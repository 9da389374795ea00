"""Paths through an unvalidated topology, such as ``services.web.group.2.monitor``, and overrides of its values."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any


def merged(base: dict[str, Any], patch: dict[str, Any]) -> dict[str, Any]:
    """Return the topology ``base`` with ``patch`` merged over it. An empty mapping clears the value in ``base``."""
    result = dict(base)
    for key, value in patch.items():
        are_mappings = value and isinstance(value, dict) and isinstance(result.get(key), dict)
        result[key] = merged(result[key], value) if are_mappings else value
    return result


def leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield (path, value) for each setting at or below ``value``."""
    if not (value and isinstance(value, dict | list)):
        yield path, value
        return
    for key, item in value.items() if isinstance(value, dict) else enumerate(value):
        yield from leaves(item, f"{path}.{key}" if path else str(key))


def override(current: Any, path: str, value: Any) -> Any:
    """Return the override that sets ``path`` below ``current``. An override replaces a list, and so repeats it.

    Raises:
        ValueError: If the path leads through a list item that is missing.
    """
    keys = [key for key in current if f"{path}.".startswith(f"{key}.")] if isinstance(current, dict) else []
    key = max(map(str, keys), key=len, default=path if path.startswith("/") else path.partition(".")[0])
    rest = path[len(key) + 1 :]
    if not isinstance(current, list):
        below = current.get(key) if isinstance(current, dict) else None
        return {key: override(below, rest, value) if rest else value}
    if not key.isdecimal() or int(key) >= len(current):
        raise ValueError(f"{key!r} is no item of a list of {len(current)}: give a number, counted from 0")
    item = current[int(key)]
    new = merged(item, override(item, rest, value)) if rest and isinstance(item, dict) else value
    return [new if index == int(key) else other for index, other in enumerate(current)]
