"""What every kind of daemon says of itself that Fenceline sets up by code of its own. Most daemons need none, and are
declared in YAML: ``declared.py``.

A kind is one ``DaemonKind`` in a module that is found through the entry points ``fenceline.daemons``; a part ``{kind:
daemon, name: ...}`` of a service is of it. What the rest of the house must know of a kind it asks of that.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, ClassVar

from fenceline.core.registry import Registry
from fenceline.model.layout import Layout

#: Whom a database lets in without a password, as the fabric is closed; and its table of numbered records.
DATABASE_USER, RECORDS = "fenceline", "fenceline.ledger"


class DaemonKind:
    """One kind of daemon. Of the methods it has those that it needs."""

    #: The word in a topology, and in the registry.
    name: ClassVar[str]
    #: It is meant where a part says no name.
    is_default: ClassVar[bool] = False
    #: What starts it, and the port that it listens on, where a part does not say.
    agent: ClassVar[str]
    port: ClassVar[int] = 80
    #: How ``pgrep -x`` knows it; "": by its name.
    process: ClassVar[str] = ""
    #: What its clients speak: a name in ``fenceline.observe.askers``.
    speaks: ClassVar[str] = "http"
    #: Clients can commit numbered records to it and read them back.
    takes_records: ClassVar[bool] = False
    #: It hands requests to real servers, and answers none itself.
    hands_on: ClassVar[bool] = False
    #: What it keeps on the group's file system, without which it can't be ("its data"); "": it can.
    keeps: ClassVar[str] = ""
    #: A virtual machine can run it with no system below it.
    runs_bare: ClassVar[bool] = False
    #: The shell line that ends it where it is threads of the kernel, which no signal reaches; it fails where none run.
    ended_by: ClassVar[str] = ""

    def restarts(self, agent: str) -> bool:
        """Whether it is started again in place where ``agent`` started it, and nobody else does that."""
        return False

    def problems(self, topology: Layout) -> list[str]:
        """Everything that is wrong with it in ``topology``, one line each, beginning with the path to the field."""
        return []

    def seed(self, seed: Any, name: str, service: Any) -> None:
        """Gives the node of ``seed`` (``fenceline.guest.seed.Seed``) what it needs to run it for the service
        ``name``."""

    def seed_helper(self, topology: Layout, node: str, seed: Any) -> None:
        """Makes ``node``, which is no member, what its services need of it: a real server, a client."""

    def parameters(self, name: str, service: Any) -> dict[str, str]:
        """What its OCF agent is told for the service ``name``."""
        return {}

    def parts(self, topology: Layout) -> Iterator[tuple[str, str, int]]:
        """Where ``topology`` has it: the path to the part, the service, the part's place in its group."""
        for name, service in topology.services.items():
            for index, part in enumerate(service.group):
                if part.kind == "daemon" and part.name == self.name:
                    yield f"services.{name}.group.{index}", name, index


#: Every kind of daemon with code of its own, by its name.
DAEMON_KINDS: Registry[DaemonKind] = Registry("daemon")


def default_daemon() -> str:
    """The name of the kind that is meant where a part says none."""
    return next(name for name, kind in DAEMON_KINDS.items() if kind.is_default)
