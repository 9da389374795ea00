"""Facts about common resource agents: typical start times, advised monitor intervals, and what kind of work they do.

A stub is the dummy agent that the test cluster runs in place of an application that it does not have.
"""

from __future__ import annotations

import re

#: The monitor interval that an agent's metadata advises, for agents where it is long.
LONG_MONITOR_INTERVALS_S: dict[str, float] = {
    "ocf:heartbeat:LVM-activate": 30,
    "ocf:heartbeat:lvmlockd": 30,
    "ocf:heartbeat:nfsnotify": 30,
    "ocf:heartbeat:iscsi": 120,
    # From the examples in these agents' guides. The resources that depend on them are monitored more often.
    "ocf:pacemaker:controld": 60,
    "ocf:heartbeat:clvm": 60,
    "ocf:lvm2:clvmd": 60,
    "ocf:linbit:drbd": 60,
    "ocf:heartbeat:Filesystem": 200,
    "ocf:suse:SAPHanaFilesystem": 120,
}
#: Typical start times. The failover budget assumes them, and the adoption.md of an adopted project lists that
#: assumption.
START_TIMES_S: dict[str, float] = {
    "ocf:heartbeat:IPaddr2": 1,
    "ocf:heartbeat:IPaddr": 1,
    "ocf:heartbeat:Filesystem": 3,
    "ocf:heartbeat:LVM-activate": 2,
    "ocf:heartbeat:LVM": 2,
    "ocf:heartbeat:iscsi": 3,
    "ocf:heartbeat:apache": 2,
    "ocf:heartbeat:nginx": 1,
    "ocf:heartbeat:mysql": 15,
    "ocf:heartbeat:mariadb": 15,
    "systemd:mariadb": 15,
    "systemd:mysql": 15,
    "ocf:heartbeat:pgsql": 15,
    "systemd:postgresql": 15,
    "ocf:heartbeat:nfsserver": 5,
    "ocf:heartbeat:exportfs": 1,
    "ocf:heartbeat:nfsnotify": 1,
    "ocf:heartbeat:VirtualDomain": 40,
    "ocf:linbit:drbd": 3,
    "ocf:suse:SAPHana": 20,
    "ocf:heartbeat:SAPHana": 20,
    "systemd:nginx": 1,
    "systemd:apache2": 2,
    "systemd:httpd": 2,
    "systemd:haproxy": 1,
    "ocf:heartbeat:portblock": 1,
    "ocf:heartbeat:iSCSITarget": 1,
    "ocf:heartbeat:iSCSILogicalUnit": 1,
    "ocf:heartbeat:azure-lb": 1,
    "ocf:heartbeat:IPsrcaddr": 1,
    "ocf:pacemaker:controld": 2,
    "ocf:heartbeat:lvmlockd": 2,
    "ocf:pacemaker:booth-site": 2,
}
#: For agents that are not in ``START_TIMES_S``.
DEFAULT_START_TIME_S = 8.0
#: Agents of virtual machines and containers. Each guest has its own address.
GUEST_AGENTS = ("VirtualDomain", "Xen", "lxc")
#: How long an unknown application with one of these agents is assumed to take on Fenceline's machines; others take 1 s.
#: A stub takes that long. It may be faster than a server (``START_TIMES_S``), so that scenarios do not wait needlessly.
ASSUMED_START_TIMES_S = {"SAPHana": 20.0, "SAPHanaController": 20.0, "VirtualDomain": 5.0}
#: Agents that provide storage on the local node. Their users must run on the same node, and start after them.
STORAGE_AGENTS = (
    "Filesystem",
    "LVM",
    "LVM-activate",
    "iscsi",
    "drbd",
    "ZFS",
    "mdraid",
    "controld",
    "lvmlockd",
    "clvm",
    "clvmd",
    "cmirrord",
    "o2cb",
    "dlm",
)
#: Web servers and proxies. Clients need an address to reach them.
WEB_SERVER = re.compile(r"nginx|apache2?$|httpd|haproxy|lighttpd")
#: Agents of floating IP addresses.
ADDRESS_AGENTS = ("IPaddr2", "IPaddr")
#: Agents that route an address to a node in a cloud, each with the parameters that may hold the address.
CLOUD_ADDRESS_AGENTS = {
    "aws-vpc-move-ip": ("ip", "address"),
    "awsvip": ("secondary_private_ip",),
    "awseip": ("elastic_ip",),
    "eip": ("elastic_ip",),
    "aliyun-vpc-move-ip": ("ip", "address"),
    "vpc-move-ip": ("ip", "address"),
    "gcp-vpc-move-ip": ("ip", "address"),
    "gcp-vpc-move-route": ("ip",),
    "gcp-vpc-move-vip": ("alias_ip",),
    "ocivip": ("secondary_private_ip",),
    "openstack-virtual-ip": ("ip",),
    "powervs-move-ip": ("ip",),
}
#: The agent, units and init scripts of the kernel's NFS server.
NFS_SERVERS = ("nfsserver", "nfs-server", "nfs-kernel-server", "nfs")
CLUSTER_FILESYSTEMS = ("gfs2", "ocfs2")
#: The well-known port of each application.
KNOWN_PORTS = {
    "mysql": 3306,
    "mariadb": 3306,
    "mysqld": 3306,
    "pgsql": 5432,
    "postgresql": 5432,
    "nfsserver": 2049,
    "redis": 6379,
    "tomcat": 8080,
    "haproxy": 80,
    "vsftpd": 21,
    "named": 53,
    "oracle": 1521,
    "db2": 50000,
    "apache": 80,
    "apache2": 80,
    "httpd": 80,
    "nginx": 80,
    "lighttpd": 80,
    "postfix": 25,
    "dovecot": 143,
    "smb": 445,
    "smbd": 445,
    "samba": 445,
}


def typical_start_s(agent: str) -> float:
    """Return how long ``agent`` typically takes to start."""
    return START_TIMES_S.get(agent, DEFAULT_START_TIME_S)
