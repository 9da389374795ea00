"""The interface between the harness and a cluster stack, such as Pacemaker, Heartbeat or keepalived.

A stack configures a machine through its seed: the files and boot commands with which the machine is set up.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Literal, Protocol, TypeVar, overload, runtime_checkable

from fenceline.core.errors import ClusterError, ClusterSilent, FencelineError, MachineError, UnreadableOutput
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import Session
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import stack_daemons
from fenceline.stacks.state import ClusterState

#: Time in which a reachable guest must run a trivial command. It is scaled up on emulated machines.
_SSH_CHECK_TIMEOUT_S = 5.0


class Stack(Protocol):
    """The cluster software of one topology, across all of its machines.

    An operation that the stack does not support (see ``fenceline.stacks.capabilities``) raises ``ClusterError``.

    Attributes:
        daemons: {daemon that a fault may kill: its process name for ``pgrep -x``}.
        logs: Paths of the stack's log files in the guests.
    """

    name: str
    topology: Topology
    daemons: Mapping[str, str]
    logs: tuple[str, ...]

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a cluster member that starts the stack at every boot."""

    def seed_helper(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what the role of ``node`` needs. The node is not a cluster member."""

    def members_seen_by(self, node: str) -> frozenset[str]:
        """Return the members that ``node`` must see when the cluster is healthy."""

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the cluster state as seen by ``node``, or by the first member that answers.

        Raises:
            ClusterError: If no member answers within ``within`` seconds each.
            ClusterSilent: If no member answers although some are reachable over SSH.
        """

    def redundancy_problems(self) -> list[str]:
        """Return a message for each redundant part that the topology declares, but that does not work.

        These are the parts that ``state`` does not show, such as a quorum device. Call it when all members are up.

        Raises:
            FencelineError: If a member does not answer.
        """

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Return {service: the reason} for the services that could not move if their node were lost now.

        This changes nothing in the cluster. ``state`` is the current one, in which all members and services are up.

        Raises:
            FailoverUnknown: If the stack's tool fails.
            FencelineError: If a member does not answer.
        """

    def fencing_problems(self, state: ClusterState) -> list[str]:
        """Return the problems of the fence devices for the nodes that run a service in ``state``.

        Raises:
            FencelineError: If a member does not answer.
        """

    def synchronous_replicas(self, primary: str) -> frozenset[str]:
        """Return the replicas that the stack has chosen for the commits of ``primary`` to wait for.

        Raises:
            FencelineError: If the primary does not answer.
        """

    def repair_by_hand(self) -> bool:
        """Take the manual steps without which a failed member cannot rejoin. Return whether any was necessary.

        Raises:
            FencelineError: If a member does not answer.
        """

    def command(self, arguments: list[str], node: str | None = None, within: float = 60.0) -> str:
        """Run a command of the stack on ``node``, or on the first online member, and return its output.

        Raises:
            ClusterError: If the command fails or no member is online.
        """

    def move(self, service: str, target: str) -> None:
        """Start a clean move of ``service`` to ``target``."""

    def clear_moves(self, service: str) -> None:
        """Remove the constraints that a move of ``service`` left behind."""

    def has_moves(self, service: str) -> bool:
        """Return whether the cluster shows a move of ``service`` that has not been cleared."""

    def standby(self, node: str, on: bool) -> None:
        """Put ``node`` into standby, or take it out."""

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        """Clear the recorded failures: all, or only those on ``node`` and of ``service``."""

    def epoch(self) -> int | None:
        """Return the version counter of the cluster configuration, or None if the stack has none.

        Raises:
            ClusterError: If no member answers.
        """


@runtime_checkable
class BansNodes(Protocol):
    """The ability ``ban``: forbid a service on a node. ``clear_moves`` lifts the ban."""

    def ban(self, service: str, node: str) -> None: ...


@runtime_checkable
class HasProperties(Protocol):
    """The ability ``configuration``: the members share properties that can be changed at run time.

    The getters return None for a property that is not set. With ``node``, ``property`` reads that node's local
    copy. ``original_property`` returns the value in the cluster's initial configuration.
    """

    def property(self, name: str, node: str | None = None) -> str | None: ...
    def original_property(self, name: str) -> str | None: ...
    def set_property(self, name: str, value: str) -> None: ...
    def delete_property(self, name: str) -> None: ...


@runtime_checkable
class RunsCorosync(Protocol):
    """The ability ``corosync.conf``: return the text of that file, with ``changes`` by path, such as totem.token."""

    def corosync_conf(self, changes: Mapping[str, str]) -> str: ...


@runtime_checkable
class WarmsUp(Protocol):
    """A stack whose members work as soon as they have started, but react to faults differently for a while."""

    def require_warm_up(self) -> None:
        """Report such members in ``redundancy_problems``, as for a new cluster, until there are none."""


class StartsApplications(Protocol):
    """A stack that only moves addresses, so that it does not restart an application."""

    def start_daemon(self, node: str, daemon: str) -> None:
        """Start the application ``daemon`` on ``node`` unless it is already running."""


@runtime_checkable
class PausesFailover(Protocol):
    """Switch automatic failover off or on for the whole cluster, as ``patronictl pause`` does."""

    def pause(self, on: bool) -> None: ...


@runtime_checkable
class HasDynamicSettings(Protocol):
    """Change a setting that all members share, as ``patronictl edit-config`` does. None stands for its default."""

    def setting(self, key: str) -> object: ...
    def original_setting(self, key: str) -> object: ...
    def change_setting(self, key: str, value: object) -> None: ...


@runtime_checkable
class MaintainsNodes(Protocol):
    """The ability ``node maintenance``: stop managing the resources on one node."""

    def node_maintenance(self, node: str, on: bool) -> None: ...


@runtime_checkable
class SwitchesServices(Protocol):
    """The ability ``service switch``: stop a service and keep it stopped."""

    def switch_service(self, service: str, on: bool) -> None: ...
    def is_switched_off(self, service: str) -> bool: ...


@runtime_checkable
class CountsFailures(Protocol):
    """The ability ``fail counts``: report how often a resource has failed on a node since its last cleanup."""

    def fail_count(self, resource: str, node: str) -> int: ...


#: {capability name: the protocol that a stack with this optional ability implements}
ABILITIES: Mapping[str, type] = {
    "ban": BansNodes,
    "configuration": HasProperties,
    "fail counts": CountsFailures,
    "node maintenance": MaintainsNodes,
    "service switch": SwitchesServices,
}


@overload
def require_ability(stack: Stack, ability: Literal["ban"]) -> BansNodes: ...
@overload
def require_ability(stack: Stack, ability: Literal["configuration"]) -> HasProperties: ...
@overload
def require_ability(stack: Stack, ability: Literal["fail counts"]) -> CountsFailures: ...
@overload
def require_ability(stack: Stack, ability: Literal["node maintenance"]) -> MaintainsNodes: ...
@overload
def require_ability(stack: Stack, ability: Literal["service switch"]) -> SwitchesServices: ...
def require_ability(stack: Stack, ability: str) -> object:
    """Return ``stack`` after checking that it has ``ability``, a key of ABILITIES.

    Raises:
        ClusterError: If the stack lacks the ability.
    """
    if not isinstance(stack, ABILITIES[ability]):
        raise ClusterError(f"the {stack.name} stack offers no {ability}")
    return stack


class _NodeStatus(Protocol):
    """The status that a member reports. It says at least whether the stack is running there."""

    @property
    def running(self) -> bool: ...


_StatusT = TypeVar("_StatusT", bound=_NodeStatus)


class SessionStack(ABC):
    """Base class for stacks that are controlled over SSH.

    Args:
        sessions: {node: its SSH session}.
        is_reachable: Returns whether a node is powered on and not paused.
    """

    def __init__(
        self, topology: Topology, sessions: Mapping[str, Session], is_reachable: Callable[[str], bool]
    ) -> None:
        self.topology = topology
        self.daemons = stack_daemons(topology)
        self._sessions = sessions
        self._is_reachable = is_reachable

    @abstractmethod
    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """See ``Stack``."""

    def members_seen_by(self, node: str) -> frozenset[str]:
        """Return all cluster nodes."""
        return frozenset(self.topology.cluster_nodes)

    def redundancy_problems(self) -> list[str]:
        """Return no problems: most stacks have no such parts."""
        return []

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Return none, for a stack in which every member that is online can take over."""
        return {}

    def fencing_problems(self, state: ClusterState) -> list[str]:
        """Return none, for a stack that cannot test its fence devices."""
        return []

    def synchronous_replicas(self, primary: str) -> frozenset[str]:
        """Return none: most stacks treat all replicas alike."""
        return frozenset()

    def seed_machine(self, node: str, seed: SeedDisk) -> None:  # noqa: B027  (most stacks need nothing)
        """Add to ``seed`` what the software needs of the machine ``node``, also if a playbook installs it."""

    def repair_by_hand(self) -> bool:
        """Do nothing: the members of most stacks rejoin by themselves."""
        return False

    def command(self, arguments: list[str], node: str | None = None, within: float = 60.0) -> str:
        """Run ``arguments`` on ``node``, or on an online and reachable member, and return the output.

        Raises:
            ClusterError: If the command fails or there is no such member.
        """
        name = node or self._pick_online_node()
        if name is None:
            raise ClusterError(f"no member is online to run `{' '.join(arguments)}`")
        return self._run_with_timeout(name, arguments, within)

    def _pick_online_node(self) -> str | None:
        """Return an online member, preferably the one that reported the state.

        Another member may still be listed as online although it was just reset.
        """
        state = self.state()
        online = [name for name in state.online() if self._is_reachable(name)]
        return state.seen_by if state.seen_by in online else next(iter(online), None)

    def _run_with_timeout(self, node: str, arguments: Sequence[str], within: float) -> str:
        """Run ``arguments`` on ``node`` under timeout(1), and return the output.

        The guest kills the command after ``within`` seconds. A hung command would otherwise
        take CPU from the cluster for ever: crm_mon and crm_attribute of Pacemaker 2.1.5 spin in pcmk_dispatch_ipc when
        pacemakerd closes the connection.
        """
        timeout_s = math.ceil(within)
        return self._sessions[node].run(["timeout", str(timeout_s), *arguments], within=timeout_s + 1).out

    def standby(self, node: str, on: bool) -> None:
        """Raise ``ClusterError``: most stacks have no standby mode."""
        raise ClusterError(f"the {self.topology.stack.kind} stack offers no standby")

    def epoch(self) -> int | None:
        """Return None: most stacks do not count configuration changes."""
        return None

    def _query_members(
        self, query: Callable[[str], _StatusT], node: str | None, error_message: str
    ) -> tuple[dict[str, _StatusT], str]:
        """Query all reachable members, and choose the member whose view counts.

        Returns:
            ({member: its status}, the chosen member). That is ``node`` if given, else the first member on which the
            stack runs, else the first that answers.

        Raises:
            ClusterError: With ``error_message``, if the chosen member does not answer.
            ClusterSilent: If it does not answer although it is reachable over SSH.
        """
        statuses, failed = {}, {}
        for name in self.topology.cluster_nodes:
            if self._is_reachable(name):
                try:
                    statuses[name] = query(name)
                except FencelineError as error:
                    failed[name] = error
        seen_by = node or next(
            (name for name, status in statuses.items() if status.running), next(iter(statuses), None)
        )
        if seen_by not in statuses:
            raise self._no_answer_error(error_message, failed)
        return statuses, seen_by

    def _no_answer_error(self, message: str, failed: Mapping[str, FencelineError]) -> ClusterError:
        """Return the error to raise when no member reported the state.

        The error is ``ClusterSilent`` if a member is reachable but its stack did not answer. Output that cannot be
        parsed is a failure of the harness, so it gives a plain ``ClusterError``.
        """
        unreachable = [name for name, error in failed.items() if not self._is_stack_failure(name, error)]
        has_unreadable_output = any(isinstance(error, UnreadableOutput) for error in failed.values())
        silent = () if has_unreadable_output else tuple(name for name in failed if name not in unreachable)
        detail = "\n".join(error.message for error in failed.values())
        return ClusterSilent(message, detail, silent, tuple(unreachable)) if silent else ClusterError(message, detail)

    def _is_stack_failure(self, node: str, error: FencelineError) -> bool:
        """Return whether the stack caused ``error``, because SSH works and ``node`` still runs other commands."""
        if isinstance(error, (MachineError, UnreadableOutput)):
            return False
        try:
            self._sessions[node].run("true", within=_SSH_CHECK_TIMEOUT_S)
        except FencelineError:
            return False
        return True


def make_stack(
    topology: Topology,
    sessions: Mapping[str, Session],
    bmc_password: str,
    is_reachable: Callable[[str], bool],
) -> Stack:
    """Create the stack that ``topology`` names. See ``SessionStack`` for the arguments."""
    return topology.stack.make(topology, sessions, bmc_password, is_reachable)
