"""How long the work of agents usually takes, how seldom some are looked after, and which of them do the same work."""

from __future__ import annotations

import re

#: How often (s) the metadata of an agent advises to look, where that is seldom.
LONG_MONITOR_INTERVALS_S: dict[str, float] = {"ocf:heartbeat:LVM-activate": 30, "ocf:heartbeat:lvmlockd": 30,
                            "ocf:heartbeat:nfsnotify": 30, "ocf:heartbeat:iscsi": 120,
                            # their guides' own examples: what they hold is watched by what is on it
                            "ocf:pacemaker:controld": 60, "ocf:heartbeat:clvm": 60, "ocf:linbit:drbd": 60,
                            "ocf:heartbeat:Filesystem": 200, "ocf:suse:SAPHanaFilesystem": 120}
#: What a start usually takes (s), for the failover budget: assumed where nobody says it; see adoption.md.
START_TIMES_S: dict[str, float] = {
    "ocf:heartbeat:IPaddr2": 1, "ocf:heartbeat:IPaddr": 1, "ocf:heartbeat:Filesystem": 3,
    "ocf:heartbeat:LVM-activate": 2, "ocf:heartbeat:LVM": 2, "ocf:heartbeat:iscsi": 3, "ocf:heartbeat:apache": 2,
    "ocf:heartbeat:nginx": 1, "ocf:heartbeat:mysql": 15, "ocf:heartbeat:mariadb": 15, "systemd:mariadb": 15,
    "systemd:mysql": 15, "ocf:heartbeat:pgsql": 15, "systemd:postgresql": 15, "ocf:heartbeat:nfsserver": 5,
    "ocf:heartbeat:exportfs": 1, "ocf:heartbeat:nfsnotify": 1, "ocf:heartbeat:VirtualDomain": 40,
    "ocf:linbit:drbd": 3,
    "ocf:suse:SAPHana": 20, "ocf:heartbeat:SAPHana": 20, "systemd:nginx": 1, "systemd:apache2": 2,
    "systemd:httpd": 2, "systemd:haproxy": 1,
    "ocf:heartbeat:portblock": 1, "ocf:heartbeat:iSCSITarget": 1, "ocf:heartbeat:iSCSILogicalUnit": 1,
    "ocf:heartbeat:azure-lb": 1, "ocf:heartbeat:IPsrcaddr": 1, "ocf:pacemaker:controld": 2, "ocf:heartbeat:lvmlockd": 2,
    "ocf:pacemaker:booth-site": 2,
}
#: What a server takes (s), at least, until its kernel runs: a machine that is back within seconds of its fencing gets
#: its services again before another one has them, as no server does.
BOOT_TIME_S = 30.0
#: And how long it runs on (s) after its BMC was told to switch it off: two nodes that shoot each other both die.
POWER_OFF_DELAY_S = 1.0
#: Of anything else (s).
DEFAULT_START_TIME_S = 8.0
#: Agents of virtual machines: each has an address of its own.
GUEST_AGENTS = ("VirtualDomain", "Xen", "lxc")
#: How long (s) a stand-in of these takes to start, or to be promoted, where another one takes 1 s: their stand-ins are
#: quicker than they are, so that a scenario does not wait for nothing; see ``START_TIMES_S``.
STUB_START_TIMES_S = {"SAPHana": 20.0, "SAPHanaController": 20.0, "VirtualDomain": 5.0}
#: Agents whose work is on the node itself, so that what needs it must be on the same node, after it.
STORAGE_AGENTS = ("Filesystem", "LVM", "LVM-activate", "iscsi", "drbd", "ZFS", "mdraid", "controld", "lvmlockd", "clvm",
           "o2cb", "dlm")
#: Web servers and proxies: clients ask them, at some address.
WEB_SERVER = re.compile(r"nginx|apache2?$|httpd|haproxy|lighttpd")
#: Agents of addresses that move.
ADDRESS_AGENTS = ("IPaddr2", "IPaddr")
LOCK_MANAGER_AGENTS = ("controld", "o2cb", "lvmlockd", "clvm")
CLUSTER_FILESYSTEMS = ("gfs2", "ocfs2")


def typical_start_s(agent: str) -> float:
    """How long a start of ``agent`` usually takes (s)."""
    return START_TIMES_S.get(agent, DEFAULT_START_TIME_S)
