"""Names that are spelt nearly the same."""

from __future__ import annotations

import re
from collections.abc import Collection


def _is_typo(name: str, other: str) -> bool:
    """Whether one is the other with a letter too many, missing or wrong, with two exchanged, or in another case."""
    if name.lower() == other.lower():
        return True
    if re.search("[A-Za-z]", name) and re.sub(r"\D", "", name) != re.sub(r"\D", "", other):
        return False  # web-1 is no slip of web-2; of two addresses one may be
    first, last, shorter = 0, 0, min(len(name), len(other))
    while first < shorter and name[first] == other[first]:
        first += 1
    while last < shorter - first and name[-1 - last] == other[-1 - last]:
        last += 1
    mine, its = name[first:len(name) - last], other[first:len(other) - last]
    return (len(mine) <= 1 and len(its) <= 1) or sorted(mine) == sorted(its)


def intended_name(name: str, known: Collection[str]) -> str:
    """The one of ``known`` that ``name`` is but for one slip; "" where there is none, or ``name`` is known."""
    near = [one for one in sorted(known) if _is_typo(name, one) and (len(name) > 3 or sorted(name) == sorted(one))]
    # web-a and web-b are equally near to web-c
    is_one = [len(one) for one in near].count(len(near[0])) == 1 if near else False
    return near[0] if is_one and name not in known else ""
