# yaml-language-server: $schema=topology.schema.json
# GFS2 on dual-primary DRBD, without shared storage. Both nodes mount it and write to it.
name: gfs2-drbd
description: Two nodes; a ledger on GFS2 (DLM) on dual-primary DRBD, active on both; Pacemaker, fence_ipmilan

nodes:
  gfs-01:
    # Otherwise a shutdown unmounts the cluster file system while Pacemaker is still stopping its users.
    rc_local: &after-remote-fs
      - mkdir -p /run/systemd/system/resource-agents-deps.target.d
      - printf '[Unit]\nAfter=remote-fs.target\n' >/run/systemd/system/resource-agents-deps.target.d/remote-fs.conf
      - systemctl daemon-reload
      - systemctl start remote-fs.target
  gfs-02: {rc_local: *after-remote-fs}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.87.1.0/24}
  service:    {role: service,    subnet: 192.168.87.0/24}
  storage:    {role: storage,    subnet: 10.87.3.0/24}
  management: {role: management, subnet: 10.87.4.0/24}

storage:
  drbd:
    # Like GFS2, a primary that loses its peer waits until the peer is fenced.
    - {name: shared, size: 128M, filesystem: gfs2, protocol: C, dual_primary: true, fencing: resource-and-stonith,
       timeout: 2s, connect_int: 3s, ping_int: 3s, resync_rate: 20M}

stack:
  kind: pacemaker
  token: 1s
  quorum: {policy: two_node, without_quorum: freeze}
  dlm: {post_join_delay: 3s}  # the default of 30 s is for nodes that start one by one
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 30s}

fencing:
  method: ipmi
  action: reboot
  delay: {gfs-01: 4s}

services:
  farm:
    group:
      - {kind: filesystem, drbd: shared, mountpoint: /srv/shared, monitor_depth: 0}
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger"}
    active: all
    failover_budget: 30s
