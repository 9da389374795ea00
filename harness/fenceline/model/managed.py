"""What storage wants cluster software that manages resources to run for it, in its own terms: OCF agents."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Action:
    """What is asked of an agent, and for how long (``timeout``, s) it may take; every ``interval`` s, 0: when it is its
    turn. ``role``: only where it has that."""

    name: str
    interval: float
    timeout: float
    role: str | None = None
    on_fail: str | None = None


@dataclass(frozen=True, slots=True)
class Managed:
    """An agent (class:provider:type) that is run as ``name``."""

    name: str
    agent: str
    actions: tuple[Action, ...]
    parameters: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Promotable:
    """What runs on every member, and is promoted on as many as ``most`` before the ``disk`` can be used there."""

    disk: str
    managed: Managed
    most: int = 1
