"""Detection of names that differ by one typing error."""

from __future__ import annotations

import re
from collections.abc import Collection


def _is_typo(name: str, other: str) -> bool:
    """Return whether the names differ only in case, by one extra, missing or wrong letter, or by transposed letters."""
    if name.lower() == other.lower():
        return True
    if re.search("[A-Za-z]", name) and re.sub(r"\D", "", name) != re.sub(r"\D", "", other):
        return False  # web-1 is not a typo of web-2. But in an IP address, a wrong digit is a typo.
    prefix, suffix, shorter = 0, 0, min(len(name), len(other))
    while prefix < shorter and name[prefix] == other[prefix]:
        prefix += 1
    while suffix < shorter - prefix and name[-1 - suffix] == other[-1 - suffix]:
        suffix += 1
    name_middle, other_middle = name[prefix : len(name) - suffix], other[prefix : len(other) - suffix]
    return (len(name_middle) <= 1 and len(other_middle) <= 1) or sorted(name_middle) == sorted(other_middle)


def intended_name(name: str, known: Collection[str]) -> str:
    """Return the name in ``known`` of which ``name`` is a typo, or "" if there is none or ``name`` itself is known."""
    candidates = [
        candidate
        for candidate in sorted(known)
        if _is_typo(name, candidate) and (len(name) > 3 or sorted(name) == sorted(candidate))
    ]
    if not candidates or name in known:
        return ""
    # web-c could be a typo of either web-a or web-b.
    is_ambiguous = any(len(other) == len(candidates[0]) for other in candidates[1:])
    return "" if is_ambiguous else candidates[0]
