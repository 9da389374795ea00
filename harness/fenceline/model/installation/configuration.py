"""The interface through which a stack or a kind of storage reads and changes the settings of its software.

A setting has up to two names. The topology *describes* some: ``stack.token``. The software has its *own* name for each:
``totem.token`` of the product ``corosync``, which a user writes as ``config.corosync.totem.token``.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

#: The configuration files that the user has supplied for one member: {path on the member: text}.
Files = Mapping[str, str]
#: Runs a shell command on a member, and returns its output.
Shell = Callable[[str], str]


@dataclass(frozen=True)
class Command:
    """A change that is made once, on a member of the running cluster.

    Attributes:
        script: The shell command that makes it.
        shown: The lines that tell an administrator how to make it.
        settle_s: The time after which all members act on it.
    """

    script: str
    shown: tuple[str, ...]
    settle_s: float = 0.0


class Configuration:
    """The settings of one product in the cluster of ``topology``, by the product's own names.

    The methods that take ``files`` get none for a cluster that Fenceline generates. A method raises ValueError, with a
    remedy, for a setting that the product cannot take.
    """

    #: The product's name in the path of a setting.
    name: str
    #: A shell command that prints the paths of the product's files on a member.
    list_files: str = "true"

    def __init__(self, topology: Topology) -> None:
        self.topology = topology

    def stated(self, files: Files) -> dict[str, str]:
        """Return the settings that ``files`` state."""
        raise NotImplementedError

    def read(self, shell: Shell) -> dict[str, str]:
        """Return the settings that the running software reports on the member of ``shell``."""
        raise NotImplementedError

    def is_only_in_file(self, name: str) -> bool:
        """Return whether ``read`` takes the setting ``name`` from a file, which the software may not have loaded."""
        return False

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        """Return the settings that give the cluster the topology's value at ``path``. None if the product has none.

        An empty value stands for a setting that is absent.
        """
        raise NotImplementedError

    def described(self, settings: Mapping[str, str]) -> dict[str, Any]:
        """Return, by path, the values of the topology that the judge depends on, as they follow from ``settings``."""
        return {}

    def edited_files(self, settings: Mapping[str, str], files: Files) -> dict[str, str]:
        """Return the new text of those ``files`` that must change for ``settings``."""
        return {}

    def commands(self, settings: Mapping[str, str], files: Files) -> list[Command]:
        """Return the commands for those ``settings`` that are not made in a file."""
        return []

    def notes(self, settings: Mapping[str, str], files: Files) -> list[str]:
        """Return what else an administrator should know to make ``settings`` on the real cluster."""
        return []


@runtime_checkable
class HasConfiguration(Protocol):
    """A stack or a kind of storage whose settings can be read back, and changed in the user's own cluster."""

    def configurations(self, topology: Topology) -> Sequence[Configuration]:
        """Return one for each of its products."""
