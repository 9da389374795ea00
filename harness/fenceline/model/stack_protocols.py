"""What a stack's model may offer besides ``StackModel``. A model has all members of a protocol, or none."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, Protocol, cast, runtime_checkable

from fenceline.model.stack_timing import StackTiming
from fenceline.model.topology_view import TopologyView

#: After so many failed attempts, a stack gives up fencing a node. It is Pacemaker's default of stonith-max-attempts.
DEFAULT_FENCING_ATTEMPTS = 10


@runtime_checkable
class ManagesResources(Protocol):
    """A resource manager, which has operations with timeouts, counts failures, and places services by constraints."""

    @property
    def max_fencing_attempts(self) -> float:
        """After how many failed attempts it stops trying to fence a node. It may be infinite."""

    @property
    def ports_on_every_member(self) -> frozenset[int]:
        """The ports of the applications that the user's configuration runs on every member."""

    @property
    def kept_stopped(self) -> frozenset[str]:
        """Resources and members that the user's configuration keeps stopped or in standby. They are not awaited."""

    @property
    def displaces_services(self) -> bool:
        """Whether the loss of a node may move services on other nodes, to free capacity for those of the lost one."""

    def follows_promoted_clone(self, service: str) -> bool:
        """Return whether the user's own configuration ties ``service`` to the promoted instance of a clone."""

    def avoided_by(self, service: str) -> frozenset[str]:
        """Return the services whose node ``service`` leaves if it can, according to the user's configuration."""

    def resource_of(self, topology: TopologyView, service: str, resource: Any) -> str | None:
        """Return the name that ``start_log`` and ``stop_log`` use for a resource of ``service``, or None."""

    def shortest_timeout_s(self, topology: TopologyView) -> float:
        """Return the least time in seconds after which it gives up an operation on a service."""

    def monitor_s(self, topology: TopologyView, service: str) -> float:
        """Return the longest time in seconds that its monitoring takes to notice a failure of ``service``."""

    def failure_timeout_s(self, topology: TopologyView, service: str) -> float:
        """Return the seconds after which it forgets a failure of ``service``, or 0 if it has no such timer."""

    def start_attempts(self, topology: TopologyView, service: str) -> float:
        """Return how many starts of ``service`` must fail on a node before no later one can be expected to succeed."""


@runtime_checkable
class ClearsFailures(Protocol):
    def clears_failures(self, topology: TopologyView, service: str) -> bool:
        """Return whether a node on which ``service`` failed becomes eligible again without a manual cleanup."""


@runtime_checkable
class PingsHosts(Protocol):
    @property
    def pinged(self) -> tuple[str, ...]:
        """The machines that the members ping to check their connectivity."""


@runtime_checkable
class NeedsPingReplies(Protocol):
    """A stack that stops services on a member which does not reach its ping nodes."""

    @property
    def ping_loss_timeout_s(self) -> float:
        """Seconds for which all ping nodes may be unreachable before the cluster must react."""

    def stopped_without(self, topology: TopologyView, pinged: Collection[str]) -> frozenset[str]:
        """Return the services that must stop if no member reaches any of the ping nodes ``pinged``."""


@runtime_checkable
class MovesTogether(Protocol):
    def moved_with(self, topology: TopologyView, service: str) -> tuple[str, ...]:
        """Return the services that the stack moves together with ``service``, beyond the topology's constraints."""


@runtime_checkable
class ChoosesPort(Protocol):
    @property
    def packets_port(self) -> int:
        """The port of the heartbeat traffic, which the topology chooses."""


@runtime_checkable
class StartsCold(Protocol):
    @property
    def cold_start_command(self) -> str | None:
        """A shell command for every member, without which the cluster does not form after all of them were off."""


@runtime_checkable
class ConfiguresMembership(Protocol):
    def membership_settings(self, topology: TopologyView) -> dict[str, Any]:
        """Return further keys for the ``config`` of the ``membership`` program."""


@runtime_checkable
class Tunable(Protocol):
    def with_timeout(self, timeout_s: float) -> dict[str, float]:
        """Return the fields, in seconds, with which a silent member is given up after ``timeout_s``, for ``tune``.

        The result is empty if the software's manual does not allow that time.
        """


@runtime_checkable
class ChecksServices(Protocol):
    def check_interval_s(self, topology: TopologyView) -> float:
        """Return the longest time in seconds between two runs of a monitor or a health check."""


@runtime_checkable
class HasFatalChecks(Protocol):
    """A stack in which a health check moves the service if it times out once, as it does in a pause of its node."""

    def pause_limit_s(self, topology: TopologyView) -> float:
        """Return the longest pause that a running check outlasts, or infinity."""

    def with_pause(self, pause_s: float) -> dict[str, float]:
        """Return the fields, in seconds, with which the checks outlast a pause of ``pause_s``, for ``tune``."""


@runtime_checkable
class HasLiveSettings(Protocol):
    @classmethod
    def live_settings(cls, session: Any, document: Mapping[str, Any]) -> str:
        """Return the settings that a provisioned member reports in place of those in its file ``document``, or ""."""


@runtime_checkable
class Attachable(Protocol):
    def attach(
        self, topology: TopologyView, sessions: Mapping[str, Any], is_reachable: Callable[[str], bool], site: Any
    ) -> Any:
        """Return the stack of an existing cluster. See ``fenceline.stacks.attached``."""


def missing_members(model: type) -> list[str]:
    """Return what ``model`` lacks of the protocols that it has begun to implement. These would be ignored."""
    missing = []
    for protocol in (ManagesResources, NeedsPingReplies):
        members = [name for name in vars(protocol) if not name.startswith("_")]
        if any(hasattr(model, name) for name in members):
            missing += [name for name in members if not hasattr(model, name)]
    return missing


@dataclass(frozen=True)
class _NoResourceManager:
    stack: StackTiming
    max_fencing_attempts: float = DEFAULT_FENCING_ATTEMPTS
    ports_on_every_member: frozenset[int] = frozenset()
    kept_stopped: frozenset[str] = frozenset()
    displaces_services: bool = False

    def follows_promoted_clone(self, service: str) -> bool:
        return False

    def avoided_by(self, service: str) -> frozenset[str]:
        return frozenset()

    def resource_of(self, topology: TopologyView, service: str, resource: Any) -> str | None:
        return None

    def shortest_timeout_s(self, topology: TopologyView) -> float:
        return self.stack.action_timeout_s / 2

    def monitor_s(self, topology: TopologyView, service: str) -> float:
        return self.stack.notice_s

    def failure_timeout_s(self, topology: TopologyView, service: str) -> float:
        return 0.0

    def start_attempts(self, topology: TopologyView, service: str) -> float:
        return usual_start_attempts(self.stack, topology, service)


@cache
def _manages_resources(model: type) -> bool:
    return hasattr(model, "monitor_s")  # the judge asks for each status, and isinstance would compute every property


def resource_manager(stack: StackTiming) -> ManagesResources:
    """Return ``stack`` if it has a resource manager, and otherwise what holds without one."""
    return cast(ManagesResources, stack) if _manages_resources(type(stack)) else _NoResourceManager(stack)


def clears_failures(stack: StackTiming, topology: TopologyView, service: str) -> bool:
    """See ``ClearsFailures``."""
    return isinstance(stack, ClearsFailures) and stack.clears_failures(topology, service)


def usual_start_attempts(stack: StackTiming, topology: TopologyView, service: str) -> int:
    """Return two if failures expire, because the first start may have come before the storage was ready. Else one."""
    return 2 if clears_failures(stack, topology, service) else 1


def pinged_hosts(stack: StackTiming) -> tuple[str, ...]:
    """See ``PingsHosts``."""
    return stack.pinged if isinstance(stack, PingsHosts) else ()


def moved_with(stack: StackTiming, topology: TopologyView, service: str) -> tuple[str, ...]:
    """See ``MovesTogether``."""
    return stack.moved_with(topology, service) if isinstance(stack, MovesTogether) else ()


def fields_for_timeout(stack: StackTiming, timeout_s: float) -> dict[str, float]:
    """See ``Tunable``."""
    return stack.with_timeout(timeout_s) if isinstance(stack, Tunable) else {}
