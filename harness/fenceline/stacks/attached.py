"""The interface to the cluster software of a cluster that Fenceline did not build."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol, runtime_checkable

from fenceline.stacks.base import Stack

#: What a fault changes in the cluster's configuration: the constraints or the target role of a service, an attribute
#: of a node, or a property of the cluster.
Change = Literal["constraints", "target-role", "standby", "maintenance", "maintenance-mode"]


@dataclass(frozen=True, slots=True)
class Site:
    """What the topology does not say about the real cluster.

    Attributes:
        member_names: {node in the topology: its name in the cluster's configuration}.
        start_commands: {application that the stack does not start: the shell command that does}.
    """

    cluster_name: str
    member_names: Mapping[str, str]
    start_commands: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class FenceDevice:
    """A fence ``agent``, such as fence_ipmilan, with the ``parameters`` that select one node.

    ``secret_files`` is {parameter: the file on each member that has its real value}.
    """

    name: str
    agent: str
    parameters: Mapping[str, str]
    secret_files: Mapping[str, str] = field(default_factory=dict)

    @property
    def address(self) -> str:
        """The device's host name or address, or ""."""
        return self.parameters.get("ip") or self.parameters.get("ipaddr", "")

    @property
    def selectors(self) -> dict[str, str]:
        """The parameters that say which machine is switched."""
        names = "ip", "ipaddr", "ipport", "target", "systems_uri", "systems-uri", "switch", "plug", "port"
        return {name: self.parameters[name] for name in names if name in self.parameters}

    def __str__(self) -> str:
        """Name what it switches, and the programs that its agent would run. This has no passwords."""
        programs = [name for name in self.parameters if name.endswith(("script", "path"))]
        words = [self.agent, *(f"{name}={value}" for name, value in self.selectors.items())]
        words += [f"{name}={self.parameters[name].partition(' ')[0]}" for name in programs]
        return f"{self.name} ({' '.join(words)})"


class AttachedStack(Stack, Protocol):
    """The stack of an attached cluster."""

    def read_configuration(self) -> list[str]:
        """Read the current configuration, and return why it does not allow a test. This changes nothing.

        Raises:
            FencelineError: If no member answers.
        """

    def initial_conditions(self) -> list[str]:
        """Return a sentence for each stopped resource, ban or standby that ``read_configuration`` took as healthy."""

    def member_names_by_id(self) -> dict[str, str]:
        """Return {node id: the member's name in the configuration}. Empty if the stack has no such ids."""

    def log_paths(self, node: str) -> dict[str, str]:
        """Return {the usual path of a log file: its path on ``node``}, where the running software names one."""

    def is_idle(self) -> bool:
        """Return whether the stack has no pending action, after a short wait."""

    def power_levels(self, node: str) -> list[list[FenceDevice]]:
        """Return each set of enabled devices with which the cluster switches ``node``, the preferred one first."""

    def fence_devices(self, node: str) -> list[FenceDevice]:
        """Return every device with which the cluster might switch ``node``, also if Fenceline could not run it."""

    def start_script(self, daemon: str = "") -> str | None:
        """Return a shell script that starts ``daemon``, or the cluster software, if it is down. None if unknown."""

    def cleanup_script(self, service: str, node: str) -> str:
        """Return a shell script that clears the recorded failures of ``service`` on ``node``."""

    def refresh_script(self, service: str, node: str) -> str:
        """Return a shell script that makes the stack check ``service`` on ``node`` now."""


@runtime_checkable
class RestoresConfiguration(Protocol):
    """An attached stack whose configuration faults may change."""

    def restore_script(self, change: Change, subject: str) -> str:
        """Return a shell script for any member that undoes a ``change`` of the service or node ``subject``.

        It restores what ``read_configuration`` last read, and only while the cluster shows that this stack made the
        change since then.
        """

    def move_refusal(self, service: str, node: str) -> str | None:
        """Return why the administrator's constraints do not let ``service`` move to ``node``, or None."""


def start_units_script(units: Sequence[str]) -> str:
    """Return a shell script that starts the systemd ``units``, unless the administrator has stopped the last one.

    That is a clean stop which began over 2 s after ``$injected_s``, the uptime that ``NodeAgent.note_injected`` sets.
    """
    show = f"systemctl show --value {shlex.quote(units[-1])} --property"
    return (
        f'{{ [ -n "$injected_s" ] && [ "$({show} Result)" = success ] && '
        f'[ "$({show} ActiveExitTimestampMonotonic)" -gt $(((injected_s + 3) * 1000000)) ] || '
        f"systemctl --no-block start {shlex.join(units)}; }}"
    )
