"""The members of a cluster, and the machines that stand for them in a topology."""

from __future__ import annotations

from collections.abc import Mapping

from fenceline.config.formats.names import is_address


class Members:
    """``names`` is {a member as the configuration spells it: its machine}."""

    def __init__(self, names: Mapping[str, str]) -> None:
        self.machines = list(names.values())
        self._by_name = {name.lower(): machine for name, machine in names.items()}

    def machine(self, name: str) -> str | None:
        """Return the machine of the member ``name``, or None. A short name matches if it is unique."""
        name = name.lower()
        if name in self._by_name or is_address(name):
            return self._by_name.get(name)
        matches = [machine for other, machine in self._by_name.items() if other.split(".")[0] == name.split(".")[0]]
        return matches[0] if len(matches) == 1 else None
