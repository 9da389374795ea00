"""The setup of guests that boot a user-supplied disk instead of Fenceline's image.

Such a guest needs a systemd unit that unpacks its seed disk (its configuration files; see ``SeedDisk``) and runs
``foreign.sh``, the boot script next to this module. systemd 256 and newer accept units from the machine's firmware
(systemd.system-credentials(7), ``systemd.extra-unit.*`` and ``systemd.unit-dropin.*``), so the user's disk needs no
preparation. With an older systemd, it must contain the unit from ``unpack_unit()``.
"""

from __future__ import annotations

import base64
from pathlib import Path

from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import device, mac
from fenceline.model.topology import Topology

UNIT_NAME = "fenceline-seed.service"
_PROGRAM = "/usr/lib/fenceline/foreign.sh"
_UNIT_TEXT = f"""\
[Unit]
Description=Fenceline: what makes this image a certain node
DefaultDependencies=no
Wants=network-pre.target
After=local-fs.target systemd-tmpfiles-setup.service systemd-udev-trigger.service
Before=sysinit.target network-pre.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'udevadm settle -t 60; tar -xp --keep-directory-symlink -f /dev/vdb -C / && exec sh {_PROGRAM}'

[Install]
WantedBy=sysinit.target
"""
#: Files that Fenceline's own images contain and that the seed disk relies on.
_OVERLAY = Path(__file__).parents[1] / "machines/recipe/overlay"
_AGENT_UNIT = "/etc/systemd/system/fenceline-agent.service"
_SSHD_CONFIG = """\
PermitRootLogin prohibit-password
MaxStartups 200
MaxSessions 200
UseDNS no
"""


def unpack_unit() -> str:
    """Return the unit that unpacks the seed disk, for a disk whose systemd is older than 256."""
    return _UNIT_TEXT


def smbios_credentials() -> list[str]:
    """Return the SMBIOS type 11 strings that pass the unit to systemd and enable it."""
    files = {
        f"systemd.extra-unit.{UNIT_NAME}": _UNIT_TEXT,
        "systemd.unit-dropin.sysinit.target": f"[Unit]\nWants={UNIT_NAME}\n",
    }
    return [
        f"io.systemd.credential.binary:{name}={base64.b64encode(text.encode()).decode()}"
        for name, text in files.items()
    ]


def add_user_image_files(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Add the files that Fenceline's own images already contain to the seed disk of ``node``.

    Also keep the guest's udev and network services away from the network cards that the seed disk configures.
    """
    mac_by_network = {network: mac(topology, node, network) for network in topology.networks_of(node)}
    for network, card_mac in mac_by_network.items():
        seed.add(
            f"/etc/systemd/network/10-fenceline-{network}.link",
            f"[Match]\nPermanentMACAddress={card_mac}\n[Link]\nName={device(topology, node, network)}\n",
        )
        seed.add(
            f"/etc/systemd/network/10-fenceline-{network}.network",
            f"[Match]\nPermanentMACAddress={card_mac}\n[Link]\nUnmanaged=yes\n",
        )
    seed.add(
        "/etc/NetworkManager/conf.d/fenceline.conf",
        f"[keyfile]\nunmanaged-devices={';'.join(f'mac:{card_mac}' for card_mac in mac_by_network.values())}\n",
    )
    seed.add(_AGENT_UNIT, (_OVERLAY / _AGENT_UNIT.lstrip("/")).read_text())
    seed.add("/etc/ssh/sshd_config.d/fenceline.conf", _SSHD_CONFIG)
    seed.add(_PROGRAM, Path(__file__).with_name("foreign.sh").read_text(), 0o755)
    cluster_managed_units = [
        *topology.stack.units(topology),
        *(application.name for service in topology.services.values() for application in service.daemons),
    ]
    seed.add("/etc/fenceline/managed", "\n".join(dict.fromkeys(cluster_managed_units)) + "\n")
