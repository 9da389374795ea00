"""Creates, enters and removes network namespaces on the host."""

from __future__ import annotations

import contextlib
import ctypes
import os
import subprocess
import threading
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.core.places import search_path

_CLONE_NEWNET = 0x40000000  # linux/sched.h
NETNS_DIR = Path("/var/run/netns")
_libc = ctypes.CDLL(None, use_errno=True)


def run_command(arguments: Sequence[str], text: str | None = None, pass_fds: Collection[int] = ()) -> str:
    """Run a command in the calling thread's namespace, and return its standard output.

    Args:
        arguments: The program and its arguments.
        text: Its standard input.
        pass_fds: File descriptors that it inherits.

    Raises:
        HostError: If the program is missing, fails or times out.
    """
    try:
        result = subprocess.run(
            arguments,
            input=text,
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
            pass_fds=pass_fds,
            env=os.environ | {"PATH": search_path()},
        )
    except FileNotFoundError as error:
        raise HostError(f"{arguments[0]} is not installed: `fenceline doctor` shows how to install it") from error
    except subprocess.TimeoutExpired as error:
        raise HostError(f"`{' '.join(arguments)}` did not end within {error.timeout:g} s") from error
    if result.returncode:
        raise HostError(f"`{' '.join(arguments)}` failed: {result.stderr.strip() or result.stdout.strip()}")
    return result.stdout


@contextlib.contextmanager
def entered_namespace(fd: int) -> Iterator[None]:
    """During the block, move the calling *thread* into the network namespace ``fd``.

    Raises:
        HostError: If the kernel refuses.
    """
    original_fd = os.open(f"/proc/self/task/{threading.get_native_id()}/ns/net", os.O_RDONLY | os.O_CLOEXEC)
    try:
        _setns(fd)
        try:
            yield
        finally:
            _setns(original_fd)
    finally:
        os.close(original_fd)


def _setns(fd: int) -> None:
    if _libc.setns(fd, _CLONE_NEWNET):
        raise HostError(f"can't enter the cluster's network namespace: {os.strerror(ctypes.get_errno())}")


def create_anonymous_namespace() -> int:
    """Create an unnamed network namespace and return its descriptor. The namespace lasts until that is closed.

    Raises:
        HostError: If the kernel refuses.
    """
    fd_or_error: list[int | str] = []

    def make() -> None:  # runs in a separate thread, so that the caller's namespace does not change
        if _libc.unshare(_CLONE_NEWNET):
            fd_or_error.append(os.strerror(ctypes.get_errno()))
        else:
            fd_or_error.append(
                os.open(f"/proc/self/task/{threading.get_native_id()}/ns/net", os.O_RDONLY | os.O_CLOEXEC)
            )

    thread = threading.Thread(target=make, name="fenceline-unshare")
    thread.start()
    thread.join()
    if isinstance(fd_or_error[0], str):
        raise HostError(f"can't create a network namespace: {fd_or_error[0]}")
    return fd_or_error[0]


def leave_network_namespace() -> None:
    """Move the calling *thread* into a new, empty network namespace. Raise HostError if the kernel refuses."""
    if _libc.unshare(_CLONE_NEWNET):
        raise HostError(f"can't create a network namespace: {os.strerror(ctypes.get_errno())}")


def namespace_pids(name: str) -> list[int]:
    """Return the pids of the processes in the namespace ``name``, or an empty list if it does not exist."""
    return [int(pid) for pid in _ip_netns_if_present("pids", name).split()]


def remove_namespace(name: str) -> None:
    """Remove the namespace ``name`` if it exists. The kernel removes its devices once no process uses it."""
    _ip_netns_if_present("del", name)


def _ip_netns_if_present(verb: str, name: str) -> str:
    """Return the output of `ip netns VERB NAME`, or an empty string if the namespace does not exist.

    The namespace may also vanish during the call: the last command of a killed run may still be removing it.
    """
    if not (NETNS_DIR / name).exists():
        return ""
    try:
        return run_command(["ip", "netns", verb, name])
    except HostError:
        if (NETNS_DIR / name).exists():
            raise
        return ""
