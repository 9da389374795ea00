"""How programs of this host get at a standing cluster: files in its folder that every tool can use.

``enter`` runs a command inside the fabric; ``ssh_config`` is OpenSSH's, with the machines by their names; ``hosts``
says what the names mean there; ``known_hosts`` knows the machines by name and by address.
"""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from fenceline.guest.ssh import KeyPair
from fenceline.host import rootless
from fenceline.model.addressing import management_address
from fenceline.model.topology import Topology

ENTER, SSH_CONFIG, HOSTS = "enter", "ssh_config", "hosts"
_MASTERS = "ssh-*"
#: Of what OpenSSH is told for every machine. A connection that is kept open is given up 4 s after its machine died, and
#: 30 s after its last use.
_OPTIONS = {
    "User": "root",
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
# bash opens the connection: no host lacks it
_THROUGH = "exec 3<>/dev/tcp/$0/$1; cat <&3 & cat >&3; kill $!"


def write_access(folder: Path, topology: Topology, host_key: KeyPair, enter: Sequence[str]) -> None:
    """Puts the files into the cluster's ``folder``, which has the key; ``enter`` are the words before a command that is
    to run inside the fabric."""
    addresses = {node: str(management_address(topology, node)) for node in topology.nodes}
    (folder / "known_hosts").write_text("".join(
        f"{node},{address} {host_key.public}\n" for node, address in addresses.items()))
    (folder / HOSTS).write_text("127.0.0.1 localhost\n::1 localhost\n" + "".join(
        f"{address} {node}\n" for node, address in addresses.items()))
    (folder / SSH_CONFIG).write_text(ssh_config(folder, addresses))
    script = folder / ENTER
    script.write_text(rootless.enter_script(enter))
    script.chmod(0o700)


def ssh_config(folder: Path, addresses: dict[str, str]) -> str:
    """What OpenSSH is told: the same inside the fabric and outside of it."""
    options = _OPTIONS | {
        "IdentityFile": f"{folder}/id_ed25519",
        "UserKnownHostsFile": f"{folder}/known_hosts",
        "ControlPath": f"{folder}/ssh-%n",
        "ProxyCommand": f"{folder}/{ENTER} bash -c '{_THROUGH}' %h %p",
    }
    text = "".join(f"Host {node}\n    HostName {address}\n    HostKeyAlias {node}\n\n"
                   for node, address in addresses.items())
    return text + f"Host {' '.join(addresses)}\n" + "".join(f"    {name} {value}\n" for name, value in options.items())


def end_connections(folder: Path) -> None:
    """Ends the connections that OpenSSH keeps open: their processes would outlive the cluster by a few seconds."""
    for socket in folder.glob(_MASTERS):
        subprocess.run(["ssh", "-F", "none", "-O", "exit", "-o", f"ControlPath={socket}", "any"], capture_output=True,
                       timeout=10, check=False, stdin=subprocess.DEVNULL)
