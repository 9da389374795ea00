"""Running as an ordinary user, or as root of a container that gives it no rights: the whole program once more, as root
of a user namespace of its own.

There it may make network namespaces, bridges, taps and rules, and mounts that nobody else sees; to everybody else its
processes are the user's. What needs the host's root is left: to go before other processes (the observers don't), and a
private libvirtd.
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

#: Says to the program that it is the second one, and who asked.
INSIDE = "FENCELINE_ROOTLESS"
#: What Docker's and Podman's containers need, where they are not to be privileged.
CONTAINER = ("--device /dev/net/tun --security-opt seccomp=unconfined --security-opt apparmor=unconfined "
             "--security-opt systempaths=unconfined")
#: Bits of linux/capability.h.
_NEEDED = {"CAP_NET_ADMIN": 12, "CAP_SYS_ADMIN": 21}
#: /run as it was, but with a /run/netns that is ours: `ip netns` keeps its names there. $@ is the program.
_OWN_RUN = """\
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
_ENTER = """\
#!/bin/sh
# Runs a command inside the fabric: enter COMMAND ...
exec {words} "$@"
"""
_ENTER_FROM_OUTSIDE = """\
#!/bin/sh
# Runs a command inside the fabric, from inside and outside of its user's namespace: enter COMMAND ...
if [ "$(readlink /proc/self/ns/user)" = "$(readlink /proc/{pid}/ns/user)" ]; then exec {words} "$@"; fi
exec nsenter --target {pid} --user --mount --net --preserve-credentials --wdns="$PWD" -- {words} "$@"
"""


def capabilities() -> int:
    """What this program may do (capabilities(7)), as a bit mask."""
    with open("/proc/self/status") as status:
        return next(int(line.split()[1], 16) for line in status if line.startswith("CapEff:"))


def lacking_capabilities(mask: int) -> list[str]:
    """Which of the capabilities that the making of networks takes are not in ``mask``."""
    return [name for name, bit in _NEEDED.items() if not mask >> bit & 1]


def is_root() -> bool:
    """Whether this program may make networks as it is: root of a container often may not."""
    return os.geteuid() == 0 and not lacking_capabilities(capabilities())


def is_inside() -> bool:
    """Whether this program is root of a user namespace of its own only."""
    return bool(os.environ.get(INSIDE)) and os.geteuid() == 0


def has_no_network() -> bool:
    """Whether this program has left the host's network, to make ones of its own."""
    return is_inside() and [name for _, name in socket.if_nameindex()] in ([], ["lo"])


def hindrances() -> list[str]:
    """Why this host does not let an ordinary user do it, each with the way out; empty if it does."""
    found = []
    for path, wrong, fix in (
            ("/proc/sys/user/max_user_namespaces", "0", "sysctl user.max_user_namespaces=10000"),
            ("/proc/sys/kernel/unprivileged_userns_clone", "0", "sysctl kernel.unprivileged_userns_clone=1"),
            ("/proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1",
             "sysctl kernel.apparmor_restrict_unprivileged_userns=0")):
        try:
            with open(path) as text:
                if text.read().strip() == wrong:
                    found.append(f"no user namespaces for ordinary users ({fix})")
        except OSError:
            continue
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        found.append("/dev/net/tun can't be opened (chmod 666 /dev/net/tun, as udev has it)")
    if not found and subprocess.run(command(["true"]), capture_output=True, check=False).returncode:
        found.append(f"the kernel refuses a user namespace with mounts of its own (in a container: {CONTAINER})")
    return found


def has_many_ids() -> bool:
    """Whether the user may have more than one user id inside: what building an image and a database's disk takes."""
    try:
        with open("/etc/subuid") as text:
            return shutil.which("newuidmap") is not None and any(
                line.partition(":")[0] in (getpass.getuser(), str(os.getuid())) for line in text)
    except OSError:
        return False


def command(program: Sequence[str], network: bool = False) -> list[str]:
    """``program`` so that it runs as root of a user namespace of its own, with the host's ``network`` or without: only
    who has left that can go from one network namespace to another and back."""
    more = [*(["--map-auto"] if has_many_ids() else []), *([] if network else ["--net"])]
    return ["unshare", "--user", "--map-root-user", *more, "--mount", "--propagation", "private",
            "sh", "-c", _OWN_RUN, "fenceline", *program]


def again(program: Sequence[str], network: bool = False, environment: Mapping[str, str] = os.environ) -> None:
    """Where this program is not ``is_root``: becomes ``program`` as root of a user namespace, with the host's
    ``network`` or without. Root goes on as it is.

    Raises:
        HostError: the host does not allow that; says what would.
    """
    if is_root():
        return
    if lacking := hindrances():
        raise HostError("a cluster's network needs root, or user namespaces that this host does not give: run as root "
                        f"(sudo), or mend: {'; '.join(lacking)}")
    sys.stdout.flush()
    sys.stderr.flush()
    words = command(program, network)
    os.execvpe(words[0], words, {**environment, INSIDE: "1", "PATH": search_path(environment)})


def enter_script(words: Sequence[str]) -> str:
    """A script that runs a command behind ``words``, which are for our own namespaces: for whoever is in them and, if
    they are not the host's, for whoever is not, as long as this process lives."""
    return (_ENTER_FROM_OUTSIDE if is_inside() else _ENTER).format(pid=os.getpid(), words=" ".join(words))
