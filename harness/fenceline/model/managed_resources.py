"""Descriptions of the OCF resources that Pacemaker must run for a kind of storage, such as DRBD."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class AgentOperation:
    """An operation of a resource agent.

    Attributes:
        interval: Seconds between two runs, or 0 if the operation does not recur.
        timeout: Seconds that one run may take.
        role: If set, the operation applies only in this role.
    """

    name: str
    interval: float
    timeout: float
    role: str | None = None
    on_fail: str | None = None


@dataclass(frozen=True, slots=True)
class ManagedResource:
    """A resource with the id ``name``, run by ``agent`` (class:provider:type)."""

    name: str
    agent: str
    actions: tuple[AgentOperation, ...]
    parameters: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Promotable:
    """A promotable clone. It runs on every member, and a node can use ``disk`` only while it is promoted there."""

    disk: str
    managed: ManagedResource
    promoted_max: int = 1
