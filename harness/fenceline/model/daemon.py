"""The plug-in interface for applications that need Python code to set up.

Most applications need no code and are declared in YAML (see ``declared_daemons.py``). Each of the others is a
``DaemonKind``, found through the entry points ``fenceline.daemons``. A service uses it with the resource ``{kind:
daemon, name: ...}``. Other packages learn about the application only through this interface.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, ClassVar

from fenceline.core.registry import Registry
from fenceline.model.topology_view import TopologyView

#: The database user, which needs no password because the test networks are isolated, and the table of the append
#: workload.
DATABASE_USER, RECORDS_TABLE = "fenceline", "fenceline.ledger"


class DaemonKind:
    """One kind of application. A subclass overrides only the methods that it needs."""

    #: The name in a topology and in the registry.
    name: ClassVar[str]
    #: Whether this kind applies to a resource that gives no name.
    is_default: ClassVar[bool] = False
    #: The default resource agent and the default port.
    agent: ClassVar[str]
    port: ClassVar[int] = 80
    #: The process name for ``pgrep -x``, or "" if that is ``name``.
    process: ClassVar[str] = ""
    #: The protocol of its clients: the name of a prober in ``fenceline.observe.probers``.
    protocol: ClassVar[str] = "http"
    #: Whether it supports the append workload: clients commit numbered records and read them back.
    supports_appends: ClassVar[bool] = False
    #: Whether it forwards requests to real servers instead of answering them.
    is_proxy: ClassVar[bool] = False
    #: What it must store on the group's file system, for messages ("its data"), or "" if it needs no file system.
    stored_data: ClassVar[str] = ""
    #: Whether a virtual machine can run it without an operating system.
    runs_bare: ClassVar[bool] = False
    #: For kernel threads, which no signal reaches: a shell command that stops them, and fails if none is running.
    kill_command: ClassVar[str] = ""

    def restarts(self, agent: str) -> bool:
        """Return whether the application, if ``agent`` started it, is restarted on its node without the stack's
        help."""
        return False

    def problems(self, topology: TopologyView) -> list[str]:
        """Return its configuration errors in ``topology``. Each is one line that starts with the path to the field."""
        return []

    def seed(self, seed: Any, name: str, service: Any) -> None:
        """Add what a node needs to run the service ``name`` to ``seed``: its setup files and commands.

        ``seed`` is a ``fenceline.guest.seed.SeedDisk``.
        """

    def seed_helper(self, topology: TopologyView, node: str, seed: Any) -> None:
        """Add to ``seed`` what the services need on ``node``, which is a real server or a client and not a member."""

    def parameters(self, name: str, service: Any) -> dict[str, str]:
        """Return the parameters of its OCF agent for the service ``name``."""
        return {}

    def resources(self, topology: TopologyView) -> Iterator[tuple[str, str, int]]:
        """Yield (field path, service name, index in the group) for each resource of this kind in ``topology``."""
        for name, service in topology.services.items():
            for index, resource in enumerate(service.group):
                if resource.kind == "daemon" and resource.name == self.name:
                    yield f"services.{name}.group.{index}", name, index


#: All applications that have their own Python code, by name.
DAEMON_KINDS: Registry[DaemonKind] = Registry("daemon")


def default_daemon() -> str:
    """Return the name of the application that applies to a resource that gives no name."""
    return next(name for name, kind in DAEMON_KINDS.items() if kind.is_default)
