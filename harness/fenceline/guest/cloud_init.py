"""The setup of a machine that boots a stock cloud image.

cloud-init's NoCloud source (cloudinit.readthedocs.io, "NoCloud") gives it what a cloud would: its name, its addresses
and a login with sudo. It also installs one unit, which unpacks Fenceline's own seed disk at each boot. That disk has
the guest agent, and no configuration of the cluster.
"""

from __future__ import annotations

import io
import json
from pathlib import Path
from typing import Any

import yaml

from fenceline.guest.common_setup import add_agent, etc_hosts
from fenceline.guest.python import FIND_PYTHON
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import KeyPair
from fenceline.model.addressing import address, device, harness_address, mac, with_ipv6
from fenceline.model.topology import Topology

_CLOUD_USER = "fenceline"
#: It has python3, which an image may know under another name.
_PROGRAMS = "/etc/fenceline/bin"
_SET_PATH = f"export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:{_PROGRAMS}"
_LOGIN = "/etc/fenceline/login"
#: The forced command of the login's key. Every command and shell is root's, as on Fenceline's own images.
_LOGIN_TEXT = f'exec sudo -n -H /bin/bash -c "cd; {_SET_PATH}; ${{SSH_ORIGINAL_COMMAND:-exec bash -l}}"\n'
_SEED_UNIT = """\
[Unit]
Description=Fenceline: unpack the seed disk
DefaultDependencies=no
After=local-fs.target systemd-tmpfiles-setup.service dev-vdb.device
Wants=dev-vdb.device
Before=sysinit.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'tar -xp --keep-directory-symlink -f /dev/vdb && sh /etc/fenceline/up.sh'
ExecStart=/bin/sh -c 'xargs -r systemctl start --no-block </etc/fenceline/units'

[Install]
WantedBy=sysinit.target
"""
_AGENT_UNIT = "/etc/systemd/system/fenceline-agent.service"
_OVERLAY = Path(__file__).parents[1] / "machines/recipe/overlay"


def login_user(topology: Topology, node: str) -> str:
    """Return the account in which Fenceline and the playbook log in to ``node``."""
    return _CLOUD_USER if topology.has_cloud_image(node) else "root"


def uplink(topology: Topology, node: str) -> str:
    """Return the network with the default route of the provisioned ``node``."""
    networks = topology.networks_of(node)
    return next(
        name for name in (*topology.networks_with("service"), *topology.networks_with("management")) if name in networks
    )


def cloud_seed_disk(topology: Topology, node: str, extra_agent_settings: dict[str, Any]) -> SeedDisk:
    """Return Fenceline's own seed disk of ``node``, before the storage adds to it."""
    seed = SeedDisk(setup=[_SET_PATH], late=[_SET_PATH])
    seed.setup.append(f"mkdir -p {_PROGRAMS}; ln -sf $({FIND_PYTHON}) {_PROGRAMS}/python3")
    seed.setup.append("echo 1 >/proc/sys/kernel/unknown_nmi_panic")  # the fault kernel-panic sends an NMI
    add_agent(topology, node, seed, extra_agent_settings | {"device": "/dev/ttyS1"})
    agent_unit = (_OVERLAY / _AGENT_UNIT.lstrip("/")).read_text()
    seed.add(_AGENT_UNIT, agent_unit.replace("/usr/bin/python3", f"{_PROGRAMS}/python3"))
    return seed


def write_nocloud_disk(path: Path, topology: Topology, node: str, login_key: KeyPair, host_key: KeyPair) -> None:
    """Write cloud-init's disk for ``node`` to ``path``."""
    import pycdlib  # slow to import

    documents = {
        "meta-data": json.dumps({"instance-id": node, "local-hostname": node}),
        "network-config": yaml.safe_dump(_network_config(topology, node)),
        "user-data": "#cloud-config\n" + yaml.safe_dump(_user_data(topology, node, login_key, host_key)),
    }
    disk = pycdlib.PyCdlib()
    disk.new(vol_ident="cidata", rock_ridge="1.09")
    for number, (name, text) in enumerate(documents.items()):
        disk.add_fp(io.BytesIO(text.encode()), len(text.encode()), f"/F{number}.;1", rr_name=name)
    disk.write(str(path))
    disk.close()


def _network_config(topology: Topology, node: str) -> dict[str, Any]:
    cards: dict[str, Any] = {}
    for name in topology.networks_of(node):
        network, own = topology.networks[name], with_ipv6(topology, name, address(topology, node, name))
        card = cards[device(topology, node, name)] = {
            "match": {"macaddress": mac(topology, node, name)},
            "set-name": device(topology, node, name),
            "addresses": [f"{each}/{network.subnet.prefixlen if each.version == 4 else 64}" for each in own],
        }
        if name == uplink(topology, node):
            gateway = str(harness_address(topology, name))
            card |= {"gateway4": gateway, "nameservers": {"addresses": [gateway]}}
    return {"version": 2, "ethernets": cards}


def _user_data(topology: Topology, node: str, login_key: KeyPair, host_key: KeyPair) -> dict[str, Any]:
    files = {
        _LOGIN: _LOGIN_TEXT,
        "/etc/systemd/system/fenceline-seed.service": _SEED_UNIT,
        # Otherwise each of Fenceline's commands would be in the node's logs.
        "/etc/sudoers.d/fenceline": f"Defaults:{_CLOUD_USER} !syslog, !pam_session, !requiretty\n",
    }
    for name in topology.networks_of(node):  # cloud-init names the cards only while it is enabled
        text = f"[Match]\nMACAddress={mac(topology, node, name)}\n[Link]\nName={device(topology, node, name)}\n"
        files[f"/etc/systemd/network/10-fenceline-{name}.link"] = text
    return {
        "users": [
            {
                "name": _CLOUD_USER,
                "shell": "/bin/bash",
                "sudo": "ALL=(ALL) NOPASSWD:ALL",
                "ssh_authorized_keys": [f'command="/bin/sh {_LOGIN}" {login_key.public}'],
            }
        ],
        "ssh_keys": {"ed25519_private": host_key.private, "ed25519_public": host_key.public},
        "manage_etc_hosts": False,
        **({"fqdn": node, "prefer_fqdn_over_hostname": True} if "." in node else {}),
        "write_files": [
            *({"path": path, "content": text} for path, text in files.items()),
            {"path": "/etc/hosts", "content": etc_hosts(topology).partition("\n")[2], "append": True},
        ],
        "runcmd": [["systemctl", "enable", "--now", "fenceline-seed.service"]],
    }
