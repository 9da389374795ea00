"""Options that lift the restrictions on untrusted input files (docs/explanation/security.md).

Each option is kept in an environment variable, so that child processes inherit it.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Permission:
    """One option: ``--NAME`` for ``fenceline``, ``--fenceline-NAME`` for pytest, ``FENCELINE_NAME`` in the environment.

    An option with a ``metavar`` takes a path and may be repeated. Any other is a switch.
    """

    name: str
    help: str
    metavar: str | None = None

    @property
    def variable(self) -> str:
        """The name of the environment variable."""
        return f"FENCELINE_{self.name.upper().replace('-', '_')}"

    @property
    def usage(self) -> str:
        """How to give the option, for error messages."""
        value = f" {self.metavar}" if self.metavar else ""
        return f"--{self.name}{value} (pytest: --fenceline-{self.name}{value.replace(' ', '=')})"

    @property
    def is_given(self) -> bool:
        """Whether a switch is on."""
        return os.environ.get(self.variable) == "1"

    @property
    def paths(self) -> list[Path]:
        """The paths that were given. The variable separates them with colons."""
        return [Path(path) for path in os.environ.get(self.variable, "").split(os.pathsep) if path]

    def grant(self, value: bool | list[str] | None) -> None:
        """Record the option's parsed ``value`` for this process and its children."""
        if isinstance(value, list):
            paths = [*self.paths, *(Path(path).expanduser().absolute() for path in value)]
            os.environ[self.variable] = os.pathsep.join(map(str, dict.fromkeys(paths)))
        elif value:
            os.environ[self.variable] = "1"


NO_SANDBOX = Permission(
    "no-sandbox",
    "run guests, cluster tools and commands from input without the sandbox, with "
    "all of your rights; only for input that you trust",
)
ALLOW_EXECUTABLE = Permission(
    "allow-executable", "accept executable fields (such as probe.command and guest.run) in a schedule or a saved run"
)
ALLOW_PATH = Permission(
    "allow-path", "let topologies read this file or folder outside their project; may be repeated", "PATH"
)
PERMISSIONS = (NO_SANDBOX, ALLOW_EXECUTABLE, ALLOW_PATH)
#: Not an option: the topology files given on the command line. A fault schedule may use them like the project's own.
NAMED_TOPOLOGIES = Permission("named-topologies", "schedules may use these files as the user's own", "PATH")


def add_options(add_argument: Callable[..., Any], prefix: str = "", **overrides: Any) -> None:
    """Declare every permission with ``add_argument``, which is argparse's or pytest's ``addoption``."""
    for permission in PERMISSIONS:
        form = {"action": "append", "metavar": permission.metavar} if permission.metavar else {"action": "store_true"}
        add_argument(
            f"--{prefix}{permission.name}",
            **{"dest": permission.variable, "help": permission.help, **form, **overrides},
        )


def grant_options(parsed: object) -> None:
    """Grant the permissions in ``parsed``, the namespace of a parser that ``add_options`` was applied to."""
    for permission in PERMISSIONS:
        permission.grant(getattr(parsed, permission.variable, None))
