"""Errors of the harness, its host and its input.

None of them is an AssertionError, so test reports show them as errors and never as failures of the cluster. The
verdicts that they lead to are described in ``fenceline.model.verdict``.
"""

from __future__ import annotations


class FencelineError(Exception):
    """An error whose message says what went wrong, where, and how to fix it.

    Attributes:
        detail: Optional further text, such as the tail of a console.
        status: The exit status of the command that the error ends: usually 1, or 2 for invalid user input.
    """

    status: int = 1

    def __init__(self, message: str, detail: str = "") -> None:
        super().__init__(message if not detail else f"{message}\n{detail}")
        self.message = message
        self.detail = detail


class RunStopped(Exception):
    """A run on an attached cluster was stopped. Unlike a ``FencelineError``, no code that retries swallows this."""


class HostError(FencelineError):
    """The host lacks something: a package, a permission, memory, disk space. The verdict is BROKEN."""


class MachineError(FencelineError):
    """A machine did not obey a command: it never booted, or did not stop. The verdict is BROKEN."""


class ClusterError(FencelineError):
    """The cluster never formed, or a command of its software failed. The verdict is BROKEN."""


class CommandFailed(ClusterError):
    """A command in a guest failed. ``returncode`` is that command's exit status, which may be any value but 0."""

    def __init__(self, message: str, detail: str, returncode: int) -> None:
        super().__init__(message, detail)
        self.returncode = returncode


class StartFailed(ClusterError):
    """The machines work, but the cluster does not come up. The verdict is INVALID.

    ``resource`` is the one that does not start on any node, or "" if no resource is to blame.
    """

    def __init__(self, message: str, resource: str = "") -> None:
        super().__init__(message)
        self.resource = resource


class FailoverUnknown(ClusterError):
    """The stack's tool could not work out whether the services could fail over."""


class ClusterSilent(ClusterError):
    """Guests are reachable, but none of them reported the cluster's state.

    This is not a failure of the harness: the judge decides how long a cluster may stay silent.

    Attributes:
        nodes: The nodes that were reached and reported no state.
        unreachable: The nodes that could not be queried.
    """

    def __init__(
        self, message: str, detail: str = "", nodes: tuple[str, ...] = (), unreachable: tuple[str, ...] = ()
    ) -> None:
        super().__init__(message, detail)
        self.nodes, self.unreachable = nodes, unreachable


class UnreadableOutput(ClusterError):
    """The harness cannot parse the output of the cluster software. The verdict is BROKEN."""


class FaultError(FencelineError):
    """A fault is unknown, has bad parameters, or did not take effect. The verdict is INVALID."""


class CommandIgnored(FaultError):
    """The cluster accepted a command, and then hung or failed. The judge decides whose failure that is."""


class CheckFailed(AssertionError):
    """The cluster did not do what a step requires. Any other ``AssertionError`` inside Fenceline is a bug."""


class Undecided(FencelineError):
    """A step's condition could only be observed too late to decide it. The verdict is UNKNOWN."""


class Timeout(FencelineError):
    """A deadline passed. ``waited`` is the time spent, in seconds."""

    def __init__(self, message: str, waited: float) -> None:
        super().__init__(message)
        self.waited = waited
