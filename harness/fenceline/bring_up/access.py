"""Files in a cluster's folder that give any host tool access to the running cluster.

``enter`` runs a command inside the fabric, the cluster's isolated network. ``ssh_config`` lets OpenSSH reach the
machines by name. ``hosts`` maps their names to addresses, and ``known_hosts`` has their host key under both.
"""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from fenceline.guest.cloud_init import login_user
from fenceline.guest.ssh import KeyPair
from fenceline.host import rootless
from fenceline.model.addressing import management_address
from fenceline.model.topology import Topology

ENTER, SSH_CONFIG, HOSTS = "enter", "ssh_config", "hosts"
_CONTROL_SOCKETS = "ssh-*"
#: OpenSSH options for every machine. A persistent connection closes 4 s after its machine dies, or 30 s after last use.
_OPTIONS = {
    "IdentitiesOnly": "yes",
    "GlobalKnownHostsFile": "/dev/null",
    "StrictHostKeyChecking": "yes",
    "BatchMode": "yes",
    "ConnectTimeout": "10",
    "ServerAliveInterval": "2",
    "ServerAliveCountMax": "2",
    "LogLevel": "ERROR",
    "ControlMaster": "auto",
    "ControlPersist": "30",
}
# The ProxyCommand, which connects to host $0 and port $1. It uses bash, because not every host has netcat.
_PROXY_SCRIPT = "exec 3<>/dev/tcp/$0/$1; cat <&3 & cat >&3; kill $!"


def write_access(folder: Path, topology: Topology, host_key: KeyPair, enter: Sequence[str]) -> None:
    """Write the access files into the cluster's ``folder``, which already has the private key.

    ``enter`` is the command prefix that runs a command inside the fabric.
    """
    addresses = {node: str(management_address(topology, node)) for node in topology.nodes}
    (folder / "known_hosts").write_text(
        "".join(f"{node},{address} {host_key.public}\n" for node, address in addresses.items())
    )
    (folder / HOSTS).write_text(
        "127.0.0.1 localhost\n::1 localhost\n" + "".join(f"{address} {node}\n" for node, address in addresses.items())
    )
    (folder / SSH_CONFIG).write_text(
        ssh_config(folder, addresses, {node: login_user(topology, node) for node in addresses})
    )
    script = folder / ENTER
    script.write_text(rootless.enter_script(enter))
    script.chmod(0o700)


def ssh_config(folder: Path, addresses: dict[str, str], users: dict[str, str]) -> str:
    """Return the text of an ssh_config that works both inside and outside the fabric."""
    options = _OPTIONS | {
        "IdentityFile": f"{folder}/id_ed25519",
        "UserKnownHostsFile": f"{folder}/known_hosts",
        "ControlPath": f"{folder}/ssh-%n",
        "ProxyCommand": f"{folder}/{ENTER} bash -c '{_PROXY_SCRIPT}' %h %p",
    }
    text = "".join(
        f"Host {node}\n    HostName {address}\n    HostKeyAlias {node}\n    User {users[node]}\n\n"
        for node, address in addresses.items()
    )
    return text + f"Host {' '.join(addresses)}\n" + "".join(f"    {name} {value}\n" for name, value in options.items())


def close_ssh_connections(folder: Path) -> None:
    """Close OpenSSH's persistent connections, whose processes would otherwise outlive the cluster."""
    for socket in folder.glob(_CONTROL_SOCKETS):
        subprocess.run(
            ["ssh", "-F", "none", "-O", "exit", "-o", f"ControlPath={socket}", "any"],
            capture_output=True,
            timeout=10,
            check=False,
            stdin=subprocess.DEVNULL,
        )
