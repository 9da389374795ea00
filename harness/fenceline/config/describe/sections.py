"""A cluster in the terms of a topology."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from fenceline.config.source.failover_budget import Budget
from fenceline.model.units import format_duration


@dataclass(frozen=True)
class Sections:
    """The sections of a topology that a cluster's files determine, as YAML has them. The caller may change them.

    Attributes:
        machines: The members, by the names that a topology has for them.
        budget: The failover budget on Fenceline's machines. Each service gets it.
        form_deadline: Empty if the default will do.
    """

    machines: list[str]
    budget: Budget
    stack: dict[str, Any]
    services: dict[str, dict[str, Any]]
    fencing: dict[str, Any] = field(default_factory=lambda: {"method": "none"})
    storage: dict[str, Any] = field(default_factory=dict)
    form_deadline: str = ""

    def __post_init__(self) -> None:
        for service in self.services.values():
            service["failover_budget"] = format_duration(self.budget.total)
