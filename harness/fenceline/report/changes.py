"""The differences between the software versions or the topologies of two runs."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

_MAX_VALUE_LENGTH = 60
_SECRET = re.compile(r"pass|secret|key|auth|community", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Change:
    """A package or a setting of the topology, such as "stack.token", with its values as they may be shown."""

    kind: Literal["software", "topology"]
    name: str
    old: str
    new: str

    def __str__(self) -> str:
        return self.name if self.old == self.new else f"{self.name} {self.old} -> {self.new}"


def changes_text(changes: Sequence[Change], most: int = 4) -> str:
    """List the first ``most`` of ``changes``, and count the others."""
    return ", ".join(map(str, changes[:most])) + (f" and {len(changes) - most} more" if len(changes) > most else "")


def flat_settings(value: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield (dotted path, text) for each value that is set in a parsed topology."""
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from flat_settings(item, f"{path}.{key}" if path else str(key))
    elif value is not None and path != "description":
        yield path, f"{value:.12g}" if isinstance(value, float) else str(value)


def software_changes(old: Mapping[str, object], new: Mapping[str, object]) -> list[Change]:
    """Return the packages that both list with different versions. "image" is the guest image's hash, and no package."""
    names = sorted(name for name in old.keys() & new.keys() if name != "image" and old[name] != new[name])
    return [Change("software", name, str(old[name]), str(new[name])) for name in names]


def topology_changes(old: Mapping[str, str], new: Mapping[str, str]) -> list[Change]:
    """Return the ``flat_settings`` that differ. An empty side was not recorded, and differs from nothing."""
    if not old or not new or old == new:
        return []
    values = ((name, old.get(name, ""), new.get(name, "")) for name in {**old, **new})
    return [
        Change("topology", name, _shown(name, before, after), _shown(name, after, before))
        for name, before, after in values
        if before != after
    ]


def _shown(name: str, value: str, other: str) -> str:
    """Return the lines of ``value`` that ``other`` lacks, because a setting may hold a whole configuration file."""
    common = set(other.splitlines())
    text = "; ".join(line.strip() for line in value.splitlines() if line not in common) or "unset"
    if _SECRET.search(f"{name} {text}"):  # a job summary has more readers than a run folder
        return "(hidden)"
    return text if len(text) <= _MAX_VALUE_LENGTH else text[:_MAX_VALUE_LENGTH] + "..."
