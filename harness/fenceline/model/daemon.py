"""The plug-in interface for applications that a cluster runs as a service, such as nginx or MariaDB.

A topology calls such an application a daemon, and uses it as the resource ``{kind: daemon, name: nginx}``. A subclass
of ``DaemonKind`` says how to configure it on the nodes, which resource agent starts it, and how clients probe it. The
subclasses are found through the entry points ``fenceline.daemons``.

An application that needs no Python code is declared in YAML instead: see ``declared_daemons.py``.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, ClassVar, cast

from fenceline.core.registry import Registry
from fenceline.model.topology_view import ApplicationView, TopologyView

#: The user as which test clients log in to a database. It has no password, because the test networks are isolated.
DATABASE_USER = "fenceline"
#: The table into which test clients commit numbered records, to detect lost writes.
RECORDS_TABLE = "fenceline.ledger"
#: The table of the keys that concurrent clients read and write, with the columns id and value.
REGISTERS_TABLE = "fenceline.registers"


class DaemonKind:
    """One kind of application. A subclass overrides only the methods that it needs."""

    #: The name in a topology and in the registry.
    name: ClassVar[str]
    #: Whether a resource ``{kind: daemon}`` without a ``name`` means this application.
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
    #: Whether it listens on an IPv6 VIP.
    supports_ipv6: ClassVar[bool] = False
    #: Whether it is a load balancer, which forwards requests to other machines (real servers).
    is_proxy: ClassVar[bool] = False
    #: Completes the error message "NAME keeps ... on the group's file system", for example "its data". Empty if the
    #: application needs no file system.
    stored_data: ClassVar[str] = ""
    #: Whether it can be the application inside a VirtualDomain resource, whose tiny guest has no operating system.
    runs_bare: ClassVar[bool] = False
    #: The shell command that kills the application if it consists of kernel threads, like nfsd, which signals do not
    #: reach. It must fail if none is running. Empty for an ordinary process.
    kill_command: ClassVar[str] = ""
    #: The optional groups in the guest image's recipe (``packages.txt``) that the application needs.
    package_groups: ClassVar[frozenset[str]] = frozenset()

    def restarts(self, agent: str) -> bool:
        """Return whether the application restarts by itself after a crash, if the resource ``agent`` started it."""
        return False

    def problems(self, topology: TopologyView) -> list[str]:
        """Return its configuration errors in ``topology``. Each is one line that starts with the path to the field."""
        return []

    def seed(self, seed: Any, name: str, service: Any) -> None:
        """Add the application's configuration files and setup commands to a cluster node.

        Args:
            seed: The disk from which the node configures itself at boot (``fenceline.guest.seed.SeedDisk``).
            name: The name of the service that the application belongs to.
            service: That service's settings (``fenceline.model.service.Service``).
        """

    def seed_helper(self, topology: TopologyView, node: str, seed: Any) -> None:
        """Like ``seed``, for a ``node`` outside the cluster: a load balancer's real server, or a client machine."""

    def parameters(self, name: str, service: Any) -> dict[str, str]:
        """Return the parameters of its OCF agent for the service ``name``."""
        return {}

    def resources(self, topology: TopologyView) -> Iterator[tuple[str, str, int]]:
        """Yield (field path, service name, index in the group) for each resource of this kind in ``topology``."""
        for name, service in topology.services.items():
            for index, resource in enumerate(service.group):
                if resource.kind == "daemon" and cast(ApplicationView, resource).name == self.name:
                    yield f"services.{name}.group.{index}", name, index


#: All applications that have their own Python code, by name.
DAEMON_KINDS: Registry[DaemonKind] = Registry("daemon")


def default_daemon() -> str:
    """Return the name of the application that a resource ``{kind: daemon}`` without a ``name`` means."""
    return next(name for name, kind in DAEMON_KINDS.items() if kind.is_default)
