"""Timeouts and monitor intervals from the metadata of resource agents (resource-agents 4.12, Debian 12).

pcs creates default operations from this metadata.
"""

from __future__ import annotations

#: {agent: {action: advised minimum timeout in seconds}}
ADVISED_TIMEOUTS_S: dict[str, dict[str, float]] = {
    "ocf:heartbeat:IPaddr2": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:IPaddr": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:IPsrcaddr": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:Filesystem": {"start": 60, "stop": 60, "monitor": 40},
    "ocf:heartbeat:LVM": {"start": 30, "stop": 30, "monitor": 30},
    "ocf:heartbeat:LVM-activate": {"start": 90, "stop": 90, "monitor": 90},
    "ocf:heartbeat:lvmlockd": {"start": 90, "stop": 90, "monitor": 90},
    "ocf:heartbeat:iscsi": {"start": 120, "stop": 120, "monitor": 30},
    "ocf:heartbeat:iSCSITarget": {"start": 10, "stop": 10, "monitor": 10},
    "ocf:heartbeat:iSCSILogicalUnit": {"start": 10, "stop": 10, "monitor": 10},
    "ocf:heartbeat:apache": {"start": 40, "stop": 60, "monitor": 20},
    "ocf:heartbeat:nginx": {"start": 40, "stop": 60, "monitor": 30},
    "ocf:heartbeat:haproxy": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:mysql": {"start": 120, "stop": 120, "monitor": 30, "promote": 120, "demote": 120},
    "ocf:heartbeat:mariadb": {"start": 120, "stop": 120, "monitor": 30, "promote": 120, "demote": 120},
    "ocf:heartbeat:pgsql": {"start": 120, "stop": 120, "monitor": 30, "promote": 120, "demote": 120},
    "ocf:heartbeat:redis": {"start": 120, "stop": 120, "monitor": 60, "promote": 120, "demote": 120},
    "ocf:heartbeat:oracle": {"start": 120, "stop": 120, "monitor": 30},
    "ocf:heartbeat:tomcat": {"start": 60, "stop": 120, "monitor": 30},
    "ocf:heartbeat:named": {"start": 60, "stop": 60, "monitor": 30},
    "ocf:heartbeat:postfix": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:nfsserver": {"start": 40, "stop": 20, "monitor": 20},
    "ocf:heartbeat:nfsnotify": {"start": 90, "stop": 90, "monitor": 90},
    "ocf:heartbeat:exportfs": {"start": 40, "stop": 120, "monitor": 20},
    "ocf:heartbeat:VirtualDomain": {"start": 90, "stop": 90, "monitor": 30, "migrate_to": 120, "migrate_from": 60},
    "ocf:heartbeat:docker": {"start": 90, "stop": 90, "monitor": 30},
    "ocf:heartbeat:podman": {"start": 90, "stop": 90, "monitor": 30},
    "ocf:linbit:drbd": {"start": 240, "stop": 100, "promote": 90, "demote": 90, "monitor": 20},
    "ocf:pacemaker:controld": {"start": 90, "stop": 100, "monitor": 20},
    "ocf:heartbeat:CTDB": {"start": 90, "stop": 100, "monitor": 20},
    "ocf:heartbeat:Route": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:SAPDatabase": {"start": 1800, "stop": 1800, "monitor": 60},
    "ocf:heartbeat:SAPInstance": {"start": 180, "stop": 240, "monitor": 60, "promote": 320, "demote": 320},
    "ocf:heartbeat:SendArp": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:Squid": {"start": 60, "stop": 120, "monitor": 30},
    "ocf:heartbeat:Xen": {"start": 60, "stop": 40, "migrate_from": 120, "migrate_to": 120, "monitor": 30},
    "ocf:heartbeat:Xinetd": {"start": 20, "stop": 20, "monitor": 10},
    "ocf:heartbeat:ZFS": {"start": 60, "stop": 60, "monitor": 30},
    "ocf:heartbeat:asterisk": {"start": 20, "stop": 20, "monitor": 30},
    "ocf:heartbeat:clvm": {"start": 90, "stop": 90, "monitor": 90},
    "ocf:heartbeat:conntrackd": {"start": 30, "promote": 30, "demote": 30, "stop": 30, "monitor": 20},
    "ocf:heartbeat:crypt": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:db2": {"start": 120, "stop": 120, "promote": 120, "demote": 120, "monitor": 60},
    "ocf:heartbeat:dhcpd": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:docker-compose": {"start": 240, "stop": 20, "monitor": 10},
    "ocf:heartbeat:dovecot": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:ethmonitor": {"start": 60, "stop": 20, "monitor": 60},
    "ocf:heartbeat:galera": {"start": 120, "stop": 120, "monitor": 30, "promote": 300, "demote": 120},
    "ocf:heartbeat:garbd": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:iface-bridge": {"start": 30, "stop": 20, "monitor": 20},
    "ocf:heartbeat:iface-vlan": {"start": 30, "stop": 20, "monitor": 20},
    "ocf:heartbeat:jboss": {"start": 60, "stop": 120, "monitor": 30},
    "ocf:heartbeat:jira": {"start": 300, "stop": 300, "monitor": 30},
    "ocf:heartbeat:kamailio": {"start": 60, "stop": 30, "monitor": 30},
    "ocf:heartbeat:ldirectord": {"start": 15, "stop": 15, "monitor": 10},
    "ocf:heartbeat:lxc": {"start": 10, "stop": 30, "monitor": 20},
    "ocf:heartbeat:mdraid": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:mpathpersist": {"start": 30, "promote": 30, "demote": 30, "stop": 30, "monitor": 20},
    "ocf:heartbeat:mysql-proxy": {"start": 30, "stop": 30, "monitor": 20},
    "ocf:heartbeat:oralsnr": {"start": 120, "stop": 120, "monitor": 30},
    "ocf:heartbeat:portblock": {"start": 20, "stop": 20, "monitor": 10},
    "ocf:heartbeat:proftpd": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:rabbitmq-cluster": {"start": 100, "stop": 90, "monitor": 40},
    "ocf:heartbeat:rabbitmq-server-ha": {"start": 20, "stop": 20, "monitor": 30, "promote": 30, "demote": 30},
    "ocf:heartbeat:rsyncd": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:rsyslog": {"start": 20, "stop": 60, "monitor": 20},
    "ocf:heartbeat:sg_persist": {"start": 30, "promote": 30, "demote": 30, "stop": 30, "monitor": 20},
    "ocf:heartbeat:slapd": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:symlink": {"start": 15, "stop": 15, "monitor": 15},
    "ocf:heartbeat:syslog-ng": {"start": 60, "stop": 120, "monitor": 60},
    "ocf:heartbeat:varnish": {"start": 20, "stop": 20, "monitor": 20},
    "ocf:heartbeat:vdo-vol": {"start": 60, "stop": 20, "monitor": 20},
    "ocf:heartbeat:zabbixserver": {"start": 20, "stop": 20, "monitor": 20},
    # the lowest values in the vendors' guides
    **dict.fromkeys(
        ("ocf:suse:SAPHana", "ocf:heartbeat:SAPHana", "ocf:suse:SAPHanaController", "ocf:heartbeat:SAPHanaController"),
        {"start": 1800, "stop": 600, "promote": 320},
    ),
    "systemd": {"start": 100, "stop": 100, "monitor": 100},
}
#: {agent type: {role: advised monitor interval in seconds}}, for agents that do not advise 10 s.
_MONITOR_INTERVALS_S: dict[str, dict[str, float]] = {
    **dict.fromkeys(("Filesystem", "asterisk", "garbd", "rsyslog", "ldirectord"), {"": 20}),
    **dict.fromkeys(("LVM-activate", "clvm", "docker", "lvmlockd", "named", "nfsnotify", "podman"), {"": 30}),
    **dict.fromkeys(
        (
            "docker-compose",
            "dovecot",
            "lxc",
            "minio",
            "mysql-proxy",
            "postfix",
            "rsyncd",
            "slapd",
            "symlink",
            "syslog-ng",
            "vsftpd",
            "proftpd",
        ),
        {"": 60},
    ),
    **dict.fromkeys(("SAPDatabase", "iscsi", "oracle"), {"": 120}),
    **dict.fromkeys(("galera", "mariadb", "mysql"), {"": 20, "Promoted": 10, "Unpromoted": 30}),
    "aws-vpc-route53": {"": 300},
    **dict.fromkeys(("IPaddr", "ZFS"), {"": 5}),
    "IPv6addr": {"": 15},
    "SAPInstance": {"": 120, "Promoted": 119, "Unpromoted": 121},
    "conntrackd": {"Promoted": 10, "Unpromoted": 20},
    "db2": {"": 20, "Promoted": 22},
    "drbd": {"Promoted": 10, "Unpromoted": 20},
    "pgsql": {"": 30, "Promoted": 29},
    "redis": {"": 45, "Promoted": 20, "Unpromoted": 60},
}


def advised_timeout_s(agent: str, action: str) -> float | None:
    """Return the advised minimum timeout for ``action`` of ``agent``, or None if it is unknown."""
    return ADVISED_TIMEOUTS_S.get("systemd" if agent.startswith("systemd:") else agent, {}).get(action)


def advised_monitor_intervals(agent_class: str, agent_type: str) -> dict[str, float]:
    """Return the advised monitor intervals of an agent, as {role or "": seconds}."""
    class_interval_s = {"systemd": 60, "service": 60, "stonith": 60, "lsb": 15}.get(agent_class)
    return {"": class_interval_s} if class_interval_s else _MONITOR_INTERVALS_S.get(agent_type, {"": 10})
