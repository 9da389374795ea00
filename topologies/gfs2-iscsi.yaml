# yaml-language-server: $schema=topology.schema.json
# Both nodes mount one GFS2 and append to one file. A node that loses its peer freezes until the peer is fenced.
name: gfs2-iscsi
description: Two nodes and a storage host; a ledger on GFS2 (DLM) on iSCSI, active on both; Pacemaker, fence_ipmilan

nodes:
  gfs-01:
    rc_local: &workarounds
      # Debian 13's dlm_stonith cannot fence, because it loads a library of Pacemaker 2 (defects.md).
      - cd /usr/lib/x86_64-linux-gnu; [ -e libstonithd.so.26 ] || ln -sf libstonithd.so.56 libstonithd.so.26
      # Otherwise a shutdown unmounts the cluster file system while Pacemaker is still stopping its users.
      - mkdir -p /run/systemd/system/resource-agents-deps.target.d
      - printf '[Unit]\nAfter=remote-fs.target\n' >/run/systemd/system/resource-agents-deps.target.d/remote-fs.conf
      - systemctl daemon-reload
      - systemctl start remote-fs.target
  gfs-02: {rc_local: *workarounds}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.85.1.0/24}
  service:    {role: service,    subnet: 192.168.85.0/24}
  storage:    {role: storage,    subnet: 10.85.3.0/24}
  management: {role: management, subnet: 10.85.4.0/24}

storage:
  iscsi:
    target: san-01
    noop_interval: 2s
    noop_timeout: 2s
    replacement_timeout: 5s
    login_timeout: 3s
    login_retries: 600
    luns:
      - {name: shared, size: 128M, filesystem: gfs2, journals: 2}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: two_node, without_quorum: freeze}
  # The default of 30 s is for nodes that start one by one. A node that resumes from a pause fences its peer after this
  # time, so its own delayed fencing must be over by then.
  dlm: {post_join_delay: 8s}
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 20s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot
  delay: {gfs-01: 4s}

services:
  farm:
    group:
      # At depth 0, the monitor would not notice that a node has lost the disk.
      - {kind: filesystem, lun: shared, mountpoint: /srv/shared, monitor_depth: 10}
      # Without the deep monitor, a ledger that hangs counts as healthy.
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", deep_monitor: 5s}
    active: all
    failover_budget: 30s
