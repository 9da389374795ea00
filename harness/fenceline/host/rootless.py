"""Rootless mode: the program executes itself again as root of a new user namespace.

This serves ordinary users, and root of an unprivileged container. Inside the namespace the program can create network
namespaces, bridges, taps, firewall rules and private mounts; from outside, its processes still belong to the user. One
feature needs real root and is unavailable: a raised priority for the thread that takes measurements.
"""

from __future__ import annotations

import getpass
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import Mapping, Sequence

from fenceline.core.errors import HostError
from fenceline.core.places import search_path

#: The environment variable that marks the re-executed program.
INSIDE_VARIABLE = "FENCELINE_ROOTLESS"
#: The options that an unprivileged Docker or Podman container needs.
CONTAINER_OPTIONS = (
    "--device /dev/net/tun --security-opt seccomp=unconfined --security-opt apparmor=unconfined "
    "--security-opt systempaths=unconfined"
)
#: Bit numbers from linux/capability.h.
_NEEDED_CAPABILITIES = {"CAP_NET_ADMIN": 12, "CAP_SYS_ADMIN": 21}
#: Keeps the contents of /run, but with a private /run/netns, where `ip netns` stores its names. $@ is the program.
_PRIVATE_NETNS_SCRIPT = """\
set -e
if [ -d /run/netns ]; then
    mount -t tmpfs -o mode=755 tmpfs /run/netns
    exec "$@"
fi
old=$(mktemp -d)
mount --rbind /run "$old"
mount -t tmpfs -o mode=755 tmpfs /run
for one in "$old"/* "$old"/.[!.]*; do
    new=/run/${one##*/}
    if [ -h "$one" ]; then cp -P "$one" "$new"
    elif [ "${one##*/}" = netns ] || [ ! -e "$one" ]; then :
    elif [ -d "$one" ]; then mkdir -p "$new"; mount --rbind "$one" "$new" || rmdir "$new"
    else : >"$new"; mount --bind "$one" "$new" || rm "$new"; fi
done
umount -l "$old"
rmdir "$old"
mkdir /run/netns
exec "$@"
"""
#: Templates for ``enter_script``. "The fabric" is the cluster's network namespace; ``words`` is the command prefix.
_ENTER = """\
#!/bin/sh
# Runs a command inside the fabric: enter COMMAND ...
exec {words} "$@"
"""
_ENTER_FROM_OUTSIDE = """\
#!/bin/sh
# Runs a command inside the fabric, from inside and outside of the user namespace: enter COMMAND ...
if [ "$(readlink /proc/self/ns/user)" = "$(readlink /proc/{pid}/ns/user)" ]; then exec {words} "$@"; fi
exec nsenter --target {pid} --user --mount --net --preserve-credentials --wdns="$PWD" -- {words} "$@"
"""


def capabilities() -> int:
    """Return the effective capabilities of this process (capabilities(7)) as a bit mask."""
    with open("/proc/self/status") as status:
        return next(int(line.split()[1], 16) for line in status if line.startswith("CapEff:"))


def missing_capabilities(mask: int) -> list[str]:
    """Return the names of the capabilities that creating networks requires and that ``mask`` lacks."""
    return [name for name, bit in _NEEDED_CAPABILITIES.items() if not mask >> bit & 1]


def is_root() -> bool:
    """Return whether this process is root and can create networks. Root of a container often cannot."""
    return os.geteuid() == 0 and not missing_capabilities(capabilities())


def is_inside() -> bool:
    """Return whether this process runs in rootless mode, as root of its own user namespace."""
    return bool(os.environ.get(INSIDE_VARIABLE)) and os.geteuid() == 0


def has_no_network() -> bool:
    """Return whether this process runs in rootless mode and has left the host's network namespace."""
    return is_inside() and [name for _, name in socket.if_nameindex()] in ([], ["lo"])


def obstacles() -> list[str]:
    """Return the reasons why this host does not support rootless mode, each with its remedy."""
    problems = []
    for path, blocking_value, fix in (
        ("/proc/sys/user/max_user_namespaces", "0", "sysctl user.max_user_namespaces=10000"),
        ("/proc/sys/kernel/unprivileged_userns_clone", "0", "sysctl kernel.unprivileged_userns_clone=1"),
        (
            "/proc/sys/kernel/apparmor_restrict_unprivileged_userns",
            "1",
            "sysctl kernel.apparmor_restrict_unprivileged_userns=0",
        ),
    ):
        try:
            with open(path) as file:
                if file.read().strip() == blocking_value:
                    problems.append(f"no user namespaces for ordinary users ({fix})")
        except OSError:
            continue
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        problems.append("/dev/net/tun can't be opened (chmod 666 /dev/net/tun, which is udev's default)")
    if not problems and subprocess.run(in_user_namespace(["true"]), capture_output=True, check=False).returncode:
        problems.append(
            f"the kernel refuses a user namespace with private mounts (in a container: {CONTAINER_OPTIONS})"
        )
    return problems


def has_subordinate_ids() -> bool:
    """Return whether the user has subordinate user ids, which building an image or a database disk requires."""
    try:
        with open("/etc/subuid") as file:
            return shutil.which("newuidmap") is not None and any(
                line.partition(":")[0] in (getpass.getuser(), str(os.getuid())) for line in file
            )
    except OSError:
        return False


def in_user_namespace(program: Sequence[str], keeps_network: bool = False) -> list[str]:
    """Return the command line that runs ``program`` as root of a new user namespace.

    With ``keeps_network`` the program stays in the host's network namespace. It then cannot return from other network
    namespaces that it enters.
    """
    options = [*(["--map-auto"] if has_subordinate_ids() else []), *([] if keeps_network else ["--net"])]
    return [
        "unshare",
        "--user",
        "--map-root-user",
        *options,
        "--mount",
        "--propagation",
        "private",
        "sh",
        "-c",
        _PRIVATE_NETNS_SCRIPT,
        "fenceline",
        *program,
    ]


def reexec_if_unprivileged(
    program: Sequence[str], network: bool = False, environment: Mapping[str, str] = os.environ
) -> None:
    """Replace this process with ``program`` in rootless mode, unless it already has root's privileges.

    Args:
        program: The command line to execute.
        network: Whether the program keeps the host's network.
        environment: Its environment variables.

    Raises:
        HostError: If the host does not support rootless mode. The message gives the remedies.
    """
    if is_root():
        return
    if problems := obstacles():
        raise HostError(
            "a cluster's network needs root or user namespaces, which this host does not provide: run as root "
            f"(sudo), or fix: {'; '.join(problems)}"
        )
    sys.stdout.flush()
    sys.stderr.flush()
    arguments = in_user_namespace(program, network)
    os.execvpe(arguments[0], arguments, {**environment, INSIDE_VARIABLE: "1", "PATH": search_path(environment)})


def enter_script(prefix: Sequence[str]) -> str:
    """Return a shell script that runs its arguments after the command ``prefix``, in this process's namespaces.

    In rootless mode the script also works from outside the user namespace, for as long as this process lives.
    """
    return (_ENTER_FROM_OUTSIDE if is_inside() else _ENTER).format(pid=os.getpid(), words=" ".join(prefix))
