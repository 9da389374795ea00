"""The differences between the software versions or the topologies of two runs."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from fenceline.model.saved_secrets import hidden_fields

#: Stands for a line from which a secret was taken out. It is not known whether such a line has changed.
HIDDEN = "(secret)"
_MAX_VALUE_LENGTH = 60
_SECRET = re.compile(r"pass|secret|key|auth|community", re.IGNORECASE)
#: The lines that are recorded as they are: a single word, or a setting in a file that ends with a number or a switch.
_WORD, _TUNABLE = (
    re.compile(r"[\w./:+-]{0,40}"),
    re.compile(r"[\w -]{1,40}[:= ] ?([\d.]{1,8}[a-z]{0,3}|yes|no|on|off|true|false);?"),
)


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
        lines = [line.strip() for line in str(value).splitlines()]
        yield path, "\n".join(_masked(path, line, _TUNABLE if len(lines) > 1 else _WORD) for line in lines)


def _masked(path: str, line: str, harmless: re.Pattern[str]) -> str:
    """Replace a line that may hold a secret with a short checksum. Job summaries have more readers than run folders."""
    if "..." in line or ("~" in line and hidden_fields(line)):
        return HIDDEN
    is_budget = path.endswith(".failover_budget")  # the service may be called "auth"
    if harmless.fullmatch(line) and (is_budget or not _SECRET.search(f"{path} {line}")):
        return line
    return f"(text {zlib.crc32(line.encode(errors='replace')) % 2**16:04x})"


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
        Change("topology", name, _shown(before, after), _shown(after, before))
        for name, before, after in values
        if before != after and _differ(before, after)
    ]


def _differ(before: str, after: str) -> bool:
    old, new = before.splitlines(), after.splitlines()
    return len(old) != len(new) or any(pair[0] != pair[1] and HIDDEN not in pair for pair in zip(old, new, strict=True))


def _shown(value: str, other: str) -> str:
    """Return the lines of ``value`` that ``other`` lacks, because a setting may hold a whole configuration file."""
    common = set(other.splitlines())
    text = "; ".join(line for line in value.splitlines() if line not in common) or "unset"
    return text if len(text) <= _MAX_VALUE_LENGTH else text[:_MAX_VALUE_LENGTH] + "..."
