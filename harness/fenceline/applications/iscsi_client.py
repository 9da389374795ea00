"""The machine that writes to a LUN of the cluster's own iSCSI target, with the stock initiator."""

from __future__ import annotations

import shlex

from fenceline.applications.ledger import FILE, PROGRAM, PROGRAM_SOURCE
from fenceline.guest.seed import SeedDisk
from fenceline.model.service import IscsiClient
from fenceline.model.topology import Topology

#: The initiator notices a dead target quickly, and holds its I/O until the target is back: see iscsid.conf.
_SETTINGS = {
    "node.conn[0].timeo.noop_out_interval": "2",
    "node.conn[0].timeo.noop_out_timeout": "2",
    "node.conn[0].timeo.login_timeout": "2",
    "node.session.timeo.replacement_timeout": "86400",
    "node.session.initial_login_retry_max": "1",
}


def seed_initiators(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Make ``node`` log in to the targets that name it, mount their LUN, and run the append workload's server on it."""
    for name, service in topology.services.items():
        client = service.client
        if not isinstance(client, IscsiClient) or client.node != node:
            continue
        settings = dict(_SETTINGS)
        if client.chap:
            settings["node.session.auth.authmethod"] = "CHAP"
            settings["node.session.auth.username"], settings["node.session.auth.password"] = client.chap
        portal = f"{service.required_vip.address}:{client.portal_port}"
        record, folder = f"iscsiadm -m node -T {client.target} -p {portal}", f"/mnt/{name}"
        # The LUN's disk, in the session with this target.
        session = f"$(dirname $(grep -lxF {client.target} /sys/class/iscsi_session/*/targetname))"
        disk = f"$(ls {session}/device/target*/*:{client.lun}/block)"
        seed.add(PROGRAM, PROGRAM_SOURCE.read_text(), 0o755)
        seed.add("/etc/iscsi/initiatorname.iscsi", f"InitiatorName={client.initiator}\n")
        seed.setup += ["modprobe -a iscsi_tcp sd_mod", f"mkdir -p {folder}"]
        seed.late += [
            "systemctl start iscsid",
            f"{record} -o new",
            *(f"{record} -o update -n {shlex.quote(key)} -v {shlex.quote(value)}" for key, value in settings.items()),
            # The cluster is still forming, and the LUN may come after the target.
            f"until {record} --login; {record} --rescan && disk=/dev/{disk} && [ -b $disk ]; do sleep 1; done",
            f"mount -t ext4 $disk {folder} || {{ mkfs.ext4 -qF $disk && mount $disk {folder}; }} || exit",
            f"setsid python3 -S {PROGRAM} {folder}/{FILE} {client.port} /run/ledger-{name}.pid 1 0 </dev/null "
            ">>/var/log/fenceline-ledger.log 2>&1 &",
        ]
